/**
 * Parses the regular expressions of `=~`. The syntax is that of Rust, as in Redis: it has no backreferences and no
 * lookaround, and \w, \d, \s and \b know Unicode. RegExp serves only as the table of Unicode properties, for one character
 * at a time.
 */
import { NESTING_MAX, PATH_TOO_DEEP, type Budget } from './limits';

type CharacterSet = (code: number) => boolean;
type Position = (before: number, after: number) => boolean;

export type Term =
  | { readonly kind: 'character'; readonly has: CharacterSet }
  | { readonly kind: 'position'; readonly holds: Position }
  | { readonly kind: 'sequence' | 'choice'; readonly terms: readonly Term[] }
  | { readonly kind: 'repetition'; readonly term: Term; readonly min: number; readonly max: number };

/** Stands for the character before the first and after the last. */
export const EDGE = -1;
const LINE_FEED = 10;
/** What it costs to look a Unicode property up, and to find out that a pattern is malformed. */
const PROPERTY_STEPS = 10_000;
const FAILURE_STEPS = 500;

/** The set of a character class, which is compiled at its first use. */
function table(members: string): CharacterSet {
  let compiled: RegExp | null = null;
  return (code) => code !== EDGE && (compiled ??= new RegExp(`[${members}]`, 'u')).test(String.fromCodePoint(code));
}

const isWord = table('\\p{Alphabetic}\\p{M}\\p{Nd}\\p{Pc}\\p{Join_Control}');
const SHORTHANDS: Partial<Record<string, CharacterSet>> = {
  w: isWord,
  d: table('\\p{Nd}'),
  s: table('\\p{White_Space}'),
};
const CONTROLS: Partial<Record<string, number>> = { a: 7, t: 9, n: 10, v: 11, f: 12, r: 13 };
const POSITIONS: Record<string, Position> = {
  A: (before) => before === EDGE,
  z: (_, after) => after === EDGE,
  b: (before, after) => isWord(before) !== isWord(after),
  B: (before, after) => isWord(before) === isWord(after),
  '<': (before, after) => !isWord(before) && isWord(after),
  '>': (before, after) => isWord(before) && !isWord(after),
  '^': (before) => before === EDGE || before === LINE_FEED,
  $: (_, after) => after === EDGE || after === LINE_FEED,
};
const POSIX_CLASSES = new Map(
  Object.entries({
    alnum: '0-9A-Za-z',
    alpha: 'A-Za-z',
    ascii: '\0-\x7f',
    blank: '\t ',
    cntrl: '\0-\x1f\x7f',
    digit: '0-9',
    graph: '!-~',
    lower: 'a-z',
    print: ' -~',
    punct: '!-/:-@[-`{-~',
    space: '\t-\r ',
    upper: 'A-Z',
    word: '\\w',
    xdigit: '0-9A-Fa-f',
  }).map(([name, members]) => [name, table(members)]),
);

/** Null if the pattern is malformed. */
export function parsePattern(source: string, budget: Budget): Term | null {
  try {
    return new PatternParser(source, budget).whole();
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
    budget.spend(FAILURE_STEPS);
    return null;
  }
}

class PatternParser {
  private at = 0;
  /** The letters of the flags that are on. */
  private flags = '';

  constructor(
    private readonly source: string,
    private readonly budget: Budget,
  ) {}

  whole(): Term {
    const term = this.choice(0);
    return this.at === this.source.length ? term : malformed();
  }

  private choice(level: number): Term {
    this.budget.check(level, NESTING_MAX, PATH_TOO_DEEP);
    const terms = [this.sequence(level)];
    while (this.take(/\|/y)) terms.push(this.sequence(level));
    return { kind: 'choice', terms };
  }

