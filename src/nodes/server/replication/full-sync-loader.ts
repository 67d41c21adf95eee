/**
 * FullSyncLoader: loads the snapshot of a full sync into the keyspace of a replica, in one of three modes:
 *
 *   file     The snapshot is written to a file while the old data still serve. When it is complete, it is checked: a
 *            snapshot that this server cannot read must not cost the old data. Then these are dropped and the file is
 *            loaded.
 *   stream   The snapshot is loaded as it arrives. Used if there are no old data.
 *   shadow   The snapshot is loaded as it arrives, into databases that no client sees, while the old data still serve.
 *            When it is complete, the databases are exchanged.
 *
 * (In Redis: `repl-diskless-load` disabled, on-empty-db, swapdb.)
 *
 * Loading is divided into slices, and the event loop runs between them. Half-loaded data never count as the master's:
 * until `done` is called without an error, the data have no position in the stream. After a failure the node has its
 * old data, or none at all. While data are being replaced, the files on disk stay as they are, because they are
 * complete (Persistence.suspend).
 */
import { CacheError, MemoryLimitReached, type ReadableFile, type WritableFile } from '../../../base';
import { RdbFeed, RdbLoader, ShadowDatabases } from '../../../storage';
import type { DataNode } from '../data-node';
import type { LoadingProgress } from '../persistence/loading';
import { pathIn } from '../persistence/paths';
import { takeMarks } from '../persistence/snapshot-options';
import { sliceMsAfter } from '../persistence/snapshot-run';

export type FullSyncMode = 'file' | 'stream' | 'shadow';

/** The caller that receives the snapshot. */
export interface FullSyncListener {
  /** The old data are about to be dropped. */
  replacing(): void;
  /** Too much data wait to be loaded: do not call `received` until `resume`. */
  pause(): void;
  resume(): void;
  /**
   * The snapshot is loaded, or has failed with `error`. `streamDatabase` is the database that the stream has selected
   * at its position.
   */
  done(error: Error | null, streamDatabase: number): void;
}

/** Duration of a slice while clients get -LOADING. */
const SLICE_MS = 4;
/** How many bytes may wait to be loaded. More are accepted only if the loader cannot continue without them. */
const BUFFERED_BYTES_MAX = 1024 * 1024;
const LOADER_OPTIONS = { keepsExpired: true, dividesValues: true, stringBytesMax: 2 ** 32 - 1 };

/** Part of the name of temporary files, so that each name is used once. */
let filesMade = 0;

export class FullSyncLoader implements LoadingProgress {
  readonly startedAt: number;
  readonly rdbUsedBytes = 0;

  private beganMs: number;
  /** The trial and the load have the same options, even if a setting changes between them. */
  private readonly loaderOptions: ConstructorParameters<typeof RdbLoader>[2];
  private path = '';
  private file: WritableFile | null = null;
  private readonly feed: RdbFeed | null;
  private readonly shadows: ShadowDatabases | null;
  /** Checks the file while the old data still serve. */
  private trial: RdbLoader | null = null;
  private loader: RdbLoader | null = null;
  private isOver = false;
  private isSliceScheduled = false;
  private sliceEndMs = 0;
  private readonly isSliceOver = (): boolean => this.node.world.clock.monotonicMs() >= this.sliceEndMs;
  private closeSource: () => void = () => undefined;

  /**
   * @param position the position of the snapshot in the master's stream. The snapshot must contain the same one
   * @param expectedBytes null if unknown
   * @param isSameStream the old data are from the same stream, so clients that read them meanwhile see an earlier
   * state
   */
  constructor(
    private readonly node: DataNode,
    mode: FullSyncMode,
    private readonly position: { readonly id: string; readonly offset: number },
    private expectedBytes: number | null,
    private readonly isSameStream: boolean,
    private readonly listener: FullSyncListener,
  ) {
    const { clock } = node.world;
    this.startedAt = Math.floor(clock.wallMs() / 1000);
    this.beganMs = clock.monotonicMs();
    this.loaderOptions = {
      ...LOADER_OPTIONS,
      skipsUnknownKeys: node.settings.values['skip-unknown-keys'],
      threads: node.threads,
    };
    this.feed = mode === 'file' ? null : new RdbFeed();
    this.shadows = mode === 'shadow' ? new ShadowDatabases(node.keyspace) : null;
  }

  /** Prepares the file, or begins to load. */
  begin(): void {
    this.attempt(() => {
      if (this.feed === null) this.createFile();
      else this.beginLoading(this.feed);
    });
  }

  // ── progress for INFO ────────────────────────────────────────────────────────────────────────────────────────

  get totalBytes(): number {
    return this.expectedBytes ?? 0;
  }

