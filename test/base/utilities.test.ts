import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import {
  backOffMs,
  groupBy,
  pause,
  realFiles,
  realTimers,
  replaceFile,
  replaceFileLater,
  sleep,
  sum,
  within,
} from '../../src/base';
import { makeFolder } from '../harness/folder';

test('a back-off doubles up to its limit', () => {
  expect([-1, 0, 1, 2, 3, 5000].map((failures) => backOffMs(10, 50, failures))).toEqual([10, 10, 20, 40, 50, 50]);
});

test('sums and groups', () => {
  expect([sum([]), sum([1, 2]), sum(['a', 'bc'], ({ length }, i) => length + i)]).toEqual([0, 3, 4]);
  expect(Object.fromEntries(groupBy(['ab', '', 'b', 'ac'], (word) => word.at(0)))).toEqual({
    a: ['ab', 'ac'],
    b: ['b'],
  });
});

test('waiting ends with its time, its signal or its limit', async () => {
  await within(realTimers, 60_000, 'it', sleep(realTimers, 1));
  const ending = new AbortController();
  const long = pause(realTimers, 60_000, ending.signal);
  await expect(within(realTimers, 1, 'it', long)).rejects.toThrow('it did not answer in time');
  await expect(within(realTimers, -1, { message: 'late' }, long)).rejects.toMatchObject({
    code: 'TIMEOUT',
    message: 'late',
  });
  ending.abort(new Error('stopped'));
  await expect(long).rejects.toThrow('stopped');
});

test('a file is replaced as a whole or not at all', async () => {
  const directory = makeFolder();
  const path = join(directory, 'file');
  function* broken(): Iterable<Buffer> {
    yield Buffer.from('half');
    throw new Error('broken');
  }
  expect(await replaceFileLater(realFiles, path, [Buffer.from('old')])).toMatchObject({ bytes: 3 });
  expect(() => replaceFile(realFiles, path, broken())).toThrow('broken');
  await expect(replaceFileLater(realFiles, path, broken())).rejects.toThrow('broken');
  expect(readFileSync(path, 'utf8')).toBe('old');
  replaceFile(realFiles, path, 'new');
  expect([readFileSync(path, 'utf8'), readdirSync(directory)]).toEqual(['new', ['file']]);
});
