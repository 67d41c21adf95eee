/**
 * The drill `admin`: cache-admin loses its directory, under a writer, and is recovered as docs/guides/platform/recovery.md says.
 *
 * It measures the time from the kill until the cluster is managed again. The cluster must have the same spec, URLs and
 * processes, the writer must see no error and lose no key, and the new admin must be able to scale the cluster.
 */
import { mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { isDeepStrictEqual } from 'node:util';
import { Redis } from 'ioredis';
import {
  copyState,
  DESTINATION_ARGS,
  fingerprintOf,
  loseAdmin,
  rejoin,
  setUp,
  untilManaged,
} from '../platform/daemons/admin-loss';
import { Testbed } from '../platform/daemons/testbed';
import { milliseconds, quantile, type Report } from '../harness/report';

/** Each prepares the loss, and returns the function that plays it with its recovery. */
export const RECOVERIES: Readonly<Record<string, (testbed: Testbed) => Promise<() => Promise<void>>>> = {
  async adopt(testbed) {
    const hosts = await testbed.call('GET /hosts');
    return async () => {
      await setUp(testbed, await loseAdmin(testbed));
      await Promise.all(hosts.map((host) => rejoin(testbed, host)));
      await testbed.cachectl('clusters adopt shop --yes');
    };
  },
  async restore(testbed) {
    const id = (await testbed.cachectl('state save')).trim();
    await outdate(testbed);
    return async () => {
      await setUp(testbed, await loseAdmin(testbed));
      await testbed.cachectl(`state restore ${id}`);
    };
  },
  async 'old-copy'(testbed) {
    const revert = copyState(testbed);
    await outdate(testbed);
    return async () => {
      await revert();
      testbed.launch('admin');
    };
  },
};

/** @param first the programs that deploy the cluster, which may be older than those that adopt it */
export async function drillAdmin(first: string, programs: string, recovery: string, rounds: number): Promise<Report> {
  const adminArgs = recovery === 'restore' ? DESTINATION_ARGS : [];
  const testbed = new Testbed({ programs, adminArgs });
  try {
    mkdirSync(join(testbed.directory, 'destination'));
    Object.assign(testbed.options, { programs: first });
    await testbed.start();
    await testbed.cachectl('clusters create shop --groups 1 --maxmemory 64mb --yes');
    await testbed.cachectl('--cluster shop settings set down-after-ms 5000');
    Object.assign(testbed.options, { programs });
    return await underWriter(testbed, () => play(testbed, recovery, rounds));
  } finally {
    await testbed.stop();
  }
}

async function play(testbed: Testbed, recovery: string, rounds: number): Promise<Report> {
  const timesMs: number[] = [];
  const failures: string[] = [];
  for (let round = 1; round <= rounds; round++) {
    const loseAndRecover = await RECOVERIES[recovery](testbed);
    const before = await fingerprintOf(testbed, 'shop');
    const sinceMs = performance.now();
    await loseAndRecover();
    await untilManaged(testbed, 'shop');
    timesMs.push(performance.now() - sinceMs);
    const after = await fingerprintOf(testbed, 'shop');
    for (const part of ['spec', 'urls', 'processes'] as const)
      if (!isDeepStrictEqual(before[part], after[part])) failures.push(`round ${round} has changed the ${part}`);
  }
  await scale(testbed);
  const [median, most] = [0.5, 1].map((share) => milliseconds(quantile(timesMs, share)));
  return {
    figures: `${rounds} losses, managed again after ${median} (median), ${most} (most)`,
    values: { timesMs },
    failures,
  };
}

async function outdate(testbed: Testbed): Promise<void> {
  await scale(testbed);
  await testbed.cachectl('clusters rotate-secret shop --yes');
}

async function scale(testbed: Testbed): Promise<void> {
  const { spec } = await testbed.cluster('shop');
  await testbed.cachectl(`clusters set shop --groups ${spec.groups === 1 ? 2 : 1} --yes`);
}

async function underWriter(testbed: Testbed, work: () => Promise<Report>): Promise<Report> {
  const [url] = await testbed.call('GET /clusters/{cluster}/urls', { cluster: 'shop' });
  const errors: string[] = [];
  const note = (error: Error): void => void errors.push(`the writer got: ${error.message}`);
  const client = new Redis(url).on('error', note);
  const keys: string[] = [];
  const working = work();
  const ended = Promise.allSettled([working]);
  try {
    do {
      const key = `key:${keys.length}`;
      await client.set(key, key).then(() => keys.push(key), note);
    } while ((await Promise.race([ended, setTimeout(10, null)])) === null);
    const { failures, figures, values } = await working;
    const lost = (await client.mget(keys)).filter((value, i) => value !== keys[i]).length;
    return {
      figures: `${figures}; ${keys.length} writes, ${errors.length} errors, ${lost} lost`,
      values: { ...values, writes: keys.length, errors: errors.length, lost },
      failures: [...failures, ...errors, ...(lost > 0 ? [`${lost} keys are lost`] : [])],
    };
  } finally {
    client.disconnect();
  }
}
