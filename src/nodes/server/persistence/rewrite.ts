/**
 * Rewrite: writes the append-only file anew, as short as possible: for BGREWRITEAOF, after growth beyond
 * `auto-aof-rewrite-percentage`, after the data have shrunk (load-peak.ts), and for the first files after `appendonly` was switched on.
 *
 * In one moment between two commands, the snapshot for the new base begins and the journal changes from the former
 * increment to a new one. So the new base and the new increment together contain everything. Other threads do the disk
 * operations before and after that moment (see AofDirectory, and `beginSwitch` of AppendOnly). The former files stay
 * valid until the new base is complete and synced and the manifest names it. A failed rewrite loses nothing: the
 * increments stay, and the next rewrite replaces them too.
 */
import { CacheError, isDiskFull, MIB } from '../../../base';
import { SnapshotFile, type FileOperation, type RewritePaths } from '../../../storage';
import type { DataNode } from '../data-node';
import type { AppendOnly } from './append-only';
import { reasonOf } from './paths';
import { rdbOptions } from './snapshot-options';
import { SnapshotRun } from './snapshot-run';

/** After so many failures in a row, automatic rewrites wait: a minute, then twice as long each time, up to an hour. */
const FAILURES_FREE = 3;
const DELAY_MINUTES_MAX = 60;
/** Delay before a necessary rewrite, or one that has failed for the first time, is tried again. */
const RETRY_AFTER_MS = 5000;
/**
 * Failed rewrites leave additional increments, and so does Redis. If there are more than these, a rewrite merges them.
 */
const INCREMENTS_MAX = 16;
/** The default of `auto-aof-rewrite-min-size`, which a small disk lowers. */
const USUAL_MIN_BYTES = 64 * MIB;
/** The next move of a plan begins within this time. */
const BETWEEN_MOVES_MS = 5000;

/**
 * A rewrite that is under way. It prepares the files, writes the base (at first while the former increment is being
 * synced), and finishes.
 */
interface Attempt {
  readonly startsAnew: boolean;
  readonly isRdb: boolean;
  /** Monotonic. */
  readonly beganMs: number;
  syncFailuresBefore: number;
  /** Path of the new increment; '' until the snapshot begins. */
  increment: string;
  /** The new base is complete and synced. */
  isFinishing: boolean;
}

export class Rewrite {
  running: SnapshotRun | null = null;
  isScheduled = false;
  hasFailed = false;
  /** Duration of the last rewrite; −1 if there was none. */
  lastSeconds = -1;
  lastPreImageBytes = 0;
  /** Number of rewrites that were begun since the start. */
  count = 0;
  consecutiveFailures = 0;

  private attempt: Attempt | null = null;
  private nextTryMs = 0;
  /** The number of rewrites that were given up since the last good one; see SnapshotRun. */
  private givenUp = 0;
  private receivesUntilMs = -Infinity;

  constructor(
    private readonly node: DataNode,
    private readonly appendOnly: AppendOnly,
    /** Locks the directory, or throws. */
    private readonly lockDirectory: () => void,
    private readonly ended: () => void,
  ) {}

  /** Whether a rewrite is under way or being prepared. */
  get isBusy(): boolean {
    return this.attempt !== null;
  }

  /** When the running rewrite began (monotonic ms); null if none is under way. */
  get beganMs(): number | null {
    return this.attempt?.beganMs ?? null;
  }

  /** Begins a rewrite as soon as other threads have created its files. Returns false if it has failed already. */
  begin(): boolean {
    const { appendOnly, node } = this;
    this.isScheduled = false;
    this.count++;
    const attempt: Attempt = {
      // If the present files are incomplete or cannot be trusted, the new ones replace all of them at once.
      startsAnew: appendOnly.state !== 'on' || appendOnly.health.syncFailure !== null,
      isRdb: node.settings.values['aof-use-rdb-preamble'],
      beganMs: node.world.clock.monotonicMs(),
      syncFailuresBefore: appendOnly.health.syncFailures,
      increment: '',
      isFinishing: false,
    };
    try {
      this.lockDirectory();
      node.persistence.choice.protectLog();
      const { directory } = appendOnly;
      this.attempt = attempt;
      node.world.log('notice', 'Background append only file rewriting started');
      directory.beginRewrite(
        attempt.startsAnew,
        (paths) => this.incrementSwitch(attempt, paths),
        (error) => this.incrementSwitched(attempt, error),
      );
    } catch (error) {
      this.attempt = null;
      this.failed(error);
      return false;
    }
    return this.attempt === attempt;
  }

