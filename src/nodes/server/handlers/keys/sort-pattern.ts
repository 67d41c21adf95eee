/**
 * SortPattern: a pattern of SORT's BY or GET, which finds a value under another key for each element.
 *
 *   weight_*            the string under the key in which the element replaces the star
 *   user_*->name        a field of the hash under that key
 *   #                   the element itself
 *
 * A pattern without a star has no value; after BY it means: do not sort. Redis searches for these characters as in
 * C strings, so a byte of 0 hides everything after it.
 */
import { Bytes, copyBytes, MINUS, STAR, widen } from '../../../../base';
import type { Call } from '../../../../parts/call';
import { NumberList, TYPE_HASH, TYPE_STRING } from '../../../../storage';

const NUL = 0;
const GREATER = 62; // >

/** All patterns build their short keys here. A key is needed only for its lookup. */
const SHORT_KEY = widen(new Uint8Array(256));
const PATTERNS_KEPT = 256;
const ELEMENT = Bytes.of('#');

/** The patterns of GET. Only the first ones are kept as objects; the others are parsed for each use. */
export class GetPatterns {
  private readonly positions = new NumberList();
  private readonly kept: SortPattern[] = [];

  constructor(private readonly call: Call) {}

  /** A command without GET returns the element itself. */
  get length(): number {
    return Math.max(1, this.positions.length);
  }

  get nameKeys(): boolean {
    return this.positions.all.some((_, i) => this.at(i).hasStar);
  }

  addArgument(position: number): void {
    this.positions.push(position);
  }

  at(i: number): SortPattern {
    return i < PATTERNS_KEPT ? (this.kept[i] ??= this.parse(i)) : this.parse(i);
  }

  private parse(i: number): SortPattern {
    return new SortPattern(this.positions.length === 0 ? ELEMENT : this.call.arg(this.positions.at(i)));
  }
}

export class SortPattern {
  /** Whether the pattern names keys. */
  readonly hasStar: boolean;
  private readonly isElement: boolean;
  private readonly prefix: Bytes;
  private readonly suffix: Bytes;
  /** The field of the hash under the key; null if the key holds a string. */
  private readonly field: Bytes | null;
  private readonly key = new Bytes(SHORT_KEY);

  /** @param pattern borrowed as long as this object is used */
  constructor({ buffer, start, end }: Bytes) {
    const nulAt = buffer.subarray(start, end).indexOf(NUL);
    const visible = new Bytes(buffer, start, nulAt < 0 ? end : start + nulAt);
    const star = buffer.subarray(start, visible.end).indexOf(STAR);
    this.hasStar = star >= 0;
    this.isElement = visible.is('#');
    const starAt = start + star;
    const arrowAt = this.hasStar ? findArrow(visible, starAt + 1) : -1;
    this.prefix = new Bytes(buffer, start, starAt);
    this.suffix = new Bytes(buffer, starAt + 1, arrowAt < 0 ? end : arrowAt);
    this.field = arrowAt < 0 ? null : new Bytes(buffer, arrowAt + 2, end);
  }

  /**
   * Points `into` at the value for an element, which is valid until the next lookup or write; false if there is
   * none.
   */
  find(call: Call, element: Bytes, into: Bytes): boolean {
    if (this.isElement) {
      into.set(element.buffer, element.start, element.end);
      return true;
    }
    if (!this.hasStar) return false;
    const key = this.keyOf(element);
    const record = call.lookupKey(key);
    if (record === 0) return false;
    const { records } = call.keyspace;
    const type = records.type(record);
    if (this.field !== null) {
      if (type !== TYPE_HASH) return false;
      call.hash.open(call.database, key, record);
      return call.hash.get(this.field, into);
    }
    if (type !== TYPE_STRING) return false;
    records.value(record, into);
    return true;
  }

  private keyOf(element: Bytes): Bytes {
    const { key, prefix, suffix } = this;
    const length = prefix.length + element.length + suffix.length;
    if (length > key.buffer.length) key.buffer = widen(new Uint8Array(length * 2));
    let at = copyBytes(prefix.buffer, prefix.start, prefix.end, key.buffer, 0);
    at = copyBytes(element.buffer, element.start, element.end, key.buffer, at);
    at = copyBytes(suffix.buffer, suffix.start, suffix.end, key.buffer, at);
    return key.set(key.buffer, 0, at);
  }
}

/** The position of the first "->" from `from` on; -1 if there is none or if no field follows it. */
function findArrow({ buffer, end }: Bytes, from: number): number {
  for (let at = from; at + 1 < end; at++) {
    if (buffer[at] === MINUS && buffer[at + 1] === GREATER) return at + 2 < end ? at : -1;
  }
  return -1;
}
