/**
 * FailoverMachine: one change of master, from the decision to begin it to the decision that ends it.
 *
 * Both decisions are entries of the Raft log. The work between them is not in the log, and each operation may be
 * repeated safely. The leader calls `next` again and again with the current status of the members, and does the work
 * that `next` returns. The machine keeps nothing that cannot be found out again: a new leader creates its own
 * machine, which reaches the same point by itself. The phases, and what each waits for:
 *
 *     fencing      until the former master cannot acknowledge writes any more:
 *                  engine slotcache: its leases from the config servers and from its group have ended, or it has
 *                  confirmed that it pauses writes;
 *                  engine redis, and planned changes: all proxies act by the view in which this master gets
 *                  no new commands, or have lost their leases
 *     holding      planned changes only: until the master has paused writes and reported its position
 *     catching up  planned changes only: until the target has reached that position
 *     asking       other changes: until all other members have reported their offsets, at most 500 ms,
 *                  and one of them can be chosen (choose.ts)
 *     promoting    REPLICAOF NO ONE is sent, until the chosen replica reports that it is a master and that it
 *                  still has the data for which it was chosen
 *     ending       until the second decision is in the log
 *
 * If no replica can be chosen, the former master may remain master. If it is still the same process, being healthy
 * again is enough, because no replica was promoted. If it was restarted, it must not lack data that any member has
 * (returning.ts). A restarted master that has more data than the best replica is restored as well, because less is
 * lost that way. Restoring it does not need the end of its group's lease. No other process below the floor of the group
 * becomes master (floor.ts), unless an operator forces that or all members have answered and none has the keys.
 *
 * What always holds: no offset counts that was asked before fencing was complete, and no member is promoted before it
 * answered. All acknowledged writes happened before the end of fencing, so these answers cover them. The effect of an
 * operation is only read from answers to questions that were asked after it. Times are monotonic ms.
 */
import { assert, isFailpointOn } from '../base';
import { chooseReplica, type Candidate } from './choose';
import { isBelowFloor } from './floor';
import { isBefore, type ReplicationHistory } from './replication-history';
import {
  candidateOf,
  isNewerThan,
  positionOf,
  type LastSeenPosition,
  type MemberReport,
  type MemberStatus,
  type Position,
} from './report';
import { holdsData, mayReturn } from './returning';

/** What is known about a change of master when it begins. */
export interface FailoverPlan {
  readonly kind: 'automatic' | 'forced' | 'planned';
  readonly engine: 'slotcache' | 'redis';
  readonly formerMaster: string;
  /** The run ID of the former master's process; '' if unknown. */
  readonly formerRunId: string;
  /** The member that is to be master; '' for the best one. */
  readonly target: string;
  /** The other members of the group. */
  readonly others: readonly string[];
  /** The replication history of the group (replication-history.ts), as far as it was recorded. */
  readonly lineage: ReplicationHistory;
  /** A member below this position lacks keys that were moved to the group. */
  readonly floor?: Position | null;
  /** A replica that is known to lack more bytes is not chosen; 0 for no limit. */
  readonly lagLimitBytes: number;
  /** A planned change that takes longer is abandoned. */
  readonly switchTimeoutMs: number;
  /** How long the former master is to pause writes; longer than any lease that it may have. */
  readonly holdMs: number;
}

/** The current status, for `FailoverMachine.next`. */
export interface FailoverInput {
  readonly nowMs: number;
  /** When the lease of the former master has certainly expired. */
  readonly leaseEndsMs: number;
  /** Whether the other members may still grant the former master a lease. */
  readonly mayHaveGroupLease?: boolean;
  /** For how long the caller itself did not run since the machine was created. Limits on waiting leave that out. */
  readonly stalledMs?: number;
  /** Number of proxies that may still send commands to the former master. */
  readonly proxiesBehind: number;
  /** Whether a majority of the config servers considers the member down. */
  readonly isObjectivelyDown: (memberId: string) => boolean;
  /** The last known position of the former master; null if unknown. */
  readonly lastSeen: LastSeenPosition | null;
  readonly member: (memberId: string) => MemberStatus;
}

