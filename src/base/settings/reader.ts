/**
 * Reads the files that users name: configuration files for `loadSettings`, and all others that are read whole.
 *
 * Such a file may be a pipe or a device, whose size is unknown, so the reading itself stops at the limit.
 *
 * The pattern of an `include` may have wildcards in every part of the path. As in a shell and in Redis, the files are
 * taken in alphabetical order, and a wildcard does not match a dot at the beginning of a name.
 */
import { closeSync, constants, existsSync, fstatSync, openSync, readSync } from 'node:fs';
import { createRequire } from 'node:module';
import { isAbsolute } from 'node:path';
import { isGlob } from '../glob';
import type { SettingsReader } from './file';
import { FILE_BYTES_MAX } from './limits';
import { decodeText } from '../text-encoding';
import { KIB, MIB } from '../units';

const STANDARD_INPUT = 0;
const PIECE_BYTES = 64 * KIB;
/** How long a named pipe may lack a writer. One that has a writer may be slow, as when that asks for a passphrase. */
const WRITER_WAIT_MS = 2000;
const POLL_MS = 1;

export const settingsFromDisk: SettingsReader = {
  readFile: (path) => decodeText(readSettingsBytes(path)),
  readStdin: () => decodeText(readSettingsBytes(STANDARD_INPUT)),
  list: filesMatching,
};

/**
 * Reads a whole file of settings, such as an ACL file or a certificate. The path 0 is standard input.
 * @param bytesMax by default 64 MiB
 * @throws the error of the system, or a RangeError if the file is larger
 */
export function readSettingsBytes(path: string | 0, bytesMax = FILE_BYTES_MAX): Uint8Array {
  if (path === STANDARD_INPUT) return readToEnd(path, bytesMax, 0);
  // Otherwise, opening a named pipe would wait for a writer without end.
  const file = openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);
  try {
    const isPipe = fstatSync(file).isFIFO();
    const bytes = readToEnd(file, bytesMax, isPipe ? WRITER_WAIT_MS : 0);
    if (isPipe && bytes.length === 0) throw new Error('it is a pipe to which nothing is written');
    return bytes;
  } finally {
    closeSync(file);
  }
}

/** @param waitMs how long to try again if the file ends before its first byte */
function readToEnd(file: number, bytesMax: number, waitMs: number): Buffer {
  const pieces: Buffer[] = [];
  const piece = Buffer.allocUnsafe(PIECE_BYTES);
  let pause: Int32Array | undefined;
  for (let length = 0, waitedMs = 0; length <= bytesMax;) {
    const count = readAvailable(file, piece);
    if (count === 0 && (length > 0 || waitedMs >= waitMs)) return Buffer.concat(pieces);
    if (count === null || count === 0) {
      pause ??= new Int32Array(new SharedArrayBuffer(4));
      Atomics.wait(pause, 0, 0, POLL_MS);
      waitedMs += POLL_MS;
    } else {
      pieces.push(Buffer.from(piece.subarray(0, count)));
      length += count;
    }
  }
  throw new RangeError(`it has more than ${bytesMax >= MIB ? `${bytesMax / MIB} MiB` : `${bytesMax / KIB} KiB`}`);
}

/** Returns the number of bytes, which is 0 at the end; or null if a pipe or a terminal has none yet. */
function readAvailable(file: number, into: Buffer): number | null {
  try {
    return readSync(file, into, 0, into.length, null);
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    // Windows reports the end of a pipe as an error.
    if (code === 'EOF') return 0;
    if (code === 'EAGAIN') return null;
    throw error;
  }
}

/** Returns the sorted paths of the files that match a pattern of glob(3). A path without wildcards matches its own file. */
function filesMatching(pattern: string): string[] {
  if (!isGlob(Buffer.from(pattern))) return existsSync(pattern) ? [pattern] : [];
  // Few configurations have a pattern, so the others start without this library.
  const { globSync } = createRequire(import.meta.url)('tinyglobby') as typeof import('tinyglobby');
  const plain = { braceExpansion: false, expandDirectories: false, extglob: false, globstar: false };
  // These characters have a meaning only for the library.
  return globSync(pattern.replace(/[()|]|^!/g, '\\$&'), { ...plain, absolute: isAbsolute(pattern) }).sort();
}
