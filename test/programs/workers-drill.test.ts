/**
 * A cache-proxy with workers, in a cluster with a config server.
 */
import { afterEach, beforeAll, expect, test } from 'vitest';
import { freePort } from '../harness/ports';
import { TextClient } from '../net/text-client';
import { build, connectTo, Daemon, endAll, startServer } from '../harness/daemon';

/** With the rules of docs/guides/security.md. */
const USERS = [
  'config on >pw +ping +info +replicaof +client +config|rewrite +slotcache',
  'proxy on >pw ~* &* +@all -@admin +slotcache|epoch +client|unblock',
].flatMap((line) => ['--user', line]);

beforeAll(build);
afterEach(endAll);

async function start() {
  const [port, metricsPort, configPort, ...serverPorts] = Array.from({ length: 5 }, () => freePort());
  const config = `127.0.0.1:${configPort}`;
  async function cachectl(line: string): Promise<string> {
    const run = new Daemon('dist/bin/cachectl.js', ['--servers', config, ...line.split(' ')]);
    await run.ended;
    return run.stdout + run.stderr;
  }
  await new Daemon(
    'dist/bin/cache-config.js',
    `--port ${configPort} --server-username config --server-password pw`.split(' '),
  ).says(/Ready to accept/);
  await Promise.all(
    serverPorts.map((at) => startServer(at, '--config-servers', config, '--repl-diskless-sync-delay', '0', ...USERS)),
  );
  for (const line of ['groups create 1', ...serverPorts.map((at) => `groups add 1 127.0.0.1:${at}`), 'slots spread 1'])
    expect(await cachectl(line)).toContain('done');
  const proxy = new Daemon(
    'dist/bin/cache-proxy.js',
    `--port ${port} --config-servers ${config} --server-username proxy --server-password pw --workers 2 --drain-timeout 1000 --metrics-port ${metricsPort}`.split(
      ' ',
    ),
  );
  await proxy.says(/Ready to accept/);
  /** Each command takes a new connection, so the workers answer in turn. */
  async function say(line: string): Promise<string> {
    const client = await connectTo(port);
    return String(await client.command(...line.split(' ')).finally(() => client.close()));
  }
  await say('SET n 0');
  return { cachectl, port, proxy, say, get: (path: string) => fetch(`http://127.0.0.1:${metricsPort}${path}`) };
}

test('clients see one proxy, with the users and slot rules of the cluster', async () => {
  const { cachectl, get, port, say } = await start();
  const [monitor, popper, subscriber, app] = Array.from({ length: 4 }, () => new TextClient(port));
  await monitor.ask('MONITOR', 'OK');
  await subscriber.ask('SUBSCRIBE news', ':1');
  await popper.ask('CLIENT SETNAME popper; BLPOP bull:q:a bull:q:b 0', 'OK');
  for (const word of ['one', 'two']) await monitor.until(await say(`ECHO ${word}`));
  for (let i = 0; i < 2; i++) expect(await say('CLIENT LIST')).toContain('name=popper');
  await expect.poll(() => say('INFO clients')).toContain('connected_clients:5');
  expect(
    (await (await get('/metrics')).text()).match(/^slotcache_proxy_connections_active{worker="\d"}/gm),
  ).toHaveLength(2);
  await expect.poll(() => say('WAIT 1 100')).toBe('1');
  await expect.poll(() => cachectl('groups switch 1 --json')).toContain('"master"');
  await say('RPUSH bull:q:b job');
  await say('PUBLISH news hello');
  expect([await popper.until('job'), await subscriber.until('hello')]).toEqual([
    '*2 bull:q:b job',
    '*3 message news hello',
  ]);

  expect(await cachectl('slots set-rules')).toContain('UNSAFE');
  await cachectl('users set app -- on >secret ~n +@all -del');
  expect(await app.ask('AUTH app secret; GET n; DEL n', 'NOPERM')).toMatch(/^\+OK 0 -NOPERM/);
  expect((await cachectl('events --json')) + (await cachectl('users list'))).not.toContain('secret');
  await cachectl('users delete app');
  await app.closed;
  await cachectl('users set default on >secret');
  await expect(say('GET n')).rejects.toThrow('NOAUTH');
  await cachectl('users delete default');
  expect(await say('GET n')).toBe('0');
});

test('a new port and a MONITOR also reach a worker that starts later', async () => {
  const { port, proxy } = await start();
  const [monitor, operator, next] = [new TextClient(port), new TextClient(port), freePort()];
  await monitor.ask('MONITOR', 'OK');
  await operator.ask(`CONFIG SET port ${next}; CONFIG SET workers 3`, '+OK +OK');
  await proxy.says(/Workers: 1 2 3/);
  const workers = new Set<string>();
  for (let i = 0; i < 6; i++) {
    const client = await connectTo(next);
    workers.add(String(await client.command('CLIENT', 'ID'))[0]);
    await monitor.until(String(await client.command('ECHO', `word${i}`)));
  }
  expect(workers.size).toBe(3);
  await expect(connectTo(port)).rejects.toThrow('ECONNREFUSED');
});

test('SIGTERM of a worker replaces it, and SIGTERM of the supervisor lets a transaction finish', async () => {
  const { port, proxy, say } = await start();
  process.kill(Number(/process_id:(\d+)/.exec(await say('INFO server'))![1]), 'SIGTERM');
  await proxy.says(/is replaced[^]*Workers: \d \d/);
  const [idle, busy] = [new TextClient(port), new TextClient(port)];
  await idle.ask('PING', 'PONG');
  await busy.ask('MULTI; INCR n', 'QUEUED');
  proxy.child.kill('SIGTERM');
  await idle.closed;
  await busy.ask('EXEC', ':1');
  expect((await proxy.ended).code).toBe(0);
});

test('workers are replaced and added without a refused connection, and drain at the end', async () => {
  const { cachectl, get, proxy, say } = await start();
  await say('CONFIG SET timeout 77');
  const load = { count: 0, isOver: false };
  const loading = (async () => {
    while (!load.isOver) expect(await say('INCR n')).toBe(`${++load.count}`);
  })();
  proxy.child.kill('SIGUSR2');
  await expect.poll(async () => (await cachectl('proxies list')).match(/\/\d/g)!.sort()).toEqual(['/3', '/4']);
  await say('CONFIG SET workers 3');
  await proxy.says(/Workers: 3 4 \d/);
  load.isOver = true;
  await loading;
  for (let i = 0; i < 3; i++) expect(await say('CONFIG GET timeout')).toBe('timeout,77');
  process.kill(Number(/process_id:(\d+)/.exec(await say('INFO server'))![1]), 'SIGKILL');
  await proxy.says(/is replaced[^]*Workers: \d \d \d/);
  await say('PROXY DRAIN');
  expect((await get('/ready')).status).toBe(404);
  expect((await proxy.ended).code).toBe(0);
});

test('workers get more settings from standard input than a variable of the environment holds', async () => {
  const port = freePort();
  const users = Array.from({ length: 2000 }, (_, i) => `user u${i} on >pw ~${'k'.repeat(100)} +@read\n`).join('');
  const flags = `--port ${port} --group 1 127.0.0.1:${freePort()} --workers 2 -`.split(' ');
  await new Daemon('dist/bin/cache-proxy.js', flags, undefined, users).says(/Ready to accept/);
  const client = await connectTo(port);
  expect(await client.command('AUTH', 'u1999', 'pw').finally(() => client.close())).toBe('OK');
});
