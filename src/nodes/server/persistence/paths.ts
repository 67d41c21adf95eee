/**
 * Paths of data files, and reasons of failures in the words of the system.
 */
import { CacheError, systemReason, type World } from '../../../base';

/** Joins a directory and a name. Every system that Node runs on understands "/". */
export function pathIn(directory: string, name: string): string {
  return directory === '' || directory.endsWith('/') ? directory + name : `${directory}/${name}`;
}

/** The reason of a failure in the system's words: "No space left on device". */
export function reasonOf(error: unknown): string {
  const cause = error instanceof CacheError && error.cause !== undefined ? error.cause : error;
  return systemReason(cause);
}

/** Runs a disk operation. Returns why it has failed; null if it has not. */
export function failureOf(operation: () => void): string | null {
  try {
    operation();
    return null;
  } catch (error) {
    if (error instanceof CacheError) return reasonOf(error);
    throw error;
  }
}

/** The last part of a path. */
export function fileNameOf(path: string): string {
  return path.slice(path.lastIndexOf('/') + 1);
}

/** The names of the files in which changes wait for replicas (disk-backlog.ts), and those of unfinished snapshots. */
export const BACKLOG_FILE = /^temp-backlog-\d+$/;
export const UNFINISHED_SNAPSHOT = /^temp-(repl-)?\d+(-\d+)?\.rdb$/;

/** The field in which an RDB file names its tail; see save-tail.ts. */
export const TAIL_FIELD = 'slotcache:tail';

export function tailPath(savePath: string, id: string): string {
  return `${savePath}.${id}.tail`;
}

/** The ids of the tails beside the RDB file. */
export function tailIdsOf(files: World['files'], names: Readonly<Record<'dir' | 'dbfilename', string>>): string[] {
  return namesIn(files, names.dir).flatMap((name) => {
    const [, saveName, id] = /^(.*)\.([0-9a-f]{40})\.tail$/.exec(name) ?? [];
    return saveName === names.dbfilename ? [id] : [];
  });
}

/** A directory that cannot be listed counts as empty. */
export function namesIn(files: World['files'], directory: string): string[] {
  try {
    return files.list(directory);
  } catch {
    return [];
  }
}
