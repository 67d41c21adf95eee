/**
 * BackgroundSave: writes the RDB file for SAVE, BGSAVE and the `save` points, and knows the result of the last save.
 *
 * A save writes a temporary file, `temp-<pid>-<n>.rdb`, and renames it over the former RDB file when it is complete
 * and synced. So there is one good file at any time. After a failed save, a node with save points tries again every 5 s.
 * Until then writes are refused (`stop-writes-on-bgsave-error`), because a save that fails unnoticed leads
 * to data loss. A save that the node itself gives up has not failed, and begins again at once. Texts and times are Redis'.
 *
 * A temporary file that cannot be removed is left to the next start.
 */
import { CacheError, ignore, isDiskFull } from '../../../base';
import { RDB_VERSION, SnapshotFile, type SnapshotOptions } from '../../../storage';
import type { DataNode } from '../data-node';
import { failureOf, namesIn, pathIn, reasonOf, UNFINISHED_SNAPSHOT } from './paths';
import { rdbOptions } from './snapshot-options';
import { SnapshotRun } from './snapshot-run';

const RETRY_AFTER_SECONDS = 5;

export class BackgroundSave {
  /** The save that is under way; null if none is. */
  running: SnapshotRun | null = null;
  /** BGSAVE SCHEDULE, or BGSAVE in a transaction: a save begins as soon as possible. */
  isScheduled = false;
  hasFailed = false;
  consecutiveFailures = 0;
  /** Unix seconds. */
  lastSavedAt = 0;
  /** Duration of the last background save; −1 if there was none. */
  lastSeconds = -1;
  lastPreImageBytes = 0;
  /** Number of saves that were begun since the start. */
  count = 0;

  /** The node's count of changes at the last successful save, and at the beginning of the running one. */
  private savedChanges = 0;
  private runningChanges = 0;
  /** These two are monotonic, because the time of day may be set back. */
  private savedAtMs = 0;
  private triedAtMs = -Infinity;
  private filesMade = 0;
  /** The number of saves that were given up since the last good one. */
  private givenUp = 0;
  /** The file that another thread is renaming. */
  private pathBeingRenamed: string | null = null;

  constructor(
    private readonly node: DataNode,
    /** Locks the directory, or throws. */
    private readonly lockDirectory: () => void,
    private readonly ended: () => void,
  ) {
    this.noteSaved();
  }

  /** A client that waits for its BGSAVE must not take the moment between two attempts for the end. */
  get isInProgress(): boolean {
    return this.running !== null || (this.isScheduled && this.givenUp > 0);
  }

  get unsavedChanges(): number {
    return this.node.changes - this.savedChanges;
  }

  /** The keyspace counts as saved, because its data were just loaded. */
  noteLoaded(): void {
    this.savedChanges = this.node.changes;
    this.noteSaved();
  }

  /** Saves at once and blocks the event loop. Returns null, or the reason of a failure in the system's words. */
  save(): string | null {
    const { node } = this;
    this.count++;
    const changes = node.changes;
    try {
      const path = this.writeNow();
      node.persistence.appendOnly.keepUpWithSave();
      this.putInPlace(path);
    } catch (error) {
      const reason = reasonOf(error);
      node.world.log('warning', `Error saving DB on disk: ${reason}`);
      return reason;
    }
    node.world.log('notice', 'DB saved on disk');
    node.persistence.tail.saved(false);
    this.succeeded(changes);
    return null;
  }

  /** Like `save`, but to a file that no start loads. */
  saveCopy(path: string): string | null {
    const { settings, world } = this.node;
    try {
      world.files.rename(this.writeNow(), path);
      world.files.syncDirectory(settings.values['dir']);
      return null;
    } catch (error) {
      return reasonOf(error);
    }
  }

  /** Writes a temporary file, and returns its path. */
  private writeNow(): string {
    const { node } = this;
    this.lockDirectory();
    const path = this.temporaryPath();
    // A save that blocks throws its errors, so it needs no callback.
    new SnapshotFile(node.keyspace, node.world.files, path, this.options([]), ignore).runToEnd();
    return path;
  }

