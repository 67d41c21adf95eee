/**
 * The scenario `resend`: what becomes of the writes that are under way when a master is killed or frozen.
 *
 * Each client increments a counter of its own, so each reply shows whether a write has run twice or was lost.
 */
import type { Client } from '../../../src/net';
import { infoOf } from '../../harness/node';
import { insist, sleep } from '../../harness/until';
import { upTo } from '../../harness/cluster';
import type { Scenario } from './trial';

const CLIENTS = 20;
const DOWN_AFTER_MS = 700;
const LOAD_MS = 100;
const UNKNOWN_SHARE_MAX = 0.1;

class Writers {
  isStopped = false;
  twice = 0;
  lost = 0;
  unknown = 0;
  readonly errors = new Set<string>();
  /** When each client sent its last write that has succeeded. */
  readonly servedMs = Array<number>(CLIENTS).fill(0);

  async run(client: Client, index: number): Promise<void> {
    let last = 0;
    let doubtful = 0;
    while (!this.isStopped) {
      const sentMs = performance.now();
      try {
        const value = Number(await client.command('INCR', `counter:${index}`));
        this.twice += Math.max(0, value - (last + doubtful + 1));
        this.lost += Math.max(0, last + 1 - value);
        this.servedMs[index] = sentMs;
        last = value;
        doubtful = 0;
      } catch (error) {
        const { message } = error as Error;
        if (message.startsWith('UNKNOWNOUTCOME')) this.unknown++;
        else this.errors.add(message);
        doubtful++;
        await sleep(10);
      }
    }
    await client.close();
  }

  untilServed(): Promise<unknown> {
    const sinceMs = performance.now();
    return insist('all clients are served', () => this.servedMs.every((ms) => ms > sinceMs));
  }
}

/** Kills and freezes take turns. */
export const resend: Scenario = async (trial, { rounds = 100 }) => {
  const cluster = await trial.startCluster({ groups: [2], proxies: 1 });
  const [proxy] = cluster.proxies;
  await cluster.ask('SET', 'down-after-ms', DOWN_AFTER_MS);
  await cluster.ask('SET', 'failover-interval-ms', 0);
  const writers = new Writers();
  const clients = await Promise.all(upTo(CLIENTS).map(() => proxy.connect()));
  const running = clients.map((client, index) => writers.run(client, index));
  try {
    for (const round of upTo(rounds)) {
      const master = await cluster.masterOf(1);
      const isKill = round % 2 === 1;
      await sleep(LOAD_MS + trial.random.below(LOAD_MS));
      trial.note(`${isKill ? 'kill -9' : 'SIGSTOP'} of ${master.name}`);
      await (isKill ? master.kill() : master.freeze());
      await writers.untilServed();
      if (isKill) await master.start();
      else master.thaw();
      const returnedMs = performance.now();
      await cluster.untilHealthy();
      trial.time('until the former master is a replica', performance.now() - returnedMs);
    }
  } finally {
    writers.isStopped = true;
  }
  await Promise.all(running);
  const info = (await infoOf(proxy))!;
  const resent = Number(info['slotcache_interrupted_writes_resent']);
  const answered = Number(info['slotcache_interrupted_writes_answered']);
  const { errors, lost, twice, unknown } = writers;
  const underWay = resent + answered + unknown;
  trial.figures.push(
    `${rounds} lost masters; ${underWay} writes under way: ${resent} sent again, ${answered} answered, ${unknown} unknown`,
    `${twice} run twice, ${lost} acknowledged but lost`,
  );
  trial.expect(twice === 0, `${twice} writes have run twice`);
  trial.expect(unknown <= underWay * UNKNOWN_SHARE_MAX, `${unknown} of ${underWay} writes have stayed unknown`);
  trial.expect(errors.size === 0, `other errors: ${[...errors].join('; ')}`);
};
