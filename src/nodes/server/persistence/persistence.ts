/**
 * Persistence: what a data node stores on disk, and loads from there when it starts.
 *
 * This class decides what may happen when: data are loaded before clients are served, one snapshot for the disk is
 * made at a time (as in Redis, whose clients know these replies), and the directory is locked before anything is
 * written to it. The work itself is done by the other classes of this folder. While data cannot be served or stored,
 * Gate refuses commands.
 *
 * A node that was not started does not use the disk, unless a client sends SAVE or CONFIG SET.
 */
import { CacheError } from '../../../base';
import type { DataNode } from '../data-node';
import { CANNOT_SAVE, cannotAppend } from '../error-replies';
import { AppendOnly } from './append-only';
import { BackgroundSave } from './background-save';
import { DirectoryLock } from './directory-lock';
import { FileChoice } from './file-choice';
import { HistoryFiles } from './history-files';
import { LoadPeak } from './load-peak';
import { LoadRoom } from './load-room';
import { Loading, type LoadingProgress } from './loading';
import { failureOf, pathIn, reasonOf } from './paths';
import { Rewrite } from './rewrite';
import { SaveTail } from './save-tail';
import { SetAside } from './set-aside';
import { TimeNotes } from './time-notes';

/** How often save points, the growth of the append-only file, failures and the age of unsynced bytes are checked. */
const TICK_MS = 100;
/** Duration of a slice of loading. Between slices, clients get -LOADING. */
const LOADING_SLICE_MS = 4;

export class Persistence {
  readonly appendOnly: AppendOnly;
  readonly saves: BackgroundSave;
  readonly rewrites: Rewrite;
  readonly tail: SaveTail;
  readonly loadPeak: LoadPeak;
  readonly choice: FileChoice;
  readonly setAside: SetAside;
  readonly history: HistoryFiles;
  /** It is null for a single server. */
  readonly times: TimeNotes | null;
  /** Progress of loading; null if nothing is being loaded. */
  loading: LoadingProgress | null = null;
  /** Numbers of the last RDB that was loaded. */
  lastKeysLoaded = 0;
  lastKeysExpired = 0;
  /** The libraries of functions that snapshots contain; see ../scripts/library-codes.ts. */
  functions: readonly Uint8Array[] = [];
  /** See control/local-overrides.ts. */
  changesMark = '';
  /** How long it took to begin the last snapshot, and the number of snapshots since the start. */
  lastBeginMicroseconds = 0;
  snapshots = 0;

  readonly directoryLock: DirectoryLock;
  private cancelTick: (() => void) | null = null;
  /** Whether the data from disk were loaded. Only then the node may write files by itself. */
  hasStarted = false;
  /** Whether they came from append-only files without any damage. */
  wasLogWhole = false;
  /** A full sync is replacing the data, or has failed to. The files on disk are complete and the data are not. */
  isSuspended = false;
  private isStopped = false;
  private mark: string | null = null;
  /** The RDB file that was loaded has no sweep mark. */
  private isSaveUnmarked = false;
  /** Called when the rewrite that `adoptSave` waits for has ended. */
  private onFirstRewrite: (() => void) | null = null;
  private sliceEndMs = 0;
  private readonly isSliceOver = (): boolean => this.node.world.clock.monotonicMs() >= this.sliceEndMs;

  constructor(private readonly node: DataNode) {
    const { settings, world } = node;
    const lockDirectory = (): void => this.lockDirectory();
    const ended = (): void => this.snapshotEnded();
    this.directoryLock = new DirectoryLock(world.files);
    this.appendOnly = new AppendOnly(node);
    this.tail = new SaveTail(node);
    this.loadPeak = new LoadPeak(node);
    this.choice = new FileChoice(node);
    this.setAside = new SetAside(node);
    this.history = new HistoryFiles(node);
    this.times = node.journal.preface = settings.values['config-servers'].length > 0 ? new TimeNotes(node) : null;
    this.saves = new BackgroundSave(node, lockDirectory, ended);
    this.rewrites = new Rewrite(node, this.appendOnly, lockDirectory, ended);
    this.appendOnly.health.onChange = () => this.updateGate();
    this.appendOnly.isSyncSuspended = () => settings.values['no-appendfsync-on-rewrite'] && this.isSnapshotRunning;
    this.followSettings();
  }

  /** Whether data are being loaded. */
  get isLoading(): boolean {
    return this.node.states.isLoading;
  }

  /** Whether the node stores its data by itself. */
  get keepsFiles(): boolean {
    const { appendonly, save } = this.node.settings.values;
    return appendonly || save.length > 0;
  }

