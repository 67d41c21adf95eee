/**
 * Checks for the few commands whose arguments decide whether the proxy may pass them on.
 *
 * SORT builds keys from patterns and from the elements of the sorted key. It may pass only if all these keys are in
 * the slot of the sorted key, that is, if each pattern has a hash tag before its star. Otherwise the server, which
 * has only some of the slots, would treat keys of other servers as missing, and silently return a wrong result.
 *
 * XREAD and XREADGROUP block only if they have the option BLOCK. MOVE and COPY may name a second database.
 */
import { Bytes, parseIntegerAt, STAR } from '../../base';
import type { CommandArguments, CommandSpec } from '../../commands';
import type { SlotRules } from '../../slots';

const OPEN = 123;
const CLOSE = 125;

const option = new Bytes();

/** Whether all keys that the patterns of a SORT can produce are in `slot`. */
export function patternsStayIn(rules: SlotRules, args: CommandArguments, slot: number): boolean {
  return leavingPatternAt(rules, args, slot) === 0;
}

/** The position of the first pattern of a SORT that can produce a key of another slot; 0 if there is none. */
export function leavingPatternAt(rules: SlotRules, args: CommandArguments, slot: number): number {
  const { buffer, starts, ends } = args;
  for (let i = 2; i < args.argc; i++) {
    option.set(buffer, starts[i], ends[i]);
    if (option.is('limit')) {
      i += 2;
    } else if (option.is('store')) {
      i++;
    } else if ((option.is('by') || option.is('get')) && i + 1 < args.argc) {
      i++;
      const star = indexOf(buffer, STAR, starts[i], ends[i]);
      // Without a star it is not a pattern, and no key is built from it.
      if (star === ends[i]) continue;
      const open = indexOf(buffer, OPEN, starts[i], star);
      const close = indexOf(buffer, CLOSE, open, star);
      if (close === star || close === open + 1 || rules.slotOf(buffer, starts[i], star) !== slot) return i;
    }
  }
  return 0;
}

/** The database that MOVE or COPY writes to. @param database the selected one */
export function targetDatabaseOf({ name }: CommandSpec, args: CommandArguments, database: number): number {
  if (name === 'MOVE') return databaseAt(args, 2, database);
  let target = database;
  for (let i = 3; i + 1 < args.argc; i++)
    if (option.set(args.buffer, args.starts[i], args.ends[i]).is('db')) target = databaseAt(args, ++i, database);
  return target;
}

/** @param otherwise the result for an argument that is no such number, which the server reports */
export function databaseAt({ buffer, ends, starts }: CommandArguments, at: number, otherwise: number): number {
  const database = parseIntegerAt(buffer, starts[at], ends[at]);
  return database >= 0 && database < 2 ** 31 ? database : otherwise;
}

/** The position of the timeout of an XREAD or XREADGROUP; 0 if it does not block. */
export function blockTimeoutAt(args: CommandArguments): number {
  let at = 0;
  for (let i = 1; i + 1 < args.argc; i++) {
    option.set(args.buffer, args.starts[i], args.ends[i]);
    if (option.is('streams')) break;
    if (option.is('block')) at = ++i;
    else if (option.is('group')) i += 2;
    else if (option.is('count')) i++;
  }
  return at;
}

/** Returns the position of the first `byte` in `buffer[start, end)`; `end` if there is none. */
function indexOf(buffer: Uint8Array, byte: number, start: number, end: number): number {
  while (start < end && buffer[start] !== byte) start++;
  return start;
}
