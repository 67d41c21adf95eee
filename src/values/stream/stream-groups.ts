/**
 * StreamGroups: the consumer groups of a stream. A group distributes the entries among its consumers.
 *
 * The groups of a stream are in a tree, ordered by name. So are the consumers of a group. Groups and consumers are
 * blocks that do not move: their addresses identify them until they are deleted.
 *
 *   group     words 0–3 last delivered ID, double 2 entries read (−1: unknown), words 6–9 tree of pending entries,
 *             words 10–13 tree of consumers, words 14–25 the order of claims (claim-order.ts), name
 *   consumer  double 0 when it was last seen, double 1 when it last got an entry (−1: never), words 4–7 tree of pending
 *             entries, name
 *
 * For pending entries, see stream-pending.ts.
 *
 * Invariant: the stream is notified (`changing`) before anything in its groups is changed, so that a snapshot can
 * save the old state.
 */
import { Bytes, ignore } from '../../base';
import { NumberList, type Numbers } from '../../storage';
import { SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import type { StreamTotals } from '../../storage/stream-totals';
import { doubleOf, wordOf } from './blocks';
import { StreamId } from './stream-id';
import { PendingEntries, PendingWalk } from './stream-pending';
import { TreeCursor } from '../../storage/structures/tree-cursor';
import { TREE_WORDS } from '../../storage/structures/tree-path';

/** Stands for an unknown number of entries read, and for the time of a consumer that has never got an entry. */
export const UNKNOWN = -1;

const LAST_ID = 0;
const ENTRIES_READ = 2;
const GROUP_PENDING = 6;
const CONSUMERS = 10;
const GROUP_PREFIX_BYTES = 104;

const SEEN = 0;
const ACTIVE = 1;
const CONSUMER_PENDING = 4;
const CONSUMER_PREFIX_BYTES = 32;

export class StreamGroups {
  readonly pending: PendingEntries;
  private readonly walk: PendingWalk;
  private readonly groups: Members;
  private readonly groupTree: OrderedTree;
  private readonly consumers: Members;
  private readonly consumerTree: OrderedTree;
  private readonly cursor: TreeCursor;
  private readonly consumerCursor: TreeCursor;
  private readonly scratch = new Bytes();
  private readonly id = new StreamId();

  constructor(
    private readonly arena: Arena,
    private readonly changing: (entry?: Address) => void,
    totals?: StreamTotals,
  ) {
    this.pending = new PendingEntries(arena, changing, totals);
    this.walk = new PendingWalk(this.pending);
    this.groups = new Members(arena, GROUP_PREFIX_BYTES, 'none', 'fixed');
    this.groupTree = new OrderedTree(arena, this.groups);
    this.consumers = new Members(arena, CONSUMER_PREFIX_BYTES, 'none', 'fixed');
    this.consumerTree = new OrderedTree(arena, this.consumers);
    this.cursor = new TreeCursor(this.groupTree);
    this.consumerCursor = new TreeCursor(this.consumerTree);
  }

  // ── groups; the header of the stream's tree of groups is at `words[at]` ────────────────────────────────────────────

  count(words: Uint32Array, at: number): number {
    return this.groupTree.count(words, at);
  }

  /** The group with this name, or 0. */
  find(words: Uint32Array, at: number, name: Bytes): Address {
    this.groupTree.seek(words, at, 0, name, false, this.cursor);
    const { member } = this.cursor;
    return member !== 0 && this.groups.hasKey(member, name) ? member : 0;
  }

  /** Creates a new group. */
  create(words: Uint32Array, at: number, name: Bytes, lastId: StreamId, entriesRead: number): Address {
    this.changing();
    const group = this.groups.create(name, 0);
    const start = wordOf(group);
    this.wordsOf(group).fill(0, start + GROUP_PENDING, start + GROUP_PREFIX_BYTES / 4);
    this.setLastId(group, lastId);
    this.setEntriesRead(group, entriesRead);
    this.groupTree.insert(words, at, 0, group);
    return group;
  }

  /** Removes a group with its consumers and pending entries. */
  destroy(words: Uint32Array, at: number, group: Address): void {
    this.changing();
    for (const walk = this.pendingFrom(group, this.id.setZero()); walk.next();) this.changing(walk.entry);
    this.groupTree.remove(words, at, 0, this.groups.key(group, this.scratch));
    this.freeGroup(group);
  }

  /** All groups, in order of their names. */
  all(words: Uint32Array, at: number): Numbers {
    return members(this.groupTree, words, at, this.cursor);
  }

  /** Removes groups until `isTimeUp()` returns true. Returns whether none is left. */
  dismantle(words: Uint32Array, at: number, isTimeUp: () => boolean): boolean {
    while (this.groupTree.seekFirst(words, at, this.cursor)) {
      const group = this.cursor.member;
      if (!this.emptyGroup(group, isTimeUp)) return false;
      this.groupTree.removeAtRank(words, at, 0);
      this.groups.free(group);
    }
    return true;
  }

  /** Copies all groups of one stream to another, which must not have any. */
  duplicate(fromWords: Uint32Array, fromAt: number, words: Uint32Array, at: number): void {
    for (const group of this.all(fromWords, fromAt)) {
      const lastId = this.lastId(group, this.id);
      const copy = this.create(words, at, this.name(group, new Bytes()), lastId, this.entriesRead(group));
      const { pending } = this;
      pending.order.copyCount(group, copy);
      for (const consumer of this.consumerAddresses(group)) this.duplicateConsumer(consumer, copy);
      for (const entry of this.released(group))
        this.addReleased(copy, pending.id(entry, this.id), pending.deliveries(entry));
    }
  }

  name(group: Address, into: Bytes): Bytes {
    return this.groups.key(group, into);
  }

  /** The last delivered ID. */
  lastId(group: Address, into: StreamId): StreamId {
    return into.read(this.wordsOf(group), wordOf(group) + LAST_ID);
  }

  setLastId(group: Address, id: StreamId): void {
    this.changing();
    id.write(this.wordsOf(group), wordOf(group) + LAST_ID);
  }

  /**
   * The position of the last delivered ID among all entries that were ever added; UNKNOWN if it cannot be determined.
   */
  entriesRead(group: Address): number {
    return this.doublesOf(group)[doubleOf(group) + ENTRIES_READ];
  }

  setEntriesRead(group: Address, count: number): void {
    this.changing();
    this.doublesOf(group)[doubleOf(group) + ENTRIES_READ] = count;
  }

  // ── consumers ────────────────────────────────────────────────────────────────────────────────────────────────

  consumerCount(group: Address): number {
    return this.consumerTree.count(this.wordsOf(group), wordOf(group) + CONSUMERS);
  }

  /** The consumer with this name, or 0. */
  findConsumer(group: Address, name: Bytes): Address {
    const { consumerCursor } = this;
    this.consumerTree.seek(this.wordsOf(group), wordOf(group) + CONSUMERS, 0, name, false, consumerCursor);
    const { member } = consumerCursor;
    return member !== 0 && this.consumers.hasKey(member, name) ? member : 0;
  }

  /** Creates a new consumer. */
  createConsumer(group: Address, name: Bytes, nowMs: number): Address {
    this.changing();
    const consumer = this.consumers.create(name, 0);
    const start = wordOf(consumer) + CONSUMER_PENDING;
    this.wordsOf(consumer).fill(0, start, start + TREE_WORDS);
    this.setSeen(consumer, nowMs);
    this.setActive(consumer, UNKNOWN);
    this.consumerTree.insert(this.wordsOf(group), wordOf(group) + CONSUMERS, 0, consumer);
    return consumer;
  }

  /** Removes a consumer and its pending entries. */
  deleteConsumer(group: Address, consumer: Address): void {
    this.changing();
    const { pending, id } = this;
    const words = this.wordsOf(group);
    const at = wordOf(group);
    pending.tree.free(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, (entry) => {
      this.changing(entry);
      pending.remove(words, at + GROUP_PENDING, pending.id(entry, id));
      pending.order.remove(group, entry, false);
      pending.free(entry);
    });
    this.consumerTree.remove(words, at + CONSUMERS, 0, this.consumers.key(consumer, this.scratch));
    this.consumers.free(consumer);
  }

  /** All consumers of a group, in order of their names. */
  consumerAddresses(group: Address): Numbers {
    return members(this.consumerTree, this.wordsOf(group), wordOf(group) + CONSUMERS, this.consumerCursor);
  }

  /** The consumer of a released entry is 0, and has an empty name. */
  consumerName(consumer: Address, into: Bytes): Bytes {
    return consumer === 0 ? into.set(into.buffer, 0, 0) : this.consumers.key(consumer, into);
  }

  /** When the consumer last tried to get entries: ms since the epoch. */
  seen(consumer: Address): number {
    return this.doublesOf(consumer)[doubleOf(consumer) + SEEN];
  }

  setSeen(consumer: Address, nowMs: number): void {
    this.changing();
    this.doublesOf(consumer)[doubleOf(consumer) + SEEN] = nowMs;
  }

  /** When the consumer last got an entry: ms since the epoch; UNKNOWN if it never did. */
  active(consumer: Address): number {
    return this.doublesOf(consumer)[doubleOf(consumer) + ACTIVE];
  }

  setActive(consumer: Address, nowMs: number): void {
    this.changing();
    this.doublesOf(consumer)[doubleOf(consumer) + ACTIVE] = nowMs;
  }

  // ── pending entries ──────────────────────────────────────────────────────────────────────────────────────────

  pendingOfGroup(group: Address): number {
    return this.pending.tree.count(this.wordsOf(group), wordOf(group) + GROUP_PENDING);
  }

  pendingOfConsumer(consumer: Address): number {
    return this.pending.tree.count(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING);
  }

  /** The largest pending ID of a group, which must have pending entries. */
  lastPendingId(group: Address, into: StreamId): StreamId {
    return this.pending.lastId(this.wordsOf(group), wordOf(group) + GROUP_PENDING, into);
  }

  /** The group's pending entry with this id, or 0. */
  findPending(group: Address, id: StreamId): Address {
    return this.pending.find(this.wordsOf(group), wordOf(group) + GROUP_PENDING, id);
  }

  /** Returns a walk over the group's pending entries from an ID on. Only one walk can be in use at a time. */
  pendingFrom(group: Address, first: StreamId): PendingWalk {
    return this.walk.start(this.wordsOf(group), wordOf(group) + GROUP_PENDING, first);
  }

  /** Like `pendingFrom`, for the pending entries of a consumer. */
  pendingOfConsumerFrom(consumer: Address, first: StreamId): PendingWalk {
    return this.walk.start(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, first);
  }

  /**
   * Delivers an entry to a consumer as if for the first time. The entry may already be pending, because the
   * group's last ID was set back. Returns the pending entry.
   */
  handOut(group: Address, consumer: Address, id: StreamId, nowMs: number): Address {
    const entry = this.findPending(group, id);
    if (entry === 0) return this.addPending(group, consumer, id, nowMs, 1);
    this.givePending(entry, id, consumer);
    this.pending.setDelivered(entry, nowMs);
    this.pending.setDeliveries(entry, 1);
    return entry;
  }

  /** Adds a pending entry, which must be new. */
  addPending(group: Address, consumer: Address, id: StreamId, deliveredMs: number, deliveries: number): Address {
    const entry = this.pending.create(id, consumer, deliveredMs, deliveries, group);
    this.pending.insert(this.wordsOf(group), wordOf(group) + GROUP_PENDING, id, entry);
    this.pending.insert(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, id, entry);
    this.pending.order.add(group, entry);
    return entry;
  }

  /**
   * Adds a pending entry without a consumer; `assignPending` sets it later. Returns false if the entry is already
   * pending.
   */
  addUnassigned(group: Address, id: StreamId, deliveredMs: number, deliveries: number): boolean {
    if (this.findPending(group, id) !== 0) return false;
    const entry = this.pending.create(id, 0, deliveredMs, deliveries, group);
    this.pending.insert(this.wordsOf(group), wordOf(group) + GROUP_PENDING, id, entry);
    return true;
  }

  /**
   * Sets the consumer of an entry that `addUnassigned` added. Returns false if there is no such entry or it
   * already has a consumer.
   */
  assignPending(group: Address, consumer: Address, id: StreamId): boolean {
    const entry = this.findPending(group, id);
    if (entry === 0 || this.pending.consumer(entry) !== 0) return false;
    this.changing(entry);
    this.pending.insert(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, id, entry);
    this.pending.setConsumer(entry, consumer);
    return true;
  }

  /** Gives a pending entry to another consumer. */
  givePending(entry: Address, id: StreamId, consumer: Address): void {
    const before = this.pending.consumer(entry);
    if (before === consumer) return;
    this.changing(entry);
    this.pending.insert(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, id, entry);
    if (before === 0) return this.pending.adopt(entry, consumer);
    this.pending.remove(this.wordsOf(before), wordOf(before) + CONSUMER_PENDING, id);
    this.pending.setConsumer(entry, consumer);
  }

  /** Removes a pending entry. */
  removePending(group: Address, entry: Address, id: StreamId): void {
    this.changing(entry);
    const consumer = this.pending.consumer(entry);
    this.pending.remove(this.wordsOf(group), wordOf(group) + GROUP_PENDING, id);
    if (consumer !== 0) this.pending.remove(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, id);
    this.pending.order.remove(group, entry, consumer === 0);
    this.pending.free(entry);
  }

  // ── released entries, and the order of claims ────────────────────────────────────────────────────────────────

  /** @internal Takes a pending entry from its consumer, if it has one, and makes it the last released one. */
  release(group: Address, entry: Address, id: StreamId): void {
    this.changing(entry);
    const { pending } = this;
    const consumer = pending.consumer(entry);
    pending.order.release(group, entry, consumer === 0 && pending.order.hasReleased(group, entry));
    if (consumer !== 0) pending.remove(this.wordsOf(consumer), wordOf(consumer) + CONSUMER_PENDING, id);
    pending.setConsumer(entry, 0);
  }

  /** @internal Adds a released entry, which must not be pending yet. */
  addReleased(group: Address, id: StreamId, deliveries: number): Address {
    this.addUnassigned(group, id, 0, deliveries);
    const entry = this.findPending(group, id);
    try {
      this.release(group, entry, id);
    } catch (error) {
      // No server loads a file in which an entry is neither released nor a consumer's.
      this.removePending(group, entry, id);
      throw error;
    }
    return entry;
  }

  /** @internal The released entries, in the order of their release. */
  *released(group: Address): Generator<Address> {
    const { order } = this.pending;
    for (let rank = 0; rank < order.releasedCount(group); rank++) yield order.at(group, rank);
  }

  /** @internal The pending entry with this rank in the order of claims, or 0. The first call costs O(N log N). */
  claimableAt(group: Address, rank: number): Address {
    const { pending } = this;
    const count = this.pendingOfGroup(group);
    if (rank >= count) return 0;
    if (pending.order.count(group) < count) {
      pending.order.keep(group);
      for (const walk = this.pendingFrom(group, this.id.setZero()); walk.next();)
        if (pending.consumer(walk.entry) !== 0) pending.order.add(group, walk.entry);
    }
    return pending.order.at(group, rank);
  }

  // ── removing and copying ─────────────────────────────────────────────────────────────────────────────────────

  private freeGroup(group: Address): void {
    this.emptyGroup(group, () => false);
    this.groups.free(group);
  }

  /**
   * Frees a group's consumers and pending entries until `isTimeUp()` returns true. Returns whether everything is freed.
   */
  private emptyGroup(group: Address, isTimeUp: () => boolean): boolean {
    const { pending, consumers } = this;
    const words = this.wordsOf(group);
    const at = wordOf(group);
    if (!pending.order.free(group, isTimeUp)) return false;
    while (this.consumerTree.seekFirst(words, at + CONSUMERS, this.consumerCursor)) {
      const consumer = this.consumerCursor.member;
      const tree = wordOf(consumer) + CONSUMER_PENDING;
      if (!pending.tree.free(this.wordsOf(consumer), tree, ignore, isTimeUp)) return false;
      this.consumerTree.removeAtRank(words, at + CONSUMERS, 0);
      consumers.free(consumer);
    }
    return pending.tree.free(words, at + GROUP_PENDING, (entry) => pending.free(entry), isTimeUp);
  }

  private duplicateConsumer(consumer: Address, group: Address): void {
    const { pending, id } = this;
    const copy = this.createConsumer(group, this.consumerName(consumer, new Bytes()), this.seen(consumer));
    this.setActive(copy, this.active(consumer));
    const walk = this.pendingOfConsumerFrom(consumer, id.setZero());
    while (walk.next()) {
      const { entry } = walk;
      const added = this.addPending(group, copy, walk.id, pending.delivered(entry), pending.deliveries(entry));
      pending.order.copyStamp(entry, added);
    }
  }

  private wordsOf(block: Address): Uint32Array {
    return this.arena.u32s[block >>> SEGMENT_SHIFT];
  }

  private doublesOf(block: Address): Float64Array {
    return this.arena.f64s[block >>> SEGMENT_SHIFT];
  }
}

function members(tree: OrderedTree, words: Uint32Array, at: number, cursor: TreeCursor): Numbers {
  const found = new NumberList();
  for (tree.seekFirst(words, at, cursor); cursor.isAtElement; cursor.next()) found.push(cursor.member);
  return found.all;
}
