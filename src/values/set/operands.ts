/**
 * Operands: the sets that one command combines.
 *
 * A cursor takes some kilobytes of the JavaScript heap, and a command may name a million keys. So only a few operands
 * are an array of cursors. More of them are numbers in typed arrays: the first operand has a cursor of its own, and each
 * other one is valid until the next is asked for.
 */

/** Up to so many keys get a cursor each. */
export const CURSORS_MAX = 16;

export interface Operands<T> extends Iterable<T> {
  readonly length: number;
  at(i: number): T | undefined;
}

export class ManyOperands<T> implements Operands<T> {
  /** @param open points cursor 0 or 1 at the key with this number */
  constructor(
    readonly length: number,
    readonly open: (key: number, cursor: number) => T,
    readonly order = new Uint32Array(length).map((_, key) => key),
  ) {}

  at(i: number): T {
    return this.open(this.order[i], i === 0 ? 0 : 1);
  }

  *[Symbol.iterator](): Iterator<T> {
    for (let i = 0; i < this.length; i++) yield this.at(i);
  }
}

/** Sorts by size, rising for the sign 1 and falling for −1. Operands of equal size keep their order. */
export function bySize<T extends { readonly length: number }>(operands: Operands<T>, sign: 1 | -1): Operands<T> {
  if (!(operands instanceof ManyOperands)) return [...operands].sort((a, b) => sign * (a.length - b.length));
  const { length, open, order } = operands as ManyOperands<T>;
  // Size and position share one number, because a sort with a comparison function copies its array to the heap.
  const ranks = new Float64Array(length);
  for (let i = 0; i < length; i++) ranks[i] = sign * open(order[i], 1).length * length + i;
  ranks.sort();
  return new ManyOperands(
    length,
    open,
    order.map((_, i) => order[((ranks[i] % length) + length) % length]),
  );
}