  /** Whether it stores its data by itself, if only when it stops. One setting must not cost all keys at the next restart. */
  get usesDirectory(): boolean {
    return this.keepsFiles || this.node.controlPlane?.sharedSettings.hasEndedFiles === true;
  }

  /** Whether a save or a rewrite is under way. */
  get isSnapshotRunning(): boolean {
    return this.saves.running !== null || this.rewrites.isBusy;
  }

  /** The sweep mark of the data (moves/leftovers.ts); null if they have none. */
  get sweepMark(): string | null {
    return this.mark;
  }

  set sweepMark(mark: string | null) {
    const { moves, world } = this.node;
    // A node without config servers takes writes to all slots, so a mark would not stay true.
    if (moves === null) return;
    if (mark !== this.mark) world.timers.endOfTurn(() => moves.review());
    this.mark = mark;
  }

  /** Replaces an RDB file without a sweep mark, whose leftovers a restart could not tell from strays. */
  saveWithMark(): void {
    const { appendonly, save } = this.node.settings.values;
    if (!this.isSaveUnmarked || this.mark === null) return;
    this.isSaveUnmarked = false;
    if (save.length > 0 && !appendonly) this.schedule(this.saves);
  }

  /** Whether the journal up to this offset would survive a loss of power, or the node keeps no files. Works towards it. */
  secure(offset: number): boolean {
    const { appendonly, save } = this.node.settings.values;
    return appendonly ? this.appendOnly.secure(offset) : save.length === 0 || this.tail.secure(offset);
  }

  // ── start and stop ───────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Locks the directory if the settings let the node write there, and chooses the files to load.
   * @throws CacheError FILE_FAILED: no save would succeed there
   */
  lockDirectoryAtStart(): void {
    const { values } = this.node.settings;
    if (this.usesDirectory) this.demandDirectory();
    const mayLoadLog = !this.usesDirectory && this.choice.hasLog && this.lockFailure(values['dir']) === null;
    this.choice.decide();
    if (mayLoadLog && !this.choice.loadsLog) this.directoryLock.drop();
  }

  private demandDirectory(): void {
    try {
      // The lock is a new file. Node's permission model lets a program write files, but not sync them.
      this.lockDirectory();
      this.node.world.files.syncDirectory(this.node.settings.values['dir']);
    } catch (error) {
      const remedy = `give this server a directory of its own that it can write ('dir'), or no persistence ('save ""', 'appendonly no')`;
      throw new CacheError('FILE_FAILED', `${(error as CacheError).message}; ${remedy}`, { cause: error });
    }
  }

  /** From now on clients get -LOADING. */
  beginLoading(): void {
    this.setLoading(true);
  }

  /**
   * Loads the data from disk. Afterwards clients are served.
   * @throws CacheError BAD_RDB, BAD_AOF, FILE_FAILED (rejects)
   */
  async start(): Promise<void> {
    if (this.directoryLock.isHeld) this.saves.removeLeftovers();
    const { values } = this.node.settings;
    // After a crash, the load may need the room of these files.
    if (!this.node.replication.storedBacklog.exists) this.removeUnusedBacklog();
    if (this.choice.loadsLog) this.choice.noteUnusedSave();
    if (this.choice.loadsLog) await this.loadAppendOnly();
    else if (values['appendonly']) await this.adoptSave();
    else await this.loadSave();
    this.choice.noteLog();
    this.choice.markSave();
    this.choice.tick();
    this.removeUnusedBacklog();
    this.setAside.copyIfCut();
    this.node.memory.noteInherited();
    this.setLoading(false);
    this.hasStarted = true;
    this.switchAppendOnly(values['appendonly']);
    this.startTicking();
  }

  /** A node that saves nothing has not locked its directory, but may have kept changes for replicas there. */
  private removeUnusedBacklog(): void {
    const { replication, settings } = this.node;
    const wasHeld = this.directoryLock.isHeld;
    if (!replication.storedBacklog.hasLeftovers || this.lockFailure(settings.values['dir']) !== null) return;
    replication.storedBacklog.removeUnused();
    if (!wasHeld) this.directoryLock.drop();
  }

  private async loadSave(): Promise<void> {
    const { node } = this;
    const path = this.savePath;
    this.choice.ownSaves.adopt();
    if (node.world.files.size(path) !== null) this.resumeStream(await this.load(Loading.ofRdb(node, path)));
    this.isSaveUnmarked = this.lastKeysLoaded > 0 && this.mark === null;
    this.saves.noteLoaded();
  }