/** What the leader is to do now. Doing it twice is harmless. */
export type FailoverWork =
  | { readonly does: 'ask'; readonly memberId: string }
  /** Pause writes for `holdMs`. The position in the answer goes to {@link FailoverMachine.heldAt}. */
  | { readonly does: 'hold'; readonly memberId: string; readonly holdMs: number }
  | { readonly does: 'promote'; readonly memberId: string }
  | {
      readonly does: 'end';
      readonly newMaster: string;
      /** The run ID of the new master's process. */
      readonly runId: string;
      /** The stream that the new master has begun; '' if unknown. */
      readonly stream: string;
      /** The fork point: where the new master left the former master's stream. */
      readonly parting: Position;
      readonly bytesLostAtLeast: number;
      /** −1 if unknown. */
      readonly bytesLostAtMost: number;
    }
  /** The former master remains master, with this run ID. */
  | { readonly does: 'abandon'; readonly reason: string; readonly runId: string };

export type FailoverPhase = 'fencing' | 'holding' | 'catching-up' | 'asking' | 'promoting' | 'ending';

/** How long members that do not answer at once are waited for. */
const ANSWER_TIMEOUT_MS = 500;
/** Pauses before the same work is returned again, by kind of work. */
const ASK_AGAIN_MS = 50;
const WATCH_AGAIN_MS = 3;
const COMMAND_AGAIN_MS = 200;
const PROMOTION_TIMEOUT_MS = 2000;
const TARGET_TIMEOUT_MS = 2000;
const STUCK_AFTER_MS = 3000;

/**
 * The steps of one change of master. Call `next` repeatedly with the current status, and do the work that it returns,
 * until that is 'end' or 'abandon'. It promotes no replica while the former master may still acknowledge writes.
 */
export class FailoverMachine {
  phase: FailoverPhase = 'fencing';
  /** The finished phases and how long each took, ms. */
  readonly phases: { readonly phase: string; readonly ms: number }[] = [];
  /** `host:port offset` of each member that answered before the choice. */
  offsets: readonly string[] = [];
  private phaseSinceMs: number;
  /** When fencing was complete: the former master has acknowledged nothing since. */
  private fencedAtMs = Infinity;
  /** Since when fencing waits for nothing but the end of the group's lease. */
  private groupAwaitedMs = Infinity;
  /** `stalledMs` of the last input, and its value when the phase began. */
  private stalledMs = 0;
  private stalledBeforePhaseMs = 0;
  private heldPosition: (Position & { readonly atMs: number }) | null = null;
  private chosen: Candidate | null = null;
  /** Members that were to be promoted and did not become master. */
  private readonly failed = new Set<string>();
  /** Since when a restarted process is healthy at the former master's address; Infinity if there is none. */
  private restartSeenMs = Infinity;
  /** When each kind of work was last returned, by kind and member. */
  private readonly requestedAtMs = new Map<string, number>();

  constructor(
    readonly plan: FailoverPlan,
    private readonly beganMs: number,
  ) {
    this.phaseSinceMs = beganMs;
  }

  /** The former master pauses writes at this position, for the requested time. */
  heldAt(position: Position, nowMs: number): void {
    this.heldPosition ??= { ...position, atMs: nowMs };
  }

  /** Call this if 'end' or 'abandon' could not be recorded, or may not have been. `next` will return it again. */
  retryEnd(): void {
    this.requestedAtMs.clear();
  }

  /** Whether no member could be chosen, or could fence the former master, for 3 s: operators should be informed. */
  isInVain(nowMs: number): boolean {
    if (this.phase === 'fencing') return nowMs - this.groupAwaitedMs >= STUCK_AFTER_MS;
    return this.phase === 'asking' && nowMs - this.phaseSinceMs >= STUCK_AFTER_MS;
  }

  /** Returns the work to do now, given the current status. */
  next(input: FailoverInput): FailoverWork[] {
    const { kind, formerMaster, formerRunId: runId } = this.plan;
    this.stalledMs = input.stalledMs ?? 0;
    const reason = kind === 'planned' && this.phase !== 'ending' ? this.whySwitchFails(input) : null;
    if (reason !== null)
      return this.throttled('abandon', formerMaster, input.nowMs, { does: 'abandon', reason, runId });
    for (;;) {
      const { phase } = this;
      const work = this.workOf(phase, input);
      if (this.phase === phase) return work;
    }
  }

