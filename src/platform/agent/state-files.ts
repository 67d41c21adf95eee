/**
 * The small files of the agent. Each is replaced as a whole, atomically and durably.
 *
 * A file has format 2 only if an agent of format 1 would misread it, so most hosts can go back to such an agent.
 */
import * as v from 'valibot';
import { CacheError, closing, jsonOrNull, replaceFile, type Files } from '../../base';

const STATE_FILE = v.object({ format: v.picklist([1, 2]), state: v.unknown() });

/** Returns at most `bytesMax` bytes from the end of a file, and none if it does not exist. */
export function readEnd(files: Files, path: string, bytesMax = Infinity): Buffer {
  if (files.size(path) === null) return Buffer.alloc(0);
  using file = closing(files.open(path));
  const bytes = Buffer.alloc(Math.min(file.size, bytesMax));
  return bytes.subarray(0, file.read(bytes, 0, bytes.length, file.size - bytes.length));
}

export function writeState(files: Files, path: string, state: object, format: 1 | 2 = 1): void {
  replaceFile(files, path, `${JSON.stringify({ format, state }, null, 2)}\n`);
}

/** Returns null if the file does not exist. @throws CacheError FILE_FAILED */
export function readState<State>(files: Files, path: string): State | null {
  if (files.size(path) === null) return null;
  const stored = jsonOrNull(STATE_FILE, readEnd(files, path).toString());
  if (stored !== null) return stored.state as State;
  throw new CacheError('FILE_FAILED', `'${path}' is damaged, or was written by a newer version`);
}
