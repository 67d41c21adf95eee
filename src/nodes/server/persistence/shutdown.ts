/**
 * Shutdown: prepares the end of a data node, for SHUTDOWN and for signals.
 *
 *   1. A managed master hands its role to a replica, within `shutdown-handover-timeout` (control/hand-over.ts).
 *   2. Waits for replicas that lag, up to `shutdown-timeout`. Writes are paused meanwhile, so that the lag does not
 *      grow, and the replicas are asked to acknowledge. If a member of its group has no link, a managed master stays a
 *      moment after its last write, so that the member or the config servers find out that it is behind.
 *   3. Abandons unfinished saves and rewrites, and writes and syncs the append-only file. If there are save points, or
 *      the caller asks for it, or the cluster has turned all files off, all data are saved while the event loop is blocked.
 *   4. Pauses writes for good, so that no client gets OK for a write that no file has, and emits `shutdown`.
 *
 * If step 3 fails, the node continues to run, unless the shutdown is forced: the operator should decide whether to
 * lose data. A member whose master has all its data loses none, and ends.
 * A second request waits together with the first one, unless it is SHUTDOWN NOW. Log lines are Redis'.
 */
import { isFailpointOn } from '../../../base';
import type { ReplicaFeed } from '../../../parts/replication';
import { HandOver } from '../control/hand-over';
import type { DataNode } from '../data-node';
import { CANNOT_SHUT_DOWN } from '../error-replies';
import { stateWord } from '../replication/info';
import type { Session } from '../session';
import { reasonOf } from './paths';

/** In this time the config servers ask a master twice, and a replica that has lost its link tries again. */
const NOTICE_MS = 600;

export interface ShutdownOptions {
  /** Whether the data are saved; by default, if there are save points. */
  readonly saves?: boolean;
  /** Ends even if the data cannot be stored. */
  readonly isForced?: boolean;
  /** Neither hands the role of master over, nor waits for replicas. */
  readonly isHurried?: boolean;
}

/**
 * `ready`: the process may end. `waiting`: it waits for replicas. `failed`: the node continues, and the log says why.
 */
export type ShutdownAnswer = 'ready' | 'waiting' | 'failed';

/** Options of the settings `shutdown-on-sigterm` and `shutdown-on-sigint`. */
export function optionsOfWords(words: readonly string[]): ShutdownOptions {
  return {
    ...(words.includes('save') ? { saves: true } : words.includes('nosave') ? { saves: false } : {}),
    isForced: words.includes('force'),
    isHurried: words.includes('now'),
  };
}

export class Shutdown {
  /** Clients that wait for the reply to SHUTDOWN. */
  readonly sessions = new Set<Session>();
  /** Is called before the data are stored. */
  onFinishing: (() => void) | null = null;
  private handOver: HandOver | null = null;
  /** The options of the shutdown that waits for replicas; null if none does. */
  private waiting: ShutdownOptions | null = null;
  /** The stream offset that replicas must reach. */
  private offset = 0;
  private endMs = 0;
  private isFinished = false;

  constructor(private readonly node: DataNode) {
    node.once('stopped', () => this.endHandOver());
  }

  get isWaiting(): boolean {
    return this.waiting !== null || this.handOver !== null;
  }

  /** Whether writes are paused for step 2. */
  get awaitsReplicas(): boolean {
    return this.waiting !== null;
  }

  /** Milliseconds until the wait for replicas ends. */
  get remainingMs(): number {
    return Math.max(0, Math.round(this.endMs - this.node.world.clock.monotonicMs()));
  }

  /** Begins a shutdown. The node emits `shutdown` when the process may end, now or later. */
  begin(options: ShutdownOptions): ShutdownAnswer {
    if (options.isHurried === true) this.endHandOver();
    else if (!this.isWaiting) this.beginHandOver(options);
    return this.handOver === null ? this.awaitReplicas(options) : 'waiting';
  }

  private beginHandOver(options: ShutdownOptions): void {
    const { controlPlane, settings, states, world } = this.node;
    const limitMs = settings.values['shutdown-handover-timeout'] * 1000;
    if (controlPlane === null || limitMs === 0 || isFailpointOn('stop-without-hand-over')) return;
    // The role cannot change during a script, and this one may never end.
    if (states.busyRefusal !== null) return;
    const handOver = new HandOver(this.node, controlPlane, limitMs);
    const hasBegun = handOver.begin(() => {
      this.handOver = null;
      this.awaitReplicas(options);
    });
    if (hasBegun) this.handOver = handOver;
    this.endMs = world.clock.monotonicMs() + limitMs;
  }

