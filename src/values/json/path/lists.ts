/** Lists for the matches of a path. They are off the V8 heap, and unlike a NumberList they allocate nothing when reused. */
import { endianness } from 'node:os';
import type { JsonReader, Ref } from '../document/reader';

const FIRST_LENGTH = 64;
const KEPT_LENGTH_MAX = 16_384;

export class IntList {
  items = new Int32Array(FIRST_LENGTH);
  length = 0;

  /** Empties the list, and gives up its memory if that is large. */
  clear(): void {
    this.length = 0;
    if (this.items.length > KEPT_LENGTH_MAX) this.items = new Int32Array(FIRST_LENGTH);
  }

  push(value: number): void {
    if (this.length === this.items.length) {
      const larger = new Int32Array(2 * this.length);
      larger.set(this.items);
      this.items = larger;
    }
    this.items[this.length++] = value;
  }

  fill(value: number, length: number): void {
    this.length = 0;
    while (this.length < length) this.push(value);
  }
}

/** The positions of the halves of a 64-bit number. */
const HIGH = endianness() === 'LE' ? 1 : 0;
const LOW = 1 - HIGH;

/**
 * The matches that a command changes. A change moves only what follows it, so they are sorted from the end of the
 * document to its start. A value that was matched several times keeps the order of its matches.
 */
export class Targets {
  /** Each target is one 64-bit number, so that the sort needs no function and no heap. */
  private readonly pairs = new IntList();

  get length(): number {
    return this.pairs.length >> 1;
  }

  clear(): void {
    this.pairs.clear();
  }

  add(value: Ref, match: number): void {
    this.pairs.push(HIGH === 0 ? ~value : match);
    this.pairs.push(HIGH === 0 ? match : ~value);
  }

  value(i: number): Ref {
    return ~this.pairs.items[2 * i + HIGH];
  }

  /** The position of a target among the matches. */
  match(i: number): number {
    return this.pairs.items[2 * i + LOW];
  }

  sort(): void {
    if (this.length > 1) new BigUint64Array(this.pairs.items.buffer, 0, this.length).sort();
  }

  /** Drops the targets that repeat another or are inside another. */
  keepOutermost(values: JsonReader): void {
    if (this.length < 2) return;
    const { items, length } = this.pairs;
    let kept = length;
    for (let i = this.length - 1, end = 0; i >= 0; i--) {
      if (this.value(i) < end) continue;
      end = values.end(this.value(i));
      items[--kept] = items[2 * i + 1];
      items[--kept] = items[2 * i];
    }
    items.copyWithin(0, kept, length);
    this.pairs.length = length - kept;
  }
}
