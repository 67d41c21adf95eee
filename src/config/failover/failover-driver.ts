/**
 * FailoverDriver: replaces masters. It works on the leader only.
 *
 * How a failover goes:
 * - The leader finds that the master is objectively down (monitor.ts), or that it was restarted and must not go on
 *   (restarted-master.ts). The policy must allow a failover now (failover/policy.ts). An operator can also request one.
 *   A master that answers but cannot write is replaced too (unwritable-masters.ts).
 * - The driver stops leases for the group (lease-manager.ts) and proposes `begin-failover`, the first decision in the
 *   Raft log.
 * - When that is in the state, a `FailoverMachine` (failover/machine.ts) returns what to do next: wait until the former
 *   master cannot acknowledge writes any more, ask the replicas for their offsets, promote the best one
 *   (failover/choose.ts). The driver does it and passes the results back. The wait is shorter if the end of the
 *   master's process was attested (attestation.ts). It includes the end of the group's own lease (group-fence.ts).
 * - The driver proposes `end-failover`, the second decision. The new view then goes to proxies and data nodes.
 *
 * If the leader changes in between, the new leader finds the first decision in its state and creates its own machine.
 * Machines are created and removed only as the state changes.
 *
 * A master whose process was restarted has lost what was not on its disk. It remains master if it lacks nothing that
 * any replica has, or if it has no replicas. Otherwise it is treated as down at once, although it answers.
 *
 * Conditions are checked when a member or a proxy reports something new, and at least every 50 ms. A running
 * change is checked every 5 ms.
 */
import { AwakeClock, CacheError, isFailpointOn } from '../../base';
import {
  FailoverMachine,
  whyNotNow,
  type FailoverInput,
  type FailoverOccasion,
  type FailoverWork,
  type Position,
} from '../../failover';
import type { Engine, Group } from '../../slots';
import type { ControlHost, FailoverDriverPart, LinkReply, SwitchOutcome } from '../control-host';
import type { LeaseManager } from '../leases/lease-manager';
import { floorOf } from '../moves/records';
import type { FailoverKind, RunningFailover } from '../state/records';
import type { Acceptance, Refusal } from '../state/state';
import { statusInGroup } from './added-replica';
import { CandidateNotes } from './failover-candidates';
import { FailoverRequests } from './failover-requests';
import { isConfirmed, isGroupFenced } from './group-fence';
import type { Monitor } from './monitor';
import { whyReplaced } from './restarted-master';
import { UnwritableMasters, type Replacement } from './unwritable-masters';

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
/** What a master that does not know the second argument of CLIENT PAUSE says. */
const WITHOUT_MODE = /^ERR (syntax error|wrong number|unknown subcommand)/i;

interface Running {
  readonly epoch: number;
  readonly change: RunningFailover;
  /** When this leader took up the change, monotonic ms. */
  readonly sinceMs: number;
  readonly awake: AwakeClock;
  readonly machine: FailoverMachine;
  readonly notes: CandidateNotes;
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

export class FailoverDriver implements FailoverDriverPart {
  private readonly running = new Map<number, Running>();
  private readonly requests: FailoverRequests;
  private readonly unwritable: UnwritableMasters;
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
  ) {
    this.requests = new FailoverRequests(host, monitor);
    this.unwritable = new UnwritableMasters(host, monitor);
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
    this.proposed.clear();
    this.unwritable.leadershipChanged();
    this.running.clear();
    if (!this.host.isLeader) {
      this.requests.failAll(
        'NOQUORUM',
        'this config server no longer leads; the new leader continues the change of master',
      );
      this.stopSteps();
      return;
    }
    const intervalMs = this.host.state.settings['down-after-ms'] / CHECKS_PER_DOWN_AFTER;
    this.cancelCheck = this.host.world.timers.every(Math.min(intervalMs, CHECK_INTERVAL_MS_MAX), () => this.checkAll());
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
      if (!this.running.has(change.group)) this.running.set(change.group, this.resume(change, view.version));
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
    const group = this.host.state.view.groups.find(({ members }) => members.some(({ id }) => id === memberId));
    if (group === undefined) return;
    const running = this.running.get(group.id);
    if (running !== undefined) this.step(group.id, running);
    else if (group.master?.id === memberId) this.checkMaster(group);
  }

