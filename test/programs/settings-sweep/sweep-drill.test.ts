/**
 * Tries each setting that can change at run time with its extreme values, by `cachectl settings set` on a cluster with data.
 * Either the change is refused, or after a restart of all daemons and a switch the value holds and each key is there.
 *
 * Many values share one cluster, and a batch that fails is halved until the cause is found. SLOTCACHE_SWEEP is a pattern
 * that chooses the values, as in `server maxclients`. SLOTCACHE_SWEEP_STEP_MS shortens the wait for a step that fails.
 */
import { beforeAll, expect, test } from 'vitest';
import { MINUTE_MS } from '../../../src/base';
import { build } from '../../harness/daemon';
import { Stage } from './stage';
import { allTrials, batchesOf, textOf, type Trial } from './trials';

const CHOSEN = new RegExp(process.env.SLOTCACHE_SWEEP ?? '');
const trials = (await allTrials()).filter((each) => CHOSEN.test(textOf(each)));
const refused = new Set<string>();
/** The digest of the data on a cluster whose settings were not changed. */
let expected: string;

/** Resolves with the digests and with the values that do not hold. */
async function play(batch: readonly Trial[], stage = new Stage()): Promise<{ digests: string[]; lacking: Trial[] }> {
  try {
    await stage.start();
    const accepted: Trial[] = [];
    const set = async (trial: Trial) => ((await stage.set(trial)) ? accepted.push(trial) : refused.add(textOf(trial)));
    for (const trial of batch) if (trial.owner !== 'proxy') await set(trial);
    // Each of these waits for a report of the proxy.
    await Promise.all(batch.filter(({ owner }) => owner === 'proxy').map(set));
    const lacking = await stage.lacking(accepted);
    const digests = await stage.restartAndSwitch();
    return { digests, lacking: [...new Set([...lacking, ...(await stage.lacking(accepted))])] };
  } finally {
    await stage.cluster.stop();
  }
}

async function failuresOf(batch: readonly Trial[]): Promise<string[]> {
  let cause: string;
  try {
    const { digests, lacking } = await play(batch);
    if (digests.every((each) => each === expected)) return lacking.map((each) => `${textOf(each)} does not hold`);
    cause = 'the data differ';
  } catch (error) {
    cause = (error as Error).message;
  }
  console.log(`${batch.length} values, from ${textOf(batch[0])}: ${cause}`);
  const halves = batch.length === 1 ? [] : [batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1)];
  const failures = [];
  for (const half of halves) failures.push(...(await failuresOf(half)));
  return failures.length > 0 ? failures : [`${batch.map(textOf).join(' with ')}: ${cause}`];
}

beforeAll(async () => {
  build();
  [expected] = (await play([])).digests;
  return () => {
    const names = new Set(trials.map(({ name, owner }) => owner + name));
    console.log(`${names.size} settings, ${trials.length} values; refused: ${[...refused].join(', ')}`);
  };
}, 5 * MINUTE_MS);

test.for(batchesOf(trials).map((batch) => ({ batch })))('batch %$', { timeout: 30 * MINUTE_MS }, async ({ batch }) => {
  expect(await failuresOf(batch)).toEqual([]);
});

test.for([
  ['appendonly', 'yes', { save: '' }],
  ['appendonly', 'no', { save: '', appendonly: 'yes' }],
  ['save', '', {}],
] as const)("%s '%s' holds with the flags %j", { timeout: 5 * MINUTE_MS }, async ([name, value, flags]) => {
  const outcome = await play([{ owner: 'server', name, value }], new Stage(flags));
  expect(outcome).toEqual({ digests: [expected, expected], lacking: [] });
});