  private sequence(level: number): Term {
    const terms: Term[] = [];
    while (!this.take(/$|(?=[|)])/y)) {
      const flags = this.take(/\(\?(?!\))([imsxuU]*)(?:-([imsxuU]+))?\)/y);
      if (flags) this.setFlags(flags[1], flags[2]);
      else terms.push(this.repeated(this.atom(level), level));
    }
    return { kind: 'sequence', terms };
  }

  private setFlags(on = '', off = ''): void {
    this.flags = ['i', 'm', 's', 'x']
      .filter((flag) => (this.flags + on).includes(flag) && !off.includes(flag))
      .join('');
  }

  /** A lazy repetition is the same as a greedy one, because it only matters whether there is a match. */
  private repeated(term: Term, level: number): Term {
    const found = this.take(/(?:([*+?])|\{ *(\d{1,9}) *(?:(,) *(\d{1,9})?)?\})\??/y);
    if (!found) return term;
    this.budget.check(level, NESTING_MAX, PATH_TOO_DEEP);
    const [, sign, least, comma, most] = found;
    const min = Number(sign ? sign === '+' : least);
    const max = sign === '?' ? 1 : sign || comma ? Number(most || Infinity) : min;
    return min > max ? malformed() : this.repeated({ kind: 'repetition', term, min, max }, level + 1);
  }

  private atom(level: number): Term {
    const { flags } = this;
    const group = this.take(/\((?:\?P?<\w+>|\?([imsxuU]*)(?:-([imsxuU]+))?:)?/y);
    if (group) {
      this.setFlags(group[1], group[2]);
      const term = this.choice(level + 1);
      this.flags = flags;
      return this.take(/\)/y) ? term : malformed();
    }
    const position = this.take(/\\([AzbB<>])|[$^]/y);
    if (position) {
      const [sign, letter] = position;
      return { kind: 'position', holds: POSITIONS[letter || (flags.includes('m') ? sign : sign === '^' ? 'A' : 'z')] };
    }
    if (this.take(/[*+?{]/y)) malformed();
    if (this.take(/\./y)) return { kind: 'character', has: (code) => code !== LINE_FEED || flags.includes('s') };
    return { kind: 'character', has: this.set(level) ?? this.range(this.character()) };
  }

  /** A class in brackets, a shorthand or a property; null if none begins here. */
  private set(level: number): CharacterSet | null {
    const bracket = this.take(/\[(\^?)/y);
    if (bracket) return negatedIf(bracket[1] === '^', this.bracketed(level + 1));
    const named = this.take(/\\(?:([wds])|(p)(?:([a-z])|\{(\w+(?:=\w+)?)\}))/iy);
    if (!named) return null;
    const letter = named[1] || named[2];
    const set = SHORTHANDS[letter.toLowerCase()] ?? this.folded(this.property(named[3] || named[4]));
    return negatedIf(letter < 'a', set);
  }

  private property(name: string): CharacterSet {
    for (const prefix of ['', 'Script=']) {
      this.budget.spend(PROPERTY_STEPS);
      const set = table(`\\p{${prefix}${name}}`);
      try {
        set(0);
        return set;
      } catch {
        // The name is unknown in this form.
      }
    }
    return malformed();
  }

  private bracketed(level: number): CharacterSet {
    let set = this.union(level);
    while (!this.take(/\]/y)) {
      const [operator] = this.take(/&&|--|~~/y)!;
      const left = set;
      level++;
      const right = negatedIf(operator === '--', this.union(level));
      set = operator === '~~' ? (code) => left(code) !== right(code) : (code) => right(code) && left(code);
    }
    return set;
  }

  private union(level: number): CharacterSet {
    const { budget } = this;
    budget.check(level, NESTING_MAX, PATH_TOO_DEEP);
    const sets = [this.classItem(level)];
    while (!this.take(/(?=\]|&&|--|~~)/y)) sets.push(this.classItem(level));
    return (code) => {
      budget.spend(sets.length / 2);
      return sets.some((set) => set(code));
    };
  }

  private classItem(level: number): CharacterSet {
    const posix = this.take(/\[:(\^?)([a-z]+):\]/y);
    if (posix) return negatedIf(posix[1] === '^', this.folded(POSIX_CLASSES.get(posix[2]) ?? malformed()));
    const set = this.set(level);
    if (set !== null) return set;
    const first = this.character();
    return this.range(first, this.take(/-(?![\]-])/y) ? this.character() : first);
  }

  private range(first: number, last = first): CharacterSet {
    return first > last ? malformed() : this.folded((code) => code >= first && code <= last);
  }

  private folded(set: CharacterSet): CharacterSet {
    if (!this.flags.includes('i')) return set;
    const hasSingle = (text: string, length: number): boolean => text.length === length && set(text.codePointAt(0)!);
    return (code) => {
      if (set(code)) return true;
      if (code < 0x80) return (code | 32) >= 97 && (code | 32) <= 122 && set(code ^ 32);
      this.budget.spend(4);
      const text = String.fromCodePoint(code);
      return hasSingle(text.toLowerCase(), text.length) || hasSingle(text.toUpperCase(), text.length);
    };
  }

  private character(): number {
    const hex = this.take(/\\(?:[xuU]\{\w{1,8}\}|x\w{2}|u\w{4}|U\w{8})/y);
    if (hex) {
      const code = Number(`0x${hex[0].slice(2).replace(/[{}]/g, '')}`);
      return code <= 0x10ffff ? code : malformed();
    }
    const [, plain, letter, sign] = this.take(/([^\\])|\\([0-9A-Za-z])|\\([ -~])/uy) ?? malformed();
    return letter ? (CONTROLS[letter] ?? malformed()) : (plain || sign).codePointAt(0)!;
  }

  /** Reads a token if it is next. The flag x allows blanks and comments before it. */
  private take(token: RegExp): RegExpExecArray | null {
    if (this.flags.includes('x')) this.takeExactly(/(?:\s|#.*)+/y);
    return this.takeExactly(token);
  }

  private takeExactly(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.at;
    const found = token.exec(this.source);
    if (found) this.at = token.lastIndex;
    return found;
  }
}

function negatedIf(isNegated: boolean, set: CharacterSet): CharacterSet {
  return isNegated ? (code) => !set(code) : set;
}

function malformed(): never {
  throw new SyntaxError('malformed pattern');
}
