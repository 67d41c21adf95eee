/**
 * RaftNode: the shell around the core. It saves, sends, applies and keeps the time.
 *
 * Every event is passed to the core at once, and the resulting work is done at the end of the turn. Events of one turn
 * (proposals, reads, acknowledgements of followers) therefore share one save and one round of heartbeats. The node
 * sends the messages of a Ready and applies its entries only after the save has returned, and takes no further Ready
 * before. Messages that do not depend on the save (heartbeats) are sent in the meantime by `takeUrgent`, so that a
 * leader with a slow disk keeps its leadership.
 *
 * If the storage fails, the node stops for good, because the content of the disk is unknown (promise C6).
 */
import { assert, CacheError, isFailpointOn, LocalHealth, type World } from '../base';
import { RaftCore, type Role } from './core';
import { votersOf } from './membership';
import { DEFAULTS, type RaftNodeOptions } from './node-options';
import { PendingRequests, type Outcome } from './pending-requests';
import type { LogStorage, StateMachine, Transport } from './ports';
import type { Ready } from './ready';
import {
  NOBODY,
  type Entry,
  type HardState,
  type Membership,
  type MembershipStep,
  type Message,
  type NodeId,
} from './types';
import { ENTRY_OVERHEAD_BYTES } from './wire';

/** The storage, network and state machine of a node. */
export interface RaftPorts {
  readonly storage: LogStorage;
  readonly transport: Transport;
  readonly machine: StateMachine;
}

/**
 * Election timeouts that a former leader waits for its successor to decide about its proposals; also
 * the limit for a transfer.
 */
const SETTLING_TIMEOUTS = 2;
/** Least time between two rounds of heartbeats for reads, if a quorum must be asked. */
const READ_GAP_MS = 1;
/** A timer may be late by this share of the election timeout without any effect. */
const TOLERANCE_SHARE = 1 / 8;
const GRACE = { factor: 8, halfLifeMs: 10_000, addsUp: false };

/**
 * One member of a Raft cluster. It holds elections, saves and replicates the log, and applies committed commands to the
 * state machine. Set `onFailed`, then call `start`.
 */
export class RaftNode {
  /** Called when role, leader or term have changed. `leader` is 0 if unknown. */
  onLeader: (leader: NodeId, term: number) => void = () => {};
  /** Called if the storage has failed, or a snapshot cannot be read. The node has stopped, and its process must end. */
  onFailed: (error: Error) => void = () => {};
  /** @internal While this returns false, the node takes no snapshots. */
  mayCompact: () => boolean = () => true;
  /** @internal Gets what the machine's `snapshot` throws. If it returns, the node tries again after as many entries. */
  onSnapshotFailed: (error: unknown) => void = (error) => {
    throw error;
  };

  private readonly options: Required<RaftNodeOptions>;
  private readonly requests = new PendingRequests();
  private readonly patientReads: ((isCurrent: boolean) => void)[] = [];
  private readonly health = new LocalHealth(GRACE);
  /** The time by which timers were overdue. It does not count, because this process could not listen then. */
  private skippedMs = 0;
  private lastTimer = { atMs: 0, skippedMs: 0 };
  private startedCore: RaftCore | null = null;
  private isRunning = false;
  /** A save or a snapshot is in progress. `saving` is the Ready that is being saved, if any. */
  private isSaving = false;
  private saving: Ready | null = null;
  private isActing = false;
  private isWoken = false;
  private appliedIndex = 0;
  private compactedIndex = 0;
  private bytesSinceCompaction = 0;
  private readsRequestedAtMs = -Infinity;
  private cancelReadDelay: (() => void) | null = null;
  private timerAtMs = Infinity;
  private cancelTimer: () => void = () => {};
  private announced = { role: '', leader: NOBODY, term: -1 };
  private transfer: { readonly to: NodeId; readonly finish: (isDone: boolean) => void } | null = null;