  private async loadAppendOnly(): Promise<void> {
    const { node, appendOnly } = this;
    const { log } = node.world;
    const { parts } = appendOnly.directory;
    if (parts.length === 0) {
      if (node.world.files.size(this.savePath) !== null) return this.adoptSave();
      this.rewrites.createFirstFiles();
      log('notice', 'Creating AOF base file and AOF incr file on server start');
      return;
    }
    const loading = Loading.ofParts(node, parts);
    this.resumeStream(await this.load(loading));
    this.wasLogWhole = loading.isWhole;
    if (node.settings.values['appendonly']) appendOnly.resume(loading.endsWithBatch, loading.sealStart);
    this.saves.noteLoaded();
  }

  /**
   * Appendonly was switched on, and only the RDB file has the newest data. Loads it and makes its data the first append-only file.
   * (Redis starts without data, and its next save replaces the RDB file.) Clients are served only after that, because
   * until then a crash would lose their writes.
   */
  private async adoptSave(): Promise<void> {
    const { appendOnly, node, rewrites } = this;
    node.world.log(
      'notice',
      `${this.choice.hasLog ? 'The append-only file is outdated' : 'There is no append-only file yet'}. It will begin with the data of ${this.savePath}`,
    );
    await this.loadSave();
    this.choice.noteLog();
    appendOnly.state = 'starting';
    await new Promise<void>((resolve) => {
      this.onFirstRewrite = resolve;
      if (!rewrites.begin()) resolve();
    });
    this.onFirstRewrite = null;
    if (this.isStopped) throw new CacheError('CLOSED', 'the node was stopped while it loaded its data');
    if (rewrites.hasFailed) {
      throw new CacheError('FILE_FAILED', 'the first append-only file cannot be written; the log has the reason');
    }
  }

  get savePath(): string {
    const { dir, dbfilename } = this.node.settings.values;
    return pathIn(dir, dbfilename);
  }

  /** If the file contains a position in a replication stream, the node can continue from there as a replica. */
  private resumeStream({ streamPosition }: Loading): void {
    if (streamPosition !== null) this.node.replication.resumeAt(streamPosition);
  }

  /** Loads in slices, and lets the event loop run between them. Resolves with what was loaded. */
  private load(loading: Loading): Promise<Loading> {
    const { clock, timers } = this.node.world;
    const room = new LoadRoom(this.node, loading);
    const mustPause = (): boolean => this.isSliceOver() || room.isSearchDue;
    this.loading = loading;
    return new Promise((resolve, reject) => {
      const slice = (): void => {
        try {
          if (this.isStopped) throw new CacheError('CLOSED', 'the node was stopped while it loaded its data');
          let isDone = false;
          this.node.tasks.timed(() => {
            this.sliceEndMs = clock.monotonicMs() + LOADING_SLICE_MS;
            isDone = room.make(this.isSliceOver) && loading.step(mustPause);
          });
          if (!isDone) return timers.endOfTurn(slice);
          this.noteLoaded(loading);
          resolve(loading);
        } catch (error) {
          room.close();
          loading.close();
          this.loading = null;
          reject(error as Error);
        }
      };
      slice();
    });
  }

  /** Loads everything at once and blocks the event loop: for DEBUG. @throws CacheError BAD_RDB, BAD_AOF, FILE_FAILED */
  private loadNow(loading: Loading): void {
    // The results of lookups for the next commands become invalid.
    this.node.keyspace.lookahead.clear();
    loading.step(() => false);
    this.noteLoaded(loading);
  }

  private setLoading(isLoading: boolean): void {
    this.node.states.isLoading = isLoading;
    this.node.replication.updateStates();
  }

  private noteLoaded(loading: Loading): void {
    this.lastKeysLoaded = loading.keysLoaded;
    this.lastKeysExpired = loading.keysExpired;
    this.loading = null;
  }

  /** Writes and syncs the append-only file, abandons snapshots, and unlocks the directory. Saves no RDB file. */
  stop(): void {
    if (this.isStopped) return;
    this.isStopped = true;
    this.cancelTick?.();
    this.tail.end();
    this.saves.abandon();
    this.rewrites.abandon();
    this.closeAppendOnly();
    this.choice.tick();
    this.appendOnly.closeDirectory();
    // Replies that waited for the disk can leave now.
    this.node.turn.flush();
    this.directoryLock.drop();
  }

  // ── saves and rewrites ───────────────────────────────────────────────────────────────────────────────────────

  private startTicking(): void {
    if (this.isStopped) return;
    this.cancelTick ??= this.node.world.timers.every(TICK_MS, () => this.tick());
  }

