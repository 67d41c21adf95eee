/**
 * Suspension: the state of the node while a long script waits for its next slice.
 *
 * The event loop runs between slices, so leases are renewed, replicas are served and running snapshots continue. The
 * script stays atomic all the same, and so does the transaction that contains it:
 *
 *   clients     Their commands are held. After `busy-reply-threshold` they get -BUSY. The script's client gets nothing.
 *   journal     The entries of each slice are taken out, and appended as one unit at the end. So the journal is between
 *               two units for all other code, and nothing of the script is stored if the node stops.
 *   keyspace    Each slice sees the time of the first one. Between slices no key is deleted and no blocked client served.
 *   own work    BackgroundTasks holds what would change the data or the role, or begin a snapshot. A replica does not
 *               read from its master.
 */
import type { CommandSpec } from '../../../commands';
import type { Keyspace, UnitPart } from '../../../storage';
import { MONITOR_CLIENT_NAME } from '../../../parts/views';
import type { Session } from '../session';
import type { Transaction } from '../transaction';
import type { ScriptHost } from './host';
import type { Script } from './script';

/** Config servers get -BUSY after this time, because they would take silence for a failure. */
const MONITOR_WAIT_MS = 100;
/** How much a script may add to the journal, and by how much it may exceed `maxmemory`. */
const WRITTEN_BYTES_MAX = 512 * 1024 * 1024;
const TOO_MANY_WRITES = 'OOM the writes of this script exceed 512 MiB; those before this one stay in effect';

export interface SuspendedScript {
  readonly script: Script | null;
  /** Runs the next slice, and calls `suspend` again if that was not the last. */
  resume(writeRefusal: string | null): void;
}

/** An EVAL, FCALL or EXEC that has begun. */
interface SuspendedCommand {
  readonly session: Session;
  readonly transaction: Transaction | null;
  readonly runner: SuspendedScript;
  readonly startMs: number;
  readonly keyspaceMs: number;
  readonly expiredKeyPolicy: Keyspace['expiredKeyPolicy'];
  readonly parts: UnitPart[];
  partBytes: number;
  /** The length of its reply so far. Its position can change, if an earlier reply is replaced by an error. */
  replyBytes: number;
  /** Who gets -BUSY. */
  busyFor: 'none' | 'monitors' | 'all';
}

export class Suspension {
  isActive = false;
  private command: SuspendedCommand | null = null;
  private isAbandoned = false;
  private readonly nextSlice = (): void => {
    if (this.command !== null) this.runSlice(this.command);
  };

  constructor(private readonly node: ScriptHost) {}

  get durationMs(): number {
    return this.node.world.clock.monotonicMs() - this.command!.startMs;
  }

  /** Whether a command of another client must wait. If not, the gate decides about it. */
  holds({ isReplica, name }: Session, spec: CommandSpec): boolean {
    const { busyFor } = this.command!;
    if (busyFor === 'all' || isReplica || spec.name === 'AUTH' || spec.name === 'HELLO') return false;
    return busyFor === 'none' || name !== MONITOR_CLIENT_NAME;
  }

  /** Called within the command, at the end of a slice that is not the last. */
  suspend(session: Session, runner: SuspendedScript): void {
    const { replication, states, world } = this.node;
    const command = (this.command ??= this.begin(session, runner));
    session.isSuspended = true;
    if (command.transaction !== null) command.replyBytes = session.repliedBytes - command.transaction.replyStart;
    this.takeEntries(command);
    states.busyRefusal = busyReplyOf(runner.script!);
    replication.updateStates();
    world.timers.endOfTurn(this.nextSlice);
  }

  /** Runs all remaining slices now, for a node whose only client waits synchronously. */
  runToEnd(): void {
    while (this.command !== null) this.runSlice(this.command);
  }

  /** The node ends: a suspended script never continues, and no other command runs. */
  abandon(): void {
    this.isAbandoned = true;
  }

