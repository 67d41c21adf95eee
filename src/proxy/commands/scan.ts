/**
 * SCAN over all groups, one after the other in the order of their numbers.
 *
 * A cursor has three parts: the number of the group, the lowest three bits of its epoch, and the server's cursor in 42
 * bits. So the proxy keeps no state, and a scan can continue through another proxy. A server's cursor means nothing to
 * its successor, so after a change of master the group is scanned again: keys may come twice, but none is missed. If
 * the group is gone, the scan continues with the next one. After a switch of a dual write it begins again.
 */
import { ascii, stringOfBytes } from '../../base';
import { encodeCommand, type ReplyWriter } from '../../resp';
import type { Group } from '../../slots';
import { argumentsOf } from '../clients/well-formed';
import { BAD_PART, INVALID_CURSOR } from '../error-replies';
import { contentOf, elementsOf, errorTextOf, isError } from '../servers/replies';
import { ask } from './fan-out';
import type { LocalCall } from './local-call';
import type { Merger } from './split';

/** Cursors of our servers, and of any Redis outside a Redis Cluster, are below this. */
const SERVER_CURSORS = 2n ** 42n;
/** With group numbers below 256 the whole cursor fits into a double, in which node-redis 4 keeps it. */
const STAMPS = 8;
/** Clients read a cursor as an unsigned integer of 64 bits. */
const CURSORS = 2n ** 64n;
const NO_KEYS = ascii('*0\r\n');

export function scan(call: LocalCall): void {
  const { node, reply, session } = call;
  const words = argumentsOf(call.args);
  const cursor = cursorOf(words[1], CURSORS);
  const owners = [...node.backends.owners(reply.protocol)].sort((a, b) => a.group.id - b.group.id);
  if (cursor === null || owners.length === 0) return session.refuse(cursor === null ? INVALID_CURSOR : node.noOwner);
  const found = owners.findIndex(({ group }) => group.id >= Math.floor(Number(cursor / SERVER_CURSORS) / STAMPS));
  if (found < 0 && node.external.group === null) return replyPage(reply, 0n, NO_KEYS);
  const at = Math.max(0, found);
  const start = startOf(owners[at].group);
  const nextStart = at + 1 < owners.length ? startOf(owners[at + 1].group) : 0n;
  // An external server may be the proxy of another cluster.
  const limit = node.external.isAt(owners[at].member) ? CURSORS - start : SERVER_CURSORS;
  const ofServer = cursor >= start && cursor < start + limit ? cursor - start : 0n;
  const merge: Merger = ([part], writer) => {
    const [text, keys] = elementsOf(part);
    const next = cursorOf(contentOf(text), limit);
    // An empty page makes the client ask the next master.
    if (errorTextOf(part).startsWith('UNKNOWNOUTCOME') && node.isFollower && start > 0n)
      replyPage(writer, start, NO_KEYS);
    else if (isError(part)) writer.raw(part);
    else if (next === null || keys === undefined) writer.error(BAD_PART);
    else replyPage(writer, next === 0n ? nextStart : start + next, keys);
  };
  ask(session, [owners[at]], merge, encodeCommand(['SCAN', String(ofServer), ...words.slice(2)]));
}

function startOf({ epoch, id }: Group): bigint {
  return BigInt(id * STAMPS + (epoch % STAMPS)) * SERVER_CURSORS;
}

function cursorOf(bytes: Uint8Array, limit: bigint): bigint | null {
  const text = stringOfBytes(bytes.subarray(0, 21));
  return /^\d{1,20}$/.test(text) && BigInt(text) < limit ? BigInt(text) : null;
}

function replyPage(reply: ReplyWriter, cursor: bigint, keys: Uint8Array): void {
  reply.array(2);
  reply.text(String(cursor));
  reply.raw(keys);
}