  request(
    kind: Exclude<FailoverKind, 'automatic'>,
    group: number,
    target: string,
    by: string,
    done: (outcome: SwitchOutcome) => void,
  ): void {
    const plan = this.requests.plan(kind, group, target);
    if ('refusal' in plan) {
      done({ isDone: false, code: 'REFUSED', message: plan.refusal });
      return;
    }
    const running = this.running.get(group);
    if (running === undefined) this.requests.wait(group, done);
    if (running === undefined) this.begin(plan.group, kind, plan.target, 'an operator requested it', by);
    else this.override(group, running, plan.target, by, done);
  }

  /**
   * Replaces an unfinished change by the one that an operator requests: abandons the old one, and begins the new one
   * before the master gets a lease.
   */
  private override(
    id: number,
    running: Running,
    target: string,
    by: string,
    done: (outcome: SwitchOutcome) => void,
  ): void {
    this.proposed.add(id);
    const { formerRunId } = running.machine.plan;
    const abandon = abandonment(id, running, 'an operator took over', formerRunId);
    const takeOver = (outcome: Acceptance | Refusal | null): void => {
      this.proposed.delete(id);
      const group = this.host.state.view.group(id);
      if (outcome === null || !outcome.accepted || group === null || group.state !== 'serving') {
        const message = `the outcome of the earlier change of master in group ${id} is unknown; try again`;
        done({ isDone: false, code: 'REFUSED', message });
        return;
      }
      this.requests.wait(id, done);
      this.begin(group, 'forced', target, 'an operator took over', by);
    };
    // Not at once: `stateChanged` may run after this answer, and would take the end of the old change for the end of
    // the new one.
    this.host.propose(abandon, by, (outcome) => this.host.world.timers.after(0, () => takeOver(outcome)));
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
    if (master === null || state !== 'serving' || this.proposed.has(id)) return;
    const restart = whyReplaced(this.host.state, this.monitor, group);
    const why = restart !== null ? 'restarted' : this.monitor.isObjectivelyDown(master.id) ? 'down' : null;
    const replacement = this.unwritable.check(group);
    if (why === null) {
      if (replacement === null) this.lastLogged.delete(id);
      else this.replaceUnwritable(group, replacement);
      return;
    }
    if (members.length < 2) {
      this.logOnce(id, `${master.id} is ${why}, and there is no replica to promote`);
      return;
    }
    const isProcessGone = why === 'restarted' || this.monitor.votes(master.id).some((vote) => vote.why === 'refused');
    const sinceLastMs = this.nowMs - (this.endedAtMs.get(id) ?? -Infinity);
    const obstacle =
      !isProcessGone && this.isCutOff(group)
        ? 'no replica that could replace it answers either'
        : this.policyObstacle(id, { sinceLastMs, isProcessGone, isLost: this.monitor.isLost(master.id) });
    if (obstacle !== null) {
      this.logOnce(id, `${master.id} is ${why}, and no failover begins: ${obstacle}`);
      return;
    }
    this.begin(group, 'automatic', '', `${master.id} ${restart ?? 'is down'}`, 'failover');
  }

  private replaceUnwritable(group: Group, replacement: Replacement): void {
    const { kind, target, reason } = replacement;
    const obstacle = this.policyObstacle(group.id, { sinceLastMs: Infinity, isProcessGone: false });
    if (obstacle !== null) return this.logOnce(group.id, `${reason}, and is not replaced: ${obstacle}`);
    this.unwritable.attempted(group.master!.id, replacement);
    this.begin(group, kind, target, reason, 'failover');
  }

  /** Whether the group may be healthy behind a partition. A failover could not end, and would stop the proxies. */
  private isCutOff({ master, members }: Group): boolean {
    const { state } = this.host;
    const replicas = members.filter(({ id }) => id !== master!.id && isConfirmed(state, id));
    return state.level > 0 && !replicas.some(({ id }) => this.monitor.answersWithout(id, master!.id));
  }

