/**
 * Parses the arguments that SCAN, HSCAN, SSCAN and ZSCAN have in common.
 */
import { globMatch, parseInt64, parseInteger, Bytes } from '../../base';
import { fixedTagEnd } from '../../slots';
import { NOT_AN_INTEGER, SYNTAX_ERROR } from '../../commands';
import type { Call } from './call';

const NOVALUES_NEEDS_HSCAN = 'ERR NOVALUES option can only be used in HSCAN';
const NOSCORES_NEEDS_ZSCAN = 'ERR NOSCORES option can only be used in ZSCAN';
const INVALID_CURSOR = 'ERR invalid cursor';

/** The default of COUNT: elements per call. */
const SCAN_COUNT_DEFAULT = 10;

/** A glob pattern, or none, which matches everything. */
export class NamePattern {
  private pattern: Bytes | null = null;

  /**
   * A star alone is treated as no pattern, because it must also match the empty name, which the glob matcher does
   * not accept.
   */
  set(pattern: Bytes): void {
    this.pattern = pattern.is('*') ? null : pattern;
  }

  get matchesAll(): boolean {
    return this.pattern === null;
  }

  /** The beginning of the pattern up to the end of a hash tag that all matching names have; else null. */
  get tagged(): Bytes | null {
    const { pattern } = this;
    const end = pattern === null ? -1 : fixedTagEnd(pattern.buffer, pattern.start, pattern.end);
    return end < 0 ? null : new Bytes(pattern!.buffer, pattern!.start, end);
  }

  matches({ buffer, start, end }: Bytes): boolean {
    const { pattern } = this;
    return pattern === null || globMatch(pattern.buffer, pattern.start, pattern.end, buffer, start, end, false);
  }
}

/** The options after the cursor. */
export class ScanOptions {
  count = SCAN_COUNT_DEFAULT;
  readonly pattern = new NamePattern();
  /** Position of the argument with the type; 0 if there is none. */
  typeAt = 0;
  /** Whether HSCAN or ZSCAN returns only names. */
  hasNoValues = false;

  /** Reads the arguments from `first` on; false after the error reply. */
  parse(call: Call, first: number): boolean {
    const command = call.spec.name;
    for (let i = first; i < call.argc; i += 2) {
      const isOfHash = call.is(i, 'novalues');
      if (isOfHash || call.is(i, 'noscores')) {
        if (command !== (isOfHash ? 'HSCAN' : 'ZSCAN'))
          return call.fail(isOfHash ? NOVALUES_NEEDS_HSCAN : NOSCORES_NEEDS_ZSCAN);
        this.hasNoValues = true;
        i--;
        continue;
      }
      if (i + 1 < call.argc && call.is(i, 'count')) {
        this.count = parseCount(call, i + 1);
        if (Number.isNaN(this.count)) return false;
        if (this.count >= 1) continue;
      } else if (i + 1 < call.argc && call.is(i, 'match')) {
        this.pattern.set(call.arg(i + 1));
        continue;
      } else if (i + 1 < call.argc && command === 'SCAN' && call.is(i, 'type')) {
        this.typeAt = i + 1;
        continue;
      }
      return call.fail(SYNTAX_ERROR);
    }
    return true;
  }
}

const UINT64_MAX = 2n ** 64n - 1n;

/**
 * The cursor in argument i, parsed like C's strtoul: an empty text is 0, a sign is allowed, and a negative number
 * counts back from 2^64. NaN after the error reply.
 */
export function parseCursor(call: Call, i: number): number {
  const cursor = parseInteger(call.arg(i));
  if (cursor >= 0) return cursor;
  const digits = /^([+-]?)0*([1-9][0-9]{0,19}|0)$|^$/.exec(call.arg(i).toLatin1());
  const value = BigInt(digits?.[2] ?? 0);
  if (digits === null || value > UINT64_MAX) return call.failWith(NaN, INVALID_CURSOR);
  return Number(digits[1] === '-' ? BigInt.asUintN(64, -value) : value);
}

/** Parses COUNT, which is an int64; values beyond 2^53 are rounded. */
function parseCount(call: Call, i: number): number {
  const count = parseInteger(call.arg(i));
  if (!Number.isNaN(count)) return count;
  const exact = parseInt64(call.arg(i));
  if (exact !== null) return Number(exact);
  return call.failWith(NaN, NOT_AN_INTEGER);
}
