/**
 * FailoverDriver: replaces masters. It works on the leader only.
 *
 * How a failover goes:
 * - The verdict on the master is to replace it (failover/verdict.ts), and the policy allows that now (failover/policy.ts).
 *   An operator can also request it.
 * - The driver stops leases for the group (lease-manager.ts) and proposes `begin-failover`, the first decision in the
 *   Raft log.
 * - When that is in the state, a `FailoverMachine` (failover/machine.ts) returns what to do next: wait until the former
 *   master is fenced (failover/fence.ts), ask the members for their offsets, promote the best one
 *   (failover/succession.ts). The driver does it and passes the results back.
 * - The driver proposes `end-failover`, the second decision. The new view then goes to proxies and data nodes.
 *
 * If the leader changes in between, the new leader finds the first decision in its state and creates its own machine.
 * Likewise a machine is replaced when the members change, or when an operator takes a waiting failover over.
 *
 * Force lasts only while its request does. If the change cannot end, the operator is told why, and it goes on as an
 * automatic one. Otherwise the first member to return, hours later, would be promoted with whatever it has.
 *
 * Conditions are checked when a member or a proxy reports something new, and at least every 50 ms. A running
 * change is checked every 5 ms.
 */
import { AwakeClock, everyUnlessCalm, isFailpointOn } from '../../../base';
import {
  FailoverMachine,
  fenceOf,
  isOnlyCopyLost,
  successionOf,
  verdictOn,
  whyNotNow,
  type FailoverInput,
  type FailoverOccasion,
  type FailoverPlan,
  type FailoverWork,
  type Replacement,
} from '../../../failover';
import type { Group } from '../../../slots';
import type { GroupProblem } from '../api/reply-types';
import type { ControlHost, ControlPart, SwitchOutcome } from '../control-host';
import type { LeaseManager } from '../leases/lease-manager';
import { floorOf } from '../moves/records';
import type { FailoverKind, RunningFailover, Takeover } from '../state/records';
import { candidatesOf } from './failover-candidates';
import { FailoverRequests } from './failover-requests';
import type { GroupWatch } from './group-watch';
import type { Monitor } from './monitor';
import { lacksSinceMs, outageOf } from './outage';
import { pauseMaster } from './pause-master';

/** Checks of all masters per `down-after-ms`. */
const CHECKS_PER_DOWN_AFTER = 20;
const CHECK_INTERVAL_MS_MAX = 50;
/** For so long, a change in another group can delay the replacement of a lost master. */
const TURN_MS = 300;
/** A longer time between two steps is a stall of this process. */
const STEP_GAP_MS_MAX = 50;
/** Time between two steps of a running change. */
const STEP_MS = 5;
/**
 * A proposal with an unknown outcome is repeated after this time. The guards in state-changes.ts accept only one of
 * them.
 */
const PROPOSE_AGAIN_MS = 500;
/** How long the former master pauses writes, as a multiple of `lease-ms` or `switch-timeout-ms`, whichever is longer. */
const PAUSE_FACTOR = 2;
/** A request of an operator is answered after this time at the latest, and its force ends. */
const REQUEST_MS_MAX = 30_000;

/** What an operator wants of a change of master. */
interface Order extends Pick<FailoverPlan, 'kind' | 'target' | 'refusesLoss'> {
  readonly by: string;
  readonly untilMs: number;
}

interface Running {
  readonly epoch: number;
  readonly change: RunningFailover;
  /** When this leader took up the change, monotonic ms. */
  readonly sinceMs: number;
  awake: AwakeClock;
  machine: FailoverMachine;
  /**
   * The view in which the change began, or a newer one. Proxies that have this view send nothing to the former master.
   */
  readonly version: number;
  /** Monotonic ms of the last proposal to end this change; −Infinity if there is none. */
  proposedAtMs: number;
  wasPaused: boolean;
  /** The end of the former master's process was attested and confirmed. */
  isAttested: boolean;
}

