/**
 * Rounds with a faulty disk of the config leader: its syncs take half a second, or fail. Data traffic must not
 * notice it. A server whose disk fails must end (promise C6), and another one becomes the leader.
 */
import { join } from 'node:path';
import type { Random } from '../../../src/base';
import { askOf, type Node } from '../../harness/node';
import { insist, sleep } from '../../harness/until';
import type { Zone } from '../../harness/zones';
import { Strace } from '../strace';
import type { Formation } from './formation';
import { longestGap } from './prober';
import { finishRound, type Round, type RoundResult } from './round';
import { Traffic } from './round-traffic';

const SLOW_MS = 500;
const FAULT_MS = 2500;
const CHANGE_EVERY_MS = 200;

/** Each sync of the leader's disk takes half a second, while clients send changes. */
export const slowDisk: Round = (formation, random, number) =>
  withDiskFault(formation, random, number, `delay_enter=${SLOW_MS * 1000}`, async (leader) => {
    const untilMs = performance.now() + FAULT_MS;
    while (performance.now() < untilMs) {
      void change(formation.configs[number % formation.configs.length]);
      await sleep(CHANGE_EVERY_MS);
    }
    return leader.isAlive ? [] : ['a slow disk ended the config leader'];
  });

/** Syncs of the leader's disk fail. */
export const badDisk: Round = (formation, random, number) =>
  withDiskFault(formation, random, number, 'error=EIO', async (leader) => {
    const untilMs = performance.now() + FAULT_MS;
    while (leader.isAlive && performance.now() < untilMs) {
      await change(formation.configs.find((config) => config !== leader)!);
      await sleep(CHANGE_EVERY_MS);
    }
    return leader.isAlive ? ['the config leader continues although its disk fails'] : [];
  });

async function withDiskFault(
  formation: Formation,
  random: Random,
  number: number,
  how: string,
  during: (leader: Node<Zone>) => Promise<string[]>,
): Promise<RoundResult> {
  const traffic = await Traffic.begin([formation.proxies[0]], `disk:${number}`, random);
  const epoch = await formation.epoch();
  const leader = await formation.leader();
  const strace = await Strace.attach(leader.pid, how, join(leader.dir, 'strace'));
  const struckMs = performance.now();
  const problems = await during(leader);
  if (!strace.hasStruck) problems.push('no fault was injected into a sync');
  await strace.detach();
  if (!leader.isAlive) await leader.start();
  await insist('changes are committed', async () => {
    return (await askOf(leader, ['SET', 'failover-interval-ms', '0'])) !== null;
  });
  const written = await traffic.end(struckMs);
  const measured = { 'longest silence': longestGap(written.all, struckMs).ms };
  return finishRound(formation, written, epoch, 0, { measured, problems });
}

async function change(config: Node<Zone>): Promise<void> {
  await askOf(config, ['SET', 'failover-interval-ms', '0']).catch(() => undefined);
}
