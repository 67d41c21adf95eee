/**
 * StreamProducers: what a stream remembers so that XADD IDMP adds a message only once.
 *
 * A *receipt* has the name that a producer gave to a message (Redis: the idempotent id), and the ID of its entry. It
 * outlives the entry. Receipts leave in the order in which they came: when they expire, or when their producer has too
 * many. A producer leaves with its last receipt. A stream gets its *ledger* with the first receipt or XCFGSET.
 *
 *   ledger    words 0–3 tree of producers, words 4 and 5 the previous and the next ledger of the keyspace,
 *             doubles 3–6 the counters
 *   producer  words 0–3 tree of receipts, words 4 and 5 its oldest and its newest receipt, name
 *   receipt   words 0–3 ID of the entry, double 2 expiry (ms since the epoch), word 6 the next newer receipt, name
 *
 * The expiry follows from the ID, so each node removes expired receipts by itself, and tells neither the journal nor
 * snapshots. Before any other change the caller must notify the stream.
 */
import { Bytes } from '../../base';
import type { Keyspace } from '../../storage/keyspace';
import { TREE_ENTRY_BYTES } from '../../storage/memory-usage';
import { blockBytes, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import { TreeCursor } from '../../storage/structures/tree-cursor';
import { doubleOf, wordOf } from './blocks';
import { StreamId } from './stream-id';

const PREVIOUS = 4;
const NEXT = 5;
const LEDGER_BYTES = 56;
/** The counters of a ledger: receipts at present, receipts ever, repeated messages, and the estimated memory. */
export const TRACKED = 3;
export const ADDED = 4;
export const DUPLICATES = 5;
export const MEMORY_BYTES = 6;
type Counter = typeof TRACKED | typeof ADDED | typeof DUPLICATES | typeof MEMORY_BYTES;

const OLDEST = 4;
const NEWEST = 5;
const EXPIRY = 2;
const NEWER = 6;
/** Producers and receipts have prefixes of one size, so the same code keeps the trees of both. */
const PREFIX_BYTES = 32;

/** A sweep ends after so many visits that have removed nothing. */
const IDLE_VISITS_MAX = 1000;

export class StreamProducers {
  private readonly arena: Arena;
  private readonly members: Members;
  private readonly tree: OrderedTree;
  private readonly cursor: TreeCursor;
  private readonly scratch = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.arena = keyspace.arena;
    this.members = new Members(this.arena, PREFIX_BYTES, 'none', 'fixed');
    this.tree = new OrderedTree(this.arena, this.members);
    this.cursor = new TreeCursor(this.tree);
  }

  // ── reading; a ledger may be 0, which is an empty one ────────────────────────────────────────────────────────

  counter(ledger: Address, counter: Counter): number {
    return ledger === 0 ? 0 : this.doublesOf(ledger)[doubleOf(ledger) + counter];
  }

  /** The number of producers of a ledger, or of receipts of a producer. */
  size(owner: Address): number {
    return owner === 0 ? 0 : this.tree.count(this.wordsOf(owner), wordOf(owner));
  }

  /** The receipt with these names that has not expired, or 0. */
  find(ledger: Address, producerName: Bytes, name: Bytes): Address {
    const producer = ledger === 0 ? 0 : this.findIn(ledger, producerName);
    return producer !== 0 && this.expire(ledger, producer) ? this.findIn(producer, name) : 0;
  }

  /** The producers in the order of their names. */
  *all(ledger: Address): Generator<Address> {
    for (let rank = 0; rank < this.size(ledger); rank++) yield this.producerAt(ledger, rank);
  }

  /** The oldest comes first. */
  *receiptsOf(producer: Address): Generator<Address> {
    for (let receipt = this.link(producer, OLDEST); receipt !== 0; receipt = this.link(receipt, NEWER)) yield receipt;
  }

  /** The name of a producer or of a receipt. */
  name(member: Address, into: Bytes): Bytes {
    return this.members.key(member, into);
  }

  id(receipt: Address, into: StreamId): StreamId {
    return into.read(this.wordsOf(receipt), wordOf(receipt));
  }

  // ── changing ─────────────────────────────────────────────────────────────────────────────────────────────────

  createLedger(): Address {
    const { streams } = this.keyspace;
    const ledger = this.arena.allocateFixed(LEDGER_BYTES);
    this.wordsOf(ledger).fill(0, wordOf(ledger), wordOf(ledger) + LEDGER_BYTES / 4);
    this.count(ledger, MEMORY_BYTES, LEDGER_BYTES);
    this.setLink(ledger, NEXT, streams.firstLedger);
    if (streams.firstLedger !== 0) this.setLink(streams.firstLedger, PREVIOUS, ledger);
    streams.firstLedger = ledger;
    return ledger;
  }

  count(ledger: Address, counter: Counter, change: number): void {
    this.doublesOf(ledger)[doubleOf(ledger) + counter] += change;
  }

  /** The producer with this name, which is created if necessary. */
  open(ledger: Address, name: Bytes): Address {
    return this.findIn(ledger, name) || this.insert(ledger, ledger, name);
  }

  /**
   * Adds a receipt. If one of this name exists, a master with another clock or other limits has already forgotten it,
   * and so it leaves together with all older ones.
   */
  add(ledger: Address, producer: Address, name: Bytes, id: StreamId, expiryMs: number, sizeMax: number): void {
    while (this.size(producer) >= sizeMax || this.findIn(producer, name) !== 0) this.removeOldest(ledger, producer);
    const receipt = this.insert(ledger, producer, name);
    id.write(this.wordsOf(receipt), wordOf(receipt));
    this.doublesOf(receipt)[doubleOf(receipt) + EXPIRY] = expiryMs;
    if (this.size(producer) === 1) this.setLink(producer, OLDEST, receipt);
    else this.setLink(this.link(producer, NEWEST), NEWER, receipt);
    this.setLink(producer, NEWEST, receipt);
    this.count(ledger, TRACKED, 1);
  }

  duplicate(ledger: Address): Address {
    const copy = this.createLedger();
    const name = new Bytes();
    const id = new StreamId();
    for (const producer of this.all(ledger)) {
      const owner = this.open(copy, this.name(producer, name));
      for (const receipt of this.receiptsOf(producer))
        this.add(copy, owner, this.name(receipt, name), this.id(receipt, id), this.expiry(receipt), Infinity);
    }
    this.count(copy, ADDED, this.counter(ledger, ADDED));
    this.count(copy, DUPLICATES, this.counter(ledger, DUPLICATES));
    return copy;
  }

  /** Removes producers until `isTimeUp()` returns true. Returns whether none is left. */
  clear(ledger: Address, isTimeUp?: () => boolean): boolean {
    while (this.size(ledger) > 0) {
      this.expire(ledger, this.producerAt(ledger, 0), Infinity);
      if (isTimeUp?.() === true) break;
    }
    return this.size(ledger) === 0;
  }

  /** The ledger must have no producers. */
  freeLedger(ledger: Address): void {
    const { streams } = this.keyspace;
    const previous = this.link(ledger, PREVIOUS);
    const next = this.link(ledger, NEXT);
    if (previous === 0) streams.firstLedger = next;
    else this.setLink(previous, NEXT, next);
    if (next !== 0) this.setLink(next, PREVIOUS, previous);
    if (streams.sweptLedger === ledger) this.sweepNextLedger();
    this.arena.free(ledger, LEDGER_BYTES);
  }

  // ── expiry ───────────────────────────────────────────────────────────────────────────────────────────────────

  removeExpired(ledger: Address): void {
    for (let rank = this.size(ledger) - 1; rank >= 0; rank--) this.expire(ledger, this.producerAt(ledger, rank));
  }

  /** Removes expired receipts of all streams, so that their memory returns. The next call continues the round. */
  sweep(isTimeUp: () => boolean): void {
    const { streams } = this.keyspace;
    streams.sweptLedger ||= streams.firstLedger;
    for (let idleVisits = 0; streams.sweptLedger !== 0 && idleVisits < IDLE_VISITS_MAX;) {
      const ledger = streams.sweptLedger;
      const before = this.counter(ledger, TRACKED);
      if (streams.sweptRank >= this.size(ledger)) this.sweepNextLedger();
      else if (this.expire(ledger, this.producerAt(ledger, streams.sweptRank))) streams.sweptRank++;
      if (this.counter(ledger, TRACKED) === before) idleVisits++;
      else if (isTimeUp()) return;
    }
  }

  private sweepNextLedger(): void {
    const { streams } = this.keyspace;
    streams.sweptLedger = this.link(streams.sweptLedger, NEXT);
    streams.sweptRank = 0;
  }

  /** Removes the expired receipts of a producer. Returns whether the producer remains. */
  private expire(ledger: Address, producer: Address, nowMs = this.keyspace.nowMs): boolean {
    while (this.size(producer) > 0) {
      if (this.expiry(this.link(producer, OLDEST)) > nowMs) return true;
      this.removeOldest(ledger, producer);
    }
    this.remove(ledger, ledger, producer);
    return false;
  }

  private removeOldest(ledger: Address, producer: Address): void {
    const receipt = this.link(producer, OLDEST);
    this.setLink(producer, OLDEST, this.link(receipt, NEWER));
    this.remove(ledger, producer, receipt);
    this.count(ledger, TRACKED, -1);
  }

  private expiry(receipt: Address): number {
    return this.doublesOf(receipt)[doubleOf(receipt) + EXPIRY];
  }

  // ── trees; their owner is a ledger or a producer ─────────────────────────────────────────────────────────────

  private producerAt(ledger: Address, rank: number): Address {
    this.tree.seekRank(this.wordsOf(ledger), wordOf(ledger), rank, this.cursor);
    return this.cursor.member;
  }

  private findIn(owner: Address, name: Bytes): Address {
    this.tree.seek(this.wordsOf(owner), wordOf(owner), 0, name, false, this.cursor);
    const { member } = this.cursor;
    return member !== 0 && this.members.hasKey(member, name) ? member : 0;
  }

  private insert(ledger: Address, owner: Address, name: Bytes): Address {
    const member = this.members.create(name, 0);
    this.wordsOf(member).fill(0, wordOf(member), wordOf(member) + PREFIX_BYTES / 4);
    this.tree.insert(this.wordsOf(owner), wordOf(owner), 0, member);
    this.count(ledger, MEMORY_BYTES, this.bytesOf(member));
    return member;
  }

  private remove(ledger: Address, owner: Address, member: Address): void {
    this.tree.remove(this.wordsOf(owner), wordOf(owner), 0, this.name(member, this.scratch));
    this.count(ledger, MEMORY_BYTES, -this.bytesOf(member));
    this.members.free(member);
  }

  private bytesOf(member: Address): number {
    return blockBytes(this.members.sizeOf(member)) + TREE_ENTRY_BYTES;
  }

  private link(block: Address, word: number): Address {
    return this.wordsOf(block)[wordOf(block) + word];
  }

  private setLink(block: Address, word: number, target: Address): void {
    this.wordsOf(block)[wordOf(block) + word] = target;
  }

  private wordsOf(block: Address): Uint32Array {
    return this.arena.u32s[block >>> SEGMENT_SHIFT];
  }

  private doublesOf(block: Address): Float64Array {
    return this.arena.f64s[block >>> SEGMENT_SHIFT];
  }
}
