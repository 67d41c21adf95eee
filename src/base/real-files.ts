/**
 * RealFiles: the real disk, through node:fs.
 *
 * This class provides the guarantees of `Files` that the system does not give by itself. It continues short writes.
 * It tracks the write position itself instead of using O_APPEND, so that the next write replaces bytes that were
 * cut off. After a failed write, it asks the system for the size. It closes a file only after all operations on
 * other threads have finished, because the system could otherwise give the same descriptor to another file.
 *
 * `sync` is fdatasync(2), which also persists the file size, because reading needs it. If a system or
 * file system cannot sync a directory, its names are assumed to be durable without it, as in Redis.
 *
 * Files and directories have keys and passwords, so only their owner may read them, whatever the umask of the program is.
 */
import {
  chmodSync,
  close,
  closeSync,
  constants,
  fchmodSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsync,
  fsyncSync,
  ftruncateSync,
  lstatSync,
  mkdirSync,
  open,
  openSync,
  readdirSync,
  readSync,
  rename,
  renameSync,
  rm,
  stat,
  statfsSync,
  statSync,
  unlink,
  unlinkSync,
  write,
  writeSync,
} from 'node:fs';
import { join, sep } from 'node:path';
import { bootId } from './system/cgroup';
import { lockDirectory } from './system/lock-file';
import { diskSpaceOf } from './system/disk-space';
import { assert, type CacheError } from './errors';
import { fileFailed, type Files, type ReadableFile, type WritableFile } from './files';

const FILE_MODE = 0o600;
const DIRECTORY_MODE = 0o700;
const RIGHTS_OF_OTHERS = 0o077;

/** Windows cannot open directories. */
const CAN_OPEN_DIRECTORIES = sep === '/';
/** Errors of fsync on file systems that cannot sync directories. */
const CANNOT_SYNC_DIRECTORY: readonly unknown[] = ['EBADF', 'EINVAL'];
const DIRECTORY_FLAGS = constants.O_RDONLY | constants.O_DIRECTORY;
/** The numbers of tmpfs and ramfs in statfs(2). */
const IN_MEMORY_TYPES = [0x01021994, 0x858458f6];

export class RealFiles implements Files {
  open(path: string): ReadableFile {
    return attempt('open', path, () => new RealReadableFile(path));
  }

  create(path: string): WritableFile {
    return attempt('create', path, () => new RealWritableFile(path, constants.O_TRUNC));
  }

  append(path: string): WritableFile {
    return attempt('append to', path, () => new RealWritableFile(path, 0));
  }

  size(path: string): number | null {
    return attempt('look at', path, () => {
      const status = unlessMissing(() => statSync(path));
      return status === null || status.isDirectory() ? null : status.size;
    });
  }

  freeBytes(directory: string): number {
    const { freeBytes, totalBytes } = attempt('look at', directory, () => diskSpaceOf(directory));
    // Some network and memory file systems report no size.
    return totalBytes === 0 ? Infinity : freeBytes;
  }

  totalBytes(directory: string): number {
    return attempt('look at', directory, () => diskSpaceOf(directory)).totalBytes;
  }

  isInMemory(directory: string): boolean {
    return IN_MEMORY_TYPES.includes(attempt('look at', directory, () => statfsSync(directory)).type);
  }

  modifiedMs(path: string): number | null {
    return attempt('look at', path, () => unlessMissing(() => statSync(path).mtimeMs));
  }

  bootId(): string {
    return bootId();
  }

  touchedMs(path: string): number | null {
    return attempt('look at', path, () => unlessMissing(() => statSync(path).ctimeMs));
  }

  removeFolderLater(path: string, done: (error: Error | null) => void): void {
    rm(path, { recursive: true, force: true }, (error) => done(failureOf('remove', path, error)));
  }

  makePrivate(path: string): void {
    try {
      const status = statSync(path);
      if ((status.mode & RIGHTS_OF_OTHERS) !== 0) chmodSync(path, status.mode & DIRECTORY_MODE);
      if (!status.isDirectory()) return;
      // A link inside may lead to files of others.
      for (const inner of readdirSync(path).map((name) => join(path, name)))
        if (!lstatSync(inner).isSymbolicLink()) this.makePrivate(inner);
    } catch {
      // Whoever needs the path reports what is wrong with it.
    }
  }

  list(directory: string): string[] {
    return attempt('list', directory, () => unlessMissing(() => readdirSync(directory).sort()) ?? []);
  }

  makeDirectory(path: string): void {
    attempt('make directory', path, () => {
      try {
        mkdirSync(path, DIRECTORY_MODE);
      } catch (error) {
        if (codeOf(error) !== 'EEXIST' || !statSync(path).isDirectory()) throw error;
      }
    });
  }

  rename(from: string, to: string): void {
    attempt('rename', from, () => renameSync(from, to));
  }

  renameLater(from: string, to: string, done: (error: Error | null) => void): void {
    rename(from, to, (error) => done(failureOf('rename', from, error)));
  }

  remove(path: string): void {
    attempt('remove', path, () => unlessMissing(() => unlinkSync(path)));
  }

  removeLater(path: string, done: (error: Error | null) => void): void {
    unlink(path, (error) => done(codeOf(error) === 'ENOENT' ? null : failureOf('remove', path, error)));
  }

