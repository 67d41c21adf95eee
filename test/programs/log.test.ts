/**
 * The formats of a daemon's log, and `hide-user-data-from-log`.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeLog } from '../../src/programs/daemon/log';
import { serverSettings } from '../../src/nodes/server/settings';
import { makeFolder } from '../harness/folder';

function logged(message: string, ...pairs: string[]): string {
  const folder = makeFolder();
  const settings = serverSettings();
  const log = makeLog(join(folder, 'log'), { values: settings.values, roleMark: () => 'S', usesOutput: () => false });
  expect(settings.change(pairs, false)).toBeNull();
  log('warning', message);
  return readFileSync(join(folder, 'log'), 'utf8');
}

test('lines have the chosen format', () => {
  const message = 'a "b"\nc\\';
  expect(logged('a "b"')).toMatch(/^\d+:S \d\d \w+ \d{4} [\d:.]{12} # a "b"\n$/);
  expect(logged(message, 'log-format', 'logfmt', 'log-timestamp-format', 'milliseconds')).toMatch(
    /^pid=\d+ role=replica timestamp="\d{13}" level=warning message="a 'b' c\\\\"\n$/,
  );
  expect(JSON.parse(logged(message, 'log-format', 'json', 'log-timestamp-format', 'iso8601'))).toEqual({
    pid: process.pid,
    role: 'replica',
    timestamp: expect.stringMatching(/^[\d-]{10}T[\d:.]{12}[+-]\d\d:\d\d$/),
    level: 'warning',
    message,
  });
});

test.each([
  ['Do not replay: SET "a\\" name=b", DEL "c"', 'Do not replay: SET ?, DEL ?'],
  ['Evicting client: id=3 name=a"b db=0 user=ann lib-name=c', 'Evicting client: id=3 name=? db=0 user=? lib-name=c'],
  [
    `It stops: 'NOGROUP No such key 'a'b' or group 'c'' after the command "XACK a'b c"`,
    "It stops: 'NOGROUP No such key ?",
  ],
  ["Skipped keys of the unknown type 'array': 3", "Skipped keys of the unknown type 'array': 3"],
])('hides the data of users in: %s', (message, shown) => {
  const line = logged(message, 'hide-user-data-from-log', 'yes');
  expect(line.split(' # ')[1]).toBe(`${shown.replaceAll('?', '*redacted*')}\n`);
});