  private begin(session: Session, runner: SuspendedScript): SuspendedCommand {
    const { keyspace, replication, tasks, turnStartMs } = this.node;
    this.isActive = true;
    tasks.hold();
    replication.replicaRole.setPaused(true);
    return {
      session,
      transaction: session.transaction,
      runner,
      startMs: turnStartMs,
      keyspaceMs: keyspace.nowMs,
      expiredKeyPolicy: keyspace.expiredKeyPolicy,
      parts: [],
      partBytes: 0,
      replyBytes: 0,
      busyFor: 'none',
    };
  }

  private takeEntries(command: SuspendedCommand): void {
    const part = this.node.journal.takeUnit();
    if (part === null) return;
    command.parts.push(part);
    command.partBytes += part.bytes.length;
  }

  private runSlice(command: SuspendedCommand): void {
    const { node } = this;
    const { journal, keyspace } = node;
    const { runner, session, transaction } = command;
    this.checkDuration(command);
    // Replies leave first, and the slice begins a new turn.
    node.turn.flush();
    if (this.isAbandoned) return;
    node.beginBatch();
    keyspace.setTime(command.keyspaceMs);
    keyspace.expiredKeyPolicy = command.expiredKeyPolicy;
    const replyStart = session.repliedBytes - command.replyBytes;
    if (transaction !== null) transaction.replyStart = replyStart;
    journal.beginUnit();
    session.continueSuspended(() => {
      runner.resume(this.hasWrittenTooMuch(command) ? TOO_MANY_WRITES : null);
      if (!session.isSuspended) node.tracing.slowLog.suspendedScriptEnded(node.world.clock.monotonicMs());
      if (transaction !== null) node.dispatch.runQueued(session, transaction);
    });
    if (!session.isSuspended) {
      this.takeEntries(command);
      journal.appendParts(command.parts);
    }
    journal.endUnit();
    node.endBatch();
    if (!session.isSuspended) this.end(command, replyStart);
  }

  private hasWrittenTooMuch({ partBytes }: SuspendedCommand): boolean {
    const { memory, settings } = this.node;
    return Math.max(partBytes, memory.usedBytes() - (settings.values['maxmemory'] || Infinity)) > WRITTEN_BYTES_MAX;
  }

  private checkDuration(command: SuspendedCommand): void {
    const { pauses, settings, world } = this.node;
    const { durationMs } = this;
    const thresholdMs = settings.values['busy-reply-threshold'] || Infinity;
    const busyFor = durationMs >= thresholdMs ? 'all' : durationMs >= MONITOR_WAIT_MS ? 'monitors' : 'none';
    if (busyFor === command.busyFor) return;
    command.busyFor = busyFor;
    pauses.resumeAll();
    if (busyFor !== 'all') return;
    const { environment, name } = command.runner.script!;
    world.log(
      'warning',
      `Slow script detected: still in execution after ${Math.floor(durationMs)} milliseconds. ` +
        `You can try killing the script using the ${environment.kind} KILL command. Script name is: ${name}.`,
    );
  }

  private end({ parts, session }: SuspendedCommand, replyStart: number): void {
    const { node } = this;
    node.tracing.latency.observe('command', this.durationMs);
    this.command = null;
    this.isActive = false;
    if (parts.length > 0) {
      // The writes have got their offsets only now.
      node.quorum?.keys.addAll(node.journal.offset);
      node.dispatch.holdReply(session, replyStart);
    } else {
      node.dispatch.holdUntil(session, replyStart, session.seenOffset);
    }
    session.seenOffset = 0;
    node.states.busyRefusal = null;
    node.replication.updateStates();
    // Everything that has waited goes before the next command of this client, which may be a long script again.
    node.tasks.release();
    node.beginBatch();
    node.blocking.serve();
    node.endBatch();
    node.replication.replicaRole.setPaused(false);
    node.pauses.resumeAll();
    node.turn.join(session);
    node.turn.flush();
    node.world.timers.endOfTurn(() => session.resume());
  }
}

export function busyReplyOf({ environment }: Script): string {
  return `BUSY Redis is busy running a script. You can only call ${environment.kind} KILL or SHUTDOWN NOSAVE.`;
}
