/**
 * No password is repeated, however the request is mistyped. The drill searches the files of running daemons.
 */
import { expect, test } from 'vitest';
import { completed } from '../../../console/actions/action';
import { commandLine } from '../../../console/actions/command';
import { beginImport } from '../../../console/actions/imports';
import { checked } from '../../../src/platform/admin/api/inputs';
import { ROUTES } from '../../../src/platform/admin/api/routes';
import { clusterHandlers } from '../../../src/platform/admin/clusters/handlers';
import { auditedImport, IMPORT_INPUT } from '../../../src/platform/admin/imports/input';
import type { Platform } from '../../../src/platform/admin/platform';
import { perform } from '../../../src/nodes/config/api/commands';
import { ConfigState } from '../../../src/nodes/config/state/state';
import { freePort } from '../../harness/ports';
import { ctlOf } from '../../nodes/mirror/stage';

const ROUTE = 'POST /clusters/{cluster}/control';
const URL = 'redis://app:S3CRET@127.0.0.1:1';
const MISTYPED = [
  'redis:/app:S3CRET@127.0.0.1:1',
  'redis//app:S3CRET@127.0.0.1:1',
  'https://app:S3CRET@127.0.0.1:1',
  'S3CRET@127.0.0.1:1',
  'redis://app:S3CRET',
  'redis://app:S3CRET@127.0.0.1:port',
  'redis://S3CRET S3CRET@127.0.0.1:1',
  'redis://app:a -S3CRET@127.0.0.1:1',
  'redis://127.0.0.1:1?password=S3CRET',
  '127.0.0.1:1,password=S3CRET',
  '127.0.0.1:1 S3CRET',
  '127.0.0.1:1 --source-password=S3CRET',
  '127.0.0.1:1 --source-password-file S3CRET',
];
const REQUESTS = [
  ...MISTYPED.map((text) => `DUALWRITE START FROM ${text}`),
  `DUALWRITE ${URL}`,
  `DUALWRIT START TO ${URL}`,
  `dualwrite update ${URL} access {"password":"S3CRET"`,
].map((line) => line.split(' '));

test('by cachectl', async () => {
  const ctl = ctlOf(`127.0.0.1:${freePort()}`);
  for (const line of [...MISTYPED.map((text) => `import ${text}`), URL, `dualwrite start ${URL}`, `dualwrite ${URL}`])
    expect(await ctl(line), line).toMatch(/^2 (?!.*S3CRET)/s);
});

test('by the audit entry of an import', () => {
  for (const from of [URL, ...MISTYPED])
    expect(
      JSON.stringify(auditedImport(checked(IMPORT_INPUT, { name: 'shop', from, password: 'S3CRET' }))),
    ).not.toContain('S3CRET');
  for (const field of ['name', 'force', 'authorities'])
    expect(() => checked(IMPORT_INPUT, { name: 'shop', [field]: URL })).toThrow(/^(?!.*S3CRET)/);
});

test('by a config server', () => {
  for (const words of REQUESTS)
    expect(perform(ConfigState.empty, words)).toEqual({ kind: 'error', text: expect.not.stringContaining('S3CRET') });
});

test('in the audit log, which keeps the address', () => {
  const { audited } = clusterHandlers(
    {} as Platform,
    () => null,
    () => null,
  )[ROUTE];
  expect(JSON.stringify(REQUESTS.map((words) => audited({ words })))).not.toContain('S3CRET');
  expect(audited({ words: ['DUALWRITE', 'START', 'TO', URL, 'FORCE'] }).words.join(' ')).toBe(
    'DUALWRITE START TO 127.0.0.1:1 FORCE',
  );
  expect(() => checked<unknown>(ROUTES[ROUTE].input!, { words: URL })).toThrow(/^words: must be a list of words$/);
});

test('in the command that the console shows', () => {
  expect(commandLine(beginImport, completed(beginImport, { from: URL }))).toContain('//app:PASSWORD@127');
  expect(commandLine(beginImport, completed(beginImport, { from: URL.replace('app:', '') }))).toContain(
    '//PASSWORD@127',
  );
});
