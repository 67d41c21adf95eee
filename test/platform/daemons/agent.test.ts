/**
 * cache-agent as a process, with real nodes and a fake admin: joining, commands, and its own death.
 */
import { execFileSync, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  appendFileSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  statSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import { nodeFlags } from '../../../src/programs/daemon/node-flags';
import type { AgentCommand } from '../../../src/platform/agent';
import { build, Daemon, endAll, ROOT } from '../../harness/daemon';
import { hasOpenssl, pemOf } from '../../net/authority';
import { AgentHost, SOON } from './agent-host';
import { FakeAdmin, TOKEN } from './fake-admin';

const describeOnLinux = describe.skipIf(process.platform !== 'linux');
let host: AgentHost;
let admin: FakeAdmin;

beforeAll(build);
beforeEach(async () => {
  admin = await new FakeAdmin().listen();
  host = new AgentHost(admin);
});
afterEach(async () => {
  await endAll();
  await host.clear();
});

/** Changes the stored process of a node, while no agent runs. */
function editRun(node: string, changes: object): void {
  const stored = JSON.parse(readFileSync(host.pathOf(node, 'node.json'), 'utf8'));
  Object.assign(stored.state.run, changes);
  writeFileSync(host.pathOf(node, 'node.json'), JSON.stringify(stored));
}

describeOnLinux('the link to the admin', () => {
  test.each([
    [['--join-token', 'wrong'], /refuses the join: the token is unknown/],
    [[], /has not joined yet: set join-token/],
    [['--capacity-cores', '2'], /needs both capacity-memory and capacity-cores/],
  ])('the agent ends with %j', async (words, message) => {
    const agent = host.launch(...words);
    expect((await agent.ended).code).toBe(1);
    expect(agent.stdout).toMatch(message);
  });

  test('waits for the admin, logs that once, and needs the token only once', async () => {
    admin.close();
    const first = host.launch('--join-token', TOKEN);
    await first.says(/cannot be reached/);
    await sleep(600);
    await admin.listen();
    await expect.poll(() => admin.poll?.auditHead, SOON).toBe('head-1');
    expect(first.stdout.match(/cannot be reached/g)).toHaveLength(1);
    await expect(host.launch('--port', '0').says(/Ready/)).rejects.toThrow('another process uses it');
    expect((await first.kill('SIGTERM')).code).toBe(0);
    host.launch('--capacity-memory', '1gb', '--capacity-cores', '3');
    const report = { address: host.address, port: 6398, isSimulated: true, memoryBytes: 2 ** 30, cores: 3 };
    await expect.poll(() => admin.poll, SOON).toMatchObject({ report, auditHead: 'head-1' });
  });

  test.skipIf(!hasOpenssl)('speaks HTTPS only with an admin that it trusts', async () => {
    const [cert, key] = [join(host.directory, 'admin.crt'), join(host.directory, 'admin.key')];
    const request = 'req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=admin'.split(' ');
    const names = ['-addext', 'subjectAltName=IP:127.0.0.1'];
    execFileSync('openssl', [...request, ...names, '-keyout', key, '-out', cert], { stdio: 'ignore' });
    admin.close();
    host.admin = await new FakeAdmin(pemOf({ cert, key })).listen();
    const distrusting = host.launch('--join-token', TOKEN);
    await distrusting.says(/cannot be reached: self-signed certificate/);
    await distrusting.kill('SIGTERM');
    await host.start('--tls-ca-cert-file', cert);
    expect(await host.admin.send({ does: 'busy-ports', ports: [6398] })).toEqual([6398]);
  });

  test('outlives a wrong token for a new admin, and joins it with the right one and another key', async () => {
    await host.start();
    await host.agent.kill('SIGKILL');
    const former = admin.key;
    Object.assign(admin, { key: 'lost', token: 'new' });
    const refused = host.launch('--join-token', 'wrong');
    await refused.says(/refuses the join-token/);
    expect((await refused.kill('SIGTERM')).code).toBe(0);
    host.launch('--join-token', 'new');
    await admin.send({ does: 'busy-ports', ports: [] });
    expect(admin.key).not.toBe(former);
  });

  test('refuses commands of a lower epoch, also after its restart', async () => {
    admin.epoch = 5;
    await host.start();
    await admin.send({ does: 'busy-ports', ports: [] });
    await host.agent.kill('SIGKILL');
    admin.epoch = 4;
    await host.start();
    await expect(host.ensure(host.spec('a', 'server'))).rejects.toThrow(/stale epoch 4/);
    expect(existsSync(host.pathOf('a'))).toBe(false);
    expect(admin.poll?.auditHead).toBe('head-5');
  });

  test('an admin that tells a version older than 0.6.0 is not followed', async () => {
    admin.version = '0.5.0';
    await host.start();
    await expect.poll(() => host.agent.stdout + host.agent.stderr, SOON).toContain('the admin is older than 0.6.0');
    expect(admin.poll?.auditHead).toBe('');
  });
});

describeOnLinux('commands', () => {
  beforeEach(() => host.start());

  test('stop-daemons ends the nodes of an absent agent in order, and the next agent starts them', async () => {
    const server = host.spec('a', 'server', { save: ['3600', '1'] });
    await host.ensure(server);
    await host.ensure(host.spec('b', 'proxy', { 'config-servers': [`${host.address}:15999`] }));
    await host.ask(server, 'SET', 'k', 'saved');
    const stop = async (): Promise<string> => {
      const program = new Daemon('dist/bin/slotcache.js', ['node', 'stop-daemons', host.directory]);
      return `${(await program.ended).code} ${program.stdout}${program.stderr}`;
    };
    expect(await stop()).toMatch(/^1 .* uses it/);
    await host.agent.kill('SIGKILL');
    expect(await stop()).toBe('0 Node b has ended\nNode a has ended\n');
    expect([host.processesOf(''), await stop()]).toEqual([[], '0 ']);
    await host.start();
    await host.shows('a', { state: 'running', restarts: 0 });
    await expect.poll(() => host.ask(server, 'GET', 'k'), SOON).toBe('saved');

    await host.agent.kill('SIGKILL');
    writeFileSync(host.pathOf('b', 'node.json'), '{');
    expect(await stop()).toMatch(/^1 .* is damaged.*\nNode a has ended/);
  });

  test('each has its effect once if it arrives twice', async () => {
    const spec = host.spec('a', 'server', { save: ['3600', '1'] });
    const twice = async (command: AgentCommand): Promise<void> => {
      for (let i = 0; i < 2; i++) expect(await admin.send(command, command.does)).toBeNull();
    };
    await twice({ does: 'ensure', spec });
    expect(host.startsOf('a')).toBe(1);
    for (const file of ['', 'node.conf', 'node.json']) expect(statSync(host.pathOf('a', file)).mode & 0o77).toBe(0);
    await host.ask(spec, 'SET', 'k', 'v');
    await twice({ does: 'restart', spec });
    expect(host.startsOf('a')).toBe(2);
    await expect.poll(() => host.ask(spec, 'GET', 'k'), SOON).toBe('v');
    await twice({ does: 'stop', node: 'a' });
    await host.crashAndStart();
    await host.shows('a', { state: 'stopped', pid: 0, restarts: 0 });
    expect(admin.statusOf('a')?.ends?.[0]).toMatchObject({ cause: 'command', exitCode: 0 });
    expect(await admin.send({ does: 'log', node: 'a', lines: 1 })).toMatch(/^.*bye bye...\n$/);
    await host.ensure(spec);
    await twice({ does: 'remove', node: 'a' });
    expect([host.processesOf('a'), existsSync(host.pathOf('a'))]).toEqual([[], false]);
    await twice({ does: 'stop', node: 'a' });
    await host.ensure(spec);
    await twice({ does: 'remove', node: 'a', setsAside: true });
    expect(readdirSync(join(host.pathOf('a'), '../..')).filter((name) => name.startsWith('former-a-'))).toHaveLength(1);
  });

  test('ensure changes the settings of a running node, and keeps none that it refuses', async () => {
    const first = host.spec('a', 'server', { requirepass: ['one'], maxmemory: ['10mb'] });
    const pid = await host.ensure(first);
    const password = 'two "words"\nport 1';
    const spec = { ...first, settings: { requirepass: [password], maxmemory: ['20mb'], databases: ['4'] } };
    expect(await host.ensure(spec)).toBe(pid);
    expect(await host.ask(spec, 'CONFIG', 'GET', 'maxmemory', 'databases')).toBe('maxmemory,20971520,databases,16');
    const refused = { ...spec, settings: { ...spec.settings, maxmemory: ['much'] } };
    await expect(host.ensure(refused)).rejects.toThrow(/must be a memory value/);
    await expect(host.ensure({ ...spec, port: 17_000 })).rejects.toThrow(/stop it first/);
    process.kill(pid, 'SIGKILL');
    await host.shows('a', { state: 'running', restarts: 1 });
    expect(await host.ask(spec, 'CONFIG', 'GET', 'maxmemory', 'databases')).toBe('maxmemory,20971520,databases,4');
  });

  test('a failed start tells its cause', async () => {
    const spec = host.spec('a', 'server');
    const other = createServer((socket) => socket.destroy()).listen(spec.port, host.address);
    await once(other, 'listening');
    expect(await admin.send({ does: 'busy-ports', ports: [spec.port, spec.metricsPort] })).toEqual([spec.port]);
    await expect(host.ensure(spec)).rejects.toThrow(`port ${spec.port} is in use`);
    other.close();
    await expect(host.ensure(host.spec('b', 'proxy', { 'no-such': ['x'] }))).rejects.toThrow(/no-such: Bad directive/);
    await expect(host.ensure(host.spec('../c', 'server'))).rejects.toThrow('invalid node id');
  });

  test('a node that keeps ending stays down until the next ensure', async () => {
    const spec = host.spec('a', 'server', { maxmemory: ['much'] });
    await expect(host.ensure(spec)).rejects.toThrow(/must be a memory value/);
    await host.shows('a', { state: 'crashloop', pid: 0, restarts: 4 });
    expect(admin.statusOf('a')?.ends?.[0]).toMatchObject({ cause: 'crash', signal: null, exitCode: 1 });
    await host.ensure({ ...spec, settings: {} });
    await host.shows('a', { state: 'running' });
  });

  test('a proxy with workers drains, and leaves no process', async () => {
    await host.ensure(
      host.spec('p', 'proxy', { workers: ['2'], 'drain-timeout': ['200'], group: ['1', `${host.address}:1`] }),
    );
    await expect.poll(() => host.processesOf('p'), SOON).toHaveLength(3);
    await host.crashAndStart();
    await admin.send({ does: 'stop', node: 'p' });
    expect(await admin.send({ does: 'log', node: 'p', lines: 50 })).toMatch(/Draining 0 clients/);
    expect(host.processesOf('p')).toEqual([]);
  });

  test.for(['builtin', 'haproxy'] as const)(
    'a balancer, %s, is adopted and gets new backends',
    async (engine, { skip }) => {
      if (engine === 'haproxy' && admin.poll?.report.hasHaproxy !== true) skip();
      const server = host.spec('a', 'server');
      const spec = { ...host.spec('b', 'balancer'), balancer: { engine, backends: [] } };
      const [pid] = await Promise.all([host.ensure(spec), host.ensure(server)]);
      await host.crashAndStart();
      const backends = [{ name: 'a', host: host.address, port: server.port, checkPort: server.metricsPort }];
      expect(await host.ensure({ ...spec, balancer: { engine, backends } })).toBe(pid);
      await expect.poll(() => host.ask(spec, 'PING'), SOON).toBe('PONG');
      await admin.send({ does: 'stop', node: 'b' });
      expect(host.processesOf('b')).toEqual([]);
    },
  );

  test('a release is used from the next start on', async () => {
    const spec = host.spec('a', 'config');
    const pid = await host.ensure(spec);
    const next = { ...spec, release: '9.1.0' };
    await expect(admin.send({ does: 'restart', spec: next })).rejects.toThrow(/"9.1.0" is not installed/);
    mkdirSync(join(host.directory, 'releases/9.1.0/node_modules'), { recursive: true });
    symlinkSync(ROOT, join(host.directory, 'releases/9.1.0/node_modules/slotcache'));
    expect(await host.ensure(next)).toBe(pid);
    await admin.send({ does: 'restart', spec: next });
    const words = readFileSync(`/proc/${host.processesOf('a')[0]}/cmdline`, 'utf8').split('\0');
    expect(words.slice(1, -2)).toEqual([...nodeFlags(), expect.stringContaining('releases/9.1.0/')]);
    expect(admin.poll?.report.releases).toEqual(['9.1.0']);
  });

  test('a release that is older than 0.6.0 is refused', async () => {
    const folder = join(host.directory, 'releases/old/node_modules/slotcache');
    mkdirSync(join(folder, 'dist/bin'), { recursive: true });
    appendFileSync(join(folder, 'dist/bin/cache-server.js'), '');
    appendFileSync(join(folder, 'package.json'), JSON.stringify({ version: '0.5.0' }));
    const spec = { ...host.spec('a', 'config'), release: 'old' };
    await expect(admin.send({ does: 'ensure', spec })).rejects.toThrow('older than 0.6.0');
  });

  test('the log of a node is bounded', async () => {
    await host.ensure(host.spec('a', 'config'));
    appendFileSync(host.pathOf('a', 'node.log'), 'a line\n'.repeat(2_000_000));
    await expect.poll(() => statSync(host.pathOf('a', 'node.log')).size, SOON).toBeLessThan(3 * 2 ** 20);
    await admin.send({ does: 'stop', node: 'a' });
    expect(await admin.send({ does: 'log', node: 'a', lines: 9 })).toMatch(/^a line\n[^\0]*bye bye...\n$/);
  });

  test('metrics are served over HTTP and by command', async () => {
    await host.ensure(host.spec('a', 'server', { requirepass: ['secret'] }));
    const get = (path: string): Promise<Response> => fetch(`http://${host.address}:6398${path}`);
    expect(await (await get('/probe?node=a')).text()).toMatch(/^redis_up(\{.*\})? 1$/m);
    expect(await (await get('/metrics')).text()).toMatch(/"ensure".*"ok".* 1$/m);
    expect([(await get('/live')).status, (await get('/probe?node=b')).status]).toEqual([200, 404]);
    expect(Object.keys((await admin.send({ does: 'scrape' })) as object)).toEqual(['', 'a']);
  });
});

describeOnLinux('the death of the agent', () => {
  beforeEach(() => host.start());

  test('clients notice nothing, and the next agent adopts the nodes', async () => {
    const server = host.spec('a', 'server');
    const proxy = host.spec('p', 'proxy', { group: ['1', `${host.address}:${server.port}`] });
    const pids = [await host.ensure(server), await host.ensure(proxy)];
    const client = await host.connect(proxy);
    const load = { count: 0, isOver: false };
    const loading = (async () => {
      while (!load.isOver) expect(await client.command('INCR', 'n')).toBe(++load.count);
    })();
    for (const signal of ['SIGKILL', 'SIGTERM'] as const) {
      await host.agent.kill(signal);
      await host.start();
      await host.shows('a', { state: 'running', pid: pids[0] });
      await host.shows('p', { state: 'running', pid: pids[1] });
    }
    load.isOver = true;
    await loading;
    expect(load.count).toBeGreaterThan(0);
    expect([host.startsOf('a'), host.startsOf('p')]).toEqual([1, 1]);
  });

  test('in the middle of ensure and restart starts no process twice', async () => {
    for (const delayMs of [2, 6, 12, 25, 60, 200]) {
      const spec = host.spec(`n${delayMs}`, 'server');
      for (const [i, does] of (['ensure', 'restart'] as const).entries()) {
        const done = admin.send({ does, spec });
        await sleep(delayMs);
        await host.crashAndStart();
        await done;
        expect([host.processesOf(spec.id).length, host.startsOf(spec.id)]).toEqual([1, i + 1]);
      }
      await admin.send({ does: 'remove', node: spec.id });
    }
  });

  test('a process that was started but not recorded is found', async () => {
    const pid = await host.ensure(host.spec('a', 'server'));
    await host.agent.kill('SIGKILL');
    editRun('a', { pid: 0, start: '', isUp: false, runId: '' });
    await host.start();
    await host.shows('a', { state: 'running', pid });
    expect(host.startsOf('a')).toBe(1);
  });

  test('a reused pid is not adopted, and the node is started without the admin', async () => {
    const spec = host.spec('a', 'server');
    const pid = await host.ensure(spec);
    await host.agent.kill('SIGKILL');
    process.kill(pid, 'SIGKILL');
    const stranger = spawn('sleep', ['60'], { detached: true });
    editRun('a', { pid: stranger.pid });
    admin.close();
    host.launch();
    await expect.poll(() => host.ask(spec, 'PING'), SOON).toBe('PONG');
    await admin.listen();
    await admin.send({ does: 'remove', node: 'a' });
    stranger.kill('SIGINT');
    expect(await once(stranger, 'exit')).toEqual([null, 'SIGINT']);
  });
});