  /** Pass `realWorld()` as the world. The node does nothing before `start`. */
  constructor(
    private readonly world: Pick<World, 'clock' | 'timers' | 'random' | 'log'>,
    private readonly ports: RaftPorts,
    options: RaftNodeOptions,
  ) {
    this.options = { ...DEFAULTS, ...options };
  }

  get id(): NodeId {
    return this.options.id;
  }

  /** @internal */ get isStarted(): boolean {
    return this.startedCore !== null;
  }

  /** 'follower', 'pre-candidate', 'candidate' or 'leader'. */
  get role(): Role {
    return this.core.role;
  }

  /** Whether this node believes that it leads. A node that is cut off or stopped may be wrong: `read` makes sure. */
  get isLeader(): boolean {
    return this.startedCore !== null && this.startedCore.role === 'leader';
  }

  /** The leader that this node knows; 0 if none. */
  get leader(): NodeId {
    return this.startedCore === null ? NOBODY : this.startedCore.leader;
  }

  get term(): number {
    return this.core.term;
  }

  /** The index of the last entry that this node knows to be committed. */
  get commit(): number {
    return this.core.commit;
  }

  /** @internal */ get lastIndex(): number {
    return this.core.lastIndex;
  }

  /** The index of the last entry that this node has applied. */
  get applied(): number {
    return this.appliedIndex;
  }

  get membership(): Membership {
    return this.core.membership;
  }

  /**
   * Loads the log from the disk and joins the cluster.
   * @throws CacheError BAD_LOG, FILE_FAILED; whatever the `restore` of the state machine throws
   */
  start(): void {
    assert(this.startedCore === null, 'a node is started once');
    const { membership } = this.options;
    const saved = this.ports.storage.load();
    if (saved.snapshot !== null) this.restore(saved.snapshot.index, saved.snapshot.data);
    const { random } = this.world;
    this.startedCore = new RaftCore({ ...this.options, random }, saved, membership, this.now());
    this.isRunning = true;
    this.ports.transport.onMessage = (message) => this.receive(message);
    this.ports.transport.onGone = (node) => this.suspect(node);
    this.wake();
  }

  /**
   * Stops the node and closes its storage, but not its transport. Waiting proposals are reported as lost, and waiting
   * reads fail. It remains a member of the cluster. To start it again, make a new node with a new storage object.
   */
  stop(): void {
    if (!this.isRunning) return;
    this.isRunning = false;
    this.cancelTimer();
    this.cancelReadDelay?.();
    this.ports.transport.onMessage = () => {};
    this.ports.transport.onGone = () => {};
    this.ports.storage.close();
    this.admitPatientReads();
    this.requests.loseAll();
    this.requests.answer();
    this.transfer?.finish(false);
  }

  /** Proposes a command. `done` may be called before this returns. The caller must not change `data` afterwards. */
  propose(data: Uint8Array, done: (outcome: Outcome) => void): void {
    this.proposeBy((core) => core.propose(data, this.now()), done);
  }

  /**
   * Changes voters and learners. Several steps take two entries (joint consensus), and `done` is called when the first
   * is applied. The outcome is also 'not-leader' while another change runs, or if no voter would be left.
   */
  changeMembership(steps: readonly MembershipStep[], done: (outcome: Outcome) => void): void {
    this.proposeBy((core) => core.proposeMembership(steps, this.now()), done);
  }

  /**
   * Waits until the state machine includes every command that any node acknowledged before this call (ReadIndex,
   * dissertation §6.4). `isCurrent` is false if this node does not lead or could not confirm that it does.
   */
  read(done: (isCurrent: boolean) => void): void {
    if (!this.isRunning) return done(false);
    this.admitPatientReads();
    this.requests.read(done);
    this.wake();
  }

  /** @internal Like `read`, but it waits for the next round of heartbeats instead of causing one. */
  readWithNextRound(done: (isCurrent: boolean) => void): void {
    const isRoundNear = this.isLeader && !this.core.isAlone && this.options.heartbeatMs <= DEFAULTS.heartbeatMs;
    if (this.isRunning && isRoundNear) this.patientReads.push(done);
    else this.read(done);
  }

