/**
 * Keeps V8 from collecting garbage because the keyspace grows.
 *
 * V8 collects its whole heap whenever the buffers outside it have grown by 32 to 64 MiB, in the hope of freeing some. That
 * stops the event loop for about 5 ms (measured), and frees nothing: the keyspace returns its memory by itself. So the daemon
 * announces gigabytes at once, which costs one collection, and takes that much back for each slab that V8 then counts.
 * No memory is allocated for this, and `process.memoryUsage` does not show it.
 */
import { GIB, openAddon, type BufferPool } from '../../base';
import type { MemoryAddon } from '../../net/native/memory-addon';

const CREDIT_BYTES = 8 * GIB;

export function announceInAdvance(pool: BufferPool): void {
  const { countExternal } = openAddon<MemoryAddon>('memory');
  let leftBytes = 0;
  pool.onNewSlab = (bytes) => {
    const addedBytes = leftBytes > bytes ? 0 : CREDIT_BYTES;
    leftBytes += addedBytes - bytes;
    countExternal(addedBytes, bytes);
  };
  pool.onNewSlab(0);
}
