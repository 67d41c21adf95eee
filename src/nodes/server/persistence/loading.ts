/**
 * Loading: reads the data from disk when a node starts: an RDB file with its tail, or the parts of an append-only file.
 *
 * Expired keys of an RDB file are skipped. Those in the base of an append-only file are kept, because the commands
 * after the base were written by a server that still had these keys: they stay until the file deletes them.
 *
 * Only the very end of the last part may be missing (`aof-load-truncated`). It is cut off, so that new commands follow
 * a complete one. Any other damage ends the start, because a server with a part of its data is worse than none. Log
 * lines are Redis'.
 */
import { CacheError, type Clock, type ReadableFile } from '../../../base';
import { isStreamId, STREAM_LIMITS } from '../../../parts/replication';
import { AofLoader, RdbLoader, type AofPart, type StreamPosition } from '../../../storage';
import type { ReceivedCommand } from '../../../resp';
import { libraryName, type Libraries } from '../scripts/library-codes';
import { isNotUnderstood, Replayer, type ReplayHost } from '../replay';
import type { ServerSettings } from '../settings';
import { EarlyDeletions } from './early-deletions';
import { fileNameOf, TAIL_FIELD, tailIdsOf, tailPath } from './paths';
import { takeMarks } from './snapshot-options';
import type { WorkerJobs } from './worker-jobs';

interface Step {
  step(isTimeUp: () => boolean): boolean;
  abandon(): void;
  readonly position: number;
}

const BYTES_PER_MEGABYTE = 1024 * 1024;
const MARK_EVERY_MS = 3000;

/** Progress of loading, for INFO. */
export interface LoadingProgress {
  /** Unix seconds. */
  readonly startedAt: number;
  readonly totalBytes: number;
  readonly loadedBytes: number;
  /** Memory that the data used on the server that wrote the RDB file. */
  readonly rdbUsedBytes: number;
  /** Estimated remaining seconds. */
  readonly etaSeconds: number;
}

/** What loading uses of the node. */
export interface LoadingHost extends ReplayHost {
  readonly clock?: Clock;
  readonly threads?: WorkerJobs | undefined;
  readonly settings: ServerSettings;
  readonly persistence: { functions: Libraries; sweepMark?: string | null; changesMark?: string };
}

export class Loading implements LoadingProgress {
  readonly startedAt: number;
  totalBytes: number;
  /** Memory that the data used on the server that wrote the RDB file. */
  rdbUsedBytes = 0;
  keysLoaded = 0;
  keysExpired = 0;
  /** The position of the loaded data in a replication stream; null if the files do not contain one. */
  streamPosition: StreamPosition | null = null;
  /** Whether the last file ends with a complete batch of this server, so that it can be continued. */
  endsWithBatch = false;
  /** Where the seal at its end begins; null if there is none. */
  sealStart: number | null = null;

  /** Whether nothing was cut off, and no command has failed. */
  isWhole = true;

  private readonly parts: AofPart[];
  /** The tails beside an RDB file, of which it may name one. */
  private readonly tailIds: readonly string[];
  private partIndex = 0;
  private isOriginLogged = false;
  /** From then on, a command may fail because its key is gone. */
  private hasDeletedEarly = false;
  /** Then the data are not those of the position in the files. */
  private hasFailedCommand = false;
  private file: ReadableFile | null = null;
  private loader: Step | null = null;
  private passedBytes = 0;
  private readonly beganMs: number;
  private partBeganMs: number;
  /** How far the load was at the last two moments that were noted. */
  private marks: { readonly atMs: number; readonly bytes: number }[];
  private readonly replayer: Replayer;

  /** For an RDB file, which must exist. A key that exists already is an error unless `replaces`. */
  static ofRdb(node: LoadingHost, path: string, replaces = false): Loading {
    return new Loading(node, [{ path, kind: 'base', isRdb: true }], false, replaces);
  }