  private tick(): void {
    this.appendOnly.tick();
    this.tail.tick();
    this.loadPeak.note();
    this.choice.tick();
    this.history.tick();
    this.setAside.tick();
    if (this.times !== null) this.node.tasks.outsideScripts(this.times.tellPlacement);
    this.node.tasks.outsideScripts(this.beginDueSnapshot);
  }

  private readonly beginDueSnapshot = (): void => {
    if (this.isSnapshotRunning || this.isIncomplete || this.isStopped) return;
    if (this.rewrites.isScheduled) this.rewrites.begin();
    else if (this.saves.isScheduled || this.tail.needsSave) this.saves.begin();
    else this.rewrites.tick();
    if (!this.isSnapshotRunning && this.directoryLock.isHeld) this.saves.tick();
  };

  /** Schedules a save or a rewrite. It begins soon after the current command. */
  schedule(what: BackgroundSave | Rewrite): void {
    what.isScheduled = true;
    this.startTicking();
  }

  /** A snapshot has begun, and the event loop was blocked by that since `beganMs` (monotonic). */
  snapshotBegan(beganMs: number): void {
    this.snapshots++;
    this.lastBeginMicroseconds = Math.round((this.node.world.clock.monotonicMs() - beganMs) * 1000);
    this.node.tracing.latency.observe('fork', this.lastBeginMicroseconds / 1000);
    this.startTicking();
  }

  private snapshotEnded(): void {
    const isRepeated = this.onFirstRewrite !== null && this.rewrites.isScheduled && !this.isStopped;
    if (isRepeated && this.rewrites.begin()) return;
    this.onFirstRewrite?.();
    if (this.isStopped) return;
    this.node.tasks.betweenCommands(() => {
      if (this.isSnapshotRunning || this.isIncomplete || this.isStopped) return;
      if (this.rewrites.isScheduled) this.rewrites.begin();
      else if (this.saves.isScheduled) this.saves.begin();
    });
  }

  /**
   * All data were deleted (FLUSHALL). Abandons the running save, and saves the empty keyspace, so that the old data do
   * not come back.
   */
  dataRemoved(): void {
    this.saves.abandon();
    if (this.directoryLock.isHeld && this.node.settings.values['save'].length > 0) this.saves.save();
  }

  /**
   * The data have changed in a way that the journal does not have. So neither the append-only file nor any
   * replication stream may be continued. Must not be called within a transaction.
   */
  dataReplaced(): void {
    const { journal, replication } = this.node;
    const { feeds, history, master, replicaRole } = replication;
    // These data have no position and no files anyway.
    if (this.isSuspended) return;
    this.suspend();
    if (master !== null) replicaRole.start(master, null);
    history.begin();
    if (feeds.hasBacklog) feeds.startOver(journal.offset - journal.pendingBytes);
    this.resume();
  }

  /** Saves the data under another name in `dir`, and blocks meanwhile. Returns null, or the reason of a failure. */
  saveCopy(name: string): string | null {
    this.saves.abandon();
    this.rewrites.abandon();
    return this.saves.saveCopy(pathIn(this.node.settings.values['dir'], name));
  }

  /**
   * Like `resume`, but deletes all data, in the files too. The old append-only file stays while its state is `starting`.
   * Returns null, or the reason why the RDB file could not be replaced.
   */
  resumeEmpty(): string | null {
    this.dropData();
    this.sweepMark = null;
    this.changesMark = '';
    const failure = this.node.world.files.size(this.savePath) === null ? null : this.saves.save();
    this.resume();
    return failure;
  }

  /** Whether the keyspace has incomplete data, which must not be saved. */
  private get isIncomplete(): boolean {
    return this.isLoading || this.isSuspended;
  }

  /**
   * A full sync is about to replace all data. The files on disk stay as they are until `resume`. Called between two
   * commands.
   */
  suspend(): void {
    this.isSuspended = true;
    this.tail.end();
    this.saves.abandon();
    this.rewrites.abandon();
    this.closeAppendOnly();
    this.times?.forget();
  }

  /** The data are complete again, or count as complete. From now on they are written to disk again. */
  resume(): void {
    if (!this.isSuspended) return;
    this.isSuspended = false;
    this.switchAppendOnly(this.node.settings.values['appendonly']);
  }

  /** Called before replies leave; see Turn. */
  commit(): void {
    const { journal, tracing, world } = this.node;
    if (!journal.isPending || tracing.latency.thresholdMs === Infinity) return this.appendOnly.commit();
    const startMs = world.clock.monotonicMs();
    this.appendOnly.commit();
    if (this.appendOnly.state !== 'off') tracing.latency.observe('aof-write', world.clock.monotonicMs() - startMs);
  }

