/**
 * JsonReader: reads the values of a document, or of any canonical text, without allocating.
 *
 * A reference to a value is its offset in the canonical text, however that is stored. So references sort in the order of
 * the document, and b is inside a if a < b < end(a). The name of a member can be read like a string.
 */
import { Bytes, readDouble } from '../../../base';
import type { Keyspace } from '../../../storage/keyspace';
import { isNameAt, unescapedLength, unescapeInto } from '../text/strings';
import {
  COMMA,
  countOpen,
  isCloser,
  isOpener,
  LETTER_E,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  OPEN_ARRAY,
  OPEN_OBJECT,
  POINT,
  QUOTE,
  stringEnd,
  valueEnd,
} from '../text/syntax';
import { TextBuffer, type TextSink } from '../text/text-buffer';
import { Finger } from './finger';
import { Names } from './names';
import { Nodes } from './nodes';

export type Ref = number;
export const ROOT: Ref = 0;
export const NONE: Ref = -1;

export type JsonKind = 'null' | 'boolean' | 'integer' | 'number' | 'string' | 'array' | 'object';

/** The pieces of a document differ much more than the elements of a list, so an estimate needs more samples. */
const SAMPLES_MIN = 32;
/** The bytes of a name besides its contents: two quotes and a colon. */
export const NAME_FRAME_BYTES = 3;

export class JsonReader {
  private readonly view = new Bytes();
  private readonly joined = new TextBuffer();
  private readonly unescaped = new TextBuffer();

  constructor(
    keyspace: Keyspace,
    private readonly nodes = new Nodes(keyspace.arena),
    private readonly finger = new Finger(nodes),
    private readonly names = new Names(keyspace, nodes),
  ) {}

  overText(canonical: Bytes): this {
    this.finger.overText(canonical);
    return this;
  }

  /** Gives up the memory of long results of `text` and `string`. */
  release(): void {
    if (this.joined.length === 0) return;
    this.view.set(this.joined.clear().buffer, 0, 0);
    this.unescaped.clear();
  }

  kind(value: Ref): JsonKind {
    const byte = this.firstByte(value);
    if (byte === OPEN_OBJECT) return 'object';
    if (byte === OPEN_ARRAY) return 'array';
    if (byte === QUOTE) return 'string';
    if (byte === LETTER_N) return 'null';
    if (byte === LETTER_T || byte === LETTER_F) return 'boolean';
    const { buffer, shift, limit } = this.finger;
    for (let at = value + shift; at < limit && buffer[at] !== COMMA && !isCloser(buffer[at]); at++) {
      if (buffer[at] === POINT || buffer[at] === LETTER_E) return 'number';
    }
    return 'integer';
  }

  isTrue(value: Ref): boolean {
    return this.firstByte(value) === LETTER_T;
  }

  /** Returns the double that is nearest to a number. */
  number(value: Ref): number {
    const end = this.end(value);
    const { buffer, shift } = this.finger;
    return readDouble(buffer, value + shift, end + shift);
  }

  /** Returns the offset after a value. */
  end(value: Ref): number {
    const { finger } = this;
    const large = finger.seekLarge(value);
    if (large !== 0) return value + this.nodes.valueBytes(large);
    if (value === ROOT) return finger.to;
    const { buffer, from, limit, piece, shift } = finger;
    // A leaf knows where its items end, so a filter over many objects does not read each of them.
    if (piece !== 0 && isOpener(buffer[value + shift])) {
      const index = this.nodes.itemAt(piece, value - from);
      const item = from + this.nodes.itemStart(piece, index) + shift;
      const outermost = buffer[item] === QUOTE ? stringEnd(buffer, item, limit) + 1 : item;
      if (outermost === value + shift) return from + this.nodes.itemStart(piece, index + 1) - 1;
    }
    return valueEnd(buffer, value + shift, limit) - shift;
  }

  /** Returns the length of a value's text. */
  size(value: Ref): number {
    return this.end(value) - value;
  }

  /** Counts the arrays and objects around a value. */
  depth(value: Ref): number {
    const { finger, nodes } = this;
    const at = finger.seek(value);
    const { piece, from } = finger;
    const item = piece === 0 ? 0 : from + nodes.itemStart(piece, nodes.itemAt(piece, value - from));
    return finger.depth + countOpen(finger.buffer, item + finger.shift, at);
  }