  private options(fields: SnapshotOptions['aux']): SnapshotOptions {
    const general = rdbOptions(this.node, 'rdb', false);
    // A file without the libraries does not have the data of its position. Config servers bring libraries back themselves.
    const isPartial =
      general.version < RDB_VERSION && this.node.persistence.functions.length > 0 && this.node.controlPlane === null;
    const aux = general.aux.filter(([name]) => !isPartial || !name.startsWith('repl-'));
    return { ...general, aux: [...aux, ...this.node.persistence.choice.fields, ...fields] };
  }

  /**
   * Begins a background save. Returns whether it has begun. Must not be called while a command runs, unless that
   * command changes nothing.
   */
  begin(): boolean {
    const { node } = this;
    let beganMs: number;
    this.isScheduled = false;
    this.count++;
    this.triedAtMs = this.node.world.clock.monotonicMs();
    try {
      this.lockDirectory();
      beganMs = node.world.clock.monotonicMs();
      const path = this.temporaryPath();
      this.runningChanges = node.changes;
      if (!node.settings.values['appendonly']) node.persistence.loadPeak.began();
      const options = this.options(node.persistence.tail.saveBegins());
      const run = new SnapshotRun(
        node,
        (done) => new SnapshotFile(node.keyspace, node.world.files, path, options, done),
        (error) => this.snapshotWritten(run, path, error),
        this.givenUp,
      );
      this.running = run;
    } catch (error) {
      node.persistence.tail.saveFailed(false);
      this.failed(error);
      return false;
    }
    node.persistence.snapshotBegan(beganMs);
    node.world.log('notice', 'Background saving started');
    return true;
  }

  /**
   * The temporary file is complete and synced. Other threads rename it, because deleting a large former file takes
   * time.
   */
  private snapshotWritten(run: SnapshotRun, path: string, error: Error | null): void {
    if (error !== null) return this.finish(run, error);
    // A start takes the append-only file for the newer one (file-choice.ts), also after a loss of power.
    // The first wait may be for a sync that began before the snapshot.
    const { appendOnly } = this.node.persistence;
    const synced = (): void =>
      this.running === run ? this.makeWay(run, path) : this.node.world.files.removeLater(path, ignore);
    appendOnly.prepareSwitch(() => appendOnly.prepareSwitch(synced));
  }

  /** The mark of the new file (own-saves.ts) is durable before the file gets its name. */
  private makeWay(run: SnapshotRun, path: string): void {
    const { persistence, world } = this.node;
    const { choice } = persistence;
    let identity: string;
    try {
      identity = choice.ownSaves.makeWay(path);
    } catch (error) {
      world.files.removeLater(path, ignore);
      return this.finish(run, error as Error);
    }
    const rename = (): void =>
      this.running === run ? this.rename(run, path, identity) : world.files.removeLater(path, ignore);
    if (choice.markSave()) world.files.syncDirectoryLater(choice.logPath, rename);
    else rename();
  }

  private rename(run: SnapshotRun, path: string, identity: string): void {
    const { settings, world } = this.node;
    const { dir, dbfilename } = settings.values;
    this.pathBeingRenamed = path;
    world.files.renameLater(path, pathIn(dir, dbfilename), (cannotRename) => {
      if (this.running !== run) return;
      this.pathBeingRenamed = null;
      if (cannotRename === null) {
        world.files.syncDirectoryLater(dir, (failure) => {
          if (this.running === run && failure === null) this.noteReplaced(identity);
          this.finish(run, failure, true);
        });
      } else {
        world.files.removeLater(path, ignore);
        this.finish(run, cannotRename);
      }
    });
  }

  private finish(run: SnapshotRun, error: Error | null, isRenamed = false): void {
    const { node } = this;
    if (this.running !== run) return;
    this.running = null;
    this.lastSeconds = Math.floor((node.world.clock.monotonicMs() - run.beganMs) / 1000);
    this.lastPreImageBytes = run.preImageBytes;
    node.tasks.timed(() => {
      if (error === null) {
        node.world.log('notice', 'Background saving terminated with success');
        node.persistence.tail.saved(true);
        if (!node.settings.values['appendonly']) node.persistence.loadPeak.replaced();
        this.succeeded(this.runningChanges);
      } else if (run.isGivenUp) {
        node.world.log('notice', `Background saving begins again: ${reasonOf(error)}`);
        node.persistence.tail.saveFailed(false);
        this.givenUp++;
        this.isScheduled = true;
      } else {
        node.persistence.tail.saveFailed(isRenamed);
        this.failed(error);
      }
      this.ended();
    });
  }

