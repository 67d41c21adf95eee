/**
 * AofDirectory: the append-only file as a set of files, so that it can be rewritten while it grows.
 *
 * The manifest names the files of the set. The set changes only when a new manifest replaces the old one, and all
 * files that a manifest names are durable before the manifest is. Therefore the directory always holds either the old
 * set or the new one, whenever the machine stops:
 *
 *     an increment begins   create and sync the file → sync the directory → replace the manifest
 *     a rewrite begins      the same; all later changes go to the new increment
 *     a rewrite ends        rename the synced base → sync the directory → replace the manifest → remove history
 *
 * "Replace the manifest" means: write a temporary file, sync it, rename it, sync the directory. If this fails before
 * the rename, nothing has changed; if after, the new set is valid. Only the last file of a set may have an incomplete
 * end. Therefore the previous increment is made durable before the rename that adds a new last file (`beforeSwitch`),
 * and nothing is written to the new file until all steps are done.
 *
 * While a node runs, other threads carry out these steps in order (file-operations.ts). At its start, they run
 * synchronously.
 *
 * The first manifest names no files and is written before the first file. So if there are files but no manifest, the
 * manifest was lost. Such a directory is refused; otherwise its files would be ignored and overwritten. A single
 * append-only file of an older Redis is adopted as Redis does it.
 */
import { dirname } from 'node:path';
import { assert, CacheError, EMPTY_BUFFER, type Files, type Log } from '../../base';
import { RDB_HEADER_BYTES } from '../rdb/format';
import { hasRdbMagic } from '../rdb/versions';
import {
  runNow,
  FileTaskQueue,
  removing,
  renaming,
  syncing,
  syncingDirectory,
  type FileOperation,
  type OperationSequence,
  type Done,
} from './file-operations';
import { EMPTY_MANIFEST, formatManifest, parseManifest, type AofEntry, type Manifest } from './manifest';
import { renewing, unsealing } from './renewal';
import { AofWriter } from './writer';

/** One file of the set. */
export interface AofPart {
  readonly path: string;
  readonly kind: 'base' | 'incremental';
  /** Whether the file begins with an RDB. Commands may follow if it was once a single append-only file. */
  readonly isRdb: boolean;
}

export interface AofDirectoryOptions {
  /** The setting `dir`. */
  readonly directory: string;
  /** The setting `appenddirname`. */
  readonly dirname: string;
  /** The setting `appendfilename`. */
  readonly filename: string;
  readonly log: Log;
  /** Runs the given function at once: all work on this thread that follows the work of another thread. */
  readonly run?: (task: () => void) => void;
  /** @internal Keeps the files that a rewrite has replaced. */
  readonly keeper?: {
    /** Returns the text with which their new paths begin; null if they are to be deleted. */
    prefixFor(paths: readonly string[]): string | null;
    changed(): void;
  };
}

/** The files that a rewrite writes to. */
export interface RewritePaths {
  readonly base: string;
  readonly increment: string;
}

/** A rewrite in progress. */
interface Rewrite {
  /** The increment with all changes since the rewrite began. */
  readonly increment: AofEntry;
  readonly temporaryBase: string;
  /** The temporary name of the increment until the rewrite ends; null if the manifest names it from the start. */
  readonly temporaryIncrement: string | null;
}

export class AofDirectory {
  private manifest: Manifest = EMPTY_MANIFEST;
  private baseIsRdb = false;
  private rewrite: Rewrite | null = null;
  private temporaries = 0;
  /** Whether the directory has a manifest. */
  private hasManifest = false;
  private readonly path: string;
  private readonly tasks: FileTaskQueue;

  constructor(
    private readonly files: Files,
    private readonly options: AofDirectoryOptions,
  ) {
    this.path = `${options.directory}/${options.dirname}`;
    this.tasks = new FileTaskQueue(options.run ?? ((task) => task()));
  }

  /** The files, in the order in which they are loaded. */
  get parts(): readonly AofPart[] {
    const { base, increments } = this.manifest;
    const parts: AofPart[] = increments.map(({ name }) => ({
      path: this.pathOf(name),
      kind: 'incremental',
      isRdb: false,
    }));
    if (base !== null) parts.unshift({ path: this.pathOf(base.name), kind: 'base', isRdb: this.baseIsRdb });
    return parts;
  }

