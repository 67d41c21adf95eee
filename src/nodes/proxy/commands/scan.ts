/**
 * SCAN and KEYS over all groups.
 *
 * A cursor has three parts: the number of the group, the lowest three bits of its epoch, and the server's cursor in 42
 * bits. So the proxy keeps no state, and a scan can continue through another proxy. A server's cursor means nothing to
 * another server, so after a change of master a part is scanned again: keys may come twice, but none is missed.
 *
 * Our own servers scan slot by slot, and their cursor shows the slot. So a cluster of them is scanned in the order of the
 * slots, whichever group has them, and misses no key while slots move. With stock servers the groups are scanned in the
 * order of their numbers. After a switch of a dual write, the scan begins again. So does that of a whole database
 * after its move. A pattern that fixes a hash tag, as that of a tenant may, is looked for in its slot alone.
 */
import { ascii, stringOfBytes } from '../../../base';
import type { CommandArguments } from '../../../commands';
import type { User } from '../../../parts/acl';
import { encodeCommand, type ReplyWriter } from '../../../resp';
import { fixedTagEnd, type ClusterView, type Group, type SlotId } from '../../../slots';
import { reencode } from '../clients/well-formed';
import { BAD_PART, INVALID_CURSOR } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import type { Lane } from '../servers/lanes';
import { contentOf, elementsOf, errorTextOf, isError } from '../servers/replies';
import { NOT_RUN } from '../servers/retries';
import { arrayWhere } from './elements';
import { ask, unlessError } from './fan-out';
import type { LocalCall } from './local-call';
import type { Merger } from './split';

/** Cursors of our servers, and of any Redis outside a Redis Cluster, are below this. */
const SERVER_CURSORS = 2n ** 42n;
/** The number of cursors that one slot has at our servers. */
const SLOT_CURSORS = 2n ** 32n;
/** With group numbers below 256 the whole cursor fits into a double, in which node-redis 4 keeps it. */
const STAMPS = 8;
/** Clients read a cursor as an unsigned integer of 64 bits. */
const CURSORS = 2n ** 64n;
const PING = encodeCommand(['PING']);
const NO_KEYS = ascii('*0\r\n');

/** The part of a scan that one server answers. Cursors are those of the server, except for `after`. */
interface Stretch {
  readonly server: Backend;
  readonly first: bigint;
  readonly from: bigint;
  readonly end: bigint;
  /** The client's cursor for the next stretch. */
  readonly after: bigint;
  /** Chooses the slots of the stretch; null if all keys of the server belong to it. */
  readonly includes: ((slot: SlotId) => boolean) | null;
}

/** What a server is asked for one SCAN, and how its answer becomes the reply. */
interface PageRequest {
  readonly server: Backend | null;
  /** It is PING if the reply needs no server, so that the command keeps its place in a transaction. */
  readonly message: Uint8Array;
  readonly merge: Merger;
}

export function scan({ args, node, reply, session }: LocalCall): void {
  const { merge, message, server } = pageRequestOf(node, session.user, session.database, session.lane, args);
  if (message === PING) merge([], reply);
  else ask(session, [server], merge, message);
}

