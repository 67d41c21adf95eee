/**
 * AppendOnly: writes the journal of a running node to the append-only file.
 *
 * All promises about persistence rest on this order: at the end of a turn, the journal is written (`commit`, called by
 * Turn) before any reply of the turn leaves. So the death of the process alone loses no acknowledged write, whatever
 * `appendfsync` says. Under `always`, the file is also synced, once for all clients of the turn. Under `everysec`,
 * another thread syncs it. If that takes so long that more than two seconds of writes would be at risk, the replies to
 * writes wait for the sync (DiskHold), and everything else goes on. `always` works in that way too while syncs are slow.
 *
 * A rewrite ends the current file and begins another. Only the last file may have an incomplete end, so the ended one
 * must be synced before the next is used. No thread blocks for that sync: meanwhile the journal keeps its new
 * commands, and DiskHold their replies (`beginSwitch`, `endSwitch`).
 *
 * A failed write is never acknowledged. Its batch stays in the journal, the sessions whose commands are in it are
 * closed without replies, and further writes are refused until the batch is written. A failed sync is not tried again
 * (append-health.ts). A start does not rely on the syncs of the former process either: it makes the end of the file
 * durable again before it appends (`AofDirectory.renewLast`).
 */
import { assert, AwakeClock, CacheError, EMPTY_BUFFER, isDiskFull, type LogLevel } from '../../../base';
import { AofDirectory, AofWriter, firstSecondOf, type FileOperation, type JournalSink } from '../../../storage';
import type { DataNode } from '../data-node';
import { AppendHealth } from './append-health';
import { LogFile } from './log-file';
import { failureOf, reasonOf } from './paths';

/** Under `everysec`, older bytes at risk are synced on another thread, and still older ones make replies wait. */
const SYNC_AT_RISK_MS = 800;
const WAIT_AT_RISK_MS = 1500;
/** Under `always`, a quick sync blocks the node, so that no reader sees a write before it is durable. */
const BLOCKING_SYNC_MS_MAX = 50;
/** After so long, a sync that has not ended counts as a failure of the disk, so that a replica can take over. */
const HUNG_SYNC_MS = 25_000;
/** If a sync takes longer, the node avoids what would make readers wait for the disk. */
const SLOW_SYNC_MS = 250;
const TICK_GAP_MS_MAX = 1000;
const LOG_DELAY_EVERY_MS = 60_000;

/** Value of `writtenStreamOffset` if the file does not end with a stream offset. */
const NO_OFFSET = -1;

/** `starting`: switched on while the node runs, and the earlier data are not in the files yet. */
export type AppendOnlyState = 'off' | 'starting' | 'on';

export class AppendOnly implements JournalSink {
  state: AppendOnlyState = 'off';
  /** Failures of writes and syncs. */
  readonly health: AppendHealth;
  /** Size of all files after the last rewrite, or of the base that was loaded. */
  baseBytes = 0;
  /** Number of syncs on another thread for which replies have waited. */
  delayedSyncs = 0;
  /** Whether syncs are suspended, because a snapshot is being written and `no-appendfsync-on-rewrite` is set. */
  isSyncSuspended: () => boolean = () => false;
  /** Called when `syncedOffset` has grown, and when a change of files has ended. */
  onSynced: () => void = () => undefined;

  private current: LogFile | null = null;
  private openDirectory: AofDirectory | null = null;
  /** Size of all files except the current one. */
  private formerBytes = 0;
  private stampedSeconds = 0;
  /** Something was written under `always` and is not synced yet. */
  private needsSync = false;
  /** The next commit must sync under any policy. */
  private owesSync = false;
  /** The next commit must begin a sync on another thread, under any policy. */
  private isSyncRequested = false;
  /** The file for whose sync replies wait. */
  private awaited: LogFile | null = null;
  private logDelayAtMs = -Infinity;
  private readonly clock: AwakeClock;
  /** When a sync last ended, or was seen not to be under way. */
  private syncMovedMs = Infinity;
  /** The replication offset at the end of the file. */
  private writtenStreamOffset = NO_OFFSET;
  /** The next increment, during the change to it; see `beginSwitch`. */
  private next: LogFile | null = null;
  private writeHead: (() => void) | null = null;

  constructor(private readonly node: DataNode) {
    this.health = new AppendHealth(node.settings, node.world.log, (error) => node.emit('failed', error));
    this.clock = new AwakeClock(node.world.clock, TICK_GAP_MS_MAX);
  }

