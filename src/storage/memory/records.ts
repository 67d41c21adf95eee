/**
 * Records: the layout of a key and its value in the arena.
 *
 *   word 0   bits 0–2 type, 3–6 encoding, 7 has an expiry, 8–31 access clock (seconds, as Redis' LRU clock)
 *   [8 B]    expiry, if flagged: milliseconds since the epoch as low and high word
 *   1 or 5 B key length, 1 or 5 B value length: one byte below 254, else 254 and a 32-bit number
 *   key bytes, value bytes
 *
 * For example, an 11-byte key with a 32-byte value takes 49 bytes, in a block of 56. Integers are stored as the
 * text that the client sent: GET copies it, and INCR parses at most 20 bytes. The encoding field contains what
 * OBJECT ENCODING returns. Records of large values reserve space for an expiry from the start, so that EXPIRE
 * never copies megabytes.
 *
 * A raw string, a listpack and a small JSON document have *forms* for compression. `encoding` and `value` answer as if the
 * record were plain. record-kinds.ts says how type, encoding and form share their seven bits.
 *
 * The address of a record changes when its size class changes. Only the index may keep an address across a write.
 */
import { Bytes, copyBytes, sameBytes } from '../../base';
import type { CompressedValues } from '../compression/compressed-values';
import { sameBlock, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from './arena';
import { lengthBytes, lengthBytesAt, readLength, SHORT_LENGTH_MAX, writeLength } from './lengths';
import { loadBlock } from './prefetch';
import {
  COMPRESSED_BITS,
  ENCODING_HASHTABLE_EX,
  ENCODING_LISTPACK_EX,
  ENCODING_RAW,
  ENCODING_SHIFT,
  ENCODINGS,
  FORM_COMPRESSED,
  FORM_PLAIN,
  FORMS,
  HAS_FORMS,
  isRooted,
  kindBits,
  TYPE_MASK,
  TYPE_STRING,
  TYPES,
} from './record-kinds';

/** Stands for "the key does not expire". */
export const NO_EXPIRY = 0;

const EXPIRY_FLAG = 0x80;
const ACCESS_SHIFT = 8;

/** A record whose value has at least this length reserves space for an expiry. */
const RESERVE_EXPIRY_FROM = 4096;
const TWO_TO_32 = 4294967296;

/** Length of a value that is the address of a root. */
export const ROOT_BYTES = 4;

/** Reads and writes the parts of a record. Use the one of your keyspace, `keyspace.records`. */
export class Records {
  /** @internal */
  readonly compressed: CompressedValues;
  private readonly scratch = new Bytes();

  constructor(private readonly arena: Arena) {
    this.compressed = arena.compressed;
  }

  /** Size of a record in bytes. */
  static size(keyLength: number, valueLength: number, expiryAtMs: number): number {
    return (
      (expiryAtMs !== NO_EXPIRY || valueLength >= RESERVE_EXPIRY_FROM ? 12 : 4) +
      lengthBytes(keyLength) +
      lengthBytes(valueLength) +
      keyLength +
      valueLength
    );
  }

  /** Creates a record. The caller must write the bytes of the value, at `value(record, …)`. */
  create(key: Bytes, type: number, encoding: number, valueLength: number, expiryAtMs: number, access: number): Address {
    const keyLength = key.end - key.start;
    const record = this.arena.allocate(Records.size(keyLength, valueLength, expiryAtMs));
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const hasExpiry = expiryAtMs !== NO_EXPIRY || valueLength >= RESERVE_EXPIRY_FROM;
    this.writeHeader(record, type, encoding, hasExpiry, access);
    if (hasExpiry) this.writeExpiry(record, expiryAtMs);
    let at = ((record & SEGMENT_MASK) << 3) + (hasExpiry ? 12 : 4);
    at = writeLength(u8, at, keyLength);
    at = writeLength(u8, at, valueLength);
    copyBytes(key.buffer, key.start, key.end, u8, at);
    return record;
  }

  free(record: Address): void {
    if (this.isCompressed(record)) this.compressed.countValue(record, this.stored(record, this.scratch), -1);
    else this.compressed.changing(record);
    this.arena.free(record, this.sizeOf(record));
  }

  sizeOf(record: Address): number {
    const start = (record & SEGMENT_MASK) << 3;
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const keyLengthAt = start + (u8[start] & EXPIRY_FLAG ? 12 : 4);
    const valueLengthAt = keyLengthAt + lengthBytesAt(u8, keyLengthAt);
    return (
      valueLengthAt +
      lengthBytesAt(u8, valueLengthAt) -
      start +
      readLength(u8, keyLengthAt) +
      readLength(u8, valueLengthAt)
    );
  }

  /** The type of the value, such as `TYPE_STRING` or `TYPE_HASH`. */
  type(record: Address): number {
    return TYPES[this.header(record) & 0xff];
  }

  encoding(record: Address): number {
    return ENCODINGS[this.header(record) & 0xff];
  }

  setEncoding(record: Address, encoding: number): void {
    const at = (record & SEGMENT_MASK) << 3;
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    u8[at] = (u8[at] & EXPIRY_FLAG) | kindBits(this.type(record), encoding);
  }

  /** @internal */
  hasForms(record: Address): boolean {
    return HAS_FORMS[this.header(record) & 0xff] === 1;
  }

  /** @internal */
  form(record: Address): number {
    return FORMS[this.header(record) & 0xff];
  }

  /** @internal Needs `hasForms`. It changes only the header. */
  setForm(record: Address, form: number): void {
    if (form === FORM_PLAIN) return this.setEncoding(record, this.encoding(record));
    const at = (record & SEGMENT_MASK) << 3;
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    u8[at] = (u8[at] & (EXPIRY_FLAG | TYPE_MASK)) | (form << ENCODING_SHIFT);
    if (form === FORM_COMPRESSED) this.compressed.copies.forget(record);
  }

  /** @internal */
  isCompressed(record: Address): boolean {
    return (this.header(record) & COMPRESSED_BITS) === COMPRESSED_BITS;
  }

  /** @internal The length of the value, without decompressing it. */
  valueLength(record: Address): number {
    const stored = this.stored(record, this.scratch);
    return this.isCompressed(record) ? this.compressed.plainLength(stored) : stored.length;
  }

  /** The address of the root of a large collection; 0 if the value is stored in the record. */
  root(record: Address): Address {
    if (!isRooted(this.encoding(record))) return 0;
    const value = this.stored(record, this.scratch);
    const { buffer, start } = value;
    return (buffer[start] | (buffer[start + 1] << 8) | (buffer[start + 2] << 16) | (buffer[start + 3] << 24)) >>> 0;
  }

  /** @internal Whether the value is the address of a root, which may not be written yet. */
  hasRoot(record: Address): boolean {
    return isRooted(this.encoding(record));
  }

  /** Writes the address of a root into a value of ROOT_BYTES. */
  setRoot(record: Address, root: Address): void {
    const { buffer, start } = this.value(record, this.scratch);
    buffer[start] = root;
    buffer[start + 1] = root >>> 8;
    buffer[start + 2] = root >>> 16;
    buffer[start + 3] = root >>> 24;
  }

  /** Makes a record give up its root, because another record owns it now. Afterwards the record may only be removed. */
  forgetRoot(record: Address): void {
    if (isRooted(this.encoding(record))) this.setEncoding(record, ENCODING_RAW);
  }

  /** Whether the record is a hash with an encoding that has room for expiries of fields. */
  hasFieldExpiries(record: Address): boolean {
    const encoding = this.encoding(record);
    return encoding >= ENCODING_LISTPACK_EX && encoding <= ENCODING_HASHTABLE_EX;
  }

  /** The access clock of the last access: seconds in 24 bits. */
  access(record: Address): number {
    return this.header(record) >>> ACCESS_SHIFT;
  }

  setAccess(record: Address, access: number): void {
    const at = (record & SEGMENT_MASK) << 1;
    const u32 = this.arena.u32s[record >>> SEGMENT_SHIFT];
    u32[at] = (u32[at] & 0xff) | (access << ACCESS_SHIFT);
  }

  /** When the key expires, in milliseconds since the epoch; `NO_EXPIRY` if it does not. */
  expiry(record: Address): number {
    const at = (record & SEGMENT_MASK) << 1;
    const u32 = this.arena.u32s[record >>> SEGMENT_SHIFT];
    if ((u32[at] & EXPIRY_FLAG) === 0) return NO_EXPIRY;
    return u32[at + 1] + u32[at + 2] * TWO_TO_32;
  }

  /** Points `into` at the key's bytes. */
  key(record: Address, into: Bytes): Bytes {
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const at = this.keyLengthAt(u8, record);
    const start = at + lengthBytesAt(u8, at) + lengthBytesAt(u8, at + lengthBytesAt(u8, at));
    return into.set(u8, start, start + readLength(u8, at));
  }

  /** Points `into` at the value's bytes. Those of a compressed value are a copy. */
  value(record: Address, into: Bytes): Bytes {
    this.stored(record, into);
    const isCompressed = (into.buffer[(record & SEGMENT_MASK) << 3] & COMPRESSED_BITS) === COMPRESSED_BITS;
    return isCompressed ? this.compressed.read(record, into) : into;
  }

  /** @internal Points `into` at a range of the value. Of a long compressed value, only that is read. */
  valueRange(record: Address, from: number, to: number, into: Bytes): Bytes {
    const { buffer, start } = this.stored(record, into);
    if (from < to && this.isCompressed(record)) return this.compressed.readRange(record, into, from, to);
    return from < to ? into.set(buffer, start + from, start + to) : into.set(buffer, start, start);
  }

  /** @internal Points `into` at the value as it is in the arena. */
  stored(record: Address, into: Bytes): Bytes {
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const at = this.keyLengthAt(u8, record);
    const keyLength = u8[at];
    const valueLength = u8[at + 1];
    if (keyLength > SHORT_LENGTH_MAX || valueLength > SHORT_LENGTH_MAX) return this.longValue(u8, at, into);
    const start = at + 2 + keyLength;
    return into.set(u8, start, start + valueLength);
  }

  private longValue(u8: Uint8Array, at: number, into: Bytes): Bytes {
    const keyLength = readLength(u8, at);
    const valueAt = at + lengthBytes(keyLength);
    const valueLength = readLength(u8, valueAt);
    const start = valueAt + lengthBytes(valueLength) + keyLength;
    return into.set(u8, start, start + valueLength);
  }

  hasKey(record: Address, key: Bytes): boolean {
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const at = this.keyLengthAt(u8, record);
    const length = readLength(u8, at);
    if (length !== key.end - key.start) return false;
    const valueAt = at + lengthBytes(length);
    return sameBytes(u8, valueAt + lengthBytesAt(u8, valueAt), key.buffer, key.start, length);
  }

  /**
   * Changes the length of the value to `valueLength`, if the block and the layout of the record allow it. Keeps
   * the first bytes of the value and the expiry. Returns false and changes nothing if a new record is needed. If
   * `expiryAtMs` is not `NO_EXPIRY`, the record must have space for an expiry.
   */
  resizeInPlace(record: Address, valueLength: number, expiryAtMs: number): boolean {
    const u8 = this.arena.u8s[record >>> SEGMENT_SHIFT];
    const start = (record & SEGMENT_MASK) << 3;
    const hasExpiry = (u8[start] & EXPIRY_FLAG) !== 0;
    if (!hasExpiry && expiryAtMs !== NO_EXPIRY) return false;
    const keyLengthAt = start + (hasExpiry ? 12 : 4);
    const keyLength = readLength(u8, keyLengthAt);
    const valueLengthAt = keyLengthAt + lengthBytes(keyLength);
    const oldLength = readLength(u8, valueLengthAt);
    if (oldLength === valueLength) return true;
    if (oldLength <= SHORT_LENGTH_MAX !== valueLength <= SHORT_LENGTH_MAX) return false;
    const rest = valueLengthAt + lengthBytes(valueLength) - start + keyLength;
    if (!sameBlock(rest + oldLength, rest + valueLength)) return false;
    writeLength(u8, valueLengthAt, valueLength);
    return true;
  }

  /**
   * The usual case of `resizeInPlace` and `stamp`, in one step: a short string keeps its length, and has no expiry.
   * Returns false and changes nothing in any other case.
   */
  restampString(record: Address, encoding: number, valueLength: number, access: number): boolean {
    const u32 = this.arena.u32s[record >>> SEGMENT_SHIFT];
    const at = (record & SEGMENT_MASK) << 1;
    const lengths = u32[at + 1];
    if ((u32[at] & (EXPIRY_FLAG | TYPE_MASK)) !== TYPE_STRING || (lengths & 0xff) > SHORT_LENGTH_MAX) return false;
    if (valueLength > SHORT_LENGTH_MAX || ((lengths >>> 8) & 0xff) !== valueLength) return false;
    u32[at] = TYPE_STRING | (encoding << ENCODING_SHIFT) | (access << ACCESS_SHIFT);
    return true;
  }

  /** Sets encoding, expiry and access clock. The record must have space for the expiry. */
  stamp(record: Address, encoding: number, expiryAtMs: number, access: number): void {
    const hasExpiry = (this.header(record) & EXPIRY_FLAG) !== 0;
    this.writeHeader(record, this.type(record), encoding, hasExpiry, access);
    if (hasExpiry) this.writeExpiry(record, expiryAtMs);
  }

  /** Prefetches each record, for a caller that reads their keys or values next. See `loadBlock`. */
  fetch(records: readonly Address[], count: number): number {
    const { u32s } = this.arena;
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= loadBlock(u32s, records[i]);
    return sum;
  }

  /** Prefetches the first word of each record, which is nearly always in one cache line with the expiry. See `loadBlock`. */
  fetchHeaders(records: readonly Address[], count: number): number {
    let sum = 0;
    for (let i = 0; i < count; i++) sum ^= this.header(records[i]);
    return sum;
  }

  private header(record: Address): number {
    return this.arena.u32s[record >>> SEGMENT_SHIFT][(record & SEGMENT_MASK) << 1];
  }

  private writeHeader(record: Address, type: number, encoding: number, hasExpiry: boolean, access: number): void {
    this.arena.u32s[record >>> SEGMENT_SHIFT][(record & SEGMENT_MASK) << 1] =
      kindBits(type, encoding) | (hasExpiry ? EXPIRY_FLAG : 0) | (access << ACCESS_SHIFT);
  }

  private writeExpiry(record: Address, expiryAtMs: number): void {
    const at = (record & SEGMENT_MASK) << 1;
    const u32 = this.arena.u32s[record >>> SEGMENT_SHIFT];
    const high = Math.floor(expiryAtMs / TWO_TO_32);
    u32[at + 1] = expiryAtMs - high * TWO_TO_32;
    u32[at + 2] = high;
  }

  private keyLengthAt(u8: Uint8Array, record: Address): number {
    const start = (record & SEGMENT_MASK) << 3;
    return start + ((u8[start] & EXPIRY_FLAG) !== 0 ? 12 : 4);
  }
}
