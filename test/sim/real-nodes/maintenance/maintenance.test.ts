/** Maintenance loses nothing and always ends, and the judge finds each deliberate bug in the case that shows it. */
import { expect, test } from 'vitest';
import type { Failpoint } from '../../../../src/base/failpoints';
import { rounds, seedsUpTo } from '../../../rounds';
import { expectFound } from '../expect-found';
import { simulateMaintenance } from './maintenance';
import type { Action, Plan, Step, Target } from './plan';

interface Case extends Partial<Omit<Plan, 'steps'>> {
  /** Each step is `action target milliseconds`. Member 0 is the first master. */
  readonly steps: string;
  readonly bug: Failpoint;
  readonly breaks: RegExp;
}

const CASES: Record<string, Case> = {
  'a stopped replica starts before its stopped master': {
    steps: 'stop 1 2000, stop 0 1500, start 1 4000, start 0 0',
    isAsynchronous: true,
    bug: 'restarted-replica-in-sync',
    breaks: /lost/,
  },
  'the master restarts while its replica waits for a full sync': {
    files: 'always',
    steps: 'stop 1 6000, start 1 1000, kill 0 2000, start 0 0',
    isAsynchronous: true,
    bug: 'restarted-replica-in-sync',
    breaks: /lost/,
  },
  'after a crash of all daemons, the stale replica of a quorum starts first': {
    members: 3,
    files: 'always',
    hasQuorum: true,
    steps: 'stop 2 2000, kill all 0, start configs 0, start proxies 0, start 2 5000',
    bug: 'absent-members-ignored',
    breaks: /lost/,
  },
  'the master freezes long after its replica got a wrong password': {
    steps: 'wrong password 1 4000, freeze 0 7000',
    isAsynchronous: true,
    bug: 'unlinked-replica-in-sync',
    breaks: /lost/,
  },
  'the master goes on without its replica while no config server runs': {
    steps: 'stop configs 1000, wrong password 1 2000, stop 0 3000, start configs 5000',
    isAsynchronous: true,
    bug: 'unlinked-replica-in-sync',
    breaks: /lost/,
  },
  'a cut-off replica returns after its master and the config servers have crashed': {
    files: 'always',
    steps: 'cut off 1 8000, kill configs 0, kill 0 0, heal 0 0, start configs 5000',
    isAsynchronous: true,
    bug: 'unlinked-replica-in-sync',
    breaks: /lost/,
  },
  'a crashed master returns with an older file than its stopped replica has': {
    steps: 'save 0 2000, stop 1 1000, kill 0 0, start 0 3000, start 1 0',
    bug: 'crashed-master-in-sync',
    breaks: /lost/,
  },
  'the master and the replica that has confirmed crash together': {
    members: 3,
    files: 'always',
    hasQuorum: true,
    steps: 'cut links 2 1500, kill 0 0, kill 1 3000',
    bug: 'quorum-not-awaited',
    breaks: /lost/,
  },
  'an operator forces an old copy, and the whole one returns': {
    steps: 'stop 1 2000, stop 0 1500, start 1 2000, force 1 0, expect writes 1 0',
    bug: 'better-copy-destroyed',
    breaks: /overwritten/,
  },
  'without files, only the master returns': {
    files: 'none',
    steps: 'kill members 1500, start 0 0, expect writes 0 0',
    bug: 'volatile-member-awaited',
    breaks: /way out/,
  },
  'without files, only the replica returns': {
    files: 'none',
    steps: 'kill members 1500, start 1 0, expect writes 1 0',
    bug: 'volatile-member-awaited',
    breaks: /way out/,
  },
  'with files, only the master returns, empty': {
    steps: 'lose machine 1 0, wipe 0 1500, start 0 1500, force 0 0, expect writes 0 0',
    bug: 'master-not-forced',
    breaks: /way out/,
  },
  'only new machines are left': {
    steps: 'lose machine members 1500',
    bug: 'failover-freezes-members',
    breaks: /way out/,
  },
  'a request that cannot end comes before the remedy': {
    steps: 'lose machine 0 0, wipe 1 1500, start 1 1000, fail over 1 0, force 1 0, expect writes 1 0',
    bug: 'request-never-ends',
    breaks: /way out/,
  },
  'the master goes silent while its empty replica waits for a snapshot': {
    files: 'none',
    steps: 'restart 1 1500, cut off 0 5000, force 1 0, expect writes 1 0',
    bug: 'named-target-ignored',
    breaks: /way out/,
  },
  'a write is repeated while no replica confirms': {
    members: 3,
    hasQuorum: true,
    steps: 'cut links 0 5000, kill 0 2000',
    bug: 'unconfirmed-write-shown',
    breaks: /lost/,
  },
  'only the replicas can form a quorum': {
    members: 3,
    hasQuorum: true,
    steps: 'cut links 0 100, expect writes 0 0',
    bug: 'unwritable-master-kept',
    breaks: /way out/,
  },
};

function planOf({
  steps,
  files = 'rdb',
  hasQuorum = false,
  isAsynchronous = false,
  members = 2,
}: Omit<Case, 'bug' | 'breaks'>): Plan {
  const stepOf = (text: string): Step => {
    const [, action, target, thenMs] = /^(.*) (\w+) (\d+)$/.exec(text)!;
    return [action as Action, /\d/.test(target) ? Number(target) : (target as Target), Number(thenMs)];
  };
  return { files, hasQuorum, isAsynchronous, members, syncDelaySeconds: 5, steps: steps.split(', ').map(stepOf) };
}

test.each(Object.keys(CASES))('%s', (name) => {
  const { bug, breaks } = CASES[name];
  return expectFound(bug, breaks, (seed) => simulateMaintenance(seed, planOf(CASES[name])), [1, 2, 3]);
});

test.each<[string, Plan['files'], string]>([
  ['a master that stopped cleanly', 'rdb', 'stop members 2000, stop configs 500, start configs 0, start master 0'],
  [
    'a master that stopped cleanly twice',
    'everysec',
    'stop all 3000, start master 0, restart master 0, start configs 0, start proxies 0',
  ],
  ['a crashed master whose replica left earlier', 'everysec', 'stop 1 2000, kill 0 1000, start 0 0'],
  ['a replica that got its snapshot from a stopping master', 'rdb', 'stop 1 6000, start 1 1000, stop 0 3000'],
])('%s serves without the other member', async (_, files, steps) => {
  const { fault } = await simulateMaintenance(1, planOf({ files, steps: `${steps}, expect writes 0 0` }));
  expect(fault).toBeNull();
});

test('a demoted master that is promoted again feeds its replicas', async () => {
  const steps = [
    'stop master 0, start 1 400, start 2 50, cut off master 150, cut off master 7000',
    'kill configs 4000, stop 2 1000, start master 50, stop 2 400, start 2 1000',
  ].join(', ');
  const plan = { ...planOf({ members: 3, files: 'none', steps }), syncDelaySeconds: 0 };
  expect((await simulateMaintenance(641, plan)).fault).toBeNull();
});

test.each(seedsUpTo(rounds(8, 30)))('seed %i breaks no promise', async (seed) => {
  const { fault, probes } = await simulateMaintenance(seed);
  expect(fault).toBeNull();
  expect(probes.get('writes acknowledged')).toBeGreaterThan(10);
});
