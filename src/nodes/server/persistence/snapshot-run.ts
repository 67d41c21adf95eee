/**
 * SnapshotRun: makes one snapshot, for a file or for replicas, in slices between the turns of the event loop.
 *
 * A slice runs after the replies of a turn have left, and the next one follows as soon as the sockets were polled. It is
 * about as long as the kernel needs to wake a sleeping server, so a request hardly notices it. If the turns of clients are
 * long, a slice grows with them, so that the snapshot ends under any load.
 *
 * If clients write faster than the snapshot proceeds, memory fills with pre-images. Then the throttle lets them wait,
 * and slices have their full length.
 */
import type { Keyspace, Snapshot } from '../../../storage';
import { MIB, type World } from '../../../base';
import type { Turn } from '../../../net';
import type { Throttle } from '../memory/throttle';
import type { Statistics } from '../statistics';

/** Polling the sockets between two slices takes several microseconds, which shorter slices would pay too often. */
const SLICE_MS_MIN = 0.035;
const SLICE_MS_MAX = 2;
/** Without clients, a slice is so long that polling the sockets costs next to nothing. */
const IDLE_SLICE_MS = 0.15;
/** A slice takes this share of the time since the last one. */
const TURN_SHARE = 1 / 4;
/** A snapshot that waits for the disk, its thread or a replica gets the next slice after this time. */
const WAIT_MS = 1;
/**
 * If two threads of a snapshot take all cores, requests wait for time slices of the kernel: a median of 0.65 ms instead
 * of 0.03 (measured). So under a light load the main thread does all the work. Under a heavy one it has no time for that.
 */
const LIGHT_LOAD = { periodMs: 20, commandsMin: 10, commandsMax: 800 };

/** The limit of the backlog is this share of the data, but at least so many bytes. The throttle may have a lower one. */
const BACKLOG = { share: 1 / 50, bytesMin: 48 * MIB };

/** How long a slice of background work may be, if the clients have had so much time since the last one. */
export function sliceMsAfter(turnMs: number): number {
  return Math.min(SLICE_MS_MAX, Math.max(SLICE_MS_MIN, turnMs * TURN_SHARE));
}

/** What a snapshot run uses of the node. */
export interface SnapshotHost {
  readonly world: World;
  readonly keyspace: Keyspace;
  readonly turn: Turn;
  readonly statistics: Statistics;
  readonly throttle: Pick<Throttle, 'add' | 'level'>;
}

export class SnapshotRun {
  readonly beganMs: number;
  private readonly snapshot: Snapshot;
  private isOver = false;
  private sliceEndMs = 0;
  /** When the last slice has ended; Infinity if the snapshot has waited since then. */
  private pausedMs = Infinity;
  /** The time and the count of commands at which the present period of LIGHT_LOAD began. */
  private period: { readonly beganMs: number; readonly commands: number };
  /** Whether the last period had a command. */
  private hasClients = true;
  /** The resident memory of the process and the memory of the keyspace at the beginning. */
  private readonly before: { readonly residentBytes: number; readonly arenaBytes: number };
  private grownBytesMax = 0;
  private readonly isTimeUp = (): boolean => this.node.world.clock.monotonicMs() >= this.sliceEndMs;
  private readonly runSlice = (): void => this.slice();

  /**
   * Begins a snapshot at once. Must not be called while a command runs.
   * @param begin makes the snapshot, which calls the given function when it is stored completely, or with the error if
   * it fails
   * @param done called after that
   * @param givenUpBefore how many attempts in a row were given up; writers wait twice as long after each
   * @throws what `begin` throws
   */
  constructor(
    private readonly node: SnapshotHost,
    begin: (done: (error: Error | null) => void) => Snapshot,
    done: (error: Error | null) => void,
    givenUpBefore = 0,
  ) {
    const { clock, timers } = node.world;
    this.beganMs = clock.monotonicMs();
    this.period = { beganMs: this.beganMs, commands: node.statistics.commands };
    this.before = {
      residentBytes: node.world.memory?.residentBytes() ?? 0,
      arenaBytes: node.keyspace.arena.committedBytes,
    };
    this.snapshot = begin((error) => {
      if (this.isOver) return;
      this.measureGrowth();
      this.isOver = true;
      done(error);
    });
    const backlogBytesMax = Math.max(BACKLOG.bytesMin, node.keyspace.arena.usedBytes * BACKLOG.share);
    node.throttle.add({
      part: 'snapshots',
      patience: 2 ** givenUpBefore,
      read: (bytesMax) =>
        this.isOver
          ? null
          : { bytes: 0, progress: 0, ...this.snapshot.backlog, bytesMax: Math.min(bytesMax, backlogBytesMax) },
    });
    timers.endOfTurn(this.runSlice);
  }

  get keysDone(): number {
    return this.snapshot.keysDone;
  }

  get keysTotal(): number {
    return this.snapshot.keysTotal;
  }

  /** Whether it has failed although the disk has reported no error: most often in order to bound the memory of pre-images. */
  get isGivenUp(): boolean {
    return this.snapshot.isGivenUp === true;
  }

  get memoryBytes(): number {
    return Math.max(this.snapshot.memoryBytes ?? 0, this.measureGrowth());
  }

  /** The peak of `memoryBytes`. */
  get preImageBytes(): number {
    return Math.max(this.snapshot.preImageBytes, this.grownBytesMax);
  }

  /**
   * Returns how much the process has grown, apart from new data. A snapshot can count only what it still holds, but its
   * garbage and its released buffers stay resident too. Memory that was resident before shows only in its own count.
   */
  private measureGrowth(): number {
    const { before, node } = this;
    const dataBytes = Math.max(0, node.keyspace.arena.committedBytes - before.arenaBytes);
    const grownBytes = (node.world.memory?.residentBytes() ?? 0) - before.residentBytes - dataBytes;
    this.grownBytesMax = Math.max(this.grownBytesMax, grownBytes);
    return grownBytes;
  }

  /** Gives up, and does not call `done`. */
  abandon(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.snapshot.abandon();
  }

  private slice(): void {
    if (this.isOver || !this.snapshot.isWalking) return;
    const { node, snapshot } = this;
    const { clock, timers } = node.world;
    // Replies leave first.
    node.turn.flush();
    const startMs = clock.monotonicMs();
    const isPressed = node.throttle.level !== 'nobody';
    const sliceMs = this.hasClients ? sliceMsAfter(startMs - this.pausedMs) : IDLE_SLICE_MS;
    this.sliceEndMs = startMs + (isPressed ? SLICE_MS_MAX : sliceMs);
    if (startMs - this.period.beganMs >= LIGHT_LOAD.periodMs) this.endPeriod(startMs, isPressed);
    snapshot.run(this.isTimeUp);
    const endMs = clock.monotonicMs();
    node.statistics.sawTurn(endMs - startMs);
    if (this.isOver || !snapshot.isWalking) return;
    const isWaiting = endMs - startMs < SLICE_MS_MIN;
    this.pausedMs = isWaiting ? Infinity : endMs;
    if (isWaiting) timers.after(WAIT_MS, this.runSlice, true);
    else timers.endOfTurn(this.runSlice);
  }

  private endPeriod(nowMs: number, isPressed: boolean): void {
    const { commands } = this.node.statistics;
    const count = commands - this.period.commands;
    if (!isPressed && count >= LIGHT_LOAD.commandsMin && count <= LIGHT_LOAD.commandsMax) this.snapshot.freeCore?.();
    this.hasClients = count > 0;
    this.measureGrowth();
    this.period = { beganMs: nowMs, commands };
  }
}