  private whySwitchFails({ nowMs, isObjectivelyDown }: FailoverInput): string | null {
    const { formerMaster, switchTimeoutMs } = this.plan;
    if (this.heldPosition === null && isObjectivelyDown(formerMaster)) return `${formerMaster} is down`;
    // Stalls are excused only in part, because the pause of the master and the patience of the proxies run on.
    const limitMs = switchTimeoutMs + Math.min(this.stalledMs, switchTimeoutMs / 2);
    return nowMs - this.beganMs >= limitMs ? `not finished within ${switchTimeoutMs} ms; it was ${this.phase}` : null;
  }

  private workOf(phase: FailoverPhase, input: FailoverInput): FailoverWork[] {
    switch (phase) {
      case 'fencing':
        return this.fence(input);
      case 'holding':
        return this.waitForHold(input);
      case 'catching-up':
        return this.catchUp(input);
      case 'asking':
        return this.askAll(input);
      case 'promoting':
        return this.promote(input);
      case 'ending':
        return this.end(input);
    }
  }

  private fence(input: FailoverInput): FailoverWork[] {
    const { kind, engine } = this.plan;
    if (kind === 'planned') {
      if (input.proxiesBehind > 0) return [];
      return this.enter('holding', input.nowMs);
    }
    if (this.isFenced(engine, input)) return this.enter('asking', input.nowMs);
    // A healthy master that is replaced by force pauses writes too: less is lost, and fencing ends sooner.
    const hold = kind === 'forced' ? this.requestHold(input) : [];
    return input.mayHaveGroupLease ? [...hold, ...this.awaitGroup(input)] : hold;
  }

  /** Asks the members whether they still grant leases. If none stops, only the former master can end the change. */
  private awaitGroup(input: FailoverInput): FailoverWork[] {
    const { nowMs, leaseEndsMs, member } = input;
    const { others, holdMs } = this.plan;
    if (nowMs >= leaseEndsMs) this.groupAwaitedMs = Math.min(this.groupAwaitedMs, nowMs);
    const waitedMs = nowMs - this.groupAwaitedMs;
    const reachable = others.filter((id) => member(id).isReachable);
    if (waitedMs >= (reachable.length === 0 ? 0 : holdMs)) {
      const restoration = this.restoreFormer(null, input);
      if (restoration !== null && restoration !== 'wait') return restoration;
    }
    const pace = waitedMs >= 0 && waitedMs < ANSWER_TIMEOUT_MS ? 'watch' : 'ask';
    return reachable.flatMap((memberId) => this.throttled(pace, memberId, nowMs, { does: 'ask', memberId }));
  }

  private isFenced(engine: FailoverPlan['engine'], input: FailoverInput): boolean {
    if (engine === 'redis') return input.proxiesBehind === 0 || isFailpointOn('proxies-not-waited');
    if (this.heldPosition !== null) return true;
    return (
      !input.mayHaveGroupLease && (input.nowMs >= input.leaseEndsMs || isFailpointOn('promote-before-lease-expiry'))
    );
  }

  private waitForHold(input: FailoverInput): FailoverWork[] {
    if (this.heldPosition !== null) return this.enter('catching-up', input.nowMs);
    return this.requestHold(input);
  }

  private requestHold({ nowMs, member }: FailoverInput): FailoverWork[] {
    const { formerMaster, formerRunId, holdMs } = this.plan;
    const { isReachable, report } = member(formerMaster);
    // The pause of another process at that address would prove nothing about the former master.
    const isOther = formerRunId !== '' && report !== null && report.runId !== formerRunId;
    if (this.heldPosition !== null || !isReachable || isOther) return [];
    const work: FailoverWork = { does: 'hold', memberId: formerMaster, holdMs };
    return this.throttled('hold', formerMaster, nowMs, work);
  }

  private catchUp(input: FailoverInput): FailoverWork[] {
    const { target } = this.plan;
    const held = this.heldPosition!;
    const { report, askedMs, isDown } = input.member(target);
    if (report !== null && !isDown && askedMs >= held.atMs && !report.isSyncing && !report.isLoading) {
      const { stream, offset } = positionOf(report);
      if (stream === held.stream && offset >= held.offset) {
        this.choose({ ...this.candidate(target, input), stream, offset: held.offset }, input);
        return [];
      }
    }
    return this.throttled('watch', target, input.nowMs, { does: 'ask', memberId: target });
  }

