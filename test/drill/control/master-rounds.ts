/**
 * Rounds in which the master changes: it is killed, frozen, cut off with its zone, killed together with the
 * config leader, or moved by an operator. Each round must cause exactly one promotion.
 */
import type { Random } from '../../../src/base';
import { insist, sleep } from '../../harness/until';
import type { Zone } from '../../harness/zones';
import { askOf, infoOf, type Node } from '../../harness/node';
import { DOWN_AFTER_MS, type Formation } from './formation';
import { longestGap, Prober, type ProbeResult } from './prober';
import { finishRound, type Findings, type Round, type RoundResult } from './round';
import { ACKNOWLEDGED_MIN, Traffic } from './round-traffic';
import { between, LinkMonitors } from './link-monitors';
import { ZoneClient } from './zone-client';

/**
 * The minimum time for which a master is frozen or cut off. It is well above the time of detection and
 * promotion, and above the limit for stale acknowledgements.
 */
const FROZEN_MS = DOWN_AFTER_MS + 1500;
const CUT_MS = DOWN_AFTER_MS + 2000;
/** The maximum time until the first write after a promotion succeeds. */
const BACK_WITHIN_MS = 15_000;
const LOOK_MS = 5;
/** Ten thousand writes per second during a planned switch. */
const SWITCH_WRITES_PER_MS = 10;

/** The master's process is killed. */
export const kill: Round = (formation, random, number) =>
  failover(formation, random, `kill:${number}`, async (master) => {
    await master.kill();
    return async () => {
      await master.start();
      return {};
    };
  });

/** The config leader and the master are killed at the same moment. */
export const both: Round = (formation, random, number) =>
  failover(formation, random, `both:${number}`, async (master) => {
    const config = await formation.leader();
    await Promise.all([config.kill(), master.kill()]);
    return async () => {
      await Promise.all([config.start(), master.start()]);
      return {};
    };
  });

/**
 * The master's process is frozen for some seconds and then continues. A client writes to it directly all the
 * time. The process executes the commands that wait in its socket when it wakes, but must not acknowledge them
 * (F2). A pause may also begin between the check of the lease and the system call that sends a reply. Such a reply is only
 * late: its write was sent to the replicas before, so the new master must have it.
 */
export const freeze: Round = async (formation, random, number) => {
  const { zone, port } = await formation.master();
  const direct = new Prober({ host: zone.host, port }, `frozen:${number}`);
  return failover(formation, random, `freeze:${number}`, async (master) => {
    await master.freeze();
    const frozenMs = performance.now();
    const problems: string[] = [];
    return async () => {
      await sleep(frozenMs + FROZEN_MS - performance.now());
      if (master.state !== 'T') problems.push('the master was not frozen all the time');
      const thawedMs = performance.now();
      master.thaw();
      await insist('the old master is a replica', async () => (await infoOf(master))?.role === 'slave');
      const result = await direct.end();
      const late = result.acknowledged.filter(({ ackedMs }) => ackedMs >= thawedMs);
      const successor = await formation.master();
      let woken = 0;
      for (const { key, sentMs } of late)
        if (sentMs >= frozenMs || (await askOf(successor, ['GET', key])) !== key) woken++;
      if (result.acknowledged.length - late.length < ACKNOWLEDGED_MIN)
        problems.push('hardly any direct traffic to the master');
      // A stock server cannot be prevented from replying to clients that are connected to it directly.
      if (woken > 0 && formation.engine === 'slotcache')
        problems.push(`the old master acknowledged ${woken} writes after it woke`);
      return {
        problems,
        aside: new Map([['acknowledged by the old master after it woke', woken]]),
        alsoWritten: resultUpTo(result, thawedMs),
      };
    };
  });
};

