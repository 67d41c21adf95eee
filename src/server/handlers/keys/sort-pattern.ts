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
import { Bytes, copyBytes, widen } from '../../../base';
import type { Call } from '../../../call';
import { TYPE_HASH, TYPE_STRING } from '../../../storage';

const NUL = 0;
const STAR = 42; // *
const MINUS = 45; // -
const GREATER = 62; // >

const KEY_BYTES_MIN = 256;

export class SortPattern {
  /** Whether the pattern names keys. */
  readonly hasStar: boolean;
  private readonly isElement: boolean;
  private readonly prefix: Bytes;
  private readonly suffix: Bytes;
  /** The field of the hash under the key; null if the key holds a string. */
  private readonly field: Bytes | null;
  private readonly key = new Bytes(widen(new Uint8Array(KEY_BYTES_MIN)));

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
