/**
 * Texts: a list of byte strings, stored one after the other, on which SORT works.
 *
 * The elements are copied once, for two reasons. Their source can change during the command: looking up the keys of
 * a pattern removes expired keys, and the destination may be the source. And a comparison then only reads plain
 * arrays. No object is allocated per text. Memory is allocated in chunks, so nothing is moved when the list grows.
 *
 * SORT compares weights, which are numbers, before it compares texts. In alphabetic order the weight is made of the
 * first bytes of the text, which decides most comparisons.
 */
import { copyBytes, EMPTY_BUFFER, requireScratch, widen, type Bytes } from '../../../../base';
import { compareBytes } from '../../../../storage';

const CHUNK_BYTES_MIN = 4096;
const CHUNK_BYTES_MAX = 1024 * 1024;

/** Number of bytes of a text that its weight holds: as many as a double represents exactly. */
const PREFIX_BYTES = 6;

/** The weight of a missing text, which comes before all others. */
export const WEIGHT_IF_MISSING = -1;

/**
 * The first bytes of a text as a number. If two texts have different numbers, the one with the smaller number comes
 * first.
 */
export function prefixWeight({ buffer, start, end }: Bytes): number {
  let weight = 0;
  for (let i = 0; i < PREFIX_BYTES; i++) weight = weight * 256 + (start + i < end ? buffer[start + i] : 0);
  return weight;
}

export class Texts {
  count = 0;
  /** The last chunk, and the number of bytes used in it. */
  private chunk = EMPTY_BUFFER;
  private used = 0;
  private readonly chunks = [this.chunk];
  /** For each text: its chunk, and its start and end in the chunk. */
  private readonly places: Uint32Array;
  private readonly starts: Uint32Array;
  private readonly ends: Uint32Array;

  /** @param capacity the largest number of texts */
  constructor(capacity: number) {
    // This includes the weights and the order of the texts.
    requireScratch(32 * capacity);
    this.places = new Uint32Array(capacity);
    this.starts = new Uint32Array(capacity);
    this.ends = new Uint32Array(capacity);
  }

  /** Adds a copy of a text at the end of the list. */
  add({ buffer, start, end }: Bytes): void {
    if (this.used + end - start > this.chunk.length) this.grow(end - start);
    const { count, used } = this;
    this.used = copyBytes(buffer, start, end, this.chunk, used);
    this.places[count] = this.chunks.length - 1;
    this.starts[count] = used;
    this.ends[count] = this.used;
    this.count++;
  }

  /** Points `into` at text i. */
  at(i: number, into: Bytes): Bytes {
    return into.set(this.chunks[this.places[i]], this.starts[i], this.ends[i]);
  }

  /** Below 0, 0 or above 0: whether text `i` sorts before, as or after text `j`. */
  compare(i: number, j: number): number {
    const { chunks, places, starts, ends } = this;
    return compareBytes(chunks[places[i]], starts[i], ends[i], chunks[places[j]], starts[j], ends[j]);
  }

  private grow(bytes: number): void {
    const size = Math.min(this.chunk.length * 2, CHUNK_BYTES_MAX);
    requireScratch(Math.max(size, bytes));
    this.chunk = widen(new Uint8Array(Math.max(size, bytes, CHUNK_BYTES_MIN)));
    this.chunks.push(this.chunk);
    this.used = 0;
  }
}
