/**
 * Clocks: compares the times of day of the members, config servers and machines, and finds the time of the cluster.
 *
 * Each machine has one vote, and so has each further clock on it. The cluster has a time only if most votes and most config servers
 * agree on it, so no single wrong clock becomes the time of the others. Without one, nobody is corrected (server/control/cluster-clock.ts),
 * but keys still do not pass to a clock that is ahead.
 *
 * A clock is kept as its distance from the monotonic clock of this process, so the time of day of this machine is only one of the votes.
 */
import { groupBy, type World } from '../../../base';
import { durationText } from '../../../parts/documents';
import type { NodeId } from '../../../raft';
import type { NodeInfo } from '../failover/info-reader';
import { hostOf, isGone } from '../machines/records';
import type { ConfigState } from '../state/state';

/** Together with the error of two readings, this stays below a second. */
const APART_MS_MAX = 750;
/** A reading is off by at most half of its round trip. */
const ROUND_TRIP_MS_MAX = 200;
/** A report can only be late, so the best of the last few counts. */
const REPORTS_KEPT = 10;
const NOTICED_CHANGE_MS = 50;
const READING_MS_MAX = 30_000;
const VERDICT_MS_MAX = 1000;

/** The clock of a process. A member has its id, a config server its address, and a machine its name. */
export interface Dial {
  readonly id: string;
  readonly host: string;
  readonly isConfig: boolean;
  readonly baseMs: number;
}

interface Reading {
  readonly baseMs: number;
  readonly atMs: number;
}

interface Verdict extends Reading {
  readonly state: ConfigState;
  readonly hasMajority: boolean;
  readonly wrong: readonly Dial[];
}

export class Clocks {
  private readonly members = new Map<string, Reading & { readonly correctionMs: number }>();
  /** Those of config servers by their numbers, and those of machines by their names. */
  private readonly reported = new Map<NodeId | string, readonly Reading[]>();
  private known: Verdict | null = null;

  constructor(private readonly host: { readonly id: NodeId; readonly state: ConfigState; readonly world: World }) {}

  /** The time of the cluster now, if it has one. */
  get clusterMs(): number | undefined {
    const { baseMs, hasMajority } = this.verdict;
    return hasMajority ? Math.floor(baseMs + this.nowMs) : undefined;
  }

  /** The time with which decisions are dated: that of this machine, unless most others have another. */
  get datingMs(): number {
    const ownMs = this.host.world.clock.wallMs();
    const usualMs = this.verdict.baseMs + this.nowMs;
    return this.verdict.wrong.length > 0 && Math.abs(ownMs - usualMs) > APART_MS_MAX ? Math.floor(usualMs) : ownMs;
  }

  /** The clocks that differ from most others, each with its lead. */
  get wrong(): (Dial & { readonly aheadMs: number })[] {
    const { baseMs, wrong } = this.verdict;
    return wrong.map((dial) => ({ ...dial, aheadMs: dial.baseMs - baseMs }));
  }

  isWrong(memberId: string): boolean {
    return this.verdict.wrong.some(({ id }) => id === memberId);
  }

  /** Why keys would expire sooner at one member than at another; else null. */
  whyEarlier(memberId: string, thanId: string): string | null {
    const [own, other] = [memberId, thanId].map((id) => this.members.get(id));
    const aheadMs = own && other ? own.baseMs + own.correctionMs - other.baseMs - other.correctionMs : 0;
    if (aheadMs <= APART_MS_MAX) return null;
    return `the clock of ${memberId} is ${durationText(aheadMs)} ahead of that of ${thanId}, so keys would expire early; set the wrong clock`;
  }

  noteMember(id: string, { clock }: NodeInfo, askedMs: number): void {
    const { members, nowMs } = this;
    if (clock === undefined || nowMs - askedMs > ROUND_TRIP_MS_MAX) return;
    const baseMs = clock.wallMs - clock.correctionMs - (askedMs + nowMs) / 2;
    this.noteChange(members.get(id), baseMs);
    members.set(id, { baseMs, correctionMs: clock.correctionMs, atMs: nowMs });
  }