  private admitPatientReads(): void {
    for (const done of this.patientReads.splice(0)) this.requests.read(done);
  }

  /** @internal Whether this node leads, and that member has the log. */
  hasCaughtUp(node: NodeId): boolean {
    return this.core.hasCaughtUp(node);
  }

  /** @internal See RaftCore. */
  get hasForgotten(): boolean {
    return this.core.hasForgotten;
  }

  /** @internal For how long a member has not kept up; 0 unless this node leads. */
  lagMsOf(node: NodeId): number {
    return this.core.lagMsOf(node, this.now());
  }

  /** @internal Saves the commit index soon, so that the next start applies these entries without a leader. */
  saveCommit(): void {
    this.core.saveCommit();
    this.wake();
  }

  /** @internal */ get isSavingCommit(): boolean {
    return this.core.isSavingCommit;
  }

  /** Begins an election without waiting for the timeout, if this node knows no leader. */
  campaign(): void {
    const { core } = this;
    if (
      !this.isRunning ||
      core.leader !== NOBODY ||
      core.role === 'candidate' ||
      !votersOf(this.membership).includes(this.id)
    )
      return;
    core.beginElection();
    this.wake();
  }

  /** Hands leadership to another node (dissertation §3.10). `isDone` is false if that failed or a third node leads. */
  transferTo(node: NodeId, done: (isDone: boolean) => void = () => {}): void {
    if (!this.isRunning || this.transfer !== null || !this.core.transferTo(node, this.now())) return done(false);
    const cancel = this.world.timers.after(SETTLING_TIMEOUTS * this.options.electionTimeoutMs, () => finish(false));
    const finish = (isDone: boolean): void => {
      cancel();
      this.transfer = null;
      done(isDone);
    };
    this.transfer = { to: node, finish };
    this.wake();
  }

  /**
   * A hint that the process of `node` is gone. If it led, the others elect a new leader
   * without waiting for the timeout.
   */
  suspect(node: NodeId): void {
    if (!this.isRunning || this.core.leader !== node) return;
    this.core.suspectLeader(this.now());
    this.wake();
  }

  private get core(): RaftCore {
    assert(this.startedCore !== null, 'a node is started before it is used');
    return this.startedCore;
  }

  private now(): number {
    const monotonicMs = this.world.clock.monotonicMs();
    // A lease ends for the others even while this process does not run.
    if (this.options.readsByLease) return monotonicMs;
    const toleratedMs = TOLERANCE_SHARE * this.options.electionTimeoutMs;
    this.skippedMs = Math.max(this.skippedMs, monotonicMs - this.timerAtMs - toleratedMs);
    return monotonicMs - this.skippedMs;
  }

  private proposeBy(propose: (core: RaftCore) => number | null, done: (outcome: Outcome) => void): void {
    const index = this.isRunning ? propose(this.core) : null;
    if (index === null) return done({ kind: 'not-leader', leader: this.leader });
    this.requests.proposed(index, this.core.term, done);
    this.wake();
  }

  private receive(message: Message): void {
    if (isFailpointOn('duplicate-append-acked')) this.acknowledgeDuplicate(message);
    this.core.step(message, this.now());
    this.wake();
  }

  /** Schedules `act` for the end of this turn. */
  private wake(): void {
    if (this.isWoken) return;
    this.isWoken = true;
    this.world.timers.endOfTurn(() => {
      this.isWoken = false;
      this.act();
    });
  }

  /** Does all work that is possible now. */
  private act(): void {
    if (this.isActing || !this.isRunning) return;
    this.isActing = true;
    this.requestReads();
    do {
      this.send(this.core.takeUrgent());
      this.announce();
      this.requests.answer();
    } while (this.isRunning && !this.isSaving && this.startNextSave());
    this.isActing = false;
    if (this.isRunning) this.setTimer();
  }

