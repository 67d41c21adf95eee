/**
 * Scenarios that clients may notice only as a delay: there must be no failover, no error and no lost job.
 * Only a proxy that has not run for three seconds closes its clients, as docs/reference/proxy.md says.
 */
import { spawn } from 'node:child_process';
import { mkdirSync, rmSync } from 'node:fs';
import { loadavg } from 'node:os';
import { cpuSecondsOf } from '../../../src/platform/agent/metrics/system';
import { sum } from '../../../src/base';
import { askOf, type Node } from '../../harness/node';
import { insist, PATIENCE_MS, sleep, within } from '../../harness/until';
import { shuffled } from '../load';
import { type Cluster, type Fields, killAll, startAll, upTo } from '../../harness/cluster';
import { expectKeys, writeKeys } from './stored-keys';
import type { Scenario, Trial } from './trial';
import type { Workload } from '../../harness/workload';

/** A writer that waits longer than this was disturbed. */
const UNDISTURBED_MS = 1000;
const REBALANCED_KEYS = 20_000;
/** In a string of the letter a, this pattern fails at each position only after its whole length. */
const SLOW_PATTERN = `*${'a?'.repeat(1000)}b*`;
const LONGEST_WAIT = 'longest wait of a writer';

export const configsDown: Scenario = async (trial, { seconds = 600 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  await loseConfigs(trial, cluster, workload, seconds);
  await startAll(cluster.configs);
};

/** Kills all config servers. Resolves when all clients are still served after `seconds`. */
export async function loseConfigs(trial: Trial, cluster: Cluster, workload: Workload, seconds: number): Promise<void> {
  const leaseMs = Number((await cluster.settings()).get('lease-ms'));
  trial.expect(1000 * seconds > leaseMs, 'the config servers are down for less than a lease');
  trial.note('kill -9 of all config servers');
  await killAll(cluster.configs);
  const killedMs = performance.now();
  await sleep(1000 * seconds);
  await workload.untilServed();
  for (const config of cluster.configs)
    trial.expect((await askOf(config, ['PING']).catch(() => null)) === null, `${config.name} still answers`);
  trial.time(`${LONGEST_WAIT} in ${seconds} s without config servers`, workload.longestGapMs(killedMs));
}

/** A switch and a move come first, so that the cluster differs from one that is simply formed again. */
export const recover: Scenario = async (trial, { seconds = 3 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  await cluster.ask('GROUP', 'SWITCH', 1);
  await cluster.move('0-15', 2);
  await trial.settle({ switches: 1 });
  const before = await cluster.view();
  await loseConfigs(trial, cluster, workload, seconds);
  for (const { dir } of cluster.configs) {
    rmSync(dir, { recursive: true });
    mkdirSync(dir);
  }
  const emptiedMs = performance.now();
  await startAll(cluster.configs);
  await cluster.untilLed();
  await sleep(1000 * seconds);
  trial.expect((await cluster.view()).groups.length === 0, 'the new config servers are not empty');
  trial.note('slotcache configs recover');
  await cluster.cachectl('configs', 'recover', cluster.servers[0].address);
  await trial.settle();
  trial.time(`${LONGEST_WAIT} during the recovery`, workload.longestGapMs(emptiedMs));
  const after = await cluster.view();
  trial.expect(after.cluster === before.cluster, 'the cluster has another id');
  trial.expect(String(after.ranges()) === String(before.ranges()), 'the slots have other owners');
  trial.note('a switch and a move by the new config servers');
  await cluster.ask('GROUP', 'SWITCH', 1);
  await cluster.move('0-15', 1);
  await trial.settle({ switches: 1 });
};

/**
 * A script would not do, because a server answers others while a script runs. The command is a match of a pattern, and its
 * string grows until it takes long enough on this machine. A run of a quarter of that time measures the speed first.
 */
export const longCommand: Scenario = async (trial, { seconds = 10 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  const [proxy] = cluster.proxies;
  const [group, ...others] = cluster.groups;
  const key = `${workload.tagOf(group)}long`;
  const wantedMs = 1000 * seconds;
  const startMs = performance.now();
  let tookMs = 0;
  for (let length = 20_000; tookMs < wantedMs; length *= ((tookMs < wantedMs / 6 ? 0.25 : 1.2) * wantedMs) / tookMs) {
    await askOf(proxy, ['DEL', key]);
    await askOf(proxy, ['SADD', key, 'a'.repeat(length)]);
    trial.note(`SSCAN over ${Math.floor(length)} bytes`);
    const sentMs = performance.now();
    const reply = await askOf(proxy, ['SSCAN', key, 0, 'MATCH', SLOW_PATTERN], wantedMs + PATIENCE_MS);
    tookMs = performance.now() - sentMs;
    trial.expect(JSON.stringify(reply) === '["0",[]]', 'the long command has a wrong reply');
    await workload.untilServed();
  }
  trial.expect(workload.longestGapMs(startMs, [group]) > tookMs / 2, 'the command did not block its master');
  trial.time('the command', tookMs);
  trial.time(`${LONGEST_WAIT} of another group`, workload.longestGapMs(startMs, others), UNDISTURBED_MS);
};

const CLOSING_PAUSE_SECONDS = 3;

export const paused = pauseOf(({ all }) => all);
export const proxyPaused = pauseOf(({ proxies }, round) => [proxies[round % proxies.length]]);

function pauseOf(victimsOf: (cluster: Cluster, round: number) => readonly Node[]): Scenario {
  return async (trial, { rounds = 20, seconds = 5 }) => {
    const { cluster, workload } = await trial.startWithTraffic();
    for (const round of upTo(rounds)) {
      const victims = victimsOf(cluster, round);
      trial.note(`pause ${round}`);
      await Promise.all(shuffled(victims, trial.random).map((node) => node.freeze()));
      const pausedMs = performance.now();
      await sleep(1000 * seconds);
      trial.expect(
        victims.every(({ state }) => state === 'T'),
        'a process ran during the pause',
      );
      for (const node of shuffled(victims, trial.random)) node.thaw();
      const thawedMs = performance.now();
      await trial.settle();
      if (seconds >= CLOSING_PAUSE_SECONDS)
        trial.ledger.allowances.push({
          groups: cluster.groups,
          fromMs: pausedMs,
          toMs: performance.now(),
          allows: ({ kind, text }) => kind === 'errors' && text.startsWith('the connection is closed'),
        });
      trial.time(`${LONGEST_WAIT} after a pause of ${seconds} s`, workload.longestGapMs(thawedMs));
    }
    // A config server that was paused holds its opinions back for this time, so a needless failover could come late.
    await sleep(await cluster.downAfterMs());
  };
}

/** The rebalance takes all slots from group 1, so the keys of its writers and consumers move too. */
export const starved: Scenario = async (trial, { seconds = 600, loops = 16 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  const keys = await writeKeys(cluster, REBALANCED_KEYS);
  // A loop also ends if this process is killed.
  const children = upTo(loops).map(() =>
    spawn('sh', ['-c', `while kill -0 ${process.pid}; do :; done`], { stdio: 'ignore' }),
  );
  try {
    const startMs = performance.now();
    const leftMs = (): number => Math.max(0, startMs + 1000 * seconds - performance.now());
    await sleep(leftMs() / 10);
    await cluster.ask('GROUP', 'WEIGHT', 1, 0);
    const plan = (await cluster.ask('REBALANCE', 'PLAN', 'BY', 'slots')) as Fields;
    trial.note('rebalance');
    const plannedMs = performance.now();
    await cluster.ask('REBALANCE', 'START', String(plan.get('basis')), String(plan.get('plan')));
    await insist('the rebalance has ended', async () => !(await cluster.isMoving()), leftMs() + PATIENCE_MS);
    trial.time('the rebalance', performance.now() - plannedMs, startMs + 1000 * seconds - plannedMs);
    await sleep(leftMs());
    await workload.untilServed();
    trial.time(LONGEST_WAIT, workload.longestGapMs(startMs));
    const cpuSeconds = children.map(({ pid }) => cpuSecondsOf(pid!));
    trial.expect(
      cpuSeconds.every((each) => each > 0),
      'a busy loop did not run',
    );
    trial.figures.push(
      `${loops} busy loops used ${sum(cpuSeconds).toFixed(0)} s of CPU; load average ${loadavg()[0].toFixed(1)}`,
    );
  } finally {
    for (const child of children) child.kill('SIGKILL');
  }
  trial.expect((await cluster.view()).slotsOf(1).length === 0, 'the slots have not moved');
  await expectKeys(trial, cluster, keys);
};

export const sigterm: Scenario = async (trial, { rounds = 20 }) => {
  const { cluster, workload } = await trial.startWithTraffic();
  for (let round = 0; round < rounds; round++) {
    const startMs = performance.now();
    const restarts: Promise<void>[] = [];
    for (const group of cluster.groups) {
      const master = await cluster.masterOf(group);
      await terminate(trial, master, 'a master');
      trial.expect((await cluster.masterOf(group)) !== master, `${master.name} ended as the master`);
      restarts.push(master.start().catch((error: Error) => trial.expect(false, error.message)));
    }
    const leader = await cluster.leader();
    await terminate(trial, leader, 'the leader');
    await Promise.all([...restarts, leader.start()]);
    await trial.settle({ switches: cluster.groups.length });
    trial.time(LONGEST_WAIT, workload.longestGapMs(startMs));
  }
};

export const sigtermProxy: Scenario = async (trial, { rounds = 4 }) => {
  const { cluster } = await trial.startWithTraffic();
  for (const round of upTo(rounds)) {
    const proxy = cluster.proxies[round % cluster.proxies.length];
    cluster.leaving.add(proxy);
    await terminate(trial, proxy, 'a proxy');
    await proxy.start();
    await cluster.untilHealthy();
    cluster.leaving.delete(proxy);
    await trial.settle();
  }
};

/** Sends the signal, and waits until the process has ended by itself. */
export async function terminate(
  trial: Trial,
  node: Node,
  role: string,
  signal: NodeJS.Signals = 'SIGTERM',
): Promise<void> {
  trial.note(`${signal} of ${node.name}`);
  const startMs = performance.now();
  await within(node.kill(signal), PATIENCE_MS);
  trial.time(`from ${signal} to the end of ${role}`, performance.now() - startMs);
  trial.expect(node.exitCode === 0, `${node.name} ended with the status ${node.exitCode}`);
}
