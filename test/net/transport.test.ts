/**
 * Both transports keep the contract, and behave alike in a process of their own: at its end, in workers, after an
 * exception, and without descriptors.
 */
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import tls from 'node:tls';
import { promisify } from 'node:util';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { currentTransport, useTransport } from '../../src/net';
import { build, connectTo, Daemon, endAll, ROOT, startServer } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { freePort } from '../harness/ports';
import { Authority, hasOpenssl } from './authority';
import { CONTRACT } from './contract';
import { HAS_ADDON } from './transports';

beforeAll(build);
afterEach(endAll);

describe.for(['node', 'native'] as const)('transport %s', (transport) => {
  const it = test.runIf(transport === 'node' || HAS_ADDON);
  const before = currentTransport();
  beforeAll(() => void useTransport(HAS_ADDON ? transport : 'node'));
  afterAll(() => void useTransport(before));

  /** Runs a CommonJS program that has `serve(handler)` and `twoPeers(address)`, and returns what it prints. */
  async function run(program: string, openFilesMax = 1024): Promise<string> {
    const start = `
      const net = require('node:net');
      const { listen, useTransport } = require('slotcache/net');
      useTransport('${transport}');
      let accepted = 0;
      const serve = (received) =>
        listen({ host: '127.0.0.1', port: 0 }, {}, (it) => {
          accepted++;
          return { received: (b, at) => received(it, b[at]), closed() {} };
        });
      const twoPeers = async (address) => {
        const peers = [net.connect(address), net.connect(address)];
        while (accepted < 2 || peers.some((peer) => peer.connecting)) await new Promise(setImmediate);
        return peers;
      };`;
    const script = `const START = ${JSON.stringify(start)}; ${start}; (async () => { ${program} })();`;
    const args = ['-c', 'ulimit -n "$0" && exec "$@"', String(openFilesMax), process.execPath, '-e', script];
    return (await promisify(execFile)('sh', args, { cwd: ROOT, timeout: 30_000 })).stdout;
  }

  for (const [name, check] of CONTRACT) it(name, check);

  it('keeps the process alive while it listens, and no longer', async () => {
    const program = `
      const listener = await serve(() => {});
      setTimeout(() => listener.close().then(() => console.log('closed')), 100).unref();`;
    expect(await run(program)).toBe('closed\n');
  });

  it('makes the error of a handler an uncaught exception, and serves the other sockets', async () => {
    const program = `
      process.on('uncaughtException', (error) => console.log(error.message));
      const { address } = await serve((connection, byte) => {
        if (byte === 33) throw new Error('thrown');
        connection.write(Buffer.from('served'));
      });
      const { once } = require('node:events');
      const peers = await twoPeers(address);
      peers.forEach((peer, i) => peer.write('!?'[i]));
      const [[bytes]] = await Promise.all([once(peers[1], 'data'), once(process, 'uncaughtException')]);
      process.exit(console.log(String(bytes)));`;
    expect(await run(program)).toBe('thrown\nserved\n');
  });

  it('runs no other handler if such an error ends the process', async () => {
    const program = `
      const { address } = await serve(() => {
        require('node:fs').writeSync(1, 'called ');
        throw new Error('thrown');
      });
      for (const peer of await twoPeers(address)) peer.write('x');`;
    await expect(run(program)).rejects.toMatchObject({ code: 1, stdout: 'called ' });
  });

  it('needs little memory for many short writes that wait', async () => {
    const program = `
      const { address } = await serve((connection) => {
        connection.write(Buffer.alloc(24_000_000));
        const out = new (require('slotcache/base').Output)();
        const before = process.memoryUsage().arrayBuffers;
        for (let i = 0; i < 10_000; i++) {
          out.byte(i);
          out.flush(connection);
        }
        process.exit(console.log(process.memoryUsage().arrayBuffers - before < 10_000_000));
      });
      net.connect(address).write('x');`;
    expect(await run(program)).toBe('true\n');
  });

  it('closes the sockets of a worker that is terminated in a handler', async () => {
    const program = `
      const { once } = require('node:events');
      const inWorker = START + \`
        const { parentPort } = require('node:worker_threads');
        serve(() => { parentPort.postMessage('busy'); for (;;); }).then(({ address }) => parentPort.postMessage(address));\`;
      const worker = new (require('node:worker_threads').Worker)(inWorker, { eval: true });
      const [address] = await once(worker, 'message');
      const peer = net.connect(address, () => peer.write('x')).resume();
      await once(worker, 'message');
      await Promise.all([worker.terminate(), once(peer, 'close')]);
      await (await listen(address, {}, () => null)).close();
      console.log('free');`;
    expect(await run(program)).toBe('free\n');
  });

  it('does not spin without descriptors, and accepts again when there are some', async () => {
    const program = `
      const fs = require('node:fs');
      const { setTimeout: sleep } = require('node:timers/promises');
      const { address } = await serve((connection) => connection.write(Buffer.from('served')));
      const files = [];
      try { for (;;) files.push(fs.openSync(process.execPath)); } catch { fs.closeSync(files.pop()); }
      net.connect(address).on('error', () => {});
      const before = performance.eventLoopUtilization();
      await sleep(500);
      console.log(performance.eventLoopUtilization(before).utilization < 0.5);
      files.forEach((fd) => fs.closeSync(fd));
      const peer = net.connect(address, () => peer.write('x'));
      peer.on('data', (bytes) => process.exit(console.log(String(bytes))));`;
    expect(await run(program, 64)).toBe('true\nserved\n');
  });

  it('is named by INFO of a daemon', async () => {
    const port = freePort();
    await startServer(port, '--transport', transport);
    const client = await connectTo(port);
    expect(String(await client.command('INFO', 'server'))).toContain(`\r\ntransport:${transport}\r\n`);
    await client.close();
  });
});

