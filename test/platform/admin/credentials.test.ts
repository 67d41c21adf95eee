/**
 * The users and passwords of a managed cluster, with a config server and a proxy in this process. The cluster begins as an
 * older admin has left it, and the tests build on each other.
 */
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { Control } from '../../../src/platform/admin/clusters/control';
import { CLUSTERS, type ClusterRecord } from '../../../src/platform/admin/clusters/records';
import { loginDirectivesOf } from '../../../src/platform/agent';
import { adminLoginOf } from '../../../src/platform/admin/credentials/logins';
import { ACCESS_LEVELS, describeUser, rulesOf } from '../../../src/parts/acl';
import { startConversions } from '../../../src/platform/admin/credentials/rotation';
import {
  requireDeletable,
  restoreUsers,
  retirePasswords,
  setUser,
  usersOf,
} from '../../../src/platform/admin/credentials/users';
import type { Step } from '../../../src/platform/admin/plans/plan';
import type { Platform } from '../../../src/platform/admin/platform';
import { Store } from '../../../src/platform/admin/store';
import { handlerOf } from '../../../src/platform/admin/tasks/steps';
import { StepContext } from '../../../src/platform/admin/tasks/steps/context';
import { DAY_MS, realWorld } from '../../../src/base';
import { commands, FLAG_ADMIN, FLAG_NOSCRIPT } from '../../../src/commands';
import { ConfigNode, configSettings } from '../../../src/nodes/config';
import { Client, type Address } from '../../../src/net';
import { ProxyNode, proxySettings } from '../../../src/nodes/proxy';
import { makeFolder } from '../../harness/folder';
import { TextClient } from '../../net/text-client';
import { startPeers, startProxy } from '../../nodes/proxy/over-tcp';
import { VirtualTime } from '../../sim/virtual-time';

const OLD = { password: 'old-password', secret: 'old-secret' };
const ANY_PORT = { host: '127.0.0.1', port: 0 };
const world = realWorld({ log: () => undefined });
const folder = makeFolder();
const store = new Store(world.files, folder, () => undefined);
const platform = { world, store } as Platform;
let config: ConfigNode;
let proxy: ProxyNode;
let context: StepContext;

async function proxyWith(directives: Record<string, string>): Promise<ProxyNode> {
  const settings = proxySettings();
  settings.assign({ port: 0, ...directives });
  const node = new ProxyNode(world, settings);
  await node.start();
  await node.listen(ANY_PORT);
  return node;
}

beforeAll(async () => {
  const settings = configSettings();
  settings.assign({ port: 0, dir: folder, ...loginDirectivesOf(OLD, 'config') });
  config = new ConfigNode(world, settings);
  await config.start();
  const { port } = (await config.listen(ANY_PORT)) as typeof ANY_PORT;
  const following = { 'config-servers': `127.0.0.1:${port}`, announce: 'proxy:1' };
  proxy = await proxyWith({ ...following, ...loginDirectivesOf(OLD, 'proxy') });
  await proxy.viewKnown();
  const nodes = Object.entries({ config, proxy }).map(([kind, node]) => ({
    ...node.addresses[0],
    id: kind,
    kind,
    address: '127.0.0.1',
  }));
  const spec = { name: 'shop' };
  store.commit(CLUSTERS.put('shop', { ...OLD, spec, nodes, createdAtMs: 1 } as never));
  const ensure = async (cluster: ClusterRecord) =>
    expect(proxy.settings.change(Object.entries(loginDirectivesOf(cluster, 'proxy')).flat(), false)).toBeNull();
  context = new StepContext(
    platform,
    { ensure } as never,
    { id: 'task', spec } as never,
    '',
    new AbortController().signal,
    () => undefined,
  );
  vi.spyOn(context, 'untilSaved').mockResolvedValue();
});

afterAll(async () => {
  await proxy.stop();
  await config.stop();
  store.close();
});

/** Resolves with the last reply or the first error, as text. */
async function askAt(address: Address, ...lines: string[]): Promise<string> {
  const client = await Client.connect(address, world.timers);
  const replies = await client.pipeline(lines.map((line) => line.split(' '))).finally(() => client.close());
  return replies.find((reply) => reply instanceof Error)?.message ?? String(replies.at(-1) as string);
}

async function ask(login: string, ...lines: string[]): Promise<string> {
  await expect
    .poll(() => proxy.router.view.users, { interval: 2, timeout: 30_000 })
    .toEqual(config.plane.state.view.users);
  return askAt(proxy.addresses[0], `AUTH ${login}`, ...lines);
}

/** A crash can repeat any step. */
async function runTwice(step: Step): Promise<void> {
  for (let i = 0; i < 2; i++) await handlerOf(step).run(step, context);
}

const set = (name: string, rules: string) => setUser(platform, context.cluster, name, rules.split(' '));
const adminPassword = (): string => adminLoginOf(context.cluster, { kind: 'proxy' }).password;

