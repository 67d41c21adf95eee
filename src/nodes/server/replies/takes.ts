/**
 * A *take* is a command whose reply has the only copy of what it has removed: a pop, GETDEL, HGETDEL or JSON.ARRPOP.
 *
 * The commands that undo it are made from that reply, and from the expiries, which must be read before it runs. They never
 * overwrite a value that was written since.
 */
import { Bytes } from '../../../base';
import { commands, findKeys, KeyPositions, type CommandArguments, type CommandSpec } from '../../../commands';
import { IS_POP, putBackOf } from '../../../parts/sessions';
import { decodeReply, encodeCommand, type CommandArgument, type ReceivedCommand } from '../../../resp';
import { NO_EXPIRY, TYPE_HASH, type Database } from '../../../storage';
import type { NodeCall } from '../node-call';

/** By the id of a command. */
export const IS_TAKE = commands.all.map(({ id, name }) => IS_POP[id] || /^(?:H?GETDEL|JSON\.ARRPOP)$/.test(name));

/** The position of the first field in HGETDEL. */
const FIRST_FIELD = 4;
/** A path without these signs outside its quoted names finds at most one array. */
const SEVERAL_PLACES = /[*?,:]|\.\./;
const QUOTED = /"(?:[^"\\]|\\.)*"|'(?:[^'\\]|\\.)*'/g;
const keyPositions = new KeyPositions();

/** What a take is about to use. */
export interface Source {
  /** The position of the key in the command. */
  readonly keyAt: number;
  readonly expiryAtMs: number;
  /** Those of the fields of HGETDEL. */
  readonly fieldExpiries: readonly number[] | null;
}

export interface Take {
  readonly spec: CommandSpec;
  readonly args: ReceivedCommand;
  readonly database: number;
  readonly source: Source;
}

/** Must be called before the take runs. Returns null if none of its keys exists. */
export function sourceOf(call: NodeCall): Source | null {
  const { args, database, keyspace, spec } = call;
  const count = findKeys(spec, args, keyPositions);
  for (let i = 0; i < count; i++) {
    const keyAt = keyPositions.positions[i];
    const record = database.peek(call.arg(keyAt));
    if (record === 0) continue;
    const expiryAtMs = keyspace.records.expiry(record);
    if (spec.name !== 'HGETDEL' || keyspace.records.type(record) !== TYPE_HASH)
      return { keyAt, expiryAtMs, fieldExpiries: null };
    call.hash.open(database, call.arg(keyAt), record);
    const fieldExpiries = wordsOf(args, FIRST_FIELD).map((field) => call.hash.expiryOf(new Bytes(field)));
    return { keyAt, expiryAtMs, fieldExpiries };
  }
  return null;
}

/** The fields that HGETDEL is about to find. `sourceOf` has opened its hash. */
export function presentFieldsOf({ args, hash }: NodeCall): Uint8Array[] {
  return wordsOf(args, FIRST_FIELD).filter((field) => hash.has(new Bytes(field)));
}

/**
 * Returns the steps that undo a take now. Each is a list of encoded commands, which are tried until one succeeds.
 * @param isDeleted whether a client has deleted this field, member or path since
 */
export function undoingOf(
  take: Take,
  reply: Uint8Array,
  database: Database,
  nowMs: number,
  isDeleted: (field: Uint8Array) => boolean,
): Uint8Array[][] {
  const { args, source, spec } = take;
  const { expiryAtMs, keyAt } = source;
  const key = wordAt(args, keyAt);
  const steps = IS_POP[spec.id]
    ? (putBackOf(spec, args, reply, isDeleted)?.messages ?? []).map((message) => [message])
    : valueCommands(take, key, reply, nowMs, isDeleted).map((tries) => tries.map((words) => encodeCommand(words)));
  if (expiryAtMs === NO_EXPIRY || database.peek(new Bytes(key)) !== 0) return steps;
  return expiryAtMs < nowMs ? [] : [...steps, [encodeCommand(['PEXPIREAT', key, expiryAtMs])]];
}

function valueCommands(
  { args, source, spec }: Take,
  key: Uint8Array,
  reply: Uint8Array,
  nowMs: number,
  isDeleted: (field: Uint8Array) => boolean,
): CommandArgument[][][] {
  const values = [decodeReply(reply, 0, reply.length, { binary: true })].flat() as (Uint8Array | null)[];
  if (spec.name === 'GETDEL') return [[['SET', key, values[0]!, 'NX']]];
  if (spec.name === 'HGETDEL')
    return wordsOf(args, FIRST_FIELD).flatMap((field, i) => {
      const atMs = source.fieldExpiries![i];
      if (values[i] === null || isDeleted(field) || (atMs !== NO_EXPIRY && atMs < nowMs)) return [];
      return [[['HSETEX', key, 'FNX', ...(atMs === NO_EXPIRY ? [] : ['PXAT', atMs]), 'FIELDS', 1, field, values[i]]]];
    });
  const [path = '$', index = '-1'] = wordsOf(args, 2).map((word) => Buffer.from(word).toString());
  const [value] = values;
  if (SEVERAL_PLACES.test(path.replace(QUOTED, '')) || value === null || isDeleted(Buffer.from(path))) return [];
  const at = Number(index);
  const append = ['JSON.ARRAPPEND', key, path, value];
  const insertAt = (place: number): CommandArgument[] => ['JSON.ARRINSERT', key, path, place, value];
  // An index beyond an end of the array has taken the element at that end.
  return [at === -1 ? [append] : at < 0 ? [insertAt(at + 1), insertAt(0)] : [insertAt(at), append]];
}

export function wordAt({ buffer, ends, starts }: CommandArguments, position: number): Uint8Array {
  return buffer.subarray(starts[position], ends[position]);
}

export function wordsOf(args: CommandArguments, from: number): Uint8Array[] {
  return Array.from({ length: args.argc - from }, (_, i) => wordAt(args, from + i));
}