  /**
   * Requests all waiting reads together, which costs one round of heartbeats. Reads that arrive soon after are
   * collected first: hundreds of proxies and data nodes renew their leases ten times a second, and one round for each
   * would cost more than all other work.
   */
  private requestReads(): void {
    if (!this.requests.hasNewReads || this.cancelReadDelay !== null) return;
    this.admitPatientReads();
    const nowMs = this.now();
    const needsNoRound = this.options.readsByLease || votersOf(this.core.membership).length === 1;
    const waitMs = needsNoRound ? 0 : this.readsRequestedAtMs + READ_GAP_MS - nowMs;
    if (waitMs <= 0) {
      this.readsRequestedAtMs = nowMs;
      this.requests.requestReads(() => this.core.requestRead(nowMs));
      return;
    }
    this.cancelReadDelay = this.world.timers.after(waitMs, () => {
      this.cancelReadDelay = null;
      this.act();
    });
  }

  /** Takes the next snapshot or Ready and saves it. False if there is none. */
  private startNextSave(): boolean {
    if (this.compact()) return true;
    const ready = this.core.ready();
    if (ready === null) return false;
    if (isFailpointOn('send-before-save')) this.send(ready.messages);
    this.saving = ready;
    this.save(ready, () => this.finish(ready));
    return true;
  }

  private save({ hardState, entries, snapshot }: Ready, done: () => void): void {
    const { storage } = this.ports;
    const append = (state: HardState | null): void => {
      if (state === null && entries.length === 0) done();
      else this.whenSaved((saved) => storage.append(state, entries, saved), done);
    };
    if (snapshot === null) return append(hardState);
    const appendRest = (): void => append(null);
    this.whenSaved((saved) => storage.saveSnapshot(snapshot, hardState, saved), appendRest);
  }

  /** Starts a storage operation and calls `next` when it is done. If it fails, the node stops. */
  private whenSaved(begin: (saved: (error: Error | null) => void) => void, next: () => void): void {
    this.isSaving = true;
    begin((error) => {
      if (!this.isRunning) return;
      if (error !== null) return this.fail(error);
      this.isSaving = false;
      next();
      this.act();
    });
  }

  private fail(error: Error): void {
    this.stop();
    this.onFailed(error);
  }

  /** The Ready is durable: sends its messages and applies its entries. */
  private finish(ready: Ready): void {
    this.saving = null;
    const { snapshot } = ready;
    if (!isFailpointOn('send-before-save')) this.send(ready.messages);
    for (const { number, index } of ready.reads) this.requests.confirmReads(number, index);
    if (isFailpointOn('read-before-applied')) {
      this.requests.releaseReads(Infinity);
      this.requests.answer();
    }
    if (snapshot !== null) {
      try {
        this.restore(snapshot.index, snapshot.data);
      } catch (error) {
        if (!(error instanceof CacheError)) throw error;
        return this.fail(error);
      }
      this.requests.restored(snapshot.index);
    }
    this.apply(ready.committed);
    // With the former membership, a restarted node might wait for a voter that no majority needs any more.
    if (ready.committed.some(({ kind }) => kind === 'membership')) this.core.saveCommit();
    this.requests.releaseReads(this.appliedIndex);
    this.core.advance();
  }

  private restore(index: number, data: Uint8Array): void {
    this.ports.machine.restore(data);
    this.appliedIndex = index;
    this.compactedIndex = index;
    this.bytesSinceCompaction = 0;
  }

  private apply(entries: readonly Entry[]): void {
    for (const entry of entries) {
      assert(entry.index === this.appliedIndex + 1, 'entries are applied in order, each once');
      const result = entry.kind === 'command' ? this.ports.machine.apply(entry) : undefined;
      this.appliedIndex = entry.index;
      this.bytesSinceCompaction += entry.data.length + ENTRY_OVERHEAD_BYTES;
      this.requests.applied(entry, result);
    }
  }

