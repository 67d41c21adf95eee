/**
 * SnapshotRun: makes one snapshot, for a file or for replicas, in slices between the turns of the event loop.
 *
 * A slice takes about a quarter of a millisecond, after the replies of a turn have left. While no client sends commands,
 * slices follow each other without a pause. While clients are busy, a pause of 1 ms follows each half millisecond of work.
 * Without the pause, clients compete with the snapshot for CPU: with 20,000 operations a second on two cores, half of
 * them waited 1.3 ms instead of 0.3 (measured).
 *
 * If clients write faster than the snapshot proceeds, memory fills with pre-images. Then the throttle lets them wait,
 * and slices get longer and follow each other without a pause.
 */
import type { Snapshot } from '../../../storage';
import type { World } from '../../../base';
import type { Turn } from '../../../net';
import type { Throttle } from '../memory/throttle';
import type { Statistics } from '../statistics';

const SLICE_MS = 0.25;
/**
 * With at most so many commands from one pause to the next, a request waits mostly for the slice, which is then shorter.
 * Under more load the turns are long, and short slices would only delay the snapshot.
 */
const LIGHT_LOAD = { commandsMax: 64, sliceMs: 0.08 };
/** While clients are busy, a pause follows so much work. */
const WORK_MS = 0.5;
const PAUSE_MS = 1;
/** Duration of a slice while writers wait. */
const PRESSED_SLICE_MS = 2;
/**
 * A shorter slice means that the snapshot waits for the disk or for a replica. Then the next slice comes after
 * WAIT_MS.
 */
const IDLE_SLICE_MS = 0.05;
const WAIT_MS = 1;

/** What a snapshot run uses of the node. */
export interface SnapshotHost {
  readonly world: World;
  readonly turn: Turn;
  readonly statistics: Statistics;
  readonly throttle: Pick<Throttle, 'add' | 'level'>;
}

export class SnapshotRun {
  readonly beganMs: number;
  private readonly snapshot: Snapshot;
  private isOver = false;
  private sliceMs = LIGHT_LOAD.sliceMs;
  private sliceEndMs = 0;
  /** The count of commands when a pause was last considered. */
  private commandsSeen = 0;
  /** The time of the slices since the count was read. */
  private workedMs = 0;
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
    this.snapshot = begin((error) => {
      if (this.isOver) return;
      this.isOver = true;
      done(error);
    });
    node.throttle.add({
      part: 'snapshots',
      patience: 2 ** givenUpBefore,
      read: (bytesMax) => (this.isOver ? null : { bytes: 0, progress: 0, ...this.snapshot.backlog, bytesMax }),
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

  /** The most memory that pre-images have needed. */
  get preImageBytes(): number {
    return this.snapshot.preImageBytes;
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
    this.sliceEndMs = startMs + (isPressed ? PRESSED_SLICE_MS : this.sliceMs);
    snapshot.run(this.isTimeUp);
    const durationMs = clock.monotonicMs() - startMs;
    node.statistics.sawTurn(durationMs);
    if (this.isOver || !snapshot.isWalking) return;
    this.workedMs += durationMs;
    if (durationMs < IDLE_SLICE_MS) timers.after(WAIT_MS, this.runSlice, true);
    else if (!isPressed && this.takePause()) timers.after(PAUSE_MS, this.runSlice, true);
    else timers.endOfTurn(this.runSlice);
  }

  /** Returns whether a pause is due, and then counts the work anew. */
  private takePause(): boolean {
    if (this.workedMs < WORK_MS) return false;
    const { commands } = this.node.statistics;
    const isBusy = commands !== this.commandsSeen;
    this.sliceMs = isBusy && commands - this.commandsSeen <= LIGHT_LOAD.commandsMax ? LIGHT_LOAD.sliceMs : SLICE_MS;
    this.commandsSeen = commands;
    this.workedMs = 0;
    return isBusy;
  }
}
