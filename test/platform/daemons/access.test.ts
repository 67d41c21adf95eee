/**
 * Who may do what at cache-admin, what it stores of secrets, and that a changed audit log is noticed.
 */
import { createHash } from 'node:crypto';
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { readRecords, RecordLog } from '../../../src/platform/admin/record-log';
import { realFiles } from '../../../src/base';
import { until } from '../../harness/until';
import { loginAt } from './rotation-case';
import { Testbed } from './testbed';

const PASSWORD = 'correct hörse battery';
const SMALL = '--groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --maxmemory 16mb';
let testbed: Testbed;
let folder: string;
const tokens: Record<string, string> = {};

const as = (account: string, line: string) => testbed.attempt(line, { token: tokens[account] });
const http = (path: string, init: RequestInit = {}) => fetch(`${testbed.url}${path}`, init);

beforeAll(async () => {
  testbed = await Testbed.start({ hostsPerZone: 1 });
  folder = join(testbed.directory, 'admin');
  for (const line of ['viewer viewer', 'auditor auditor', 'operator operator', 'pay operator payments']) {
    const [name] = line.split(' ');
    await testbed.cachectl(`accounts set ${line}`);
    tokens[name] = (await testbed.cachectl(`tokens create test --account ${name}`)).trim();
  }
  await testbed.cachectl(`clusters create shop ${SMALL} --yes`);
});
afterAll(() => testbed.stop());

test('without a token nothing is shown, and the setup works once', async () => {
  for (const path of ['/clusters', '/hosts', '/metrics', '/audit'])
    expect((await http(`/api/v1${path}`)).status).toBe(401);
  expect(
    (await http('/agent/poll', { method: 'POST', headers: { authorization: `Bearer ${testbed.token}` } })).status,
  ).toBe(401);
  expect(existsSync(join(folder, 'setup-token'))).toBe(false);
  const body = JSON.stringify({ token: '', name: 'second', password: PASSWORD });
  expect((await http('/api/v1/setup', { method: 'POST', body })).status).toBe(401);
});

test.each([
  ['viewer', 'clusters show shop', ''],
  ['viewer', '--cluster shop groups', ''],
  ['viewer', '--cluster shop users', 'needs the role operator'],
  ['viewer', '--cluster shop failover pause', 'needs the role operator'],
  ['viewer', 'clusters url shop', 'needs the role operator'],
  ['viewer', 'clusters rotate-password shop --yes', 'needs the role operator'],
  ['pay', 'clusters retire-password shop', "there is no cluster 'shop'"],
  ['pay', 'clusters user shop default --access off', "there is no cluster 'shop'"],
  ['operator', '--cluster shop users delete default', 'cannot be deleted'],
  ['operator', '--cluster shop raw CONFIG SET requirepass a', 'not passed on'],
  ['viewer', 'audit', 'needs the role auditor'],
  ['viewer', 'tokens create mine --account admin', 'needs the role admin'],
  ['auditor', 'audit verify', ''],
  ['auditor', 'clusters backups create shop', 'needs the role operator'],
  ['operator', 'clusters backups create shop', ''],
  ['operator', 'hosts cordon a1', 'needs the role admin'],
  ['operator', 'accounts set operator admin', 'needs the role admin'],
  ['pay', 'clusters show shop', "there is no cluster 'shop'"],
  ['pay', 'clusters delete shop --yes', "there is no cluster 'shop'"],
  ['pay', `clusters create mine ${SMALL} --yes`, 'no rights in business shared'],
  ['pay', `clusters create mine --business payments ${SMALL} --yes`, '3 by isolation'],
])('%s: %s', async (account, line, refusal) => {
  const { err, exitCode } = await as(account, line);
  expect([exitCode, err]).toEqual([refusal === '' ? 0 : 1, expect.stringContaining(refusal)]);
});

test('an account of another business sees empty lists, and cannot use a plan or a backup', async () => {
  for (const noun of ['clusters', 'hosts', 'tasks', 'clusters backups'])
    expect((await as('pay', noun)).out).toBe('(none)\n');
  const plan = JSON.parse(await testbed.cachectl('clusters delete shop --dry-run --json')) as { id: string };
  expect((await as('pay', `tasks run ${plan.id}`)).err).toContain('there is no plan');
  const [backup] = JSON.parse(await testbed.cachectl('clusters backups --json')) as { id: string }[];
  expect((await as('pay', `clusters backups restore ${backup.id} mine --business payments --yes`)).err).toContain(
    'there is no backup',
  );
});

test('a viewer cannot send a change as a read', async () => {
  const headers = { authorization: `Bearer ${tokens['viewer']}` };
  for (const words of [
    ['FAILOVER', 'PAUSE'],
    ['user', 'list'],
    ['ONCE', 'x', 'FAILOVER', 'PAUSE'],
    ['LEASE', 'RENEW'],
  ]) {
    const { status } = await http(`/api/v1/clusters/shop/control?words=${JSON.stringify(words)}`, { headers });
    expect([403, 422]).toContain(status);
  }
});

