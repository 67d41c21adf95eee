/**
 * LZF: the fast compression of strings in DUMP payloads and RDB files. (Format: M. Lehmann, LibLZF.)
 *
 *   000lllll, data                 the next l + 1 bytes unchanged ("run")
 *   lllooooo oooooooo              a copy of l + 2 bytes, l from 1 to 6, that begin o + 1 bytes before ("match")
 *   111ooooo llllllll oooooooo     the same for l + 9 bytes
 *
 * The output of every compressor can be decompressed, but equal values should have equal DUMPs here and in
 * Redis. So the compressor makes the same decisions as LibLZF 3.6 with the settings of Redis (HLOG 16,
 * VERY_FAST):
 *
 * - It keeps the last position of each three bytes in a table of 2^16 positions.
 * - It never begins a match at the very first byte.
 * - Within a match it records only the last two positions.
 * - It gives up if the output might not fit.
 *
 * A test compares the output with that of a real redis-server. Strings of up to 64 KiB are handled by
 * the same algorithms in WebAssembly: lzf-kernel.ts.
 */

const TABLE_BITS = 16;
export const RUN_MAX = 32;
export const MATCH_MAX = 264;
export const DISTANCE_MAX = 8192;

/**
 * For each hash of three bytes, the position where they last occurred, plus `origin`. `origin` grows with
 * each call by the length of the source. So entries of earlier calls are recognized by their small values,
 * and the table need not be cleared.
 */
const positions = new Int32Array(1 << TABLE_BITS);
const TABLE_MASK = positions.length - 1;
const ORIGIN_FIRST = 1;
const ORIGIN_LIMIT = 0x7fff_ffff;
let origin = ORIGIN_FIRST;

/**
 * Compresses `source[start, end)` into `target` from `at` on, with at most `limit` bytes of output. The
 * output is the same as that of Redis. Returns the number of bytes written, or 0 if the limit is too small;
 * the target may have been changed then.
 */
export function compress(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
  limit: number,
): number {
  if (start === end || limit === 0) return 0;
  if (origin + (end - start) > ORIGIN_LIMIT) {
    positions.fill(0);
    origin = ORIGIN_FIRST;
  }
  /** Added to positions before they are stored in the table. */
  const shift = origin - start;
  origin += end - start;
  const targetEnd = at + limit;
  /** No match can begin from here on, because a match has at least three bytes. */
  const matchEnd = end - 2;
  let read = start;
  /** Length of the current run. Its data ends at `write`, and its head is directly before its data. */
  let run = 0;
  let write = at + 1;
  while (read < matchEnd) {
    const hash = hashAt(source, read) & TABLE_MASK;
    const known = positions[hash] - shift;
    positions[hash] = read + shift;
    const length = known > start ? matchLength(source, known, read, end) : 0;
    if (length === 0) {
      if (write >= targetEnd) return 0;
      target[write++] = source[read++];
      if (++run === RUN_MAX) {
        target[write - run - 1] = run - 1;
        run = 0;
        write++;
      }
      continue;
    }
    const head = run === 0 ? write - 1 : write;
    if (head + 4 >= targetEnd) return 0;
    if (run > 0) target[write - run - 1] = run - 1;
    write = writeMatch(target, head, length, read - known - 1) + 1;
    run = 0;
    read += length;
    if (read >= matchEnd) break;
    positions[hashAt(source, read - 2) & TABLE_MASK] = read - 2 + shift;
    positions[hashAt(source, read - 1) & TABLE_MASK] = read - 1 + shift;
  }
  if (write + 3 > targetEnd) return 0;
  while (read < end) {
    target[write++] = source[read++];
    if (++run === RUN_MAX) {
      target[write - run - 1] = run - 1;
      run = 0;
      write++;
    }
  }
  if (run === 0) return write - 1 - at;
  target[write - run - 1] = run - 1;
  return write - at;
}

/**
 * Number of equal bytes from `known` and from `at` on, limited to the length of a match; 0 if fewer than
 * three are equal.
 */
function matchLength(source: Uint8Array, known: number, at: number, end: number): number {
  if (at - known > DISTANCE_MAX) return 0;
  if (source[known] !== source[at] || source[known + 1] !== source[at + 1] || source[known + 2] !== source[at + 2])
    return 0;
  // LibLZF never compares the last two bytes, except within its first 16 comparisons, which do not check the
  // end.
  const room = Math.min(end - at - 2, MATCH_MAX);
  const most = room > 16 ? Math.max(room, 19) : room;
  let length = 3;
  while (length < most && source[known + length] === source[at + length]) length++;
  return length;
}

/** Writes a match. Returns the position after it. */
function writeMatch(target: Uint8Array, at: number, length: number, offset: number): number {
  if (length < 9) {
    target[at++] = ((length - 2) << 5) | (offset >>> 8);
  } else {
    target[at++] = 0xe0 | (offset >>> 8);
    target[at++] = length - 9;
  }
  target[at++] = offset;
  return at;
}

function hashAt(source: Uint8Array, at: number): number {
  const three = (source[at] << 16) | (source[at + 1] << 8) | source[at + 2];
  return (three >>> 8) - three * 5;
}

/**
 * Decompresses `source[start, end)` into `target[at, targetEnd)`, which must be filled completely. Returns
 * false if the source is corrupt; the content of the target is then undefined. Never reads or writes outside
 * of these ranges.
 */
export function decompress(
  source: Uint8Array,
  start: number,
  end: number,
  target: Uint8Array,
  at: number,
  targetEnd: number,
): boolean {
  const targetStart = at;
  let read = start;
  while (read < end) {
    const head = source[read++];
    if (head < RUN_MAX) {
      const length = head + 1;
      if (read + length > end || at + length > targetEnd) return false;
      for (let i = 0; i < length; i++) target[at++] = source[read++];
      continue;
    }
    let length = (head >>> 5) + 2;
    if (length === 9) {
      if (read >= end) return false;
      length += source[read++];
    }
    if (read >= end) return false;
    let from = at - (((head & 0x1f) << 8) | source[read++]) - 1;
    if (from < targetStart || at + length > targetEnd) return false;
    // Copied byte by byte, because a match may overlap its own output.
    for (let i = 0; i < length; i++) target[at++] = target[from++];
  }
  return at === targetEnd;
}
