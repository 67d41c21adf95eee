/**
 * The queue of a mirror returns each name or reports it as dropped, whatever its disk does.
 */
import { readdirSync, writeFileSync } from 'node:fs';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { realFiles } from '../../../src/base';
import { keyNameOf } from '../../../src/nodes/mirror/key-name';
import { KeyQueue } from '../../../src/nodes/mirror/key-queue';
import { makeFolder } from '../../harness/folder';

const folder = makeFolder();

function makeQueue(directory = folder, diskBytesMax = Infinity) {
  const drops: string[] = [];
  const queue = new KeyQueue({
    files: realFiles,
    directory,
    memoryBytesMax: 1000,
    diskBytesMax,
    dropped: (count, reason) => drops.push(...Array.from({ length: count }, () => reason)),
  });
  return { drops, queue };
}

test('each name is returned after its last change, and the oldest time is never too late', async () => {
  await fc.assert(
    fc.property(fc.array(fc.option(fc.uint8Array({ maxLength: 2 }), { freq: 8 }), { size: 'medium' }), (steps) => {
      const { drops, queue } = makeQueue();
      const pending = new Map<string, number>();
      const take = () => queue.take(3).forEach(([name]) => pending.delete(name));
      for (const [ms, name] of steps.map((key) => key && keyNameOf(0, key)).entries()) {
        if (name === null) take();
        else queue.add(name, ms);
        if (name !== null && !pending.has(name)) pending.set(name, ms);
        expect(queue.oldestMs).toBeLessThanOrEqual(Math.min(...pending.values()));
      }
      while (queue.length > 0) take();
      expect([pending.size, queue.spooledBytes, drops, readdirSync(folder)]).toEqual([0, 0, [], []]);
    }),
  );
});

test('long names are queued once, and are no keys of a plain Map, which would hash only their length', () => {
  const limits = { memoryBytesMax: Infinity, diskBytesMax: 0 };
  const queue = new KeyQueue({ files: realFiles, directory: folder, ...limits, dropped: () => {} });
  const names = ['a', 'b', 'a'].map((end) => `0 ${'x'.repeat(17_000)}${end}`);
  for (const name of names) queue.add(name, 0);
  expect(Map.prototype.has.call(queue['tail'], names[0])).toBe(false);
  expect(queue.take(3).map(([name]) => name)).toEqual(names.slice(0, 2));
});

test.each([
  ['is damaged', folder, Infinity],
  ['cannot', `${folder}/missing`, Infinity],
  ['mirror-spool-bytes', folder, 0],
])('lost names are counted: %s', (reason, directory, diskBytesMax) => {
  const { drops, queue } = makeQueue(directory, diskBytesMax);
  for (let i = 0; i < 50; i++) queue.add(`0 ${i}`, i);
  for (const name of readdirSync(folder).slice(0, 1)) writeFileSync(`${folder}/${name}`, '["0 9"', { flag: 'r+' });
  let taken = 0;
  while (queue.length > 0) taken += queue.take(4).length;
  expect([taken + drops.length, drops[0]]).toEqual([50, expect.stringContaining(reason)]);
});
