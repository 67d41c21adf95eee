/**
 * What proxies, data nodes and config servers tell each other about mass deletions.
 *
 * A master notices them (server/deletion-watch.ts) and lists them in INFO MEMBER, and the leader turns them into events
 * (config/health/deletion-events.ts). A master does not see the clients of a proxy, so the proxy sends it a note about them.
 */
import * as v from 'valibot';
import { jsonOrNull, type Parsed } from '../../base';
import { shellWord, timeText } from '../documents';

/** A client's deletions are credited to it in portions of so many keys, so that a single DEL only adds to a counter. */
export const CREDIT_KEYS = 256;
export const PREFIXES_MAX = 8;
const NAME_CHARS_MAX = 64;
const CONTINUATION_MS = 10_000;
const NOTE_PREFIX = 'client:';

export type Sender = Parsed<typeof SENDER>;
const SENDER = v.object({ user: v.string(), address: v.string(), name: v.string() });

/** With only a sender, the note says who sends the next command. */
export type SenderNote = Parsed<typeof SENDER_NOTE>;
const SENDER_NOTE = v.object({
  sender: SENDER,
  /** It has asked to delete so many keys. */
  keys: v.exactOptional(v.number()),
  /** A gateway has deleted those keys for the flush of a tenant. */
  sweep: v.exactOptional(v.object({ command: v.string(), pattern: v.string(), tookMs: v.number() })),
});

export type Deletion = Parsed<typeof DELETION>;
const DELETION = v.object({
  /** It rises with each deletion that a node lists. It is 0 for a drop that is too small for an event of its own. */
  number: v.number(),
  /** A flush or a swap with its databases, as in `FLUSHDB 0`. `DEL` stands for a sharp drop of keys. */
  command: v.string(),
  /** For a tenant's flush: the pattern of its keys. */
  pattern: v.exactOptional(v.string()),
  /** For a drop: how the names of its keys begin, and where they were. */
  prefixes: v.exactOptional(v.array(v.string())),
  databases: v.exactOptional(v.array(v.number())),
  sender: v.nullable(SENDER),
  keys: v.number(),
  times: v.number(),
  /** When it began and ended, by the clock of the keyspace. */
  atMs: v.number(),
  endMs: v.number(),
  /** Whether a clock was set back, so that this time has come before. */
  isRepeated: v.exactOptional(v.boolean()),
  isUndoable: v.boolean(),
});

/** The names of a session have one character per byte. */
export function senderOf(client: {
  readonly user: { readonly name: string };
  readonly connection: { readonly remoteAddress: string };
  readonly name: string;
}): Sender {
  const textOf = (bytes: string): string => Buffer.from(bytes.slice(0, NAME_CHARS_MAX), 'latin1').toString();
  return { user: textOf(client.user.name), address: client.connection.remoteAddress, name: textOf(client.name) };
}

export function senderText(sender: Sender | null): string {
  if (sender === null) return 'unknown clients';
  const { address, name, user } = sender;
  if (user === '') return `a client of the proxy at ${address}`;
  return `user ${JSON.stringify(user)} at ${address}${name === '' ? '' : `, named ${JSON.stringify(name)}`}`;
}

/** A line for SLOTCACHE CALLER. To an older data node this is a user with all rights, so it changes nothing there. */
export function noteLine(note: SenderNote): string {
  return `\nuser ${NOTE_PREFIX}${encoded(note)} ~* &* +@all`;
}

/** Separates the text of SLOTCACHE CALLER into the rules and the note, which is its last line. */
export function splitNote(text: string): [rules: string, note: SenderNote | null] {
  const at = text.lastIndexOf(`\nuser ${NOTE_PREFIX}`);
  if (at < 0) return [text, null];
  return [text.slice(0, at), decoded(SENDER_NOTE, text.slice(at).split(' ')[1].slice(NOTE_PREFIX.length))];
}

