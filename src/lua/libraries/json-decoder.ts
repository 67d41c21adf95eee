/**
 * `cjson.decode`: a state machine over tokens, so that it can pause at any depth and within a string.
 * Bytes are not checked for UTF-8, and a zero byte ends the text.
 */
import { BACKSLASH, byteAt, encodeUtf8, QUOTE } from '../../base';
import { fail } from '../runtime/errors';
import { setRaw } from '../runtime/indexing';
import { mustPause } from '../runtime/machine';
import { scanNumber } from '../runtime/numbers';
import { StringBuilder } from '../runtime/strings';
import { Table } from '../runtime/table';
import type { Activation, LuaValue } from '../runtime/values';
import { ARRAY_MARK } from './json-encoder';

export interface DecoderOptions {
  readonly decodeDepthMax: number;
  /** Whether everything that C reads as a number is accepted. */
  readonly decodesInvalidNumbers: boolean;
  /** Whether arrays get a metatable with ARRAY_MARK. */
  readonly marksArrays: boolean;
}

/** The states, as messages name them. */
type Expected = 'value' | 'object key string' | 'colon' | 'comma or object end' | 'comma or array end' | 'the end';

const PUNCTUATION = new Map([
  ['{', 'T_OBJ_BEGIN'],
  ['}', 'T_OBJ_END'],
  ['[', 'T_ARR_BEGIN'],
  [']', 'T_ARR_END'],
  [',', 'T_COMMA'],
  [':', 'T_COLON'],
  ['\0', 'T_END'],
]);
const LITERALS = [true, false, null];
const ESCAPES: Readonly<Record<string, string>> = {
  '"': '"',
  '\\': '\\',
  '/': '/',
  b: '\b',
  f: '\f',
  n: '\n',
  r: '\r',
  t: '\t',
};
/** A surrogate pair, or a character that is not a surrogate. */
const UNICODE_ESCAPE = /\\u[dD][89abAB][\da-fA-F]{2}\\u[dD][c-fC-F][\da-fA-F]{2}|\\u(?![dD][89a-fA-F])[\da-fA-F]{4}/y;
const NOT_A_JSON_NUMBER = /\+|-?(?:0[x\d]|inf|nan)/iy;

export function* decodeJson(text: string, options: DecoderOptions): Activation {
  if (text.length >= 2 && (text[0] === '\0' || text[1] === '\0')) fail('JSON parser does not support UTF-16 or UTF-32');
  const decoder = new Decoder(text, options);
  while (!decoder.isDone) {
    decoder.step();
    if (mustPause(4)) yield;
  }
  return decoder.result;
}

class Decoder {
  isDone = false;
  result: LuaValue = undefined;
  private at = 0;
  private tokenStart = 0;
  private expected: Expected = 'value';
  /** The token that would close the innermost table now; '' if none may. */
  private closing = '';
  /** The tables that are not closed yet, each with the key of its next value. That is a number in an array. */
  private readonly open: { readonly table: Table; key: string | number }[] = [];
  /** The beginning of a string with escapes. */
  private partial: StringBuilder | null = null;

  constructor(
    private readonly text: string,
    private readonly options: DecoderOptions,
  ) {}

  /** Reads a token, a blank, or a string up to its next escape. */
  step(): void {
    if (this.partial !== null) return this.readString();
    this.tokenStart = this.at++;
    const first = this.tokenStart < this.text.length ? this.text[this.tokenStart] : '\0';
    if (first === '"') return this.readString();
    if (first === ' ' || first === '\n' || first === '\t' || first === '\r') return;
    const token = PUNCTUATION.get(first);
    if (token === undefined) this.readWord(first === '-' || (first >= '0' && first <= '9'));
    else this.acceptPunctuation(token);
  }