export class FailoverDriver implements ControlPart {
  private readonly running = new Map<number, Running>();
  private readonly requests: FailoverRequests;
  /** The failovers that operators wait for, by group. */
  private readonly orders = new Map<number, Order>();
  /** Since when each master should be replaced because it cannot write, and the last attempt to do so. */
  private readonly unwritableSinceMs = new Map<string, number>();
  private readonly attempts = new Map<string, { readonly kind: Replacement['kind']; readonly atMs: number }>();
  /** Why no failover begins in a group that needs one. */
  private readonly obstacles = new Map<number, string>();
  /** Groups whose change of master is proposed, but not yet in the state. */
  private readonly proposed = new Set<number>();
  /** When the last automatic change of each group ended, monotonic ms of this process. */
  private readonly endedAtMs = new Map<number, number>();
  /** Reports that this node has already seen, as `group epoch`. */
  private reported = new Set<string>();
  /** The last message that was logged about each group, so that it is not repeated. */
  private readonly lastLogged = new Map<number, string>();
  private cancelCheck: (() => void) | null = null;
  private cancelStep: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
    private readonly leases: LeaseManager,
    private readonly watch: GroupWatch,
  ) {
    this.requests = new FailoverRequests(host, watch, monitor);
    monitor.listeners.push((memberId) => this.memberChanged(memberId));
    leases.onCaughtUp = () => this.stepAll();
  }

  start(): void {
    this.reported = new Set(this.host.state.reports.map(({ group, epoch }) => `${group} ${epoch}`));
    this.leadershipChanged();
  }

  stop(): void {
    this.cancelCheck?.();
    this.cancelCheck = null;
    this.stopSteps();
    this.running.clear();
  }

  leadershipChanged(): void {
    this.cancelCheck?.();
    this.cancelCheck = null;
    for (const each of [this.proposed, this.orders, this.unwritableSinceMs, this.obstacles, this.running]) each.clear();
    if (!this.host.isLeader) {
      this.requests.leadershipLost();
      this.stopSteps();
      return;
    }
    const intervalMs = this.host.state.settings['down-after-ms'] / CHECKS_PER_DOWN_AFTER;
    this.cancelCheck = everyUnlessCalm(
      this.host.world.timers,
      Math.min(intervalMs, CHECK_INTERVAL_MS_MAX),
      () => this.checkAll(),
      () => this.monitor.isCalm,
    );
    this.stateChanged();
  }

  stateChanged(): void {
    this.noteEnds();
    const { failovers, view } = this.host.state;
    for (const [group, { epoch }] of this.running) {
      if (failovers.get(group)?.epoch !== epoch) this.finished(group);
    }
    if (!this.host.isLeader) return;
    for (const change of failovers.values()) {
      this.proposed.delete(change.group);
      const running = this.running.get(change.group);
      // Machines may have got new names meanwhile.
      if (running?.change.formerMaster !== change.formerMaster || running.change.target !== change.target)
        this.running.set(change.group, this.resume(change, view.version));
      else if (String(running.machine.plan.others) !== String(this.planOf(change).others)) this.replan(running);
    }
    if (this.running.size === 0) {
      this.stopSteps();
      return;
    }
    const { timers } = this.host.world;
    this.cancelStep ??= timers.every(STEP_MS, () => this.stepAll());
    // Not now: this is called while the log is being applied, and a step may propose commands.
    timers.after(0, () => this.stepAll());
  }

  /** A member reported something new: continues the change that may wait for it. */
  private memberChanged(memberId: string): void {
    if (!this.host.isLeader) return;
    const group = this.monitor.memberIndex.at(this.host.state, memberId)?.group;
    if (group === undefined) return;
    const running = this.running.get(group.id);
    if (running !== undefined) this.step(group.id, running);
    else if (group.master?.id === memberId) this.checkMaster(group);
  }

  /**
   * Begins a change of master that an operator requests. `done` is called once, when it has ended.
   * @param target the member that is to be master; '' for the best one
   * @param refusesLoss a failover waits for newer data as an automatic one does
   */
  request(
    kind: Exclude<FailoverKind, 'automatic'>,
    group: number,
    target: string,
    by: string,
    done: (outcome: SwitchOutcome) => void,
    refusesLoss = false,
  ): void {
    const plan = this.requests.plan(kind, group, target);
    if ('refusal' in plan) {
      done({ isDone: false, code: 'REFUSED', message: plan.refusal });
      return;
    }
    const running = this.running.get(group);
    if (kind === 'forced')
      this.orders.set(group, { kind, target, refusesLoss, by, untilMs: this.nowMs + this.requestMsMax });
    this.requests.wait(group, done);
    if (running !== undefined) return this.replan(running);
    // The log cannot name the master as the target, so only the order does.
    this.begin(plan.group, kind, target === plan.group.master!.id ? '' : plan.target, 'an operator requested it', by);
  }

  /** Why this group takes no writes, although no change of master is making progress; else null. */
  problemOf(id: number, spare?: string): GroupProblem | null {
    const { state } = this.host;
    const group = state.view.group(id);
    if (group?.master == null || group.state === 'switching') return null;
    const running = this.running.get(id);
    const evidence = this.watch.evidenceOf(group);
    const row = { group: id, id: group.master.id, role: 'master' };
    const obstacle = running === undefined ? (this.obstacles.get(id) ?? null) : null;
    if (running === undefined && obstacle === null) {
      const impairment = evidence.master.isReachable ? this.monitor.impairment(row.id) : null;
      return impairment?.health === 'no-quorum' ? { ...row, ...impairment } : null;
    }
    const mayEnd = running?.machine.isInVain(this.nowMs) === false;
    if (mayEnd && successionOf(evidence, { sinceMs: -Infinity }).successor !== null) return null;
    const { awaited, command, problem } = outageOf(state, id, evidence, obstacle, spare);
    return { ...row, health: 'no-master', problem, 'waits-for': awaited, command };
  }

  /** The phase of the change of master in a group; '' if none runs here. */
  phase(group: number): string {
    return this.running.get(group)?.machine.phase ?? '';
  }

  private checkAll(): void {
    for (const group of this.host.state.view.groups) this.checkMaster(group);
  }

  /** Begins an automatic failover if the group's master needs one and the policy allows it. */
  private checkMaster(group: Group): void {
    const { master, members, state, id } = group;
    this.obstacles.delete(id);
    if (master === null || state !== 'serving' || this.proposed.has(id)) return;
    const evidence = this.watch.isCalm(group) ? null : this.watch.evidenceOf(group);
    const verdict = evidence === null ? 'stays' : verdictOn(evidence, (memberId) => this.recentAttempt(memberId));
    if (typeof verdict !== 'string' && verdict.cause === 'unwritable') return this.replaceUnwritable(group, verdict);
    for (const member of members) this.unwritableSinceMs.delete(member.id);
    if (verdict === 'undecided') for (const replica of evidence!.replicas) this.monitor.ask(replica.id);
    if (typeof verdict === 'string') return void this.lastLogged.delete(id);
    const isProcessGone = verdict.cause === 'restarted' || evidence!.master.isRefusing;
    const sinceLastMs = this.nowMs - (this.endedAtMs.get(id) ?? -Infinity);
    const obstacle =
      verdict.obstacle ??
      this.policyObstacle(id, { sinceLastMs, isProcessGone, isLost: this.monitor.isLost(master.id) });
    if (obstacle === null) return this.begin(group, 'automatic', '', verdict.reason, 'failover');
    const text = `${verdict.reason}, and no failover begins: ${obstacle}`;
    this.obstacles.set(id, text);
    this.logOnce(id, text);
  }

  /** The time counts only while the verdict stands, so a pause and a long command never add up to it. */
  private replaceUnwritable(group: Group, { kind, target, reason }: Replacement): void {
    const { id } = group.master!;
    const sinceMs = this.unwritableSinceMs.get(id) ?? this.nowMs;
    this.unwritableSinceMs.set(id, sinceMs);
    if (this.nowMs - sinceMs < this.host.state.settings['unwritable-after-ms']) return;
    const obstacle = this.policyObstacle(group.id, { sinceLastMs: Infinity, isProcessGone: false });
    if (obstacle !== null) return this.logOnce(group.id, `${reason}, and is not replaced: ${obstacle}`);
    this.attempts.set(id, { kind, atMs: this.nowMs });
    this.begin(group, kind, target, reason, 'failover');
  }

  private recentAttempt(memberId: string): Replacement['kind'] | null {
    const { settings } = this.host.state;
    // Whatever the interval is, a switch is remembered until the failover that follows it is due.
    const leastMs = 2 * settings['switch-timeout-ms'] + settings['unwritable-after-ms'];
    const attempt = this.attempts.get(memberId);
    if (attempt === undefined) return null;
    return this.nowMs - attempt.atMs < Math.max(settings['failover-interval-ms'], leastMs) ? attempt.kind : null;
  }

  private policyObstacle(
    group: number,
    loss: Omit<FailoverOccasion, 'isPaused' | 'running' | 'groups'>,
  ): string | null {
    const { nowMs } = this;
    const { state } = this.host;
    const { settings, view } = state;
    // Such a master may have writes that no replica has, and keeps them through its upgrade.
    if (this.monitor.isOutdated(view.group(group)!.master!.id))
      return 'the master is too old, and waits for its upgrade';
    const counted = [...this.running.values()].filter(({ machine, sinceMs }) => {
      if (isFailpointOn('stuck-failover-counts')) return true;
      return loss.isLost ? nowMs - sinceMs < TURN_MS : !machine.isInVain(nowMs);
    });
    return whyNotNow(
      { intervalMs: settings['failover-interval-ms'], atOncePercent: settings['failovers-at-once-percent'] },
      {
        ...loss,
        isPaused: state.isPaused(group),
        running: counted.length + this.proposed.size,
        groups: view.groups.filter((one) => one.master !== null).length,
      },
    );
  }

  /** Logs why a group has no working master, once per reason. */
  private logOnce(group: number, text: string): void {
    if (this.lastLogged.get(group) === text) return;
    this.lastLogged.set(group, text);
    this.host.world.log('warning', `Group ${group}: ${text}`);
  }

  private begin(group: Group, kind: FailoverKind, target: string, reason: string, by: string): void {
    const { id, master, epoch } = group;
    this.proposed.add(id);
    this.leases.suspend(id);
    const votes = this.monitor.votes(master!.id).map(({ voter, why }) => `${voter}:${why}`);
    const detectedAfterMs = kind === 'planned' ? 0 : Math.round(this.monitor.silentMs(master!.id));
    const beganAtMs = this.monitor.clocks.datingMs;
    this.host.propose(
      {
        does: 'begin-failover',
        group: id,
        kind,
        epoch,
        target,
        reason,
        votes,
        beganAtMs,
        detectedAfterMs,
        ...(this.orders.get(id)?.refusesLoss && { refusesLoss: true }),
      },
      by,
      (outcome) => {
        if (outcome === null) this.beginAgain(group, kind, target, reason, by);
        if (outcome === null || outcome.accepted) return;
        this.proposed.delete(id);
        this.orders.delete(id);
        if (!this.running.has(id)) this.leases.resume(id);
        this.requests.settle(id, { isDone: false, code: outcome.code, message: outcome.message });
      },
    );
  }

  /**
   * The outcome of `begin-failover` is unknown, and until it is known no lease may be granted. Therefore the proposal
   * is repeated, even if the master is healthy again. The epoch guard accepts only one of the two, and the answer to
   * the second tells the outcome of the first.
   */
  private beginAgain(group: Group, kind: FailoverKind, target: string, reason: string, by: string): void {
    this.host.world.timers.after(PROPOSE_AGAIN_MS, () => {
      const present = this.host.state.view.group(group.id);
      const isOpen = present !== null && present.epoch === group.epoch && present.state === 'serving';
      if (this.host.isLeader && isOpen && this.proposed.has(group.id)) this.begin(group, kind, target, reason, by);
    });
  }

  private resume(change: RunningFailover, version: number): Running {
    const { world } = this.host;
    const { beganAtMs, group, kind, refusesLoss = false, target } = change;
    // The request may have been made to a former leader.
    const leftMs = this.requestMsMax - Math.abs(this.monitor.clocks.datingMs - beganAtMs);
    if (kind === 'forced' && leftMs > 0 && !this.orders.has(group))
      this.orders.set(group, { kind, target, refusesLoss, by: 'failover', untilMs: this.nowMs + leftMs });
    world.log(
      'notice',
      `Group ${change.group}: ${change.kind} change of master at epoch ${change.epoch}; ${change.reason}`,
    );
    return {
      epoch: change.epoch,
      change,
      sinceMs: this.nowMs,
      awake: new AwakeClock(world.clock, STEP_GAP_MS_MAX),
      machine: new FailoverMachine(this.planOf(change), this.nowMs),
      version,
      proposedAtMs: -Infinity,
      wasPaused: false,
      isAttested: false,
    };
  }

  private planOf(change: RunningFailover): FailoverPlan {
    const { state } = this.host;
    const { settings } = state;
    const { formerMaster, group } = change;
    const { members, engine } = state.view.group(group)!;
    const unordered =
      change.kind === 'planned' ? change : ({ kind: 'automatic', target: '', refusesLoss: true } as const);
    const { kind, target, refusesLoss = false } = this.orders.get(group) ?? unordered;
    return {
      kind,
      target,
      refusesLoss,
      engine,
      formerMaster,
      formerRunId: state.members.get(formerMaster)?.runId ?? '',
      others: members.map(({ id }) => id).filter((id) => id !== formerMaster),
      lineage: state.lineages.get(group) ?? [],
      floor: floorOf(state, group),
      lagLimitBytes: settings['lag-limit-bytes'],
      switchTimeoutMs: settings['switch-timeout-ms'],
      holdMs: Math.max(PAUSE_FACTOR * settings['lease-ms'], PAUSE_FACTOR * settings['switch-timeout-ms']),
    };
  }

  private replan(running: Running): void {
    running.machine = new FailoverMachine(this.planOf(running.change), this.nowMs);
    running.awake = new AwakeClock(this.host.world.clock, STEP_GAP_MS_MAX);
  }

  private get requestMsMax(): number {
    return REQUEST_MS_MAX + this.host.state.settings['lease-ms'];
  }

  private stepAll(): void {
    for (const [group, running] of this.running) this.step(group, running);
  }

  private step(group: number, running: Running): void {
    const { machine } = running;
    // The state may have changed in this turn, and the parts are notified only at its end.
    if (this.host.state.failovers.get(group)?.epoch !== running.epoch) return;
    if (machine.plan.others.some((id) => !this.host.state.members.has(id))) return;
    // While `end-failover` is proposed, no step runs until the outcome is known or PROPOSE_AGAIN_MS have passed.
    if (this.nowMs - running.proposedAtMs < PROPOSE_AGAIN_MS) return;
    const input = this.inputOf(running);
    for (const work of machine.next(input)) this.carryOut(group, running, work);
    const order = this.orders.get(group);
    const isStuck = machine.isInVain(input.nowMs) || input.nowMs >= (order?.untilMs ?? Infinity);
    if (!isStuck || running.proposedAtMs >= input.nowMs) return;
    const { problem } = outageOf(
      this.host.state,
      group,
      this.watch.evidenceOf(this.host.state.view.group(group)!),
      null,
    );
    this.logOnce(group, problem);
    if (order === undefined || isFailpointOn('request-never-ends')) return;
    const silence =
      order.target === '' || input.member(order.target).isReachable ? '' : `${order.target} does not answer. `;
    this.orders.delete(group);
    this.replan(running);
    this.requests.settle(group, {
      isDone: false,
      code: order.refusesLoss ? 'UNSAFE' : 'REFUSED',
      message: silence + problem,
    });
  }

  private inputOf(running: Running): FailoverInput {
    const {
      awake,
      change,
      epoch,
      machine: { plan },
      sinceMs,
      version,
    } = running;
    const { leases } = this;
    const evidence = this.watch.evidenceOf(this.host.state.view.group(change.group)!);
    const { confirmers = null, hasEnded, lastSeen, master, nowMs, replicas, waitLimitMs, writeQuorum } = evidence;
    const member = (memberId: string) =>
      replicas.find(({ id }) => id === memberId) ?? (memberId === master.id ? master : this.monitor.status(memberId));
    const leaseEndsMs = (except: string | null): number =>
      leases.serverFenceEndsMs(master.id, except) - leases.nowMs + this.nowMs;
    running.isAttested ||= hasEnded;
    return {
      ...fenceOf(evidence, {
        plan,
        epoch,
        sinceMs,
        leaseEndsMs: leaseEndsMs(null),
        earlierLeasesEndMs: leaseEndsMs(plan.formerRunId),
        proxiesBehind: leases.proxiesBehind(version),
        haveAllProxies: leases.haveAllProxies(version),
      }),
      nowMs,
      stalledMs: nowMs - awake.nowMs(nowMs),
      isObjectivelyDown: (memberId) => this.monitor.isObjectivelyDown(memberId),
      isOverdue: waitLimitMs > 0 && nowMs - sinceMs >= waitLimitMs,
      lastSeen,
      writeQuorum,
      confirmers,
      member,
    };
  }

  private carryOut(group: number, running: Running, work: FailoverWork): void {
    switch (work.does) {
      case 'ask':
        // In this phase the machine ignores answers to earlier requests, and repeats its request only after a pause.
        if (running.machine.phase === 'asking') this.monitor.check(work.memberId);
        else this.monitor.ask(work.memberId);
        return;
      case 'hold':
        this.pauseMaster(group, running, work.memberId, work.holdMs);
        return;
      case 'promote':
        this.monitor.command(work.memberId, ['REPLICAOF', 'NO', 'ONE'], () => this.monitor.ask(work.memberId));
        return;
      case 'end': {
        const { newMaster, runId, stream, parting, bytesLostAtLeast, bytesLostAtMost } = work;
        const { phases, offsets } = running.machine;
        const { epoch, isAttested } = running;
        const report = {
          phases: [...phases],
          offsets,
          candidates: candidatesOf(running.machine, this.inputOf(running), newMaster),
          bytesLostAtLeast,
          bytesLostAtMost,
          ...(isAttested && { isAttested }),
          ...takeoverOf(running),
          ...this.lossOf(running, newMaster),
        };
        this.proposeEnd(running, { does: 'end-failover', group, epoch, newMaster, runId, stream, parting, report });
        return;
      }
      case 'abandon': {
        const command = abandonment(group, running, work.reason, work.runId);
        if (work.restart === undefined) return this.proposeEnd(running, command);
        const { parting, ...loss } = work.restart;
        this.proposeEnd(running, {
          ...command,
          parting,
          report: {
            ...loss,
            ...takeoverOf(running),
            ...this.lossOf(running, running.change.formerMaster),
            isRestored: true,
          },
        });
      }
    }
  }

  /** What the report says if the former master had the only copy of some writes, and they may be gone. */
  private lossOf({ change, machine: { copies } }: Running, successor: string): { lostSinceMs?: number } {
    const { state } = this.host;
    const evidence = this.watch.evidenceOf(state.view.group(change.group)!);
    const copy = copies?.all.find(({ memberId }) => memberId === successor);
    if (copies === null || copy === undefined) return {};
    const isAlone = evidence.confirmers?.runIds.length === 0 || isOnlyCopyLost(evidence, copies);
    const isWhole =
      change.kind === 'planned' || (copies.master?.isInSync === true && copies.reaches(copy, copies.master));
    return isAlone && !isWhole ? { lostSinceMs: lacksSinceMs(state, copy) } : {};
  }

  private proposeEnd(running: Running, command: Parameters<ControlHost['propose']>[0]): void {
    running.proposedAtMs = this.nowMs;
    const order = running.change.kind === 'automatic' ? this.orders.get(running.change.group) : undefined;
    this.host.propose(command, order?.by ?? 'failover', (outcome) => {
      if (outcome !== null) return;
      running.proposedAtMs = -Infinity;
      running.machine.retryEnd();
    });
  }

  /** Makes the former master pause writes, and asks for its position in the replication stream. */
  private pauseMaster(group: number, running: Running, memberId: string, durationMs: number): void {
    running.wasPaused = true;
    const { engine } = this.host.state.view.group(group)!;
    const isCurrent = (): boolean => this.running.get(group) === running;
    pauseMaster(this.monitor, { engine, epoch: running.epoch, memberId, durationMs }, () => this.nowMs, {
      pausedAt: ({ stream, offset }) => {
        if (!isCurrent()) return;
        running.machine.heldAt({ stream, offset }, this.nowMs);
        this.step(group, running);
      },
      refused: (reason) => {
        const { formerRunId, kind } = running.machine.plan;
        if (isCurrent() && kind === 'planned')
          this.proposeEnd(running, abandonment(group, running, reason, formerRunId));
      },
    });
  }

  /** The change of a group has ended: it is no longer in the state. */
  private finished(group: number): void {
    const { machine, wasPaused: wasHeld, epoch } = this.running.get(group)!;
    this.running.delete(group);
    this.orders.delete(group);
    this.leases.resume(group);
    const report = this.host.state.reports.filter((one) => one.group === group && one.epoch === epoch).at(-1) ?? null;
    this.requests.ended(group, report);
    if (wasHeld) {
      const engine = this.host.state.view.group(group)?.engine;
      const words = engine === 'slotcache' ? ['SLOTCACHE', 'RELEASE'] : ['CLIENT', 'UNPAUSE'];
      // A master that became a replica has ended its pause with that. Only one that remains master must be released.
      if (report?.newMaster === '') this.monitor.command(machine.plan.formerMaster, words, () => {});
    }
  }

  /** Notes when automatic changes ended, on the monotonic clock of this process, because the wall clock may jump. */
  private noteEnds(): void {
    const reported = new Set<string>();
    for (const { group, epoch, kind, outcome } of this.host.state.reports) {
      const name = `${group} ${epoch}`;
      reported.add(name);
      if (this.reported.has(name)) continue;
      if (kind === 'automatic' && outcome === 'promoted') this.endedAtMs.set(group, this.nowMs);
    }
    this.reported = reported;
  }

  private stopSteps(): void {
    this.cancelStep?.();
    this.cancelStep = null;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}

function takeoverOf({ machine: { plan } }: Running): Takeover {
  return plan.kind === 'forced' ? { kind: plan.kind, target: plan.target } : {};
}

function abandonment(group: number, { epoch }: Running, reason: string, runId: string) {
  return { does: 'abandon-failover', group, epoch, reason, runId } as const;
}
