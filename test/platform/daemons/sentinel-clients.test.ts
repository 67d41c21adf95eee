/**
 * What `cachectl url` prints for three machines works with real clients in Sentinel mode, and with a real HAProxy.
 */
import { spawnSync } from 'node:child_process';
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { forHaproxy, fullNameOf } from '../../../src/programs/ctl/entrances';
import {
  compileLibraries,
  hasLibraries,
  SEED_VALUE,
  SEEDS,
  SentinelClient,
  variablesIn,
} from '../../drill/sentinel-clients/clients';
import { Child, killChildren } from '../../harness/child';
import { build, connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { Authority } from '../../net/authority';

/** Other test files run machines at the same addresses, and at the same time. */
const OWN_PORTS = ['--port', '6580'];
const works = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;

beforeAll(build);
afterEach(killChildren);

// test/drill/sentinel-clients has the failures.
test.skipIf(!hasLibraries)('each client works with both names, also at the addresses that version 0.4.0 printed', () =>
  withMachines(
    makeFolder(),
    async ([machine]) => {
      const client = await machine.connect();
      await client.command('MSET', ...SEEDS.flatMap((key) => [key, SEED_VALUE]));
      await client.close();
      const usual = variablesIn(await machine.cachectl('url', '--sentinel'));
      const direct = variablesIn(await machine.cachectl('url', '--sentinel', '--direct'));
      expect(direct).toEqual({ ...usual, CACHE_MASTER_NAME: 'mymaster-direct' });
      const former = usual['CACHE_SENTINELS'].replaceAll(/:\d+/g, `:${OWN_PORTS[1]}`);
      expect(former).not.toBe(usual['CACHE_SENTINELS']);
      const libraries = compileLibraries();
      for (const variables of [usual, direct, { ...usual, CACHE_SENTINELS: former }]) {
        for (const [library, command] of Object.entries(libraries)) {
          const { child, steps } = new SentinelClient(library, command, 'replicas', variables);
          await until(() => steps.length >= 2 || !child.isAlive).finally(() => child.kill());
          const replies = steps.slice(0, 2).map(({ reply }) => reply);
          expect(replies, `${library}: ${child.stderr}`).toEqual(['1', SEED_VALUE]);
        }
      }
    },
    OWN_PORTS,
  ),
);

test('the direct name has the certificate of the proxy, and no plain port that the proxy lacks', async () => {
  const folder = makeFolder();
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('cache', '', 2, 'subjectAltName=DNS:cache.test');
  const settings = { port: '0', 'tls-port': '6581', 'tls-cert-file': cert, 'tls-key-file': key };
  const flags = Object.entries(settings).flatMap((setting) => ['--proxy', ...setting]);
  await withMachines(
    folder,
    async ([machine]) => {
      const tls = { ca: readFileSync(authority.cert), servername: 'cache.test' };
      const printed = JSON.parse(await machine.cachectl('url', '--direct', '--tls', '--json'));
      for (const role of ['master', 'slave']) {
        const options = { ...printed, role, tls, sentinelTLS: tls, enableTLSForSentinelMode: true };
        const client = new Redis(options).on('error', () => undefined);
        onTestFinished(() => client.disconnect());
        await expect.poll(() => client.role().then(([said]) => [said, client.stream.remotePort])).toEqual([role, 6584]);
        await expect(connectTo({ host: client.stream.remoteAddress!, port: 6583 })).rejects.toThrow('ECONNREFUSED');
      }
    },
    [...OWN_PORTS, ...flags],
  );
});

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