test('an old URL keeps its rights, but cannot lock the admin out', async () => {
  expect(await ask(OLD.password, 'CONFIG SET timeout 0')).toBe('OK');
  for (const rules of ['resetpass >new', 'off', '-config'])
    await expect(set('default', rules)).rejects.toThrow('lock it out');
});

test('the admin begins to convert the cluster once, when its nodes run and no task does', async () => {
  const time = new VirtualTime(0);
  const facts = { state: 'stopped', isBusy: false };
  const stopping = new AbortController().signal;
  const rounds = { ...world, timers: { ...world.timers, every: time.timers.every.bind(time.timers) } };
  const admin = { world: rounds, store, stopping, agents: { stateOf: () => facts.state } };
  const rotate = vi.fn(async (_: ClusterRecord, rotation: object) => rotation);
  const accept = vi.fn<(plan: { steps: Step[] }) => void>();
  startConversions(admin as never, { rotate } as never, { accept } as never, () => facts.isBusy);
  const playRound = async (): Promise<void> => {
    time.run(2000);
    await new Promise(setImmediate);
  };
  await playRound();
  Object.assign(facts, { state: 'running', isBusy: true });
  await playRound();
  facts.isBusy = false;
  expect(rotate).not.toHaveBeenCalled();
  await playRound();
  await expect.poll(() => accept.mock.calls).toHaveLength(1);
  const steps = accept.mock.calls[0][0].steps.map(({ does }) => does);
  expect(steps).toEqual(['restrict', 'offer-secret', 'use-secret', 'drop-secret', 'check']);
  const view = vi.spyOn(Control.prototype, 'view');
  await playRound();
  expect(view).not.toHaveBeenCalled();
  view.mockRestore();
});

test('at the config servers, the first change of default keeps its rights and drops no password silently', async () => {
  await expect(context.change('USER SET', 'default', '-flushall')).rejects.toThrow('begin the first change');
  for (const [rules, rights] of [
    ['resetpass >new', '~* &* +@all'],
    ['on >new ~a +get', '~a resetchannels -@all +get'],
  ]) {
    await context.change('USER SET', 'default', ...rules.split(' '));
    expect(describeUser(config.plane.state.view.users[0]).rules).toBe(`on sanitize-payload ${rights}`);
    await context.change('USER DELETE', 'default');
  }
  expect(await ask(OLD.password)).toBe('OK');
});

test('after the conversion, the same URL may not administer, and nobody sees a secret', async () => {
  await runTwice({ does: 'restrict', text: '' });
  for (const password of [OLD.password, adminPassword()])
    expect(await ask(password, 'CONFIG GET * server-password')).toMatch(/^(?!.*,old-).*maxclients/);
  for (const line of ['CONFIG SET timeout 1', 'CONFIG REWRITE', 'ACL LIST', 'MONITOR', 'PROXY DRAIN', 'CLIENT PAUSE 1'])
    expect(await ask(OLD.password, line), line).toMatch(/^NOPERM/);
  await ask(OLD.password, 'MULTI', 'CONFIG SET timeout 1', 'EXEC');
  expect(proxy.settings.values.timeout).toBe(0);
  for (const line of [
    'INFO',
    'FLUSHDB',
    'CLIENT SETNAME a',
    'CLIENT LIST',
    'ROLE',
    'CLUSTER SLOTS',
    'SENTINEL MASTERS',
    'READONLY',
  ])
    expect(await ask(adminPassword(), `ACL DRYRUN default ${line}`), line).toBe('OK');
  expect(await ask(OLD.secret)).toMatch(/^WRONGPASS/);
});

test('both passwords work until the time of the old one is over', async () => {
  await runTwice({ does: 'new-password', graceMs: DAY_MS, text: '' });
  const { formerPasswords, password } = context.cluster;
  expect(formerPasswords).toHaveLength(1);
  expect(describeUser((await usersOf(context.control, context.cluster))[0]).passwordCount).toBe(1);
  await retirePasswords(platform, context.cluster, formerPasswords![0].endsAtMs - 1);
  expect([await ask(OLD.password), await ask(password)]).toEqual(['OK', 'OK']);
  await retirePasswords(platform, context.cluster, formerPasswords![0].endsAtMs);
  expect([await ask(OLD.password), await ask(password)]).toEqual([expect.stringMatching(/^WRONGPASS/), 'OK']);
});

test('the URL follows the user default, and no change of users reaches the admin', async () => {
  await set('default', 'resetpass >grün@1');
  expect(context.cluster).toMatchObject({ password: 'grün@1', isUrlOff: false });
  expect(await ask('grün@1', 'ACL WHOAMI')).toBe('default');
  await expect(set('default', 'on <typo')).rejects.toThrow(/^rule number 2: (?!.*typo)/);
  await expect(set('slotcache-admin', 'off')).rejects.toThrow('belongs to the platform');
  expect(() => requireDeletable(context.cluster, 'default')).toThrow('cannot be deleted');
  await context.change('USER SET', 'slotcache-admin', 'off');
  for (const rules of ['nopass', 'off', 'on >grün@1']) {
    await set('default', rules);
    expect(context.cluster.isUrlOff).toBe(rules === 'off');
    expect(await ask(adminPassword(), 'CONFIG SET timeout 0', 'ACL WHOAMI')).toBe('slotcache-admin');
  }
});

