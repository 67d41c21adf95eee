/**
 * MEMORY USAGE is close to the memory that the key really takes from the arena.
 */
import { afterEach, expect, test } from 'vitest';
import { OwnPeer, stopAll, stopLater } from './replicas';

afterEach(stopAll);

test.each(['APPEND k #', 'HSET k # #', 'SADD k #', 'ZADD k 1 #', 'RPUSH k #', 'XADD k * f #'])('%s', async (line) => {
  const peer = stopLater(await OwnPeer.start());
  const before = peer.node.memory.usedBytes();
  await Promise.all(
    Array.from({ length: 5000 }, (_, i) => peer.say(...line.replaceAll('#', `element:${10_000 + i}`).split(' '))),
  );
  const used = peer.node.memory.usedBytes() - before;
  for (const options of [[], ['SAMPLES', '0']]) {
    const ratio = Number(await peer.say('MEMORY', 'USAGE', 'k', ...options)) / used;
    expect(Math.abs(1 - ratio)).toBeLessThan(0.25);
  }
});
