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
 * The *text* of a member is its value, or else its name. It may be compressed, which its length says. Readers get a copy then.
 *
 * The type of the collection defines the prefix length and the kind of tail. Therefore blocks need no header.
 */
import { asBuffer, Bytes, copyBytes, sameBytes, wordsOf } from '../../base';
import { countPart, type Recoder } from '../compression/parts';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import {
  isCompressedAt,
  lengthBytes,
  lengthBytesAt,
  LONG_LENGTH_BYTES,
  readLength,
  readStoredLength,
  COMPRESSED_LENGTH_MAX,
  SHORT_LENGTH_MAX,
  writeCompressedLength,
  writeLength,
} from '../memory/lengths';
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
  private readonly text = new Bytes();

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
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = this.textAt(address);
    if (u8[at] > SHORT_LENGTH_MAX) this.releaseText(address, u8, at);
    this.arena.free(address, this.sizeBy(address, u8, at));
  }

  sizeOf(address: Address): number {
    return this.sizeBy(address, this.arena.u8s[address >>> SEGMENT_SHIFT], this.textAt(address));
  }

  /** Points `into` at the name. */
  key(address: Address, into: Bytes): Bytes {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    return this.read(address, u8, ((address & SEGMENT_MASK) << 3) + this.prefixBytes, into);
  }

  hasKey(address: Address, name: Bytes): boolean {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const length = u8[at];
    if (length > SHORT_LENGTH_MAX) return this.hasLongKey(address, name);
    return length === name.end - name.start && sameBytes(u8, at + 1, name.buffer, name.start, length);
  }

  private hasLongKey(address: Address, name: Bytes): boolean {
    const { buffer, start, length } = this.key(address, this.text);
    return length === name.length && sameBytes(buffer, start, name.buffer, name.start, length);
  }

  /** Compares the member's name with `name`, byte by byte: returns a number below 0, 0, or a number above 0. */
  compareKey(address: Address, name: Bytes): number {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    if (u8[at] <= SHORT_LENGTH_MAX) return compareBytes(u8, at + 1, at + 1 + u8[at], name.buffer, name.start, name.end);
    const { buffer, start, end } = this.key(address, this.text);
    return compareBytes(buffer, start, end, name.buffer, name.start, name.end);
  }

  /** Position of the tail in the segment's bytes. */
  tailAt(address: Address): number {
    const at = ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    return at + lengthBytesAt(u8, at) + readLength(u8, at);
  }

  /** Points `into` at the value. */
  value(address: Address, into: Bytes): Bytes {
    return this.read(address, this.arena.u8s[address >>> SEGMENT_SHIFT], this.textAt(address), into);
  }

  /** Overwrites a plain value with one of the same length. Returns false, and does nothing, in any other case. */
  overwrite(address: Address, { buffer, start, end }: Bytes): boolean {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = this.textAt(address);
    if (isCompressedAt(u8, at) || readLength(u8, at) !== end - start) return false;
    this.arena.compressed.changing(address);
    copyBytes(buffer, start, end, u8, at + lengthBytesAt(u8, at));
    return true;
  }

  /** The length of the text if it is plain, and −1 if it is compressed. */
  plainTextLength(address: Address): number {
    const u8 = this.arena.u8s[address >>> SEGMENT_SHIFT];
    const at = this.textAt(address);
    return isCompressedAt(u8, at) ? -1 : readLength(u8, at);
  }

  /** Returns a new block with the text in the form that the recoder wants, or 0. The caller must free the old one. */
  recode(address: Address, part: number, recoder: Recoder): Address {
    const { arena, text } = this;
    const u8 = arena.u8s[address >>> SEGMENT_SHIFT];
    const at = this.textAt(address);
    const recoded = recoder.recode(part, address, storedAt(u8, at, text), isCompressedAt(u8, at), false);
    if (recoded === null || (recoded.isCompressed && recoded.bytes.length > COMPRESSED_LENGTH_MAX)) return 0;
    const { bytes, isCompressed } = recoded;
    const start = (address & SEGMENT_MASK) << 3;
    const made = this.allocate(
      at - start + (isCompressed ? LONG_LENGTH_BYTES : lengthBytes(bytes.length)) + bytes.length,
    );
    const to = arena.u8s[made >>> SEGMENT_SHIFT];
    const lengthAt = copyBytes(u8, start, at, to, (made & SEGMENT_MASK) << 3);
    const textAt = (isCompressed ? writeCompressedLength : writeLength)(to, lengthAt, bytes.length);
    copyBytes(bytes.buffer, bytes.start, bytes.end, to, textAt);
    if (isCompressed) countPart(arena, made, bytes, at - start + LONG_LENGTH_BYTES, 1);
    return made;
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

  /** The position of the length of the text. */
  private textAt(address: Address): number {
    if (!this.hasValue) return ((address & SEGMENT_MASK) << 3) + this.prefixBytes;
    const at = this.tailAt(address);
    return this.arena.u8s[address >>> SEGMENT_SHIFT][at] === EXPIRY_MARK ? at + EXPIRY_BYTES : at;
  }

  private read(address: Address, u8: Uint8Array, at: number, into: Bytes): Bytes {
    if (u8[at] <= SHORT_LENGTH_MAX) return into.set(u8, at + 1, at + 1 + u8[at]);
    storedAt(u8, at, into);
    return isCompressedAt(u8, at) ? this.arena.compressed.read(address, into) : into;
  }

  private releaseText(address: Address, u8: Uint8Array, at: number): void {
    const otherBytes = at + LONG_LENGTH_BYTES - ((address & SEGMENT_MASK) << 3);
    if (isCompressedAt(u8, at)) countPart(this.arena, address, storedAt(u8, at, this.text), otherBytes, -1);
    else this.arena.compressed.changing(address);
  }

  private sizeBy(address: Address, u8: Uint8Array, textAt: number): number {
    return (
      textAt +
      lengthBytesAt(u8, textAt) +
      readStoredLength(u8, textAt) +
      this.tailBytes -
      ((address & SEGMENT_MASK) << 3)
    );
  }

  private size(nameLength: number, valueLength: number): number {
    const tail = this.hasValue ? lengthBytes(valueLength) + valueLength : this.tailBytes;
    return this.prefixBytes + lengthBytes(nameLength) + nameLength + tail;
  }
}

function storedAt(u8: Uint8Array, at: number, into: Bytes): Bytes {
  const start = at + lengthBytesAt(u8, at);
  return into.set(u8, start, start + readStoredLength(u8, at));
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
