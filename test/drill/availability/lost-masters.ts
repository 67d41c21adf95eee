/**
 * Scenarios in which masters crash or go silent. Each loss must cause one failover in time, and other groups must get no
 * error.
 *
 * In the group itself, commands in flight have an unknown outcome, so a job that was just being taken may reach no consumer.
 * No acknowledged write may be lost, and none may run twice.
 */
import { askOf } from '../../harness/node';
import { sleep } from '../../harness/until';
import { type Fields, upTo } from '../../harness/cluster';
import type { Incident } from '../../harness/ledger';
import type { Scenario, Trial } from './trial';
import type { Workload } from '../../harness/workload';

const CRASH_MS_MAX = 1000;
const ATTESTED_CRASH_MS_MAX = 300;
/** The time that a failover may take after `down-after-ms`. */
const PROMOTION_MS_MAX = 1000;
/** A job that was added earlier than this before a fault must have reached its consumer. */
const DELIVERY_MS_MAX = 500;
/** A random delay, so that faults happen at different phases of the cluster's timers. */
const JITTER_MS = 100;

export const crash = crashes(false);
/** The drill does what an agent does when its child ends. `npm run bench -- platform` measures this with real agents. */
export const attestedCrash = crashes(true);

function crashes(isAttested: boolean): Scenario {
  return async (trial, { rounds = 50 }) => {
    const { cluster, workload } = await trial.startWithTraffic();
    let attested = 0;
    for (const round of upTo(rounds)) {
      const group = cluster.groups[round % cluster.groups.length];
      const master = await cluster.masterOf(group);
      const runId = String((await cluster.rowOf(master)).get('run-id'));
      const gapMs = await outageMs(trial, workload, [group], async () => {
        trial.note(`kill -9 of ${master.name}`);
        await master.kill();
        if (isAttested) await Promise.all(cluster.configs.map((config) => askOf(config, ['NODE', 'ENDED', runId])));
      });
      trial.time('from kill -9 to the next write', gapMs, isAttested ? ATTESTED_CRASH_MS_MAX : CRASH_MS_MAX);
      await master.start();
      await trial.settle({ failovers: 1 });
      const [report] = (await cluster.ask('FAILOVER', 'REPORTS', 1)) as Fields[];
      if (report.get('attested') === 'yes') attested++;
    }
    trial.figures.push(`${attested} of ${rounds} deaths were attested`);
  };
}

/** In each round one master goes silent, then those of the two other groups at once, and then the successor of the first. */
export const silent: Scenario = async (trial, { rounds = 3, seconds = 10 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  const limitMs = (await cluster.downAfterMs()) + PROMOTION_MS_MAX;
  const nextFaultMs = new Map<number, number>();
  const silence = async (name: string, groups: readonly number[]): Promise<void> => {
    await sleep(Math.max(0, ...groups.map((group) => (nextFaultMs.get(group) ?? 0) - performance.now())));
    const masters = await Promise.all(groups.map((group) => cluster.masterOf(group)));
    const gapMs = await outageMs(trial, workload, groups, async () => {
      trial.note(`SIGSTOP of ${masters.map((master) => master.name).join(' and ')}`);
      await Promise.all(masters.map((master) => master.freeze()));
    });
    for (const group of groups) nextFaultMs.set(group, performance.now() + 1000 * seconds);
    trial.time(`${name}: until the next write`, gapMs, limitMs);
    trial.expect(
      masters.every(({ state }) => state === 'T'),
      'a master was not silent all the time',
    );
    for (const master of masters) master.thaw();
    await trial.settle({ failovers: groups.length });
  };
  for (const round of upTo(rounds)) {
    const first = cluster.groups[round % cluster.groups.length];
    await silence('one silent master', [first]);
    await silence(
      'two at once',
      cluster.groups.filter((group) => group !== first),
    );
    await silence(`again after ${seconds} s`, [first]);
  }
};

/** Applies a fault to the masters of the groups. Returns the longest time for which one of their writers was not served. */
async function outageMs(
  trial: Trial,
  workload: Workload,
  groups: readonly number[],
  strike: () => Promise<void>,
): Promise<number> {
  await sleep(trial.random.below(JITTER_MS));
  const struckMs = performance.now();
  await strike();
  await workload.untilServed();
  trial.ledger.allowances.push({
    groups,
    fromMs: struckMs - DELIVERY_MS_MAX,
    toMs: performance.now(),
    allows: isCostOfFailover,
  });
  return workload.longestGapMs(struckMs, groups);
}

function isCostOfFailover({ kind, text }: Incident): boolean {
  return kind === 'errors' ? text.startsWith('UNKNOWNOUTCOME') : kind === 'lost jobs';
}
