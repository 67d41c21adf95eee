/** Comparer: compares two JSON values, for filters and JSON.ARRINDEX. Both may come from the same reader. */
import type { Bytes } from '../../../base';
import { NONE, type JsonKind, type JsonReader, type Ref } from '../document/reader';
import { TextBuffer } from '../text/text-buffer';
import { PATTERN_STATES_MAX, PATTERN_TOO_LARGE, type Budget } from './limits';
import type { Operator } from './path';
import { Pattern } from './pattern';

const PATTERNS_KEPT = 16;

export function isNumeric(kind: JsonKind): boolean {
  return kind === 'integer' || kind === 'number';
}

/** Returns a name as `JsonReader.member` takes it. It is valid as long as the result of `text`. */
export function escapedName(values: JsonReader, name: Ref): Bytes {
  const text = values.text(name);
  return text.set(text.buffer, text.start + 1, text.end - 1);
}

export class Comparer {
  /** A reader has one view, so one of two texts must be copied. */
  private readonly copy = new TextBuffer();
  private readonly patterns = new Map<string, Pattern>();

  constructor(private readonly budget: Budget) {}

  release(): void {
    this.copy.clear();
    if (this.patterns.size > 0) this.patterns.clear();
  }

  holds(operator: Exclude<Operator, '!='>, left: JsonReader, a: Ref, right: JsonReader, b: Ref): boolean {
    this.budget.spend(1);
    switch (operator) {
      case '==':
        return this.areEqual(left, a, right, b, false);
      case '<':
        return this.order(left, a, right, b) < 0;
      case '<=':
        return this.order(left, a, right, b) <= 0;
      case '>':
        return this.order(left, a, right, b) > 0;
      case '>=':
        return this.order(left, a, right, b) >= 0;
      case '=~': {
        if (left.kind(a) !== 'string' || right.kind(b) !== 'string') return false;
        const pattern = this.pattern(this.paid(right.string(b)));
        const { buffer, start, end } = this.paid(left.string(a));
        return pattern.occursIn(buffer, start, end);
      }
    }
  }

  /**
   * The order of members does not matter. If `isStrict`, 2 differs from 2.0. Members are looked up on the left, so that
   * side should be the document, which has an index of names.
   */
  areEqual(left: JsonReader, a: Ref, right: JsonReader, b: Ref, isStrict: boolean): boolean {
    const kind = left.kind(a);
    if (kind !== right.kind(b)) return !isStrict && this.order(left, a, right, b) === 0;
    if (kind !== 'array' && kind !== 'object' && kind !== 'string') return this.order(left, a, right, b) === 0;
    const size = left.size(a);
    const otherSize = right.size(b);
    this.budget.skip(size + otherSize);
    if (kind === 'string') return size === otherSize && this.copied(left.text(a)).equals(right.text(b));
    this.budget.read(otherSize);
    if (left.length(a) !== right.length(b)) return false;
    for (let x = NONE, y = right.first(b); y !== NONE; y = right.next(y)) {
      this.budget.spend(2);
      if (kind === 'object') {
        x = left.member(a, this.copied(escapedName(right, y)));
        y = right.valueAfter(y);
      } else {
        x = x === NONE ? left.first(a) : left.next(x);
      }
      if (x === NONE || !this.areEqual(left, x, right, y, isStrict)) return false;
    }
    return true;
  }

  /** Negative, 0 or positive; NaN for values that have no order. */
  private order(left: JsonReader, a: Ref, right: JsonReader, b: Ref): number {
    const kind = left.kind(a);
    const otherKind = right.kind(b);
    if (isNumeric(kind) && isNumeric(otherKind)) {
      const x = left.number(a);
      const y = right.number(b);
      if (x !== y) return x - y;
      if (kind === 'number' || otherKind === 'number' || Number.isSafeInteger(x) || Math.abs(x) > 2 ** 64) return 0;
      return Number(BigInt(left.text(a).toLatin1()) - BigInt(right.text(b).toLatin1()));
    }
    if (kind !== otherKind) return NaN;
    if (kind === 'boolean') return Number(left.isTrue(a)) - Number(right.isTrue(b));
    if (kind !== 'string') return kind === 'null' ? 0 : NaN;
    const x = this.copied(left.string(a));
    const y = this.paid(right.string(b));
    for (let i = 0; i < x.length && i < y.length; i++) if (x.at(i) !== y.at(i)) return x.at(i) - y.at(i);
    return x.length - y.length;
  }

  private pattern(text: Bytes): Pattern {
    this.budget.check(text.length, PATTERN_STATES_MAX, PATTERN_TOO_LARGE);
    const source = text.toString();
    let pattern = this.patterns.get(source);
    if (pattern === undefined) {
      if (this.patterns.size === PATTERNS_KEPT) this.patterns.clear();
      pattern = new Pattern(source, this.budget);
      this.patterns.set(source, pattern);
    }
    return pattern;
  }

  private paid(text: Bytes): Bytes {
    this.budget.read(text.length);
    return text;
  }

  private copied(text: Bytes): Bytes {
    this.copy.clear().add(this.paid(text));
    return this.copy.view();
  }
}