test('login, a new password, revocation, and the last admin', async () => {
  expect((await testbed.attempt('accounts password viewer', { password: 'short' })).err).toContain('at least 10');
  await testbed.attempt('accounts password viewer', { password: PASSWORD });
  tokens['login'] = (await testbed.attempt('login viewer', { password: PASSWORD.normalize('NFD') })).out.trim();
  expect((await as('login', 'hosts')).exitCode).toBe(0);
  expect((await as('viewer', 'hosts')).err).toContain('revoked');
  tokens['viewer'] = (await as('login', 'tokens create test')).out.trim();
  const headers = { authorization: `Bearer ${tokens['login']}` };
  for (const oldPassword of [undefined, 'wrong', PASSWORD]) {
    const body = JSON.stringify({ oldPassword, password: `${PASSWORD}!` });
    const { status } = await http('/api/v1/accounts/viewer/password', { method: 'PUT', headers, body });
    expect(status).toBe(oldPassword === PASSWORD ? 200 : 403);
  }
  expect((await as('login', 'hosts')).err).toContain('revoked');
  const [{ id }] = JSON.parse((await as('viewer', 'tokens --json')).out) as { id: string }[];
  await testbed.cachectl(`tokens revoke ${id}`);
  expect((await as('viewer', 'hosts')).err).toContain('revoked');
  for (const line of ['accounts delete admin', 'accounts set admin viewer'])
    expect((await testbed.attempt(line)).err).toContain('the last account with the role admin');
});

test('no file has a token or a password of an account, and only the owner can read them', () => {
  const files = ['state.log', 'audit.log'].map((name) => join(folder, name));
  const text = files.map((path) => readFileSync(path, 'utf8')).join() + testbed.logOf('admin');
  for (const secret of [testbed.token, PASSWORD, ...Object.values(tokens)]) expect(text).not.toContain(secret);
  for (const path of files) expect(statSync(path).mode & 0o077).toBe(0);
});

test('the password of an external server is in no file and no error', async () => {
  const url = 'redis://app:S3CRET@127.0.0.1:1';
  const { err } = await as('operator', `--cluster shop dualwrite start --from ${url}`);
  expect(err).toMatch(/cannot connect|ECONNREFUSED/);
  const typo = await as('operator', `--cluster shop raw DUALWRITE ${url}`);
  const headers = { authorization: `Bearer ${testbed.token}` };
  for (const input of [url, { words: url }])
    await http('/api/v1/clusters/shop/control', { method: 'POST', headers, body: JSON.stringify(input) });
  const files = ['state.log', 'audit.log'].map((name) => readFileSync(join(folder, name), 'utf8'));
  expect(files[1]).toContain('"address":"127.0.0.1:1"');
  expect([err, typo.err, testbed.logOf('admin'), ...files].join()).not.toContain('S3CRET');
});

test('an old password of a cluster ends by itself, also after a restart of the admin', async () => {
  const before = await testbed.cachectl('clusters url shop');
  await testbed.cachectl('clusters rotate-password shop --grace 2s --yes');
  await testbed.kill('admin');
  testbed.launch('admin');
  await until('the old password has ended', async () => (await loginAt(before)) === 'WRONGPASS');
  expect(await loginAt(await testbed.cachectl('clusters url shop'))).toBe('OK');
});

test('bad requests get an answer', async () => {
  const headers = { authorization: `Bearer ${testbed.token}` };
  const post = (body: string) => http('/api/v1/plans/create', { method: 'POST', headers, body });
  for (const body of ['{', 'null', '[]', '{"name":{}}', '{"name":"a","__proto__":{}}', ' '.repeat(300_000)])
    expect([body.slice(0, 30), (await post(body)).status]).toEqual([body.slice(0, 30), 400]);
  expect((await http('/api/v1/hosts/%zz', { headers })).status).toBe(400);
  expect((await http('/api/v1/nothing', { headers })).status).toBe(404);
});

test.each(['cut off', 'rewritten with a new chain'])('an audit log that was %s is noticed', async (how) => {
  const { head } = await testbed.call('GET /audit/verify');
  await until('an agent has the head', () =>
    readFileSync(join(testbed.directory, 'a1', 'agent.json'), 'utf8').includes(head),
  );
  await testbed.kill('admin');
  const path = join(folder, 'audit.log');
  const entries: { number: number }[] = [];
  readRecords<{ number: number }>(realFiles, path, (entry) => entries.push(entry));
  writeFileSync(path, '');
  const log = new RecordLog(
    realFiles,
    path,
    () => {},
    () => {},
  );
  let previous = '';
  for (const entry of how === 'cut off' ? entries.slice(0, -1) : entries.map((each) => ({ ...each, by: 'nobody' }))) {
    const linked = { ...entry, previous };
    log.append(linked);
    previous = `${entry.number}:${createHash('sha256').update(JSON.stringify(linked)).digest('hex')}`;
  }
  log.close();
  testbed.launch('admin');
  expect((await testbed.attempt('audit verify')).err).toContain(`host a1 has seen entry ${head}`);
  await testbed.cachectl('audit accept restored');
  expect(await testbed.cachectl('audit verify')).toMatch(/accepted breaks +\d+/);
});

test('guessing passwords is limited', async () => {
  const outcomes = await Promise.all(
    Array.from({ length: 12 }, () => testbed.attempt('login admin', { password: 'guess' })),
  );
  expect(outcomes.filter(({ err }) => err.includes('too many failed attempts'))).toHaveLength(2);
  expect(await testbed.cachectl('audit')).toContain('failed: wrong name or password');
});

test('a deeply nested body is invalid', async () => {
  const body = `{"name":"a","drills":${'['.repeat(100_000)}${']'.repeat(100_000)}}`;
  const headers = { authorization: `Bearer ${testbed.token}` };
  expect((await http('/api/v1/plans/apply', { method: 'POST', headers, body })).status).toBe(400);
});