test.runIf(HAS_ADDON)('a daemon uses the addon by default', async () => {
  const port = freePort();
  await startServer(port);
  const client = await connectTo(port);
  expect(String(await client.command('INFO', 'server'))).toContain('transport:native');
  await client.close();
});

/** A copy of the package in which this addon is damaged. */
function copyWithDamaged(addon: string): string {
  const copy = makeFolder();
  for (const name of ['dist', 'native', 'package.json'])
    cpSync(join(ROOT, name), join(copy, name), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(copy, 'node_modules'));
  writeFileSync(join(copy, 'native', `${addon}-linux-${process.arch}.node`), 'damaged');
  return copy;
}

test.runIf(HAS_ADDON && hasOpenssl)('with a damaged TLS addon, a daemon says so once and uses node:tls', async () => {
  const copy = copyWithDamaged('tls');
  const { cert, key } = new Authority(copy, 'authority').issue('server');
  const port = freePort();
  const args = ['--port', '0', '--tls-port', String(port), '--tls-auth-clients', 'no'];
  const daemon = new Daemon(join(copy, 'dist/bin/cache-server.js'), [
    ...args,
    '--tls-cert-file',
    cert,
    '--tls-key-file',
    key,
  ]);
  await daemon.says(/Ready to accept/);
  for (let i = 0; i < 2; i++) {
    const socket = tls.connect({ host: '127.0.0.1', port, rejectUnauthorized: false });
    socket.write('INFO server\r\n');
    expect(String(await once(socket, 'data'))).toContain('transport:native');
    socket.destroy();
  }
  expect(daemon.stdout.match(/.*transport.*/g)).toEqual([
    expect.stringMatching(/cannot handle TLS: .+; using node:tls$/),
  ]);
});

test('with a damaged addon, auto says so in one line and uses node:net; native refuses to start', async () => {
  const copy = copyWithDamaged('sockets');
  const port = freePort();
  const start = (transport: string): Daemon =>
    new Daemon(join(copy, 'dist/bin/cache-server.js'), ['--port', String(port), '--transport', transport]);

  const refusing = start('native');
  expect((await refusing.ended).code).toBe(1);
  expect(refusing.stdout).toMatch(/# The native transport cannot be loaded: .+\n$/);

  const daemon = start('auto');
  await daemon.says(/Ready to accept/);
  expect(daemon.stdout.match(/.*transport.*/g)).toEqual([
    expect.stringMatching(/cannot be loaded: .+; using node:net$/),
  ]);
  const client = await connectTo(port);
  expect(String(await client.command('INFO', 'server'))).toContain('transport:node');
  await client.close();
});

test('an unknown transport is refused', () => {
  expect(() => useTransport('epoll' as 'auto')).toThrow("The transport must be auto, native or node, not 'epoll'");
});
