/**
 * Settings and ACL files as people type and save them.
 */
import { expect, test } from 'vitest';
import { parseAclFile } from '../../src/parts/acl/acl-file';
import { adminSettings } from '../../src/platform/admin/settings';
import { decodeText, loadSettings, parseCommandLine, type Settings } from '../../src/base';
import { configSettings } from '../../src/nodes/config/settings';
import { proxySettings } from '../../src/nodes/proxy/settings';
import { serverSettings } from '../../src/nodes/server';

const DAEMONS = { server: serverSettings, proxy: proxySettings, config: configSettings, admin: adminSettings };
type Row = [daemon: keyof typeof DAEMONS, input: string, ...expected: string[]];

/** An input that begins with a hyphen is a command line, and any other is a file. */
function load(daemon: keyof typeof DAEMONS, input: string) {
  const settings = DAEMONS[daemon]() as unknown as Settings;
  const warnings: string[] = [];
  const read = (): string => decodeText(Buffer.from(input));
  const commandLine = parseCommandLine(input.startsWith('-') ? input.split(' ') : ['file']);
  loadSettings(settings, commandLine, { readFile: read, readStdin: read }, { warn: (text) => warnings.push(text) });
  return { settings, warnings };
}

test.each<Row>([
  ['server', '--port=7001', 'port', '7001'],
  ['server', '--requirepass=a="b', 'requirepass', 'a="b'],
  ['server', '--save= --port=1', 'save', ''],
  ['server', '--maxmemory=1.5gb', 'maxmemory', '1610612736'],
  ['server', 'maxmemory 512Mi', 'maxmemory', '536870912'],
  ['server', 'maxmemory 0.5G', 'maxmemory', '500000000'],
  ['server', 'requirepass 512Mi', 'requirepass', '512Mi'],
  ['server', 'port 1\n\uFEFFport 2', 'port', '2'],
  ['server', 'bind 127.0.0.1,::1', 'bind', '127.0.0.1 ::1'],
  ['proxy', 'config-servers a:1,b:2, [::1]:3', 'config-servers', 'a:1 b:2 [::1]:3'],
  ['proxy', 'siblings a:1,b:2', 'siblings', 'a:1 b:2'],
  ['proxy', 'group 1 a:1,b:2', 'group', '1 a:1 b:2'],
  ['config', '--peers=1@a:1,2@b:2', 'peers', '1@a:1 2@b:2'],
])('the %s takes %j', (daemon, input, name, value) => {
  const { settings, warnings } = load(daemon, input);
  expect([settings.getText(name), warnings]).toEqual([value, []]);
});

test.each<Row>([
  ['server', '--prot 1', "'--prot'. Did you mean --port?"],
  ['server', '-p 1', "'-p'. Did you mean --port?"],
  ['server', 'requirepass=secret', "Did you mean 'requirepass value'?"],
  ['server', 'maxmemory 100mb # the limit', 'A comment needs a line of its own'],
  ['server', 'maxmemory 1,5gb', 'such as 512mb, 1.5gb'],
  ['server', 'timeout 1.5k', 'into an integer'],
  ['server', 'user app on secret', 'word 4 of the line'],
  ['server', 'config-servers ,', "not ','"],
  ['proxy', 'config-servers a:1;b:2', "not 'a:1;b:2'"],
  ['proxy', 'group 1 redis://a:1', "not 'redis://a:1'"],
  ['proxy', 'config-servers redis://u:secret,x@a:1', 'without user and password'],
  ['admin', '--alertmanager http://u:secret@a', 'without user and password'],
])('the %s refuses %j with the remedy and without a password', (daemon, input, message) => {
  expect(() => load(daemon, input)).toThrow(message);
  expect(() => load(daemon, input)).not.toThrow('secret');
});

test.each([
  ['maxmemory mb', 'has no number'],
  ['bind ::1 # note', 'taken as values'],
])('%j gets a warning', (input, message) => {
  expect(load('server', input).warnings).toEqual([expect.stringContaining(message)]);
});

test('a line of an ACL file may end with a comment', () => {
  const read = (line: string): string => String(parseAclFile(Buffer.from(line), 'f', false));
  expect(read('user app on >secret +@read # not +@all')).toBe(read('user app on >secret +@read'));
});

test.each([
  ['user app on >"secret"', true, 'Word 4 has quotes'],
  ['user app on >secret\u00a0', true, 'Word 4 has a no-break'],
  ['user app on ">secret"', false, 'Word 4 has quotes'],
  ['user\u00a0app on', false, 'Word 1 has a no-break'],
  ['user app on secret', false, 'word 4 of the line'],
  [`user app on nopass # ${'a'.repeat(64)}`, false, 'a hash must have none'],
])('the ACL line %j gets a message', (line, isValid, message) => {
  let warning = '';
  const result = parseAclFile(Buffer.from(line), 'f', false, (text) => (warning = text));
  expect(isValid ? warning : result).toContain(message);
  expect(isValid ? warning : result).not.toContain('secret');
});