  /**
   * The operation that changes from one increment to the next: between two commands the snapshot begins and the former
   * increment ends; then the former increment is synced.
   */
  private incrementSwitch(attempt: Attempt, paths: RewritePaths): FileOperation {
    const { appendOnly, node } = this;
    return {
      now: () => {
        if (attempt.increment === '') throw abandoned();
        appendOnly.formerFileSync.now();
      },
      later: (done) => {
        const begin = (): void => {
          try {
            this.beginWalk(attempt, paths);
          } catch (error) {
            if (error instanceof CacheError) return done(error);
            throw error;
          }
          if (attempt.startsAnew) done(null);
          else appendOnly.formerFileSync.later(done);
        };
        appendOnly.prepareSwitch(() => node.tasks.betweenCommands(begin));
      },
    };
  }

  private beginWalk(attempt: Attempt, { base, increment }: RewritePaths): void {
    const { node, appendOnly } = this;
    if (this.attempt !== attempt) throw abandoned();
    const beganMs = node.world.clock.monotonicMs();
    attempt.syncFailuresBefore = appendOnly.health.syncFailures;
    const options = rdbOptions(node, attempt.isRdb ? 'rdb' : 'commands', true);
    if (!attempt.startsAnew) appendOnly.beginSwitch(increment);
    attempt.increment = increment;
    if (appendOnly.state !== 'off') node.persistence.loadPeak.began();
    this.running = new SnapshotRun(
      node,
      (done) => new SnapshotFile(node.keyspace, node.world.files, base, options, done),
      (error) => this.baseWritten(attempt, error),
      this.givenUp,
    );
    if (attempt.startsAnew && appendOnly.state !== 'off') appendOnly.appendTo(increment, appendOnly.state);
    node.persistence.snapshotBegan(beganMs);
  }

  /** The new increment belongs to the set of files, or the change to it has failed. */
  private incrementSwitched(attempt: Attempt, error: Error | null): void {
    const { appendOnly } = this;
    if (appendOnly.isSwitching) {
      const isInSet = appendOnly.directory.endsWith(attempt.increment);
      if (error !== null && isInSet) appendOnly.health.syncFailed(error);
      appendOnly.endSwitch(isInSet ? attempt.increment : null);
    }
    if (error !== null && this.attempt === attempt) this.fail(attempt, error);
  }

  private baseWritten(attempt: Attempt, error: Error | null): void {
    if (this.attempt !== attempt) return;
    const { isGivenUp, preImageBytes } = this.running!;
    this.lastPreImageBytes = preImageBytes;
    this.running = null;
    if (error !== null) return isGivenUp ? this.beginAgain(error) : this.fail(attempt, error);
    attempt.isFinishing = true;
    this.appendOnly.directory.finishRewrite(attempt.isRdb, (failure) => this.finished(attempt, failure));
  }

  private finished(attempt: Attempt, error: Error | null): void {
    if (this.attempt !== attempt) return;
    if (error !== null) return this.fail(attempt, error);
    this.attempt = null;
    this.noteEnd(attempt);
    this.hasFailed = false;
    this.consecutiveFailures = 0;
    this.givenUp = 0;
    if (this.appendOnly.state !== 'off') this.node.persistence.loadPeak.replaced();
    this.appendOnly.rewritten(attempt.syncFailuresBefore);
    this.node.persistence.choice.noteLog();
    this.node.persistence.choice.markSave();
    this.node.world.log('notice', 'Background AOF rewrite finished successfully');
    this.ended();
  }

  private fail(attempt: Attempt, error: Error): void {
    this.giveUp();
    this.noteEnd(attempt);
    this.failed(error);
    this.ended();
  }

  private beginAgain(cause: Error): void {
    this.giveUp();
    this.node.world.log('notice', `Background AOF rewrite begins again: ${reasonOf(cause)}`);
    this.givenUp++;
    this.isScheduled = true;
    this.ended();
  }

  private noteEnd({ beganMs }: Attempt): void {
    this.lastSeconds = Math.floor((this.node.world.clock.monotonicMs() - beganMs) / 1000);
  }

  /** Abandons the running rewrite, unless it is nearly finished: then this waits for its end. */
  abandon(): void {
    const { appendOnly } = this;
    if (this.attempt === null) return;
    const { directory } = appendOnly;
    if (appendOnly.isSwitching) directory.hurry(() => !appendOnly.isSwitching);
    if (this.attempt?.isFinishing === true) directory.hurry(() => !this.isBusy);
    if (!this.isBusy) return;
    this.giveUp();
    this.node.world.log('notice', 'Background AOF rewrite abandoned');
    this.ended();
  }

