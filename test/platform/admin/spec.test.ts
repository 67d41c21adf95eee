/**
 * The YAML file of a cluster, as people write and save it.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { readSpecFile } from '../../../src/programs/ctl/platform/spec-file';
import { checked } from '../../../src/platform/admin/api/inputs';
import { DEFAULT_SPEC, differencesOf, SPEC, SPEC_FIELDS, specOf } from '../../../src/platform/admin/clusters/spec';
import { makeFolder } from '../../harness/folder';

const folder = makeFolder();

async function read(contents: string | Buffer, base = DEFAULT_SPEC) {
  const path = join(folder, 'c.yaml');
  writeFileSync(path, contents);
  return specOf(base, checked(SPEC, await readSpecFile(path)));
}

const TEXT =
  'name: 007\ngroups: 3\nmaxmemory: 1gb\nrelease: 1.10\ndrills: yes\nsettings:\n  appendonly: no\n  save: 60 5\n';

test.each<[string, string | Buffer]>([
  ['plain', TEXT],
  ['CRLF and a byte-order mark', `\uFEFF${TEXT.replaceAll('\n', '\r\n')}`],
  ['UTF-16', Buffer.from(`\uFEFF${TEXT}`, 'utf16le')],
  ['a comment in Latin-1', Buffer.from(`# größer\n${TEXT}`, 'latin1')],
  ['capitals', TEXT.replace('groups', 'Groups').replace('1gb', '1 GiB').replace('yes', 'TRUE').replace('save', 'SAVE')],
  ['a fraction', TEXT.replace('1gb', '1.0gb')],
  ['a size of Kubernetes', TEXT.replace('1gb', '1024Mi')],
  ['a last ---', `---\n${TEXT}---\n`],
  ['false for no', TEXT.replace(': no', ': false')],
  [
    'JSON',
    '{"name":"007","groups":3,"maxmemory":1073741824,"release":"1.10","drills":true,"settings":{"appendonly":false,"save":"60 5"}}',
  ],
])('%s', async (_, contents) => {
  const settings = { appendonly: 'no', save: '60 5' };
  expect(await read(contents)).toEqual({
    ...DEFAULT_SPEC,
    name: '007',
    groups: 3,
    maxmemory: 2 ** 30,
    release: '1.10',
    drills: true,
    settings,
  });
});

test.each([
  ['', "must have lines like 'name: orders'"],
  ['name: a\rgroups: 2', 'a carriage return alone'],
  ['groups: 2', 'name: is missing'],
  ['name: ../x', 'name: must have only small letters'],
  ['name: a\ngroup: 2', 'group: is unknown; there are name, business, groups'],
  ['name: a\ngroups: 2\nGroups: 3', "has 'groups' twice"],
  ['name: a\ngroups: 2.5', 'groups: must be a whole number from 1 to 128'],
  ['name: a\nmaxmemory: 512', 'maxmemory: must be a size from 16mb to 32gb'],
  ['name: a\nsettings:\n  timeout: 5\n  Timeout: 7', "settings: has 'timeout' twice"],
  ['name: a\nsettings:\n  maxmemory: 1gb', 'write it at the top level'],
  ['name: a\ndrills: &x [*x]', "c.yaml: 'drills' has an alias that contains itself"],
  ['name: a\ndrills: [[yes]]', 'drills: must be yes or no'],
  ['name: a\nconfigs: 2', 'configs: must be 1, 3 or 5'],
  ['name: a\n---\nname: b', 'a file describes one cluster'],
  ['name: a\nsettings:\n\tsave: 1 1', 'Tabs are not allowed as indentation at line 3'],
  ['name: a\nsettings:\n  logfile: x', 'settings.logfile: is set by the platform'],
  ['name: a\nsettings:\n  timeout: "1\\ndir /"', "settings.timeout: argument couldn't be parsed into an integer"],
  ['name: a\nsettings:\n  write-quorum: 2', 'is more than the 1 replicas'],
  ['name: a\nsettings:\n  read-from: nearest', 'settings.read-from: belongs in proxy-settings (--proxy-setting)'],
  ['name: a\nproxy-settings:\n  read-from: far', 'proxy-settings.read-from: argument(s) must be one of'],
  ['name: a\nproxy-settings:\n  server-settings: "*"', 'proxy-settings.server-settings: is set by the platform'],
  ['name: a\ndatabase-count: 32\ndatabases:\n  32: whole', 'databases.32: is not a database from 0 to 31'],
  ['name: a\ndatabases:\n  16: whole', 'databases.16: is not a database from 0 to 15'],
  ['name: a\ndatabases:\n  1: hole', 'databases.1: must be spread, split or whole'],
  ['name: a\ndatabases: [whole]', 'databases: must be a map'],
])('%j is refused', (contents, message) => expect(read(contents)).rejects.toThrow(message));

const numbered = (count: number, line: (i: number) => string): string =>
  Array.from({ length: count }, (_, i) => line(i)).join('\n');

test.each([
  ['more than 256 KiB', `# ${'x'.repeat(256 * 1024)}`],
  ['more than 10000 names, values and signs', numbered(4000, (i) => `a${i}: b`)],
  ['nested deeper than 32 levels', `name: ${'['.repeat(100_000)}`],
  ['nested deeper than 32 levels', `name:\n${'- '.repeat(33)}a`],
  ['more than 16 aliases', `a0: &a0 []\n${numbered(50, (i) => `a${i + 1}: &a${i + 1} [*a${i}, *a${i}]`)}`],
])('a file is refused as %s', (message, contents) => expect(read(contents)).rejects.toThrow(message));

test('a mode for each database is within the limits', async () => {
  const modes = numbered(1024, (i) => `  ${i}: whole # a comment`);
  expect(Object.keys((await read(`name: a\ndatabase-count: 1024\ndatabases:\n${modes}`)).databases!)).toHaveLength(
    1024,
  );
});

test('a field that is left out keeps its value, and a directive that is left out gets its default', async () => {
  const before = await read(TEXT);
  const after = await read('name: 007\nsettings:\n  timeout: 5', before);
  expect(differencesOf(before, after)).toEqual([
    'appendonly: no -> yes',
    'save: 60 5 -> (default)',
    'timeout: (default) -> 5',
  ]);
});

test('100,000 nested arrays are an invalid value of any field', () => {
  const nested: unknown = JSON.parse('['.repeat(100_000) + ']'.repeat(100_000));
  for (const field of Object.keys(SPEC_FIELDS))
    expect(() => checked(SPEC, { name: 'a', [field]: nested })).toThrow(field);
});
