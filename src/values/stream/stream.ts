/**
 * Stream: entries in the order of their IDs, and consumer groups. New entries are only added at the end.
 *
 * A stream is never packed. Its root is a block with
 *
 *   word 0 entries   word 1 the last node   double 1 entries ever added   words 4–7 last ID   words 8–11 first ID
 *   words 12–15 largest ID that was deleted   words 16–19 tree of nodes   words 20–23 tree of groups
 *   word 24 the ledger of idempotent producers (stream-producers.ts), or 0   word 25 the limits of their receipts
 *   word 26 the number of nodes that were removed from the beginning, which makes a rank the number of a part
 *
 * Nodes contain the entries (stream-node.ts, stream-nodes.ts), a StreamWalk visits them, and StreamGroups manages
 * the groups.
 *
 * The boundaries of nodes and the remains of deleted entries are the same as in Redis, byte for byte. A new node
 * begins when the last one has reached its limit of bytes or entries. Approximate trimming removes whole nodes;
 * exact trimming also marks entries of one more node as deleted. A node is removed with its last live entry. A
 * stream without entries is still a key: it keeps its last ID and its groups.
 *
 * Changes that affect only groups, or IDs and counts, use `touchSilently` instead of `touch`: in Redis, too, WATCH
 * ignores them.
 */
import { Bytes } from '../../base';
import type { Numbers } from '../../storage';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../../storage/memory/arena';
import { LONG_QUEUE_NODES, type Recoder } from '../../storage/compression/parts';
import { Collection } from '../../storage/collection';
import type { Keyspace } from '../../storage/keyspace';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { ENCODING_STREAM, TYPE_STREAM } from '../../storage/memory/record-kinds';
import { contentName } from './content-name';
import { StreamGroups, UNKNOWN } from './stream-groups';
import { StreamId } from './stream-id';
import type { StreamNode } from './stream-node';
import { STREAM_NODE_BYTES_MAX, StreamNodes, textBytes, type EntryFields } from './stream-nodes';
import { StreamProducers } from './stream-producers';
import { StreamWalk } from './stream-walk';
import { TreeCursor } from '../../storage/structures/tree-cursor';

const LENGTH = 0;
const TAIL = 1;
const ENTRIES_ADDED = 1;
const LAST_ID = 4;
const FIRST_ID = 8;
const MAX_DELETED_ID = 12;
const NODES = 16;
const GROUPS = 20;
const LEDGER = 24;
const RECEIPT_LIMITS = 25;
/** The lower bits of that word are the number of receipts, and the others their duration. */
const RECEIPTS_MAX_BITS = 14;
const ORIGIN = 26;
const ROOT_WORDS = 27;
const ROOT_SIZE = ROOT_WORDS * 4;

/** How far a stream is trimmed. */
export interface Trim {
  /** How many entries remain; −1 if `firstId` is the limit instead. */
  readonly length: number;
  /** All entries with smaller IDs are removed. */
  readonly firstId: StreamId;
  /** Removes only whole nodes. */
  readonly isAbout: boolean;
  /** Maximum number of entries to remove; 0 for no limit. */
  readonly limit: number;
}

export class Stream extends Collection {
  /** @internal The name that XADD IDMPAUTO gives to a message. */
  static readonly contentName = contentName;

  readonly groups: StreamGroups;
  /** @internal */
  readonly producers: StreamProducers;
  private readonly nodes: StreamNodes;
  /** For callers that read the stream: see `range`. */
  private readonly walk: StreamWalk;
  /** For internal searches. */
  private readonly probe: StreamWalk;
  private readonly cursor: TreeCursor;
  private readonly id = new StreamId();
  private readonly edge = new StreamId();
  private readonly lastOfGroup = new StreamId();
  private readonly nodeBytes = new Bytes();

  constructor(keyspace: Keyspace) {
    super(keyspace, TYPE_STREAM);
    this.nodes = new StreamNodes(keyspace.arena);
    this.walk = new StreamWalk(keyspace.arena, this.nodes);
    this.probe = new StreamWalk(keyspace.arena, this.nodes);
    this.cursor = new TreeCursor(this.nodes.tree);
    this.groups = new StreamGroups(keyspace.arena, (entry) => this.touchGroups(entry), keyspace.streams);
    this.producers = new StreamProducers(keyspace);
  }

  override get length(): number {
    return this.root === 0 ? 0 : this.words[this.at + LENGTH];
  }