  noteReport(id: NodeId | string, wallMs: number): void {
    const { nowMs, reported } = this;
    const earlier = reported.get(id) ?? [];
    this.noteChange(earlier.at(-1), wallMs - nowMs);
    reported.set(id, [...earlier, { baseMs: wallMs - nowMs, atMs: nowMs }].slice(-REPORTS_KEPT));
  }

  private noteChange(before: Reading | undefined, baseMs: number): void {
    if (before === undefined || Math.abs(baseMs - before.baseMs) > NOTICED_CHANGE_MS) this.known = null;
  }

  private get verdict(): Verdict {
    const { host, known, nowMs } = this;
    if (known?.state === host.state && nowMs - known.atMs < VERDICT_MS_MAX) return known;
    return (this.known = { ...judge(this.dials(), host.state), state: host.state, atMs: nowMs });
  }

  private dials(): Dial[] {
    const { members, nowMs, reported } = this;
    const { id: ownId, state, world } = this.host;
    const isFresh = ({ atMs }: Reading): boolean => nowMs - atMs <= READING_MS_MAX;
    for (const [id, reading] of members) if (!isFresh(reading) || !state.members.has(id)) members.delete(id);
    for (const [id, readings] of reported) if (!readings.some(isFresh)) reported.delete(id);
    const bestOf = (id: NodeId | string): number =>
      Math.max(...(reported.get(id) ?? []).filter(isFresh).map(({ baseMs }) => baseMs));
    const ofConfigs = state.configs.flatMap(({ address, id, peerAddress }): Dial | [] => {
      const baseMs = id === ownId ? world.clock.wallMs() - nowMs : bestOf(id);
      const name = address || peerAddress;
      return baseMs === -Infinity ? [] : { id: name, host: hostOf(name), isConfig: true, baseMs };
    });
    const ofMembers = Array.from(members, ([id, { baseMs }]) => ({ id, host: hostOf(id), isConfig: false, baseMs }));
    const ofMachines = (state.machines ?? [])
      .filter((each) => !isGone(each) && reported.has(each.host))
      .map(({ host }) => ({ id: host, host, isConfig: false, baseMs: bestOf(host) }));
    return [...ofMembers, ...ofConfigs, ...ofMachines];
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}

/** A machine without a reading counts against each majority. */
function judge(dials: readonly Dial[], { configs, members }: ConfigState): Omit<Verdict, 'atMs' | 'state'> {
  const byHost = groupBy(dials, ({ host }) => host);
  const votes = [...byHost.values()].flatMap((all) => all.filter((dial) => near(all, dial.baseMs)[0] === dial));
  const hosts = new Set([...members.keys(), ...configs.map((each) => each.address || each.peerAddress)].map(hostOf));
  const count = votes.length + [...hosts].filter((host) => !byHost.has(host)).length;
  const usualMs = medianOf(dials);
  const rivals = votes.filter(({ baseMs }) => Math.abs(baseMs - usualMs) > APART_MS_MAX);
  const [party] = [usualMs, ...rivals.map(({ baseMs }) => baseMs)]
    .map((baseMs) => near(dials, baseMs))
    .sort((a, b) => countAmong(votes, b) - countAmong(votes, a));
  const configCount = party.filter(({ isConfig }) => isConfig).length;
  const baseMs = medianOf(party);
  return {
    baseMs,
    hasMajority: 2 * countAmong(votes, party) > count && 2 * configCount > configs.length,
    wrong: dials.filter((dial) => Math.abs(dial.baseMs - baseMs) > APART_MS_MAX),
  };
}

function near(dials: readonly Dial[], baseMs: number): Dial[] {
  return dials.filter((dial) => Math.abs(dial.baseMs - baseMs) <= APART_MS_MAX);
}

function countAmong(votes: readonly Dial[], party: readonly Dial[]): number {
  const all = new Set(party);
  return votes.filter((vote) => all.has(vote)).length;
}

/** Of two middle ones, the earlier is taken. */
function medianOf(dials: readonly Dial[]): number {
  return dials.map(({ baseMs }) => baseMs).sort((a, b) => a - b)[(dials.length - 1) >> 1] ?? 0;
}
