/**
 * KeySet: remembers millions of keys in eight bytes each, by their CRC-64. With ten million keys, the chance that any one of
 * ten million others is taken for a member is about 1 in 200,000.
 */
import type { Bytes } from '../../base';
import { crc64, NumberList } from '../../storage';

export class KeySet {
  private readonly added = new NumberList();
  private sorted: BigUint64Array | null = null;
  private readonly hash = new BigUint64Array(1);
  private readonly halves = new Uint32Array(this.hash.buffer);

  /** The hashes in the order of their addition, for `addBytes`. Like `add`, these must not be used after `has`. */
  get bytes(): Uint8Array {
    return new Uint8Array(Uint32Array.from(this.added.all).buffer);
  }

  get size(): number {
    return this.added.length / 2;
  }

  addBytes(bytes: Buffer): void {
    for (let at = 0; at + 8 <= bytes.length; at += 8) {
      this.added.push(bytes.readUInt32LE(at));
      this.added.push(bytes.readUInt32LE(at + 4));
    }
  }

  /** It must not be called after `has`. */
  add(database: number, key: Bytes): void {
    this.hashOf(database, key);
    this.added.push(this.halves[0]);
    this.added.push(this.halves[1]);
  }

  has(database: number, key: Bytes): boolean {
    if (this.sorted === null) {
      this.sorted = new BigUint64Array(Uint32Array.from(this.added.all).buffer).sort();
      this.added.truncate(0);
    }
    this.hashOf(database, key);
    const { hash, sorted } = this;
    let [low, high] = [0, sorted.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      if (sorted[middle] < hash[0]) low = middle + 1;
      else high = middle;
    }
    return sorted[low] === hash[0];
  }

  /** A CRC is linear, so the start value is scrambled. Otherwise another database would act like another first byte of the key. */
  private hashOf(database: number, { buffer, start, end }: Bytes): void {
    this.halves[0] = Math.imul(database + 1, 0x9e3779b1);
    this.halves[1] = Math.imul(end - start + database, 0x85ebca6b);
    crc64(buffer, start, end, this.halves);
  }
}