  /** Creates the key without entries, if it does not exist. */
  create(): void {
    if (this.root === 0) this.placeRoot(ENCODING_STREAM, this.createRoot());
  }

  // ── properties of an existing stream
  // ────────────────────────────────────────────────────────────────────────────────

  /** The ID of the last entry that was added. The entry may have been deleted. */
  lastId(into: StreamId): StreamId {
    return into.read(this.words, this.at + LAST_ID);
  }

  setLastId(id: StreamId): void {
    this.touchSilently();
    id.write(this.words, this.at + LAST_ID);
  }

  /** The ID of the first entry; 0-0 if there is none. */
  firstId(into: StreamId): StreamId {
    return into.read(this.words, this.at + FIRST_ID);
  }

  /** The largest ID of all entries that were deleted individually. */
  maxDeletedId(into: StreamId): StreamId {
    return into.read(this.words, this.at + MAX_DELETED_ID);
  }

  setMaxDeletedId(id: StreamId): void {
    this.touchSilently();
    id.write(this.words, this.at + MAX_DELETED_ID);
  }

  /** How many entries were ever added. */
  get entriesAdded(): number {
    return this.arena.f64s[this.root >>> SEGMENT_SHIFT][(this.root & SEGMENT_MASK) + ENTRIES_ADDED];
  }

  set entriesAdded(count: number) {
    this.touchSilently();
    this.arena.f64s[this.root >>> SEGMENT_SHIFT][(this.root & SEGMENT_MASK) + ENTRIES_ADDED] = count;
  }

  get nodeCount(): number {
    return this.nodes.tree.count(this.words, this.at + NODES);
  }

  /** Reads the ID of the last entry. Returns whether there is one. */
  lastEntryId(into: StreamId): boolean {
    const { probe } = this;
    probe.start(this.words, this.at + NODES, SMALLEST, LARGEST, true);
    if (!probe.next()) return false;
    into.set(probe.id);
    return true;
  }

  /** Whether there is an entry with a greater ID. */
  hasAfter(id: StreamId): boolean {
    if (this.length === 0 || this.lastId(this.id).compare(id) <= 0) return false;
    // The entry with the last ID may have been deleted.
    return this.lastEntryId(this.id) && this.id.compare(id) > 0;
  }

  /** Whether there is an entry with this id. */
  has(id: StreamId): boolean {
    if (this.root === 0) return false;
    this.probe.start(this.words, this.at + NODES, id, id, false);
    return this.probe.next();
  }

  /**
   * Returns a walk over the entries from `first` to `last`, both included. No entry may be added or deleted until
   * its end.
   */
  range(first: StreamId, last: StreamId, isBackwards: boolean): StreamWalk {
    this.walk.start(this.words, this.at + NODES, first, last, isBackwards);
    return this.walk;
  }

  /** Visits the nodes in order, for DUMP and RDB. The arguments of `visit` are valid only during the call. */
  eachNode(visit: (id: StreamId, listpack: Bytes) => void): void {
    const { nodes, cursor, id, nodeBytes } = this;
    if (this.root === 0) return;
    for (nodes.tree.seekFirst(this.words, this.at + NODES, cursor); cursor.isAtElement; cursor.next()) {
      visit(nodes.id(cursor.member, id), nodes.bytes(cursor.member, nodeBytes));
    }
  }

  /** The memory of the root and the plain nodes, including their unused room. */
  get allocatedBytes(): number {
    return this.nodeAddresses().reduce((sum, node) => sum + this.nodes.plainSize(node), ROOT_SIZE);
  }

  /** The addresses of the nodes, in order, for snapshots. Allocates. */
  nodeAddresses(): Uint32Array {
    const { nodes, cursor } = this;
    const addresses = new Uint32Array(this.nodeCount);
    let count = 0;
    for (nodes.tree.seekFirst(this.words, this.at + NODES, cursor); cursor.isAtElement; cursor.next()) {
      addresses[count++] = cursor.member;
    }
    return addresses;
  }

  /**
   * Adds a node with `entries` live entries to an existing stream. All their IDs must be greater than the existing
   * ones.
   */
  appendNode(id: StreamId, listpack: Bytes, entries: number): void {
    const { nodes, words, at } = this;
    const length = words[at + LENGTH];
    words[at + TAIL] = nodes.put(words, at + NODES, id, listpack);
    words[at + LENGTH] = length + entries;
    this.reportNewTail(listpack.length);
    if (length === 0 && entries > 0) this.findFirstId();
  }

