/**
 * OpenMembers: the members of the objects that the parser has begun and not ended, as a stack off the V8 heap.
 *
 * It finds names that occur twice in an object. As in Redis, such a member keeps its first place and its last value.
 * Positions are those in the canonical text, where equal names have equal bytes.
 */
import { sameBytes } from '../../../base';
import type { KeyHash } from '../../../storage/tables/key-hash';
import { CLOSE_OBJECT, COMMA } from './syntax';
import type { TextBuffer } from './text-buffer';

/** The words of a member: its position, the length of its name, and the member whose text takes its place. */
const START = 0;
const LENGTH = 1;
const SOURCE = 2;
const WORDS = 3;
const DROPPED = -1;
/** Up to so many names are compared in pairs, which is faster than hashing them. */
const PAIRED_MAX = 24;
const KEPT_WORDS_MAX = 64 * 1024;
const NO_WORDS = new Int32Array(0);

export class OpenMembers {
  /** The end of the stack. The parser remembers it as the `base` of an object, and sets it back. */
  top = 0;
  private words = NO_WORDS;
  private table = NO_WORDS;

  constructor(private readonly hash: KeyHash) {}

  clear(): void {
    this.top = 0;
    if (this.words.length > KEPT_WORDS_MAX) this.words = this.table = NO_WORDS;
  }

  push(start: number, nameEnd: number): void {
    const { top } = this;
    if (top === this.words.length) {
      const larger = new Int32Array(2 * top + PAIRED_MAX * WORDS);
      larger.set(this.words);
      this.words = larger;
    }
    const { words } = this;
    words[top + START] = start;
    words[top + LENGTH] = nameEnd - start;
    words[top + SOURCE] = top;
    this.top = top + WORDS;
  }

  /** Marks the repeated names from `base` on, and returns whether there are any. Position p is `text[p + shift]`. */
  markRepeated(base: number, text: Uint8Array, shift: number): boolean {
    const { top, words } = this;
    if (top - base > PAIRED_MAX * WORDS) return this.markByHash(base, text, shift);
    let isAny = false;
    let seen = 0;
    for (let member = base; member < top; member += WORDS) {
      const start = words[member + START] + shift;
      const length = words[member + LENGTH];
      // A name whose bit is new differs from all before it.
      const bit = 1 << (7 * length + 3 * text[start + 1] + text[start + length - 2]);
      let first = (seen & bit) === 0 ? member : base;
      seen |= bit;
      while (first < member && !this.areSame(first, member, text, shift)) first += WORDS;
      if (first === member) continue;
      this.mark(first, member);
      isAny = true;
    }
    return isAny;
  }

  /** Rewrites the object at the end of `out` without the members that were marked. */
  dropRepeated(base: number, out: TextBuffer): void {
    const { top, words } = this;
    const start = words[base + START];
    const end = out.length;
    for (let member = base; member < top; member += WORDS) {
      const source = words[member + SOURCE];
      if (source === DROPPED) continue;
      const next = source + WORDS < top ? words[source + WORDS + START] : end;
      out.bytes(out.buffer, words[source + START], next - 1);
      out.byte(COMMA);
    }
    out.buffer[out.length - 1] = CLOSE_OBJECT;
    out.buffer.copyWithin(start, end, out.length);
    out.length -= end - start;
  }

  private markByHash(base: number, text: Uint8Array, shift: number): boolean {
    const { top, words } = this;
    const mask = (2 << (32 - Math.clz32((top - base) / WORDS))) - 1;
    if (this.table.length <= mask) this.table = new Int32Array(mask + 1);
    const table = this.table.fill(-1, 0, mask + 1);
    let isAny = false;
    for (let member = base; member < top; member += WORDS) {
      const start = words[member + START] + shift;
      let place = this.hash.of(text, start, start + words[member + LENGTH]) & mask;
      while (table[place] >= 0 && !this.areSame(table[place], member, text, shift)) place = (place + 1) & mask;
      if (table[place] < 0) {
        table[place] = member;
      } else {
        this.mark(table[place], member);
        isAny = true;
      }
    }
    return isAny;
  }

  private areSame(a: number, b: number, text: Uint8Array, shift: number): boolean {
    const { words } = this;
    if (words[a + LENGTH] !== words[b + LENGTH]) return false;
    return sameBytes(text, words[a + START] + shift, text, words[b + START] + shift, words[a + LENGTH]);
  }

  private mark(first: number, repeated: number): void {
    this.words[first + SOURCE] = repeated;
    this.words[repeated + SOURCE] = DROPPED;
  }
}
