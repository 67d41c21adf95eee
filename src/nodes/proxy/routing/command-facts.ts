/**
 * Facts about commands that several parts of the proxy need.
 */
import { stringOfBytes } from '../../../base';
import {
  commands,
  findKeys,
  FLAG_MAY_REPLICATE,
  FLAG_READONLY,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  KeyPositions,
  type CommandArguments,
  type CommandSpec,
} from '../../../commands';
import { NAME_BYTES_MAX } from '../../../parts/sessions';

const PLAIN_READS = commands.all.map(
  ({ declaration, family, flags }) =>
    (flags & FLAG_READONLY) !== 0 && family !== 'scripting' && declaration.proxy !== 'master only',
);
export const MAY_WRITE = FLAG_WRITE | FLAG_MAY_REPLICATE | FLAG_RUNS_SCRIPT;
const positions = new KeyPositions();

/** Whether any member of a group may run the command, any number of times. */
export function isPlainRead(spec: CommandSpec): boolean {
  return PLAIN_READS[spec.id];
}

/** Whether the command may change data or publish a message. */
export function mayWrite({ flags, name }: CommandSpec): boolean {
  return (flags & MAY_WRITE) !== 0 || name === 'EXEC';
}

/** How many arguments follow the keys of a command that is divided by key. Each part needs them: the path of JSON.MGET. */
export function sharedArgumentCount({ lastKey }: CommandSpec): number {
  return -1 - lastKey;
}

/** The keys of a command, one at a time, with one character per byte. Longer names are cut. */
export function* eachKeyName(spec: CommandSpec, args: CommandArguments, bytesMax = NAME_BYTES_MAX): Generator<string> {
  const count = Math.max(0, findKeys(spec, args, positions));
  for (const at of positions.positions.slice(0, count))
    yield stringOfBytes(args.buffer, args.starts[at], Math.min(args.ends[at], args.starts[at] + bytesMax));
}