  private endHandOver(): void {
    this.handOver?.cancel();
    this.handOver = null;
  }

  private awaitReplicas(options: ShutdownOptions): ShutdownAnswer {
    const { node } = this;
    const { isHurried = false } = options;
    if (node.suspension.isActive) return this.beginDuringScript(options);
    if (this.isWaiting && !isHurried) return 'waiting';
    const { log } = node.world;
    log('warning', 'User requested shutdown...');
    const timeoutMs = node.settings.values['shutdown-timeout'] * 1000;
    this.offset = node.replication.offset;
    if (isHurried || !this.mustWait(options, timeoutMs > 0)) return this.finish(options);
    log('notice', 'Waiting for replicas before shutting down.');
    this.waiting = options;
    this.endMs = node.world.clock.monotonicMs() + timeoutMs;
    node.setWritePause(this, true);
    node.tasks.betweenCommands(() => node.replication.feeds.requestAcknowledgements());
    return 'waiting';
  }

  /** The files and the replicas have nothing of a suspended script. A new RDB file would have a part of its writes. */
  private beginDuringScript(options: ShutdownOptions): ShutdownAnswer {
    const { scripting, tasks, world } = this.node;
    if (!this.hasToSave(options)) return this.finish(options);
    world.log('warning', 'The data can be saved only after the running script. SHUTDOWN NOSAVE does not wait.');
    if (!scripting.runner.bridge.hasWritten) scripting.runner.kill();
    tasks.betweenCommands(() => this.awaitReplicas(options));
    return 'waiting';
  }

  private hasToSave({ saves }: ShutdownOptions): boolean {
    const { persistence, settings } = this.node;
    const isWanted = settings.values['save'].length > 0 || (persistence.usesDirectory && !persistence.keepsFiles);
    // If loading is not finished, a save would replace the data on disk by a part of them.
    return !persistence.isLoading && (saves ?? (isWanted && persistence.hasStarted && !persistence.isSuspended));
  }

  /**
   * The node is stopped without a shutdown, and so at once. Saves as `shutdown-on-sigterm` and the save points say. An RDB file
   * also stands in for an append-only file that is not complete yet. Returns why the data are not stored; null if they are, or need not be.
   */
  saveAtStop(): string | null {
    const { persistence, scripting, settings, suspension } = this.node;
    if (this.isFinished || !persistence.hasStarted || persistence.isSuspended) return null;
    const { saves, isForced } = optionsOfWords(settings.values['shutdown-on-sigterm']);
    const isLogIncomplete = persistence.appendOnly.state === 'starting';
    if (!(saves ?? (isLogIncomplete || this.hasToSave({})))) return null;
    const isParting = !persistence.keepsFiles && saves === undefined;
    persistence.choice.isParting = isParting;
    persistence.saves.isScheduled = persistence.rewrites.isScheduled = false;
    persistence.saves.abandon();
    persistence.rewrites.abandon();
    const isTorn = suspension.isActive && scripting.runner.bridge.hasWritten;
    const failure = isTorn ? 'a script has made only a part of its writes' : persistence.saves.save();
    return isForced === true || isParting ? null : failure;
  }

  /** Aborts a shutdown that waits for replicas. Returns whether there was one. */
  abort(): boolean {
    if (!this.isWaiting) return false;
    this.node.world.log('notice', 'Shutdown manually aborted.');
    this.resume();
    return true;
  }

  /** Called when a replica has acknowledged more or disconnected, and periodically. */
  check(): void {
    if (this.waiting === null || this.mustWait(this.waiting, this.remainingMs > 0)) return;
    // The node must not end in the middle of a command.
    this.node.tasks.betweenCommands(() => {
      if (this.waiting !== null) this.finish(this.waiting);
    });
  }

  /**
   * After a full sync the append-only file is written anew. A member waits for that however long it takes, where Redis
   * refuses to stop.
   */
  private mustWait({ isForced }: ShutdownOptions, isInTime: boolean): boolean {
    const { controlPlane, persistence } = this.node;
    const isRewriting = persistence.appendOnly.state === 'starting' && persistence.isSnapshotRunning;
    if (controlPlane !== null && isRewriting && (isInTime || isForced !== true)) return true;
    // The next start may need the new files in order to stay within the memory limit.
    const isShrinking = persistence.rewrites.isBusy && persistence.loadPeak.isUnfit;
    return isInTime && (isShrinking || this.isAnyBehind);
  }

