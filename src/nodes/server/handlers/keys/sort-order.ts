/**
 * SortOrder: finds the first of many texts, ordered by weight, then by the texts themselves, and finally by their
 * indexes.
 *
 * So no two texts compare as equal, and every algorithm gives the same result. If only few are wanted, a heap holds
 * the best ones so far, and most texts need only one comparison. Otherwise all are sorted in typed arrays: short
 * runs by insertion, then by merging. For a million numbers that takes half the time of `TypedArray.sort` with a
 * function (measured, Node 20).
 */
import type { Texts } from './sort-texts';

/** Up to this length insertion is faster than merging. */
const RUN_LENGTH = 8;
/** A heap is used if it would hold at most one in this many texts. */
const HEAP_PAYS_FROM = 8;

export class SortOrder {
  constructor(
    private readonly texts: Texts,
    private readonly weights: Float64Array,
    private readonly isDescending: boolean,
  ) {}

  /** The indexes of the first `count` texts, in order, or of all texts if there are fewer. */
  first(count: number): Uint32Array {
    const { length } = this.weights;
    if (count * HEAP_PAYS_FROM <= length) return this.sort(this.select(count));
    const all = new Uint32Array(length);
    for (let i = 0; i < length; i++) all[i] = i;
    return this.sort(all);
  }

  private isBefore(i: number, j: number): boolean {
    const weight = this.weights[i];
    const other = this.weights[j];
    if (weight !== other) return weight < other !== this.isDescending;
    const difference = this.texts.compare(i, j);
    return difference === 0 ? i < j : difference < 0 !== this.isDescending;
  }

  // ── few of many ─────────────────────────────────────────────────────────────────────────────────────────────

  /** The indexes of the first `count` texts, in no order. */
  private select(count: number): Uint32Array {
    // In this heap each text comes after its two children, so the last of all is at the top.
    const heap = new Uint32Array(count);
    if (count === 0) return heap;
    for (let i = 0; i < count; i++) heap[i] = i;
    for (let i = (count >>> 1) - 1; i >= 0; i--) this.sink(heap, i);
    for (let i = count; i < this.weights.length; i++) {
      if (!this.isBefore(i, heap[0])) continue;
      heap[0] = i;
      this.sink(heap, 0);
    }
    return heap;
  }

  /** Moves the text at an index of the heap down until it comes after its children. */
  private sink(heap: Uint32Array, place: number): void {
    const sinking = heap[place];
    for (;;) {
      let below = place * 2 + 1;
      if (below >= heap.length) break;
      if (below + 1 < heap.length && this.isBefore(heap[below], heap[below + 1])) below++;
      if (!this.isBefore(sinking, heap[below])) break;
      heap[place] = heap[below];
      place = below;
    }
    heap[place] = sinking;
  }

  // ── all ─────────────────────────────────────────────────────────────────────────────────────────────────────

  private sort(numbers: Uint32Array): Uint32Array {
    const { length } = numbers;
    for (let start = 0; start < length; start += RUN_LENGTH) {
      this.insert(numbers, start, Math.min(start + RUN_LENGTH, length));
    }
    let from: Uint32Array = numbers;
    let to: Uint32Array = new Uint32Array(length);
    for (let width = RUN_LENGTH; width < length; width *= 2) {
      for (let start = 0; start < length; start += width * 2) {
        this.merge(from, to, start, Math.min(start + width, length), Math.min(start + width * 2, length));
      }
      [from, to] = [to, from];
    }
    return from;
  }

  /** Sorts a run in place by insertion. */
  private insert(numbers: Uint32Array, start: number, end: number): void {
    for (let i = start + 1; i < end; i++) {
      const number = numbers[i];
      let at = i;
      for (; at > start && this.isBefore(number, numbers[at - 1]); at--) numbers[at] = numbers[at - 1];
      numbers[at] = number;
    }
  }

  /** Merges two adjacent runs into `to`. */
  private merge(from: Uint32Array, to: Uint32Array, start: number, middle: number, end: number): void {
    let left = start;
    let right = middle;
    for (let at = start; at < end; at++) {
      const takesLeft = right === end || (left < middle && !this.isBefore(from[right], from[left]));
      to[at] = takesLeft ? from[left++] : from[right++];
    }
  }
}