  // ── entries ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Adds an entry, whose ID must be greater than the last one. Its `pairs` names and values are the ranges of
   * `fields` from `from` on. Creates the key if it does not exist. Returns false and does nothing if they are
   * longer than any node may be.
   */
  append(id: StreamId, fields: EntryFields, from: number, pairs: number): boolean {
    const bytes = textBytes(fields, from, pairs);
    if (bytes > STREAM_NODE_BYTES_MAX) return false;
    if (this.root === 0) this.create();
    else this.touch();
    const { nodes, words, at, keyspace } = this;
    const bytesMax = keyspace.limits['stream-node-max-bytes'];
    const entriesMax = keyspace.limits['stream-node-max-entries'];
    const tail = words[at + TAIL];
    if (tail !== 0 && !nodes.isFull(tail, bytes, bytesMax, entriesMax)) {
      words[at + TAIL] = nodes.append(words, at + NODES, this.editable(tail), id, fields, from, pairs, bytes, bytesMax);
    } else {
      if (tail !== 0) this.nodeChanging(tail);
      if (tail !== 0) words[at + TAIL] = nodes.shrink(words, at + NODES, tail);
      const fullBytes = tail === 0 ? 0 : nodes.size(words[at + TAIL]);
      words[at + TAIL] = nodes.begin(words, at + NODES, id, fields, from, pairs, bytes);
      this.reportNewTail(fullBytes || nodes.size(words[at + TAIL]));
    }
    id.write(words, at + LAST_ID);
    if (++words[at + LENGTH] === 1) id.write(words, at + FIRST_ID);
    this.entriesAdded++;
    return true;
  }

  /** Deletes an entry. Returns whether it existed. The key remains, even without entries. */
  delete(id: StreamId): boolean {
    if (!this.has(id)) return false;
    this.touch();
    const { nodes, words, at, probe } = this;
    const { node } = probe;
    if (node.count === 1) {
      this.removeNode(node.node);
    } else {
      const plain = this.editable(node.node);
      nodes.markDeleted(plain, node.at);
      this.setCounts(plain, node.count - 1, node.deletedCount + 1);
    }
    words[at + LENGTH]--;
    if (id.compare(this.maxDeletedId(this.id)) > 0) this.setMaxDeletedId(id);
    if (words[at + LENGTH] === 0 || id.compare(this.firstId(this.id)) === 0) this.findFirstId();
    return true;
  }

  /** Deletes entries from the beginning. Returns how many. */
  trim(trim: Trim): number {
    if (this.root === 0) return 0;
    const { nodes, cursor, words, at, probe } = this;
    let deleted = 0;
    while (trim.length < 0 || words[at + LENGTH] > trim.length) {
      if (!nodes.tree.seekFirst(words, at + NODES, cursor)) break;
      const { node } = probe;
      node.open(cursor.member);
      const { count } = node;
      if (trim.limit > 0 && deleted + count > trim.limit) break;
      if (this.isRemovedWhole(trim, node)) {
        if (deleted === 0) this.touch();
        this.removeNode(node.node);
        words[at + LENGTH] -= count;
        deleted += count;
        continue;
      }
      if (!trim.isAbout) deleted += this.trimNode(trim, deleted === 0);
      break;
    }
    if (deleted > 0) this.findFirstId();
    return deleted;
  }

  /** Whether trimming removes all entries of a node. */
  private isRemovedWhole(trim: Trim, node: StreamNode): boolean {
    if (trim.length >= 0) return this.length - node.count >= trim.length;
    node.toEnd();
    node.previous();
    return node.id.compare(trim.firstId) < 0;
  }

  /** Marks entries of the current node of `probe` as deleted, but not all of them. Returns how many. */
  private trimNode(trim: Trim, isFirstChange: boolean): number {
    const { nodes, words, at, probe } = this;
    const { node } = probe;
    const length = words[at + LENGTH];
    const { count, deletedCount } = node;
    let marked = 0;
    let plain: Address = 0;
    node.toStart();
    while (node.next()) {
      if (trim.length >= 0 ? length - marked <= trim.length : node.id.compare(trim.firstId) >= 0) break;
      if (node.isDeleted) continue;
      if (marked === 0 && isFirstChange) this.touch();
      if (marked === 0) plain = this.editable(node.node);
      nodes.markDeleted(plain, node.at);
      marked++;
    }
    if (marked === 0) return 0;
    this.setCounts(plain, count - marked, deletedCount + marked);
    words[at + LENGTH] = length - marked;
    return marked;
  }