  /** The set of files on disk, opened at first use. @throws CacheError BAD_AOF, FILE_FAILED */
  get directory(): AofDirectory {
    if (this.openDirectory !== null) return this.openDirectory;
    const { settings, world } = this.node;
    const directory = new AofDirectory(world.files, {
      directory: settings.values['dir'],
      dirname: settings.values['appenddirname'],
      filename: settings.values['appendfilename'],
      log: world.log,
      run: (task) => this.node.tasks.timed(task),
      keeper: this.node.persistence.history,
    });
    directory.open();
    return (this.openDirectory = directory);
  }

  /** `dir` has changed. */
  forgetDirectory(): void {
    this.openDirectory?.close();
    this.openDirectory = null;
  }

  /** The node stops: finishes the pending operations of the directory and closes it. */
  closeDirectory(): void {
    this.openDirectory?.hurry(() => false);
    this.forgetDirectory();
  }

  get currentBytes(): number {
    return this.formerBytes + (this.current?.bytes ?? 0);
  }

  /** Bytes of the journal that are not written yet. */
  get pendingBytes(): number {
    return this.state === 'off' ? 0 : this.node.journal.pendingBytes;
  }

  /** Journal offset up to which everything is synced; −1 if there is no file, or it cannot be trusted. */
  get syncedOffset(): number {
    const { current, node } = this;
    if (current === null || this.state !== 'on' || this.health.syncFailure !== null) return -1;
    if (current.riskMs >= 0) return current.syncedOffset;
    // The stream may contain more, such as pings, which no file needs.
    return node.journal.isPending ? current.writtenOffset : node.journal.offset;
  }

  /** Journal offset up to which everything is written. */
  get writtenOffset(): number {
    return this.node.journal.isPending ? (this.current?.writtenOffset ?? 0) : Infinity;
  }

  /** Whether the files would give this offset of the stream after a loss of power. If not, a sync begins, under any policy. */
  secure(offset: number): boolean {
    const { current, node } = this;
    if (current === null || this.syncedOffset < 0 || this.isSwitching) return false;
    if (node.replication.streamPosition !== null && this.writtenStreamOffset < offset) {
      this.writePosition();
      if (this.writtenStreamOffset < offset) return false;
    }
    if (this.syncedOffset < offset) current.syncLater();
    return this.syncedOffset >= offset;
  }

  /** Somebody waits until all changes so far are synced, so the sync begins at the end of this turn. */
  requestSync(): void {
    this.isSyncRequested = this.needsSync = this.current !== null;
  }

  get isSyncUnderWay(): boolean {
    return this.current?.isSyncUnderWay === true;
  }

  get isDiskSlow(): boolean {
    return this.awaited !== null || (this.current?.lastSyncMs ?? 0) > SLOW_SYNC_MS;
  }

  /** Whether writes may be acknowledged only up to `syncedOffset`, because the disk is too slow to sync them at once. */
  get defersAlways(): boolean {
    return this.awaited !== null && this.node.settings.values['appendfsync'] === 'always';
  }

  /** Begins to write to the last of the newly created files. @throws CacheError FILE_FAILED */
  begin(): void {
    this.appendTo(this.directory.parts.at(-1)!.path, 'on');
    this.baseBytes = this.currentBytes;
  }

  /**
   * Continues the last loaded file, or begins a new one if it does not end as ours do.
   * @throws CacheError FILE_FAILED
   */
  resume(endsWithBatch: boolean, sealStart: number | null): void {
    const { directory } = this;
    const last = directory.parts.at(-1);
    if (last?.kind === 'incremental' && endsWithBatch) {
      this.resumeIn(last.path, sealStart);
      this.beginTimes();
    } else {
      // The process that wrote it may have died before the sync.
      if (last !== undefined) this.syncFile(last.path);
      this.appendTo(directory.startIncrement(), 'on');
    }
    // If the increments counted too, each restart would put the next rewrite off.
    const [first] = directory.parts;
    this.baseBytes = first.kind === 'base' ? this.sizeOf(first.path) : 0;
  }

  /**
   * Continues in the last file. It can be read, and may still not be durable, so it is made durable first. If that
   * fails, writes are refused until a rewrite.
   */
  private resumeIn(path: string, sealStart: number | null): void {
    let doubt = failureOf(() => this.directory.renewLast(sealStart));
    this.appendTo(path, 'on', false);
    doubt ??= failureOf(() => this.current?.seal());
    if (doubt !== null) this.health.doubt(doubt);
  }