  /** Takes a snapshot if the log has become long; returns whether it did. */
  private compact(): boolean {
    const { compactAfterEntries, compactAfterBytes } = this.options;
    const isLong =
      this.appliedIndex - this.compactedIndex >= compactAfterEntries || this.bytesSinceCompaction >= compactAfterBytes;
    if (!isLong || this.appliedIndex === this.compactedIndex || !this.mayCompact()) return false;
    let data: Uint8Array;
    try {
      data = this.ports.machine.snapshot();
    } catch (error) {
      this.compactedIndex = this.appliedIndex;
      this.bytesSinceCompaction = 0;
      this.onSnapshotFailed(error);
      return false;
    }
    const snapshot = this.core.compact(this.appliedIndex, data);
    // The core already has a newer snapshot, received from a leader, which will replace this state.
    if (snapshot.index !== this.appliedIndex) return false;
    this.compactedIndex = this.appliedIndex;
    this.bytesSinceCompaction = 0;
    this.world.log('verbose', `Raft: snapshot of ${snapshot.data.length} bytes after entry ${snapshot.index}`);
    const goOn = (): void => {};
    this.whenSaved((saved) => this.ports.storage.saveSnapshot(snapshot, null, saved), goOn);
    return true;
  }

  private send(messages: readonly Message[]): void {
    for (const message of messages) this.ports.transport.send(message);
  }

  private announce(): void {
    const { role, leader, term } = this.core;
    const before = this.announced;
    if (role === before.role && leader === before.leader && term === before.term) return;
    this.announced = { role, leader, term };
    if (before.role === 'leader' && role !== 'leader' && this.requests.hasProposals)
      this.giveUpProposalsLater(before.term);
    if (leader !== NOBODY && leader !== this.id) this.transfer?.finish(leader === this.transfer.to);
    this.onLeader(leader, term);
  }

  /**
   * The new leader decides about proposals of the ended term. If this node does not learn the
   * outcome in time, they are lost.
   */
  private giveUpProposalsLater(term: number): void {
    this.world.timers.after(SETTLING_TIMEOUTS * this.options.electionTimeoutMs, () => {
      this.requests.loseBefore(term + 1);
      this.act();
    });
  }

  /**
   * One timer for the core. If it is set too early it just runs, because a new timer for
   * every message would cost more.
   */
  private setTimer(): void {
    // A leader without peers has no heartbeats to send, and no quorum to lose.
    if (this.core.isAlone) return;
    const nowMs = this.now();
    // Only a late timer reveals a pause, so a grace is not waited in one piece.
    const latestMs = this.core.graceMs > 0 ? nowMs + this.options.electionTimeoutMs : Infinity;
    const wakeAtMs = Math.max(nowMs, Math.min(this.core.wakeAtMs, latestMs));
    if (wakeAtMs >= this.timerAtMs) return;
    this.cancelTimer();
    this.timerAtMs = wakeAtMs;
    this.cancelTimer = this.world.timers.after(wakeAtMs - nowMs, () => {
      const atMs = this.now();
      const { health, lastTimer, options, skippedMs } = this;
      health.timerRan(atMs - lastTimer.atMs, skippedMs - lastTimer.skippedMs, GRACE.factor * options.electionTimeoutMs);
      this.lastTimer = { atMs, skippedMs };
      this.core.graceMs = health.graceMs;
      this.timerAtMs = Infinity;
      // This timer may have been set for a heartbeat that a read has replaced since.
      if (!this.isLeader || this.core.isAlone || this.now() >= this.core.wakeAtMs) this.admitPatientReads();
      this.requestReads();
      this.core.tick(this.now());
      this.act();
    });
  }

  /** For the failpoint `duplicate-append-acked`: acknowledges entries while they are still being saved. */
  private acknowledgeDuplicate(message: Message): void {
    if (message.type !== 'append' || this.saving === null) return;
    const { entries, from } = message;
    const last = entries[entries.length - 1];
    if (!this.saving.entries.some(({ index, term }) => index === last?.index && term === last.term)) return;
    const { term } = this.core;
    this.ports.transport.send({
      type: 'append-reply',
      from: this.id,
      to: from,
      term,
      index: last.index,
      isRejected: false,
      hintIndex: 0,
      hintTerm: 0,
    });
  }
}