  private readWord(isNumeric: boolean): void {
    const { text, tokenStart } = this;
    const literal = isNumeric ? undefined : LITERALS.find((value) => text.startsWith(String(value), tokenStart));
    if (literal !== undefined) {
      this.at = tokenStart + String(literal).length;
      return this.acceptScalar(literal === null ? 'T_NULL' : 'T_BOOLEAN', literal);
    }
    NOT_A_JSON_NUMBER.lastIndex = tokenStart;
    const isAllowed = NOT_A_JSON_NUMBER.test(text) ? this.options.decodesInvalidNumbers : isNumeric;
    if (!isAllowed) this.refuse(isNumeric ? 'invalid number' : 'invalid token');
    const { value, end } = scanNumber(text, tokenStart) ?? this.refuse('invalid number');
    this.at = end;
    this.acceptScalar('T_NUMBER', value);
  }

  private readString(): void {
    const { partial, text } = this;
    let end = this.at;
    for (let code; (code = byteAt(text, end)) !== QUOTE && code !== BACKSLASH; end++) {
      if (!(code > 0)) this.refuse('unexpected end of string', end);
    }
    const piece = text.slice(this.at, end);
    if (byteAt(text, end) === BACKSLASH)
      return (this.partial ??= new StringBuilder()).add(piece + this.readEscape(end));
    this.at = end + 1;
    this.partial = null;
    this.acceptScalar('T_STRING', partial === null ? piece : partial.finish() + piece);
  }

  private readEscape(start: number): string {
    const letter = this.text.charAt(start + 1);
    this.at = start + 2;
    if (letter !== 'u') return ESCAPES[letter] ?? this.refuse('invalid escape code', start);
    UNICODE_ESCAPE.lastIndex = start;
    const [escape] = UNICODE_ESCAPE.exec(this.text) ?? this.refuse('invalid unicode escape code', start);
    this.at = start + escape.length;
    return encodeUtf8(JSON.parse(`"${escape}"`) as string);
  }

  private acceptScalar(token: string, value: LuaValue): void {
    if (this.expected === 'value') return this.store(value);
    if (this.expected !== 'object key string' || typeof value !== 'string') this.refuse(token);
    this.open[this.open.length - 1].key = value;
    this.expect('colon');
  }

  private acceptPunctuation(token: string): void {
    const { expected } = this;
    if (token === this.closing) this.store(this.open.pop()!.table);
    else if (token === 'T_COLON' && expected === 'colon') this.expect('value');
    else if (token === 'T_COMMA' && expected === 'comma or array end') this.expect('value');
    else if (token === 'T_COMMA' && expected === 'comma or object end') this.expect('object key string');
    else if (token === 'T_ARR_BEGIN' && expected === 'value') this.descend(1, 'value', 'T_ARR_END');
    else if (token === 'T_OBJ_BEGIN' && expected === 'value') this.descend('', 'object key string', 'T_OBJ_END');
    else if (token === 'T_END' && expected === 'the end') this.isDone = true;
    else this.refuse(token);
  }

  private descend(key: string | number, expected: Expected, closing: string): void {
    const table = new Table();
    if (this.options.marksArrays && typeof key === 'number')
      table.metatable = Table.of({ [ARRAY_MARK]: true }).freeze();
    const depth = this.open.push({ table, key });
    if (depth > this.options.decodeDepthMax)
      fail(`Found too many nested data structures (${depth}) at character ${this.at}`);
    this.expect(expected, closing);
  }

  private store(value: LuaValue): void {
    const level = this.open.at(-1);
    if (level === undefined) {
      this.result = value;
      this.expect('the end');
    } else if (typeof level.key === 'number') {
      level.table.set(level.key++, value);
      this.expect('comma or array end', 'T_ARR_END');
    } else {
      setRaw(level.table, level.key, value);
      this.expect('comma or object end', 'T_OBJ_END');
    }
  }

  private expect(expected: Expected, closing = ''): void {
    this.expected = expected;
    this.closing = closing;
  }

  private refuse(found: string, at = this.tokenStart): never {
    fail(`Expected ${this.expected} but found ${found} at character ${at + 1}`);
  }
}
