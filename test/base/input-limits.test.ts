/**
 * Files that are too large or endless, and large ones that are within the limits.
 */
import { execFileSync, spawn } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import {
  HEAP,
  loadSettings,
  memory,
  MIB,
  parseCommandLine,
  readSettingsBytes,
  rewriteSettingsFile,
  savePoints,
  Settings,
  settingsFromDisk,
  withoutCredentials,
  writeSettingsBytes,
} from '../../src/base';
import { readCertificates } from '../../src/net/tls-files';
import { parseAclFile } from '../../src/parts/acl/acl-file';
import { ACCESS_SETTINGS } from '../../src/parts/acl/settings';
import { makeFolder } from '../harness/folder';

const does = 'Serves as an example.';
const TABLE = { user: ACCESS_SETTINGS.user, save: savePoints([], { does }), maxmemory: memory(0, { does }) };
const folder = makeFolder();
const path = join(folder, 'a.conf');
const users = (count: number): string => Array.from({ length: count }, (_, i) => `user u${i} on ~k${i}\n`).join('');

function load(text: string, table = TABLE): Settings<typeof TABLE> {
  const settings = new Settings(table);
  writeFileSync(path, text);
  loadSettings(settings, parseCommandLine([path]), settingsFromDisk);
  return settings;
}

test.skipIf(process.platform === 'win32')('an endless device is refused, and a pipe is read', () => {
  expect(() => load('include /dev/zero')).toThrow("can't open config file '/dev/zero': it has more than 64 MiB");
  expect(() => readCertificates('tls-cert-file', '/dev/zero')).toThrow('it has more than 64 MiB');
  const pipe = join(folder, 'pipe');
  execFileSync('mkfifo', [pipe]);
  const waits = vi.spyOn(Atomics, 'wait').mockReturnValue('timed-out');
  expect(() => readSettingsBytes(pipe)).toThrow('it is a pipe to which nothing is written');
  waits.mockRestore();
  spawn('sh', ['-c', '(echo a; sleep 0.05; echo b) > "$0"', pipe]);
  expect(String(readSettingsBytes(pipe))).toBe('a\nb\n');
});

test.each([
  ['more than 1000000 lines', () => '\n'.repeat(1_000_001)],
  ['more than 4 MiB in line 2', () => `\n${'x'.repeat(4 * MIB + 1)}`],
  ['save has more than 10000 words', () => 'save 1 1 2 2 3 3 4 4 5 5\n'.repeat(1001)],
  ['the configuration has more than', () => `include ${path}${'\n'.repeat(400_000)}`],
])('a configuration is refused: %s', (message, textOf) => expect(() => load(textOf())).toThrow(message));

test('a message does not repeat a long line', () => {
  for (const piece of ['x', ' ', '://', '"a:', '\r ']) {
    const long = piece.repeat(20_000);
    for (const line of [`${long}x`, `maxmemory ${long}x`, `user a${long} +x${long}`, `include x${long}x y`])
      expect(() => load(line)).toThrow(/^[^]{1,2500}$/);
  }
  expect(withoutCredentials(`${'://'.repeat(200_000)}\nu:p@h ${"'a:".repeat(200_000)}`)).toContain('\n***@h ');
  expect(parseAclFile(Buffer.from(`user a +${'x'.repeat(5000)}\n`.repeat(500)), 'f', false)).toMatch(/^.{1,3000}$/);
});

test('a `user` line neither copies nor formats the lines before it', () => {
  const lists = new Set<unknown>();
  const format = vi.fn<typeof TABLE.user.format>(() => '');
  const parse: typeof TABLE.user.parse = (words, before, repeated) => {
    lists.add(before);
    return TABLE.user.parse(words, before, repeated);
  };
  expect(load(users(300), { ...TABLE, user: { ...TABLE.user, format, parse } }).values.user).toHaveLength(300);
  expect([lists.size, format.mock.calls.length, TABLE.user.initial]).toEqual([2, 0, []]);
  expect(() => load(`${users(300)}user u7 off`)).toThrow('Duplicate user');
});

test('users that do not fit into the heap are refused', () => {
  const heap = vi.spyOn(HEAP, 'usableBytes', 'get').mockReturnValue(MIB);
  expect(() => load(users(1000))).toThrow("more than half of Node's heap");
  expect(parseAclFile(Buffer.from(users(1000)), 'f', false)).toContain("more than half of Node's heap");
  heap.mockRestore();
});

test('no file is written that a start would refuse', () => {
  const settings = load('save 1 1\n');
  settings.change(['save', '1 1 '.repeat(5001).trim()], false);
  expect(rewriteSettingsFile(settings, path)).toBe('ERR Rewriting config file: save has more than 10000 words');
  expect(() => writeSettingsBytes(path, Buffer.alloc(4 * MIB + 1, 'x'))).toThrow('more than 4 MiB in line 1');
  expect(readFileSync(path, 'utf8')).toBe('save 1 1\n');
});
