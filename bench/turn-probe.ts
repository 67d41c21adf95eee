/**
 * The bench `turns` loads this file into a server, to record the CPU time of the main thread in each iteration of the
 * event loop. At SIGUSR2 it prints their distribution since the last signal, and begins again.
 */
import fs, { openSync, readSync, writeSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { isMainThread } from 'node:worker_threads';

const TURNS_MAX = 4_000_000;

function recordTurns(): void {
  const file = openSync('/proc/thread-self/schedstat', 'r');
  const line = Buffer.alloc(64);
  const turnsMs = new Float32Array(TURNS_MAX);
  let count = 0;
  let lastMs = 0;
  const cpuMs = (): number => {
    // The file lags by up to a tick of the scheduler, unless this call has just updated the time of the thread.
    process.cpuUsage();
    return Number.parseInt(line.toString('latin1', 0, readSync(file, line, 0, line.length, 0)), 10) / 1e6;
  };
  // An immediate without a reference runs once in each iteration, and lets the loop sleep.
  const afterTurn = (): void => {
    const nowMs = cpuMs();
    if (count < TURNS_MAX) turnsMs[count++] = nowMs - lastMs;
    lastMs = nowMs;
    setImmediate(afterTurn).unref();
  };
  const beginAgain = (): void => {
    count = 0;
    lastMs = cpuMs();
  };
  afterTurn();
  atLoad(beginAgain);
  process.on('SIGUSR2', () => {
    const sorted = turnsMs.subarray(0, count).sort();
    const quantiles = [0.5, 0.99, 0.999, 1].map((share) => sorted[Math.ceil(share * count) - 1]);
    writeSync(1, `turns: ${count} ${quantiles.join(' ')}\n`);
    beginAgain();
  });
}

/** The turns before a server opens its snapshot only load code. */
function atLoad(act: () => void): void {
  const open = fs.openSync;
  fs.openSync = (path, flags, mode) => {
    if (flags === fs.constants.O_RDONLY && String(path).endsWith('dump.rdb')) act();
    return open(path, flags, mode);
  };
  syncBuiltinESMExports();
}

if (isMainThread) recordTurns();
