/**
 * LCS: the longest common subsequence of two strings, by the classic table that has the length of the common
 * subsequence for each pair of prefixes.
 *
 * Redis keeps the whole table, four bytes per cell, and replies an error if it would exceed proto-max-bulk-len. We
 * reply the error at the same size but keep less. One row of lengths is enough if only the length is needed. To
 * trace back through the table we also keep one bit per cell, for the one choice that the strings themselves do not
 * determine. So 512 MiB become at most 16 MiB. If there are several longest subsequences, the result is that of
 * Redis: if there is a choice, tracing back shortens the second string.
 */
import { Bytes, requireScratch } from '../../../base';
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { TYPE_STRING, type Address } from '../../../storage';
import type { string } from '../commands';

const LCS_NEEDS_STRINGS = 'ERR The specified keys must contain string values';
const LCS_LEN_AND_IDX = 'ERR If you want both the length and indexes, please just use IDX.';
const LCS_TOO_LARGE = 'ERR Insufficient memory, transient memory for LCS exceeds proto-max-bulk-len';

/** A run of bytes that both strings have as part of their longest common subsequence. */
export interface Match {
  aStart: number;
  bStart: number;
  length: number;
}

export interface Alignment {
  readonly common: Bytes;
  /** Its positions in both strings, from the end to the beginning. */
  readonly matches: readonly Match[];
}

/** Bytes per cell of Redis' table. */
const REDIS_CELL_BYTES = 4;

export const lcsHandlers = {
  LCS(call) {
    const first = call.lookup(1);
    const second = call.lookup(2);
    if (!isStringOrMissing(call, first) || !isStringOrMissing(call, second)) {
      call.reply.error(LCS_NEEDS_STRINGS);
      return;
    }
    let wantsLength = false;
    let wantsMatches = false;
    let wantsMatchLengths = false;
    let matchLengthMin = 0;
    for (let i = 3; i < call.argc; i++) {
      const word = call.arg(i);
      if (word.is('len')) wantsLength = true;
      else if (word.is('idx')) wantsMatches = true;
      else if (word.is('withmatchlen')) wantsMatchLengths = true;
      else if (word.is('minmatchlen') && i + 1 < call.argc) {
        matchLengthMin = call.clampedInteger(++i);
        if (Number.isNaN(matchLengthMin)) return;
      } else {
        call.syntaxError();
        return;
      }
    }
    if (wantsLength && wantsMatches) {
      call.reply.error(LCS_LEN_AND_IDX);
      return;
    }
    const a = valueOf(call, first);
    const b = valueOf(call, second);
    if ((a.length + 1) * (b.length + 1) * REDIS_CELL_BYTES > call.stringBytesMax) {
      call.reply.error(LCS_TOO_LARGE);
      return;
    }
    if (wantsLength) {
      call.reply.integer(commonLength(a, b, null));
      return;
    }
    const { common, matches } = align(a, b);
    if (!wantsMatches) call.reply.bulk(common);
    else
      replyMatches(
        call,
        matches.filter(({ length }) => length >= matchLengthMin),
        common.length,
        wantsMatchLengths,
      );
  },
} satisfies Partial<Handlers<typeof string, Handler>>;

function isStringOrMissing(call: Call, record: Address): boolean {
  return record === 0 || call.keyspace.records.type(record) === TYPE_STRING;
}

function valueOf(call: Call, record: Address): Bytes {
  return record === 0 ? new Bytes() : call.keyspace.records.value(record, new Bytes());
}

function replyMatches(call: Call, matches: readonly Match[], commonLength: number, withLengths: boolean): void {
  const { reply } = call;
  reply.map(2);
  reply.text('matches');
  reply.array(matches.length);
  for (const { aStart, bStart, length } of matches) {
    reply.array(withLengths ? 3 : 2);
    replyRange(call, aStart, length);
    replyRange(call, bStart, length);
    if (withLengths) reply.integer(length);
  }
  reply.text('len');
  reply.integer(commonLength);
}

function replyRange(call: Call, start: number, length: number): void {
  call.reply.array(2);
  call.reply.integer(start);
  call.reply.integer(start + length - 1);
}

/** The longest common subsequence and its positions. */
export function align(a: Bytes, b: Bytes): Alignment {
  const choices = new Choices(a.length, b.length);
  let left = commonLength(a, b, choices);
  const common = new Bytes(new Uint8Array(left));
  const matches: Match[] = [];
  let match: Match | null = null;
  for (let i = a.length, j = b.length; left > 0;) {
    if (a.at(i - 1) === b.at(j - 1)) {
      i--;
      j--;
      common.buffer[--left] = a.at(i);
      if (match === null) matches.push((match = { aStart: i, bStart: j, length: 0 }));
      match.aStart = i;
      match.bStart = j;
      match.length++;
    } else {
      match = null;
      if (choices.shortensA(i, j)) i--;
      else j--;
    }
  }
  return { common, matches };
}

/**
 * For each pair of prefixes that end in different bytes: whether tracing back continues with the shorter prefix of
 * a, and not of b.
 */
class Choices {
  readonly rowBytes: number;
  readonly bits: Uint8Array;

  constructor(aLength: number, bLength: number) {
    this.rowBytes = (bLength + 7) >>> 3;
    requireScratch(aLength * this.rowBytes);
    this.bits = new Uint8Array(aLength * this.rowBytes);
  }

  /** The choice for prefixes of i and j bytes, both ≥ 1. */
  shortensA(i: number, j: number): boolean {
    const cell = j - 1;
    return ((this.bits[(i - 1) * this.rowBytes + (cell >>> 3)] >>> (cell & 7)) & 1) === 1;
  }
}

/** The length of the longest common subsequence. Fills in `choices` if it is not null. */
export function commonLength(a: Bytes, b: Bytes, choices: Choices | null): number {
  const width = b.length;
  const { buffer, start } = b;
  /** For the current prefix of a: the length for each prefix of b. */
  const row = new Uint32Array(width + 1);
  for (let i = 0; i < a.length; i++) {
    const byte = a.at(i);
    const bitsStart = choices === null ? 0 : i * choices.rowBytes;
    let diagonal = 0;
    let left = 0;
    for (let j = 0; j < width; j++) {
      const above = row[j + 1];
      if (byte === buffer[start + j]) {
        left = diagonal + 1;
      } else if (above > left) {
        left = above;
        if (choices !== null) choices.bits[bitsStart + (j >>> 3)] |= 1 << (j & 7);
      }
      row[j + 1] = left;
      diagonal = above;
    }
  }
  return row[width];
}
