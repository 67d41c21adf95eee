/**
 * TLS from the view of clients: redis-cli, node-redis, ioredis, our own client, and peers that violate the protocol.
 */
import { execFile, execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import { join } from 'node:path';
import tls from 'node:tls';
import { promisify } from 'node:util';
import * as fc from 'fast-check';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { afterAll, afterEach, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import {
  ConfigNode,
  configSettings,
  ProxyNode,
  proxySettings,
  realWorld,
  startServer,
  type RunningServer,
} from '../../src/public';
import { realTimers, type SettingsInput } from '../../src/base';
import {
  Client,
  clientTls,
  connect,
  currentTransport,
  diagnoseAny,
  useTransport,
  type Connection,
} from '../../src/net';
import { serverTls } from '../../src/net/tls-context';
import { TlsGate } from '../../src/net/tls';
import { serverSettings, type ServerSettings } from '../../src/nodes/server';
import { hasProgram } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { rounds } from '../rounds';
import { anyServerTls, Authority, hasOpenssl, makeParameters, pemOf, type Issued } from './authority';
import { TLS_CONTRACT } from './contract';
import { TRANSPORTS } from './transports';
import { until } from '../harness/until';

type Input = SettingsInput<ServerSettings['table']>;

const run = promisify(execFile);
const hasCliWithTls =
  hasProgram('redis-cli') && execFileSync('redis-cli', ['--help'], { encoding: 'utf8' }).includes('--tls');

const transports = rounds(TRANSPORTS.slice(-1), [...TRANSPORTS]);

describe.skipIf(!hasOpenssl).for(transports)('TLS over the transport %s', (transport) => {
  const before = currentTransport();
  let folder: string;
  let authority: Authority;
  let untrusted: Authority;
  let serverPair: Issued;
  let clientPair: Issued;
  let foreignPair: Issued;
  let port: number;
  let log: string[];
  const running: RunningServer[] = [];
  const clients: Client[] = [];

  beforeAll(() => {
    useTransport(transport);
    folder = makeFolder();
    authority = new Authority(folder, 'authority');
    untrusted = new Authority(folder, 'untrusted');
    serverPair = authority.issue('server');
    clientPair = authority.issue('client');
    foreignPair = untrusted.issue('foreign');
  });
  afterAll(() => {
    useTransport(before);
  });

  beforeEach(async () => {
    port = freePort();
    log = [];
  });
  afterEach(async () => {
    await Promise.all(clients.splice(0).map((client) => client.close()));
    await Promise.all(running.splice(0).map((server) => server.stop()));
  });

  const files = (): Input => ({
    'tls-cert-file': serverPair.cert,
    'tls-key-file': serverPair.key,
    'tls-client-cert-file': clientPair.cert,
    'tls-client-key-file': clientPair.key,
    'tls-ca-cert-file': authority.cert,
  });

  async function start(given: Input = {}): Promise<RunningServer> {
    const world = realWorld({ log: (_level, message) => void log.push(message) });
    const server = await startServer({ 'tls-port': port, ...files(), ...given }, world);
    running.push(server);
    return server;
  }

  /** Our own client, with its own TLS settings. */
  async function open(given: Input = {}): Promise<Client> {
    const settings = serverSettings();
    settings.assign({ ...files(), ...given });
    const client = await Client.connect({ host: '127.0.0.1', port }, realTimers, {}, {}, clientTls(settings.values));
    clients.push(client);
    return client;
  }

  const causeOfFailure = () =>
    open().then(
      () => 'it has connected',
      ({ message }: Error) => diagnoseAny(message, { password: '', tls: '' }).cause,
    );

  /** A socket of node:tls that trusts the authority and accepts any name in the certificate. */
  function openSocket(options: tls.ConnectionOptions = {}): tls.TLSSocket {
    const ca = readFileSync(authority.cert);
    const socket = tls.connect({ host: '127.0.0.1', port, ca, checkServerIdentity: () => undefined, ...options });
    socket.on('error', () => undefined);
    return socket;
  }

  /** Whether a client with these options gets a reply to PING. */
  function isServed(options: tls.ConnectionOptions = {}): Promise<boolean> {
    return new Promise((resolve) => {
      const socket = openSocket(options);
      socket.on('data', () => {
        resolve(true);
        socket.destroy();
      });
      socket.on('close', () => resolve(false));
      socket.write('PING\r\n');
    });
  }

  /** The name in the certificate that a new client receives. */
  async function shownName(): Promise<string> {
    const socket = openSocket(pemOf(clientPair));
    await once(socket, 'secureConnect');
    const { CN } = socket.getPeerCertificate().subject;
    socket.destroy();
    return String(CN);
  }

  test('is handled by that transport', async () => {
    const { node } = await start();
    await (await open()).command('PING');
    const [{ connection }] = node.sessions.values();
    expect((Reflect.get(connection, 'inner') as object).constructor.name).toBe(
      transport === 'native' ? 'NativeTlsConnection' : 'TlsConnection',
    );
  });

  if (transport === 'native') for (const [name, check] of TLS_CONTRACT) test(name, () => check(anyServerTls()));

  // ── clients ──────────────────────────────────────────────────────────────────────────────────────────────────

  test.skipIf(!hasCliWithTls).each(['-2', '-3'])('redis-cli --tls %s', async (protocol) => {
    await start();
    const trust = ['--tls', '--cacert', authority.cert, '--cert', clientPair.cert, '--key', clientPair.key];
    const cli = async (...args: string[]): Promise<string> =>
      (await run('redis-cli', ['-p', String(port), protocol, ...trust, ...args])).stdout;
    expect(await cli('SET', 'greeting', 'hello')).toBe('OK\n');
    expect(await cli('GET', 'greeting')).toBe('hello\n');
    expect(await cli('INFO', 'server')).toMatch(`name=tls,bind=127.0.0.1,port=${port}\r\n`);
    const lines = Array.from({ length: 5000 }, (_, i) => `SET piped:${i} ${i}\r\n`).join('');
    const piping = run('redis-cli', ['-p', String(port), ...trust, '--pipe']);
    piping.child.stdin!.end(lines);
    expect((await piping).stdout).toContain('errors: 0, replies: 5000\n');
  });

  test('node-redis and ioredis, with values of a megabyte', async () => {
    await start();
    const value = Buffer.alloc(1_000_000, 'a value that repeats itself; ').toString();
    const pem = { ...pemOf(clientPair), ca: readFileSync(authority.cert), checkServerIdentity: () => undefined };
    const nodeRedis = createClient({ socket: { host: '127.0.0.1', port, tls: true, ...pem } });
    await nodeRedis.connect();
    const ioredis = new Redis({ host: '127.0.0.1', port, tls: pem });
    try {
      await Promise.all(Array.from({ length: 20 }, (_, i) => nodeRedis.set(`value:${i}`, value + i)));
      const values = await Promise.all(Array.from({ length: 20 }, (_, i) => ioredis.get(`value:${i}`)));
      expect(values.every((each, i) => each === value + i)).toBe(true);
    } finally {
      nodeRedis.destroy();
      ioredis.disconnect();
    }
  });

  test('our own client: long pipelines of values of all sizes, both ways', async () => {
    const { node } = await start();
    const client = await open();
    const valueOf = (i: number): Buffer => Buffer.alloc((i * 7919) % 60_000, `${i};`);
    const count = 500;
    await Promise.all(Array.from({ length: count }, (_, i) => client.command('SET', `k${i}`, valueOf(i))));
    const replies = await Promise.all(Array.from({ length: count }, (_, i) => client.command('GET', `k${i}`)));
    expect(replies.every((reply, i) => reply === valueOf(i).toString())).toBe(true);
    const [session] = node.sessions.values();
    expect(session.connection.isLocal).toBe(true);
    expect(session.connection.remoteAddress).toMatch(/^127\.0\.0\.1:\d+$/);
    expect(session.connection.localAddress).toBe(`127.0.0.1:${port}`);
    expect(session.connection.unsentBytes).toBe(0);
  });

  test('a client that stops reading receives everything once it continues', async () => {
    await start();
    const client = await open();
    const size = 30_000_000;
    await client.command('SET', 'large', Buffer.alloc(size, 'x'));
    const socket = openSocket(pemOf(clientPair));
    await once(socket, 'secureConnect');
    socket.pause();
    socket.write('GET large\r\n');
    for (let i = 0; i < 100; i++) expect(await client.command('PING')).toBe('PONG');
    let received = 0;
    await new Promise<void>((resolve) => {
      socket.on('data', (chunk: Buffer) => {
        received += chunk.length;
        if (received === size + '$30000000\r\n\r\n'.length) resolve();
      });
      socket.resume();
    });
    socket.destroy();
  });

  test('QUIT and a rejected client get their reply before the connection closes', async () => {
    await start({ maxclients: 1 });
    const first = openSocket(pemOf(clientPair));
    await once(first, 'secureConnect');
    const refused = openSocket(pemOf(clientPair));
    const [chunk] = (await once(refused, 'data')) as [Buffer];
    expect(chunk.toString()).toBe('-ERR max number of clients reached\r\n');
    first.write('QUIT\r\n');
    expect(String((await once(first, 'data'))[0])).toBe('+OK\r\n');
    await once(first, 'close');
  });

  test('the proxy and the config server also support TLS', async () => {
    const configPort = freePort();
    const common = { ...(files() as Record<string, string>), bind: ['127.0.0.1'], port: 0, dir: folder };
    const [proxy, config] = [proxySettings(), configSettings()];
    proxy.assign({ ...common, 'tls-port': port });
    config.assign({ ...common, 'tls-port': configPort });
    const nodes = [new ProxyNode(realWorld(), proxy), new ConfigNode(realWorld(), config)];
    for (const node of nodes) await node.start();
    expect(await isServed(pemOf(clientPair))).toBe(true);
    expect(await isServed({ port: configPort, ...pemOf(clientPair) })).toBe(true);
    for (const node of nodes) await node.stop();
  });

  // ── certificates ─────────────────────────────────────────────────────────────────────────────────────────────

  test.each([
    ['yes', false, true, false],
    ['optional', true, true, false],
    ['no', true, true, true],
  ] as const)('tls-auth-clients %s: none %s, good %s, foreign %s', async (rule, none, good, foreign) => {
    await start({ 'tls-auth-clients': rule });
    expect(await isServed()).toBe(none);
    expect(await isServed(pemOf(clientPair))).toBe(good);
    expect(await isServed(pemOf(foreignPair))).toBe(foreign);
  });

  test('a client trusts only the configured authority, whatever the name in the certificate', async () => {
    await start();
    await expect(open({ 'tls-ca-cert-file': untrusted.cert })).rejects.toMatchObject({ code: 'CONNECT_FAILED' });
    expect(await (await open()).command('PING')).toBe('PONG');
    // If no client certificate is configured, the server's is presented.
    const own = await open({ 'tls-client-cert-file': '', 'tls-client-key-file': '' });
    expect(await own.command('PING')).toBe('PONG');
  });

  test('our client refuses a server whose certificate has expired or is for clients, and says why', async () => {
    const cases = [
      [authority.issue('old-server', '', -1), 'has expired'],
      [authority.issue('only-client', '', 2, 'extendedKeyUsage=clientAuth'), 'not valid for this use'],
      [foreignPair, 'does not trust'],
    ] as const;
    for (const [{ cert, key }, cause] of cases)
      for (const version of ['TLSv1.2', 'TLSv1.3']) {
        const server = await start({ 'tls-cert-file': cert, 'tls-key-file': key, 'tls-protocols': version });
        expect(await causeOfFailure()).toContain(cause);
        await server.stop();
      }
  });

  test.each(['', '-ERR unknown command\r\n'])('our client recognises a plain port that answers %j', async (answer) => {
    const plain = net.createServer((socket) =>
      socket.on('error', () => undefined).once('data', () => socket.end(answer)),
    );
    await once(plain.listen(port, '127.0.0.1'), 'listening');
    expect(await causeOfFailure().finally(() => plain.close())).toContain('does not speak TLS');
  });

  test('our client uses that transport too, also without a certificate of its own', async () => {
    await start({ 'tls-auth-clients': 'no' });
    const settings = serverSettings();
    settings.assign({ 'tls-ca-cert-file': authority.cert });
    const connection = await new Promise<Connection>((opened, closed) =>
      connect({ host: '127.0.0.1', port }, { received: () => undefined, closed }, opened, clientTls(settings.values)),
    );
    connection.destroy();
    expect(connection.constructor.name).toBe(transport === 'native' ? 'NativeTlsConnection' : 'TlsConnection');
  });

  test('an intermediate authority is sent with a certificate, and accepted from a client', async () => {
    const intermediate = authority.intermediate('intermediate');
    const [ours, theirs] = [intermediate.issue('chained-server'), intermediate.issue('chained-client')];
    const withoutChain = pemOf(theirs);
    for (const { cert } of [ours, theirs]) appendFileSync(cert, readFileSync(intermediate.cert));
    await start({ 'tls-cert-file': ours.cert, 'tls-key-file': ours.key });
    expect(await isServed(pemOf(theirs))).toBe(true);
    expect(await isServed(withoutChain)).toBe(false);
    const client = await open({ 'tls-client-cert-file': theirs.cert, 'tls-client-key-file': theirs.key });
    expect(await client.command('PING')).toBe('PONG');
  });

  test('an expired client certificate is refused', async () => {
    const expired = authority.issue('expired', '', -1);
    for (const rule of ['yes', 'optional'] as const) {
      const server = await start({ 'tls-auth-clients': rule });
      for (const maxVersion of ['TLSv1.2', 'TLSv1.3'] as const) {
        expect(await isServed({ ...pemOf(expired), maxVersion })).toBe(false);
        expect(await isServed({ ...pemOf(clientPair), maxVersion })).toBe(true);
      }
      await server.stop();
    }
  });

  test.each([
    [true, 'TLS_AES_128_GCM_SHA256'],
    [false, 'TLS_AES_256_GCM_SHA384'],
  ])('with tls-prefer-server-ciphers %s the cipher is %s', async (isPreferred, name) => {
    const suites = ['TLS_AES_128_GCM_SHA256', 'TLS_AES_256_GCM_SHA384'];
    const parameters = join(folder, 'parameters.pem');
    makeParameters(parameters);
    await start({
      'tls-ciphersuites': suites.join(':'),
      'tls-prefer-server-ciphers': isPreferred,
      'tls-dh-params-file': parameters,
    });
    const socket = openSocket({ ...pemOf(clientPair), ciphers: [...suites].reverse().join(':') });
    await once(socket, 'secureConnect');
    expect(socket.getCipher().name).toBe(name);
    expect(log.join()).not.toContain('cannot handle TLS');
    socket.destroy();
  });

  test('a client that allows only short records gets long replies', async () => {
    await start({ 'tls-auth-clients': 'no' });
    await (await open()).command('SET', 'long', 'x'.repeat(200_000));
    const asking = run('openssl', ['s_client', '-quiet', '-maxfraglen', '512', '-connect', `127.0.0.1:${port}`]);
    asking.child.stdin!.end('GET long\r\nQUIT\r\n');
    expect((await asking).stdout).toBe(`$200000\r\n${'x'.repeat(200_000)}\r\n+OK\r\n`);
  });

  test('versions and ciphers follow the settings', async () => {
    await start({ 'tls-protocols': 'TLSv1.2 tlsv1.3', 'tls-ciphers': 'ECDHE-ECDSA-AES128-GCM-SHA256' });
    const pem = pemOf(clientPair);
    expect(await isServed({ ...pem, maxVersion: 'TLSv1.2' })).toBe(true);
    expect(await isServed({ ...pem, maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES256-GCM-SHA384' })).toBe(false);
    const client = await open();
    expect(await client.command('CONFIG', 'SET', 'tls-protocols', 'TLSv1.3')).toBe('OK');
    expect(await isServed({ ...pem, maxVersion: 'TLSv1.2' })).toBe(false);
    await client.command('CONFIG', 'SET', 'tls-ciphersuites', 'TLS_AES_128_GCM_SHA256');
    expect(await isServed(pem)).toBe(true);
    expect(await isServed({ ...pem, ciphers: 'TLS_AES_256_GCM_SHA384' })).toBe(false);
  });

  test('CONFIG SET loads renewed certificates; open connections continue', async () => {
    const [cert, key] = [join(folder, 'renewed.crt'), join(folder, 'renewed.key')];
    copyFileSync(serverPair.cert, cert);
    copyFileSync(serverPair.key, key);
    await start({ 'tls-cert-file': cert, 'tls-key-file': key });
    const client = await open();
    expect(await shownName()).toBe('server');
    const second = authority.issue('second');
    copyFileSync(second.cert, cert);
    copyFileSync(second.key, key);
    expect(await shownName()).toBe('server');
    expect(await client.command('CONFIG', 'SET', 'tls-cert-file', cert)).toBe('OK');
    expect(await shownName()).toBe('second');
    const third = authority.issue('third');
    await client.command('CONFIG', 'SET', 'tls-cert-file', third.cert, 'tls-key-file', third.key);
    expect(await shownName()).toBe('third');
    expect(await client.command('PING')).toBe('PONG');
  });

  test('unusable settings are refused, and the former ones stay in use', async () => {
    await start();
    const client = await open();
    const empty = join(folder, 'empty.crt');
    writeFileSync(empty, 'nothing in here\n');
    const set = (...args: string[]): Promise<unknown> => client.command('CONFIG', 'SET', ...args);
    await expect(set('tls-cert-file', empty)).rejects.toThrow(
      `ERR CONFIG SET failed (possibly related to argument 'tls-cert-file') - tls-cert-file '${empty}': no certificate in it`,
    );
    await expect(set('tls-key-file', '/missing')).rejects.toThrow("tls-key-file '/missing': No such file or directory");
    await expect(set('tls-ca-cert-file', empty)).rejects.toThrow('no certificate in it');
    await expect(set('tls-ciphers', 'FOO')).rejects.toThrow('Failed to configure ciphers: FOO');
    expect(await client.command('CONFIG', 'GET', 'tls-cert-file')).toEqual(['tls-cert-file', serverPair.cert]);
    // Each of them is valid, but they do not belong together.
    await expect(set('tls-cert-file', clientPair.cert)).rejects.toThrow(
      `tls-key-file '${serverPair.key}': is not the key of tls-cert-file '${clientPair.cert}'`,
    );
    await expect(set('tls-cert-file', '')).rejects.toThrow('No tls-cert-file configured!');
    expect(await shownName()).toBe('server');
    await set('tls-cert-file', clientPair.cert, 'tls-key-file', clientPair.key);
    expect(await shownName()).toBe('client');
    const locked = authority.issue('locked', 'sesame');
    await set('tls-cert-file', locked.cert, 'tls-key-file', locked.key, 'tls-key-file-pass', 'sesame');
    expect(await shownName()).toBe('locked');
  });

  test('sessions are resumed by tickets, until the certificates are renewed', async () => {
    await start({ 'tls-auth-clients': 'no' });
    const visit = (former?: Buffer): Promise<{ session: Buffer | undefined; isReused: boolean }> =>
      new Promise((resolve) => {
        const socket = openSocket(former === undefined ? {} : { session: former });
        let session: Buffer | undefined;
        socket.on('session', (ticket: Buffer) => (session = ticket));
        socket.once('data', () => {
          resolve({ session, isReused: socket.isSessionReused() });
          socket.destroy();
        });
        socket.write('PING\r\n');
      });
    const first = await visit();
    expect(first.isReused).toBe(false);
    expect((await visit(first.session)).isReused).toBe(true);
    const client = await open();
    await client.command('CONFIG', 'SET', 'tls-ca-cert-file', authority.cert);
    expect((await visit(first.session)).isReused).toBe(false);
    await client.command('CONFIG', 'SET', 'tls-session-caching', 'no');
    expect((await visit((await visit()).session)).isReused).toBe(false);
  });

  // ── peers that do not behave ─────────────────────────────────────────────────────────────────────────────────

  test('stalled handshakes do not block other clients, and end with the server', async () => {
    const server = await start();
    const silent = Array.from({ length: 50 }, () => net.connect(port, '127.0.0.1'));
    const gone = silent.map((socket) =>
      once(
        socket.on('error', () => undefined),
        'close',
      ),
    );
    await Promise.all(silent.map((socket) => once(socket, 'connect')));
    silent.forEach((socket, i) => socket.write(Buffer.from([0x16, 3, 1, 2, 0, 1].slice(0, i % 7))));
    expect(await (await open()).command('PING')).toBe('PONG');
    await Promise.all(clients.splice(0).map((client) => client.close()));
    await server.stop();
    await Promise.all(gone);
  });

  test('sockets beyond the limit are closed, and those that leave make room', async () => {
    await start({ maxclients: 1 });
    const silent = Array.from({ length: 140 }, () => net.connect(port, '127.0.0.1').on('error', () => undefined));
    await until(() => silent.filter(({ closed }) => closed).length >= 140 - 129);
    expect(silent.filter(({ closed }) => !closed)).toHaveLength(129);
    await Promise.all(silent.filter(({ closed }) => !closed).map((socket) => closeOf(socket.end())));
    await expect.poll(() => isServed(pemOf(clientPair))).toBe(true);
  });

  test('a changed record closes its connection, and its command does not run', async () => {
    await start();
    let isTampering = false;
    const relay = net.createServer((client) => {
      const server = net.connect(port, '127.0.0.1').on('error', () => undefined);
      server.pipe(client.on('error', () => undefined));
      client.on('data', (chunk: Buffer) => {
        if (isTampering) chunk[10] ^= 1;
        server.write(chunk);
      });
    });
    await once(relay.listen(0, '127.0.0.1'), 'listening');
    const socket = openSocket({ ...pemOf(clientPair), port: (relay.address() as net.AddressInfo).port });
    socket.write('INCR n\r\n');
    await once(socket, 'data');
    isTampering = true;
    socket.write('INCR n\r\n');
    await closeOf(socket);
    relay.close();
    expect(await (await open()).command('GET', 'n')).toBe('1');
  });

  test('a handshake that takes too long is aborted', async () => {
    const settings = serverSettings();
    settings.assign(files());
    const failures: string[] = [];
    const accept = (): never => expect.unreachable();
    const failed = (_peer: string, reason: string): void => void failures.push(reason);
    const gate = new TlsGate(serverTls(settings.values), { accept, failed }, 20);
    const server = net.createServer((socket) => gate.take(socket)).listen(port, '127.0.0.1');
    const socket = net.connect(port, '127.0.0.1');
    await closeOf(socket);
    server.close();
    expect(failures).toEqual(['TLS handshake timeout']);
  });

  test('a truncated or corrupted ClientHello only closes that connection', async () => {
    const { node } = await start();
    const greeting = await greetingOfTls();
    const damage = fc.record({
      length: fc.integer({ min: 0, max: greeting.length }),
      at: fc.nat(greeting.length - 1),
      byte: fc.nat(255),
      more: fc.uint8Array({ maxLength: 300 }),
    });
    await fc.assert(
      fc.property(damage, async ({ length, at, byte, more }) => {
        const bytes = Buffer.concat([greeting.subarray(0, length), more]);
        if (at < bytes.length) bytes[at] = byte;
        const socket = net.connect(port, '127.0.0.1');
        socket.end(bytes);
        await closeOf(socket.resume());
      }),
      { numRuns: 200 },
    );
    expect(node.sessions.size).toBe(0);
    expect(await (await open()).command('PING')).toBe('PONG');
  });

  test('input that is not TLS closes the connection and is logged', async () => {
    const { node } = await start({ loglevel: 'verbose' });
    for (const bytes of [Buffer.from('*1\r\n$4\r\nPING\r\n'), Buffer.alloc(100_000, 0x16), Buffer.from([0x80, 0])]) {
      const socket = net.connect(port, '127.0.0.1');
      socket.end(bytes);
      await closeOf(socket.resume());
    }
    const lines = log.filter((line) => line.startsWith('Error accepting a client connection: '));
    expect(lines).toHaveLength(3);
    expect(lines[0]).toMatch(/wrong version number \(addr=127\.0\.0\.1:\d+\)$/);
    expect(node.sessions.size).toBe(0);
    expect(await (await open()).command('PING')).toBe('PONG');
  });
});

/** Resolves when a socket is closed, with or without an error. */
function closeOf(socket: net.Socket): Promise<void> {
  socket.on('error', () => undefined);
  return new Promise((resolve) => socket.once('close', () => resolve()));
}

/** The first bytes that a TLS client sends. */
async function greetingOfTls(): Promise<Buffer> {
  const server = net.createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const client = tls.connect((server.address() as net.AddressInfo).port, '127.0.0.1');
  client.on('error', () => undefined);
  const [socket] = (await once(server, 'connection')) as [net.Socket];
  const [greeting] = (await once(socket, 'data')) as [Buffer];
  socket.destroy();
  server.close();
  return greeting;
}
