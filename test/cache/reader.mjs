/**
 * A reader of copies.test.ts. It reads a key without a pause, and for milliseconds without a turn of its event loop. The writer
 * puts each number into a file after its write has resolved, so a read that begins later must not get a smaller one.
 * The reader tells when it has served a value from its copy, and when it has read after a write.
 */
import { subscribe } from 'node:diagnostics_channel';
import { openSync, readSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { openCache } from 'slotcache/cache';

const [options, file] = process.argv.slice(2);
const cache = await openCache(JSON.parse(options));
const [descriptor, bytes] = [openSync(file), Buffer.alloc(1)];
const counts = { old: 0, copied: 0, resolved: 0 };
let isNear = false;
subscribe('slotcache:hit', (hit) => (isNear = hit.isNear));

console.log('ready');
while (bytes[0] !== 255) {
  for (const endMs = performance.now() + 2; performance.now() < endMs;) {
    readSync(descriptor, bytes, 0, 1, 0);
    const resolved = bytes[0];
    const value = await cache.get('k');
    if (value < resolved && resolved !== 255) counts.old++;
    if (isNear && value > counts.copied) console.log(`has a copy of ${(counts.copied = value)}`);
    if (resolved > counts.resolved) console.log(`has read after ${(counts.resolved = resolved)}`);
  }
  await nextTurn();
}
console.log(JSON.stringify({ old: counts.old, isNear: (await cache.stats()).nearHits > 0 }));