  private setCounts(node: Address, count: number, deletedCount: number): void {
    const { words, at } = this;
    const moved = this.nodes.setCounts(words, at + NODES, node, count, deletedCount);
    if (words[at + TAIL] === node) words[at + TAIL] = moved;
  }

  private removeNode(node: Address): void {
    const { nodes, cursor, words, at } = this;
    this.nodeChanging(node);
    nodes.tree.seekFirst(words, at + NODES, cursor);
    if (cursor.member === node) words[at + ORIGIN]++;
    else this.partMissed(nodes.size(node));
    nodes.remove(words, at + NODES, node);
    if (words[at + TAIL] !== node) return;
    nodes.tree.seekLast(words, at + NODES, cursor);
    words[at + TAIL] = cursor.member;
  }

  /** Notifies snapshot walks that a node is about to be changed or freed. */
  private nodeChanging(node: Address): void {
    const { walks } = this.keyspace;
    this.arena.compressed.changing(node);
    if (walks.isAny) walks.nodeChanging(this.root, node);
  }

  /** Must be called before a node is changed in place. Returns it, or its plain successor. */
  private editable(node: Address): Address {
    const { nodes } = this;
    if (!nodes.isCompressed(node)) {
      this.nodeChanging(node);
      return node;
    }
    const plain = this.replaceNode(node, nodes.duplicate(node));
    const id = nodes.id(plain, new StreamId());
    this.reportPlain(nodes.tree.rankOf(this.words, this.at + NODES, id.score, id.name()), nodes.size(plain));
    return plain;
  }

  private replaceNode(node: Address, made: Address): Address {
    const { words, at } = this;
    this.nodeChanging(node);
    if (words[at + TAIL] === node) words[at + TAIL] = made;
    return this.nodes.substitute(words, at + NODES, node, made);
  }

  /** The new tail of a long stream stays plain, but the former one is an inner node now. */
  private reportNewTail(bytes: number): void {
    this.reportPlain(this.nodeCount - (this.hasFewParts ? 1 : 2), bytes);
  }

  private reportPlain(rank: number, bytes: number): void {
    this.partWritten((this.words[this.at + ORIGIN] + rank) | 0, bytes);
  }

  private findFirstId(): void {
    const { probe, words, at } = this;
    probe.start(words, at + NODES, SMALLEST, LARGEST, false);
    (probe.next() ? probe.id : SMALLEST).write(words, at + FIRST_ID);
  }

  // ── groups ───────────────────────────────────────────────────────────────────────────────────────────────────

  get groupCount(): number {
    return this.root === 0 ? 0 : this.groups.count(this.words, this.at + GROUPS);
  }

  /** The group with this name, or 0. */
  findGroup(name: Bytes): Address {
    return this.root === 0 ? 0 : this.groups.find(this.words, this.at + GROUPS, name);
  }

  /** Creates a new group of an existing stream. */
  createGroup(name: Bytes, lastId: StreamId, entriesRead: number): Address {
    return this.groups.create(this.words, this.at + GROUPS, name, lastId, entriesRead);
  }

  /** Removes a group with its consumers and pending entries. Clients that are blocked on it are notified. */
  destroyGroup(group: Address): void {
    this.touch();
    this.groups.destroy(this.words, this.at + GROUPS, group);
  }

  /** All groups, in order of their names. */
  groupAddresses(): Numbers {
    return this.root === 0 ? [] : this.groups.all(this.words, this.at + GROUPS);
  }

  /** @internal The pending entries of all groups. */
  get pendingCount(): number {
    let count = 0;
    for (const group of this.groupAddresses()) count += this.groups.pendingOfGroup(group);
    return count;
  }

  // ── idempotent producers ─────────────────────────────────────────────────────────────────────────────────────

  /** @internal It is 0 unless the stream has had producers, or has limits of its own. */
  get ledger(): Address {
    return this.root === 0 ? 0 : this.words[this.at + LEDGER];
  }

  /** @internal Returns the ledger for a change, and creates it if necessary. */
  changeLedger(): Address {
    this.touchSilently();
    return (this.words[this.at + LEDGER] ||= this.producers.createLedger());
  }

  /** @internal How long after the time in its ID a receipt expires. */
  get receiptSeconds(): number {
    return this.words[this.at + RECEIPT_LIMITS] >>> RECEIPTS_MAX_BITS;
  }

  /** @internal How many receipts each producer keeps. */
  get receiptsMax(): number {
    return this.words[this.at + RECEIPT_LIMITS] & ((1 << RECEIPTS_MAX_BITS) - 1);
  }

