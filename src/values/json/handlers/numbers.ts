/**
 * JSON.NUMINCRBY, JSON.NUMMULTBY and JSON.NUMPOWBY. Two int64 give an int64 or an error; all else is done in doubles. In an
 * array that has only integers, Redis also calculates with unsigned ones of 64 bits.
 */
import { Bytes } from '../../../base';
import { NONE, ROOT, type JsonReader, type Ref } from '../document/reader';
import { isNumeric } from '../path/comparer';
import { IntList } from '../path/lists';
import { doubleText } from '../text/numbers';
import { CLOSE_ARRAY, COMMA, OPEN_ARRAY } from '../text/syntax';
import { NO_NUMBER } from './errors';
import { fitsInt64, replyNumber } from './replies';
import type { Choice, JsonHandler, Workspace } from './workspace';

/** An integer is a bigint. */
type Quantity = bigint | number;

interface Operation {
  /** Null if the result is no integer, or far too large. */
  ofIntegers(a: bigint, b: bigint): bigint | null;
  ofDoubles(a: number, b: number): number;
}

const OVERFLOW = 'ERR numeric overflow';
const NULL = Bytes.of('null');
const isNumber: Choice = (values, value) => isNumeric(values.kind(value));

export const increment = calculating({ ofIntegers: (a, b) => a + b, ofDoubles: (a, b) => a + b });
export const multiply = calculating({ ofIntegers: (a, b) => a * b, ofDoubles: (a, b) => a * b });
export const raise = calculating({
  ofIntegers(a, b) {
    if (b < 0n || b >= 2n ** 32n) return null;
    if (b <= 64n) return a ** b;
    return a * a > 1n ? null : a ** (2n + (b % 2n));
  },
  ofDoubles: (a, b) => a ** b,
});

function calculating(operation: Operation): JsonHandler {
  return (call, work) => {
    const { targets } = work;
    // RESP3 answers a legacy path like a JSONPath.
    if (!work.prepare(2, isNumber, call.reply.protocol === 3 ? null : NO_NUMBER)) return;
    if (targets.length > 0 && !calculateAll(work, operation)) return;
    for (let i = 0; i < targets.length; i++) work.document.replace(targets.value(i), work.textOf(targets.match(i)));
    work.changed(targets.length);
    if (call.reply.protocol === 3) replyNumbers(work);
    else if (work.path.isLegacy) call.reply.bulk(work.textOf(work.lastMatch));
    else replyAsText(work);
  };
}

/** Makes the results, and changes nothing. */
function calculateAll(work: Workspace, operation: Operation): boolean {
  const { values, given, targets, text } = work;
  const input = work.readJson(3, 'ERR ');
  if (input === null) return false;
  if (!isNumber(given.overText(input), ROOT)) return work.fail('bad input number');
  const operand = quantityOf(given, ROOT);
  const arrays = new UniformArrays(work);
  let growth = 0;
  let previous: Quantity = 0;
  for (let i = 0; i < targets.length; i++) {
    const value = targets.value(i);
    const isRepeated = i > 0 && value === targets.value(i - 1);
    const result = calculate(operation, isRepeated ? previous : quantityOf(values, value), operand, arrays, value);
    if (typeof result === 'string') return work.fail(result);
    const start = text.length;
    text.ascii(typeof result === 'bigint' ? String(result) : doubleText(result));
    work.keepText(targets.match(i), start);
    growth += text.length - start - (isRepeated ? work.textOf(targets.match(i - 1)).length : values.size(value));
    previous = result;
  }
  return work.admit(growth);
}

function quantityOf(values: JsonReader, value: Ref): Quantity {
  const number = values.number(value);
  if (values.kind(value) === 'number') return number;
  return BigInt(Number.isSafeInteger(number) ? number : values.text(value).toLatin1());
}

/** Returns the result for the number `a` at `place`, or an error. */
function calculate(
  operation: Operation,
  a: Quantity,
  b: Quantity,
  arrays: UniformArrays,
  place: Ref,
): Quantity | string {
  if (typeof a === 'bigint' && typeof b === 'bigint' && ((fitsInt64(a) && fitsInt64(b)) || arrays.have(place))) {
    const exact = operation.ofIntegers(a, b);
    if (exact === null) return OVERFLOW;
    return fitsInt64(exact) || (BigInt.asUintN(64, exact) === exact && arrays.have(place)) ? exact : OVERFLOW;
  }
  const result = operation.ofDoubles(Number(a), Number(b));
  if (Number.isFinite(result)) return result;
  return typeof a === 'number' && arrays.have(place) ? OVERFLOW : 'ERR result is not a number';
}

/** The arrays of a document that have only integers or only fractions. Few commands ask, so they are found on demand. */
class UniformArrays {
  /** The start and the end of each, in ascending order. */
  private bounds: IntList | null = null;

  constructor(private readonly work: Workspace) {}

  /** The values must be asked for in descending order. */
  have(value: Ref): boolean {
    if (this.bounds === null) {
      this.bounds = new IntList();
      this.collect(ROOT, this.bounds);
    }
    const { bounds } = this;
    while (bounds.length > 0 && bounds.items[bounds.length - 1] > value) bounds.length--;
    return bounds.length % 2 === 1;
  }

  private collect(container: Ref, bounds: IntList): void {
    const { values } = this.work;
    const kind = values.kind(container);
    const first = kind === 'array' || kind === 'object' ? values.first(container) : NONE;
    if (first === NONE) return;
    const firstKind = values.kind(first);
    let isUniform = isNumeric(firstKind);
    for (let item = first; item !== NONE; item = values.next(item)) {
      if (kind === 'object') item = values.valueAfter(item);
      isUniform &&= values.kind(item) === firstKind;
      if (!isUniform) this.collect(item, bounds);
    }
    if (!isUniform) return;
    bounds.push(container);
    bounds.push(values.end(container));
  }
}

function replyNumbers(work: Workspace): void {
  const { call, results, given } = work;
  call.reply.array(results.length);
  for (let i = 0; i < results.length; i++) {
    if (results.items[i] === NONE) call.reply.null();
    else replyNumber(call.reply, given.overText(work.textOf(i)), ROOT);
  }
}

function replyAsText(work: Workspace): void {
  const { call, results, text } = work;
  const start = text.length;
  text.byte(OPEN_ARRAY);
  for (let i = 0; i < results.length; i++) {
    if (i > 0) text.byte(COMMA);
    text.add(results.items[i] === NONE ? NULL : work.textOf(i));
  }
  text.byte(CLOSE_ARRAY);
  call.reply.bulkAt(text.buffer, start, text.length);
}
