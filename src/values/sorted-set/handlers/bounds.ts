/**
 * Bounds of ranges in sorted sets: ranks, scores or names. All are converted to ranks: that of the first member
 * within the range, and that of the first member after it. If the second is not greater than the first, the range
 * is empty.
 *
 * A score is excluded by a "(" before it. It is parsed like C's strtod, so leading blanks and an empty text are
 * valid. A name has the prefix "[", or "(" if it is excluded; "-" is before all names and "+" after all names.
 */
import { Bytes, MINUS, PLUS, readDouble } from '../../../base';
import type { Call } from '../../../parts/call';
import type { SortedSet } from '../sorted-set';

const BAD_SCORE_RANGE = 'ERR min or max is not a float';
const BAD_NAME_RANGE = 'ERR min or max not valid string range item';

/** A range as given by a client. The object is made once and reused. */
export interface Bounds {
  /** Parses the bounds from two arguments; false after the error reply. */
  parse(call: Call, minAt: number, maxAt: number): boolean;
  /** The rank of the first member within the range. */
  firstRank(set: SortedSet): number;
  /** The rank of the first member after the range. */
  endRank(set: SortedSet): number;
}

const OPEN = 40;
const BRACKET = 91;

class ScoreBound {
  score = 0;
  isExcluded = false;

  parse({ buffer, start, end }: Bytes): boolean {
    this.isExcluded = start < end && buffer[start] === OPEN;
    if (this.isExcluded) start++;
    const from = start;
    while (start < end && isBlank(buffer[start])) start++;
    this.score = readDouble(buffer, start, end);
    if (Number.isNaN(this.score)) this.score = readToNul(buffer, from, start, end);
    return !Number.isNaN(this.score);
  }
}

/**
 * Parses the number before the first NUL, which ends a C string. If nothing precedes the NUL, not even blanks
 * (which begin at `from`), the result is 0.
 */
function readToNul(buffer: Uint8Array, from: number, start: number, end: number): number {
  let nul = start;
  while (nul < end && buffer[nul] !== 0) nul++;
  if (nul === start) return start === from ? 0 : NaN;
  return nul < end ? readDouble(buffer, start, nul) : NaN;
}

class ScoreBounds implements Bounds {
  private readonly min = new ScoreBound();
  private readonly max = new ScoreBound();

  parse(call: Call, minAt: number, maxAt: number): boolean {
    if (this.min.parse(call.arg(minAt)) && this.max.parse(call.arg(maxAt))) return true;
    return call.fail(BAD_SCORE_RANGE);
  }

  firstRank(set: SortedSet): number {
    return set.countBelow(this.min.score, this.min.isExcluded);
  }

  endRank(set: SortedSet): number {
    return set.countBelow(this.max.score, !this.max.isExcluded);
  }
}

class NameBound {
  /** Before all names, at `name`, or after all names. */
  place: -1 | 0 | 1 = 0;
  isExcluded = false;
  readonly name = new Bytes();

  parse({ buffer, start, end }: Bytes): boolean {
    const first = start < end ? buffer[start] : 0;
    if (first === PLUS || first === MINUS) {
      this.place = first === PLUS ? 1 : -1;
      return end === start + 1 || buffer[start + 1] === 0;
    }
    this.place = 0;
    this.isExcluded = first === OPEN;
    this.name.set(buffer, start + 1, end);
    return first === OPEN || first === BRACKET;
  }

  /** The number of members before the bound; with `isAfter`, including a member with this name. */
  rank(set: SortedSet, isAfter: boolean): number {
    if (this.place === 0) return set.countBelowName(this.name, isAfter);
    return this.place < 0 ? 0 : set.length;
  }
}

class NameBounds implements Bounds {
  private readonly min = new NameBound();
  private readonly max = new NameBound();

  parse(call: Call, minAt: number, maxAt: number): boolean {
    if (this.min.parse(call.arg(minAt)) && this.max.parse(call.arg(maxAt))) return true;
    return call.fail(BAD_NAME_RANGE);
  }

  firstRank(set: SortedSet): number {
    return this.min.rank(set, this.min.isExcluded);
  }

  endRank(set: SortedSet): number {
    return this.max.rank(set, !this.max.isExcluded);
  }
}

/** Ranks; negative ones count from the last member. */
class RankBounds implements Bounds {
  private start = 0;
  private stop = 0;

  parse(call: Call, minAt: number, maxAt: number): boolean {
    this.start = call.clampedInteger(minAt);
    if (Number.isNaN(this.start)) return false;
    this.stop = call.clampedInteger(maxAt);
    return !Number.isNaN(this.stop);
  }

  firstRank({ length }: SortedSet): number {
    return Math.max(this.start < 0 ? this.start + length : this.start, 0);
  }

  endRank({ length }: SortedSet): number {
    return Math.min((this.stop < 0 ? this.stop + length : this.stop) + 1, length);
  }
}

export const scoreBounds = new ScoreBounds();
export const nameBounds = new NameBounds();
export const rankBounds = new RankBounds();

/** Whether C's isspace accepts the byte. */
function isBlank(byte: number): boolean {
  return byte === 32 || (byte >= 9 && byte <= 13);
}
