/**
 * Returns what a blocking command has popped for a client that disconnected before it could get the reply.
 *
 * BLMOVE and XREADGROUP need nothing: their elements are still in the other list, or pending.
 */
import { stringOfBytes } from '../../base';
import { replyTypes, type CommandArgument } from '../../resp';
import type { SlotId } from '../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { contentOf, elementsOf, errorTextOf, isError } from '../servers/replies';

/** Only the name, a number and LEFT are read. */
const WORD_BYTES_MAX = 16;

/** @param words of the command */
export function putBack(
  node: ProxyNode,
  slot: SlotId,
  { database, reply: { protocol } }: Session,
  words: readonly Uint8Array[],
  reply: Uint8Array,
): void {
  const inverse = inverseOf(
    words.map((word) => stringOfBytes(word.subarray(0, WORD_BYTES_MAX)).toUpperCase()),
    elementsOf(reply),
  );
  if (inverse === null) return;
  const master = node.backends.of(slot, protocol);
  const report = (reason: string): void =>
    node.world.log('warning', `An element that was popped for a client that has left is lost: ${reason}`);
  if (master?.isReady !== true) return report(master?.refusal() ?? node.noOwner);
  master.begin(database);
  master.request(inverse, (result) => isError(result) && report(errorTextOf(result)));
}

function inverseOf(words: readonly string[], [key, ...popped]: readonly Uint8Array[]): CommandArgument[] | null {
  const [name, , keyCount] = words;
  if (popped.length === 0 || !/POP(?:MIN|MAX)?$/.test(name)) return null;
  // In reverse order, a score comes before its member.
  const values = leavesOf(popped).reverse();
  if (name.startsWith('BZ')) return ['ZADD', contentOf(key), 'NX', ...values];
  const isLeft = name === 'BLMPOP' ? words[3 + Number(keyCount)] === 'LEFT' : name === 'BLPOP';
  return [isLeft ? 'LPUSH' : 'RPUSH', contentOf(key), ...values];
}

function leavesOf(replies: readonly Uint8Array[]): Buffer[] {
  const open = (reply: Uint8Array): Uint8Array[] => (reply[0] === replyTypes.ARRAY ? elementsOf(reply) : [reply]);
  return replies.flatMap(open).flatMap(open).map(contentOf);
}
