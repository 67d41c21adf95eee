/**
 * Copies and compares short ranges of bytes in few steps.
 *
 * In code that V8 compiles, a step of a loop over a DataView takes some 35 instructions, whatever its width (Node 20).
 * So the steps are as wide as possible, and the last one overlaps the one before it, in place of a loop over bytes.
 */

/** Copies `length` bytes. The two ranges must not overlap. */
export function copyShort(from: DataView, start: number, to: DataView, at: number, length: number): void {
  if (length > 16) {
    for (let i = 0; i < length - 16; i += 16) copyEnds(from, start + i, to, at + i, 8);
    copyEnds(from, start + length - 16, to, at + length - 16, 8);
  } else if (length >= 8) {
    copyEnds(from, start, to, at, length - 8);
  } else if (length >= 4) {
    copyWords(from, start, to, at, length);
  } else {
    for (let i = 0; i < length; i++) to.setUint8(at + i, from.getUint8(start + i));
  }
}

/** Copies `last` + 8 bytes, at most 16, as two doubles. A double keeps all its bits unless it is a NaN. */
function copyEnds(from: DataView, start: number, to: DataView, at: number, last: number): void {
  const head = from.getFloat64(start, true);
  const tail = from.getFloat64(start + last, true);
  if (Number.isNaN(head) || Number.isNaN(tail)) return copyWords(from, start, to, at, last + 8);
  to.setFloat64(at, head, true);
  to.setFloat64(at + last, tail, true);
}

/** Copies at least four bytes. */
function copyWords(from: DataView, start: number, to: DataView, at: number, length: number): void {
  for (let i = 0; i < length - 4; i += 4) to.setInt32(at + i, from.getInt32(start + i, true), true);
  to.setInt32(at + length - 4, from.getInt32(start + length - 4, true), true);
}

/** Whether two ranges of `length` bytes are equal. */
export function sameShort(a: DataView, aStart: number, b: DataView, bStart: number, length: number): boolean {
  if (length < 4) {
    for (let i = 0; i < length; i++) if (a.getUint8(aStart + i) !== b.getUint8(bStart + i)) return false;
    return true;
  }
  if (length < 8) return sameEnds(a, aStart, b, bStart, length - 4);
  // From the end, where names differ more often.
  for (let i = length - 8; ; i = i > 8 ? i - 8 : 0) {
    // Equal doubles have equal bits, except for the two zeros. A NaN equals no double.
    const double = a.getFloat64(aStart + i, true);
    const isCertain = double === b.getFloat64(bStart + i, true) && double !== 0;
    if (!isCertain && !sameEnds(a, aStart + i, b, bStart + i, 4)) return false;
    if (i === 0) return true;
  }
}

/** Compares `last` + 4 bytes, at most 8. */
function sameEnds(a: DataView, aStart: number, b: DataView, bStart: number, last: number): boolean {
  return (
    a.getInt32(aStart, true) === b.getInt32(bStart, true) &&
    a.getInt32(aStart + last, true) === b.getInt32(bStart + last, true)
  );
}