  /** Abandons the running save, because its data were deleted or the node stops. */
  abandon(): void {
    const { running, pathBeingRenamed } = this;
    if (running === null) return;
    this.running = null;
    this.pathBeingRenamed = null;
    running.abandon();
    this.node.persistence.tail.saveFailed(true);
    if (pathBeingRenamed !== null) this.undoRename(pathBeingRenamed);
    this.node.world.log('notice', 'Background saving abandoned');
    this.ended();
  }

  /**
   * Makes sure that a rename on another thread is either done or can no longer happen: renames the file to another
   * name first. That is fast, because it replaces nothing.
   */
  private undoRename(path: string): void {
    const { files } = this.node.world;
    const elsewhere = this.temporaryPath();
    try {
      files.rename(path, elsewhere);
    } catch {
      // The rename is done already.
      return;
    }
    files.removeLater(elsewhere, ignore);
  }

  /** Begins a save if a save point is reached, or if the last save has failed or would no longer fit into memory. */
  tick(): void {
    const { node } = this;
    const nowMs = node.world.clock.monotonicMs();
    if (this.hasFailed && nowMs - this.triedAtMs <= 1000 * RETRY_AFTER_SECONDS) return;
    const { appendonly, save } = node.settings.values;
    // While writes are refused, the next save point may never be reached.
    if (this.hasFailed && save.length > 0) {
      this.begin();
      return;
    }
    if (!appendonly && save.length > 0 && node.persistence.loadPeak.isUnfit) {
      node.world.log('notice', 'The data have shrunk. Saving...');
      this.begin();
      return;
    }
    for (const { seconds, changes } of save) {
      if (this.unsavedChanges < changes || nowMs - this.savedAtMs <= 1000 * seconds) continue;
      node.world.log('notice', `${changes} changes in ${seconds} seconds. Saving...`);
      this.begin();
      return;
    }
  }

  /** A path for a temporary file. The next start removes leftovers. */
  temporaryPath(): string {
    const { processGauge, settings } = this.node;
    return pathIn(settings.values['dir'], `temp-${processGauge.id}-${++this.filesMade}.rdb`);
  }

  private putInPlace(path: string): void {
    const { persistence, settings, world } = this.node;
    const { choice, savePath } = persistence;
    try {
      const identity = choice.ownSaves.makeWay(path);
      if (choice.markSave()) failureOf(() => world.files.syncDirectory(choice.logPath));
      world.files.rename(path, savePath);
      world.files.syncDirectory(settings.values['dir']);
      this.noteReplaced(identity);
    } catch (error) {
      this.removeQuietly(path);
      throw error;
    }
  }

  private noteReplaced(identity: string): void {
    const { choice } = this.node.persistence;
    choice.ownSaves.replaced(identity);
    choice.markSave();
  }

  /** Removes temporary files that nothing uses any more. The directory must be locked. */
  removeLeftovers(names: Pick<RegExp, 'test'> = UNFINISHED_SNAPSHOT): void {
    const { settings, world } = this.node;
    const { dir } = settings.values;
    for (const name of namesIn(world.files, dir)) {
      if (names.test(name)) this.removeQuietly(pathIn(dir, name));
    }
  }

  private removeQuietly(path: string): void {
    try {
      this.node.world.files.remove(path);
    } catch (error) {
      this.node.world.log('warning', (error as CacheError).message);
    }
  }

  private succeeded(changes: number): void {
    this.savedChanges = changes;
    this.givenUp = 0;
    this.noteSaved();
    this.setFailed(false);
  }

  private failed(error: unknown): void {
    // A failed save stops the writes.
    if (isDiskFull(error))
      this.node.persistence.history.giveWay(this.node.settings.values['stop-writes-on-bgsave-error']);
    this.node.world.log('warning', `Background saving error: ${reasonOf(error)}`);
    this.setFailed(true);
  }

  private setFailed(hasFailed: boolean): void {
    this.hasFailed = hasFailed;
    this.consecutiveFailures = hasFailed ? this.consecutiveFailures + 1 : 0;
    this.node.persistence.updateGate();
  }

  private noteSaved(): void {
    const { clock } = this.node.world;
    this.lastSavedAt = Math.floor(clock.wallMs() / 1000);
    this.savedAtMs = clock.monotonicMs();
  }
}
