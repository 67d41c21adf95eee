import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { adminSettings } from '../../src/platform/admin/settings';
import { agentSettings } from '../../src/platform/agent/settings';
import { loadSettings, parseCommandLine, rewriteSettingsFile, settingsFromDisk, type Setting } from '../../src/base';
import { configSettings } from '../../src/nodes/config/settings';
import { mirrorSettings } from '../../src/nodes/mirror/settings';
import { proxySettings } from '../../src/nodes/proxy/settings';
import { serverSettings } from '../../src/nodes/server/settings';
import { makeFolder } from '../harness/folder';

const folder = makeFolder();
const path = join(folder, 'secret');
const PASSWORD = '#pä ss"\\n';

function load(content: string | Buffer, ...more: string[]) {
  writeFileSync(path, content);
  const settings = serverSettings();
  loadSettings(
    settings,
    parseCommandLine(['--requirepass-file', 'secret', '--dir', folder, ...more]),
    settingsFromDisk,
  );
  return settings;
}

test('each secret of each daemon has a file, which no client can choose', () => {
  writeFileSync(path, 'https://example.test/token\n');
  for (const make of [serverSettings, proxySettings, configSettings, mirrorSettings, adminSettings, agentSettings]) {
    const settings = make();
    for (const [name, { traits }] of Object.entries<Setting<unknown>>(settings.table)) {
      if (!traits.sensitive || name.endsWith('user') || name === 'rename-command') continue;
      expect(settings.change([`${name}-file`, path], true)).toContain('immutable');
      expect(settings.set(`${name}-file`, [path], 'line')).toBeNull();
      expect(settings.getText(name)).toBe('https://example.test/token');
    }
  }
});

test('a secret of one daemon is kept out of the logs of another, which does not know that setting', () => {
  const nodes = [serverSettings(), proxySettings(), configSettings(), mirrorSettings()];
  for (const { table } of nodes)
    for (const [name, { traits }] of Object.entries<Setting<unknown>>(table))
      if (traits.sensitive) for (const other of nodes) expect(other.isSensitive(name), name).toBe(true);
});

test('a file may be saved by any editor', () => {
  for (const text of [PASSWORD, `${PASSWORD}\n`, `${PASSWORD}\r`, `\uFEFF${PASSWORD}\r\n\r\n`]) {
    const wide = (): Buffer => Buffer.from(text.replace(/^\uFEFF?/, '\uFEFF'), 'utf16le');
    for (const bytes of [Buffer.from(text), wide(), wide().swap16()])
      expect(load(bytes).values.requirepass).toBe(PASSWORD);
  }
  expect(() => load(Buffer.from(PASSWORD, 'utf16le'))).toThrow('UTF-16 without a byte-order mark');
});

test.each([
  ['is empty', ''],
  ['is empty', '\uFEFF \r\n'],
  ['has several lines', 'one\ntwo\n'],
  ['has blanks', 'one \r\n'],
  ['is not plain text', Buffer.from(PASSWORD, 'latin1')],
  ['is not plain text', 'one\x01two'],
  ['cannot be read: the text has zero bytes', 'one\0two'],
  ['has more than', 'x'.repeat(20_000)],
])('refuses a file that %s', (reason, content) => {
  expect(() => load(content)).toThrow(`requirepass-file '${path}' ${reason}`);
});

test('refuses a missing file, two sources, and what the setting itself refuses', () => {
  expect(() => load('one', '--primaryauth-file', 'none')).toThrow(/masterauth-file .* No such file/);
  expect(() => load('one', '--requirepass', 'two')).toThrow('use only one');
  expect(() => adminSettings().assign({ 'alert-webhook-file': path })).toThrow('must be an http');
});

test('CONFIG REWRITE writes no secret, and does not forget a changed one', () => {
  const settings = load('first-word');
  const file = join(folder, 'server.conf');
  const rewritten = (): string => rewriteSettingsFile(settings, file) ?? readFileSync(file, 'utf8');
  const text = rewritten();
  expect(text.match(/^requirepass.*/gm)).toEqual(['requirepass-file "secret"']);
  expect(settings.change(['requirepass', 'second-word'], false)).toBeNull();
  expect(rewritten()).toMatch(/^ERR .* write it to requirepass-file/);
  writeFileSync(path, 'second-word');
  expect(rewritten()).toBe(text);
});

test('a client of a proxy can neither read a secret from a file nor have it sent elsewhere', () => {
  writeFileSync(path, 'internal');
  const settings = proxySettings();
  settings.assign({ 'config-servers': '127.0.0.1:1', 'config-password-file': path });
  expect(settings.match(['config-password', 'config-pass*'])).toEqual([['config-password-file', path]]);
  expect(settings.change(['config-servers', '127.0.0.1:2'], true)).toContain('only by a restart');
});
