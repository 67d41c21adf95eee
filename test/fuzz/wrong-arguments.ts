/**
 * Arguments for the functions of an addon: mostly of the right kind, with wrong values.
 */
import type { Random } from '../../src/base';

const EXTREMES = [-1, 0.5, NaN, Infinity, 65_536, 2 ** 31 - 1, 2 ** 31, -(2 ** 31), 2 ** 32 + 1, 2 ** 63];
/** n: a number, t: a table, b: bytes, x: anything else. */
const KINDS = ['n', 't', 'b', 'x'];

/**
 * Returns a function that makes the arguments for a list of kinds, such as "nbnn".
 * @param own numbers that the addon has returned
 * @param foreign numbers that look like them
 */
export function wrongArguments(random: Random, own: number[], foreign: number[]): (kinds: string) => unknown[] {
  const pick = <T>(values: readonly T[]): T => values[random.below(values.length)];
  const number = (): number =>
    pick([pick(own), pick(own), pick(foreign), random.below(4), random.below(100), pick(EXTREMES)]);
  const byKind = {
    n: number,
    t: () => Int32Array.from({ length: random.below(20) }, number),
    b: () => new Uint8Array(pick([0, 1, 99, 65_535, 65_536, 65_537, 140_000])).subarray(random.below(2)),
    x: () => pick([undefined, null, true, 'text', 1n, {}, [], new Float64Array(9), detached(), number]),
  };
  return (kinds) =>
    Array.from(kinds.slice(0, random.below(40)), (kind) =>
      byKind[(random.below(8) === 0 ? pick(KINDS) : kind) as 'n'](),
    );
}

function detached(): Uint8Array {
  const bytes = new Uint8Array(100);
  structuredClone(bytes.buffer, { transfer: [bytes.buffer] });
  return bytes;
}
