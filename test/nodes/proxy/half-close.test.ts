/**
 * A client that closes only its sending side still gets its replies, as from Redis.
 */
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { connect, type Socket } from 'node:net';
import { connect as connectTls } from 'node:tls';
import { describe, expect, onTestFinished, test } from 'vitest';
import { startGateway, type Middleware } from 'slotcache';
import { startServer } from 'slotcache/testing';
import { nextTurn, pause, realTimers } from '../../../src/base';
import { LATE_MS } from '../../../src/nodes/proxy/clients/presence';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { watchInvariants } from '../../invariants';
import { Authority, hasOpenssl } from '../../net/authority';
import { SteppedTime } from '../../sim/stepped-time';

const slow: Middleware = (_, next) => nextTurn(realTimers).then(() => next());

/** Returns all that arrives until the proxy ends the connection. */
async function repliesTo(socket: Socket, commands: string): Promise<string> {
  let text = '';
  socket.on('data', (bytes) => (text += bytes.toString())).end(commands);
  await once(socket, 'close');
  return text;
}

test('a write that slow middleware has kept does not run, but a read does', async () => {
  const server = await startServer();
  const time = new SteppedTime();
  let kept = 0;
  const verySlow: Middleware = (_, next) => (kept++, pause(time.timers, LATE_MS + 50).then(() => next()));
  const port = freePort();
  const gateway = await startGateway({ servers: [server.url], use: [verySlow], settings: { port } }, time.world);
  onTestFinished(() => time.passDuring(gateway.stop()).then(() => server.stop()));
  watchInvariants(gateway.node);
  const replies = ['SET k old\r\n', 'GET other\r\n'].map((text) => repliesTo(connect(port, '127.0.0.1'), text));
  await until(() => kept === 2 && gateway.node.sessions.values().every(({ presence }) => presence.hasInputEnded));
  await time.pass(LATE_MS + 50);
  expect(await Promise.all(replies)).toEqual(['', '$-1\r\n']);
  expect(server.command('GET', 'k')).toBeNull();
});

const CASES = [false, true].flatMap((isTls) => [[], [slow]].map((use) => ({ isTls, use })));

describe.each(CASES)('TLS $isTls, middleware $use.length', ({ isTls, use }) => {
  test.skipIf(isTls && !hasOpenssl)('gets each reply, and takes no element that comes later', async () => {
    const server = await startServer();
    const [port, tlsPort] = [freePort(), freePort()];
    const authority = isTls ? new Authority(makeFolder(), 'authority') : null;
    const issued = authority?.issue('gateway', '', 2, 'subjectAltName=DNS:localhost');
    const tls = issued && { 'tls-cert-file': issued.cert, 'tls-key-file': issued.key, 'tls-port': tlsPort };
    const gateway = await startGateway({
      servers: [server.url],
      use,
      settings: { ...tls, port, 'tls-auth-clients': 'no' },
    });
    onTestFinished(() => gateway.stop().then(() => server.stop()));
    watchInvariants(gateway.node);
    const open = (): Socket =>
      authority === null
        ? connect(port, '127.0.0.1')
        : connectTls({ port: tlsPort, host: '127.0.0.1', servername: 'localhost', ca: readFileSync(authority.cert) });

    const counted = Array.from({ length: 200 }, (_, i) => `:${i + 1}\r\n`).join('');
    const commands = `${'INCR n\r\n'.repeat(200)}WATCH n\r\nGET n\r\nGET incompl`;
    expect(await repliesTo(open(), commands)).toBe(`${counted}+OK\r\n$3\r\n200\r\n`);
    expect(await repliesTo(open(), 'INCR n\r\nBLPOP list 0\r\nINCR n\r\n')).toBe(':201\r\n');
    await expect.poll(() => gateway.node.sessions.size).toBe(0);
    server.command('RPUSH', 'list', 'a');
    await expect.poll(() => server.command('LLEN', 'list')).toBe(1);
    expect(server.command('GET', 'n')).toBe('201');
  });
});
