/**
 * The whole system keeps its promises when faults overlap.
 */
import { expect, test } from 'vitest';
import { rounds, seedsUpTo } from '../../../rounds';
import { FAULTS } from './faults';
import { aimed, LASTING_MS, MUTANTS, SEAMS } from './mutants';
import type { Action } from './scene';
import { simulateDirect, simulateSystem } from './system';

test('a failover in a move, and a dual write, break no promise', async () => {
  const episodes = [
    [{ action: 'move' }, { action: 'attested kill', moment: 'give', forMs: 1000 }],
    [{ action: 'dual write' }],
  ] as const;
  const { fault, probes } = await simulateSystem(1, { ...aimed([]), episodes, hasMirror: true });
  expect(fault).toBeNull();
  expect(['moves done', 'failovers done', 'sides compared', 'jobs'].filter((name) => !probes.has(name))).toEqual([]);
});

// The gate plays 40 more with `npm run sim`. In seed 2118, a WAIT concerns writes that the mirror has brought back.
// In the second, all machines lose power while only a proxy and the masters know of a new library.
// In the third, they lose it just after a move, and the config servers lose their disks.
// In the fourth, a server closes the connection of a blocked client while the network is cut.
// In the fifth, the reset of a connection is lost in a partition, and a read still waits when all else is well again.
// In the sixth, all lose power just after a database has become whole, and then the config servers lose their disks.
// In the seventh, a slot moves while a proxy is cut off from the config servers.
// In the eighth, an agent attests the death of a master whose machine has lost power.
// In the ninth, a slot moves to a group without files, all lose power, and a recovery gives the slot back to its source.
// In the tenth, a recovery finds no master, and the replica with the better priority lacks a confirmed write.
const SEEDS = [2118, 830896442, 839248394, 844318498, 942502782, 117667359, 404248008, 404248029, 416547965, 429642581];
test.each(rounds([], SEEDS))('seed %i breaks no promise', async (seed) => {
  expect((await simulateSystem(seed)).fault).toBeNull();
});

// In seed 118, a node without files meets config servers that have lost their state.
test.each(rounds([], [...seedsUpTo(4), 118]))('seed %i breaks no promise to cluster clients', async (seed) => {
  const { fault, probes } = await simulateDirect(seed);
  expect(fault).toBeNull();
  expect(probes.get('direct writes')).toBeGreaterThan(0);
});

test.each(rounds([], Object.entries(SEAMS)))('no promise is broken by %s', async (_, plan) => {
  expect((await simulateSystem(1, plan)).fault).toBeNull();
});

const LASTING = (Object.entries(FAULTS) as [keyof typeof FAULTS, Action][]).flatMap(
  ([action, { victims = ['master'] }]) =>
    (['master', 'proxy'] as const)
      .filter((victim) => victims.includes(victim))
      .map((victim) => [action, victim] as const),
);

// Group 3 has no replica, so its clients fail as long as the fault lasts.
test.each(rounds([], LASTING))('the verdict is honest in a lasting %s of a %s', async (action, victim) => {
  const plan = aimed([{ action, victim, group: 3, forMs: LASTING_MS }]);
  expect((await simulateSystem(1, plan)).fault).toBeNull();
});

test.each(rounds([], [false, true]))('writes that no survivor has are sent again (quorum: %s)', async (hasQuorum) => {
  const steps = [
    { action: 'cut from master', victim: 'replica', forMs: 1500 },
    { action: 'lose replies', forMs: 1500 },
    { action: 'attested kill', afterMs: 400, forMs: 1000 },
  ] as const;
  const { fault, probes } = await simulateSystem(1, aimed(steps, { hasQuorum }));
  expect(fault).toBeNull();
  expect(probes.get('writes resent')).toBeGreaterThan(0);
});

test.each(rounds([], [9]))('seed %i always does the same', async (seed) => {
  expect(await simulateSystem(seed)).toEqual(await simulateSystem(seed));
});

test.each(rounds([], Object.entries(MUTANTS)))('no promise is broken by the plan against %s', async (_, { plan }) => {
  expect((await simulateSystem(1, plan)).fault).toBeNull();
});
