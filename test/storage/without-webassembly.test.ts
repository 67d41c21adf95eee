/**
 * Commands that use kernels give the same replies where WebAssembly is missing (`--jitless`) or gets no memory
 * (`ulimit -v`).
 */
import { afterEach, expect, test, vi } from 'vitest';

afterEach(() => {
  vi.unstubAllGlobals();
});

const words = (count: number, step: number) => Array.from({ length: count }, (_, i) => `member:${i * step}`);

const COMMANDS = [
  ['SET', 'a', words(4000, 7).join()],
  ['SET', 'b', words(3000, 11).join()],
  ['SET', 'c', words(100, 13).join()],
  ['BITCOUNT', 'a'],
  ['BITOP', 'NOT', 'result', 'a'],
  ['DUMP', 'result'],
  ...['AND', 'OR', 'XOR', 'DIFF', 'DIFF1', 'ANDOR', 'ONE'].flatMap((name) => [
    ['BITOP', name, 'result', 'a', 'b', 'c'],
    ['GET', 'result'],
  ]),
  ['PFADD', 'first', ...words(5000, 1)],
  ['PFADD', 'second', ...words(5000, 3)],
  ['PFCOUNT', 'first'],
  ['PFCOUNT', 'first', 'second'],
  ['PFMERGE', 'union', 'first', 'second'],
  ['GET', 'union'],
  ['SADD', 'even', ...words(100, 2)],
  ['SADD', 'thirds', ...words(100, 3)],
  ['SINTER', 'even', 'thirds'],
  ['HSET', 'hash', ...words(40, 1)],
];

/** Runs the commands in a new copy of the modules. */
async function play(): Promise<{ replies: string; hasKernels: boolean }> {
  vi.resetModules();
  const { realWorld, silentLog } = await import('../../src/base');
  const { DataNode, serverSettings } = await import('../../src/nodes/server');
  const { Client } = await import('../../src/net');
  const { hasKernels } = await import('../../src/storage/memory/wasm/workspace');
  const settings = serverSettings();
  settings.assign({ save: '' });
  const node = new DataNode(realWorld({ log: silentLog }), settings);
  const address = await node.listen({ host: '127.0.0.1', port: 0 });
  const client = await Client.connect(address, node.world.timers, {}, { binary: true });
  const replies = await Promise.all(COMMANDS.map((command) => client.command(...command)));
  const payload = (await client.command('DUMP', 'hash')) as Buffer;
  await client.command('RESTORE', 'copy', 0, payload);
  replies.push(payload, await client.command('HGETALL', 'copy'));
  await client.close();
  await node.stop();
  return { replies: JSON.stringify(replies), hasKernels: hasKernels() };
}

test('the replies are the same', async () => {
  const { replies, hasKernels } = await play();
  expect(hasKernels).toBe(true);
  vi.stubGlobal('WebAssembly', undefined);
  expect(await play()).toEqual({ replies, hasKernels: false });
});