  get loadedBytes(): number {
    return this.loader?.position ?? 0;
  }

  get checkedBytes(): number {
    return this.trial?.position ?? 0;
  }

  get etaSeconds(): number {
    const elapsedSeconds = (this.node.world.clock.monotonicMs() - this.beganMs) / 1000;
    const { loadedBytes, totalBytes } = this;
    if (loadedBytes === 0) return 1;
    return Math.max(0, Math.floor((elapsedSeconds * (totalBytes - loadedBytes)) / loadedBytes));
  }

  // ── receiving ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Receives the next bytes of the snapshot. They are valid only until this returns. */
  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.isOver) return;
    this.attempt(() => {
      if (this.feed === null) {
        this.file!.write(buffer, start, end);
        return;
      }
      this.feed.feed(buffer, start, end);
      if (this.feed.bufferedBytes > BUFFERED_BYTES_MAX) this.listener.pause();
      this.scheduleSlice();
    });
  }

  /** The snapshot has arrived completely. */
  ended(): void {
    if (this.isOver) return;
    this.attempt(() => {
      if (this.feed === null) {
        this.file!.close();
        this.file = null;
        const { keyspace } = this.node;
        if (keyspace.usedDatabases().every(({ size }) => size === 0)) this.loadFile();
        else this.trial = new RdbLoader(keyspace, this.openFile(), { ...this.loaderOptions, isTrial: true });
      } else {
        this.feed.end();
      }
      this.scheduleSlice();
    });
  }

  private openFile(): ReadableFile {
    const source = this.node.world.files.open(this.path);
    this.closeSource = () => source.close();
    return source;
  }

  private loadFile(): void {
    const file = this.openFile();
    this.expectedBytes = file.size;
    this.beganMs = this.node.world.clock.monotonicMs();
    this.beginLoading(file);
  }

  /** Gives up, and does not call `done`. */
  abandon(): void {
    if (this.isOver) return;
    this.end();
    this.undo();
  }

  private createFile(): void {
    const { processGauge, settings, world } = this.node;
    this.path = pathIn(settings.values['dir'], `temp-repl-${processGauge.id}-${++filesMade}.rdb`);
    this.file = world.files.create(this.path);
  }

  // ── loading ──────────────────────────────────────────────────────────────────────────────────────────────────

  private beginLoading(source: ConstructorParameters<typeof RdbLoader>[1]): void {
    const { keyspace, persistence, states, world } = this.node;
    if (this.shadows === null) {
      world.log('notice', 'MASTER <-> REPLICA sync: Flushing old data');
      this.beginReplacing();
      this.empty();
    }
    // Old data of another stream are not served: clients would see unrelated or older values.
    states.isAsyncLoading = this.shadows !== null && this.isSameStream;
    states.isLoading = !states.isAsyncLoading;
    this.node.statesChanged();
    persistence.loading = this;
    world.log('notice', 'MASTER <-> REPLICA sync: Loading DB in memory');
    this.loader = new RdbLoader(keyspace, source, {
      ...this.loaderOptions,
      ...(this.shadows === null ? {} : { into: this.shadows.database }),
    });
  }

  private scheduleSlice(): void {
    if (this.isSliceScheduled || this.isOver) return;
    this.isSliceScheduled = true;
    const { tasks, world } = this.node;
    const run = (): void => {
      this.isSliceScheduled = false;
      if (!this.isOver) this.attempt(() => tasks.timed(() => this.slice()));
    };
    world.timers.endOfTurn(() => tasks.outsideScripts(run));
  }

  private checkFile(trial: RdbLoader): void {
    try {
      if (!this.step(trial)) return this.scheduleSlice();
      if (trial.position < this.totalOfFile()) throw trailingBytes(trial);
      this.checkPosition(trial.aux);
    } catch (error) {
      // A large value may fit only when the old data are gone.
      if (!(error instanceof MemoryLimitReached)) throw error;
    }
    trial.abandon();
    this.trial = null;
    this.closeSource();
    this.loadFile();
    this.scheduleSlice();
  }

  private step(loader: RdbLoader): boolean {
    const { memory } = this.node;
    memory.isSynchronising = true;
    try {
      return loader.step(this.isSliceOver);
    } finally {
      memory.isSynchronising = false;
    }
  }

  private slice(): void {
    const { feed, loader, node, trial } = this;
    const nowMs = node.world.clock.monotonicMs();
    const isServing = trial !== null || node.states.isAsyncLoading;
    this.sliceEndMs = nowMs + (isServing ? sliceMsAfter(nowMs - this.sliceEndMs) : SLICE_MS);
    if (trial !== null) return this.checkFile(trial);
    node.keyspace.setTime(node.clock.wallMs());
    const isDone = this.step(loader!);
    if (feed !== null && !feed.isEnded && (loader!.isStarved || feed.bufferedBytes <= BUFFERED_BYTES_MAX)) {
      this.listener.resume();
      if (this.isOver) return;
    }
    if (!isDone) {
      if (!loader!.isStarved) this.scheduleSlice();
    } else if (feed !== null && feed.bufferedBytes > 0) {
      throw trailingBytes(loader!);
    } else if (feed === null || feed.isEnded) {
      this.finish(loader!);
    }
  }

  private finish(loader: RdbLoader): void {
    const { node } = this;
    const { persistence, world } = node;
    if (this.feed === null && loader.position < this.totalOfFile()) throw trailingBytes(loader);
    this.checkPosition(loader.aux);
    if (this.shadows !== null) {
      this.beginReplacing();
      adopt(node, this.shadows);
    }
    this.end();
    this.clearLoadingStates();
    persistence.lastKeysLoaded = loader.keysLoaded;
    persistence.lastKeysExpired = loader.keysExpired;
    persistence.functions = loader.functions;
    takeMarks(node, loader.aux);
    node.skippedData.loaded(loader);
    node.changes += loader.keysLoaded;
    world.log('notice', `Done loading RDB, keys loaded: ${loader.keysLoaded}, keys expired: ${loader.keysExpired}.`);
    this.listener.done(null, databaseOf(loader.aux.get('repl-stream-db'), node));
    if (node.blocking.isAnyReady) node.blocking.serve();
  }

  /**
   * Compares the position in the snapshot with the announced one. If they differ, the stream would be applied at the
   * wrong position, and the data would differ from the master's without any error.
   */
  private checkPosition(aux: ReadonlyMap<string, string>): void {
    const { id, offset } = this.position;
    const said = aux.get('repl-offset');
    if (said === undefined || (said === String(offset) && aux.get('repl-id') === id)) return;
    throw new CacheError(
      'BAD_RDB',
      `the RDB is of ${aux.get('repl-id') ?? '?'}:${said}, and ${id}:${offset} was announced`,
    );
  }

  private totalOfFile(): number {
    return this.node.world.files.size(this.path) ?? 0;
  }

  /** Called immediately before the old data are dropped. */
  private beginReplacing(): void {
    this.node.persistence.suspend();
    this.listener.replacing();
  }

  private empty(): void {
    const { blocking, keyspace } = this.node;
    keyspace.lookahead.clear();
    keyspace.flushAll();
    if (blocking.isAnyReady) blocking.serve();
  }

  // ── end and errors ───────────────────────────────────────────────────────────────────────────────────────────

  /** Runs an operation, and ends the full sync if it fails because of damaged data or the disk. */
  private attempt(operation: () => void): void {
    try {
      operation();
    } catch (error) {
      if (!(error instanceof CacheError || error instanceof RangeError) || this.isOver) throw error;
      this.end();
      this.undo();
      this.listener.done(error, 0);
    }
  }

  private end(): void {
    this.isOver = true;
    (this.trial ?? this.loader)?.abandon();
    this.file?.close();
    this.file = null;
    this.closeSource();
    const { world } = this.node;
    if (this.path === '') return;
    world.files.removeLater(this.path, (error) => {
      if (error !== null) world.log('warning', error.message);
    });
  }

  /** Removes the data that were loaded so far. */
  private undo(): void {
    if (this.loader === null) {
      this.shadows?.discard();
      return;
    }
    if (this.shadows === null) this.empty();
    else this.shadows.discard();
    this.clearLoadingStates();
  }

  private clearLoadingStates(): void {
    const { persistence, states } = this.node;
    if (persistence.loading === this) persistence.loading = null;
    states.isLoading = false;
    states.isAsyncLoading = false;
    this.node.statesChanged();
  }
}

/** Exchanges the old databases for the new ones. Clients keep the database numbers that they selected. */
function adopt(node: DataNode, shadows: ShadowDatabases): void {
  const { keyspace, sessions } = node;
  keyspace.lookahead.clear();
  const selected = [...sessions.values()].map((session) => [session, session.database.index] as const);
  shadows.adopt();
  for (const [session, index] of selected) session.database = keyspace.database(index);
}

function trailingBytes({ position }: RdbLoader): CacheError {
  return new CacheError('BAD_RDB', `something follows the end of the RDB (byte ${position})`);
}

function databaseOf(text: string | undefined, { keyspace }: DataNode): number {
  const index = Number(text ?? 0);
  return Number.isSafeInteger(index) && keyspace.isDatabaseIndex(index) ? index : 0;
}