  /**
   * Reads the manifest and removes temporary files and history after a crash. Adopts a single old append-only file in
   * `directory`. Returns false if there is nothing to load.
   * @throws CacheError BAD_AOF: the manifest is malformed or lost, or names a file that does not exist.
   */
  open(): boolean {
    const { files } = this;
    const manifestPath = this.pathOf(this.manifestName);
    this.hasManifest = files.size(manifestPath) !== null;
    if (this.hasManifest) this.manifest = parseManifest(this.read(manifestPath), manifestPath);
    else this.assertNoOrphans();
    this.adoptOldFile();
    const { base, increments } = this.manifest;
    for (const { name } of base === null ? increments : [base, ...increments]) {
      if (files.size(this.pathOf(name)) === null) {
        throw new CacheError('BAD_AOF', `${manifestPath} names the file '${name}', which does not exist`);
      }
    }
    this.baseIsRdb = base !== null && this.beginsAsRdb(this.pathOf(base.name));
    // The process that gave these files their names may have died before the names were durable.
    if (this.hasManifest) files.syncDirectory(this.path);
    this.removeTemporaries();
    runNow(this.removeHistory());
    return base !== null || increments.length > 0;
  }

  /**
   * Creates a new, durable increment as the last file of the set and returns its path. It contains only the lines
   * that mark it as written by this server. The previous increment must have been synced.
   * @throws CacheError FILE_FAILED: the set is unchanged, unless only the last sync of the directory failed.
   */
  startIncrement(): string {
    const increment = this.nextIncrement();
    runNow(this.addIncrement(increment, null));
    return this.pathOf(increment.name);
  }

  /**
   * Makes the last file durable even if an earlier sync of it failed (renewal.ts). If it ends with a seal, which
   * begins at `sealStart`, it is durable already, and only the seal is removed. @throws CacheError FILE_FAILED
   */
  renewLast(sealStart: number | null): void {
    const { files, path } = this;
    const last = this.parts.at(-1);
    assert(last !== undefined, 'there is a last file');
    if (sealStart !== null) runNow(unsealing(files, last.path, sealStart));
    else runNow(renewing(files, path, last.path, this.pathOf(this.nextTemporary('incr'))));
  }

  /** Creates the first set: an increment and a base, which `writeBase` writes and syncs. @throws CacheError */
  found(isRdb: boolean, writeBase: (path: string) => void): void {
    const beforeSwitch = ({ base }: RewritePaths): FileOperation => ({
      now: () => writeBase(base),
      later: () => undefined,
    });
    runNow(this.beginning(true, beforeSwitch));
    runNow(this.finishing(isRdb));
  }

  /**
   * Begins a rewrite. When the new files exist, the operation `beforeSwitch` of the caller runs. It makes the
   * previous increment durable, and from its start the caller holds back all further changes. At the same moment the
   * caller starts to write a snapshot to `base`, which it must sync. After `ready`, the changes that were held back
   * and all later ones go to `increment`.
   *
   * If `startsAnew` is true, the set does not describe the present data, because the AOF was off. The increment then
   * joins the set together with the new base, which replaces everything else, and `beforeSwitch` has nothing to make
   * durable.
   *
   * If the beginning fails, `ready` receives the error. Then no rewrite is in progress, and the set is unchanged
   * unless only the last sync of the directory failed: see `endsWith`.
   */
  beginRewrite(startsAnew: boolean, beforeSwitch: (paths: RewritePaths) => FileOperation, ready: Done): void {
    this.tasks.add(this.beginning(startsAnew, beforeSwitch), ready);
  }

  /**
   * Makes the temporary base, which must be complete and synced, the base of a new set. Then calls `done` and removes
   * the files from before the rewrite. After `startsAnew` the increment has a new path (the last of `parts`); files
   * that are already open stay usable. If this fails, the rewrite is abandoned.
   */
  finishRewrite(isRdb: boolean, done: Done): void {
    this.tasks.add(this.finishing(isRdb), (error) => {
      if (error === null) this.tasks.add(this.removeHistory(), () => undefined);
      done(error);
    });
  }

  /** Abandons the rewrite after all pending steps. Its increment stays in the set, except after `startsAnew`. */
  abandonRewrite(): void {
    this.tasks.add(this.abandoning(), () => undefined);
  }

  /** Runs the pending steps synchronously, in order, until `isEnough` returns true. */
  hurry(isEnough: () => boolean): void {
    this.tasks.hurry(isEnough);
  }

  /** Stops all work. An unfinished change is left as after a crash; the next `open` cleans up. */
  close(): void {
    this.tasks.close();
  }

  /** @internal Whether files of the former set are still in this directory. */
  get hasReplacedFiles(): boolean {
    return this.manifest.history.length > 0;
  }

  /** Whether this is the last file of the set. */
  endsWith(path: string): boolean {
    return this.parts.at(-1)?.path === path;
  }

  // ── sequences ────────────────────────────────────────────────────────────────────────────────────────────────

