/**
 * Effects: functions that propagate another command to the journal than the one that ran. Here are those that
 * several families use.
 *
 * Each function writes the command that Redis 7 propagates in the same case: with absolute times instead of
 * relative ones, the result instead of a float increment, named members instead of a number of random ones, and the
 * non-blocking form instead of the blocking one. None of them writes anything if the journal has no reader.
 */
import { Bytes, cutToInt64 } from '../../base';
import { fixedWord, type Journal } from '../../storage';
import type { Call } from './call';

/** Words of journal entries. */
const DEL = fixedWord('DEL');
export const EXACTLY = fixedWord('=');
export const KEEPTTL = fixedWord('KEEPTTL');
export const MAXLEN = fixedWord('MAXLEN');
export const PXAT = fixedWord('PXAT');
export const SET = fixedWord('SET');
const PEXPIREAT = fixedWord('PEXPIREAT');

/** A collection may have more elements than a command may have arguments. */
const PART_ELEMENTS_MAX = 64;

/** Propagates that the key in argument `keyAt` was deleted. */
export function propagateDeletion(call: Call, keyAt: number): void {
  if (call.isPropagating) call.propagate(2).fixed(DEL).word(call.arg(keyAt));
}

/**
 * Propagates the time at which the key in argument 1 expires. The arguments from `conditionsAt` on are conditions,
 * which were met.
 */
export function propagateExpiry(call: Call, whenMs: number, conditionsAt = call.argc): void {
  if (!call.isPropagating) return;
  const entry = call.propagate(3 + call.argc - conditionsAt);
  writeTime(entry.fixed(PEXPIREAT).word(call.arg(1)), whenMs);
  for (let i = conditionsAt; i < call.argc; i++) entry.word(call.arg(i));
}

/** Propagates the new string value of the key in argument 1 and the time at which it expires. */
export function propagateString(call: Call, value: Bytes, whenMs: number): void {
  if (call.isPropagating) writeTime(call.propagate(5).fixed(SET).word(call.arg(1)).word(value).fixed(PXAT), whenMs);
}

/**
 * Propagates that `count` elements were removed from one end of the key in argument `keyAt`. The command `name` (a
 * fixed word) determines the end.
 */
export function propagatePop(call: Call, name: Uint8Array, keyAt: number, count: number): void {
  if (call.isPropagating) call.propagate(3).fixed(name).word(call.arg(keyAt)).integer(count);
}

/** Propagates another command, `name` (a fixed word), with the arguments from `from` up to but not including `to`. */
export function propagateAs(call: Call, name: Uint8Array, from: number, to: number): void {
  if (!call.isPropagating) return;
  const entry = call.propagate(1 + to - from).fixed(name);
  for (let i = from; i < to; i++) entry.word(call.arg(i));
}

/**
 * Propagates `count` elements of `wordsEach` words for the key in argument `keyAt`, in as many commands `name` as it
 * takes. The caller must have checked `isPropagating`.
 */
export function propagateInParts(
  call: Call,
  name: Uint8Array,
  keyAt: number,
  count: number,
  wordsEach: number,
  writeNext: (entry: Journal) => void,
): void {
  for (let left = count; left > 0; left -= PART_ELEMENTS_MAX) {
    const elements = Math.min(left, PART_ELEMENTS_MAX);
    const entry = call.propagate(2 + elements * wordsEach);
    entry.fixed(name).word(call.arg(keyAt));
    for (let i = 0; i < elements; i++) writeNext(entry);
  }
}

/** Writes a time in ms as a word; times beyond int64 become the largest or smallest int64. */
export function writeTime(entry: Journal, whenMs: number): Journal {
  if (Number.isSafeInteger(whenMs)) return entry.integer(whenMs);
  return entry.word(Bytes.of(String(cutToInt64(whenMs))));
}
