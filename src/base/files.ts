/**
 * Files: the interface to the disk, which a program passes in as part of its `World` (see world.ts).
 *
 * Persistence depends on what survives a failure, so each operation guarantees something specific.
 * After `write` has returned, the data survive the end of the process; after `sync`, also a crash of
 * the machine. Names (`create`, `rename`, `remove`) survive a crash of the machine after
 * `syncDirectory`. The simulated disk loses or damages everything that these rules do not guarantee.
 *
 * Operations are synchronous if the caller must not continue without them. Those whose name ends in `Later`
 * run on other threads, in any order, and report by a callback. A busy disk needs time to sync. It also needs
 * time to rename or remove a large file, because both free the blocks of the file that had the name before.
 *
 * An operation that fails throws a CacheError FILE_FAILED, or passes it to its callback. Its `cause`
 * is the system's error (ENOSPC, EIO …).
 */
import { CacheError, systemReason } from './errors';

/** A file opened for reading. */
export interface ReadableFile {
  /** Size in bytes when it was opened. */
  readonly size: number;
  /** @internal With this, another thread can read the file. */
  readonly descriptor?: number;
  /**
   * Reads up to `end − start` bytes from `position` into `into[start, end)`. Returns their number, 0 at
   * the end of the file.
   */
  read(into: Uint8Array, start: number, end: number, position: number): number;
  close(): void;
}

/** A file opened for appending. */
export interface WritableFile {
  /** Size in bytes. After a failed write, it includes the part that was written. */
  readonly size: number;
  /** Appends all of `buffer[start, end)` or throws. */
  write(buffer: Uint8Array, start: number, end: number): void;
  /**
   * Appends on another thread. The memory must stay unchanged, and no other write may begin, until `done` is called.
   */
  writeLater(bytes: Uint8Array, done: (error: Error | null) => void): void;
  /** Makes written data survive a power failure. */
  sync(): void;
  /** Syncs on another thread everything that was written before this call. Further writes may begin meanwhile. */
  syncLater(done: (error: Error | null) => void): void;
  /** Truncates the file to its first `size` bytes. */
  truncate(size: number): void;
  close(): void;
}

export interface Files {
  /** Opens a file for reading; throws if it does not exist. */
  open(path: string): ReadableFile;
  /** Creates an empty file, or empties an existing one. */
  create(path: string): WritableFile;
  /** Opens a file to append to it, and creates it if it does not exist. */
  append(path: string): WritableFile;
  /** Size of a file in bytes; null if it does not exist. */
  size(path: string): number | null;
  /** How many more bytes fit into a directory; Infinity if that is unknown. */
  freeBytes(directory: string): number;
  /** The size of the file system of a directory; 0 if that is unknown. */
  totalBytes(directory: string): number;
  /** Whether the files of a directory take memory instead of a disk. */
  isInMemory(directory: string): boolean;
  /** When a file or a directory was last changed, by the time of day; null if it does not exist or that is unknown. */
  modifiedMs(path: string): number | null;
  /** The same, but a copy, a move or a change of owner counts too. No program can set this time. */
  touchedMs(path: string): number | null;
  /** @internal Names this run of the operating system, with which bytes that are not synced may end; '' if that is unknown. */
  bootId?(): string;
  /** Removes a directory with all that is in it. */
  removeFolderLater(path: string, done: (error: Error | null) => void): void;
  /**
   * Takes the rights of other users from a file, or from a directory and all that is in it. Releases up to 0.5.0
   * have left them. It never fails, because the path may be missing, or on a file system that has no such rights.
   */
  makePrivate(path: string): void;
  /** The sorted names in a directory; empty if it does not exist. */
  list(directory: string): string[];
  /** Does nothing if the directory exists. */
  makeDirectory(path: string): void;
  /** Replaces any file that has the new name. */
  rename(from: string, to: string): void;
  renameLater(from: string, to: string, done: (error: Error | null) => void): void;
  /** Does nothing if the file does not exist. */
  remove(path: string): void;
  removeLater(path: string, done: (error: Error | null) => void): void;
  /** Makes the names in a directory survive a power failure. */
  syncDirectory(path: string): void;
  /** Syncs the names that the directory has now, on another thread. */
  syncDirectoryLater(path: string, done: (error: Error | null) => void): void;
  /**
   * Claims a directory for this process until the returned function is called or the process ends in any
   * way. Throws if another live process has claimed it.
   */
  lock(directory: string): () => void;
}

/**
 * The error of every failed operation. `operation` completes "cannot …", as in "write"; `cause` is the
 * system's error.
 */
export function fileFailed(operation: string, path: string, cause: unknown): CacheError {
  return new CacheError('FILE_FAILED', `cannot ${operation} '${path}': ${systemReason(cause)}`, { cause });
}

/** @throws CacheError FILE_FAILED, also if the file does not exist */
export function readWhole(files: Files, path: string): Buffer {
  const file = files.open(path);
  try {
    const bytes = Buffer.alloc(file.size);
    let length = 0;
    while (length < bytes.length) {
      const count = file.read(bytes, length, bytes.length, length);
      if (count === 0) break;
      length += count;
    }
    return bytes.subarray(0, length);
  } finally {
    file.close();
  }
}
