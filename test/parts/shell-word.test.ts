/** A shell reads each printed word as it was meant. */
import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { shellWord } from '../../src/parts/documents';

test('a path or a value stays one word', () => {
  const words = [
    '/data/lost-9.aof',
    'server 2.2/x',
    "it's",
    '$(x) `y`',
    'a"b',
    'C:\\a b',
    '\\\\host\\',
    '',
    '*;&',
    '~',
  ];
  const line = `printf '%s\\0' ${words.map(shellWord).join(' ')}`;
  expect(execFileSync('sh', ['-c', line], { encoding: 'utf8' }).split('\0').slice(0, -1)).toEqual(words);
  expect(shellWord(words[0])).toBe(words[0]);
});