  /** @internal Returns whether the limits differ from the present ones. Then all receipts are removed. */
  setReceiptLimits(seconds: number, receiptsMax: number): boolean {
    if (seconds === this.receiptSeconds && receiptsMax === this.receiptsMax) return false;
    this.producers.clear(this.changeLedger());
    this.words[this.at + RECEIPT_LIMITS] = (seconds << RECEIPTS_MAX_BITS) | receiptsMax;
    return true;
  }

  /** @internal Returns a producer for `addReceipt`. */
  openProducer(name: Bytes): Address {
    return this.producers.open(this.changeLedger(), name);
  }

  /** @internal */
  addReceipt(producer: Address, name: Bytes, id: StreamId, expiryMsMin = 0): void {
    const expiryMs = Math.max(expiryMsMin, id.ms + this.receiptSeconds * 1000);
    this.producers.add(this.ledger, producer, name, id, expiryMs, this.receiptsMax);
  }

  /** @internal The arguments of an XIDMPRECORD for each receipt. Allocates. */
  *receipts(): Generator<[producer: Bytes, name: Bytes, id: string]> {
    const { producers } = this;
    for (const producer of producers.all(this.ledger))
      for (const receipt of producers.receiptsOf(producer))
        yield [
          producers.name(producer, new Bytes()),
          producers.name(receipt, new Bytes()),
          String(producers.id(receipt, this.id)),
        ];
  }

  // ── progress of groups ──────────────────────────────────────────────────────────────────────────────────────────

  /**
   * The number of entries that a group has not delivered yet; null if deleted entries make it unknown. Negative if
   * XGROUP or XSETID have set counts that do not fit the entries.
   */
  lag(group: Address): number | null {
    const { groups, entriesAdded } = this;
    if (entriesAdded === 0 || this.length === 0) return 0;
    const lastId = groups.lastId(group, this.lastOfGroup);
    const firstId = this.firstId(this.edge);
    if (lastId.compare(firstId) < 0 && this.maxDeletedId(this.id).compare(firstId) < 0) return this.length;
    const known = groups.entriesRead(group);
    if (known !== UNKNOWN && !this.hasDeletedFrom(lastId)) return entriesAdded - known;
    const read = this.countUpTo(lastId);
    return read === UNKNOWN ? null : entriesAdded - read;
  }

  /** Records that a group has read the next entry, `id`. */
  noteRead(group: Address, id: StreamId): void {
    const { groups } = this;
    const known = groups.entriesRead(group);
    const lastId = groups.lastId(group, this.lastOfGroup);
    // Entries that were trimmed or deleted before the group came to them count as read too.
    const isNext = lastId.compare(this.firstId(this.edge)) >= 0 && !this.hasDeletedFrom(lastId);
    if (known !== UNKNOWN && isNext) groups.setEntriesRead(group, known + 1);
    else if (this.entriesAdded > 0) groups.setEntriesRead(group, this.countUpTo(id));
    groups.setLastId(group, id);
  }

  /** Whether an entry from `id` on is known to have been deleted individually. */
  private hasDeletedFrom(id: StreamId): boolean {
    const deleted = this.maxDeletedId(this.id);
    return !deleted.isZero && id.compare(deleted) <= 0;
  }

  /**
   * How many entries up to `id` were ever added; UNKNOWN if this cannot be determined. See "lag" in Redis'
   * documentation of XINFO.
   */
  countUpTo(id: StreamId): number {
    const { entriesAdded, length } = this;
    const toLast = id.compare(this.lastId(this.id));
    if (entriesAdded === 0) return 0;
    if (toLast === 0 || (length === 0 && toLast < 0)) return entriesAdded;
    if (toLast > 0) return UNKNOWN;
    const firstId = this.firstId(this.edge);
    const deleted = this.maxDeletedId(this.id);
    if (!id.isZero && id.compare(deleted) < 0) return UNKNOWN;
    const isUnbroken = deleted.isZero || deleted.compare(firstId) < 0;
    const toFirst = id.compare(firstId);
    if (!isUnbroken || toFirst > 0) return UNKNOWN;
    return entriesAdded - length + (toFirst === 0 ? 1 : 0);
  }

  // ── roots ────────────────────────────────────────────────────────────────────────────────────────────────────