  private *beginning(startsAnew: boolean, beforeSwitch: (paths: RewritePaths) => FileOperation): OperationSequence {
    assert(this.rewrite === null, 'one rewrite at a time');
    const temporaryBase = this.nextTemporary('base');
    const base = this.pathOf(temporaryBase);
    const increment = this.nextIncrement();
    const rewrite = { increment, temporaryBase, temporaryIncrement: startsAnew ? this.nextTemporary('incr') : null };
    try {
      if (rewrite.temporaryIncrement === null) {
        yield* this.addIncrement(increment, beforeSwitch({ base, increment: this.pathOf(increment.name) }));
      } else {
        yield* this.makeIncrement(rewrite.temporaryIncrement);
        yield beforeSwitch({ base, increment: this.pathOf(rewrite.temporaryIncrement) });
      }
    } catch (error) {
      yield* this.discard([temporaryBase, rewrite.temporaryIncrement]);
      throw error;
    }
    this.rewrite = rewrite;
  }

  private *finishing(isRdb: boolean): OperationSequence {
    const { files, manifest, rewrite } = this;
    if (rewrite === null) throw new CacheError('FILE_FAILED', 'the rewrite was abandoned');
    const { increment, temporaryBase, temporaryIncrement } = rewrite;
    const base = this.nextBase(isRdb);
    const isOld = (entry: AofEntry): boolean => entry.sequence < increment.sequence;
    const next: Manifest = {
      base,
      history: [
        ...manifest.history,
        ...(manifest.base === null ? [] : [manifest.base]),
        ...manifest.increments.filter(isOld),
      ],
      increments: temporaryIncrement === null ? manifest.increments.filter((entry) => !isOld(entry)) : [increment],
    };
    try {
      yield renaming(files, this.pathOf(temporaryBase), this.pathOf(base.name));
      if (temporaryIncrement !== null) {
        yield renaming(files, this.pathOf(temporaryIncrement), this.pathOf(increment.name));
      }
      yield syncingDirectory(files, this.path);
      yield* this.replaceManifest(next, null, () => {
        this.baseIsRdb = isRdb;
        this.rewrite = null;
      });
    } catch (error) {
      yield* this.abandoning([base.name, temporaryIncrement === null ? null : increment.name]);
      throw error;
    }
  }

  /** Removes `others` and those files of the current rewrite, if there is one, that are in no set. */
  private *abandoning(others: readonly (string | null)[] = []): OperationSequence {
    const { rewrite } = this;
    if (rewrite === null) return;
    this.rewrite = null;
    yield* this.discard([rewrite.temporaryBase, rewrite.temporaryIncrement, ...others]);
  }

  /** Adds an increment to the set. `beforeSwitch` runs before the new manifest becomes valid. */
  private *addIncrement(increment: AofEntry, beforeSwitch: FileOperation | null): OperationSequence {
    yield* this.makeIncrement(increment.name);
    const { manifest } = this;
    try {
      yield* this.replaceManifest({ ...manifest, increments: [...manifest.increments, increment] }, beforeSwitch);
    } catch (error) {
      if (this.manifest === manifest) yield* this.discard([increment.name]);
      throw error;
    }
  }

  /** Creates a durable file with one empty batch. Writes the first manifest before it if there is none. */
  private *makeIncrement(name: string): OperationSequence {
    const { files } = this;
    if (!this.hasManifest) {
      files.makeDirectory(this.path);
      yield syncingDirectory(files, this.options.directory);
      yield* this.replaceManifest(this.manifest);
    }
    const writer = new AofWriter(files.create(this.pathOf(name)));
    try {
      writer.write(EMPTY_BUFFER, 0, 0, null);
      yield syncing(writer);
    } finally {
      writer.close();
    }
    yield syncingDirectory(files, this.path);
  }

  /**
   * Replaces the manifest. `beforeSwitch` runs directly before the rename. `adopted` is called directly after it,
   * when the new manifest is valid but may not yet survive a power failure.
   */
  private *replaceManifest(
    manifest: Manifest,
    beforeSwitch: FileOperation | null = null,
    adopted?: () => void,
  ): OperationSequence {
    const { files } = this;
    const temporary = this.nextTemporary('manifest');
    try {
      yield* this.writeManifest(temporary, manifest);
      if (beforeSwitch !== null) yield beforeSwitch;
      yield renaming(files, this.pathOf(temporary), this.pathOf(this.manifestName));
    } catch (error) {
      yield* this.discard([temporary]);
      throw error;
    }
    this.manifest = manifest;
    this.hasManifest = true;
    adopted?.();
    yield syncingDirectory(files, this.path);
  }

  private *writeManifest(name: string, manifest: Manifest): OperationSequence {
    const text = formatManifest(manifest);
    const file = this.files.create(this.pathOf(name));
    try {
      file.write(text, 0, text.length);
      yield syncing(file);
    } finally {
      file.close();
    }
  }

  /** Removes history. Files that cannot be removed stay in the manifest and are tried again next time. */
  private *removeHistory(): OperationSequence {
    const { history } = this.manifest;
    if (history.length === 0) return;
    try {
      yield* this.keepHistory();
      for (const { name } of history) yield removing(this.files, this.pathOf(name));
      yield* this.replaceManifest({ ...this.manifest, history: [] });
    } catch (error) {
      this.options.log(
        'warning',
        `Old append-only files could not be removed and will be tried again later: ${(error as Error).message}`,
      );
    }
  }