  write(value: Ref, out: TextSink): void {
    const { finger } = this;
    const large = finger.seekLarge(value);
    if (large !== 0) this.nodes.writeValue(large, out);
    else out.bytes(finger.buffer, value + finger.shift, this.end(value) + finger.shift);
  }

  /** Returns the canonical text. It is valid until the next call of `text` or `string`, or the next change. */
  text(value: Ref): Bytes {
    const { finger, joined, view } = this;
    const end = this.end(value);
    if (finger.seekLarge(value) === 0) return view.set(finger.buffer, value + finger.shift, end + finger.shift);
    joined.clear().reserve(end - value);
    this.write(value, joined);
    return view.set(joined.buffer, 0, joined.length);
  }

  /** Returns the contents of a string without escapes. They are valid as long as the result of `text`. */
  string(value: Ref): Bytes {
    const { buffer, start, end } = this.text(value);
    const contents = this.view.set(buffer, start + 1, end - 1);
    if (this.length(value) === contents.length) return contents;
    unescapeInto(contents, this.unescaped.clear());
    return this.unescaped.view();
  }

  /** Counts the elements of an array, the members of an object, or the bytes of a string. */
  length(value: Ref): number {
    const large = this.finger.seekLarge(value);
    if (large !== 0) return this.nodes.length(large);
    const { buffer, shift, limit } = this.finger;
    let at = value + shift;
    const opener = buffer[at];
    if (opener === QUOTE) return unescapedLength(buffer, at + 1, stringEnd(buffer, at, limit) - 1);
    if (isCloser(buffer[at + 1])) return 0;
    let count = 0;
    for (; !isCloser(buffer[at]); count++) at = valueEnd(buffer, at + 1, limit);
    return opener === OPEN_OBJECT ? count >> 1 : count;
  }

  /** Returns the value of a member, or NONE. The name has canonical escapes and no quotes. */
  member(object: Ref, name: Bytes): Ref {
    const { finger, names } = this;
    const large = finger.seekLarge(object);
    if (large !== 0) {
      const piece = names.find(large, name);
      if (piece === 0) return NONE;
      finger.enterPiece(piece);
      return finger.from + names.foundAt + name.length + NAME_FRAME_BYTES;
    }
    const { buffer, shift, limit } = finger;
    let at = object + shift;
    if (isCloser(buffer[at + 1])) return NONE;
    do {
      if (isNameAt(buffer, at + 1, name)) return at + 1 + name.length + NAME_FRAME_BYTES - shift;
      at = valueEnd(buffer, stringEnd(buffer, at + 1, limit) + 1, limit);
    } while (buffer[at] === COMMA);
    return NONE;
  }

  /** Returns an element, or NONE. The index must not be negative. */
  element(array: Ref, index: number): Ref {
    const { finger, nodes } = this;
    const large = finger.seekLarge(array);
    if (large !== 0) {
      if (index >= nodes.length(large)) return NONE;
      const inPiece = finger.enterItem(index);
      return finger.from + nodes.itemStart(finger.piece, inPiece);
    }
    const { buffer, shift, limit } = finger;
    let at = array + shift;
    if (isCloser(buffer[at + 1])) return NONE;
    for (; index > 0; index--) {
      at = valueEnd(buffer, at + 1, limit);
      if (buffer[at] !== COMMA) return NONE;
    }
    return at + 1 - shift;
  }

  /** Returns the first element of an array or the first name of an object, or NONE. */
  first(container: Ref): Ref {
    return isCloser(this.firstByte(container + 1)) ? NONE : container + 1;
  }

  /** Returns the element or the name that follows a value, or NONE. */
  next(value: Ref): Ref {
    if (value === ROOT) return NONE;
    const { finger } = this;
    const next = this.end(value) + 1;
    if (next < finger.to) return finger.buffer[next - 1 + finger.shift] === COMMA ? next : NONE;
    return finger.depth > 0 && next < finger.ownerEnd ? next : NONE;
  }

  valueAfter(name: Ref): Ref {
    return this.end(name) + 1;
  }

  /** Estimates the memory of a value from so many places in it. */
  memoryBytes(value: Ref, samples = SAMPLES_MIN): number {
    const large = this.finger.seekLarge(value);
    if (large === 0) return this.size(value);
    const step = Math.max(1, Math.floor(this.size(value) / Math.max(samples, SAMPLES_MIN)));
    return Math.round(this.nodes.memoryBytes(large, step, step >> 1));
  }

  private firstByte(value: Ref): number {
    const at = this.finger.seek(value);
    return this.finger.buffer[at];
  }
}
