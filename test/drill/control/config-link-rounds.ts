/**
 * Rounds with broken links between five config servers. They have network links of their own, so data traffic
 * must not notice anything. A broken link may cost at most one change of leader (C3: PreVote and CheckQuorum),
 * and changes must still be possible.
 */
import type { Random } from '../../../src/base';
import { sleep } from '../../harness/until';
import { shuffled } from '../load';
import { ConfigHistory } from './config-history';
import type { Formation } from './formation';
import { flap, NOTICED_SHARE_MIN } from './link-rounds';
import { longestGap } from './prober';
import { finishRound, type Round, type RoundResult } from './round';
import { Traffic } from './round-traffic';
import { LinkMonitors, type Direction } from './link-monitors';
import type { Zone } from '../../harness/zones';

const BROKEN_MS = 2500;
const FLAP_MS = 200;
/** A pause of at least this length counts as a noticed flap. */
const SILENCE_MS = 120;

/** A fault of the links between config servers. */
interface Break {
  /** Applies the fault. Resolves when it is time to repair it. */
  readonly strike: () => Promise<void>;
  readonly mend: () => void;
  /** The directions that must have been blocked all the time. */
  readonly broken: readonly Direction[];
  /** The directions that must have stayed open. */
  readonly whole: readonly Direction[];
  /** Further checks of the measured links. Returns what is wrong. */
  readonly check?: (monitors: LinkMonitors, brokenMs: number, mendedMs: number) => string[];
}

/**
 * Packets of one direction between the leader and other config servers are lost. The four cases take turns:
 * from the leader to one other, from one other to the leader, from the leader to all others, from all others to
 * the leader.
 */
export const configOneWay: Round = (formation, random, number) =>
  broken(formation, random, `config-one-way:${number}`, (leader) => {
    const others = formation.configZones.filter((zone) => zone !== leader);
    const concerned = number % 4 < 2 ? [others[random.below(others.length)]] : others;
    const to = concerned.map((zone): Direction => [leader, zone]);
    const from = concerned.map((zone): Direction => [zone, leader]);
    return number % 2 === 0 ? lasting(to, from) : lasting(from, to);
  });

/** Each config server reaches only two others. So each one sees a majority, but no two see the same one. */
export const configRing: Round = (formation, random, number) =>
  broken(formation, random, `config-ring:${number}`, () => {
    const ring = shuffled(formation.configZones, random);
    const ways = ring.flatMap((zone, i) =>
      ring.flatMap((other, j): { way: Direction; isNear: boolean }[] =>
        i === j ? [] : [{ way: [zone, other], isNear: [1, ring.length - 1].includes(Math.abs(i - j)) }],
      ),
    );
    return lasting(
      ways.flatMap(({ way, isNear }) => (isNear ? [] : [way])),
      ways.flatMap(({ way, isNear }) => (isNear ? [way] : [])),
    );
  });

/** The link of the leader or of another config server, in turns, goes down and up repeatedly. */
export const configFlapping: Round = (formation, random, number) =>
  broken(formation, random, `config-flapping:${number}`, (leader) => {
    const others = shuffled(
      formation.configZones.filter((zone) => zone !== leader),
      random,
    );
    const victim = number % 2 === 0 ? others.pop()! : leader;
    const rest = formation.configZones.filter((zone) => zone !== victim);
    let flaps = 0;
    return {
      strike: async () => {
        flaps = await flap(victim, FLAP_MS, BROKEN_MS);
      },
      mend: () => undefined,
      broken: [],
      whole: rest.flatMap((zone) => rest.flatMap((other): Direction[] => (zone === other ? [] : [[zone, other]]))),
      check: (monitors, brokenMs, mendedMs) => {
        const noticed = monitors.countSilences([victim, rest[0]], SILENCE_MS, brokenMs, mendedMs);
        return noticed < flaps * NOTICED_SHARE_MIN
          ? [`only ${noticed} of ${flaps} interruptions of a link were noticed`]
          : [];
      },
    };
  });

/** Blocks these directions for some time, and leaves the others open. */
function lasting(broken: readonly Direction[], whole: readonly Direction[]): Break {
  return {
    strike: () => {
      for (const [from, to] of broken) from.blockTo(to);
      return sleep(BROKEN_MS);
    },
    mend: () => {
      for (const [from, to] of broken) from.unblockTo(to);
    },
    broken,
    whole,
  };
}

/** Runs a round with the fault that `choose` returns for the leader's zone. */
async function broken(
  formation: Formation,
  random: Random,
  name: string,
  choose: (leader: Zone) => Break,
): Promise<RoundResult> {
  const [monitors, traffic, history] = await Promise.all([
    LinkMonitors.begin(formation.configZones),
    Traffic.begin(formation.proxies, name, random),
    ConfigHistory.begin(formation, name, random),
  ]);
  const epoch = await formation.epoch();
  const term = await formation.term();
  const { strike, mend, broken, whole, check } = choose((await formation.leader()).zone);
  const beforeMs = performance.now();
  const striking = strike();
  const brokenMs = performance.now();
  await striking;
  const mendedMs = performance.now();
  mend();
  const [written] = await Promise.all([traffic.end(beforeMs), monitors.end()]);
  const historyProblems = await history.end();
  return finishRound(formation, written, epoch, 0, {
    measured: {
      'changes of leader': formation.leadersSince(term),
      'longest time without a change': history.longestGap(beforeMs),
      'longest silence': Math.max(...formation.proxies.map((proxy) => longestGap(written.through(proxy), beforeMs).ms)),
    },
    problems: [
      ...historyProblems,
      ...monitors.notBlocked(broken, brokenMs, mendedMs),
      ...monitors.notOpen(whole, brokenMs, mendedMs),
      ...(check?.(monitors, brokenMs, mendedMs) ?? []),
    ],
    aside: new Map([['changes and reads of a setting', history.length]]),
  });
}