  private askAll(input: FailoverInput): FailoverWork[] {
    const { nowMs } = input;
    const waitedMs = this.waitedInPhaseMs(nowMs);
    const targets = this.possibleTargets(waitedMs);
    const answered = targets.filter((id) => isNewerThan(input.member(id), this.phaseSinceMs));
    const silent = targets.filter((id) => !answered.includes(id));
    // A former master that is reachable again may have more data than any replica.
    const former = input.member(this.plan.formerMaster);
    const mayFormerAnswer = former.isReachable && !isNewerThan(former, this.phaseSinceMs);
    // Only members that are objectively down are not waited for: this observer alone may be wrong.
    const isComplete = !mayFormerAnswer && silent.every((id) => input.isObjectivelyDown(id));
    if (isComplete || waitedMs >= ANSWER_TIMEOUT_MS) {
      const chosen = this.chooseBest(answered, input);
      const restoration = this.restoreFormer(chosen, input);
      if (restoration !== null && restoration !== 'wait') return restoration;
      const best = restoration === 'wait' ? null : (chosen ?? this.chooseFromNewestStream(answered, input));
      if (best !== null) {
        this.choose(best, input);
        return [];
      }
    }
    return [...silent, ...answered, this.plan.formerMaster].flatMap((memberId) =>
      input.member(memberId).isReachable ? this.throttled('ask', memberId, nowMs, { does: 'ask', memberId }) : [],
    );
  }

  /**
   * Returns the members that may be chosen. If the requested target cannot be promoted in time, that is all of them.
   */
  private possibleTargets(waitedMs: number): readonly string[] {
    const { target, others } = this.plan;
    return target === '' || waitedMs >= TARGET_TIMEOUT_MS ? others : others.filter((id) => id === target);
  }

  private chooseBest(answered: readonly string[], input: FailoverInput): Candidate | null {
    const { lineage, lagLimitBytes, kind, target } = this.plan;
    const candidates = answered.map((id) => this.candidate(id, input));
    this.offsets = candidates.map(({ memberId, offset }) => `${memberId} ${offset}`);
    const untried = candidates.filter(({ memberId }) => !this.failed.has(memberId));
    if (untried.length === 0) this.failed.clear();
    // A target that an operator has named is taken even if data are lost.
    const named =
      kind === 'forced' ? untried.find(({ memberId, isHealthy }) => memberId === target && isHealthy) : undefined;
    if (named !== undefined) return named;
    const rules = {
      stream: this.formerStream(input),
      lineage,
      masterOffset: input.lastSeen?.offset ?? -1,
      lagLimitBytes,
      isForced: kind === 'forced',
    };
    // A barred member stays in the list, because it still shows which stream was the last one.
    const allowed = untried.map((one) =>
      this.isBarred(input.member(one.memberId).report!, input) ? { ...one, isHealthy: false } : one,
    );
    return chooseReplica(allowed, rules) ?? (rules.isForced ? chooseReplica(untried, rules) : null);
  }

  /** Whether the member lacks moved keys that another member has, or may have. */
  private isBarred(report: MemberReport, { member, lastSeen }: FailoverInput): boolean {
    const { plan } = this;
    if (!isBelowFloor(report, plan, lastSeen)) return false;
    return [plan.formerMaster, ...plan.others].map(member).some((status) => {
      if (!isNewerThan(status, this.phaseSinceMs)) return true;
      const other = status.report!;
      if (other.isLoading || other.runId === plan.formerRunId) return true;
      return positionOf(other, plan.lineage).offset >= plan.floor!.offset && !isBelowFloor(other, plan, lastSeen);
    });
  }

  /**
   * Chooses a member when none is in the stream of the former master and the former master cannot be restored. That
   * stream may have ended before any replica followed it.
   *
   * If all members including the former master have answered, no missing member can have more data. Then the best
   * member of the newest recorded stream is chosen.
   */
  private chooseFromNewestStream(answered: readonly string[], input: FailoverInput): Candidate | null {
    const { lineage, others, formerMaster } = this.plan;
    const former = input.member(formerMaster);
    const isFormerKnown = isNewerThan(former, this.phaseSinceMs) && !former.report!.isLoading;
    if (!isFormerKnown || answered.length < others.length) return null;
    const untried = answered.filter((id) => !this.failed.has(id) && !this.isBarred(input.member(id).report!, input));
    const candidates = untried.map((id) => this.candidate(id, input));
    const newestFirst = [...lineage].reverse();
    const entry = newestFirst.find(({ stream }) => candidates.some((one) => one.stream === stream));
    const stream = entry?.stream ?? '';
    return chooseReplica(candidates, { stream, lineage, masterOffset: -1, lagLimitBytes: 0, isForced: false });
  }

