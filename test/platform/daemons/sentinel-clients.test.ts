/**
 * What `cachectl url` prints for three machines works with real clients in Sentinel mode, and with a real HAProxy.
 */
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { forHaproxy, fullNameOf } from '../../../src/programs/ctl/entrances';
import { Child, killChildren } from '../../harness/child';
import { build, connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';
import { freePort } from '../../harness/ports';

const PYTHON = process.env['SLOTCACHE_PYTHON'] ?? '/usr/bin/python3';
/** Other test files run machines at the same addresses, and at the same time. */
const OWN_PORTS = ['--port', '6580'];
const PREDIS = "require 'Predis/Autoloader.php'; Predis\\Autoloader::register();";
const works = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;

const IN_NODE = `const { CACHE_SENTINELS, CACHE_MASTER_NAME: name, CACHE_PASSWORD: password } = process.env;
const sentinels = CACHE_SENTINELS.split(',').map((each) => ({ host: each.split(':')[0], port: +each.split(':')[1] }));`;
const IN_PHP = `$name = getenv('CACHE_MASTER_NAME'); $password = getenv('CACHE_PASSWORD');
$sentinels = explode(',', getenv('CACHE_SENTINELS'));`;
const node = (code: string): string[] => [
  process.execPath,
  '--input-type=module',
  '-e',
  `${IN_NODE}${code} process.exit();`,
];

/** Each reads `k` at a replica first, then increments `n` at the master, and prints both. */
const CLIENTS: Readonly<Record<string, readonly string[]>> = {
  ioredis: node(`import Redis from 'ioredis';
    const open = (role) => new Redis({ sentinels, name, password, sentinelPassword: password, role }).on('error', () => {});
    console.log(await open('slave').get('k'), await open('master').incr('n'));`),
  'node-redis': node(`import { createSentinel } from 'redis';
    const options = { nodeClientOptions: { password }, sentinelClientOptions: { password }, replicaPoolSize: 1 };
    const cache = await createSentinel({ name, sentinelRootNodes: sentinels, ...options }).on('error', () => {}).connect();
    console.log(await cache.get('k'), await cache.incr('n'));`),
  'redis-py': [
    PYTHON,
    '-c',
    `import os
from redis.sentinel import Sentinel
name, login = os.environ['CACHE_MASTER_NAME'], {'password': os.environ['CACHE_PASSWORD'], 'decode_responses': True}
sentinel = Sentinel([each.split(':') for each in os.environ['CACHE_SENTINELS'].split(',')], sentinel_kwargs=login, **login)
assert sentinel.slave_for(name).execute_command('ROLE')[0] == 'slave'
print(sentinel.slave_for(name).get('k'), sentinel.master_for(name).incr('n'))`,
  ],
  Predis: [
    'php',
    '-r',
    `${PREDIS}${IN_PHP}
    // Version 1 drops the password of a sentinel that is given as a text.
    $seeds = array_map(fn($each) => (new Predis\\Connection\\Factory())->create("tcp://$each?password=$password"), $sentinels);
    $cache = new Predis\\Client($seeds, ['replication' => 'sentinel', 'service' => $name, 'parameters' => ['password' => $password]]);
    echo $cache->get('k'), ' ', $cache->incr('n');`,
  ],
  phpredis: [
    'php',
    '-r',
    `${IN_PHP}
    function open($host, $port) { global $password; $cache = new Redis(); $cache->connect($host, $port); $cache->auth($password); return $cache; }
    foreach ($sentinels as $each) try {
      $sentinel = new RedisSentinel(explode(':', $each)[0], explode(':', $each)[1], 1, null, 0, 1, $password);
      [$master, [$replica]] = [$sentinel->getMasterAddrByName($name), $sentinel->slaves($name)];
      break;
    } catch (RedisException $error) {}
    echo open($replica['ip'], $replica['port'])->get('k'), ' ', open(...$master)->incr('n');`,
  ],
  Ruby: [
    'ruby',
    '-rredis',
    '-e',
    `name, password = ENV['CACHE_MASTER_NAME'], ENV['CACHE_PASSWORD']
    sentinels = ENV['CACHE_SENTINELS'].split(',').map { |each| { host: each.split(':')[0], port: each.split(':')[1].to_i, password: } }
    open = ->(role) { Redis.new(url: "redis://#{name}", sentinels:, role:, password:) }
    puts "#{open.(:slave).get('k')} #{open.(:master).incr('n')}"`,
  ],
};
const hasClients =
  works(PYTHON, '-c', 'import redis') &&
  works('php', '-r', `${PREDIS} new Redis();`) &&
  works('ruby', '-rredis', '-e1');

beforeAll(build);
afterEach(killChildren);

test.skipIf(!hasClients)('each client reads at a replica and writes, also after the loss of a machine', () =>
  withMachines(
    makeFolder(),
    async (machines) => {
      const lines = (await machines[0].cachectl('url', '--sentinel')).trim().split('\n');
      const printed = Object.fromEntries(lines.map((line) => line.split('=')));
      const client = await machines[0].connect();
      await client.command('SET', 'k', 'value');
      const [named, usualPort] = (await client.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[];
      await client.close();
      const former = printed['CACHE_SENTINELS'].replaceAll(/:\d+/g, `:${usualPort}`);
      expect(former).not.toBe(printed['CACHE_SENTINELS']);
      let count = 0;
      const runAll = async (variables: object): Promise<void> => {
        for (const [name, command] of Object.entries(CLIENTS)) {
          const child = new Child([...command], { env: { ...process.env, ...variables } });
          const timer = setTimeout(() => child.kill(), 60_000);
          await child.ended.finally(() => clearTimeout(timer));
          expect(child.stdout.trim(), `${name}: ${child.stderr}`).toBe(`value ${++count}`);
        }
      };
      await runAll(printed);
      // Version 0.4.0 printed the usual ports.
      await runAll({ ...printed, CACHE_SENTINELS: former });
      machines.find(({ host }) => host === named)!.crash();
      const survivor = await machines.find(({ host }) => host !== named)!.connect();
      await expect.poll(() => survivor.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')).not.toContain(named);
      await expect.poll(() => survivor.command('SET', 'k', 'value').catch(String)).toBe('OK');
      await survivor.close();
      await runAll(printed);
    },
    OWN_PORTS,
  ),
);

/** A name server that knows only the names in `addresses`. Returns its address. */
async function startNameServer(addresses: ReadonlyMap<string, string>): Promise<string> {
  const socket = createSocket('udp4').bind(0, '127.0.0.1');
  socket.on('message', (query, { address, port }) => {
    const labels: string[] = [];
    let at = 12;
    for (; query[at] > 0; at += 1 + query[at]) labels.push(query.toString('latin1', at + 1, at + 1 + query[at]));
    const found = addresses.get(labels.join('.'));
    const isAnswered = found !== undefined && query.readUInt16BE(at + 1) === 1;
    const head = [...query.subarray(0, 2), 0x81, found ? 0x80 : 0x83, 0, 1, 0, Number(isAnswered), 0, 0, 0, 0];
    const record = isAnswered ? [0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, ...found.split('.').map(Number)] : [];
    socket.send(Buffer.from([...head, ...query.subarray(12, at + 5), ...record]), port, address);
  });
  await once(socket, 'listening');
  onTestFinished(() => void socket.close());
  return `127.0.0.1:${socket.address().port}`;
}

/** Starts the printed HAProxy before imitated proxies, and returns a question for the address of the one that answers. */
async function startBalancer(name: string, nameServer: string): Promise<() => Promise<unknown>> {
  const [front, port] = [freePort(), freePort()];
  for (const host of ['127.0.0.1', '127.0.0.2', '127.0.0.3']) {
    const proxy = createServer((socket) =>
      socket
        .on('error', () => undefined)
        .on('data', (bytes) => socket.write(bytes.includes('READY') ? '+OK\r\n' : `+${host}\r\n`)),
    );
    await once(proxy.listen(port, host), 'listening');
    onTestFinished(() => void proxy.close());
  }
  const file = join(makeFolder(), 'haproxy.cfg');
  const { configuration } = forHaproxy(new URL(`redis://${name}:${port}`), [name]).value;
  const changed = configuration
    .replace(':6379', `:${front}`)
    .replace('parse-resolv-conf', `nameserver own ${nameServer}`);
  // The system must not be asked for the names of this test.
  writeFileSync(file, name === 'localhost' ? changed : changed.replace('libc,none', 'none'));
  writeFileSync(`${file}.printed`, configuration.replace('libc,none', 'none'));
  expect(works('haproxy', '-c', '-f', `${file}.printed`)).toBe(true);
  new Child(['haproxy', '-db', '-f', file]);
  return async () => {
    const client = await connectTo(front);
    return client.command('PING').finally(() => client.close());
  };
}

test.skipIf(!works('haproxy', '-v'))('HAProxy follows a short name that DNS learns late, and then moves', async () => {
  const addresses = new Map([['a.cache.test', '127.0.0.2']]);
  const nameServer = await startNameServer(addresses);
  const resolvConf = `nameserver ${nameServer}\nsearch other.test cache.test\n`;
  const names = await Promise.all(['a', 'b', '10.0.0.1'].map((host) => fullNameOf(host, resolvConf)));
  expect(names).toEqual(['a.cache.test', 'b', '10.0.0.1']);
  addresses.clear();
  const ask = await startBalancer(names[0], nameServer);
  for (const address of ['127.0.0.2', '127.0.0.3']) {
    addresses.set(names[0], address);
    await expect.poll(ask).toBe(address);
  }
});

test.skipIf(!works('haproxy', '-v'))('HAProxy serves a name that only the hosts file has', async () => {
  const ask = await startBalancer('localhost', await startNameServer(new Map()));
  await expect.poll(ask).toBe('127.0.0.1');
});