  private policyObstacle(
    group: number,
    loss: Omit<FailoverOccasion, 'isPaused' | 'running' | 'groups'>,
  ): string | null {
    const { nowMs } = this;
    const { state } = this.host;
    const { settings, view } = state;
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
    const beganAtMs = this.host.world.clock.wallMs();
    this.host.propose(
      { does: 'begin-failover', group: id, kind, epoch, target, reason, votes, beganAtMs, detectedAfterMs },
      by,
      (outcome) => {
        if (outcome === null) this.beginAgain(group, kind, target, reason, by);
        if (outcome === null || outcome.accepted) return;
        this.proposed.delete(id);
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
    const { state, world } = this.host;
    const { members, engine } = state.view.group(change.group)!;
    const { settings } = state;
    const machine = new FailoverMachine(
      {
        kind: change.kind,
        engine,
        formerMaster: change.formerMaster,
        formerRunId: state.members.get(change.formerMaster)?.runId ?? '',
        target: change.target,
        others: members.map(({ id }) => id).filter((id) => id !== change.formerMaster),
        lineage: state.lineages.get(change.group) ?? [],
        floor: floorOf(state, change.group),
        lagLimitBytes: settings['lag-limit-bytes'],
        switchTimeoutMs: settings['switch-timeout-ms'],
        holdMs: Math.max(PAUSE_FACTOR * settings['lease-ms'], PAUSE_FACTOR * settings['switch-timeout-ms']),
      },
      this.nowMs,
    );
    world.log(
      'notice',
      `Group ${change.group}: ${change.kind} change of master at epoch ${change.epoch}; ${change.reason}`,
    );
    return {
      epoch: change.epoch,
      change,
      sinceMs: this.nowMs,
      awake: new AwakeClock(world.clock, STEP_GAP_MS_MAX),
      machine,
      notes: new CandidateNotes(machine),
      version,
      proposedAtMs: -Infinity,
      wasPaused: false,
      isAttested: false,
    };
  }

  private stepAll(): void {
    for (const [group, running] of this.running) this.step(group, running);
  }

  private step(group: number, running: Running): void {
    const { machine } = running;
    const { formerMaster } = machine.plan;
    // While `end-failover` is proposed, no step runs until the outcome is known or PROPOSE_AGAIN_MS have passed.
    if (this.nowMs - running.proposedAtMs < PROPOSE_AGAIN_MS) return;
    const input = this.inputOf(running);
    const work = machine.next(input);
    running.notes.afterStep(input);
    for (const one of work) this.carryOut(group, running, one);
    if (!machine.isInVain(input.nowMs)) return;
    const seen = machine.offsets.length === 0 ? 'no replica answers' : `seen: ${machine.offsets.join(', ')}`;
    const isUnfenced = machine.phase === 'fencing' && machine.plan.others.some((id) => input.member(id).isReachable);
    const detail = isUnfenced ? 'no replica confirms that it has lost the lease of its group' : seen;
    this.logOnce(
      group,
      `no member can become master without losing data of ${formerMaster} (${detail}). The failover continues when a ` +
        `member with the data returns. To accept the loss: GROUP FAILOVER ${group} TO host:port FORCE`,
    );
  }

  private inputOf(running: Running): FailoverInput {
    const { machine, version, change, sinceMs, awake } = running;
    const { formerMaster, formerRunId, others } = machine.plan;
    const { nowMs, monitor, leases } = this;
    const { state } = this.host;
    const proxiesBehind = this.maySkipProxies(running) ? 0 : leases.proxiesBehind(version);
    const hasEnded = monitor.hasEnded(formerMaster, formerRunId);
    running.isAttested ||= hasEnded;
    const skipsProxies = isFailpointOn('attestation-trusted') || isFailpointOn('attestation-skips-proxies');
    const isUnused = proxiesBehind === 0 && (state.level === 0 || leases.haveAllProxies(version));
    const isLeaseVoid = hasEnded && (isUnused || skipsProxies);
    return {
      nowMs,
      stalledMs: nowMs - awake.nowMs(nowMs),
      leaseEndsMs: leases.serverFenceEndsMs(formerMaster, isLeaseVoid ? formerRunId : null) - leases.nowMs + nowMs,
      mayHaveGroupLease: !isGroupFenced(state, monitor, change, sinceMs),
      proxiesBehind,
      isObjectivelyDown: (memberId) => monitor.isObjectivelyDown(memberId),
      lastSeen: monitor.lastSeenAsMaster(formerMaster, formerRunId, others),
      member: (memberId) => statusInGroup(state, monitor, change.group, memberId),
    };
  }

  /**
   * The fence of a planned switch of cache-servers is the pause of the master. Proxies are waited for only so that their
   * commands can finish. So unknown proxies of a former leader do not matter, and a slow one gets half of the time.
   */
  private maySkipProxies({ change, machine, sinceMs, version }: Running): boolean {
    if (change.kind !== 'planned' || this.host.state.view.group(change.group)?.master?.node === undefined) return false;
    return this.leases.haveAllProxies(version) || this.nowMs - sinceMs >= machine.plan.switchTimeoutMs / 2;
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
          candidates: running.notes.candidates(newMaster),
          bytesLostAtLeast,
          bytesLostAtMost,
          ...(isAttested && { isAttested }),
        };
        this.proposeEnd(running, { does: 'end-failover', group, epoch, newMaster, runId, stream, parting, report });
        return;
      }
      case 'abandon':
        this.proposeEnd(running, abandonment(group, running, work.reason, work.runId));
    }
  }

  private proposeEnd(running: Running, command: Parameters<ControlHost['propose']>[0]): void {
    running.proposedAtMs = this.nowMs;
    this.host.propose(command, 'failover', (outcome) => {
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

function abandonment(group: number, { epoch }: Running, reason: string, runId: string) {
  return { does: 'abandon-failover', group, epoch, reason, runId } as const;
}

export interface PauseResult {
  pausedAt(position: Position): void;
  /** The master answers, and refuses to pause. */
  refused(reason: string): void;
}

/**
 * Pauses writes on the master of a group for a planned switch, and finds the offset at which its replication stream then ends.
 *
 * Proxies have stopped sending commands by then. The pause is for clients that write to the master directly. Redis before 6.2 can
 * only pause all commands, and then it would not answer INFO either. There the switch goes on without the pause.
 */
function pauseMaster(
  monitor: Monitor,
  { engine, epoch, memberId, durationMs }: { engine: Engine; epoch: number; memberId: string; durationMs: number },
  nowMs: () => number,
  result: PauseResult,
): void {
  const words =
    engine === 'slotcache'
      ? ['SLOTCACHE', 'HOLD', String(epoch), String(durationMs)]
      : ['CLIENT', 'PAUSE', String(durationMs), 'WRITE'];
  monitor.command(memberId, words, (reply) => {
    if (Array.isArray(reply) && reply.length >= 2) {
      result.pausedAt({ stream: String(reply[0]), offset: Number(reply[1]) });
    } else if (reply === 'OK' || (isErrorReply(reply) && WITHOUT_MODE.test(reply.message))) {
      askPosition();
    } else if (isErrorReply(reply) && engine === 'redis') {
      result.refused(`${memberId} refuses to pause writes: ${reply.message}`);
    }
  });

  function askPosition(): void {
    const askedMs = nowMs();
    monitor.ask(memberId);
    // Replies come in order: when this PING is answered, INFO was answered before.
    monitor.command(memberId, ['PING'], () => {
      const { report, askedMs: reportMs } = monitor.status(memberId);
      if (report !== null && reportMs >= askedMs && report.role === 'master') result.pausedAt(report);
    });
  }
}

/** A lost connection is no error reply: after that, the pause is requested again. */
function isErrorReply(reply: LinkReply | Error): reply is CacheError {
  return reply instanceof CacheError && reply.code === 'REPLY';
}
