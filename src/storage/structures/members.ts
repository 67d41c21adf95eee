/**
 * Members: the layout of one element of a large collection in the arena. Each element is a block. A hash table
 * (see tables.ts), an ordered tree (ordered-tree.ts), or both point at it.
 *
 *   [prefix]    fixed bytes that the collection defines: the score of a sorted set
 *   1 or 5 B    name length (see lengths.ts), name bytes: the field, the member, an ID
 *   [tail]      data after the name: the value of a hash's field, with its own length
 *
 * If a field of a hash has an expiry, its tail begins with the byte 255, which no length begins with, and the expiry in
 * 6 bytes. So fields without an expiry need no space for it.
 *
 * The type of the collection defines the prefix length and the kind of tail. Therefore blocks need no header.
 */
import { asBuffer, copyBytes, sameBytes, wordsOf, type Bytes } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import { lengthBytes, lengthBytesAt, readLength, writeLength } from '../memory/lengths';
import { NO_EXPIRY } from '../memory/records';

/** The first byte of a tail with an expiry, and the number of bytes before its value. */
const EXPIRY_MARK = 255;
export const EXPIRY_BYTES = 7;
const TWO_TO_32 = 4294967296;

/** The data after a member's name. */
export type Tail =
  /** No data. */
  | 'none'
  /** A value: its length and its bytes. */
  | 'value'
  /** A fixed number of bytes. */
  | number;

export class Members {
  private readonly hasValue: boolean;
  private readonly tailBytes: number;

  constructor(
    readonly arena: Arena,
    /** Number of bytes before the name length: a multiple of 8. */
    private readonly prefixBytes: number,
    tail: Tail,
    /** The compactor never moves `fixed` members, nor the nodes of their trees. */
    private readonly kind: 'movable' | 'fixed' = 'movable',
  ) {
    this.hasValue = tail === 'value';
    this.tailBytes = typeof tail === 'number' ? tail : 0;
  }

  /**
   * Creates a block with this name. The caller must write the prefix and the tail. `valueLength` and `expiryAtMs`
   * are used only if the tail is a value.
   */
  create(name: Bytes, valueLength: number, expiryAtMs = NO_EXPIRY): Address {
    const length = name.end - name.start;
    const expiryBytes = expiryAtMs === NO_EXPIRY ? 0 : EXPIRY_BYTES;
    const address = this.allocate(this.size(length, valueLength) + expiryBytes);
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = writeLength(u8, ((address & SEGMENT_MASK) << 3) + this.prefixBytes, length);
    const end = copyBytes(name.buffer, name.start, name.end, u8, at);
    if (expiryBytes > 0) writeExpiry(u8, end, expiryAtMs);
    if (this.hasValue) writeLength(u8, end + expiryBytes, valueLength);
    return address;
  }

  allocate(bytes: number): Address {
    return this.kind === 'fixed' ? this.arena.allocateFixed(bytes) : this.arena.allocate(bytes);
  }

  free(address: Address): void {
    this.arena.free(address, this.sizeOf(address));
  }

  sizeOf(address: Address): number {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const length = readLength(u8, at);
    if (!this.hasValue) return this.size(length, 0);
    const tailAt = at + lengthBytes(length) + length;
    const expiryBytes = u8[tailAt] === EXPIRY_MARK ? EXPIRY_BYTES : 0;
    return this.size(length, readLength(u8, tailAt + expiryBytes)) + expiryBytes;
  }

  /** Points `into` at the name. */
  key(address: Address, into: Bytes): Bytes {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const start = at + lengthBytesAt(u8, at);
    return into.set(u8, start, start + readLength(u8, at));
  }

  hasKey(address: Address, name: Bytes): boolean {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const length = readLength(u8, at);
    if (length !== name.end - name.start) return false;
    return sameBytes(u8, at + lengthBytes(length), name.buffer, name.start, length);
  }

