/**
 * Ways to use a cache, each of which would mislead a simpler estimate.
 */
import { readFileSync } from 'node:fs';
import { gunzipSync } from 'node:zlib';
import type { CacheRun, Workload } from './cache-run';

type Step = (run: CacheRun, id: number, i: number) => void;

/** From 30 bytes to 4 KB, about 800 on average. */
export const mixedBytes = (id: number): number => Math.floor(30 * 2 ** ((Math.imul(id, 0x9e3779b1) >>> 24) / 36));

export const STEPS = {
  'equal values': (run, id) => run.fetch(id),
  'values of many sizes': (run, id) => run.fetch(id, mixedBytes(id)),
  expiry: (run, id) => run.fetch(id, 200, 10_000),
  deletions: (run, id, i) => (i % 4 === 0 ? run.delete(id) : run.fetch(id)),
  'keys that never exist': (run, id) => (id % 3 === 0 ? void run.get(id) : run.fetch(id)),
  'a few very hot keys': (run, id, i) => run.fetch(i % 2 === 0 ? -1 - (i % 3) : id),
  'clients that store nothing after a miss': (run, id, i) => (i % 3 === 0 ? run.set(id) : void run.get(id)),
} satisfies Record<string, Step>;

/** Takes six steps for each of so many keys, of which the lower ones are more popular, in 40 seconds. */
export function skewed(keys: number, step: Step): Workload {
  return (run) => {
    run.readsPerTick = Math.ceil((6 * keys) / 400);
    for (let i = 0; i < 6 * keys; i++) step(run, Math.floor(keys * run.random.fraction() ** 2), i);
  };
}

/** Plays a file of 32-bit keys in less than a minute, so that no read fades out. */
export function trace(path: string, step: Step, seconds = 50): Workload {
  const bytes = gunzipSync(readFileSync(path));
  return (run) => {
    run.readsPerTick = Math.ceil(bytes.length / 4 / (10 * seconds));
    for (let i = 0; i < bytes.length / 4; i++) step(run, bytes.readInt32BE(4 * i), i);
  };
}