  /** Files without times, as of 0.5.0, get an increment with a head. Otherwise their history would begin with the next rewrite. */
  private beginTimes(): void {
    const { directory, node } = this;
    const paths = directory.parts.map(({ path }) => path);
    if (this.health.syncFailure !== null) return;
    failureOf(() => {
      if (firstSecondOf(node.world.files, paths) !== null) return;
      this.current!.sync();
      this.appendTo(directory.startIncrement(), 'on');
    });
  }

  /**
   * Returns a function that writes the present time of the data to the current file; see storage/aof/times.ts. Each increment begins
   * with it. That of a single server also ends with it, as a proof that no write is missing. If that fails, the history has a gap.
   */
  private timeWriter(): () => void {
    const { clock, persistence, replication } = this.node;
    const { streamPosition } = replication;
    const note = persistence.times?.head() ?? EMPTY_BUFFER;
    const second = persistence.times === null ? Math.floor(clock.wallMs() / 1000) : null;
    return () => void failureOf(() => this.current!.write(note, 0, note.length, second, streamPosition));
  }

  private syncFile(path: string): void {
    const file = this.node.world.files.append(path);
    try {
      file.sync();
    } finally {
      file.close();
    }
  }

  /**
   * Writes the journal to this increment from now on. The files before it must be durable, or no longer needed.
   * @throws CacheError FILE_FAILED
   */
  appendTo(increment: string, state: 'starting' | 'on', isNew = true): void {
    const { journal } = this.node;
    const file = this.openFile(increment);
    this.current?.close();
    this.current = file;
    this.state = state;
    this.measure(increment);
    // The snapshot before this increment already contains the pending changes.
    journal.setFile(null);
    journal.commit();
    journal.setFile(this);
    journal.forgetDatabase();
    if (isNew) this.timeWriter()();
    this.node.persistence.history.changed();
  }

  private openFile(increment: string): LogFile {
    const { clock, files } = this.node.world;
    const writer = new AofWriter(files.append(increment));
    const file = new LogFile(
      writer,
      clock.monotonicMs,
      (error) => {
        if (this.awaited !== null) this.node.diskHold.closeAll();
        this.health.syncFailed(error);
      },
      () => {
        this.syncMovedMs = this.clock.nowMs();
        this.health.setHung(false);
        this.onSynced();
      },
      this.node.journal.offset,
    );
    file.lastSyncMs = this.current?.lastSyncMs ?? 0;
    return file;
  }

  // ── change to the next increment ─────────────────────────────────────────────────────────────────────────────

  /** Syncs on another thread first, so that the sync during the change is short. Then calls `ready`. */
  prepareSwitch(ready: () => void): void {
    if (this.current === null || this.health.syncFailure !== null) ready();
    else this.current.syncThen(ready);
  }

  /**
   * Ends the current file between two commands. Nothing is written until `endSwitch`: the journal keeps new commands,
   * and DiskHold their replies, because they must not be acknowledged before the ended file is synced and `increment`
   * belongs to the set of files.
   * @throws CacheError FILE_FAILED: nothing has changed
   */
  beginSwitch(increment: string): void {
    const { journal } = this.node;
    if (this.health.syncFailure !== null || !this.tryCommit()) {
      throw new CacheError('FILE_FAILED', this.health.failure ?? 'the append-only file has failed');
    }
    this.writeHead = this.timeWriter();
    if (this.node.persistence.times === null) this.writeHead();
    this.next = this.openFile(increment);
    journal.isHeld = true;
    journal.forgetDatabase();
    if (this.isDiskSlow) this.node.throttle.review();
  }

  get isSwitching(): boolean {
    return this.next !== null;
  }

  /** Syncs the ended file. */
  readonly formerFileSync: FileOperation = {
    now: () => this.syncNow(),
    later: (done) => this.current!.syncAllThen(done),
  };

  /** Ends the change, and writes the journal again: to the next file, or to the former one if `increment` is null. */
  endSwitch(increment: string | null): void {
    const { current, next } = this;
    assert(next !== null, 'a change of files is under way');
    this.next = null;
    this.node.journal.isHeld = false;
    if (increment === null) {
      next.close();
    } else {
      current?.close();
      this.current = next;
      this.measure(increment);
      this.writeHead!();
    }
    this.commit();
    this.onSynced();
  }

  /** Completes the change at once, and blocks until that is done. */
  private finishSwitchNow(): void {
    this.directory.hurry(() => !this.isSwitching);
  }