  /** Moves history to its keeper. What cannot be moved is removed like any other history, so that it cannot fill the disk. */
  private *keepHistory(): OperationSequence {
    const { files, manifest, options } = this;
    try {
      const prefix = options.keeper?.prefixFor(manifest.history.map(({ name }) => this.pathOf(name))) ?? null;
      if (prefix === null) return;
      for (const { name } of manifest.history)
        if (files.size(this.pathOf(name)) !== null) yield renaming(files, this.pathOf(name), prefix + name);
      yield syncingDirectory(files, dirname(prefix));
      yield syncingDirectory(files, options.directory);
    } catch (error) {
      options.log('warning', `Old append-only files cannot be kept for a restore: ${(error as Error).message}`);
    } finally {
      options.keeper?.changed();
    }
  }

  /** Removes files that are in no set. Files that cannot be removed stay until the next `open`. */
  private *discard(names: readonly (string | null)[]): OperationSequence {
    for (const name of names) {
      if (name === null) continue;
      try {
        yield removing(this.files, this.pathOf(name));
      } catch (error) {
        this.options.log('warning', (error as Error).message);
      }
    }
  }

  private get manifestName(): string {
    return `${this.options.filename}.manifest`;
  }

  /** Returns a new temporary name. It is never reused, so a late thread cannot affect the file of a later rewrite. */
  private nextTemporary(kind: 'base' | 'incr' | 'manifest'): string {
    return `temp-${this.options.filename}.${++this.temporaries}.${kind}`;
  }

  private pathOf(name: string): string {
    return `${this.path}/${name}`;
  }

  private nextIncrement(): AofEntry {
    const sequence = (this.manifest.increments.at(-1)?.sequence ?? 0) + 1;
    return { name: `${this.options.filename}.${sequence}.incr.aof`, sequence };
  }

  private nextBase(isRdb: boolean): AofEntry {
    const sequence = (this.manifest.base?.sequence ?? 0) + 1;
    return { name: `${this.options.filename}.${sequence}.base.${isRdb ? 'rdb' : 'aof'}`, sequence };
  }

  /** Removes temporary files that a dead process left behind. */
  private removeTemporaries(): void {
    const prefix = `temp-${this.options.filename}.`;
    for (const name of this.files.list(this.path)) {
      const isOurs = name.startsWith(prefix) && /^(\d+\.)?(base|incr|manifest)$/.test(name.slice(prefix.length));
      if (isOurs) this.files.remove(this.pathOf(name));
    }
  }

  private assertNoOrphans(): void {
    const { filename } = this.options;
    const isOurs = (name: string): boolean =>
      name.startsWith(`${filename}.`) && /^\d+\.(base\.rdb|base\.aof|incr\.aof)$/.test(name.slice(filename.length + 1));
    const orphan = this.files.list(this.path).find(isOurs);
    if (orphan === undefined) return;
    throw new CacheError(
      'BAD_AOF',
      `${this.path} has the file '${orphan}', but the manifest '${this.manifestName}' is gone`,
    );
  }

  /** Makes an append-only file from before Redis 7 the base. After a crash, the next `open` completes this. */
  private adoptOldFile(): void {
    const { files, options } = this;
    const { base, increments } = this.manifest;
    const { directory, filename } = options;
    const oldPath = `${directory}/${filename}`;
    const path = this.pathOf(filename);
    const isHalfDone = base?.name === filename && files.size(path) === null;
    if (increments.length > 0 || (base !== null && !isHalfDone) || files.size(oldPath) === null) return;
    files.makeDirectory(this.path);
    files.syncDirectory(directory);
    runNow(this.replaceManifest({ ...EMPTY_MANIFEST, base: { name: filename, sequence: 1 } }));
    files.rename(oldPath, path);
    files.syncDirectory(this.path);
    files.syncDirectory(directory);
    options.log('notice', `The old append-only file ${oldPath} is now the base in ${this.path}`);
  }

  private beginsAsRdb(path: string): boolean {
    return hasRdbMagic(this.read(path, RDB_HEADER_BYTES).toString('latin1'));
  }

  /** Reads a file, or only its first bytes. */
  private read(path: string, bytesMax = Infinity): Buffer {
    const file = this.files.open(path);
    try {
      const bytes = Buffer.alloc(Math.min(file.size, bytesMax));
      for (let at = 0; at < bytes.length;) {
        const count = file.read(bytes, at, bytes.length, at);
        if (count === 0) return bytes.subarray(0, at);
        at += count;
      }
      return bytes;
    } finally {
      file.close();
    }
  }
}