/** The master's zone, which contains a config server, a proxy and a client, is cut off. */
export const cut: Round = async (formation, random, number) => {
  const before = await formation.master();
  // A stock server cannot be prevented from acknowledging writes of direct clients. With stock servers, the
  // client uses the proxy in the zone.
  const target = formation.engine === 'redis' ? formation.proxyIn(before.zone) : before;
  const other = formation.zones.all.find((zone) => zone !== before.zone)!;
  const [monitors, client] = await Promise.all([
    LinkMonitors.begin([before.zone, other]),
    ZoneClient.start(target, `inside:${number}`),
  ]);
  return failover(formation, random, `cut:${number}`, async ({ zone }) => {
    zone.cut();
    const cutMs = performance.now();
    return async () => {
      await sleep(cutMs + CUT_MS - performance.now());
      const mendedMs = performance.now();
      zone.mend();
      const [result] = await Promise.all([client.end(), monitors.end()]);
      const problems = monitors.notBlocked(between(zone, other), cutMs, mendedMs);
      const inside = resultUpTo(result, mendedMs);
      const stale = inside.acknowledged.filter(({ ackedMs }) => ackedMs >= cutMs);
      if (inside.acknowledged.length - stale.length < ACKNOWLEDGED_MIN)
        problems.push('hardly any traffic in the isolated zone');
      return {
        problems,
        measured: {
          'last acknowledgement in the isolated zone': Math.max(cutMs, ...stale.map(({ ackedMs }) => ackedMs)) - cutMs,
        },
        aside: new Map([['acknowledged in the isolated zone after the cut', stale.length]]),
        alsoWritten: inside,
      };
    };
  });
};

/** An operator switches the master under ten thousand writes per second. */
export const planned: Round = async (formation, random, number) => {
  const before = await formation.master();
  const traffic = await Traffic.begin([formation.proxies[0]], `planned:${number}`, random, SWITCH_WRITES_PER_MS);
  const epoch = await formation.epoch();
  const beganMs = performance.now();
  await askOf(await formation.leader(), ['GROUP', 'SWITCH', 1]);
  const written = await traffic.end(beganMs);
  const problems = (await formation.master()) === before ? ['the master has not changed'] : [];
  const measured = { 'longest stall': longestGap(written.all, beganMs).ms };
  return finishRound(formation, written, epoch, 1, { measured, problems });
};

/** Repairs the fault. Resolves with further findings about the master. */
type Mend = () => Promise<Partial<Findings>>;

/**
 * Applies a fault to the master, under load through a proxy of another zone. Repairs it when another server is
 * the master.
 */
async function failover(
  formation: Formation,
  random: Random,
  name: string,
  strike: (master: Node<Zone>) => Promise<Mend>,
): Promise<RoundResult> {
  const master = await formation.master();
  const proxy = formation.proxies.find(({ zone }) => zone !== master.zone)!;
  const traffic = await Traffic.begin([proxy], name, random);
  const epoch = await formation.epoch();
  const beforeMs = performance.now();
  const mend = await strike(master);
  const struckMs = performance.now();
  const problems: string[] = [];
  await insist('another server is the master', async () => (await formation.master()) !== master).catch(
    (error: Error) => problems.push(error.message),
  );
  const waitedMs = performance.now() + BACK_WITHIN_MS;
  const promotedMs = performance.now();
  while (performance.now() < waitedMs && traffic.firstAckAfter(proxy, promotedMs) === null) await sleep(LOOK_MS);
  const found = await mend().catch((error: Error): Partial<Findings> => ({ problems: [error.message] }));
  const written = await traffic.end(beforeMs);
  return finishRound(formation, written, epoch, 1, {
    ...found,
    measured: { 'time until writes succeed': longestGap(written.all, struckMs).endedMs - struckMs, ...found.measured },
    problems: [...problems, ...(found.problems ?? [])],
  });
}

/** Returns only the writes that were acknowledged before `ms`. */
function resultUpTo(result: ProbeResult, ms: number): ProbeResult {
  return { ...result, acknowledged: result.acknowledged.filter(({ ackedMs }) => ackedMs < ms) };
}
