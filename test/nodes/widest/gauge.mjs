/**
 * Is loaded into a daemon with `--import gauge.mjs?port=N`, and tells each connection to that port two sums since the
 * last one: the CPU time of the main thread, and the bytes that have reached the old generation or are large objects.
 * The figures of INFO would not do: they include the threads of the compiler, and forget what has been collected.
 */
import { existsSync, readFileSync } from 'node:fs';
import { createServer } from 'node:net';
import { GCProfiler, getHeapSpaceStatistics, setFlagsFromString } from 'node:v8';
import { isMainThread } from 'node:worker_threads';

const LASTING_SPACES = ['old_space', 'large_object_space', 'new_large_object_space'];
const SCHEDULER_FILE = '/proc/self/schedstat';
const profiler = new GCProfiler();
let start;

function lastingBytes(spaces) {
  return spaces
    .filter((space) => LASTING_SPACES.includes(space.spaceName ?? space.space_name))
    .reduce((sum, space) => sum + (space.spaceUsedSize ?? space.space_used_size), 0);
}

function cpuMs() {
  if (existsSync(SCHEDULER_FILE)) return parseInt(readFileSync(SCHEDULER_FILE, 'latin1'), 10) / 1e6;
  const { user, system } = process.cpuUsage();
  return (user + system) / 1000;
}

function begin() {
  profiler.start();
  start = { heapBytes: lastingBytes(getHeapSpaceStatistics()), cpuMs: cpuMs() };
}

/** Reading the profile costs time and heap, so it lies between two periods. */
function endPeriod() {
  const cost = { cpuMs: cpuMs() - start.cpuMs, heapBytes: lastingBytes(getHeapSpaceStatistics()) - start.heapBytes };
  for (const { beforeGC, afterGC } of profiler.stop().statistics)
    cost.heapBytes += Math.max(
      0,
      lastingBytes(beforeGC.heapSpaceStatistics) - lastingBytes(afterGC.heapSpaceStatistics),
    );
  begin();
  return cost;
}

if (isMainThread) {
  // On a busy machine, each of the many small collections would wait for other threads.
  setFlagsFromString('--no-parallel-scavenge');
  begin();
  createServer((socket) => socket.resume().end(JSON.stringify(endPeriod())))
    .listen(Number(new URL(import.meta.url).searchParams.get('port')), '127.0.0.1')
    .unref();
}