  /** For the parts of an append-only file. */
  static ofParts(node: LoadingHost, parts: readonly AofPart[]): Loading {
    return new Loading(node, parts, true, false);
  }

  private constructor(
    private readonly node: LoadingHost,
    parts: readonly AofPart[],
    private readonly isAppendOnly: boolean,
    private readonly replaces: boolean,
  ) {
    const { clock, files } = node.world;
    this.parts = [...parts];
    this.tailIds = isAppendOnly ? [] : tailIdsOf(files, node.settings.values);
    this.startedAt = Math.floor(clock.wallMs() / 1000);
    this.beganMs = clock.monotonicMs();
    this.partBeganMs = this.beganMs;
    this.marks = [{ atMs: this.beganMs, bytes: 0 }];
    this.replayer = new Replayer(node);
    this.totalBytes = this.parts.reduce((sum, { path }) => sum + (files.size(path) ?? 0), 0);
  }

  get loadedBytes(): number {
    return this.passedBytes + (this.loader?.position ?? 0);
  }

  /** Estimated remaining seconds, by the recent pace: commands may load much more slowly than the snapshot before them. */
  get etaSeconds(): number {
    const [{ atMs, bytes }] = this.marks;
    const elapsedSeconds = (this.node.world.clock.monotonicMs() - atMs) / 1000;
    const { loadedBytes, totalBytes } = this;
    return loadedBytes <= bytes ? 1 : Math.floor((elapsedSeconds * (totalBytes - loadedBytes)) / (loadedBytes - bytes));
  }

  private notePace(): void {
    const atMs = this.node.world.clock.monotonicMs();
    const last = this.marks.at(-1)!;
    if (atMs >= last.atMs + MARK_EVERY_MS && this.loadedBytes > last.bytes)
      this.marks = [last, { atMs, bytes: this.loadedBytes }];
  }

  /** Loads until `isTimeUp`. Returns whether everything is loaded. @throws CacheError BAD_RDB, BAD_AOF, FILE_FAILED */
  step(isTimeUp: () => boolean): boolean {
    this.node.keyspace.setTime((this.node.clock ?? this.node.world.clock).wallMs());
    this.notePace();
    try {
      while (this.partIndex < this.parts.length) {
        this.loader ??= this.open(this.parts[this.partIndex]);
        const isDone = this.loader.step(isTimeUp);
        if (this.loader instanceof RdbLoader) this.logOrigin(this.loader);
        if (!isDone) return false;
        this.endOfLoader(this.parts[this.partIndex], this.loader);
      }
    } catch (error) {
      this.close();
      throw this.withPath(error);
    }
    this.logEnd();
    return true;
  }

  /**
   * Returns the steps that read ahead and delete keys early, which throw as `step` does. It is null while that is not possible.
   * The load must not go on before they are done.
   */
  deleteEarly(isTimeUp: () => boolean): Iterator<void, void> | null {
    const part = this.parts.at(this.partIndex);
    // The single file of an older Redis has commands after its RDB, at a position that is not known yet.
    if (part === undefined || (part.isRdb && !part.path.endsWith('.rdb')) || this.replayer.isInTransaction) return null;
    this.hasDeletedEarly = true;
    return this.readAhead(new EarlyDeletions(this.node.keyspace, this.replayer.database.index), isTimeUp);
  }

  private *readAhead(deletions: EarlyDeletions, isTimeUp: () => boolean): Generator<void, void> {
    for (const part of this.parts.slice(this.partIndex).filter(({ isRdb }) => !isRdb)) {
      const loadedEnd = part === this.parts[this.partIndex] ? (this.loader?.position ?? 0) : 0;
      const file = this.node.world.files.open(part.path);
      try {
        const loader: AofLoader = new AofLoader(file, this.optionsOf(part, 0), (command) => {
          if (loader.position > loadedEnd) deletions.take(command);
        });
        while (!deletions.isOver && !loader.step(isTimeUp)) yield;
      } finally {
        file.close();
      }
    }
  }