test('users of each level come back from a backup, and so does the password of its URL', async () => {
  for (const access of ACCESS_LEVELS)
    await set(access, rulesOf({ access, keys: ['a:*', 'ä'], password: 'word' }, true).join(' '));
  const lines = await usersOf(context.control, context.cluster);
  for (const name of ACCESS_LEVELS) await context.change('USER DELETE', name);
  await set('default', 'resetpass >of-the-copy');
  await restoreUsers(context, lines);
  const users = (await usersOf(context.control, context.cluster)).map(describeUser);
  for (const access of ACCESS_LEVELS)
    expect(users.find(({ name }) => name === access)).toMatchObject({ access, keys: 'a:* ä' });
  expect([await ask('grün@1'), await ask('of-the-copy'), await ask('read word')]).toEqual(['OK', 'OK', 'OK']);
  for (const line of ['read SET a:1 1', 'read GET b', 'write FLUSHALL'])
    expect(await ask(adminPassword(), `ACL DRYRUN ${line}`)).toContain('no permissions');
});

test('a config server takes other secrets while it runs, and nothing else', async () => {
  const change = (password: string, pairs: string) =>
    askAt(config.addresses[0], `AUTH ${password}`, `CONFIG SET ${pairs}`);
  expect(await askAt(config.addresses[0], 'CONFIG SET requirepass a')).toMatch(/^NOAUTH/);
  expect(await change(OLD.secret, 'maxclients 1')).toContain('can change only');
  expect(await change(OLD.secret, 'cluster-secret ')).toContain('needs a restart');
  expect(await change(OLD.secret, 'requirepass-alternate next')).toBe('OK');
  expect(await change('next', 'requirepass next requirepass-alternate ')).toBe('OK');
  for (const password of [OLD.secret, '']) expect(await change(password, 'requirepass a')).toMatch(/^WRONGPASS/);
});

test('a proxy without a view lets only the admin in, and does not call a password wrong', async () => {
  const node = await proxyWith({ 'admin-user': 'yes', requirepass: 'one', 'requirepass-alternate': 'two' });
  const replies = await Promise.all(
    ['AUTH one', 'AUTH two', 'AUTH other', 'PING'].map((line) => askAt(node.addresses[0], line)),
  );
  await node.stop();
  expect(replies.map((reply) => reply.split(' ')[0])).toEqual(['OK', 'OK', 'CLUSTERDOWN', 'NOAUTH']);
});

test('a proxy with an admin user asks no data node for a secret, whatever server-settings says', async () => {
  const peers = await startPeers(1, { masterauth: 'hidden' });
  const { say } = await startProxy(peers, { 'admin-user': 'yes', requirepass: 'one', 'server-settings': '*' });
  await say('AUTH one');
  for (const name of ['masterauth', 'PRIMARYAUTH', 'master*', '*'])
    expect(await say(`CONFIG GET ${name}`)).not.toContain('hidden');
  expect(await say('CONFIG GET appendfsync')).toContain('everysec');
});

test.each(['server', 'proxy'] as const)('a rotation leaves no secret in SLOWLOG or MONITOR of a %s', async (kind) => {
  const logsAll = { 'slowlog-log-slower-than': '0' };
  const peers = await startPeers(1, logsAll);
  const { port } = kind === 'server' ? peers[0] : await startProxy(peers, logsAll);
  const monitor = new TextClient(port);
  await monitor.ask('MONITOR', 'OK');
  await askAt({ ...ANY_PORT, port }, 'GET marker');
  const directives = loginDirectivesOf({ ...OLD, nextSecret: 'next-secret', hasAdminUser: true }, kind);
  const lines = [
    `CONFIG SET ${Object.entries(directives).flat().join(' ')}`,
    `AUTH ${directives['requirepass']}`,
    `HELLO 2 AUTH default ${directives['requirepass-alternate']}`,
    'ECHO last',
  ];
  expect(await askAt({ ...ANY_PORT, port }, ...lines)).toBe('last');
  const slowLog = await askAt({ ...ANY_PORT, port }, lines[1], 'SLOWLOG GET 100');
  for (const shown of [slowLog, await monitor.until('"last"')]) {
    expect(shown).toContain('marker');
    expect(shown).not.toMatch(/-secret|\w{64}/);
  }
});

test('a script, which has the rights of the proxy, can call only these commands of @admin', () => {
  const callable = commands.all.filter(({ flags }) => (flags & (FLAG_ADMIN | FLAG_NOSCRIPT)) === FLAG_ADMIN);
  expect(callable.map(({ name }) => name).sort()).toEqual([
    'PFDEBUG',
    'PFSELFTEST',
    'SLOWLOG GET',
    'SLOWLOG LEN',
    'SLOWLOG RESET',
  ]);
});
