/**
 * Lexer: splits source into tokens, and words syntax errors as Lua 5.1 does.
 *
 * The type of a keyword or a symbol is its text. The other types are `<name>`, `<number>`, `<string>` and `<eof>`.
 */
import { HEAP, LF, stringOfBytes } from '../../base';
import { LuaError, MemoryError } from '../runtime/errors';
import { parseNumber } from '../runtime/numbers';
import { shortChunkName, SYNTAX_NAME_BYTES } from '../runtime/site';
import { SHORT_STRING_MAX, untilZero } from '../runtime/strings';

const KEYWORDS: ReadonlySet<string> = new Set(
  'and break do else elseif end false for function if in local nil not or repeat return then true until while'.split(
    ' ',
  ),
);
const ESCAPES: Readonly<Record<string, number>> = { a: 7, b: 8, t: 9, n: 10, v: 11, f: 12, r: 13 };

const NAME = /[A-Za-z_]\w*/y;
const NUMERAL = /\.?\d[\d.]*(?:[eE][+-]?)?\w*/y;
const LONG_SYMBOL = /[=~<>]=|\.\.\.?/y;
const REST_OF_LINE = /[^\r\n]*/y;
const LONG_BRACKET = /\[=*\[/y;
const BROKEN_BRACKET = /\[=+/y;
const DECIMAL_ESCAPE = /\d{1,3}/y;
/** Blanks and whole tokens, up to a literal, a comment or a zero byte. */
const WITHOUT_LITERALS = /(?:[A-Za-z_]\w*|[^\w"'.[\0-]|\.\.\.?|\.(?!\d)|-(?!-)|\[(?![[=]))*/y;

/** Compiling cannot be interrupted, so its input is limited. The largest script of BullMQ has 7,000 tokens. */
const TOKENS_MAX = 250_000;
/** The heap is checked each time that so many tokens were read, for the tree and the code of all of them. */
const TOKENS_PER_CHECK = 4096;
const BYTES_PER_TOKEN = 400;

export interface Token {
  readonly type: string;
  /** As messages show it. */
  readonly text: string;
  readonly value?: Literal;
}

export type Literal = string | number;

export class Lexer {
  token: Token;
  /** The line up to which the source was read, and the line of the token before the current one. */
  line = 1;
  lastLine = 1;
  private at = 0;
  private ahead: Token | null = null;
  private count = 0;
  /** Receives the bytes of a string. */
  private readonly bytes: Buffer;

  constructor(
    private readonly source: string,
    private readonly chunk: string,
  ) {
    this.bytes = Buffer.allocUnsafe(source.length);
    this.token = this.scan();
  }

  /** Moves to the next token, and returns the one before it. */
  advance(): Token {
    const { token } = this;
    this.lastLine = this.line;
    this.token = this.ahead ?? this.scan();
    this.ahead = null;
    return token;
  }

  peek(): Token {
    return (this.ahead ??= this.scan());
  }

  is(type: string): boolean {
    return this.token.type === type;
  }

  /** Skips the current token if it has this type. */
  accept(type: string): boolean {
    if (!this.is(type)) return false;
    this.advance();
    return true;
  }

  expect(type: string): Token {
    return this.is(type) ? this.advance() : this.fail(`'${type}' expected`);
  }

  expectName(): string {
    return this.expect('<name>').text;
  }

  expectClosing(type: string, opening: string, line: number): void {
    if (this.is(type) || line === this.line) this.expect(type);
    else this.fail(`'${type}' expected (to close '${opening}' at line ${line})`);
  }

  fail(message: string, near: string | null = this.is('\0') ? null : this.token.text): never {
    throw syntaxError(this.chunk, this.line, near === null ? message : `${message} near '${untilZero(near)}'`);
  }

  /**
   * Reads the whole source. Its *shape* is its text without comments, and with only the kind of each string and number.
   * Sources of one shape have the same tokens in the same lines, apart from the values of those literals.
   */
  readShape(): { shape: string; literals: Literal[] } {
    const literals: Literal[] = [];
    let shape = '';
    for (let { token } = this; token.type !== '<eof>'; token = this.scan()) {
      const { text, value } = token;
      if (value !== undefined) literals.push(value);
      // Here `line` counts only the line ends that the shape leaves out.
      shape += `\0${this.line} ${value === undefined ? text : kindOf(value)}\0${this.match(WITHOUT_LITERALS)}`;
    }
    return { shape, literals };
  }

  private scan(): Token {
    if (this.count % TOKENS_PER_CHECK === 0 && !HEAP.hasRoom(this.count * BYTES_PER_TOKEN + this.source.length)) {
      throw new MemoryError();
    }
    if (++this.count > TOKENS_MAX) this.fail(`chunk has more than ${TOKENS_MAX} tokens`, null);
    this.skipBlanks();
    if (this.at >= this.source.length) return { type: '<eof>', text: '<eof>' };
    const name = this.match(NAME);
    if (name !== null) return { type: KEYWORDS.has(name) ? name : '<name>', text: name };
    const text = this.match(NUMERAL);
    if (text !== null)
      return { type: '<number>', text, value: parseNumber(text) ?? this.fail('malformed number', text) };
    const first = this.source[this.at];
    if (first === '"' || first === "'") return this.scanString(first);
    if (first === '[') {
      const bracket = this.match(LONG_BRACKET);
      if (bracket !== null) return this.scanLong(bracket, 'string');
      const broken = this.match(BROKEN_BRACKET);
      if (broken !== null) this.fail('invalid long string delimiter', broken);
    }
    const type = this.match(LONG_SYMBOL) ?? this.source[this.at++];
    return { type, text: type < ' ' || type === '\x7f' ? `char(${type.charCodeAt(0)})` : type };
  }

  private match(pattern: RegExp): string | null {
    const start = (pattern.lastIndex = this.at);
    return pattern.test(this.source) ? this.source.slice(start, (this.at = pattern.lastIndex)) : null;
  }

  private skipBlanks(): void {
    const { source } = this;
    for (;;) {
      const character = source[this.at];
      if (character === ' ' || character === '\t' || character === '\v' || character === '\f') {
        this.at++;
      } else if (character === '-' && source[this.at + 1] === '-') {
        this.at += 2;
        const bracket = this.match(LONG_BRACKET);
        if (bracket === null) this.match(REST_OF_LINE);
        else this.scanLong(bracket, 'comment');
      } else if (!this.skipLineEnd()) {
        return;
      }
    }
  }

  /** CR, LF, CR LF and LF CR each end one line. */
  private skipLineEnd(): boolean {
    const first = this.source[this.at];
    if (first !== '\n' && first !== '\r') return false;
    if (this.source[++this.at] === (first === '\n' ? '\r' : '\n')) this.at++;
    this.line++;
    return true;
  }

  private scanString(quote: string): Token {
    const { bytes, source } = this;
    let length = 0;
    const soFar = (): string => quote + stringOfBytes(bytes, 0, length);
    for (this.at++; source[this.at] !== quote;) {
      if (this.at >= source.length) this.fail('unfinished string', '<eof>');
      const character = source[this.at++];
      if (character === '\n' || character === '\r') this.fail('unfinished string', soFar());
      const code = character === '\\' ? this.scanEscape() : character.charCodeAt(0);
      if (code > 255) this.fail('escape sequence too large', soFar());
      bytes[length++] = code;
    }
    this.at++;
    const value = stringOfBytes(bytes, 0, length);
    return { type: '<string>', text: quote + value + quote, value };
  }

  private scanEscape(): number {
    if (this.skipLineEnd()) return LF;
    const digits = this.match(DECIMAL_ESCAPE);
    if (digits !== null) return Number(digits);
    const character = this.source.charAt(this.at++);
    return ESCAPES[character] ?? character.charCodeAt(0);
  }

  private scanLong(opening: string, what: 'string' | 'comment'): Token {
    const { bytes, source } = this;
    const closing = `]${opening.slice(1, -1)}]`;
    let length = 0;
    this.skipLineEnd();
    while (source[this.at] !== ']' || !source.startsWith(closing, this.at)) {
      if (this.at >= source.length) this.fail(`unfinished long ${what}`, '<eof>');
      if (opening === '[[' && source.startsWith('[[', this.at)) this.fail('nesting of [[...]] is deprecated', '[');
      bytes[length++] = this.skipLineEnd() ? LF : source.charCodeAt(this.at++);
    }
    this.at += closing.length;
    const value = stringOfBytes(bytes, 0, length);
    return { type: '<string>', text: opening + value + closing, value };
  }
}

/** All that the compiler needs to know of a literal, as a text that no other token has. */
function kindOf(value: Literal): string {
  if (typeof value === 'number') return '0';
  return value.length <= SHORT_STRING_MAX ? "'" : '"';
}

export function syntaxError(chunk: string, line: number, message: string): LuaError {
  return new LuaError(`${shortChunkName(chunk, SYNTAX_NAME_BYTES)}:${line}: ${message}`);
}