  /** Writes and syncs everything. @throws CacheError FILE_FAILED */
  syncAll(): void {
    if (this.isSwitching) this.finishSwitchNow();
    if (!this.tryCommit())
      throw new CacheError('FILE_FAILED', this.health.failure ?? 'the append-only file has failed');
    this.syncNow();
    // Earlier writes may be lost, and no rewrite has replaced the files yet.
    if (this.health.syncFailure !== null) throw new CacheError('FILE_FAILED', this.health.syncFailure);
  }

  /**
   * A command has saved. A start takes this file for the newer one (file-choice.ts), so it must have as much after a loss
   * of power. The commands of this turn are not written yet, and are synced before their replies leave.
   */
  keepUpWithSave(): void {
    if (this.state !== 'on' || this.health.failure !== null) return;
    failureOf(() => this.syncNow());
    this.owesSync = this.node.journal.isPending;
  }

  private syncNow(): void {
    try {
      this.current?.sync();
    } catch (error) {
      this.health.syncFailed(error);
      throw error;
    }
  }

  /** A rewrite has put everything into new files. Failed syncs of the former ones no longer matter. */
  rewritten(syncFailuresBefore: number): void {
    // A BGREWRITEAOF while `appendonly` is off does not switch it on.
    if (this.state === 'starting') this.state = 'on';
    this.measure(null);
    this.baseBytes = this.currentBytes;
    this.health.renewed(syncFailuresBefore);
    this.node.persistence.history.changed();
    this.onSynced();
  }

  /**
   * Adds up the sizes of the files.
   * @param increment the current file; null if it is the last one
   */
  private measure(increment: string | null): void {
    const { parts } = this.directory;
    const last = increment ?? parts.at(-1)?.path;
    this.formerBytes = 0;
    for (const { path } of parts) {
      if (path !== last || this.current === null) this.formerBytes += this.sizeOf(path);
    }
  }

  /** The size is needed only for INFO and automatic rewrites, so an error is not fatal. */
  private sizeOf(path: string): number {
    try {
      return this.node.world.files.size(path) ?? 0;
    } catch (error) {
      this.log('verbose', reasonOf(error));
      return 0;
    }
  }

  // ── writing and syncing ──────────────────────────────────────────────────────────────────────────────────────

  /** Called by the journal, whose sink this is. */
  write(buffer: Uint8Array, start: number, end: number): void {
    const { keyspace, persistence, settings } = this.node;
    const { values } = settings;
    const second = Math.floor(keyspace.nowMs / 1000);
    const hasStamps = persistence.times === null || values['aof-timestamp-enabled'];
    const stamp = hasStamps && second !== this.stampedSeconds ? second : null;
    const { streamPosition } = this.node.replication;
    this.current!.write(buffer, start, end, stamp, streamPosition);
    this.stampedSeconds = second;
    if (stamp !== null && persistence.times === null) persistence.history.times.note(stamp);
    this.writtenStreamOffset = streamPosition?.offset ?? NO_OFFSET;
    this.current!.writtenOffset = this.node.journal.offset;
    this.needsSync ||= values['appendfsync'] === 'always';
  }

  /**
   * Called before replies leave: writes the journal, and syncs it if the policy says so. Fast if there is nothing to
   * do.
   */
  commit(): void {
    const { diskHold, journal } = this.node;
    if ((!journal.isPending && !this.needsSync && diskHold.isEmpty) || this.isSwitching) return;
    // After a failure, `tick` tries again, and not every turn.
    if (this.health.writeFailure !== null || this.health.hasFailed) diskHold.closeAll();
    else this.tryCommit();
  }

  /**
   * Commits at once, even during a change of files. Returns whether nothing is pending afterwards. Called between two
   * commands.
   */
  commitNow(): boolean {
    if (this.isSwitching) this.finishSwitchNow();
    return this.tryCommit();
  }

  /** Commits, and returns whether nothing is pending afterwards. */
  tryCommit(): boolean {
    const { diskHold, journal } = this.node;
    if (this.current === null) {
      journal.commit();
      diskHold.release();
      return true;
    }
    try {
      journal.commit();
    } catch (error) {
      if (isDiskFull(error) && this.node.persistence.history.giveWay(true)) return this.tryCommit();
      this.health.writeFailed(error);
      diskHold.closeAll();
      return false;
    }
    const duty = this.syncDuty(this.current);
    if (duty === 'block' && failureOf(() => this.syncNow()) !== null) {
      diskHold.closeAll();
      return false;
    }
    this.needsSync = this.owesSync = false;
    if (duty === 'hold') this.holdUntilSynced(this.current);
    else diskHold.release();
    if (this.isSyncRequested && this.health.syncFailure === null) {
      // The offset that is waited for may lie behind messages, which no file has.
      if (!journal.isPending) this.current.writtenOffset = journal.offset;
      this.current.syncAfresh();
    }
    this.isSyncRequested = false;
    this.health.writeSucceeded();
    return true;
  }

