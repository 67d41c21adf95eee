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

const PLACES = [1, 2, 3].map((i) => ({ host: `127.0.115.${i}`, enter: [] }));
const PATIENCE = { timeout: 20_000 };
const MAX_CLIENTS = 60;

let machine: Machine;
let login: RedisOptions;
let endCluster: () => Promise<void>;
const opened: Redis[] = [];

beforeAll(async () => {
  await build();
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
    const client = new Redis({ ...login, name, connectionName, retryStrategy: null, ...options });
    opened.push(client.on('error', () => undefined));
    return client;
  }

  const isClosed = (client: Redis) => expect.poll(() => client.status, PATIENCE).toBe('end');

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
