/**
 * PathParser: reads a path in the dialect of Redis 8.8, in one pass and without going back.
 *
 * `$` alone or before `.` or `[` begins a JSONPath. Any other text is a legacy path, which means the same as with `$` or
 * `$.` in front. Blanks may stand between tokens. An error has Redis' words, and counts positions as if that prefix were
 * there.
 */
import { DOLLAR, EMPTY_BUFFER, isDigit, STAR, type Bytes } from '../../../base';
import { afterCharacter, writeCodePoint } from '../text/strings';
import { BACKSLASH, CLOSE_ARRAY, COLON, COMMA, MINUS, OPEN_ARRAY, POINT, QUOTE, SPACE, ZERO } from '../text/syntax';
import { NESTING_MAX, PATH_BYTES_MAX, PATH_TOO_DEEP, PATH_TOO_LONG, type Budget } from './limits';
import { OPERATORS, type Condition, type Operand, type Path, type Step } from './path';

const APOSTROPHE = 0x27;
const END = -1;
/** No array is so long, so larger indexes are cut to this small integer. */
const INDEX_MAX = 2 ** 30 - 1;
const IS_IN_NAME = new Uint8Array(256).map((_, byte) => Number(/[\w#$%+/:^`~-]/.test(String.fromCharCode(byte))));

const EXPECTED = {
  end: "EOI, '..'",
  name: "<string>, '*'",
  selector: "'<string>[,<string>,...]', '<number>', ['start:end:steps'], '*'",
  index: "'<number>'",
  slice: "['start:end:steps']",
  indexOrSlice: "'<number>', ['start:end:steps']",
  stride: 'pos_number',
  condition: 'single_filter',
  operand: 'decimal, from_current, from_root, boolean_true, boolean_false, null',
  operator: 'ge, gt, le, lt, eq, ne, re, and, or',
  junction: 'and, or',
};

export function isLegacyPath({ buffer, start, end }: Bytes): boolean {
  if (start === end || buffer[start] !== DOLLAR) return true;
  return end > start + 1 && buffer[start + 1] !== POINT && buffer[start + 1] !== OPEN_ARRAY;
}

export class PathParser {
  private buffer = EMPTY_BUFFER;
  private at = 0;
  private end = 0;
  /** Where the `$` is, or would be. */
  private origin = 0;
  private level = 0;
  /** What could have continued the condition that was read last. */
  private continuations = '';

  constructor(
    private readonly path: Path,
    private readonly budget: Budget,
  ) {}

  parse(text: Bytes): void {
    const { path } = this;
    const { buffer, start, end } = text;
    path.reset(isLegacyPath(text));
    if (end === start + 1 && (buffer[start] === DOLLAR || buffer[start] === POINT)) return;
    this.budget.check(end - start, PATH_BYTES_MAX, PATH_TOO_LONG);
    this.buffer = buffer;
    this.at = path.isLegacy ? start : start + 1;
    this.end = end;
    this.level = 0;
    const lacksPoint = path.isLegacy && this.byte() !== POINT;
    this.origin = this.at - (lacksPoint ? 2 : 1);
    path.first = this.chain(lacksPoint ? this.afterPoint() : this.step());
    if (this.peek() !== END) this.fail(EXPECTED.end);
    this.buffer = EMPTY_BUFFER;
  }

  /** Reads the steps that follow `first`. */
  private chain(first: Step | null): Step | null {
    for (let step = first; step !== null; step = step.next) {
      step.next = step.kind === 'descent' ? this.afterPoint() : this.step();
      this.path.last = step;
    }
    return first;
  }

  private step(): Step | null {
    if (this.take(OPEN_ARRAY)) return this.bracketed();
    if (!this.take(POINT)) return null;
    if (this.byte() !== POINT) return this.afterPoint();
    this.at++;
    return this.path.newStep('descent');
  }

  private afterPoint(): Step | null {
    return this.take(OPEN_ARRAY) ? this.bracketed() : (this.bare() ?? this.fail(EXPECTED.name));
  }

  /** Reads a star, or a name without quotes. */
  private bare(): Step | null {
    const { buffer, end, path } = this;
    if (this.take(STAR)) return path.newStep('all');
    const start = this.at;
    let at = start;
    while (at < end && IS_IN_NAME[buffer[at]] === 1) at++;
    if (at === start) return null;
    this.at = at;
    path.texts.bytes(buffer, start, at);
    return path.newStep('name', path.texts.length - (at - start), path.texts.length);
  }

  private bracketed(): Step | null {
    const byte = this.peek();
    const { at, path } = this;
    if (byte === QUOTE || byte === APOSTROPHE) return this.names();
    if (byte === COLON) return this.slice(0);
    if (this.isAtInteger()) {
      const index = this.integer();
      return this.peek() === COLON ? this.slice(index) : this.indexes(index, at);
    }
    if (this.take(STAR)) return this.closed(path.newStep('all'), EXPECTED.selector, at);
    if (!this.takeWord('?')) return this.fail(EXPECTED.selector);
    const step = path.newStep('filter');
    step.condition = this.condition();
    return this.closed(step, this.continuations, this.at);
  }

  private closed(step: Step, expected: string, at: number): Step | null {
    return this.take(CLOSE_ARRAY) ? step : this.fail(expected, at);
  }

  private names(): Step | null {
    const { at } = this;
    const first = this.quotedName();
    if (first === null) return this.fail(EXPECTED.selector, at);
    for (let step = first; this.take(COMMA); step = step.alternative) {
      this.path.isSimple = false;
      step.alternative = this.quotedName();
      if (step.alternative === null) return this.fail(EXPECTED.indexOrSlice, at);
    }
    return this.closed(first, EXPECTED.indexOrSlice, at);
  }

  private quotedName(): Step | null {
    const start = this.path.texts.length;
    return this.quoted() ? this.path.newStep('name', start, this.path.texts.length) : null;
  }

  /** Copies the contents of a string to the texts. A backslash escapes only itself and the quote. */
  private quoted(): boolean {
    const { buffer, end } = this;
    const { texts } = this.path;
    const quote = this.peek();
    if (quote !== QUOTE && quote !== APOSTROPHE) return false;
    let at = this.at + 1;
    while (at < end && buffer[at] !== quote) {
      if (buffer[at] === BACKSLASH) {
        at++;
        if (at === end || (buffer[at] !== quote && buffer[at] !== BACKSLASH)) return false;
      }
      const after = buffer[at] < 0x80 ? at + 1 : afterCharacter(buffer, at, end);
      if (after < 0) return false;
      if (buffer[at] < 0x80) writeCodePoint(buffer[at], texts);
      else texts.bytes(buffer, at, after);
      at = after;
    }
    this.at = at + 1;
    return at < end;
  }

  private indexes(index: number, at: number): Step | null {
    const first = this.path.newStep('index', index);
    for (let step = first; this.take(COMMA); step = step.alternative) {
      if (!this.isAtInteger()) return this.fail(EXPECTED.index);
      this.path.isSimple = false;
      step.alternative = this.path.newStep('index', this.integer());
    }
    return this.closed(first, EXPECTED.slice, at);
  }

  private slice(start: number): Step | null {
    this.take(COLON);
    const step = this.path.newStep('slice', start, this.isAtInteger() ? this.integer() : INDEX_MAX);
    const hasStride = this.take(COLON);
    step.stride = hasStride && isDigit(this.peek()) && this.byte() !== ZERO ? this.integer() : 1;
    return this.closed(step, hasStride ? EXPECTED.stride : EXPECTED.index, this.at);
  }

  private isAtInteger(): boolean {
    return isDigit(this.byte(this.peek() === MINUS ? 1 : 0));
  }

  /** A leading zero is a whole integer. */
  private integer(): number {
    const isNegative = this.take(MINUS);
    let value = 0;
    do value = Math.min(10 * value + this.buffer[this.at++] - ZERO, INDEX_MAX);
    while (value > 0 && isDigit(this.byte()));
    return isNegative ? 0 - value : value;
  }

  private condition(): Condition {
    this.level++;
    this.budget.check(this.level, NESTING_MAX, PATH_TOO_DEEP);
    const condition = this.junction('||');
    this.level--;
    return condition;
  }

  private junction(kind: '&&' | '||'): Condition {
    const parts: Condition[] = [];
    do parts.push(kind === '||' ? this.junction('&&') : this.test());
    while (this.takeWord(kind));
    return parts.length === 1 ? parts[0] : { kind, parts };
  }

  private test(): Condition {
    if (this.takeWord('(')) {
      const inner = this.condition();
      if (!this.takeWord(')')) this.fail(this.continuations);
      this.continuations = EXPECTED.junction;
      return inner;
    }
    const left = this.operand(EXPECTED.condition);
    const operator = OPERATORS.find((word) => this.takeWord(word));
    const right = operator === undefined ? left : this.operand(EXPECTED.operand);
    this.continuations = operator === undefined ? EXPECTED.operator : EXPECTED.junction;
    if (right.kind !== 'literal') this.continuations += right.first === null ? ', root' : ", '..'";
    return operator === undefined ? { kind: 'exists', operand: left } : { kind: 'comparison', operator, left, right };
  }

  private operand(expected: string): Operand {
    const kind = this.takeWord('@') ? 'current' : this.take(DOLLAR) ? 'root' : 'literal';
    if (kind !== 'literal') return { kind, first: this.chain(this.bare() ?? this.step()) };
    const { at } = this;
    const { texts } = this.path;
    const start = texts.length;
    if (this.takeNumber() || this.takeWord('true') || this.takeWord('false') || this.takeWord('null')) {
      texts.bytes(this.buffer, at, this.at);
    } else {
      texts.byte(QUOTE);
      if (!this.quoted()) this.fail(expected, at);
      texts.byte(QUOTE);
    }
    return { kind, start, end: texts.length };
  }

  private takeNumber(): boolean {
    if (!this.isAtInteger()) return false;
    this.integer();
    if (this.byte() !== POINT || !isDigit(this.byte(1))) return true;
    do this.at++;
    while (isDigit(this.byte()));
    return true;
  }

  private byte(ahead = 0): number {
    return this.at + ahead < this.end ? this.buffer[this.at + ahead] : END;
  }

  /** Skips blanks, and returns the next byte. */
  private peek(): number {
    while (this.byte() === SPACE) this.at++;
    return this.byte();
  }

  private take(byte: number): boolean {
    if (this.peek() !== byte) return false;
    this.at++;
    return true;
  }

  private takeWord(word: string): boolean {
    this.peek();
    for (let i = 0; i < word.length; i++) if (this.byte(i) !== word.charCodeAt(i)) return false;
    this.at += word.length;
    return true;
  }

  /** Keeps the first error, and goes to the end of the text, where all loops stop. */
  private fail(expected: string, at = this.at): null {
    const place = `at position ${at - this.origin}`;
    this.path.error ??= `Error occurred ${place}, Error ${place}: expected one of the following: ${expected}`;
    this.at = this.end;
    return null;
  }
}