  /** Adds the path to errors about RDB data. Errors about commands have it already. */
  private withPath(error: unknown): unknown {
    if (!(error instanceof CacheError && error.code === 'BAD_RDB')) return error;
    return new CacheError(error.code, `${this.parts[this.partIndex].path}: ${error.message}`, { cause: error });
  }

  /** Closes the current file. Also ends a load that is not complete. */
  close(): void {
    this.file?.close();
    this.file = null;
    this.loader?.abandon();
    this.loader = null;
    this.node.threads?.expectData(0);
  }

  private open(part: AofPart): Step {
    this.partBeganMs = this.node.world.clock.monotonicMs();
    this.file = this.node.world.files.open(part.path);
    this.node.threads?.expectData(this.file.size);
    if (!part.isRdb) return this.commandsOf(part, 0);
    if (this.isAppendOnly) this.log('Reading RDB base file on AOF loading...');
    // A member does not know yet whether its clock is right.
    const isMember = this.node.settings.values['config-servers'].length > 0;
    const keepsExpired = this.isAppendOnly || this.tailIds.length > 0 || isMember;
    return new RdbLoader(this.node.keyspace, this.file, {
      keepsExpired,
      dividesValues: true,
      threads: this.node.threads,
      replaces: this.replaces,
      skipsUnknownKeys: this.node.settings.values['skip-unknown-keys'],
      stringBytesMax: STREAM_LIMITS.bulkBytesMax,
    });
  }

  private commandsOf(part: AofPart, from: number): AofLoader {
    const execute = (command: ReceivedCommand): void => this.execute(part, command);
    const loader = new AofLoader(this.file!, this.optionsOf(part, from), execute, this.streamPosition);
    if (this.node.threads !== undefined) loader.inspectOn(this.node.threads);
    return loader;
  }

  private optionsOf(part: AofPart, from: number): ConstructorParameters<typeof AofLoader>[1] {
    const isLast = part === this.parts.at(-1);
    return {
      path: part.path,
      from,
      mayBeCut: isLast && (this.node.settings.values['aof-load-truncated'] || !this.isAppendOnly),
      hasOnlyBatches: !this.isAppendOnly,
      limits: STREAM_LIMITS,
    };
  }

  /**
   * If a command, an option or a payload is unknown, another kind of server wrote the file. The node does not start,
   * because data would be missing. A command that fails for another reason is logged, as in Redis.
   */
  private execute({ path }: AofPart, command: ReceivedCommand): void {
    const error = this.replayer.execute(command);
    if (error === null) return;
    if (isNotUnderstood(error)) {
      throw new CacheError('BAD_AOF', `${path}: ${error.slice('ERR '.length)} (reading the append only file)`);
    }
    if (this.hasDeletedEarly) return;
    this.hasFailedCommand = true;
    this.isWhole = false;
    this.node.world.log('warning', `${path}: a command fails that succeeded when it was written: ${error}`);
  }

  private endOfLoader(part: AofPart, loader: Step): void {
    if (loader instanceof RdbLoader) {
      this.noteRdb(loader);
      if (this.isAppendOnly && loader.position < this.file!.size) {
        this.loader = this.commandsOf(part, loader.position);
        return;
      }
    } else if (loader instanceof AofLoader) {
      this.endsWithBatch = loader.endsWithBatch;
      this.sealStart = loader.sealStart;
      this.streamPosition = this.hasFailedCommand ? null : loader.place;
      if (loader.cutAt !== null) this.truncate(part, loader.cutAt, loader.tear ?? 'short read');
    }
    if (this.isAppendOnly) {
      this.log(
        `DB loaded from ${kindOf(part)} file ${fileNameOf(part.path)}: ${this.secondsSince(this.partBeganMs)} seconds`,
      );
    }
    this.passedBytes += this.file!.size;
    this.close();
    this.partIndex++;
  }