export function pageRequestOf(
  node: ProxyNode,
  user: User,
  database: number,
  lane: Lane,
  args: CommandArguments,
): PageRequest {
  const { view } = node.router;
  const { layout } = node.backends;
  const cursor = cursorOf(args.buffer.subarray(args.starts[1], args.ends[1]), CURSORS);
  const owners = node.backends.ownersOf(database, lane);
  const known = (merge: Merger): PageRequest => ({ server: owners.at(0) ?? null, message: PING, merge });
  if (cursor === null || owners.length === 0) {
    const error = cursor === null ? INVALID_CURSOR : node.noOwner;
    return known((_, reply) => {
      node.statistics.errors.count(error);
      reply.error(error);
    });
  }
  const isWhole = node.dispatch.placement.isWhole(database);
  const areAllOurs = node.external.group === null && owners.every(({ group }) => group.engine === 'slotcache');
  // A cursor of a group that owns no slots may be one of a stock server, which shows no slot.
  const isOfStock = view.group(groupOf(cursor))?.engine === 'redis';
  const stretch =
    areAllOurs && !isWhole
      ? stretchBySlot(node, lane, isOfStock ? 0n : cursor, node.isFollower ? onlySlotOf(view, args) : null)
      : stretchByGroup(node, owners, cursor, isWhole);
  if (stretch === null) return known((_, reply) => replyPage(reply, 0n, NO_KEYS));
  const { after, end, first, from, includes, server } = stretch;
  const { id } = server.group;
  const start = startAt(node, server);
  const merge: Merger = ([part], writer) => {
    const [text, keys] = elementsOf(part);
    // An external server may be the proxy of another cluster.
    const next = cursorOf(contentOf(text), node.external.isAt(server.member) ? CURSORS - start : SERVER_CURSORS);
    const hasMoved = isWhole && layout !== node.backends.layout && NOT_RUN.test(errorTextOf(part));
    // A command that was not written yet is sent to the next master as it is, with the cursor of the former one.
    const isReplaced = start !== startAt(node, node.backends.ofGroup(id, lane) ?? server);
    // An empty page makes the client ask the next master.
    if ((hasMoved || isReplaced || errorTextOf(part).startsWith('UNKNOWNOUTCOME')) && node.isFollower && start > 0n)
      return replyPage(writer, start + first, NO_KEYS);
    if (isError(part)) return writer.raw(part);
    if (next === null || keys === undefined) return writer.error(BAD_PART);
    const isLast = next === 0n || next >= end;
    const isFiltered = includes !== null && (isLast || !areAllOurs);
    const own = isFiltered || !user.seesAllKeys ? keysWhere(view, user, [keys], isFiltered ? includes : null) : keys;
    replyPage(writer, isLast ? after : start + next, own);
  };
  return { server, merge, message: reencode(args, (at) => (at === 1 ? ascii(String(from)) : null)) };
}

/** Returns the slot of all keys that the pattern can match, or null. Each option has one value, and the last MATCH counts. */
function onlySlotOf(view: ClusterView, args: CommandArguments): SlotId | null {
  const { argc, buffer, ends, starts } = args;
  const isMatch = (at: number): boolean =>
    ends[at] - starts[at] === 5 && stringOfBytes(buffer, starts[at], ends[at]).toUpperCase() === 'MATCH';
  let patternAt = 0;
  for (let at = 2; at + 1 < argc; at += 2) if (isMatch(at)) patternAt = at + 1;
  return slotOfPattern(view, args, patternAt);
}

function slotOfPattern({ rules }: ClusterView, { buffer, ends, starts }: CommandArguments, at: number): SlotId | null {
  const end = fixedTagEnd(buffer, starts[at], ends[at]);
  return end < 0 ? null : rules.slotOf(buffer, starts[at], end);
}

/** Returns the consecutive slots of one group at which the cursor stands. */
function stretchBySlot(
  { backends, router }: ProxyNode,
  lane: Lane,
  cursor: bigint,
  only: SlotId | null,
): Stretch | null {
  const owner = only === null ? null : router.view.ownerOf(only);
  const ranges = owner === null ? router.view.ranges() : ([[only!, only!, owner.id]] as const);
  const slot = Number((cursor % SERVER_CURSORS) / SLOT_CURSORS);
  const at = ranges.findIndex(([, to]) => to >= slot);
  if (at < 0) return null;
  const [from, to, group] = ranges[at];
  const server = backends.ofGroup(group, lane)!;
  const first = BigInt(Math.max(from, slot)) * SLOT_CURSORS;
  const ofServer = cursor - startOf(server.group);
  const next = ranges.at(at + 1);
  return {
    server,
    first,
    from: ofServer >= first && ofServer < SERVER_CURSORS ? ofServer : first,
    end: BigInt(to + 1) * SLOT_CURSORS,
    after: next === undefined ? 0n : startOf(router.view.group(next[2])!) + BigInt(next[0]) * SLOT_CURSORS,
    includes: ranges.slice(at + 1).some((range) => range[2] === group) ? (each) => each <= to : null,
  };
}