  // ── for DEBUG ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Loads the RDB file. Empties the keyspace first unless `keepsKeys`. @throws CacheError */
  reload(keepsKeys: boolean, replaces: boolean): void {
    this.tail.end();
    if (!keepsKeys) this.dropData();
    this.loadNow(Loading.ofRdb(this.node, this.savePath, replaces));
    this.choice.ownSaves.adopt();
    this.saves.noteLoaded();
  }

  /** Empties the keyspace and loads the append-only file, which stays in use. @throws CacheError */
  reloadAppendOnly(): void {
    const { node, appendOnly } = this;
    appendOnly.syncAll();
    this.dropData();
    this.loadNow(Loading.ofParts(node, appendOnly.directory.parts));
  }

  private dropData(): void {
    this.node.keyspace.flushAll();
    this.functions = [];
  }

  // ── settings ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Locks the directory before something is written there. @throws CacheError FILE_FAILED */
  lockDirectory(): void {
    this.directoryLock.take(this.node.settings.values['dir']);
  }

  /** Locks a directory. Returns why that failed; null if it is locked now. */
  private lockFailure(directory: string): string | null {
    try {
      this.directoryLock.take(directory);
      return null;
    } catch (error) {
      return error instanceof CacheError && error.cause === undefined ? error.message : reasonOf(error);
    }
  }

  /** Returns why the node cannot begin to keep files; null if it can. A node that keeps some already does not wait for its disk. */
  private storeFailure(): string | null {
    const { settings, world } = this.node;
    const { dir } = settings.values;
    if (this.directoryLock.isHeld) return this.lockFailure(dir);
    const failure = this.lockFailure(dir) ?? failureOf(() => world.files.syncDirectory(dir));
    if (failure !== null) this.directoryLock.drop();
    return failure;
  }

  private followSettings(): void {
    const { settings } = this.node;
    settings.guard('appendonly', (isOn) => (isOn ? this.storeFailure() : null));
    settings.guard('save', (points) => (points.length > 0 ? this.storeFailure() : null));
    settings.guard('dir', (directory) => {
      if (this.appendOnly.state !== 'off') return "can't be changed while appendonly is on";
      if (this.isSnapshotRunning) return "can't be changed while a save or rewrite is under way";
      const wasHeld = this.directoryLock.isHeld;
      const reason = this.lockFailure(directory);
      if (!wasHeld) this.directoryLock.drop();
      return reason;
    });
    settings.onChange('dir', () => {
      this.appendOnly.forgetDirectory();
      this.choice.forgetLog();
      this.history.changed();
    });
    settings.onChange('history-keep', () => this.history.changed());
    for (const name of ['dir', 'dbfilename'] as const) settings.onChange(name, () => this.tail.end());
    settings.onChange('appendonly', (isOn) => this.node.tasks.betweenCommands(() => this.switchAppendOnly(isOn)));
    settings.onChange('save', () => {
      this.updateGate();
      if (this.directoryLock.isHeld) this.startTicking();
    });
    settings.onChange('stop-writes-on-bgsave-error', () => this.updateGate());
  }

  private switchAppendOnly(isOn: boolean): void {
    const { appendOnly, rewrites } = this;
    if (this.isStopped || this.isIncomplete || isOn !== this.node.settings.values['appendonly']) return;
    if (isOn === (appendOnly.state !== 'off')) return;
    // A rewrite that began in another state would end with the wrong files.
    rewrites.abandon();
    if (!isOn) {
      this.closeAppendOnly();
      this.times?.forget();
      return;
    }
    appendOnly.state = 'starting';
    this.startTicking();
    if (!this.isSnapshotRunning) rewrites.begin();
  }

  private closeAppendOnly(): void {
    const wasOn = this.appendOnly.state === 'on';
    try {
      this.appendOnly.close();
    } catch (error) {
      this.node.world.log('warning', `The append-only file could not be written completely: ${reasonOf(error)}`);
    }
    if (!this.isStopped) this.node.controlPlane?.standing.withdraw();
    if (wasOn) this.choice.noteLog();
    this.history.changed();
  }

  // ── refusals ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Updates whether writes are refused because they cannot be stored. */
  updateGate(): void {
    const { node } = this;
    node.states.misconfiguration = this.misconfiguration();
    node.statesChanged();
  }

  private misconfiguration(): string | null {
    const { values } = this.node.settings;
    if (values['stop-writes-on-bgsave-error'] && values['save'].length > 0 && this.saves.hasFailed) {
      return CANNOT_SAVE;
    }
    const reason = this.appendOnly.health.failure;
    return reason === null ? null : cannotAppend(reason);
  }
}