/** The value of the field `slotcache_deletions`. */
export function writeDeletions(deletions: readonly Deletion[]): string {
  return deletions.length === 0 ? '' : encoded(deletions);
}

export function readDeletions(text: string): Deletion[] {
  return decoded(v.array(DELETION), text) ?? [];
}

/** Deletions with equal keys are repetitions. The port is left out, because a cluster client has one for each master. */
export function repetitionKey({ command, pattern, sender }: Deletion): string {
  if (command === 'DEL') return command;
  return JSON.stringify([command, pattern, sender?.user, sender?.address.replace(/:\d+$/, '')]);
}

export function mergeDeletions(one: Deletion, other: Deletion): Deletion {
  const { databases, prefixes, ...rest } = one;
  const joined = prefixes && other.prefixes && [...new Set([...prefixes, ...other.prefixes])];
  return {
    ...rest,
    ...(joined && joined.length <= PREFIXES_MAX && { prefixes: joined }),
    ...(databases && other.databases && { databases: [...new Set([...databases, ...other.databases])] }),
    ...(other.isRepeated === true && { isRepeated: true }),
    sender: one.sender ?? other.sender,
    keys: one.keys + other.keys,
    times: one.times + other.times,
    atMs: Math.min(one.atMs, other.atMs),
    endMs: Math.max(one.endMs, other.endMs),
    isUndoable: one.isUndoable && other.isUndoable,
  };
}

/** The text of the event. @param server the address of a server that is in no cluster */
export function deletionText(deletion: Deletion, server?: string): string {
  const { atMs, command, isRepeated, isUndoable, keys, pattern, prefixes, times } = deletion;
  const isSwap = command.startsWith('SWAPDB');
  const cause = times > 1 ? `${command}, sent ${times} times,` : command;
  const what = command === 'DEL' ? `DROP ${keys}` : `${isSwap ? 'SWAP' : 'FLUSH'} ${keys} (${cause})`;
  if (!isUndoable) return `KEYS ${what}`;
  // With a fraction, a restore has the writes of that second up to its flush.
  const isFlush = command !== 'DEL' && pattern === undefined;
  const at = timeText(atMs).replace(isFlush ? '.000' : /\.\d+/, isFlush ? '.001' : '');
  const databases = deletion.databases ?? command.match(/\d+/g) ?? [];
  const match = pattern ?? (prefixes && patternOf(prefixes));
  const undo = [
    `slotcache backups restore --at ${at}`,
    ...(isRepeated === true ? ['--later'] : []),
    ...(databases.length === 0 ? [] : ['--database', databases.join(',')]),
    ...(match === undefined ? [] : ['--match', shellWord(match)]),
    ...(isSwap ? ['--flush'] : []),
    ...(server === undefined ? [] : ['--standalone', shellWord(server)]),
    // A key that is written after a flush has begun anew, as a counter does, so there its old value must return.
    ...(command === 'DEL' ? ['--only-missing'] : []),
  ];
  return `KEYS ${what} UNDO ${undo.join(' ')}`;
}

/** One pattern for all: each place has the letters that any of the prefixes has there. */
function patternOf(prefixes: readonly string[]): string {
  const places = Array.from({ length: Math.min(...prefixes.map(({ length }) => length)) }, (_, i) => {
    const letters = [...new Set(prefixes.map((prefix) => prefix[i]))];
    return letters.length === 1 ? letters[0] : `[${letters.join('').replace('-', '\\-')}]`;
  });
  return `${places.join('')}*`;
}

/** Whether one drop goes on where another has ended, as when a SCAN comes to the next group. */
export function continues(later: Deletion, earlier: Deletion): boolean {
  return later.atMs < earlier.endMs + CONTINUATION_MS;
}

function encoded(value: object): string {
  return Buffer.from(JSON.stringify(value)).toString('base64url');
}

function decoded<Value>(schema: v.GenericSchema<unknown, Value>, text: string): Value | null {
  return jsonOrNull(schema, Buffer.from(text, 'base64url').toString());
}
