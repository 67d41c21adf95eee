/**
 * The ioredis client of the guide to production, at a mock that is both its Sentinel and its master, and that chooses
 * the moment of a switch.
 */
import { once } from 'node:events';
import { createServer, type AddressInfo, type Socket } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { COMMAND, CommandParser, defaultProtocolLimits } from '../../src/resp';
import { blocksOf, textOf } from '../package/installed/pages';

const PROGRAM = blocksOf(textOf('docs/guides/production.md'), 'js').find((block) =>
  block.includes('failoverDetector'),
)!;
const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;
const CHANNEL = '$14\r\n+switch-master\r\n';

async function start() {
  const mock = { subscribers: [] as Socket[], switchesAtNextQuestion: false };
  const answer = async (socket: Socket, command: string): Promise<string> => {
    if (/hello/i.test(command)) return "-ERR unknown command 'HELLO'\r\n";
    if (/subscribe/i.test(command)) return (mock.subscribers.push(socket), `*3\r\n$9\r\nsubscribe\r\n${CHANNEL}:1\r\n`);
    if (!command.includes('get-master-addr-by-name')) return '+OK\r\n';
    if (mock.switchesAtNextQuestion) {
      mock.switchesAtNextQuestion = false;
      // The subscription is closed by the client as soon as it has the message.
      const [subscriber] = mock.subscribers;
      subscriber.write(`*3\r\n$7\r\nmessage\r\n${CHANNEL}$1\r\nm\r\n`);
      await once(subscriber, 'close');
    }
    return `*2\r\n+127.0.0.1\r\n+${port}\r\n`;
  };
  const server = createServer((socket) => {
    const parser = new CommandParser(defaultProtocolLimits());
    let turn: Promise<unknown> = Promise.resolve();
    socket.on('error', () => undefined);
    socket.on('data', (bytes) => {
      parser.feed(bytes, 0, bytes.length);
      while (parser.next() === COMMAND) {
        const command = String(Buffer.from(parser.buffer.subarray(parser.commandStart, parser.commandEnd)));
        turn = turn.then(async () => socket.write(await answer(socket, command)));
      }
    });
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  const { port } = server.address() as AddressInfo;
  const env = { CACHE_SENTINELS: `127.0.0.1:${port}`, CACHE_MASTER_NAME: 'm', CACHE_PASSWORD: 'secret' };
  const run = new AsyncFunction('Redis', 'process', 'console', `${PROGRAM.replace(/^import .*/, '')}\nreturn cache;`);
  const cache: Redis = await run(Redis, { env }, { warn: () => undefined });
  onTestFinished(() => void (cache.disconnect(), server.close()));
  await expect.poll(() => mock.subscribers.length).toBe(1);
  return { cache, mock };
}

test('the client survives a switch that is announced while it asks for the master', async () => {
  const { cache, mock } = await start();
  mock.switchesAtNextQuestion = true;
  cache.stream.destroy();
  await expect.poll(() => mock.subscribers.length, { timeout: 4000 }).toBe(2);
  expect(await cache.ping()).toBe('OK');
});

test('the client stays closed if the application closes it while it asks for the master', async () => {
  const { cache } = await start();
  cache.stream.destroy();
  await new Promise((resolve) => cache.once('connecting', resolve));
  cache.disconnect();
  await sleep(300);
  expect(cache.status).toBe('end');
});