  /** Compares the member's name with `name`, byte by byte: returns a number below 0, 0, or a number above 0. */
  compareKey(address: Address, name: Bytes): number {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const start = at + lengthBytesAt(u8, at);
    return compareBytes(u8, start, start + readLength(u8, at), name.buffer, name.start, name.end);
  }

  /** Position of the tail in the segment's bytes. */
  tailAt(address: Address): number {
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    return at + lengthBytesAt(u8, at) + readLength(u8, at);
  }

  /** Points `into` at the value. */
  value(address: Address, into: Bytes): Bytes {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    let at = this.tailAt(address);
    if (u8[at] === EXPIRY_MARK) at += EXPIRY_BYTES;
    const start = at + lengthBytesAt(u8, at);
    return into.set(u8, start, start + readLength(u8, at));
  }

  /** When the field expires, in milliseconds since the epoch; `NO_EXPIRY` if it does not. */
  expiry(address: Address): number {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = this.tailAt(address);
    if (u8[at] !== EXPIRY_MARK) return NO_EXPIRY;
    const low = (u8[at + 1] | (u8[at + 2] << 8) | (u8[at + 3] << 16) | (u8[at + 4] << 24)) >>> 0;
    return low + (u8[at + 5] | (u8[at + 6] << 8)) * TWO_TO_32;
  }

  /** Replaces the expiry of a field that has one. */
  setExpiry(address: Address, expiryAtMs: number): void {
    writeExpiry(this.arena.u8s[address >>> SEGMENT_SHIFT], this.tailAt(address), expiryAtMs);
  }

  /** The number in the first 8 bytes of the prefix. */
  score(address: Address): number {
    return this.arena.f64s[address >>> SEGMENT_SHIFT][address & SEGMENT_MASK];
  }

  setScore(address: Address, score: number): void {
    this.arena.f64s[address >>> SEGMENT_SHIFT][address & SEGMENT_MASK] = score;
  }

  private size(nameLength: number, valueLength: number): number {
    const tail = this.hasValue ? lengthBytes(valueLength) + valueLength : this.tailBytes;
    return this.prefixBytes + lengthBytes(nameLength) + nameLength + tail;
  }
}

function writeExpiry(u8: Uint8Array, at: number, expiryAtMs: number): void {
  const high = Math.floor(expiryAtMs / TWO_TO_32);
  u8[at] = EXPIRY_MARK;
  u8[at + 1] = expiryAtMs;
  u8[at + 2] = expiryAtMs >>> 8;
  u8[at + 3] = expiryAtMs >>> 16;
  u8[at + 4] = expiryAtMs >>> 24;
  u8[at + 5] = high;
  u8[at + 6] = high >>> 8;
}

/** Up to this length, names are compared by a loop; longer ones by memcmp. */
const LOOP_COMPARE_MAX = 64;

/**
 * Compares like memcmp; if one is a prefix of the other, the shorter one comes first. Returns a number below 0, 0,
 * or above 0.
 */
export function compareBytes(
  a: Uint8Array,
  aStart: number,
  aEnd: number,
  b: Uint8Array,
  bStart: number,
  bEnd: number,
): number {
  const length = Math.min(aEnd - aStart, bEnd - bStart);
  if (length > LOOP_COMPARE_MAX) return asBuffer(a).compare(b, bStart, bEnd, aStart, aEnd);
  const left = wordsOf(a);
  const right = wordsOf(b);
  if (length >= 4 && left !== undefined && right !== undefined) {
    // Big-endian words are in the order of their bytes. The last word overlaps the one before it.
    for (let i = 0; ; i = Math.min(i + 4, length - 4)) {
      const word = left.getUint32(aStart + i);
      const other = right.getUint32(bStart + i);
      if (word !== other) return 2 * +(word > other) - 1;
      if (i === length - 4) return aEnd - aStart - (bEnd - bStart);
    }
  }
  for (let i = 0; i < length; i++) {
    const difference = a[aStart + i] - b[bStart + i];
    if (difference !== 0) return difference;
  }
  return aEnd - aStart - (bEnd - bStart);
}
