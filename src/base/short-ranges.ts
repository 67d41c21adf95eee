/**
 * Copies and compares short ranges of bytes in few steps.
 *
 * In code that V8 compiles, a step of a loop over a DataView takes some 35 instructions, whatever its width (Node 20).
 * So the steps are as wide as possible, and the last one overlaps the one before it, in place of a loop over bytes.
 */

/** Copies `length` bytes. The two ranges must not overlap. */
export function copyShort(from: DataView, start: number, to: DataView, at: number, length: number): void {
  if (length >= 8) {
    const last = length - 8;
    for (let i = 0; i < last; i += 8) copyEight(from, start + i, to, at + i);
    copyEight(from, start + last, to, at + last);
  } else if (length >= 4) {
    to.setInt32(at, from.getInt32(start, true), true);
    to.setInt32(at + length - 4, from.getInt32(start + length - 4, true), true);
  } else {
    for (let i = 0; i < length; i++) to.setUint8(at + i, from.getUint8(start + i));
  }
}

/** A double keeps all its bits unless it is a NaN. */
function copyEight(from: DataView, start: number, to: DataView, at: number): void {
  const double = from.getFloat64(start, true);
  if (Number.isNaN(double)) copyHalves(from, start, to, at);
  else to.setFloat64(at, double, true);
}

function copyHalves(from: DataView, start: number, to: DataView, at: number): void {
  to.setInt32(at, from.getInt32(start, true), true);
  to.setInt32(at + 4, from.getInt32(start + 4, true), true);
}

/** Whether two ranges of `length` bytes are equal. */
export function sameShort(a: DataView, aStart: number, b: DataView, bStart: number, length: number): boolean {
  if (length < 8) {
    for (let i = 0; i < length; i++) if (a.getUint8(aStart + i) !== b.getUint8(bStart + i)) return false;
    return true;
  }
  const last = length - 8;
  for (let i = 0; i < last; i += 8) if (!sameEight(a, aStart + i, b, bStart + i)) return false;
  return sameEight(a, aStart + last, b, bStart + last);
}

/** Equal doubles have equal bits, except for the two zeros. A NaN equals no double. */
function sameEight(a: DataView, aStart: number, b: DataView, bStart: number): boolean {
  const double = a.getFloat64(aStart, true);
  return (double === b.getFloat64(bStart, true) && double !== 0) || sameHalves(a, aStart, b, bStart);
}

function sameHalves(a: DataView, aStart: number, b: DataView, bStart: number): boolean {
  return a.getInt32(aStart) === b.getInt32(bStart) && a.getInt32(aStart + 4) === b.getInt32(bStart + 4);
}
