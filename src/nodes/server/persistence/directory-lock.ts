/**
 * DirectoryLock: gives one process at a time the right to write into a data directory (`dir`).
 *
 * Two servers that save to the same file would destroy each other's data, and neither would notice. So a node that may
 * write files (save points, an append-only file, SAVE) locks the directory first, and keeps the lock until it stops.
 */
import type { Files } from '../../../base';

export class DirectoryLock {
  private directory: string | null = null;
  private release: (() => void) | null = null;

  constructor(private readonly files: Files) {}

  get isHeld(): boolean {
    return this.release !== null;
  }

  /**
   * Locks a directory, and then unlocks the former one.
   * @throws CacheError FILE_FAILED: another process has locked it
   */
  take(directory: string): void {
    if (this.directory === directory) return;
    const release = this.files.lock(directory);
    this.drop();
    this.directory = directory;
    this.release = release;
  }

  drop(): void {
    this.release?.();
    this.release = null;
    this.directory = null;
  }
}
