/**
 * Pops: the commands whose reply has the only copy of what they have taken, and the commands that put that back.
 *
 * LMOVE and XREADGROUP are not among them, because their elements are still in the other list, or pending.
 */
import { Bytes, parseIntegerAt } from '../../base';
import { commands, type CommandArguments, type CommandSpec } from '../../commands';
import { AggregateHead, encodeCommand, replyEnd, replyTypes } from '../../resp';

/** A pop may have more elements than a command may have arguments. So they are put back in commands of so many words. */
const WORDS_MAX = 4096;

/**
 * A client that closes sooner after its command has not waited for the reply, and wants that command to stand, as in Redis.
 * A busy node may see the end of the input this much later than the commands that came with it.
 */
export const WAITED_MS_MIN = 20;

/** By the id of a command. */
export const IS_POP = commands.all.map(({ name }) => /^B?[LRSZ]M?POP(?:MIN|MAX)?$/.test(name));

export interface PutBack {
  readonly key: Uint8Array;
  /** The encoded commands, in the order in which they must run. */
  readonly messages: readonly Uint8Array[];
}

/**
 * Returns what undoes a command with this reply; null if it has popped nothing.
 * @param isRemoved whether a client has removed this member of a set or a sorted set since
 */
export function putBackOf(
  { id, name }: CommandSpec,
  args: CommandArguments,
  reply: Uint8Array,
  isRemoved: (member: Uint8Array) => boolean = () => false,
): PutBack | null {
  if (!IS_POP[id]) return null;
  const leaves = leavesOf(reply);
  // A command that takes several keys names the one that it has used.
  const key = /^B|MPOP/.test(name) ? leaves.next().value : args.buffer.subarray(args.starts[1], args.ends[1]);
  if (key === undefined) return null;
  const head = name.includes('Z') ? ['ZADD', key, 'NX'] : [name === 'SPOP' ? 'SADD' : pushFor(name, args), key];
  const messages: Uint8Array[] = [];
  const values: Uint8Array[] = [];
  // In reverse order, a score comes before its member.
  const encode = (): void => void messages.push(encodeCommand([...head, ...values.splice(0).reverse()]));
  for (const value of leaves) {
    const element = head[0] === 'ZADD' ? [value, leaves.next().value!] : [value];
    if (!isRemoved(value) && values.push(...element) === WORDS_MAX) encode();
  }
  if (values.length > 0) encode();
  return messages.length === 0 ? null : { key, messages: messages.reverse() };
}

function pushFor(name: string, { buffer, ends, starts }: CommandArguments): string {
  if (!name.endsWith('MPOP')) return name.endsWith('LPOP') ? 'LPUSH' : 'RPUSH';
  const countAt = name === 'BLMPOP' ? 2 : 1;
  const sideAt = countAt + 1 + parseIntegerAt(buffer, starts[countAt], ends[countAt]);
  return new Bytes(buffer, starts[sideAt], ends[sideAt]).is('left') ? 'LPUSH' : 'RPUSH';
}

/** Yields the contents of all strings and doubles in a reply, however they are nested. */
function* leavesOf(reply: Uint8Array): Generator<Uint8Array, undefined> {
  const head = new AggregateHead();
  for (let at = 0, end; at < reply.length; at = end) {
    end = head.read(reply, at, reply.length) ? head.position : replyEnd(reply, at, reply.length);
    if (end <= at) return;
    const lineEnd = reply.indexOf(0x0a, at) + 1;
    if (reply[at] === replyTypes.DOUBLE) yield reply.subarray(at + 1, end - 2);
    else if (reply[at] === replyTypes.BULK && lineEnd < end) yield reply.subarray(lineEnd, end - 2);
  }
}
