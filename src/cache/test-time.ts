/**
 * Lets a private server follow the fake timers of a test, although it is another process.
 *
 * The test writes its time into a file in the server's folder, and the server and the test's child processes read it there. Fake
 * timers give no notice when they jump. So the file is renewed whenever the test writes to a socket, and also at short intervals.
 */
import { subscribe } from 'node:diagnostics_channel';
import { closeSync, constants, openSync, readSync, writeSync } from 'node:fs';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { runInThisContext } from 'node:vm';
import { fakedWallMs, realClock, realTimers } from '../base';

const FILE = 'time';
const OPEN = constants.O_RDWR | constants.O_CREAT;
const RENEW_MS = 10;
/** It stands in the file while the time is real, as an empty file does. */
const REAL = 0;
const CLOCKS_DIFFER_MS = 5;

/** It is global, because a test may load the package both with `import` and with `require`. */
const told = ((globalThis as Record<symbol, { folders: Set<string>; ms: number } | undefined>)[
  Symbol.for('slotcache.toldTime')
] ??= {
  folders: new Set(),
  ms: REAL,
});
const { folders } = told;

/** Tells the server in this folder the time of this thread from now on. Must be called again if the folder is made anew. */
export function tellTime(folder: string): void {
  renewAtWrites();
  folders.add(folder);
  renewTime();
  write(folder);
}

/** Returns a function that gives the time which the test has told. */
export function toldTimeIn(folder: string): () => number {
  const descriptor = openSync(join(folder, FILE), OPEN);
  const time = new Float64Array(1);
  return () =>
    readSync(descriptor, time, 0, time.byteLength, 0) > 0 && time[0] !== REAL ? time[0] : realClock.wallMs();
}

/** Jest runs many files in one thread. Each takes the place of the last, whose memory would otherwise never be freed. */
function renewAtWrites(): void {
  const globals = runInThisContext('globalThis') as Record<symbol, { renew: () => void } | undefined>;
  const name = Symbol.for('slotcache.testTime');
  if (globals[name] === undefined) {
    const current = (globals[name] = { renew: renewTime });
    realTimers.every(RENEW_MS, () => current.renew());
    subscribe('net.client.socket', (message) => {
      const { socket } = message as { socket: Socket };
      // The method `connect` puts the usual `write` back.
      socket.prependOnceListener('connect', () => {
        const send = socket.write.bind(socket) as (...given: unknown[]) => boolean;
        socket.write = (...given: unknown[]) => (current.renew(), send(...given));
      });
    });
  }
  globals[name].renew = renewTime;
}

/** Must be called before a write that does not go through a socket of node:net. */
export function renewTime(): void {
  if (folders.size === 0) return;
  const nowMs = fakedWallMs();
  // A faked clock that has just been stopped still shows the real time.
  const isFaked = Math.abs(nowMs - realClock.wallMs()) > CLOCKS_DIFFER_MS || 'clock' in (globalThis.Date ?? {});
  const toldMs = isFaked ? nowMs || Number.MIN_VALUE : REAL;
  if (toldMs === told.ms) return;
  told.ms = toldMs;
  for (const folder of folders) write(folder);
}

function write(folder: string): void {
  try {
    const descriptor = openSync(join(folder, FILE), OPEN);
    writeSync(descriptor, Float64Array.of(told.ms));
    closeSync(descriptor);
  } catch {
    // The server has ended, and has removed its folder.
    if (folders.size > 1) folders.delete(folder);
  }
}
