/**
 * A cache-server with thousands of clients, and with extreme numbers as arguments.
 */
import { once } from 'node:events';
import { afterEach, beforeAll, expect, test } from 'vitest';
import { freePort } from '../harness/ports';
import { TextClient } from '../net/text-client';
import { build, connectTo, endAll, startServer } from '../harness/daemon';

const MIB = 1024 * 1024;

beforeAll(build);
afterEach(endAll);

async function start(...args: string[]) {
  const port = freePort();
  await startServer(port, '--maxclients', '11000', ...args);
  const admin = await connectTo(port);
  await admin.command('AUTH', 'default', 'secret');
  const count = async (field: string) =>
    Number(new RegExp(`\\b${field}:(\\d+)`).exec(String(await admin.command('INFO')))![1]);
  async function crowd(size: number, commands: string): Promise<TextClient[]> {
    const clients: TextClient[] = [];
    while (clients.length < size) {
      const client = new TextClient(port);
      client.send(commands);
      await once(client.socket, 'data');
      clients.push(client);
    }
    return clients;
  }
  return { admin, count, crowd };
}

test('1,000 clients that never authenticate cannot take much memory', async () => {
  const { count, crowd } = await start('--requirepass', 'secret');
  const clients = await crowd(1000, 'PING');
  for (const { socket } of clients) socket.pause().write(`*3\r\n$3\r\nSET\r\n$16000\r\n${'x'.repeat(15_000)}`);
  const [flooder] = await crowd(1, 'PING');
  flooder.socket.pause().write('a\n'.repeat(8 * MIB));
  await expect.poll(() => count('client_output_buffer_limit_disconnections')).toBe(1);
  expect(await count('used_memory_rss')).toBeLessThan(200 * MIB);
  for (const { socket } of [...clients, flooder]) socket.destroy();
});

test('of 10,000 subscribers only the slow one is closed', async () => {
  const { admin, count, crowd } = await start();
  const [slow, ...others] = await crowd(10_000, 'SUBSCRIBE news');
  await slow.ask('SUBSCRIBE large', ':2');
  slow.socket.pause();
  let rounds = 0;
  while ((await admin.command('PUBLISH', 'large', 'x'.repeat(4 * MIB))) === 1)
    await admin.command('PUBLISH', 'news', ++rounds);
  expect(await admin.command('PUBLISH', 'news', 'last')).toBe(9999);
  for (const client of others) expect((await client.until('last')).match(/message/g)).toHaveLength(rounds + 1);
  expect(await count('used_memory_rss')).toBeLessThan(500 * MIB);
  slow.socket.destroy();
});

test('extreme numbers get a reply or an error', async () => {
  const { admin } = await start();
  const lines = `ACL GENPASS #; ACL LOG #; SLOWLOG GET #; MEMORY USAGE k SAMPLES #; CLIENT UNBLOCK #; CLIENT KILL ID #;
    CLIENT KILL MAXAGE #; CLIENT LIST ID #; CLIENT TRACKING ON REDIRECT #; CLIENT PAUSE # WRITE; CONFIG SET acllog-max-len #;
    CONFIG SET slowlog-max-len #; CONFIG SET slowlog-log-slower-than #; CONFIG SET latency-monitor-threshold #;
    CONFIG SET tracking-table-max-keys #; CONFIG SET maxmemory-clients #; CONFIG SET latency-tracking-info-percentiles #`;
  const edges = [0n, 31n, 32n, 53n, 63n, 64n].flatMap((bits) => [
    2n ** bits - 1n,
    2n ** bits,
    -(2n ** bits),
    -(2n ** bits) - 1n,
  ]);
  for (const line of lines.split(/;\s+/)) {
    for (const number of [...edges.map(String), '', 'nan', 'inf', '1e400', '0.5']) {
      await admin
        .command(...line.replace('#', number).split(' '))
        .catch((error: Error) => expect(error.message).toMatch(/^ERR /));
      await admin.command('CLIENT', 'UNPAUSE');
      expect(await admin.command('GET', 'k')).toBeNull();
    }
  }
});
