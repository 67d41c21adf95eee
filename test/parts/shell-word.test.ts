/** A shell reads each printed word as it was meant. */
import { execFileSync, spawnSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { eventSentence, printable, shellWord, withSender } from '../../src/parts/documents';
import { eventsText } from '../../src/programs/ctl/follow';
import { fitTables, textOf, wrapped } from '../../src/programs/ctl/present';
import { logLine } from '../../src/programs/daemon/log';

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

const NAMES = [
  ['app$(echo x)', '`echo x`', 'a!b', '!!', "it's $HOME!", '=ls', '~root', 'a=~', '{a,b}', '[::1]:6379', '#a', '^a'],
  ['-n', 'a\\', 'a\\*', 'ü €', 'a\nb', "a\t'$(echo x)!", '\x1b[2Jf', 'a\rb', '\u202eä\x9b'],
].flat();

// Only an interactive shell expands `!`.
test.for([
  ['bash', '--norc', '-i'],
  ['zsh', '-f', '-i'],
])('%s reads each name as it is, when it is pasted', ([shell, ...flags], { skip }) => {
  const words = NAMES.map(shellWord);
  expect(words.map(printable)).toEqual(words);
  const input = `printf '%s\\0' ${words.join(' ')}\n`;
  const env = { PATH: process.env.PATH, LC_ALL: 'C.UTF-8', HISTFILE: '' };
  // In a session of its own, the shell cannot take the terminal of the tests.
  const options = { input, env, encoding: 'utf8', detached: true } as const;
  const { error, stdout } = spawnSync(shell, flags, options);
  skip(error !== undefined, `${shell} is not installed`);
  expect(stdout.split('\0').slice(0, -1)).toEqual(NAMES);
});

test('the command of an event comes after its sender', () => {
  const command = `slotcache backups restore --at 2027-01-31T13:20:07Z --match ${shellWord('a\n UNDO slotcache *')}`;
  const text = `KEYS FLUSH 3 (FLUSHALL) UNDO ${command}`;
  const by = 'user "\x1b[2J", named "$(id)"';
  const shown = 'user "\\x1b[2J", named "$(id)"';
  expect(eventsText([{ version: 1, 'at-ms': 0, by, text }])).toBe(
    `1970-01-01 00:00:00 UTC  FLUSHALL deleted keys, 3 in all. (${shown}) To undo it, run: ${command}`,
  );
  expect(withSender(text, by)).toBe(`KEYS FLUSH 3 (FLUSHALL) (${shown}) UNDO ${command}`);
  expect(withSender(eventSentence('RESTORE END'), 'me')).toBe('The restore ended. (me)');
});

test('neither a log nor a table has an escape character', () => {
  expect(logLine({ loglevel: 'notice' }, 'notice', 'user \x1b[2J\r\x9b\n\tat')).toContain('\\x1b[2J\\x0d\\x9b\n\tat');
  expect(textOf([{ user: 'a\x1b[2J' }])).toContain('a\\x1b[2J');
});

test('a paragraph is not divided within a command', ({ onTestFinished }) => {
  fitTables(true);
  onTestFinished(() => fitTables(false));
  const command = `'slotcache backups restore --replace ${shellWord('/data/$1 lost')} --force'`;
  for (let length = 60; length < 120; length++)
    expect(wrapped(`${'x'.repeat(length)} Run ${command}, or don't.`, '  ')).toContain(command);
});