  /**
   * Returns the stream of the former master. It may have changed after it was last seen here: another observer may
   * have recorded the change, or a restarted master reports it from its files. Offsets continue when the stream
   * changes, so the higher offset belongs to the newer stream.
   */
  private formerStream(input: FailoverInput): string {
    const { lastSeen } = input;
    const { lineage } = this.plan;
    const former = this.formerReport(input);
    const recorded = lineage.at(-1)?.stream ?? '';
    const stream = lastSeen === null || isBefore(lineage, lastSeen.stream, recorded) ? recorded : lastSeen.stream;
    if (former === null || former.runId === this.plan.formerRunId || !holdsData(former)) return stream;
    const position = positionOf(former);
    return position.stream !== '' && position.offset >= (lastSeen?.offset ?? -1) ? position.stream : stream;
  }

  /** Returns the report of the process at the former master's address if it is healthy and a master; else null. */
  private formerReport(input: FailoverInput): MemberReport | null {
    const status = input.member(this.plan.formerMaster);
    if (!status.isReachable || !isNewerThan(status, this.phaseSinceMs)) return null;
    const report = status.report!;
    return report.role === 'master' && !report.isLoading && report.runId !== '' ? report : null;
  }

  /**
   * Restores the former master if no other member can be promoted, or if it was restarted and has more data than the
   * best of the others. Returns 'wait' if this cannot be decided yet, and null if it is not restored.
   */
  private restoreFormer(best: Candidate | null, input: FailoverInput): FailoverWork[] | 'wait' | null {
    const { formerMaster, formerRunId, kind } = this.plan;
    const report = this.formerReport(input);
    if (report === null) {
      this.restartSeenMs = Infinity;
      return null;
    }
    const { runId } = report;
    const isSame = runId === formerRunId;
    if (!isSame) this.restartSeenMs = Math.min(this.restartSeenMs, input.nowMs);
    if (best !== null) {
      const { stream, offset } = positionOf(report);
      const hasMore = stream === best.stream && offset > best.offset;
      if (isSame || kind === 'forced' || !hasMore) return null;
    }
    const when = isSame ? 'now' : this.whenToRestore(report, input);
    if (when === 'never') return null;
    // As long as a majority considers it down it would be replaced again at once. Opinions take a moment to change.
    const hasJustRestarted = !isSame && input.nowMs - this.restartSeenMs < ANSWER_TIMEOUT_MS;
    if (when === 'later' || input.isObjectivelyDown(formerMaster))
      return hasJustRestarted || best === null ? 'wait' : null;
    const reason =
      best === null
        ? `no other member could be promoted, and the former master is ${isSame ? 'healthy again' : 'back'}`
        : 'the former master is back and has more data than any other member';
    return this.throttled('abandon', formerMaster, input.nowMs, { does: 'abandon', reason, runId });
  }

  /**
   * When the restarted master may be restored: `later` while members that may have been restarted with it have not
   * reported their data.
   */
  private whenToRestore(report: MemberReport, input: FailoverInput): 'now' | 'later' | 'never' {
    const { others, lineage } = this.plan;
    const reached = others.map((id) => input.member(id)).filter(({ isReachable }) => isReachable);
    if (!reached.every((status) => isNewerThan(status, this.phaseSinceMs))) return 'later';
    if (this.isBarred(report, input)) return 'never';
    const reports = reached.map((status) => status.report!);
    const areAll = reached.length === others.length;
    if (!mayReturn(report, reports, areAll, lineage)) return 'never';
    return areAll || input.nowMs - this.restartSeenMs >= ANSWER_TIMEOUT_MS ? 'now' : 'later';
  }

  private candidate(memberId: string, { member, lastSeen }: FailoverInput): Candidate {
    return candidateOf(memberId, member(memberId), this.plan.formerMaster, lastSeen, this.plan.lineage);
  }

  private choose(chosen: Candidate, { nowMs }: FailoverInput): void {
    assert(this.phase === 'asking' || this.phase === 'catching-up', 'a member is chosen only after fencing');
    this.chosen = chosen;
    this.enter('promoting', nowMs);
  }

