/**
 * Matches: the results of a geo search, and the order in which they are replied.
 *
 * Results are stored as columns of numbers, so a search with a hundred thousand results allocates no object for any
 * of them. If only some results are wanted, a heap collects the nearest or farthest ones without sorting the
 * others. Matches at the same distance keep the order in which they were found.
 */
import { requireScratch } from '../../base';

const CAPACITY_MIN = 64;
/** Larger columns are released after the command. */
const CAPACITY_KEPT_MAX = 65_536;

/** Order by distance: none, nearest first, farthest first. */
export const UNSORTED = 0;
export const ASCENDING = 1;
export const DESCENDING = -1;

export class Matches {
  count = 0;
  /** Positions of the members in the sorted set. */
  positions: Float64Array = new Float64Array(CAPACITY_MIN);
  scores: Float64Array = new Float64Array(CAPACITY_MIN);
  /** In meters. */
  distances: Float64Array = new Float64Array(CAPACITY_MIN);

  clear(): void {
    this.count = 0;
    if (this.positions.length > CAPACITY_KEPT_MAX) this.resize(CAPACITY_MIN);
  }

  add(position: number, score: number, distance: number): void {
    const { count } = this;
    if (count === this.positions.length) this.resize(count * 2);
    this.positions[count] = position;
    this.scores[count] = score;
    this.distances[count] = distance;
    this.count = count + 1;
  }

  /** The indexes of the first `wanted` matches in an order. */
  inOrder(order: number, wanted: number): Uint32Array {
    const count = Math.min(wanted, this.count);
    if (order === UNSORTED) return this.found(count);
    // This is a heapsort, because `sort` with a function would copy the array to the V8 heap twice.
    const heap = this.select(order, count);
    for (let end = count - 1; end > 0; end--) {
      const last = heap[0];
      heap[0] = heap[end];
      heap[end] = last;
      this.sink(heap, order, 0, end);
    }
    return heap;
  }

  private found(count: number): Uint32Array {
    const numbers = new Uint32Array(count);
    for (let i = 0; i < count; i++) numbers[i] = i;
    return numbers;
  }

  /** Negative if match a is replied before match b. */
  private compare(order: number, a: number, b: number): number {
    return (this.distances[a] - this.distances[b]) * order || a - b;
  }

  /** The first `wanted` matches, as a heap with the last of them at the top. */
  private select(order: number, wanted: number): Uint32Array {
    const heap = this.found(wanted);
    for (let i = (wanted >>> 1) - 1; i >= 0; i--) this.sink(heap, order, i);
    for (let i = wanted; i < this.count; i++) {
      if (this.compare(order, i, heap[0]) >= 0) continue;
      heap[0] = i;
      this.sink(heap, order, 0);
    }
    return heap;
  }

  private sink(heap: Uint32Array, order: number, at: number, end = heap.length): void {
    const match = heap[at];
    for (let child = at * 2 + 1; child < end; child = at * 2 + 1) {
      if (child + 1 < end && this.compare(order, heap[child + 1], heap[child]) > 0) child++;
      if (this.compare(order, heap[child], match) <= 0) break;
      heap[at] = heap[child];
      at = child;
    }
    heap[at] = match;
  }

  private resize(capacity: number): void {
    requireScratch(28 * capacity);
    this.positions = resized(this.positions, capacity);
    this.scores = resized(this.scores, capacity);
    this.distances = resized(this.distances, capacity);
  }
}

function resized(column: Float64Array, capacity: number): Float64Array {
  const larger = new Float64Array(capacity);
  larger.set(column.length <= capacity ? column : column.subarray(0, capacity));
  return larger;
}
