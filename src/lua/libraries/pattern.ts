/**
 * Compiles a pattern (Lua 5.1 manual, 5.4.1) to a list of items. A pattern has no alternatives and no repeated groups,
 * so the number of each capture is known here. Lua reports a malformed pattern only if a match reaches the bad part;
 * therefore the error is an item too.
 */
import { flatCopy } from '../../base';
import { fail } from '../runtime/errors';
import { charge } from '../runtime/machine';
import { untilZero } from '../runtime/strings';

const CAPTURES_MAX = 32;
/** Compiling cannot be interrupted. */
const PATTERN_BYTES_MAX = 64 * 1024;
/** The number of patterns that are kept, and the length of the longest. */
const CACHED_MAX = 256;
const BYTES_PER_CHARACTER = 160;

/** 1 for each byte that belongs to the set. */
type ByteSet = Uint8Array;
const ANY = new Uint8Array(256).fill(1);

type ItemKind = 'greedy' | 'lazy' | 'open' | 'close' | 'same' | 'balanced' | 'frontier' | 'end' | 'error';

/** One class for all kinds, so that the matcher sees objects of one shape. */
class Item {
  set: ByteSet = ANY;
  /** How many bytes of the set a greedy item takes. */
  least = 0;
  most = 2 ** 29;
  capture = 0;
  /** The two characters of `%b`, or the message of an error. */
  text = '';

  constructor(readonly kind: ItemKind) {}
}

export interface Pattern {
  readonly items: readonly Item[];
  readonly captures: readonly ('text' | 'position' | 'unfinished')[];
}

/** The classes in the locale "C", as pairs of the first and the last character of each range. */
const CLASSES: Readonly<Record<string, string>> = {
  a: 'azAZ',
  c: '\x00\x1f\x7f\x7f',
  d: '09',
  l: 'az',
  p: '!/:@[`{~',
  s: '\t\r  ',
  u: 'AZ',
  w: '09azAZ',
  x: '09afAF',
  z: '\0\0',
};

const sets = new Map<string, ByteSet>();
const patterns = new Map<string, Pattern>();

/** @param source without the `^` of an anchor */
export function compilePattern(source: string): Pattern {
  const known = patterns.get(source);
  if (known !== undefined) return known;
  if (source.length > PATTERN_BYTES_MAX) fail('pattern too complex');
  charge(source.length * BYTES_PER_CHARACTER);
  // A part of a string keeps the whole string in memory, so the cache gets a copy.
  const copy = flatCopy(source);
  const pattern = new PatternReader(untilZero(copy));
  if (patterns.size === CACHED_MAX) patterns.clear();
  if (copy.length <= CACHED_MAX) patterns.set(copy, pattern);
  return pattern;
}

class PatternReader implements Pattern {
  readonly items: Item[] = [];
  readonly captures: Pattern['captures'][number][] = [];
  private at = 0;

  constructor(private readonly source: string) {
    while (this.at < source.length) this.readItem();
  }

  private add(kind: ItemKind, fields: Partial<Item> = {}): void {
    this.items.push(Object.assign(new Item(kind), fields));
  }

  private refuse(text: string): void {
    this.add('error', { text });
    this.at = this.source.length;
  }

  private accept(text: string): boolean {
    if (!this.source.startsWith(text, this.at)) return false;
    this.at += text.length;
    return true;
  }

  private readItem(): void {
    const { captures, source } = this;
    if (this.accept('(')) {
      if (captures.length === CAPTURES_MAX) return this.refuse('too many captures');
      this.add('open', { capture: captures.push(this.accept(')') ? 'position' : 'unfinished') - 1 });
    } else if (this.accept(')')) {
      const capture = captures.lastIndexOf('unfinished');
      if (capture < 0) return this.refuse('invalid pattern capture');
      captures[capture] = 'text';
      this.add('close', { capture });
    } else if (this.accept('%b')) {
      if (this.at + 2 > source.length) return this.refuse('unbalanced pattern');
      this.add('balanced', { text: source.slice(this.at, (this.at += 2)) });
    } else if (this.accept('%f')) {
      const set = source[this.at] === '[' ? this.readSet() : this.refuse("missing '[' after '%f' in pattern");
      if (set !== undefined) this.add('frontier', { set });
    } else if (/%\d/.test(source.slice(this.at, this.at + 2))) {
      const capture = Number(source[(this.at += 2) - 1]) - 1;
      if ((captures[capture] ?? 'unfinished') === 'unfinished') return this.refuse('invalid capture index');
      this.add('same', { capture });
    } else if (this.at === source.length - 1 && this.accept('$')) {
      this.add('end');
    } else {
      this.readRepetition();
    }
  }

  private readRepetition(): void {
    const set = this.readSet();
    if (set === undefined) return;
    if (this.accept('-')) this.add('lazy', { set });
    else if (this.accept('*')) this.add('greedy', { set });
    else if (this.accept('+')) this.add('greedy', { set, least: 1 });
    else this.add('greedy', { set, least: this.accept('?') ? 0 : 1, most: 1 });
  }

  private readSet(): ByteSet | void {
    const { source } = this;
    if (this.accept('.')) return ANY;
    if (this.accept('[')) return this.readBrackets();
    if (!this.accept('%')) return setOf(source[this.at++], false);
    return this.at < source.length ? setOf(source[this.at++], true) : this.refuse("malformed pattern (ends with '%')");
  }

  private readBrackets(): ByteSet | void {
    const { source } = this;
    const isNegated = this.accept('^');
    let end = this.at;
    do {
      if (end >= source.length) return this.refuse("malformed pattern (missing ']')");
      end += source[end] === '%' ? 2 : 1;
    } while (source[end] !== ']');
    const set = new Uint8Array(256);
    for (let at = this.at; at < end; at++) {
      const first = source.charCodeAt(at);
      if (source[at] === '%') setOf(source[++at], true).forEach((isMember, code) => (set[code] |= isMember));
      else if (source[at + 1] === '-' && at + 2 < end) set.fill(1, first, source.charCodeAt((at += 2)) + 1);
      else set[first] = 1;
    }
    this.at = end + 1;
    return isNegated ? complementOf(set) : set;
  }
}

/** The set of a character, or of the class that it names after a `%`. */
function setOf(character: string, isEscaped: boolean): ByteSet {
  const lower = character.toLowerCase();
  const isClass = isEscaped && lower in CLASSES;
  const name = isClass ? `%${character}` : character;
  if (!sets.has(name)) {
    const ranges = isClass ? CLASSES[lower] : character + character;
    const set = new Uint8Array(256);
    for (let i = 0; i < ranges.length; i += 2) set.fill(1, ranges.charCodeAt(i), ranges.charCodeAt(i + 1) + 1);
    sets.set(name, isClass && character !== lower ? complementOf(set) : set);
  }
  return sets.get(name)!;
}

function complementOf(set: ByteSet): ByteSet {
  return set.map((isMember) => 1 - isMember);
}
