/**
 * `cachectl shape`, `dump` and `restore` with real processes, under TLS and with passwords from files.
 */
import { createReadStream, readFileSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test, vi } from 'vitest';
import { realTimers, sleep } from '../../../src/base';
import { tlsOf } from '../../../src/programs/ctl/login';
import { runProgram } from '../../../src/programs/ctl/program';
import { Client, type ClientEvents, type TlsContext } from '../../../src/net';
import { build, Daemon, endAll, startServer } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { insist } from '../../harness/until';
import { Authority, hasOpenssl } from '../../net/authority';

/** These names, and those of their lists, are in both halves of the slots. */
const NAMES = Array.from({ length: 8 }, (_, i) => `${i}:name`);
const LIBRARY = "#!lua name=counting\nredis.register_function('add', function(k) return redis.call('INCR', k[1]) end)";
const clients: Client[] = [];
let folder: string;
let proxyPort: number;
let tls: TlsContext | null;

/** Resolves with the exit code and all text. The file `piped` is standard input and output. */
async function cachectl(line: string, ...more: string[]): Promise<string> {
  let output = '';
  const out = (text: string): void => void (output += text);
  const piped = join(folder, 'piped');
  const code = await runProgram(['--timeout', '60', ...line.split(' '), ...more], {
    out,
    err: out,
    pipes: { read: () => createReadStream(piped), write: (pieces) => writeFile(piped, pieces) },
  });
  return `${code} ${output}`;
}

async function connect(events: ClientEvents = {}): Promise<Client> {
  const client = await Client.connect({ host: '127.0.0.1', port: proxyPort }, realTimers, events, {}, tls);
  clients.push(client);
  await client.command('HELLO', 3);
  return client;
}

async function startCluster(): Promise<void> {
  build();
  folder = makeFolder();
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('node');
  const secret = join(folder, 'secret');
  writeFileSync(secret, 'a secret\n');
  tls = tlsOf({ tls: true, cacert: authority.cert, cert, key });
  const start = async (kind: string, own: Record<string, string | number>): Promise<number> => {
    const port = freePort();
    const files = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': authority.cert };
    const settings = { port: 0, 'tls-port': port, bind: '127.0.0.1', ...files, ...own };
    const args = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, String(value)]);
    await new Daemon(`dist/bin/cache-${kind}.js`, args).says(/Ready to accept/);
    return port;
  };
  const toServers = { 'tls-servers': 'yes', 'server-password-file': secret };
  // No lease lapses on a busy machine.
  const cluster = { groups: 1, 'cluster-settings': 'down-after-ms=30000,lease-ms=10000,move-batch-slots=512' };
  const servers = `127.0.0.1:${await start('config', { ...toServers, ...cluster, 'requirepass-file': secret })}`;
  const toConfigs = { 'config-servers': servers, 'tls-config': 'yes', 'config-password-file': secret };
  const member = { ...toConfigs, 'tls-replication': 'yes', 'requirepass-file': secret, 'masterauth-file': secret };
  for (const group of [1, 2]) await start('server', { ...member, group, 'repl-diskless-sync-delay': 0 });
  const environment = {
    SERVERS: servers,
    PASSWORD_FILE: secret,
    TLS: 'yes',
    CACERT: authority.cert,
    CERT: cert,
    KEY: key,
  };
  for (const [name, value] of Object.entries(environment)) vi.stubEnv(`CACHECTL_${name}`, value);
  expect(await cachectl('shape --groups 1 --replicas 0')).toMatch(/^0 /);
  proxyPort = await start('proxy', { ...toConfigs, ...toServers });
  const client = await connect();
  await insist('the library is loaded', () => client.command('FUNCTION', 'LOAD', 'REPLACE', LIBRARY), 60_000);
}