/** Returns the group of the cursor as one stretch, or the next group if that one is gone. */
function stretchByGroup(
  node: ProxyNode,
  servers: readonly Backend[],
  cursor: bigint,
  isWhole: boolean,
): Stretch | null {
  const { external } = node;
  const { view } = node.router;
  const owners = [...servers].sort((a, b) => a.group.id - b.group.id);
  const found = owners.findIndex(({ group }) => group.id >= groupOf(cursor));
  if (found < 0 && external.group === null && !isWhole) return null;
  const at = Math.max(0, found);
  const server = owners[at];
  const ofServer = cursor - startAt(node, server);
  const end = external.isAt(server.member) && external.kind !== 'sentinel' ? CURSORS : SERVER_CURSORS;
  return {
    server,
    first: 0n,
    from: ofServer >= 0n && ofServer < end ? ofServer : 0n,
    end,
    after: at + 1 < owners.length ? startOf(owners[at + 1].group) : 0n,
    includes:
      !isWhole && showsForeignKeys(view, server.group) ? (slot) => view.ownerOf(slot)?.id === server.group.id : null,
  };
}

function groupOf(cursor: bigint): number {
  return Math.floor(Number(cursor / SERVER_CURSORS) / STAMPS);
}

function startOf({ epoch, id }: Group): bigint {
  return BigInt(id * STAMPS + (epoch % STAMPS)) * SERVER_CURSORS;
}

/** A failover by Sentinel changes no epoch, so the cursor has a stamp of the master in its place. */
function startAt({ external }: ProxyNode, { group, member }: Backend): bigint {
  const stamp = external.kind === 'sentinel' && external.isAt(member) ? external.topologyStamp : 0;
  return startOf(group) + BigInt(stamp) * SERVER_CURSORS;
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

/**
 * Whether the replies to KEYS and SCAN must be filtered, because the server may have keys of another group. Our own
 * servers hide the keys that are arriving or have left. Stock servers cannot.
 */
function showsForeignKeys({ leftovers, moves }: ClusterView, { engine, id }: Group): boolean {
  return (
    engine === 'redis' && (leftovers.some(({ group }) => group === id) || moves.some(({ target }) => target === id))
  );
}

/** Returns one array with those keys of the arrays that the user may see, and that pass. */
function keysWhere(
  { rules }: ClusterView,
  user: User,
  arrays: readonly Uint8Array[],
  test: ((slot: SlotId, array: number) => boolean) | null,
): Uint8Array {
  return arrayWhere(arrays, (key, i) => user.seesKey(key) && (test?.(rules.slotOf(key, 0, key.length), i) ?? true));
}

export function listKeys({ args, node, session, spec }: LocalCall): void {
  const slot = node.isFollower && node.external.group === null ? slotOfPattern(node.router.view, args, 1) : null;
  const owner = slot === null ? null : node.backends.at(session.database, slot, session.lane);
  const masters = owner === null ? node.backends.ownersOf(session.database, session.lane) : [owner];
  const groups = masters.map(({ group }) => group);
  ask(session, masters, ownKeysMerger(node.router.view, session.user, session.database, groups) ?? spec.merge!);
}

/** Returns what takes the keys of other groups and users out of the replies of these groups to KEYS; null if they have none. */
export function ownKeysMerger(
  view: ClusterView,
  user: User,
  database: number,
  groups: readonly Group[],
): Merger | null {
  const hasForeign =
    view.databases.modeOf(database) !== 'whole' && groups.some((group) => showsForeignKeys(view, group));
  if (!hasForeign && user.seesAllKeys) return null;
  const isOwn = (slot: SlotId, i: number): boolean => view.ownerOf(slot)?.id === groups[i].id;
  return unlessError((parts, reply) => reply.raw(keysWhere(view, user, parts, hasForeign ? isOwn : null)));
}
