/**
 * Builds a large value in the target under a hidden name, so that it neither blocks a server nor shows before it is whole.
 *
 * A part of unknown outcome may still run late, so each try has a name of its own. A hidden key expires, in case the
 * restore is killed.
 */
import { Bytes, CacheError, KIB, MINUTE_MS } from '../../base';
import { decodeReply, replyEnd } from '../../resp';
import { Dumps, NO_EXPIRY, SnapshotWalk, TransferFormat, type Keyspace, type LargeLimits } from '../../storage';
import { StandardKeyspace } from '../../values';
import type { Change } from './changes';
import type { Command, Sender } from './sender';

export type SlotFinder = (database: number, key: Uint8Array) => number;

export interface Hidden {
  readonly name: Buffer;
  /** The command that measures it, and the lowest and the highest reply for a whole value. */
  readonly measure: readonly [command: string, least: number, most: number];
}

const PREFIX = 'slotcache:restoring:';
/** Each batch renews this time. */
const HIDDEN_MS = 2 * MINUTE_MS;
const NAMES_TRIED_MAX = 100_000;
const BATCH_BYTES = 128 * KIB;
const STRING_BYTES_MAX = 2 ** 31 - 1;
/** Pending entries go in one piece, because only a RESTORE keeps those whose entries were deleted. */
const IN_PARTS: LargeLimits = { elements: 1, nodes: 1, pendingEntries: Infinity };
const LENGTHS: Partial<Record<string, string>> = {
  list: 'LLEN',
  set: 'SCARD',
  hash: 'HLEN',
  zset: 'ZCARD',
  stream: 'XLEN',
};

/** Returns a new name in the slot of the key. A hash tag keeps it there by most rules; else numbers are tried. */
export function hiddenNameOf(database: number, key: Buffer, id: string, slotOf: SlotFinder): Buffer {
  const slot = slotOf(database, key);
  const text = key.toString('latin1');
  const named = (name: string): Buffer => Buffer.from(name, 'latin1');
  let name = named(`${PREFIX}${id}:{${/^[^{]*\{([^}]+)\}/.exec(text)?.[1] ?? text}}`);
  // A rule may cover the prefix, so the numbers come before it. If no name is found, the server refuses the key.
  for (let i = 0; i < NAMES_TRIED_MAX && slotOf(database, name) !== slot; i++) name = named(`{${i}}${PREFIX}${id}`);
  return name;
}

/**
 * Returns the first error instead, if there is one. The caller must then delete the hidden key.
 * @param wrap is applied to each command that writes
 */
export async function buildHidden(
  sender: Sender,
  database: number,
  { payload }: Change,
  name: Buffer,
  wrap: (command: Command) => Command,
): Promise<Hidden | CacheError> {
  const keyspace = new StandardKeyspace({ random: sender.world.random });
  keyspace.setTime(sender.world.clock.wallMs());
  try {
    const [lengthCommand, length] = decodeInto(keyspace, name, payload);
    let expiringFields = 0;
    for (const parts of partsOf(keyspace)) {
      expiringFields += parts.filter(([word]) => String(word) === 'HPEXPIREAT').length;
      const answers = await sender.askOnce(database, [...parts.map(wrap), ['PEXPIRE', name, HIDDEN_MS]]);
      const error = Array.isArray(answers) ? answers.find((answer) => answer instanceof CacheError) : answers;
      if (error !== undefined) return error;
    }
    return { name, measure: [lengthCommand, length - expiringFields, length] };
  } finally {
    keyspace.flushAll();
  }
}

function decodeInto(keyspace: Keyspace, name: Buffer, payload: Buffer): [command: string, length: number] {
  const dumps = new Dumps(keyspace);
  const database = keyspace.database(0);
  try {
    if (!dumps.open(new Bytes(payload)) || !dumps.restore(STRING_BYTES_MAX))
      throw new CacheError('BAD_RDB', 'a temporary file of the restore is damaged');
    const record = dumps.moveTo(database, new Bytes(name), NO_EXPIRY);
    const command = record === 0 ? undefined : LENGTHS[keyspace.types.of(record).name];
    return command === undefined ? ['EXISTS', 1] : [command, keyspace.types.open(database, record).length];
  } finally {
    dumps.discard();
  }
}

function* partsOf(keyspace: Keyspace): Iterable<Buffer[][]> {
  const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace), IN_PARTS);
  let isDone = false;
  try {
    while (!isDone) {
      isDone = walk.run(() => walk.out.length >= BATCH_BYTES);
      const bytes = walk.out.take();
      const commands: Buffer[][] = [];
      for (let start = 0, end; start < bytes.length; start = end) {
        end = replyEnd(bytes, start, bytes.length);
        commands.push(decodeReply(bytes, start, end, { binary: true }) as Buffer[]);
      }
      yield commands.filter(([word]) => !/^(?:SELECT|ECHO)$/.test(String(word)));
    }
  } finally {
    if (!isDone) walk.abandon();
  }
}
