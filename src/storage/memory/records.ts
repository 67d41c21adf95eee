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
 * Three bits hold only the six native types of Redis. For the types after them, the modules, the two fields swap their
 * jobs: the first says whether the value is in the record (6) or has a root (7), and the second counts the types.
 *
 * A raw string and a hash in a listpack have *forms* for compression, which are three further values of the encoding field.
 * `encoding` and `value` answer as if the record were plain.
 *
 * The address of a record changes when its size class changes. Only the index may keep an address across a write.
 */
import { Bytes, copyBytes, sameBytes } from '../../base';
import { CompressedValues } from '../compression/compressed-values';
import { sameBlock, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from './arena';
import { lengthBytes, lengthBytesAt, readLength, SHORT_LENGTH_MAX, writeLength } from './lengths';
import { loadBlock } from './prefetch';

/** Value types, in the order of Redis' RDB and TYPE. */
export const TYPE_STRING = 0;
export const TYPE_LIST = 1;
export const TYPE_SET = 2;
export const TYPE_SORTED_SET = 3;
export const TYPE_HASH = 4;
export const TYPE_STREAM = 5;
export const TYPE_FIRST_MODULE = 6;
export const TYPES_MAX = TYPE_FIRST_MODULE + 16;

export const ENCODING_RAW = 0;
export const ENCODING_INT = 1;
export const ENCODING_EMBSTR = 2;
export const ENCODING_LISTPACK = 3;
export const ENCODING_INTSET = 4;
/**
 * From this encoding on, the value is the address of the collection's root, in 4 bytes: see collection.ts. The only
 * exception is ENCODING_LISTPACK_EX.
 */
export const ENCODING_QUICKLIST = 5;
export const ENCODING_HASHTABLE = 6;
export const ENCODING_SKIPLIST = 7;
export const ENCODING_STREAM = 8;
/** The encodings of hashes whose fields may have expiries: a listpack in the record, and a root. */
export const ENCODING_LISTPACK_EX = 9;
export const ENCODING_HASHTABLE_EX = 10;
/** A value of a module has this encoding if it has a root, and otherwise ENCODING_RAW. */
export const ENCODING_ROOT = 11;
/** No record has these encodings of older versions of Redis, but the values in their files do. */
export const ENCODING_ZIPLIST = 12;
export const ENCODING_ZIPMAP = 13;
export const ENCODING_LINKED_LIST = 14;

/** Names of the encodings, as OBJECT ENCODING returns them. */
export const ENCODING_NAMES = [
  'raw',
  'int',
  'embstr',
  'listpack',
  'intset',
  'quicklist',
  'hashtable',
  'skiplist',
  'stream',
  'listpackex',
  'hashtable',
  'raw',
  'ziplist',
  'zipmap',
  'linkedlist',
] as const;

export const FORM_PLAIN = 0;
/** The value is plain, and is queued for compression or held as hot. */
export const FORM_WAITING = 13;
/** The value is plain, because it was changed in place. */
export const FORM_EDITED = 14;
export const FORM_COMPRESSED = 15;

/** Stands for "the key does not expire". */
export const NO_EXPIRY = 0;

const TYPE_MASK = 0x07;
const ENCODING_SHIFT = 3;
const ENCODING_MASK = 0x0f;
const MODULE_IN_RECORD = 6;
const MODULE_WITH_ROOT = 7;
const EXPIRY_FLAG = 0x80;
const ACCESS_SHIFT = 8;
/** Strings and hashes are the types without these two bits. */
const FORMLESS_BITS = 0x03;
const FORM_BITS = (ENCODING_MASK << ENCODING_SHIFT) | FORMLESS_BITS;
const COMPRESSED_BITS = FORM_COMPRESSED << ENCODING_SHIFT;
/** The encoding, by the first byte of a record. */
const ENCODINGS = Uint8Array.from({ length: 256 }, (_, header) => encodingIn(header));

/** A record whose value has at least this length reserves space for an expiry. */
const RESERVE_EXPIRY_FROM = 4096;
const TWO_TO_32 = 4294967296;

/** Length of a value that is the address of a root. */
export const ROOT_BYTES = 4;

/** Reads and writes the parts of a record. Use the one of your keyspace, `keyspace.records`. */
export class Records {
  /** @internal */
  readonly compressed = new CompressedValues();
  private readonly scratch = new Bytes();

  constructor(private readonly arena: Arena) {}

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
    if (this.isCompressed(record)) this.compressed.countValue(this.stored(record, this.scratch), -1);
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
    const header = this.header(record);
    return (header & TYPE_MASK) < MODULE_IN_RECORD ? header & TYPE_MASK : moduleType(header);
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
    const header = this.header(record);
    return (header & FORMLESS_BITS) === 0 && ENCODINGS[header & 0xff] === plainEncoding(header);
  }

  /** @internal */
  form(record: Address): number {
    return formIn(this.header(record));
  }

  /** @internal Needs `hasForms`. It changes only the header. */
  setForm(record: Address, form: number): void {
    this.setEncoding(record, form === FORM_PLAIN ? this.encoding(record) : form);
    if (form === FORM_COMPRESSED) this.compressed.forgetReads();
  }

  /** @internal */
  isCompressed(record: Address): boolean {
    return (this.header(record) & FORM_BITS) === COMPRESSED_BITS;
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

  /** Points `into` at the value's bytes. Those of a compressed value are a copy, which lasts while three others are read. */
  value(record: Address, into: Bytes): Bytes {
    this.stored(record, into);
    const isCompressed = (into.buffer[(record & SEGMENT_MASK) << 3] & FORM_BITS) === COMPRESSED_BITS;
    return isCompressed ? this.compressed.read(record, into) : into;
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

/** Whether a value with this encoding is the address of a root. */
function isRooted(encoding: number): boolean {
  return encoding >= ENCODING_QUICKLIST && encoding !== ENCODING_LISTPACK_EX;
}

/** Returns the bits 0–6 of a header. */
function kindBits(type: number, encoding: number): number {
  if (type < TYPE_FIRST_MODULE) return type | (encoding << ENCODING_SHIFT);
  return (isRooted(encoding) ? MODULE_WITH_ROOT : MODULE_IN_RECORD) | ((type - TYPE_FIRST_MODULE) << ENCODING_SHIFT);
}

function moduleType(header: number): number {
  return TYPE_FIRST_MODULE + ((header >>> ENCODING_SHIFT) & ENCODING_MASK);
}

function encodingIn(header: number): number {
  if ((header & TYPE_MASK) === MODULE_WITH_ROOT) return ENCODING_ROOT;
  if ((header & TYPE_MASK) === MODULE_IN_RECORD) return ENCODING_RAW;
  return formIn(header) === FORM_PLAIN ? (header >>> ENCODING_SHIFT) & ENCODING_MASK : plainEncoding(header);
}

function formIn(header: number): number {
  const field = (header >>> ENCODING_SHIFT) & ENCODING_MASK;
  return field >= FORM_WAITING && (header & FORMLESS_BITS) === 0 ? field : FORM_PLAIN;
}

function plainEncoding(header: number): number {
  return (header & TYPE_MASK) === TYPE_STRING ? ENCODING_RAW : ENCODING_LISTPACK;
}
