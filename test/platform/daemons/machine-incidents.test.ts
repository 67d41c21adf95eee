/**
 * Four incidents on three machines, each under the direct name and through a proxy. One command must name the cause, and one
 * must stop it. The commands are those of `slotcache --help`.
 */
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { killChildren } from '../../harness/child';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';
import { sleep } from '../../harness/until';

const PLACES = [1, 2, 3].map((i) => ({ host: `127.0.115.${i}`, enter: [] }));
const PATIENCE = { timeout: 20_000 };
const MAX_CLIENTS = 60;
const JOBS = { username: 'jobs', password: 'jobs-password' };

let machine: Machine;
let login: RedisOptions;
let endCluster: () => Promise<void>;
const opened: Redis[] = [];

beforeAll(async () => {
  build();
  const limits = ['server', 'proxy'].flatMap((daemon) => [`--${daemon}`, 'maxclients', String(MAX_CLIENTS)]);
  await new Promise<void>((started, failed) => {
    const keep = (machines: Machine[]): Promise<void> =>
      new Promise((end) => {
        machine = machines[1];
        endCluster = () => (end(), running);
        started();
      });
    const running = withMachines(makeFolder(), keep, limits, PLACES).catch(failed);
  });
  login = JSON.parse(await slotcache('url --sentinel --direct --json'));
  await slotcache('users set jobs -- on >jobs-password ~* +@all -@admin');
}, 180_000);

afterEach(() => opened.splice(0).forEach((client) => client.disconnect()));
afterAll(() => endCluster().then(killChildren));

const slotcache = (line: string): Promise<string> => machine.cachectl(...line.split(' '));

describe.each([
  ['direct', 'mymaster-direct'],
  ['proxy', 'mymaster'],
])('way in: %s', (way, name) => {
  function connect(connectionName: string, options: RedisOptions = {}): Redis {
    const client = new Redis({ ...login, name, connectionName, retryStrategy: null, ...options } as object);
    opened.push(client.on('error', () => undefined));
    return client;
  }

  /** Repeats a step until its connection is closed. */
  function repeat(pauseMs: number, step: (round: number) => Promise<unknown>): void {
    const loop = async (): Promise<void> => {
      for (let round = 0; ; round++) await Promise.all([step(round), sleep(pauseMs)]);
    };
    loop().catch(() => undefined);
  }

  const isClosed = (client: Redis) => expect.poll(() => client.status, PATIENCE).toBe('end');

  /** An application with 35 requests a second, which must not be blamed or closed. */
  function startWeb(): Redis {
    const web = connect('web');
    repeat(200, (round) => Promise.all(Array.from({ length: 7 }, (_, i) => web.get(`page:${round}:${i}`))));
    return web;
  }

  /** Runs the remedy, and checks that only the culprit is closed. */
  async function close(filter: string, culprit: Redis, web: Redis): Promise<string> {
    const output = await slotcache(`clients ${filter} --close`);
    await isClosed(culprit);
    expect(await web.ping()).toBe('PONG');
    return output;
  }

  test('a job that runs KEYS', async () => {
    const [web, job] = [startWeb(), connect('report-job', JOBS)];
    await web.eval("for i = 1, 200000 do redis.call('SET', 'item:' .. i, 'secret-value') end", 0);
    repeat(300, () => job.keys(`*${way}*invoice*`));
    const top = await slotcache('top');
    expect(top).toMatch(new RegExp(`^KEYS \\*${way}\\*invoice\\* .* report-job +jobs +127\\.`, 'm'));
    expect(top).toMatch(/^EVAL \? \? .* web +default /m);
    expect(top).not.toContain('secret-value');
    expect(await close('--name report-job', job, web)).toContain('slotcache users set jobs -- -COMMAND');
    await slotcache('users set jobs -- -keys');
    const again = connect('report-job', JOBS);
    await expect.poll(() => again.keys('none').catch(String), PATIENCE).toContain('NOPERM');
    await slotcache('users set jobs -- off');
    await close('--user jobs', again, web);
    await expect(connect('report-job', JOBS).ping()).rejects.toThrow();
    await slotcache('users set jobs -- on +keys');
  });

  test('one key with 30 % of 50 requests a second', async () => {
    const [web, poller] = [startWeb(), connect(`poller-${way}`, JOBS)];
    repeat(66, () => poller.get(`flags:${way}`));
    for (let reading = 0; reading < 3; reading++)
      expect(await slotcache('top')).toMatch(new RegExp(`^hot key +flags:${way} .* poller-${way}, user jobs$`, 'm'));
    await close('--user jobs', poller, web);
  });

  test('a prefix that fills the memory', async () => {
    const [web, exporter] = [startWeb(), connect(`export-${way}`)];
    repeat(100, (round) => exporter.set(`tmp:${way}:${round}`, 'x'.repeat(100_000)));
    const row = new RegExp(`^prefix +tmp:(${way}:)? .*[KM]i?B +export-${way}, user default$`, 'm');
    await expect.poll(() => slotcache('top'), PATIENCE).toMatch(row);
    await close(`--address ${exporter.stream.localAddress}:${exporter.stream.localPort}`, exporter, web);
  });

  test('a leak of connections, up to the limit', async () => {
    const web = connect('web');
    await web.ping();
    const { remoteAddress: host, remotePort: port } = web.stream;
    const there = { sentinels: undefined, host, port } as RedisOptions;
    const leaked: Redis[] = [];
    for (let isFull = false; !isFull;) {
      leaked.push(connect('leak', there));
      isFull = (await leaked.at(-1)!.ping().catch(String)) !== 'PONG';
    }
    const [, first] = (await slotcache('clients')).split('\n');
    expect(first).toMatch(new RegExp(`^${leaked.length - 1} +default +leak +127\\.\\S+ +${way} .* PING$`));
    expect(await slotcache('clients --name leak --close')).toContain(`closed ${leaked.length - 1}:`);
    await Promise.all(leaked.map(isClosed));
    expect(await web.ping()).toBe('PONG');
  });
});