describe.skipIf(!hasOpenssl)('a cluster without an admin', () => {
  beforeAll(startCluster);
  afterAll(async () => {
    vi.unstubAllEnvs();
    for (const client of clients) void client.close();
    await endAll();
  });

  test('scales out and in, and its clients get no error', async () => {
    const client = await connect();
    const heard = new Set<unknown>();
    const subscriber = await connect({ push: ({ values }) => void (values[0] === 'message' && heard.add(values[1])) });
    subscriber.command('SUBSCRIBE', ...NAMES).catch(() => undefined);
    const popped = Promise.all(NAMES.map(async (name) => (await connect()).command('BLPOP', `list:${name}`, 0)));
    const sha = String(await client.command('SCRIPT', 'LOAD', "return redis.call('GET', KEYS[1])"));
    const progress = { isOver: false };
    const scale = async (): Promise<void> => {
      expect(await cachectl('shape --groups 2')).toMatch(/^0 .*512 slots/s);
      expect(await cachectl('shape --replicas 0')).toMatch(/^0 .*done: groups 2/s);
      expect(await cachectl('shape --groups 1 --prepare --maxmemory auto --memory-limit 1Gi')).toMatch(
        /^0 .*deleted group 2/s,
      );
    };
    const scaled = scale().finally(() => (progress.isOver = true));
    for (let count = 1; !progress.isOver; count++) {
      for (const name of NAMES) {
        expect(await client.command('FCALL', 'add', 1, name)).toBe(count);
        expect(await client.command('EVALSHA', sha, 1, name)).toBe(String(count));
      }
      await sleep(realTimers, 50);
    }
    await scaled;
    for (const name of NAMES) await client.command('RPUSH', `list:${name}`, 'job');
    expect(await popped).toEqual(NAMES.map((name) => [`list:${name}`, 'job']));
    await expect
      .poll(
        async () => {
          for (const name of NAMES) await client.command('PUBLISH', name, 'news');
          return heard;
        },
        { timeout: 60_000 },
      )
      .toEqual(new Set(NAMES));
  });

  test('is restored from a dump, but not from a part of one', async () => {
    const client = await connect();
    expect(await cachectl('shape --groups 2')).toMatch(/^0 /);
    expect(await cachectl('databases set 3 split')).toMatch(/^0 /);
    for (const name of NAMES) await client.command('SET', name, 41, 'EX', 9000);
    expect(await cachectl('backups create')).toMatch(/^0 /);
    expect(await cachectl('backups restore')).toMatch(/^1 .*keys already/);
    await client.pipeline([['FLUSHALL'], ['FUNCTION', 'FLUSH']]);
    const bytes = readFileSync(join(folder, 'piped'));
    const file = join(folder, 'file');
    for (const bad of [bytes.subarray(0, -36), bytes.subarray(1), Buffer.from(bytes).fill(0, 30, 31)]) {
      writeFileSync(file, bad);
      expect(await cachectl('backups restore', file)).toMatch(/^2 .*nothing was restored/);
    }
    expect(await cachectl('databases set 3 spread')).toMatch(/^0 /);
    expect(await cachectl('backups restore')).toMatch(/^1 .*database 3 was split/);
    expect(await cachectl('backups restore --force')).toMatch(/^0 .*restored 8 keys/s);
    for (const name of NAMES) expect(await client.command('FCALL', 'add', 1, name)).toBe(42);
    expect(await client.command('TTL', NAMES[0])).toBeGreaterThan(0);

    const port = freePort();
    await startServer(port, '--requirepass', 'a secret', '--repl-diskless-sync-delay', '0');
    vi.stubEnv('CACHECTL_TLS', 'no');
    expect(await cachectl(`backups restore --standalone 127.0.0.1:${port}`)).toMatch(/^0 .*restored 8 keys/s);
    expect(await cachectl(`backups create --standalone 127.0.0.1:${port}`, file)).toMatch(/^0 /);
    expect(await cachectl(`backups restore --replace --standalone 127.0.0.1:${port}`, file)).toMatch(
      /^0 .*restored 8 keys/s,
    );
    vi.stubEnv('CACHECTL_TLS', 'yes');
  });

  test.each([
    ['shape --groups 2 --password wrong', /^1 .*WRONGPASS/],
    ['shape --groups 0', /^2 .*--groups takes/],
    ['shape --prepare', /^2 .*--groups is missing/],
    ['shape --groups 1 --maxmemory auto', /^2 .*needs --memory-limit/],
    ['status --password-file missing', /^2 .*No such file/],
    ['backups restore --replace missing', /^1 .*no such file/],
  ])('refuses %s', async (line, error) => {
    expect(await cachectl(line)).toMatch(error);
  });
});