  private giveUp(): void {
    this.attempt = null;
    this.running?.abandon();
    this.running = null;
    this.appendOnly.directory.abandonRewrite();
    this.node.persistence.choice.noteLog();
  }

  /**
   * Writes the first files of a node that has none, and blocks the event loop meanwhile.
   * @throws CacheError FILE_FAILED
   */
  createFirstFiles(): void {
    const { node, appendOnly } = this;
    const isRdb = node.settings.values['aof-use-rdb-preamble'];
    const options = rdbOptions(node, isRdb ? 'rdb' : 'commands', true);
    appendOnly.directory.found(isRdb, (base) => {
      new SnapshotFile(node.keyspace, node.world.files, base, options, () => undefined).runToEnd();
    });
    appendOnly.begin();
  }

  private failed(error: unknown): void {
    const { world } = this.node;
    if (isDiskFull(error)) this.node.persistence.history.giveWay(this.isNeeded);
    this.hasFailed = true;
    this.consecutiveFailures++;
    const delayMinutes = Math.min(DELAY_MINUTES_MAX, 2 ** (this.consecutiveFailures - FAILURES_FREE));
    const isLimited = this.consecutiveFailures >= FAILURES_FREE && !this.isNeeded;
    this.nextTryMs = world.clock.monotonicMs() + (isLimited ? delayMinutes * 60_000 : RETRY_AFTER_MS);
    world.log('warning', `Background AOF rewrite terminated with error: ${reasonOf(error)}`);
  }

  /** Begins a rewrite if the files are incomplete or cannot be trusted, or are much larger than needed. */
  tick(): void {
    const { appendOnly, node } = this;
    if (appendOnly.state === 'off' || appendOnly.health.hasFailed) return;
    if (node.world.clock.monotonicMs() < this.nextTryMs) return;
    if (this.isNeeded) {
      this.begin();
      return;
    }
    if (this.waitsForMoves()) return;
    const growth = this.growthPercent();
    const { values } = node.settings;
    const { history, loadPeak } = node.persistence;
    const percentage = values['auto-aof-rewrite-percentage'];
    const minBytes = values['auto-aof-rewrite-min-size'];
    const sharedBytes = minBytes === USUAL_MIN_BYTES ? node.diskSpace.shares.rewriteBytes : Infinity;
    const isLarge = appendOnly.currentBytes > Math.min(minBytes, Math.max(MIB, sharedBytes));
    if (percentage > 0 && isLarge && growth >= percentage) {
      node.world.log('notice', `Starting automatic rewriting of AOF on ${growth}% growth`);
      this.begin();
    } else if (percentage > 0 && ((isLarge && loadPeak.hasShrunk) || loadPeak.isUnfit)) {
      node.world.log('notice', 'Starting automatic rewriting of AOF: the data have shrunk');
      this.begin();
    } else if (percentage > 0 && appendOnly.directory.parts.length > INCREMENTS_MAX) {
      node.world.log('notice', 'Starting automatic rewriting of AOF: it has many increments');
      this.begin();
    } else if (percentage > 0 && history.isLiveSetOld) {
      node.world.log('notice', 'Starting automatic rewriting of AOF: what was deleted must go with history-keep');
      this.begin();
    }
  }

  /**
   * While a group receives slots, its files grow by new keys, so a rewrite would not make them smaller. Without this wait,
   * each member would write all its data again whenever they have doubled.
   */
  private waitsForMoves(): boolean {
    const { memory, moves, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    if (moves?.view.moves.some(({ target }) => target === moves.group)) this.receivesUntilMs = nowMs + BETWEEN_MOVES_MS;
    return nowMs < this.receivesUntilMs && this.appendOnly.currentBytes < 2 * memory.plainBytes;
  }

  /** Whether the append-only file is incomplete or cannot be trusted without a rewrite. */
  private get isNeeded(): boolean {
    return this.appendOnly.state === 'starting' || this.appendOnly.health.syncFailure !== null;
  }

  private growthPercent(): number {
    const { baseBytes, currentBytes } = this.appendOnly;
    return Math.floor((currentBytes * 100) / Math.max(1, baseBytes)) - 100;
  }
}

/** The error of a rewrite that is abandoned before its snapshot has begun. */
function abandoned(): CacheError {
  return new CacheError('FILE_FAILED', 'the rewrite was abandoned');
}
