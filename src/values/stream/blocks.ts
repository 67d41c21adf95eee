/** Where the fixed fields of groups, consumers and producers begin. */
import { SEGMENT_MASK, type Address } from '../../storage/memory/arena';

/** The position of a block's first word in the words of its segment. */
export function wordOf(block: Address): number {
  return (block & SEGMENT_MASK) << 1;
}

/** The position of a block's first double in the doubles of its segment. */
export function doubleOf(block: Address): number {
  return block & SEGMENT_MASK;
}