  /**
   * Whether a replica lags and can be expected to catch up. Replicas that receive a snapshot, or never acknowledge, do
   * not count. A member without a link counts until it can have been noticed.
   */
  private get isAnyBehind(): boolean {
    const { controlPlane, isReplica, replication } = this.node;
    const lacksMember = !isReplica && replication.feeds.countGood(Infinity) < (controlPlane?.replicaCount ?? 0);
    if (lacksMember && replication.unchangedMs < NOTICE_MS) return true;
    return replication.feeds.all.some((feed) => feed.isServed && !feed.isOld && this.isBehind(feed));
  }

  private isBehind({ ackedOffset, isObserver }: ReplicaFeed): boolean {
    return !isObserver && ackedOffset < this.offset;
  }

  private finish(options: ShutdownOptions): ShutdownAnswer {
    const { node } = this;
    this.onFinishing?.();
    this.logReplicas();
    if (!this.saveAll(options)) {
      this.resume();
      return 'failed';
    }
    this.waiting = null;
    this.isFinished = true;
    node.suspension.abandon();
    node.setWritePause(this, true);
    for (const session of this.sessions) session.kill();
    node.emit('shutdown');
    return 'ready';
  }

  /** The node continues. Clients that wait for its end get an error. */
  private resume(): void {
    this.endHandOver();
    this.waiting = null;
    this.node.setWritePause(this, false);
    for (const session of this.sessions) session.unblock(CANNOT_SHUT_DOWN);
  }

  private logReplicas(): void {
    const { replication, world } = this.node;
    const { all } = replication.feeds;
    const behind = all.filter((feed) => this.isBehind(feed));
    const nowMs = world.clock.monotonicMs();
    for (const feed of behind) {
      const lagSeconds = feed.isServed ? Math.floor((nowMs - feed.ackedAtMs) / 1000) : 0;
      world.log(
        'warning',
        `Lagging replica ${feed.name} reported offset ${replication.offset - feed.ackedOffset} behind master, ` +
          `lag=${lagSeconds}, state=${stateWord(feed)}.`,
      );
    }
    if (all.length === 0) return;
    world.log('notice', `${all.length - behind.length} of ${all.length} replicas are in sync when shutting down.`);
  }

  /** Stores the data as step 3 says. Returns whether the process may end. The log has the reasons of failures. */
  private saveAll(options: ShutdownOptions): boolean {
    const { controlPlane, isReplica, persistence, replication, world } = this.node;
    // The files may have been turned off because the disk is full.
    const isUnasked = !persistence.keepsFiles && options.saves === undefined && persistence.usesDirectory;
    persistence.choice.isParting = isUnasked;
    const isCopy = controlPlane !== null && isReplica && replication.replicaRole.isConnected;
    const isForced = options.isForced === true || isUnasked || isCopy;
    const { log } = world;
    const { appendonly } = this.node.settings.values;
    let isStored = appendonly ? persistence.appendOnly.state === 'on' : this.hasToSave(options);
    const refuse = (why: string): boolean => {
      isStored = false;
      log('warning', why);
      if (isForced) return false;
      log('warning', 'Errors trying to shut down the server. Check the logs for more information.');
      return true;
    };
    if (persistence.appendOnly.state === 'starting' && refuse("Writing initial AOF. Can't exit.")) return false;
    persistence.saves.abandon();
    persistence.rewrites.abandon();
    if (persistence.appendOnly.state === 'on') {
      log('notice', 'Calling fsync() on the AOF file.');
      try {
        persistence.appendOnly.syncAll();
      } catch (error) {
        if (refuse(`The append-only file cannot be synced: ${reasonOf(error)}`)) return false;
      }
    }
    if (this.hasToSave(options)) {
      log('notice', 'Saving the final RDB snapshot before exiting.');
      if (persistence.saves.save() !== null && refuse("Error trying to save the DB, can't exit.")) return false;
    }
    if (isStored && !isReplica) controlPlane?.cleanStop.write(controlPlane.isPending);
    return true;
  }
}