  override reclaimJob(root: Address): ReclaimJob {
    const words = this.arena.u32s[root >>> SEGMENT_SHIFT];
    const at = (root & SEGMENT_MASK) << 1;
    const free = (node: Address): void => this.nodes.free(node);
    return (isTimeUp) => {
      if (!this.nodes.tree.free(words, at + NODES, free, isTimeUp)) return false;
      if (!this.groups.dismantle(words, at + GROUPS, isTimeUp)) return false;
      if (!this.producers.clear(words[at + LEDGER], isTimeUp)) return false;
      if (words[at + LEDGER] !== 0) this.producers.freeLedger(words[at + LEDGER]);
      this.arena.free(root, ROOT_SIZE);
      return true;
    };
  }

  /** @internal */
  override relocate(position: number): number {
    if (this.isFrozen) return Infinity;
    this.relocateRoot(ROOT_SIZE);
    const { at, nodes, words } = this;
    return nodes.tree.relocate(words, at + NODES, position, (node) => {
      const moved = nodes.relocate(node);
      if (words[at + TAIL] === node) words[at + TAIL] = moved;
      return moved;
    });
  }

  /** @internal A position is a rank. A snapshot would keep a copy of each node that is replaced. */
  override recode(position: number, recoder: Recoder): number {
    if (this.isFrozen) return recoder.postpone();
    this.recodePart((this.words[this.at + ORIGIN] + position) | 0, recoder);
    return position + 1 < this.nodeCount ? position + 1 : Infinity;
  }

  /** @internal */
  override recodePart(part: number, recoder: Recoder): void {
    const { at, cursor, nodeCount, nodes, words } = this;
    const rank = (part - words[at + ORIGIN]) >>> 0;
    if (rank >= nodeCount) return;
    nodes.tree.seekRank(words, at + NODES, rank, cursor);
    const node = cursor.member;
    const isCompressed = nodes.isCompressed(node);
    if (!isCompressed && !this.hasFewParts && (rank === 0 || rank === nodeCount - 1)) return;
    const recoded = recoder.recode(part, node, nodes.stored(node), isCompressed, true);
    if (recoded !== null) this.replaceNode(node, nodes.createRecoded(node, recoded));
  }

  /** @internal */
  override get hasFewParts(): boolean {
    return this.nodeCount < LONG_QUEUE_NODES;
  }

  override duplicate(root: Address): Address {
    const { nodes, cursor, id } = this;
    const copy = this.createRoot();
    const words = this.arena.u32s[copy >>> SEGMENT_SHIFT];
    const at = (copy & SEGMENT_MASK) << 1;
    const fromWords = this.arena.u32s[root >>> SEGMENT_SHIFT];
    const fromAt = (root & SEGMENT_MASK) << 1;
    words.set(fromWords.subarray(fromAt, fromAt + NODES), at);
    words[at + TAIL] = 0;
    for (nodes.tree.seekFirst(fromWords, fromAt + NODES, cursor); cursor.isAtElement; cursor.next()) {
      const old = cursor.member;
      const node = nodes.isCompressed(old)
        ? nodes.createRecoded(old, { bytes: nodes.stored(old), isCompressed: true })
        : nodes.duplicate(old);
      nodes.tree.insert(words, at + NODES, nodes.id(node, id).score, node);
      words[at + TAIL] = node;
    }
    this.groups.duplicate(fromWords, fromAt + GROUPS, words, at + GROUPS);
    words[at + RECEIPT_LIMITS] = fromWords[fromAt + RECEIPT_LIMITS];
    if (fromWords[fromAt + LEDGER] !== 0) words[at + LEDGER] = this.producers.duplicate(fromWords[fromAt + LEDGER]);
    return copy;
  }

  /** @param entry the pending entry that is about to change, if any */
  private touchGroups(entry?: Address): void {
    const { walks } = this.keyspace;
    this.touchSilently();
    if (walks.isAny && entry !== undefined) walks.memberChanging(this.root, entry);
  }

  private createRoot(): Address {
    const root = this.arena.allocate(ROOT_SIZE);
    const at = (root & SEGMENT_MASK) << 1;
    const words = this.arena.u32s[root >>> SEGMENT_SHIFT];
    const { defaults } = this.keyspace.streams;
    words.fill(0, at, at + ROOT_WORDS);
    words[at + RECEIPT_LIMITS] =
      (defaults['stream-idmp-duration'] << RECEIPTS_MAX_BITS) | defaults['stream-idmp-maxsize'];
    return root;
  }
}

const SMALLEST = new StreamId();
const LARGEST = StreamId.max();
