/**
 * Chooses random elements of a collection, for HRANDFIELD, SRANDMEMBER, SPOP and ZRANDMEMBER. The choice is uniform
 * for collections of any size.
 */
import type { Random } from '../base';

/** A collection that can be iterated, and whose position can be set to a random element. */
export interface Samplable {
  readonly length: number;
  /** The position of the current element, which is different for each element. */
  position: number;
  start(): void;
  next(): boolean;
  pick(random: Random): void;
}

/**
 * Above this share of the elements, one iteration over all is faster than drawing until enough different ones are
 * found.
 */
const WALK_FROM_SHARE = 1 / 3;

/**
 * Positions of `count` different elements, or of all if there are fewer. Every subset is equally likely. The order
 * is that of the iteration or of the drawing.
 */
export function sample(collection: Samplable, count: number, random: Random): number[] {
  const { length } = collection;
  if (count < length * WALK_FROM_SHARE) {
    const drawn = new Set<number>();
    while (drawn.size < count) {
      collection.pick(random);
      drawn.add(collection.position);
    }
    return [...drawn];
  }
  // Selection sampling (Knuth, The Art of Computer Programming, 3.4.2, algorithm S).
  const positions: number[] = [];
  let wanted = Math.min(count, length);
  let left = length;
  for (collection.start(); wanted > 0 && collection.next(); left--) {
    if (wanted < left && random.below(left) >= wanted) continue;
    positions.push(collection.position);
    wanted--;
  }
  return positions;
}
