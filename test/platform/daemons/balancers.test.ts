/**
 * The contract of a load balancer, for both engines, in front of real proxies. The gaps are printed, not asserted.
 */
import { spawn, spawnSync, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { connect, createServer, type Socket } from 'node:net';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import type { Backend } from '../../../src/platform/agent';
import type { BalancerSpec } from '../../../src/platform/agent/protocol';
import { balancerCommand, syncBackends } from '../../../src/platform/agent/balancers/balancers';
import { ask, type BalancerNode } from '../../../src/platform/agent/balancers/engine';
import { realWorld } from '../../../src/base';
import type { Client } from '../../../src/net';
import { build, connectTo, Daemon, endAll, ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';

const NETWORK = `127.${1 + Math.floor(Math.random() * 250)}.${Math.floor(Math.random() * 250)}`;
const FRONT = { host: `${NETWORK}.100`, port: 7300 };
const HAPROXY = ['haproxy', '/usr/sbin/haproxy'].find((program) => spawnSync(program, ['-v']).status === 0) ?? null;
const CLIENTS = 12;

beforeAll(build);
afterEach(endAll);

function backend(number: number): Backend {
  return { name: `proxy-${number}`, host: `${NETWORK}.${number}`, port: 7200, checkPort: 7201 };
}

/** Starts a data node, and the proxies 1 to `count`. */
async function startProxies(count: number): Promise<Daemon[]> {
  const server = new Daemon('dist/bin/cache-server.js', [
    '--bind',
    `${NETWORK}.50`,
    '--port',
    '7100',
    '--protected-mode',
    'no',
  ]);
  await server.says(/Ready to accept/);
  return Promise.all(Array.from({ length: count }, (_, i) => startProxy(i + 1)));
}

async function startProxy(number: number): Promise<Daemon> {
  const { host } = backend(number);
  const flags = `--bind ${host} --port 7200 --metrics-bind ${host} --metrics-port 7201 --protected-mode no --drain-timeout 3000`;
  const proxy = new Daemon('dist/bin/cache-proxy.js', [...flags.split(' '), '--group', `1 ${NETWORK}.50:7100`]);
  await until('a ready proxy', async () => (await statusOf(`http://${host}:7201/ready`)) === 200);
  return proxy;
}

function statusOf(url: string): Promise<number> {
  return fetch(url).then(
    ({ status }) => status,
    () => 0,
  );
}

class Balancer {
  readonly log: string[] = [];
  node: BalancerNode;
  private child: ChildProcess | null = null;

  constructor(engine: BalancerSpec['engine'], backends: Backend[], folder = 'node') {
    const root = makeFolder();
    const spec = {
      id: 'lb',
      kind: 'balancer',
      port: FRONT.port,
      metricsPort: 7301,
      release: '',
      chargeBytes: 0,
    } as const;
    this.node = {
      world: realWorld({ log: (_, message) => void this.log.push(message) }),
      spec: { ...spec, settings: {}, balancer: { engine, backends } },
      address: FRONT.host,
      directory: join(root, folder),
      nodePath: process.execPath,
      programs: join(ROOT, 'dist/bin'),
      haproxy: HAPROXY,
    };
    mkdirSync(this.node.directory);
    onTestFinished(async () => {
      await this.stop('SIGKILL');
    });
  }

  async start(): Promise<this> {
    const [program, ...args] = balancerCommand(this.node);
    this.child = spawn(program, args, { cwd: this.node.directory, stdio: 'ignore' });
    await until('a running balancer', async () => (await statusOf(`http://${FRONT.host}:7301/metrics`)) === 200);
    await syncBackends(this.node);
    return this;
  }

  async stop(signal: NodeJS.Signals): Promise<void> {
    if (this.child?.kill(signal) === true) await once(this.child, 'exit');
  }

  use(...backends: Backend[]): Promise<void> {
    const { spec } = this.node;
    this.node = { ...this.node, spec: { ...spec, balancer: { ...spec.balancer!, backends } } };
    return syncBackends(this.node);
  }

  /** The value of the metric haproxy_<name> for the backend `proxies`. */
  async metric(name: string, labels = ''): Promise<number | null> {
    const text = await (await fetch(`http://${FRONT.host}:7301/metrics`)).text();
    const line = text.split('\n').find((each) => each.startsWith(`haproxy_${name}{proxy="proxies"${labels}} `));
    return line === undefined ? null : Number(line.split(' ')[1]);
  }

  sessions(number: number): Promise<number | null> {
    return this.metric('server_current_sessions', `,server="proxy-${number}"`);
  }

  sees(number: number, state: string): Promise<unknown> {
    return until(
      state,
      async () => (await this.metric('server_status', `,server="proxy-${number}",state="${state}"`)) === 1,
    );
  }
}

/** Clients that write without pause, and reconnect when they lose their connection. */
class Load {
  /** The clients that have lost a connection. One may lose a second, which a dying proxy has still accepted. */
  readonly losers = new Set<number>();
  gapMs = 0;
  private isOver = false;
  private readonly repliedAtMs = Array<number>(CLIENTS).fill(0);

  static async start(): Promise<Load> {
    const load = new Load();
    onTestFinished(() => void (load.isOver = true));
    for (let i = 0; i < CLIENTS; i++) void load.run(i);
    await load.served();
    load.gapMs = 0;
    return load;
  }

  /** Waits until each client has had a reply to a command that it sent after this call. */
  async served(): Promise<void> {
    for (let round = 0; round < 2; round++) {
      const sinceMs = performance.now();
      await until('a reply for each client', () => this.repliedAtMs.every((atMs) => atMs > sinceMs));
    }
  }

  private async run(i: number): Promise<void> {
    let client: Client | null = null;
    while (!this.isOver) {
      try {
        client ??= await connectTo(FRONT);
        await client.command('INCR', `counter:${i}`);
        this.gapMs = Math.max(this.gapMs, Math.round(performance.now() - this.repliedAtMs[i]));
        this.repliedAtMs[i] = performance.now();
      } catch {
        await client?.close();
        client = null;
        this.losers.add(i);
      }
      await sleep(5);
    }
    await client?.close();
  }
}

async function idleClients(count: number): Promise<Client[]> {
  const clients: Client[] = [];
  onTestFinished(async () => void (await Promise.all(clients.map((client) => client.close()))));
  for (let i = 0; i < count; i++) {
    clients.push(await connectTo(FRONT));
    expect(await clients[i].command('PING')).toBe('PONG');
  }
  return clients;
}

/** A backend in this process, whose answer to checks the test chooses. */
async function fakeBackend(number: number, serve: ((socket: Socket) => void) | null): Promise<{ status: number }> {
  const { host, port, checkPort } = backend(number);
  const fake = { status: 200 };
  const servers = [createHttpServer((_, response) => response.writeHead(fake.status).end()).listen(checkPort, host)];
  const data = serve && createServer({ allowHalfOpen: true }, (socket) => serve(socket.on('error', () => {})));
  const all = data === null ? servers : [...servers, data.listen(port, host)];
  onTestFinished(() => all.forEach((server) => server.close()));
  await Promise.all(all.map((server) => once(server, 'listening')));
  return fake;
}

const pong = (socket: Socket): void =>
  void socket.on('data', () => socket.write('+PONG\r\n')).on('end', () => socket.end());

describe.for(['builtin', 'haproxy'] as const)('%s', (engine) => {
  const it = test.skipIf(engine === 'haproxy' && HAPROXY === null);
  const report = (what: string, load: Load): void => console.log(`${engine}, ${what}: longest gap ${load.gapMs} ms`);

  it('adds and removes backends under load, and closes only the connections of a removed one', async () => {
    await startProxies(3);
    const balancer = await new Balancer(engine, [backend(1), backend(2)], 'long'.repeat(30)).start();
    const load = await Load.start();
    expect([await balancer.sessions(1), await balancer.sessions(2)]).toEqual([CLIENTS / 2, CLIENTS / 2]);

    await balancer.use(backend(1), backend(2), backend(3));
    await idleClients(3);
    expect([await balancer.sessions(3), await balancer.metric('backend_active_servers')]).toEqual([3, 3]);
    await load.served();
    expect(load.losers.size).toBe(0);

    await Promise.all([balancer.use(backend(2), backend(3)), balancer.use(backend(2), backend(3))]);
    expect(await balancer.sessions(1)).toBeNull();
    await load.served();
    expect(load.losers.size).toBe(CLIENTS / 2);
    await until('counted bytes', async () => (await balancer.metric('backend_bytes_in_total'))! > 0);
    expect(balancer.log).toEqual([]);
    report('backend removed', load);
  });

  it('survives a killed, a hung and a draining proxy, and its own restart', async () => {
    const [first, second] = await startProxies(2);
    const balancer = await new Balancer(engine, [backend(1), backend(2)]).start();
    const load = await Load.start();
    const expectLosses = async (what: string, count: number): Promise<void> => {
      await load.served();
      expect(load.losers.size, what).toBe(count);
      report(what, load);
    };

    await first.kill('SIGKILL');
    await expectLosses('proxy killed', CLIENTS / 2);
    await balancer.sees(1, 'DOWN');
    const again = await startProxy(1);
    await balancer.sees(1, 'UP');

    load.losers.clear();
    load.gapMs = 0;
    second.child.kill('SIGSTOP');
    await expectLosses('proxy hung', CLIENTS);
    second.child.kill('SIGCONT');
    await balancer.sees(2, 'UP');

    load.gapMs = 0;
    const ending = again.kill('SIGQUIT');
    await balancer.sees(1, 'NOLB');
    await ending;
    await load.served();
    expect(await balancer.sessions(2)).toBe(CLIENTS);
    report('proxy drained', load);

    load.gapMs = 0;
    await balancer.stop('SIGKILL');
    await balancer.start();
    await load.served();
    report('balancer killed and started', load);
    await balancer.stop('SIGTERM');
    await expect(syncBackends(balancer.node)).rejects.toThrow(/ECONNREFUSED|ENOENT/);
  });

  it('keeps connections at 404, closes them at 503, and checks a backend that was added later', async () => {
    const [first, second] = [await fakeBackend(1, pong), await fakeBackend(2, pong)];
    const balancer = await new Balancer(engine, []).start();
    expect(await statusOf(`http://${FRONT.host}:7301/ready`)).toBe(503);
    await balancer.use(backend(1));
    const [old] = await idleClients(1);
    await balancer.use(backend(1), backend(2));

    first.status = 404;
    await balancer.sees(1, 'NOLB');
    const [young] = await idleClients(3);
    expect([await old.command('PING'), await balancer.sessions(1), await balancer.sessions(2)]).toEqual(['PONG', 1, 3]);
    expect(await statusOf(`http://${FRONT.host}:7301/ready`)).toBe(200);

    second.status = 503;
    await balancer.sees(2, 'DOWN');
    await expect(young.command('PING')).rejects.toMatchObject({ code: 'CLOSED' });
    expect([await old.command('PING'), await balancer.metric('backend_active_servers')]).toEqual(['PONG', 0]);
  });

  it('tries another backend when one refuses, and follows a backend to a new address', async () => {
    await Promise.all([fakeBackend(1, null), fakeBackend(2, pong), fakeBackend(3, pong)]);
    const balancer = await new Balancer(engine, [backend(1), backend(2)]).start();
    await idleClients(4);
    expect(await balancer.sessions(2)).toBe(4);
    await balancer.use({ ...backend(3), name: 'proxy-1' }, backend(2));
    await idleClients(2);
    expect([await balancer.sessions(1), await balancer.sessions(2)]).toEqual([2, 4]);
  });

  it('passes on back-pressure and a half-close', async () => {
    const accepted: Socket[] = [];
    await fakeBackend(1, (socket) => accepted.push(socket));
    await new Balancer(engine, [backend(1)]).start();
    const [piece, pieces] = [Buffer.alloc(2 ** 20), 100];
    const client = connect({ ...FRONT, allowHalfOpen: true });
    for (let i = 0; i < pieces; i++) client.write(piece);
    client.end();
    await until('a connection', () => accepted.length === 1);
    await sleep(1000);
    expect(client.writableFinished).toBe(false);

    let bytes = 0;
    accepted[0].on('data', ({ length }: Buffer) => (bytes += length)).on('end', () => accepted[0].end(String(bytes)));
    expect((await client.toArray()).join('')).toBe(String(pieces * piece.length));
  });

  it('refuses what would not stay one word of its configuration', () => {
    for (const wrong of [{ name: 'a\nb' }, { host: '127.0.0.1;help' }, { port: 0 }, { name: 'proxy-2' }]) {
      const { node } = new Balancer(engine, [{ ...backend(1), ...wrong }, backend(2)]);
      expect(() => balancerCommand(node)).toThrow(expect.objectContaining({ code: 'BAD_SETTING' }));
    }
  });
});

test.skipIf(HAPROXY === null)('changes by hand in HAProxy are undone and logged once', async () => {
  await Promise.all([1, 2, 3].map((number) => fakeBackend(number, pong)));
  const balancer = await new Balancer('haproxy', [backend(1), backend(2), backend(3)]).start();
  for (const command of [
    'set server proxies/proxy-1 state maint',
    'del server proxies/proxy-1',
    'set server proxies/proxy-2 state drain',
    'set server proxies/proxy-2 weight 0',
    'disable health proxies/proxy-2',
    'set server proxies/proxy-3 check-port 7209',
    `add server proxies/proxy-9 ${NETWORK}.9:7200`,
  ]) {
    await ask(balancer.node, command);
  }
  await syncBackends(balancer.node);
  await syncBackends(balancer.node);
  expect(balancer.log).toEqual([
    expect.stringMatching(/add server proxies\/proxy-1.*enable health proxies\/proxy-2.*proxy-3/),
  ]);
  await idleClients(3);
  expect(await Promise.all([1, 2, 3, 9].map((number) => balancer.sessions(number)))).toEqual([1, 1, 1, null]);
});

test('a host without HAProxy says so', () => {
  const { node } = new Balancer('haproxy', []);
  expect(() => balancerCommand({ ...node, haproxy: null })).toThrow('this host has no haproxy');
});
