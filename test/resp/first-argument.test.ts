import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Bytes } from '../../src/base';
import { encodeCommand, findFirstArgument } from '../../src/resp';

function guess(bytes: Buffer, end = bytes.length): string | null {
  const into = new Bytes();
  const buffer = Buffer.concat([Buffer.from('before'), bytes, Buffer.alloc(200, 'after')]);
  if (!findFirstArgument(buffer, 6, 6 + end, into)) return null;
  expect(into.start >= 6 && into.start <= into.end && into.end <= 6 + end).toBe(true);
  return into.toString();
}

test('finds the key of a simple command, as soon as it is complete', () => {
  const command = encodeCommand(['SET', 'a key of some length', 'value']);
  const keyEnd = command.indexOf('length') + 6;
  for (let end = 0; end <= command.length; end++)
    expect(guess(command, end)).toBe(end < keyEnd ? null : 'a key of some length');
  expect(guess(encodeCommand(['PING']))).toBeNull();
  expect(guess(encodeCommand(['GET', 'k'.repeat(100)]))).toBeNull();
  expect(guess(Buffer.from('GET key\r\n'))).toBeNull();
});

test('stays within the range, whatever its bytes are', async () => {
  const part = fc.constantFrom('*2\r\n', '$0\r\n', '$3\r\n', '$99\r\n', 'GET', '\r\n', '9', '\r');
  await fc.assert(
    fc.property(fc.array(part), (parts) => void guess(Buffer.from(parts.join('')))),
    { numRuns: 3000 },
  );
});