  private promote(input: FailoverInput): FailoverWork[] {
    const { nowMs } = input;
    const { memberId, stream, offset } = this.chosen!;
    const status = input.member(memberId);
    if (isFailpointOn('end-without-role-check') && this.requestedAtMs.has(`promote ${memberId}`)) {
      return this.enter('ending', nowMs);
    }
    if (isNewerThan(status, this.phaseSinceMs) && status.report!.role === 'master') {
      const reached = positionOf(status.report!, this.plan.lineage);
      if (reached.stream === stream && reached.offset >= offset) {
        // It may have been restarted since it was chosen, and still has its data.
        this.chosen = { ...this.chosen!, runId: status.report!.runId };
        return this.enter('ending', nowMs);
      }
      return this.chooseAgain(nowMs);
    }
    if (status.isDown || this.waitedInPhaseMs(nowMs) >= PROMOTION_TIMEOUT_MS) return this.chooseAgain(nowMs);
    if (!status.isReachable) return [];
    return [
      ...this.throttled('promote', memberId, nowMs, { does: 'promote', memberId }),
      ...this.throttled('watch', memberId, nowMs, { does: 'ask', memberId }),
    ];
  }

  private chooseAgain(nowMs: number): FailoverWork[] {
    this.failed.add(this.chosen!.memberId);
    // The target of a planned change is fixed: it is tried again until the change times out.
    return this.enter(this.plan.kind === 'planned' ? 'catching-up' : 'asking', nowMs);
  }

  private end(input: FailoverInput): FailoverWork[] {
    const { memberId, runId, stream, offset } = this.chosen!;
    const { report } = input.member(memberId);
    const reached =
      report === null || report.role === 'replica' ? { stream, offset } : positionOf(report, this.plan.lineage);
    const forkPoint = reached.stream === stream ? reached : { stream, offset };
    return this.throttled('end', memberId, input.nowMs, {
      does: 'end',
      newMaster: memberId,
      runId,
      stream: report?.role === 'master' ? report.stream : '',
      parting: forkPoint,
      ...this.bytesLost(forkPoint, input.lastSeen),
    });
  }

  /** The former master may have written more after it was last seen, unless it was paused or fenced by then. */
  private bytesLost(
    forkPoint: Position,
    lastSeen: LastSeenPosition | null,
  ): { bytesLostAtLeast: number; bytesLostAtMost: number } {
    const last = this.heldPosition ?? lastSeen;
    if (last === null || last.stream !== forkPoint.stream) return { bytesLostAtLeast: 0, bytesLostAtMost: -1 };
    const bytesLostAtLeast = Math.max(0, last.offset - forkPoint.offset);
    const isFinal = this.heldPosition !== null || lastSeen!.askedMs >= this.fencedAtMs;
    return { bytesLostAtLeast, bytesLostAtMost: isFinal ? bytesLostAtLeast : -1 };
  }

  private waitedInPhaseMs(nowMs: number): number {
    return nowMs - this.phaseSinceMs - (this.stalledMs - this.stalledBeforePhaseMs);
  }

  private enter(phase: FailoverPhase, nowMs: number): FailoverWork[] {
    assert(phase !== 'ending' || this.phase === 'promoting', 'a new master is promoted before it is recorded');
    if (this.phase === 'fencing') this.fencedAtMs = nowMs;
    this.phases.push({ phase: this.phase, ms: Math.round(nowMs - this.phaseSinceMs) });
    this.phase = phase;
    this.phaseSinceMs = nowMs;
    this.stalledBeforePhaseMs = this.stalledMs;
    this.requestedAtMs.clear();
    return [];
  }

  /** Returns the work, or none if the same work was returned a moment ago. */
  private throttled(operation: string, memberId: string, nowMs: number, work: FailoverWork): FailoverWork[] {
    const key = `${operation} ${memberId}`;
    const pauseMs = operation === 'ask' ? ASK_AGAIN_MS : operation === 'watch' ? WATCH_AGAIN_MS : COMMAND_AGAIN_MS;
    if (nowMs - (this.requestedAtMs.get(key) ?? -Infinity) < pauseMs) return [];
    this.requestedAtMs.set(key, nowMs);
    return [work];
  }
}
