import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { decodeReply, encodeReply, ReplyError, type Reply } from '../../src/public/resp';

test('RESP3 gives each value back', async () => {
  const { reply } = fc.letrec<{ reply: Reply }>((tie) => ({
    reply: fc.oneof(
      { maxDepth: 3 },
      fc.oneof(fc.string(), fc.integer(), fc.boolean(), fc.constantFrom(null, 1.5, -Infinity, 2n ** 60n, 2n ** 70n)),
      fc.array(tie('reply')),
      fc.array(fc.string()).map((members) => new Set(members)),
      fc.array(fc.tuple(fc.string(), tie('reply'))).map((entries) => new Map(entries)),
    ),
  }));
  await fc.assert(
    fc.property(reply, (value) => {
      expect(decodeReply(encodeReply(value, 3))).toEqual(value);
    }),
  );
});

test.each<[Reply, string]>([
  ['OK', '+OK'],
  [Buffer.from('OK'), '$2 OK'],
  [new Map([['a', [null, true, 0.5]]]), '*2 $1 a *3 $-1 :1 $3 0.5'],
  [new ReplyError('NO a\nb'), '-NO a b'],
])('RESP2 of %s', (value, text) => {
  expect(String(encodeReply(value)).replaceAll('\r\n', ' ').trim()).toBe(text);
});

test('a cycle and an object are refused', () => {
  const cycle: Reply[] = [];
  cycle.push(cycle);
  for (const value of [cycle, {}, undefined]) expect(() => encodeReply(value as Reply)).toThrow('reply');
});
