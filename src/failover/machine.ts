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
 *                  and one of them can be chosen (succession.ts)
 *     promoting    REPLICAOF NO ONE is sent, until the chosen replica reports that it is a master and that it
 *                  still has the data for which it was chosen
 *     ending       until the second decision is in the log
 *
 * The choice may fall on the former master, if it answers again or has restarted. The change is then abandoned. That
 * does not need the end of its group's lease.
 *
 * What always holds: no offset counts that was asked before fencing was complete, and no member is promoted before it
 * answered. All acknowledged writes happened before the end of fencing, so these answers cover them. The effect of an
 * operation is only read from answers to questions that were asked after it. Times are monotonic ms.
 */
import { assert, isFailpointOn } from '../base';
import type { Candidate } from './choose';
import { Copies, type Copy } from './copies';
import type { Confirmers, DataEvidence } from './evidence';
import type { ReplicationHistory } from './replication-history';
import {
  candidateOf,
  isNewerThan,
  positionOf,
  type LastSeenPosition,
  type MemberStatus,
  type Position,
} from './report';
import { holdsData } from './returning';
import { knownLossBytes, successionOf } from './succession';
import { ANSWER_TIMEOUT_MS } from './verdict';

/** What is known about a change of master when it begins. */
export interface FailoverPlan {
  readonly kind: 'automatic' | 'forced' | 'planned';
  readonly engine: 'slotcache' | 'redis';
  readonly formerMaster: string;
  /** The run ID of the former master's process; '' if unknown. */
  readonly formerRunId: string;
  /** The member that is to be master; '' for the best one. */
  readonly target: string;
  /** A forced change only skips the detection, and chooses as carefully as an automatic one. */
  readonly refusesLoss?: boolean;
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
  /** The `write-quorum` of the former master. */
  readonly writeQuorum?: number;
  /** Who has confirmed the writes of the former master. @internal */
  readonly confirmers?: Confirmers | null;
  /** Whether the group has waited long enough for members that may have newer data. */
  readonly isOverdue?: boolean;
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
  | {
      readonly does: 'abandon';
      readonly reason: string;
      readonly runId: string;
      /** Present if it has restarted: where it goes on, and what it has lost. */
      readonly restart?: {
        readonly parting: Position;
        readonly bytesLostAtLeast: number;
        readonly bytesLostAtMost: number;
      };
    };

export type FailoverPhase = 'fencing' | 'holding' | 'catching-up' | 'asking' | 'promoting' | 'ending';

/** Pauses before the same work is returned again, by kind of work. */
const ASK_AGAIN_MS = 50;
const WATCH_AGAIN_MS = 3;
const COMMAND_AGAIN_MS = 200;
const PROMOTION_TIMEOUT_MS = 2000;
const TARGET_TIMEOUT_MS = 2000;
/** How long replicas may take to get the last writes of a former master that answers. */
const CATCH_UP_MS = 1000;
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
  /** Since when fencing waits for nothing but the end of the group's lease. */
  private groupAwaitedMs = Infinity;
  /** `stalledMs` of the last input, and its value when the phase began. */
  private stalledMs = 0;
  private stalledBeforePhaseMs = 0;
  private heldPosition: (Position & { readonly atMs: number }) | null = null;
  private chosen: Candidate | null = null;
  /** Members that were to be promoted and did not become master. */
  private readonly failed = new Set<string>();
  /** The copies among which the choice was made. @internal */
  copies: Copies | null = null;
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
    const { formerMaster, holdMs, others, target } = this.plan;
    if (nowMs >= leaseEndsMs) this.groupAwaitedMs = Math.min(this.groupAwaitedMs, nowMs);
    const waitedMs = nowMs - this.groupAwaitedMs;
    const reachable = others.filter((id) => member(id).isReachable);
    if (waitedMs >= (reachable.length === 0 || target === formerMaster ? 0 : holdMs)) {
      const successor = this.successor(input, others);
      if (successor !== null) return this.restore(successor, input);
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
        const candidate = candidateOf(target, input.member(target), this.plan.formerMaster, input.lastSeen);
        this.copies = new Copies(this.evidenceOf(input), held.atMs);
        this.choose({ ...candidate, stream, offset: held.offset }, input);
        return [];
      }
    }
    return this.throttled('watch', target, input.nowMs, { does: 'ask', memberId: target });
  }

  private askAll(input: FailoverInput): FailoverWork[] {
    const { nowMs, member } = input;
    const { formerMaster, others } = this.plan;
    const silent = [...others, formerMaster].filter((id) => !isNewerThan(member(id), this.phaseSinceMs));
    // Only replicas that are objectively down are not waited for: this observer alone may be wrong.
    const isComplete = silent.every((id) =>
      id === formerMaster ? !member(id).isReachable : input.isObjectivelyDown(id),
    );
    if (isComplete || this.waitedInPhaseMs(nowMs) >= ANSWER_TIMEOUT_MS) {
      const successor = this.successor(input, [...this.failed]);
      if (successor?.memberId === formerMaster) return this.restore(successor, input);
      if (successor !== null) {
        this.choose(successor, input);
        return [];
      }
      this.failed.clear();
    }
    return [...others, formerMaster].flatMap((memberId) =>
      member(memberId).isReachable ? this.throttled('ask', memberId, nowMs, { does: 'ask', memberId }) : [],
    );
  }

  /** Applies the wishes of an operator, and the waits of this phase, to the succession. Returns null if it is too early. */
  private successor(input: FailoverInput, unfit: readonly string[]): Copy | null {
    const { formerMaster, formerRunId, kind, others, refusesLoss, target } = this.plan;
    const waitedMs = this.waitedInPhaseMs(input.nowMs);
    const isForced = kind === 'forced' && refusesLoss !== true;
    const group = this.evidenceOf(input);
    // If the requested target cannot be promoted in time, another member may, but not by force.
    const isTargetDue = target !== '' && waitedMs < TARGET_TIMEOUT_MS;
    const excluded = [...unfit, ...others.filter((id) => isTargetDue && id !== target)];
    const isOverdue = input.isOverdue === true;
    const rules = { sinceMs: this.phaseSinceMs, isForced: isForced && target === '', isOverdue, target, excluded };
    const { copies, successor } = successionOf(group, rules);
    this.noteCopies(copies);
    const isSameMaster = successor !== null && successor.runId === formerRunId;
    const mayCatchUp = group.replicas.some(({ isReachable, report }) => isReachable && report?.isLinkUp);
    if (isSameMaster && mayCatchUp && this.phase === 'asking' && waitedMs < CATCH_UP_MS) return null;
    const named = copies.all.find(({ memberId }) => memberId === target && !unfit.includes(target));
    if (isForced && named !== undefined && !isFailpointOn('named-target-ignored')) return named;
    if (successor?.memberId !== formerMaster) return successor;
    if (isTargetDue && target !== formerMaster) return null;
    // As long as a majority considers it down, it would be replaced again at once. Opinions take a moment to change.
    const isDown = input.isObjectivelyDown(formerMaster);
    if (isSameMaster && (rules.isForced || (isDown && waitedMs >= CATCH_UP_MS))) {
      const next = successionOf(group, { ...rules, excluded: [...excluded, formerMaster] }).successor;
      if (next !== null && (next.isInSync || holdsData(input.member(next.memberId).report!))) return next;
    }
    return isDown ? null : successor;
  }

  private noteCopies(copies: Copies): void {
    const answered = this.plan.others.flatMap((id) => copies.all.filter(({ memberId }) => memberId === id));
    this.copies = copies;
    this.offsets = answered.map(({ memberId, offset }) => `${memberId} ${offset}`);
  }

  private get chosenCopy(): Copy | undefined {
    return this.copies?.all.find(({ memberId }) => memberId === this.chosen!.memberId);
  }

  private evidenceOf({ confirmers = null, lastSeen, member, writeQuorum = 0 }: FailoverInput): DataEvidence {
    const { floor = null, formerMaster, formerRunId: masterRunId, lagLimitBytes, lineage, others } = this.plan;
    const [master, ...replicas] = [formerMaster, ...others].map((id) => ({ ...member(id), id }));
    return { master, masterRunId, replicas, lineage, floor, lastSeen, writeQuorum, confirmers, lagLimitBytes };
  }

  private restore(copy: Copy, input: FailoverInput): FailoverWork[] {
    const { memberId, offset, runId, stream } = copy;
    const outcome =
      runId === this.plan.formerRunId
        ? { reason: 'no other member could be promoted, and the former master is healthy again' }
        : {
            reason: 'the former master is back, and no other member is a better choice',
            restart: { parting: { stream, offset }, ...this.bytesLost(copy, input) },
          };
    return this.throttled('abandon', memberId, input.nowMs, { does: 'abandon', runId, ...outcome });
  }

  private choose(chosen: Candidate, { nowMs }: FailoverInput): void {
    assert(this.phase === 'asking' || this.phase === 'catching-up', 'a member is chosen only after fencing');
    this.chosen = chosen;
    this.enter('promoting', nowMs);
  }

  private promote(input: FailoverInput): FailoverWork[] {
    const { nowMs } = input;
    const { memberId, runId, stream, offset } = this.chosen!;
    const status = input.member(memberId);
    if (isFailpointOn('end-without-role-check') && this.requestedAtMs.has(`promote ${memberId}`)) {
      return this.enter('ending', nowMs);
    }
    if (isNewerThan(status, this.phaseSinceMs) && status.report!.role === 'master') {
      const reached = positionOf(status.report!, this.plan.lineage);
      // A replica that was never synchronized, or has lost its position in a full sync, begins an unrelated stream.
      const hadNoPosition =
        reached.stream === '' && status.report!.runId === runId && this.chosenCopy?.isInSync === false;
      if (hadNoPosition || (reached.stream === stream && reached.offset >= offset)) {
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
      ...this.bytesLost({ generation: 0, ...this.chosenCopy, ...forkPoint }, input),
    });
  }

  /**
   * Only the former master itself gives an upper limit: when it is paused or fenced, or has stopped cleanly. A late
   * `lastSeen` does not, because it may come from a replica whose link has gone silent.
   */
  private bytesLost(
    kept: Position & Pick<Copy, 'generation'>,
    input: FailoverInput,
  ): { bytesLostAtLeast: number; bytesLostAtMost: number } {
    const { lastSeen } = input;
    const whole = this.copies?.master?.isInSync === true ? this.copies.master : null;
    const end = this.heldPosition ?? whole;
    if (end?.stream !== kept.stream)
      return { bytesLostAtLeast: knownLossBytes(end ?? lastSeen, kept), bytesLostAtMost: -1 };
    const bytes = Math.max(0, end.offset - kept.offset);
    return { bytesLostAtLeast: bytes, bytesLostAtMost: bytes };
  }

  private waitedInPhaseMs(nowMs: number): number {
    return nowMs - this.phaseSinceMs - (this.stalledMs - this.stalledBeforePhaseMs);
  }

  private enter(phase: FailoverPhase, nowMs: number): FailoverWork[] {
    assert(phase !== 'ending' || this.phase === 'promoting', 'a new master is promoted before it is recorded');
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