  /** Logs once what the beginning of an RDB file says about its origin. */
  private logOrigin({ aux }: RdbLoader): void {
    if (this.isOriginLogged) return;
    this.isOriginLogged = true;
    const version = aux.get('redis-ver');
    if (version !== undefined) this.log(`Loading RDB produced by version ${version}`);
    const madeAt = Number(aux.get('ctime'));
    if (madeAt > 0) this.log(`RDB age ${Math.max(0, this.startedAt - madeAt)} seconds`);
    this.rdbUsedBytes = Number(aux.get('used-mem') ?? 0) || 0;
    if (this.rdbUsedBytes > 0) {
      this.log(`RDB memory usage when created ${(this.rdbUsedBytes / BYTES_PER_MEGABYTE).toFixed(2)} Mb`);
    }
    if (this.isAppendOnly) this.log('RDB is base AOF');
  }

  /** Libraries exist already only during DEBUG RELOAD NOFLUSH. */
  private addLibraries(added: Libraries): void {
    const { persistence } = this.node;
    const names = new Set(added.map(libraryName));
    const kept = persistence.functions.filter((code) => !names.has(libraryName(code)));
    if (kept.length < persistence.functions.length && !this.replaces) {
      throw new CacheError('BAD_RDB', 'a library of the file exists already');
    }
    persistence.functions = [...kept, ...added];
  }

  private noteRdb(loader: RdbLoader): void {
    this.keysLoaded += loader.keysLoaded;
    this.keysExpired += loader.keysExpired;
    this.node.skippedData.loaded(loader);
    this.addLibraries(loader.functions);
    this.streamPosition = positionOf(loader.aux);
    takeMarks(this.node, loader.aux);
    const tailId = loader.aux.get(TAIL_FIELD) ?? '';
    if (this.tailIds.includes(tailId)) {
      const path = tailPath(this.parts[0].path, tailId);
      this.parts.push({ path, kind: 'incremental', isRdb: false });
      this.totalBytes += this.node.world.files.size(path) ?? 0;
    }
    this.log(`Done loading RDB, keys loaded: ${loader.keysLoaded}, keys expired: ${loader.keysExpired}.`);
  }

  /** Cuts off the incomplete end of the last part. */
  private truncate({ path }: AofPart, size: number, what: string): void {
    const { files, log } = this.node.world;
    this.isWhole = false;
    log('warning', `!!! Warning: short read while loading the AOF file ${fileNameOf(path)}!!! ${what}`);
    log('warning', `Truncating the AOF ${fileNameOf(path)} at offset ${size}`);
    const file = files.append(path);
    try {
      file.truncate(size);
      file.sync();
    } finally {
      file.close();
    }
    log('warning', `AOF ${fileNameOf(path)} loaded anyway because aof-load-truncated is enabled`);
  }

  private logEnd(): void {
    const seconds = this.secondsSince(this.beganMs);
    this.log(`DB loaded from ${this.isAppendOnly ? 'append only file' : 'disk'}: ${seconds} seconds`);
  }

  private secondsSince(fromMs: number): string {
    return ((this.node.world.clock.monotonicMs() - fromMs) / 1000).toFixed(3);
  }

  private log(message: string): void {
    this.node.world.log('notice', message);
  }
}

/** The position in a replication stream that an RDB file contains, by Redis' names. */
function positionOf(aux: ReadonlyMap<string, string>): StreamPosition | null {
  const id = aux.get('repl-id') ?? '';
  const offset = Number(aux.get('repl-offset') ?? NaN);
  const database = Number(aux.get('repl-stream-db') ?? NaN);
  const isPlace = isStreamId(id) && Number.isSafeInteger(offset) && offset >= 0 && Number.isSafeInteger(database);
  return isPlace ? { id, offset, database } : null;
}

function kindOf({ kind }: AofPart): string {
  return kind === 'base' ? 'base' : 'incr';
}
