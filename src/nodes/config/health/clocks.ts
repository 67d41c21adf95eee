/**
 * Clocks: collects the times of day of the members, config servers and machines, and knows the time of the cluster.
 *
 * That time is found by a vote (clock-vote.ts), and members that are off correct theirs by it (server/control/cluster-clock.ts).
 * Without a majority nobody is corrected. Even then, no switch and no move passes keys to a member whose clock is ahead.
 *
 * Each clock is kept as its *offset* from the monotonic clock of this process. So readings of different moments can be compared,
 * and the time of day of this machine is only one of the votes.
 */
import type { World } from '../../../base';
import { durationText } from '../../../parts/documents';
import type { NodeId } from '../../../raft';
import type { NodeInfo } from '../failover/info-reader';
import { hostOf, isGone } from '../machines/records';
import type { ConfigState } from '../state/state';
import { APART_MS_MAX, voteOn, type ProcessClock, type Vote } from './clock-vote';

/** A reading of a member is off by up to half of its round trip, so a slower one is dropped. */
const ROUND_TRIP_MS_MAX = 200;
/** A delay makes the offset of a report too small. So the largest offset among this number of reports counts. */
const REPORTS_KEPT = 10;
const READING_AGE_MS_MAX = 30_000;
/** A vote is repeated after this time, when the state changes, and when a clock jumps by more than JUMP_MS. */
const VOTE_AGE_MS_MAX = 1000;
const JUMP_MS = 50;

interface Reading {
  readonly offsetMs: number;
  /** When it was taken, on the monotonic clock. */
  readonly atMs: number;
}

export class Clocks {
  /** The offset is that of the member's machine. The member adds `correctionMs` to it. */
  private readonly members = new Map<string, Reading & { readonly correctionMs: number }>();
  /** The last reports of each config server by its number, and of each machine by its name. */
  private readonly reports = new Map<NodeId | string, readonly Reading[]>();
  private lastVote: (Vote & { readonly state: ConfigState; readonly atMs: number }) | null = null;

  constructor(private readonly host: { readonly id: NodeId; readonly state: ConfigState; readonly world: World }) {}

  /** The time of the cluster now, if it has one. */
  get clusterMs(): number | undefined {
    const { hasMajority, offsetMs } = this.vote;
    return hasMajority ? Math.floor(offsetMs + this.nowMs) : undefined;
  }

  /** The time with which decisions are dated: that of this machine, unless most others have another. */
  get datingMs(): number {
    const { offsetMs, wrong } = this.vote;
    const ownMs = this.host.world.clock.wallMs();
    const votedMs = offsetMs + this.nowMs;
    const isOutvoted = wrong.length > 0 && Math.abs(ownMs - votedMs) > APART_MS_MAX;
    return isOutvoted ? Math.floor(votedMs) : ownMs;
  }

  /** The clocks that differ from most others. `aheadMs` is negative for one that is behind. */
  get wrong(): (ProcessClock & { readonly aheadMs: number })[] {
    const { offsetMs, wrong } = this.vote;
    return wrong.map((clock) => ({ ...clock, aheadMs: clock.offsetMs - offsetMs }));
  }

  isWrong(memberId: string): boolean {
    return this.vote.wrong.some(({ id }) => id === memberId);
  }

  /** Returns why keys would expire sooner at one member than at another, or null if they would not. */
  whyEarlier(memberId: string, thanId: string): string | null {
    const member = this.members.get(memberId);
    const other = this.members.get(thanId);
    if (member === undefined || other === undefined) return null;
    const aheadMs = member.offsetMs + member.correctionMs - other.offsetMs - other.correctionMs;
    if (aheadMs <= APART_MS_MAX) return null;
    return `the clock of ${memberId} is ${durationText(aheadMs)} ahead of that of ${thanId}, so keys would expire early; set the wrong clock`;
  }

  /** @param askedMs when the member was asked for this INFO, on the monotonic clock */
  noteMember(id: string, { clock }: NodeInfo, askedMs: number): void {
    const { members, nowMs } = this;
    if (clock === undefined || nowMs - askedMs > ROUND_TRIP_MS_MAX) return;
    const answeredMs = (askedMs + nowMs) / 2;
    const offsetMs = clock.wallMs - clock.correctionMs - answeredMs;
    this.dropVoteAfterJump(members.get(id), offsetMs);
    members.set(id, { offsetMs, correctionMs: clock.correctionMs, atMs: nowMs });
  }

  noteReport(id: NodeId | string, wallMs: number): void {
    const { nowMs, reports } = this;
    const offsetMs = wallMs - nowMs;
    const earlier = reports.get(id) ?? [];
    this.dropVoteAfterJump(earlier.at(-1), offsetMs);
    reports.set(id, [...earlier, { offsetMs, atMs: nowMs }].slice(-REPORTS_KEPT));
  }

  private dropVoteAfterJump(before: Reading | undefined, offsetMs: number): void {
    if (before === undefined || Math.abs(offsetMs - before.offsetMs) > JUMP_MS) this.lastVote = null;
  }

  private get vote(): Vote {
    const { lastVote, nowMs } = this;
    const { state } = this.host;
    if (lastVote?.state === state && nowMs - lastVote.atMs < VOTE_AGE_MS_MAX) return lastVote;
    this.dropOldReadings(nowMs);
    this.lastVote = { ...voteOn(this.knownClocks(), state), state, atMs: nowMs };
    return this.lastVote;
  }

  private dropOldReadings(nowMs: number): void {
    const { host, members, reports } = this;
    const isFresh = ({ atMs }: Reading): boolean => nowMs - atMs <= READING_AGE_MS_MAX;
    for (const [id, reading] of members) if (!isFresh(reading) || !host.state.members.has(id)) members.delete(id);
    for (const [id, readings] of reports) {
      const fresh = readings.filter(isFresh);
      if (fresh.length > 0) reports.set(id, fresh);
      else reports.delete(id);
    }
  }

  private knownClocks(): ProcessClock[] {
    const { id: ownId, state, world } = this.host;
    const clocks: ProcessClock[] = [];
    for (const [id, { offsetMs }] of this.members) clocks.push({ id, host: hostOf(id), isConfig: false, offsetMs });
    for (const config of state.configs) {
      const id = config.address || config.peerAddress;
      const offsetMs = config.id === ownId ? world.clock.wallMs() - this.nowMs : this.reportedOffsetOf(config.id);
      if (offsetMs !== null) clocks.push({ id, host: hostOf(id), isConfig: true, offsetMs });
    }
    for (const machine of state.machines ?? []) {
      const { host } = machine;
      const offsetMs = this.reportedOffsetOf(host);
      if (offsetMs !== null && !isGone(machine)) clocks.push({ id: host, host, isConfig: false, offsetMs });
    }
    return clocks;
  }

  private reportedOffsetOf(id: NodeId | string): number | null {
    const readings = this.reports.get(id);
    return readings === undefined ? null : Math.max(...readings.map(({ offsetMs }) => offsetMs));
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