  syncDirectory(path: string): void {
    if (!CAN_OPEN_DIRECTORIES) return;
    attempt('sync directory', path, () => {
      const directory = openSync(path, DIRECTORY_FLAGS);
      try {
        fsyncSync(directory);
      } catch (error) {
        if (!CANNOT_SYNC_DIRECTORY.includes(codeOf(error))) throw error;
      } finally {
        closeSync(directory);
      }
    });
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    const answer = (error: unknown): void => done(failureOf('sync directory', path, error));
    if (!CAN_OPEN_DIRECTORIES) {
      stat(path, () => answer(null));
      return;
    }
    open(path, DIRECTORY_FLAGS, (cannotOpen, directory) => {
      if (cannotOpen !== null) return answer(cannotOpen);
      fsync(directory, (error) => {
        close(directory, () => answer(CANNOT_SYNC_DIRECTORY.includes(codeOf(error)) ? null : error));
      });
    });
  }

  lock(directory: string): () => void {
    const release = attempt('lock directory', directory, () => lockDirectory(directory));
    return () => attempt('unlock directory', directory, release);
  }
}

class RealReadableFile implements ReadableFile {
  readonly size: number;
  readonly descriptor: number;

  constructor(private readonly path: string) {
    this.descriptor = openSync(path, constants.O_RDONLY);
    this.size = fstatSync(this.descriptor).size;
  }

  read(into: Uint8Array, start: number, end: number, position: number): number {
    return attempt('read', this.path, () => {
      let at = start;
      while (at < end) {
        const count = readSync(this.descriptor, into, at, end - at, position + (at - start));
        if (count === 0) break;
        at += count;
      }
      return at - start;
    });
  }

  close(): void {
    attempt('close', this.path, () => closeSync(this.descriptor));
  }
}

class RealWritableFile implements WritableFile {
  size: number;
  private readonly file: number;
  /** Operations on other threads. The file is not closed before they have finished. */
  private pendingOperations = 0;
  private isWriting = false;
  private isClosed = false;

  constructor(
    private readonly path: string,
    flags: number,
  ) {
    this.file = openSync(path, constants.O_WRONLY | constants.O_CREAT | flags, FILE_MODE);
    const status = fstatSync(this.file);
    this.size = status.size;
    try {
      // A file that was there already has kept its mode.
      if (status.isFile() && (status.mode & RIGHTS_OF_OTHERS) !== 0) fchmodSync(this.file, FILE_MODE);
    } catch {
      // It belongs to another user, or its file system has no modes.
    }
  }

  write(buffer: Uint8Array, start: number, end: number): void {
    this.assertIdle();
    try {
      while (start < end) {
        const count = writeSync(this.file, buffer, start, end - start, this.size);
        start += count;
        this.size += count;
      }
    } catch (error) {
      this.measure();
      throw fileFailed('write', this.path, error);
    }
  }

  writeLater(bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.assertIdle();
    this.isWriting = true;
    this.pendingOperations++;
    this.writeRest(bytes, 0, (error) => {
      this.isWriting = false;
      if (error !== null) this.measure();
      this.finishOperation();
      done(failureOf('write', this.path, error));
    });
  }

  sync(): void {
    assert(!this.isClosed, 'a closed file is not synced');
    attempt('sync', this.path, () => fdatasyncSync(this.file));
  }

  syncLater(done: (error: Error | null) => void): void {
    assert(!this.isClosed, 'a closed file is not synced');
    this.pendingOperations++;
    fdatasync(this.file, (error) => {
      this.finishOperation();
      done(failureOf('sync', this.path, error));
    });
  }

  truncate(size: number): void {
    this.assertIdle();
    assert(size <= this.size, 'a file is cut, not grown');
    attempt('truncate', this.path, () => ftruncateSync(this.file, size));
    this.size = size;
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    if (this.pendingOperations === 0) attempt('close', this.path, () => closeSync(this.file));
  }

  private assertIdle(): void {
    assert(!this.isClosed, 'a closed file is not written');
    assert(!this.isWriting, 'one write at a time');
  }

  private writeRest(bytes: Uint8Array, start: number, done: (error: Error | null) => void): void {
    if (start === bytes.length) return done(null);
    write(this.file, bytes, start, bytes.length - start, this.size, (error, count) => {
      if (error) return done(error);
      this.size += count;
      this.writeRest(bytes, start + count, done);
    });
  }

  private finishOperation(): void {
    this.pendingOperations--;
    // There is no caller left to report a failure to, and all data that had to be durable were synced before.
    if (this.isClosed && this.pendingOperations === 0) close(this.file, () => {});
  }

  /** Asks the system for the size. If that fails, the tracked size stays. */
  private measure(): void {
    try {
      this.size = fstatSync(this.file).size;
    } catch {
      // The caller reports the original error.
    }
  }
}

/** Runs an operation and converts what it throws to a CacheError. */
function attempt<T>(operation: string, path: string, run: () => T): T {
  try {
    return run();
  } catch (error) {
    throw fileFailed(operation, path, error);
  }
}

/** The error for the callback of an operation on another thread; null if it succeeded. */
function failureOf(operation: string, path: string, cause: unknown): CacheError | null {
  // The callbacks of Deno get undefined for success.
  return cause === null || cause === undefined ? null : fileFailed(operation, path, cause);
}

/** The result of `run`; null if the file or directory does not exist. */
function unlessMissing<T>(run: () => T): T | null {
  try {
    return run();
  } catch (error) {
    if (codeOf(error) === 'ENOENT') return null;
    throw error;
  }
}

function codeOf(error: unknown): string | undefined {
  return (error as NodeJS.ErrnoException | null)?.code;
}
