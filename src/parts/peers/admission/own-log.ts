/**
 * The Raft log of a member, together with the number under which it may be used.
 *
 * The directory belongs to the number in the settings. The file `number` in it overrides that number:
 *
 *     waiting                  the server has no number, and its log is empty
 *     <number> <incarnation>   the cluster knows this disk under that number
 *     discard                  the log is void; it is erased before it is opened, and the server then waits
 *
 * Each change is one atomic replacement of that file, so the process may die at any time.
 */
import { join } from 'node:path';
import { CacheError, readWhole, replaceFile, type Files, type World } from '../../../base';
import { DiskLog, eraseLog, type LogStorage, type NodeId } from '../../../raft';
import { isEmptyLog } from './bootstrap-log';
import type { Applicant } from './peer-status';

export interface OwnLog {
  readonly storage: LogStorage;
  readonly incarnation: string;
  /** `configured`: the number in the settings. */
  readonly number: NodeId | 'waiting' | 'configured';
}

type NumberText = 'waiting' | 'discard' | `${number} ${string}`;

const NUMBER_FILE = 'number';

/** @throws CacheError BAD_LOG, FILE_FAILED */
export function openOwnLog({ files, random }: World, directory: string, me: Applicant): OwnLog {
  if (readNumber(files, directory) === 'discard') discard(files, directory);
  const log = new DiskLog(files, directory, { id: me.id, random });
  const saved = log.load();
  const { incarnation } = log;
  const storage = {
    load: () => saved,
    append: log.append.bind(log),
    saveSnapshot: log.saveSnapshot.bind(log),
    close: () => log.close(),
  };
  try {
    if (me.needsAllFounders && isEmptyLog(saved) && readNumber(files, directory) === null)
      writeNumber(files, directory, 'waiting');
    const text = readNumber(files, directory);
    if (text === null) return { storage, incarnation, number: 'configured' };
    if (text === 'waiting' && isEmptyLog(saved)) return { storage, incarnation, number: text };
    const [, number, owner] = /^([1-9]\d{0,9}) (\w+)$/.exec(text) ?? [];
    if (owner === incarnation) return { storage, incarnation, number: Number(number) };
    const path = join(directory, NUMBER_FILE);
    throw new CacheError('BAD_LOG', `'${path}' is damaged, or does not belong to the log beside it`);
  } catch (error) {
    log.close();
    throw error;
  }
}

/** Takes effect when the log is opened next. @throws CacheError FILE_FAILED */
export function writeNumber(files: Files, directory: string, text: NumberText): void {
  replaceFile(files, join(directory, NUMBER_FILE), `${text}\n`);
}

function readNumber(files: Files, directory: string): string | null {
  const path = join(directory, NUMBER_FILE);
  return files.size(path) === null ? null : readWhole(files, path).toString().trim();
}

function discard(files: Files, directory: string): void {
  const release = files.lock(directory);
  try {
    // The process that wrote `discard` may have died before the name was durable.
    files.syncDirectory(directory);
    eraseLog(files, directory);
    writeNumber(files, directory, 'waiting');
  } finally {
    release();
  }
}
