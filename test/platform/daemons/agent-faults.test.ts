/**
 * cache-agent as a process, with real nodes and a fake admin: faults of drills, and the ends of data nodes.
 */
import { existsSync, readFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import type { Fault, NodeSpec } from '../../../src/platform/agent';
import { build, endAll } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { FakeConfigServer } from '../../programs/fake-config-server';
import { AgentHost, isFrozen, SOON } from './agent-host';
import { FakeAdmin } from './fake-admin';

const describeOnLinux = describe.skipIf(process.platform !== 'linux');
let host: AgentHost;

beforeAll(build);
beforeEach(async () => {
  host = new AgentHost(await new FakeAdmin().listen());
  await host.start();
});
afterEach(async () => {
  await endAll();
  await host.clear();
});

const begin = (drill: string, fault: Fault, durationMs = 600_000): Promise<unknown> =>
  host.admin.send({ does: 'begin-fault', drill, nodes: ['a'], fault, durationMs });
const end = (drill: string): Promise<unknown> => host.admin.send({ does: 'end-fault', drill });

describeOnLinux('faults', () => {
  test('a freeze ends at its deadline after the agent was killed, without the admin', async () => {
    await host.ensure(host.spec('a', 'proxy', { workers: ['1'], group: ['1', `${host.address}:1`] }));
    const frozen = (): boolean[] => host.processesOf('a').map(isFrozen);
    const earliestEndMs = Date.now() + 3000;
    await begin('d', { kind: 'freeze' }, 3000);
    await expect.poll(frozen, SOON).toEqual([true, true]);
    await host.agent.kill('SIGKILL');
    host.admin.close();
    host.launch();
    await expect.poll(frozen, SOON).toEqual([false, false]);
    expect(Date.now()).toBeGreaterThanOrEqual(earliestEndMs);
  });

  test('a frozen node is stopped cleanly', async () => {
    await host.ensure(host.spec('a', 'server'));
    await begin('d', { kind: 'freeze' });
    await host.admin.send({ does: 'stop', node: 'a' });
    expect(await host.admin.send({ does: 'log', node: 'a', lines: 1 })).toContain('bye bye');
  });

  test('kill keeps a node down until its end', async () => {
    const spec = host.spec('a', 'server');
    await host.ensure(spec);
    await begin('d', { kind: 'kill' });
    await host.shows('a', { pid: 0 });
    await host.crashAndStart();
    await expect(host.ensure(spec)).rejects.toThrow('a drill keeps it down');
    await sleep(700);
    expect(host.startsOf('a')).toBe(1);
    await end('d');
    await host.shows('a', { state: 'running' });
  });

  test('crash happens once for each drill, never after its end, and is no crash loop', async () => {
    await host.ensure(host.spec('a', 'config'));
    for (let restarts = 1; restarts <= 5; restarts++) {
      await begin(`d${restarts}`, { kind: 'crash' }, 0);
      await host.shows('a', { state: 'running', restarts });
    }
    await begin('long', { kind: 'crash' });
    await host.shows('a', { state: 'running', restarts: 6 });
    expect(host.admin.statusOf('a')?.ends?.[0]).toMatchObject({ cause: 'drill', signal: 'SIGKILL' });
    await host.crashAndStart();
    await end('late');
    for (const drill of ['d5', 'long', 'late']) await begin(drill, { kind: 'crash' });
    await sleep(100);
    expect([host.processesOf('a').length, host.startsOf('a')]).toEqual([1, 7]);
  });

  test('partition and disk-full share one file, and need the setting fault-file', async () => {
    const spec = host.spec('a', 'server');
    await host.ensure(spec);
    await expect(begin('full', { kind: 'disk-full' })).rejects.toThrow(/needs the setting 'fault-file faults.json'/);
    await host.admin.send({ does: 'restart', spec: { ...spec, settings: { 'fault-file': ['faults.json'] } } });
    const path = host.pathOf('a', 'faults.json');
    const read = (): unknown => JSON.parse(readFileSync(path, 'utf8'));
    await begin('full', { kind: 'disk-full' });
    await begin('cut', { kind: 'partition', addresses: [host.address] });
    expect(read()).toEqual({ untilMs: expect.any(Number), unreachable: [host.address], isDiskFull: true });
    await end('cut');
    expect(read()).toMatchObject({ unreachable: [], isDiskFull: true });
    const save = (): Promise<string> => host.ask(spec, 'SAVE').catch(() => 'failed');
    await expect.poll(save, SOON).toBe('failed');
    await end('full');
    expect(existsSync(path)).toBe(false);
    await expect.poll(save, SOON).toBe('OK');
  });
});

describeOnLinux('the end of a data node', () => {
  const runIdOf = async (spec: NodeSpec): Promise<string> => /run_id:(\w+)/.exec(await host.ask(spec, 'INFO'))![1];

  test('is attested for own and adopted processes, and never for a silent one', async () => {
    const ports = [freePort(), freePort()];
    const configs = ports.map(() => new FakeConfigServer(([name]) => (name === 'AUTH' ? 'OK' : new Error('ERR no'))));
    await Promise.all(configs.map((config, i) => config.start(ports[i])));
    onTestFinished(async () => void (await Promise.all(configs.map((config) => config.stop()))));
    const addresses = [`${host.address}:1`, ...ports.map((port) => `127.0.0.1:${port}`)];
    const spec = host.spec('a', 'server', {
      requirepass: ['x'],
      'config-servers': addresses,
      'config-password': ['y'],
    });
    const attested = (): string[][] =>
      configs.map(({ asked }) => [...new Set(asked.filter((words) => words[1] === 'ENDED').map((words) => words[2]))]);
    const ended: string[] = [];
    const killWhile = async (kill: (pid: number) => Promise<unknown>): Promise<void> => {
      const pid = await host.ensure(spec);
      const runId = await runIdOf(spec);
      await kill(pid);
      ended.push(runId);
      await expect.poll(attested, SOON).toEqual([ended, ended]);
    };
    await killWhile(async (pid) => process.kill(pid, 'SIGKILL'));
    await killWhile(async (pid) => {
      await host.crashAndStart();
      await host.ask(spec, 'CLIENT', 'KILL', 'TYPE', 'normal');
      process.kill(pid, 'SIGSTOP');
      await sleep(2500);
      expect(attested()).toEqual([ended, ended]);
      process.kill(pid, 'SIGKILL');
    });
    await killWhile(async (pid) => {
      await host.agent.kill('SIGKILL');
      process.kill(pid, 'SIGKILL');
      await host.start();
    });
    await killWhile(() => host.admin.send({ does: 'stop', node: 'a' }));
    expect(configs[0].asked).toContainEqual(['AUTH', 'y']);
  });

  test('a master that restarts empty does not wipe its replica', async () => {
    const config = host.spec('c', 'config');
    const settings = {
      'config-servers': [`${host.address}:${config.port}`],
      save: [],
      'repl-diskless-sync-delay': ['0'],
    };
    const [master, replica] = [host.spec('a', 'server', settings), host.spec('b', 'server', settings)];
    const [pid] = await Promise.all([master, replica, config].map((spec) => host.ensure(spec)));
    await expect.poll(() => host.ask(config, 'GROUP', 'CREATE', 1), SOON).toBeDefined();
    for (const { port } of [master, replica]) await host.ask(config, 'GROUP', 'ADD', 1, host.address, port);
    await host.ask(config, 'SLOTS', 'SPREAD', 1);
    await expect.poll(() => host.ask(master, 'SET', 'k', 'v'), SOON).toBe('OK');
    await expect.poll(() => host.ask(replica, 'INFO', 'keyspace'), SOON).toContain('keys=1');
    await sleep(500);
    process.kill(pid, 'SIGKILL');
    await host.shows('a', { state: 'running', restarts: 1 });
    await expect.poll(() => host.ask(master, 'INFO'), SOON).toMatch(/master_link_status:up[^]*keys=1/);
    expect(await host.ask(replica, 'GET', 'k')).toBe('v');
  });
});
