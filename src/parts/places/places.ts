/**
 * Places: what a command touches, as pairs of a database and a slot. They do not depend on the modes of the databases, so a
 * command that waits can be judged again by a later view (proxy/routing/placement.ts). Plain commands never get here.
 */
import { quote } from '../../base';
import { findKeys, KeyPositions, type CommandArguments, type CommandSpec } from '../../commands';
import type { SlotRules } from '../../slots';
import { databaseAt, leavingPatternAt, targetDatabaseOf } from './argument-checks';

/** The slot of a command about the whole database, or of a pattern of SORT. */
export const ALL_SLOTS = -1;
/** The slot of a script without keys. It matters only in a whole database. */
export const ANY_SLOT = -2;

const ABOUT_DATABASE: ReadonlySet<string> = new Set(['DBSIZE', 'FLUSHDB', 'KEYS', 'RANDOMKEY', 'SCAN']);
const SHOWN_BYTES_MAX = 48;
const positions = new KeyPositions();

export interface Place {
  readonly database: number;
  /** The slot of the key by the slot rules, ALL_SLOTS or ANY_SLOT. */
  readonly slot: number;
  readonly args: CommandArguments;
  /** The position of the key; 0 if there is none. */
  readonly at: number;
}

export function isAboutDatabase({ name }: CommandSpec): boolean {
  return ABOUT_DATABASE.has(name);
}

/**
 * Returns a place for the first key of each slot, in their order, and then those that no key names. So a million keys
 * have no more places than there are slots.
 * @param args a copy of the command, if the places are kept. A custom gateway knows only the keys of the original
 */
export function placesOf(
  rules: SlotRules,
  database: number,
  spec: CommandSpec,
  command: CommandArguments,
  args = command,
): Place[] {
  if (isAboutDatabase(spec)) return [{ database, slot: ALL_SLOTS, args, at: 0 }];
  if (spec.name === 'SWAPDB')
    return [1, 2].map((at) => ({ database: databaseAt(args, at, database), slot: ALL_SLOTS, args, at: 0 }));
  const places: Place[] = [];
  const count = findKeys(spec, command, positions);
  // The second key of COPY may be in another database.
  const seen = count > 1 && spec.name !== 'COPY' ? new Set<number>() : null;
  for (let i = 0; i < count; i++) {
    const at = positions.positions[i];
    const slot = rules.slotOf(command.buffer, command.starts[at], command.ends[at]);
    if (seen?.has(slot) !== true) places.push({ database, slot, args, at });
    seen?.add(slot);
  }
  if (places.length === 0)
    return spec.family === 'scripting' && spec.movableKeys ? [{ database, slot: ANY_SLOT, args, at: 0 }] : [];
  if (spec.name === 'MOVE' || spec.name === 'COPY')
    return [places[0], { ...places.at(-1)!, database: targetDatabaseOf(spec, args, database) }];
  const at = spec.declaration.proxy === 'key patterns' ? leavingPatternAt(rules, args, places[0].slot) : 0;
  if (at > 0) places.push({ database, slot: ALL_SLOTS, args, at });
  return places;
}

/** Returns a place that stays valid after its command has gone. It has only as much of the key as `describePlaces` shows. */
export function keptPlace({ args: { buffer, ends, starts }, at, database, slot }: Place): Place {
  const word = Buffer.from(buffer.subarray(starts[at], Math.min(ends[at], starts[at] + SHOWN_BYTES_MAX + 1)));
  const args = { buffer: word, argc: 2, starts: Int32Array.of(0, 0), ends: Int32Array.of(word.length, word.length) };
  return { database, slot, args, at: Math.min(at, 1) };
}

/** Returns printable text for an error or an example. */
export function describePlaces(a: Place, b: Place): string {
  const describe = ({ args: { buffer, ends, starts }, at, database }: Place): string => {
    const end = Math.min(ends[at], starts[at] + SHOWN_BYTES_MAX);
    const word = quote(buffer.subarray(starts[at], end)) + (end < ends[at] ? '...' : '');
    return (at === 0 ? `the keys of ${word}` : word) + (a.database === b.database ? '' : ` in database ${database}`);
  };
  return a === b ? describe(a) : `${describe(a)} and ${describe(b)}`;
}
