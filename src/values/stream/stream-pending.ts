/**
 * PendingEntries: the entries of a stream that a group has delivered and that are not acknowledged yet: to which
 * consumer, when, and how often.
 *
 * A pending entry is one block. Two trees, ordered by ID, point at it: that of its group and that of its consumer.
 * The entry itself may already be deleted from the stream. The caller passes the position of a tree's header
 * (`words`, `at`).
 *
 *   double 0 time of delivery (ms since the epoch)    double 1 number of deliveries
 *   word 4   its consumer                             word 5   its group    then the ID as a name, and its stamp
 *
 * An entry that XNACK has released has no consumer and no time of delivery. For the order in which entries are claimed,
 * see claim-order.ts.
 *
 * Invariants: each entry is in the tree of its group, and either released or in the tree of its consumer. The stream is
 * notified (`changing`) before an entry is changed.
 */
import { Bytes } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import { StreamTotals } from '../../storage/stream-totals';
import { ClaimOrder, STAMP_TAIL_BYTES } from './claim-order';
import { DELIVERIES_MAX } from './deliveries';
import { StreamId } from './stream-id';
import { TreeCursor } from '../../storage/structures/tree-cursor';

const PREFIX_BYTES = 24;
const DELIVERED = 0;
const DELIVERIES = 1;
const CONSUMER = 4;
const GROUP = 5;

export class PendingEntries {
  readonly tree: OrderedTree;
  /** @internal */
  readonly order: ClaimOrder;
  private readonly members: Members;
  private readonly cursor: TreeCursor;
  private readonly scratch = new Bytes();

  constructor(
    private readonly arena: Arena,
    private readonly changing: (entry?: Address) => void,
    totals = new StreamTotals(),
  ) {
    this.order = new ClaimOrder(arena, totals);
    this.members = new Members(arena, PREFIX_BYTES, STAMP_TAIL_BYTES, 'fixed');
    this.tree = new OrderedTree(arena, this.members);
    this.cursor = new TreeCursor(this.tree);
  }

  /** Creates a block. The caller must insert it into the trees. */
  create(id: StreamId, consumer: Address, deliveredMs: number, deliveries: number, group: Address = 0): Address {
    const pending = this.members.create(id.name(), 0);
    // A snapshot recognises a new entry by its lack of owners.
    this.setOwners(pending, 0, 0);
    this.changing(pending);
    this.setOwners(pending, group, consumer);
    this.putDouble(pending, DELIVERED, deliveredMs);
    this.putDouble(pending, DELIVERIES, deliveries);
    if (group !== 0) this.order.stamp(group, pending);
    return pending;
  }

  free(pending: Address): void {
    this.members.free(pending);
  }

  /** The entry with this ID in a tree, or 0. */
  find(words: Uint32Array, at: number, id: StreamId): Address {
    const name = id.name();
    this.tree.seek(words, at, id.score, name, false, this.cursor);
    const { member } = this.cursor;
    return member !== 0 && this.members.hasKey(member, name) ? member : 0;
  }

  /** The largest ID in a tree, which must not be empty. */
  lastId(words: Uint32Array, at: number, into: StreamId): StreamId {
    this.tree.seekLast(words, at, this.cursor);
    return this.id(this.cursor.member, into);
  }

  insert(words: Uint32Array, at: number, id: StreamId, pending: Address): void {
    this.tree.insert(words, at, id.score, pending);
  }

  remove(words: Uint32Array, at: number, id: StreamId): void {
    this.tree.remove(words, at, id.score, id.name());
  }

  id(pending: Address, into: StreamId): StreamId {
    const name = this.members.key(pending, this.scratch);
    return into.readName(name.buffer, name.start);
  }

  consumer(pending: Address): Address {
    return this.arena.u32s[pending >>> SEGMENT_SHIFT][((pending & SEGMENT_MASK) << 1) + CONSUMER];
  }

  setConsumer(pending: Address, consumer: Address): void {
    this.arena.u32s[pending >>> SEGMENT_SHIFT][((pending & SEGMENT_MASK) << 1) + CONSUMER] = consumer;
  }

  /** The time of the last delivery: ms since the epoch; 0 for a released entry. */
  delivered(pending: Address): number {
    if (this.consumer(pending) === 0) return 0;
    return this.arena.f64s[pending >>> SEGMENT_SHIFT][(pending & SEGMENT_MASK) + DELIVERED];
  }

  /** The entry must have a consumer. */
  setDelivered(pending: Address, deliveredMs: number): void {
    this.changing(pending);
    const group = this.group(pending);
    if (group === 0) return this.putDouble(pending, DELIVERED, deliveredMs);
    this.order.remove(group, pending, false);
    this.putDouble(pending, DELIVERED, deliveredMs);
    this.order.stamp(group, pending);
    this.order.add(group, pending);
  }

  /** The number of deliveries; for very large ones see deliveries.ts. */
  deliveries(pending: Address): number {
    return this.arena.f64s[pending >>> SEGMENT_SHIFT][(pending & SEGMENT_MASK) + DELIVERIES];
  }

  setDeliveries(pending: Address, deliveries: number): void {
    this.changing(pending);
    this.putDouble(pending, DELIVERIES, Math.min(deliveries, DELIVERIES_MAX));
  }

  /** @internal Gives a consumer to a released entry. Its time of delivery is 0 until the caller sets it. */
  adopt(pending: Address, consumer: Address): void {
    this.order.remove(this.group(pending), pending, true);
    this.putDouble(pending, DELIVERED, 0);
    this.setConsumer(pending, consumer);
  }

  /** @internal */
  group(pending: Address): Address {
    return this.arena.u32s[pending >>> SEGMENT_SHIFT][((pending & SEGMENT_MASK) << 1) + GROUP];
  }

  private setOwners(pending: Address, group: Address, consumer: Address): void {
    this.arena.u32s[pending >>> SEGMENT_SHIFT][((pending & SEGMENT_MASK) << 1) + GROUP] = group;
    this.setConsumer(pending, consumer);
  }

  private putDouble(pending: Address, double: number, value: number): void {
    this.arena.f64s[pending >>> SEGMENT_SHIFT][(pending & SEGMENT_MASK) + double] = value;
  }
}

/** A walk over the entries of a tree, in order of their IDs. It is valid until an entry is added or removed. */
export class PendingWalk {
  /** The current entry and its ID. */
  entry: Address = 0;
  readonly id = new StreamId();
  private readonly cursor: TreeCursor;

  constructor(private readonly pending: PendingEntries) {
    this.cursor = new TreeCursor(pending.tree);
  }

  /** Begins before the first entry with at least this ID. */
  start(words: Uint32Array, at: number, first: StreamId): this {
    this.pending.tree.seek(words, at, first.score, first.name(), false, this.cursor);
    this.entry = 0;
    return this;
  }

  /** Moves to the next entry. Returns false after the last one. */
  next(): boolean {
    if (this.entry !== 0) this.cursor.next();
    this.entry = this.cursor.member;
    if (this.entry === 0) return false;
    this.pending.id(this.entry, this.id);
    return true;
  }
}
