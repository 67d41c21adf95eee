/**
 * Which keys a command of a replication stream changes, and which command has the same effect on one of them.
 */
import { ascii, Bytes } from '../../base';
import {
  findKeys,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  KeyPositions,
  KEYS_INVALID,
  type CommandArguments,
  type CommandSpec,
} from '../../commands';

const positions = new KeyPositions();
/** In an unknown command, longer arguments are taken for values. */
const GUESSED_KEY_BYTES_MAX = 1024;

export function changesAllKeys(spec: CommandSpec | null): boolean {
  return spec?.name === 'FLUSHALL' || spec?.name === 'FLUSHDB' || spec?.name === 'SWAPDB';
}

/**
 * Visits the position of each key. A key too many costs only a copy, so each argument of an unknown command counts.
 * @param spec null for an unknown command
 */
export function forEachChangedKey(
  spec: CommandSpec | null,
  args: CommandArguments,
  database: number,
  visit: (database: number, at: number) => void,
): void {
  if (
    spec !== null &&
    spec.subcommands === null &&
    (spec.flags & (FLAG_WRITE | FLAG_RUNS_SCRIPT)) === 0 &&
    spec.name !== 'PFCOUNT'
  )
    return;
  const count = keyCountOf(spec, args);
  if (spec === null || count === KEYS_INVALID) {
    for (let at = 1; at < args.argc; at++)
      if (at === 1 || args.ends[at] - args.starts[at] <= GUESSED_KEY_BYTES_MAX) visit(database, at);
    return;
  }
  const keys: number[] = [];
  for (let i = 0; i < count; i++)
    if (spec.keyLayout.specs[positions.specs[i]].flags[0] !== 'RO') keys.push(positions.positions[i]);
  for (const at of keys) visit(database, at);
  if (spec.name === 'MOVE') visit(Number(argument(args, 2).toString()), 1);
  for (let at = 3; spec.name === 'COPY' && at + 1 < args.argc; at++)
    if (argument(args, at).is('db')) visit(Number(argument(args, at + 1).toString()), 2);
}

/** A copy of the words that change only the key at this position in the same way; null if there are none. */
export function replayOf(spec: CommandSpec | null, args: CommandArguments, at: number): Uint8Array[] | null {
  if (spec === null || spec.movableKeys || spec.name === 'MOVE') return null;
  const count = keyCountOf(spec, args);
  if (count === 1) return Array.from({ length: args.argc }, (_, i) => argument(args, i).copy());
  // Job queues take their jobs from a long list in this way.
  const isPop = (spec.name === 'RPOPLPUSH' || spec.name === 'LMOVE') && count === 2 && at === 1;
  return isPop
    ? [ascii(spec.name === 'LMOVE' && argument(args, 3).is('left') ? 'LPOP' : 'RPOP'), argument(args, 1).copy()]
    : null;
}

function keyCountOf(spec: CommandSpec | null, args: CommandArguments): number {
  const isKnown = spec !== null && spec.subcommands === null && args.argc >= spec.argcMin && args.argc <= spec.argcMax;
  return isKnown ? findKeys(spec, args, positions) : KEYS_INVALID;
}

function argument({ buffer, starts, ends }: CommandArguments, i: number): Bytes {
  return new Bytes(buffer, starts[i], ends[i]);
}