  /** What must be done before the written data are as safe as the policy promises. */
  private syncDuty(file: LogFile): 'nothing' | 'block' | 'hold' {
    const policy = this.node.settings.values['appendfsync'];
    if (this.health.syncFailure !== null || this.isSyncSuspended()) return 'nothing';
    if (this.owesSync) return 'block';
    if (policy === 'no') return 'nothing';
    if (policy === 'everysec') return file.riskMs > WAIT_AT_RISK_MS ? 'hold' : 'nothing';
    if (file.riskMs < 0) return 'nothing';
    return file.lastSyncMs > BLOCKING_SYNC_MS_MAX || file === this.awaited ? 'hold' : 'block';
  }

  /**
   * Each sync releases the replies that were there when it began. If they waited until nothing is at risk, a client that
   * never pauses its writes would keep all the others waiting.
   */
  private holdUntilSynced(file: LogFile): void {
    const { diskHold, world } = this.node;
    if (this.awaited === file) return;
    this.awaited = file;
    this.delayedSyncs++;
    if (world.clock.monotonicMs() >= this.logDelayAtMs) {
      this.logDelayAtMs = world.clock.monotonicMs() + LOG_DELAY_EVERY_MS;
      this.log('notice', 'Asynchronous AOF fsync is taking too long (disk is busy?). Replies to writes wait for it.');
    }
    const coversAll = !file.isSyncUnderWay;
    if (coversAll) diskHold.mark();
    file.syncThen((error) => {
      if (this.awaited !== file) return;
      this.awaited = null;
      if (coversAll && error === null) diskHold.releaseMarked();
      this.needsSync = this.current !== null;
      this.commit();
    });
  }

  /** Called several times a second: repeats failed writes, and syncs under `everysec`. */
  tick(): void {
    const nowMs = this.clock.nowMs();
    // A sync that is under way at the first tick counts from then.
    this.syncMovedMs = this.isSyncUnderWay ? Math.min(this.syncMovedMs, nowMs) : nowMs;
    this.health.setHung(nowMs - this.syncMovedMs > HUNG_SYNC_MS);
    if (this.current === null || this.health.hasFailed || this.isSwitching) return;
    if (this.health.writeFailure !== null) this.tryCommit();
    this.writePosition();
    // Under `always` too: something may have been written before that policy was set, and is not synced yet.
    const policy = this.node.settings.values['appendfsync'];
    if (policy === 'no' || this.health.syncFailure !== null || this.isSyncSuspended()) return;
    if (this.current.riskMs >= SYNC_AT_RISK_MS) this.current.syncLater();
  }

  /**
   * Records the position in the replication stream if only pings have moved it. A restarted replica continues from
   * there.
   */
  private writePosition(): void {
    const { journal, replication } = this.node;
    if (journal.isPending || this.health.writeFailure !== null || this.health.syncFailure !== null) return;
    const { streamPosition } = replication;
    if (streamPosition === null || streamPosition.offset === this.writtenStreamOffset) return;
    try {
      this.current?.write(EMPTY_BUFFER, 0, 0, null, streamPosition);
      this.writtenStreamOffset = streamPosition.offset;
    } catch {
      // The next write records the position again, or reports the error.
    }
  }

  /**
   * Writes and syncs everything, and closes the file: for CONFIG SET appendonly no, and when the node stops.
   * @throws CacheError FILE_FAILED
   */
  close(): void {
    const { node } = this;
    if (this.isSwitching) this.finishSwitchNow();
    const { current } = this;
    if (current === null) return;
    try {
      node.journal.commit();
      if (node.persistence.times === null) this.timeWriter()();
      if (this.health.syncFailure === null) current.seal(node.replication.streamPosition);
      node.diskHold.release();
    } finally {
      this.node.diskHold.closeAll();
      node.journal.setFile(null);
      // Drops what could not be written, so that it is not written to later files.
      node.journal.commit();
      current.close();
      this.current = null;
      this.state = 'off';
      this.needsSync = this.isSyncRequested = false;
      this.health.forget();
    }
  }

  private log(level: LogLevel, message: string): void {
    this.node.world.log(level, message);
  }
}
