/**
 * Rounds in which links between zones fail in one direction, or go down and up repeatedly. The majority sees
 * the master all the time, so no replica may be promoted. Clients of proxies that can reach the master must not
 * notice anything. The proxy behind the broken link is only reported separately.
 *
 * In one more kind of round no config server sees the master, but it reaches all of its replicas.
 */
import { sleep } from '../../harness/until';
import { DOWN_AFTER_MS, type Formation } from './formation';
import { longestGap } from './prober';
import { finishRound, type Round, type RoundResult } from './round';
import { Traffic, type Written } from './round-traffic';
import { between, LinkMonitors } from './link-monitors';
import type { Zone } from '../../harness/zones';

const BROKEN_MS = DOWN_AFTER_MS + 1500;
/** A flapping link is down for this time, then up for this time. */
const FLAP_MS = 100;
/**
 * A pause of at least this length counts as a noticed flap. It is shorter than a flap, because packets sent
 * just before may arrive late.
 */
const SILENCE_MS = 60;
/** Two flaps look like one if the receiving process is not scheduled between them. */
export const NOTICED_SHARE_MIN = 0.5;

/** Packets of one direction between the master's zone and another zone are lost. The directions take turns. */
export const oneWay: Round = async (formation, random, number) => {
  const { masterZone, brokenZone, otherZone } = await zonesOf(formation, random.below(2));
  const ways = between(masterZone, brokenZone);
  const [broken, whole] = number % 2 === 0 ? ways : [ways[1], ways[0]];
  const [monitors, traffic] = await Promise.all([
    LinkMonitors.begin([masterZone, brokenZone, otherZone]),
    Traffic.begin(formation.proxies, `one-way:${number}`, random),
  ]);
  const epoch = await formation.epoch();
  const beforeMs = performance.now();
  broken[0].blockTo(broken[1]);
  const brokenMs = performance.now();
  await sleep(BROKEN_MS);
  const mendedMs = performance.now();
  broken[0].unblockTo(broken[1]);
  const [written] = await Promise.all([traffic.end(beforeMs), monitors.end()]);
  const problems = [
    ...monitors.notBlocked([broken], brokenMs, mendedMs),
    ...monitors.notOpen([whole, ...between(masterZone, otherZone)], brokenMs, mendedMs),
  ];
  return judged(formation, written, epoch, brokenZone, { brokenMs, mendedMs, problems });
};

/** The link of a replica's zone goes down and up five times a second. */
export const flapping: Round = async (formation, random, number) => {
  const { masterZone, brokenZone, otherZone } = await zonesOf(formation, random.below(2));
  const [monitors, traffic] = await Promise.all([
    LinkMonitors.begin([masterZone, brokenZone, otherZone]),
    Traffic.begin(formation.proxies, `flapping:${number}`, random),
  ]);
  const epoch = await formation.epoch();
  const brokenMs = performance.now();
  const flaps = await flap(brokenZone, FLAP_MS, BROKEN_MS);
  const mendedMs = performance.now();
  const [written] = await Promise.all([traffic.end(brokenMs), monitors.end()]);
  const problems = monitors.notOpen(between(masterZone, otherZone), brokenMs, mendedMs);
  const noticed = monitors.countSilences([brokenZone, masterZone], SILENCE_MS, brokenMs, mendedMs);
  if (noticed < flaps * NOTICED_SHARE_MIN)
    problems.push(`only ${noticed} of ${flaps} interruptions of a link were noticed`);
  return judged(formation, written, epoch, brokenZone, { brokenMs, mendedMs, problems });
};

/**
 * The whole group and its proxies are cut off from the config servers. The master goes on with the lease of its group. The
 * config servers may begin a failover, but can fence nobody, so no acknowledged write may be lost.
 */
export const cutGroup: Round = async (formation, random, number) => {
  const { configZones, dataZones, proxies } = formation;
  const ways = dataZones.flatMap((zone) => configZones.flatMap((other) => between(zone, other)));
  const watched = [(await formation.master()).zone, (await formation.leader()).zone];
  const [monitors, traffic] = await Promise.all([
    LinkMonitors.begin(watched),
    Traffic.begin(proxies, `cut-group:${number}`, random),
  ]);
  const epoch = await formation.epoch();
  const beforeMs = performance.now();
  for (const [from, to] of ways) from.blockTo(to);
  const brokenMs = performance.now();
  await sleep(BROKEN_MS);
  const mendedMs = performance.now();
  for (const [from, to] of ways) from.unblockTo(to);
  await formation.untilHealthy();
  const [written] = await Promise.all([traffic.end(beforeMs), monitors.end()]);
  return finishRound(formation, written, epoch, null, {
    measured: {
      'longest silence': Math.max(...proxies.map((proxy) => longestGap(written.through(proxy), brokenMs).ms)),
    },
    problems: monitors.notBlocked(between(watched[0], watched[1]), brokenMs, mendedMs),
  });
};

/** Disconnects and reconnects a zone repeatedly for some time. Returns how often. */
export async function flap(zone: Zone, eachMs: number, duringMs: number): Promise<number> {
  const untilMs = performance.now() + duringMs;
  let count = 0;
  for (; performance.now() < untilMs; count++) {
    zone.cut();
    await sleep(eachMs);
    zone.mend();
    await sleep(eachMs);
  }
  return count;
}

/** Returns the master's zone, the zone with the broken link, and the third one. */
async function zonesOf(
  formation: Formation,
  order: number,
): Promise<{ masterZone: Zone; brokenZone: Zone; otherZone: Zone }> {
  const { zone: masterZone } = await formation.master();
  const others = formation.dataZones.filter((zone) => zone !== masterZone);
  return { masterZone, brokenZone: others[order], otherZone: others[1 - order] };
}

interface Broken {
  readonly brokenMs: number;
  readonly mendedMs: number;
  readonly problems: readonly string[];
}

/**
 * Evaluates a round. Proxies that can reach the master must have served without errors. The proxy that cannot
 * is only reported.
 */
async function judged(
  formation: Formation,
  written: Written,
  epoch: number,
  brokenZone: Zone,
  { brokenMs, mendedMs, problems }: Broken,
): Promise<RoundResult> {
  const cutOff = formation.proxyIn(brokenZone);
  const reaching = formation.proxies.filter((proxy) => proxy !== cutOff);
  const gaps = reaching.map((proxy) => longestGap(written.through(proxy), brokenMs).ms);
  const beyond = written.through(cutOff);
  const backMs = beyond.acknowledged.find(({ sentMs }) => sentMs >= mendedMs)?.ackedMs ?? Infinity;
  return finishRound(formation, written, epoch, 0, {
    measured: {
      'longest silence': Math.max(...gaps),
      'cut-off proxy: longest silence': longestGap(beyond, brokenMs).ms,
      'cut-off proxy: first write after the repair': backMs - mendedMs,
    },
    served: written.throughAll(reaching),
    aside: new Map([...beyond.errors].map(([text, count]) => [`cut-off proxy: ${text}`, count])),
    problems,
  });
}
