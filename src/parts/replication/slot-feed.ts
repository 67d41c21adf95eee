/**
 * SlotFeed: replication of some slots only, to move them to another server while they are in use.
 *
 *   const feed = new SlotFeed(node, [17], sink);
 *   while (!feed.run(isTimeUp)) …              one slice between two turns, again and again
 *   feed.offset                                the sink has everything up to this offset of the journal
 *
 * The feed sends the keys of the slots, by the same walk that writes snapshots, and their changes, from the same
 * journal that replicas read (slot-tail.ts). A key is sent before its first change, so changes need not wait for the
 * end of the copy. Both are commands, which the receiver runs in order. The caller provides the sink, the slices of
 * time and the back-pressure: data are sent only by `run`, and `pendingBytes` shows how much waits for it.
 *
 * Some keys become stale, because the receiver cannot compute their values from the changes that it gets. The feed
 * sends these keys again with another small walk, followed by the changes after it. This may take several rounds.
 * Until then the receiver's state is between two offsets, and `offset` does not advance. If databases
 * are emptied or replaced, the feed starts again, and announces this by `begin` of the sink (but see slot-flush.ts).
 *
 * What always holds: a receiver that has run everything that it was sent has these slots exactly as they are at
 * `offset` of the journal. For that it must not expire or evict their keys itself: the journal has a DEL for each of
 * them. A receiver that cannot be kept from expiring keys needs an ExpiryWatch.
 */
import { assert, Output, type Bytes, type ByteSink } from '../../base';
import { SLOT_COUNT } from '../../slots';
import {
  LARGE_LIMITS,
  NO_EXPIRY,
  SnapshotWalk,
  TransferFormat,
  type Address,
  type Database,
  type Journal,
  type Keyspace,
  type KeyspaceObserver,
  type LargeLimits,
  type LargeValue,
} from '../../storage';
import { NO_OFFSET } from './history';
import { NEWEST_RELEASE, type Release } from './releases';
import { flushedKeys } from './slot-flush';
import { PORTION_BYTES, SlotTail } from './slot-tail';
import type { StaleKeys } from './stale-keys';

/** Takes the data: whole commands in order, cut anywhere. Must not throw. */
export interface SlotFeedSink extends ByteSink {
  /**
   * The copy begins, or begins again. The receiver must delete all keys of these slots in all databases before it
   * runs what follows, and must discard earlier commands that it has not run yet.
   */
  begin(): void;
}

/** What a feed needs of a data node. */
export interface SlotFeedSource {
  readonly keyspace: Keyspace;
  readonly journal: Journal;
}

/** `copying`: sends the keys as they were at the start. `following`: sends the changes since then. */
export type SlotFeedPhase = 'copying' | 'following' | 'closed';

/** One RESTORE is much cheaper than a command for each entry of a stream. 256 nodes usually take 1 MiB or less. */
const FEED_LIMITS: LargeLimits = { ...LARGE_LIMITS, streamNodes: 256 };
/** The slots of a walk to which single keys are added. */
const NO_SLOTS = new Uint8Array(SLOT_COUNT);
/** If flushes have made more keys stale, the feed starts again. */
const STALE_KEYS_MAX = 200_000;

/** @publicMembers constructor run close offset phase keysDone keysTotal pendingBytes */
export class SlotFeed implements KeyspaceObserver {
  /**
   * The journal's offset up to which everything about these slots has been sent; −1 until the copy and the changes
   * during it have been sent. Compare it with `journal.offset`.
   */
  offset = NO_OFFSET;
  phase: SlotFeedPhase = 'copying';
  /** Progress of the copy: keys that were sent, and keys that existed at the start. */
  keysDone = 0;
  keysTotal = 0;
  /** Must be set before the first change, if the receiver expires keys itself. */
  expiries: ExpiryWatch | null = null;

  /** By slot: 1 if the feed sends it. */
  private readonly chosen = new Uint8Array(SLOT_COUNT);
  private readonly slots: readonly number[];
  private readonly format: NotingFormat;
  private receiver = NEWEST_RELEASE;
  private walk: SnapshotWalk | null = null;
  private tail: SlotTail;

  /**
   * Begins at once, which takes a moment whatever the size, and calls the sink's `begin`. Not while a command runs.
   * @param slots numbers of slots, 0 … 1023
   * @param limits values above these limits are sent in parts
   * @throws CacheError FILE_FAILED if the journal's file does not take the pending bytes
   */
  constructor(
    private readonly source: SlotFeedSource,
    slots: Iterable<number>,
    private readonly sink: SlotFeedSink,
    private readonly limits: LargeLimits = FEED_LIMITS,
  ) {
    this.slots = [...slots];
    for (const slot of this.slots) {
      assert(Number.isInteger(slot) && slot >= 0 && slot < SLOT_COUNT, `there is no slot ${slot}`);
      this.chosen[slot] = 1;
    }
    this.format = new NotingFormat(source.keyspace);
    source.journal.commit();
    this.tail = this.begin();
    source.keyspace.observe(this);
  }

  /** The names of the modules' types of which values were sent, or wait to be sent. */
  get moduleTypes(): string[] {
    const { all } = this.source.keyspace.types;
    return all.filter(({ rdb, tag }) => rdb.module !== null && this.format.has(tag)).map(({ name }) => name);
  }

  /** Must be called before the first change, if the receiver has other modules than we do. */
  writeFor(receiver: Release): void {
    this.receiver = this.tail.receiver = receiver;
  }

  /** Bytes of memory that wait for `run`: earlier values of changed keys, and entries of the journal. */
  get pendingBytes(): number {
    return (this.walk?.waitingBytes ?? 0) + this.tail.pendingBytes;
  }

  /**
   * Sends whole commands until `isTimeUp`, which is called repeatedly. Returns whether everything was sent for now.
   * Entries that the journal has not committed yet are not included. Not while a command runs.
   * @throws CacheError FILE_FAILED if the journal's file does not take the pending bytes: call again later. After any
   * other error the feed is closed: there was not enough memory for the walk
   */
  run(isTimeUp: () => boolean): boolean {
    assert(this.phase !== 'closed', 'the slot feed is closed');
    const { journal } = this.source;
    for (;;) {
      if (this.tail.isVoid) this.restart();
      while (this.walk !== null && !this.runWalk(this.walk, isTimeUp)) if (isTimeUp()) return false;
      while (!this.tail.flushTo(this.sink)) if (isTimeUp()) return false;
      if (this.tail.stale.count === 0) {
        this.offset = journal.offset - journal.pendingBytes;
        return true;
      }
      // The keys already include the pending changes, so these must be committed before the walk begins.
      journal.commit();
      if (!this.tail.isVoid && this.tail.pendingBytes === 0) this.walk = this.walkStale(isTimeUp);
      if (isTimeUp()) return false;
    }
  }

  /** Closes the feed and frees its memory. */
  close(): void {
    if (this.phase === 'closed') return;
    this.phase = 'closed';
    this.source.journal.removeReader(this.tail);
    this.source.keyspace.unobserve(this);
    this.walk?.abandon();
    this.walk = null;
  }

  keyChanging(database: Database, key: Bytes): void {
    if (this.expiries === null) return;
    const { placement, slots } = this.source.keyspace;
    const table = slots.of(key.buffer, key.start, key.end);
    if (this.chosen[placement.slotOfTable(database.index, table)] === 1)
      this.expiries.keyChanging(database, table, key, this.tail.stale);
  }

  /** A full synchronisation and DEBUG RELOAD replace the data without an entry in the journal. */
  emptying(database?: Database, isAlone = false): void {
    const { slots, source, tail } = this;
    if (database === undefined) return this.swapping();
    const keys = isAlone && tail.stale.count < STALE_KEYS_MAX ? flushedKeys(source.keyspace, database, slots) : null;
    if (keys === null) tail.isVoid = true;
    else for (const key of keys) tail.stale.add(database.index, key);
  }

  swapping(): void {
    this.tail.isVoid = true;
  }

  /** Call only if nothing is pending in the journal. */
  private begin(): SlotTail {
    const { keyspace, journal } = this.source;
    this.phase = 'copying';
    this.offset = NO_OFFSET;
    this.walk = new SnapshotWalk(keyspace, this.format, this.limits, this.chosen);
    this.keysDone = 0;
    this.keysTotal = this.walk.keysTotal;
    const tail = new SlotTail(keyspace.placement, this.chosen, journal.selectedDatabase);
    tail.receiver = this.receiver;
    journal.addReader(tail);
    this.sink.begin();
    return tail;
  }

  private restart(): void {
    const { journal } = this.source;
    journal.commit();
    journal.removeReader(this.tail);
    this.walk?.abandon();
    this.tail = this.begin();
  }

  /** Continues a walk for one portion at most; returns whether it has ended. */
  private runWalk(walk: SnapshotWalk, isTimeUp: () => boolean): boolean {
    let isOver: boolean;
    try {
      isOver = walk.run(() => walk.out.length >= PORTION_BYTES || isTimeUp());
    } catch (error) {
      this.close();
      throw error;
    }
    if (this.phase === 'copying') this.keysDone = walk.keysDone;
    walk.out.flush(this.sink);
    if (!isOver) {
      if (this.phase === 'copying' && walk.isBetweenValues) this.sendChangesDuring(walk, isTimeUp);
      return false;
    }
    this.phase = 'following';
    this.tail.isCopying = false;
    this.walk = null;
    return true;
  }

  private sendChangesDuring(walk: SnapshotWalk, isTimeUp: () => boolean): void {
    const { sink, tail } = this;
    if (tail.pendingBytes === 0) return;
    while (!tail.flushTo(sink) && !isTimeUp());
    walk.interrupt();
  }

  /** Begins to send the current values of stale keys, as many as there is time for. */
  private walkStale(isTimeUp: () => boolean): SnapshotWalk {
    const { keyspace } = this.source;
    const { tail, format, sink } = this;
    const walk = new SnapshotWalk(keyspace, format, this.limits, NO_SLOTS);
    const missing = new Output();
    tail.interrupt();
    for (let stale = tail.stale.take(); stale !== null; stale = isTimeUp() ? null : tail.stale.take()) {
      const { databaseIndex, key } = stale;
      const isThere = keyspace.hasDatabase(databaseIndex) && walk.include(keyspace.database(databaseIndex), key);
      if (!isThere) format.missing(missing, databaseIndex, key);
    }
    missing.flush(sink);
    return walk;
  }
}

/** It remembers the types of the values that it has written. */
class NotingFormat extends TransferFormat {
  private tags = 0;

  constructor(private readonly source: Keyspace) {
    super(source);
  }

  has(tag: number): boolean {
    return (this.tags & (1 << tag)) !== 0;
  }

  override whole(out: Output, database: Database, record: Address): void {
    this.tags |= 1 << this.source.records.type(record);
    super.whole(out, database, record);
  }

  override open(out: Output, value: LargeValue): void {
    this.tags |= 1 << value.type;
    super.open(out, value);
  }
}

const MARGIN_MS = 2000;

/**
 * Protects a receiver of slots that expires keys by its own clock, as a stock Redis does.
 *
 * If a key changes shortly before it expires, the change may arrive when the receiver has deleted the key: a PERSIST
 * would be lost, and an HSET would create a partial hash. So such a key is sent with its whole value instead. For all
 * other keys, `takeDeadlineMs` says by when their changes must have arrived.
 */
export class ExpiryWatch {
  private deadlineMs = Infinity;
  private readonly found: Address[] = [];

  constructor(private readonly keyspace: Keyspace) {}

  /** Must be called before a key of the moving slots changes. */
  keyChanging(database: Database, slot: number, key: Bytes, stale: StaleKeys): void {
    const { found, keyspace } = this;
    const { records } = keyspace;
    // A lookup would disturb the command that is running. Another key with the same hash does no harm.
    const count = database.keys.collectHash(slot, keyspace.hash.of(key.buffer, key.start, key.end), found);
    for (let i = 0; i < count; i++) {
      const ofKey = records.expiry(found[i]);
      const ofFields = records.hasFieldExpiries(found[i]) ? keyspace.soonestFieldExpiry(found[i]) : Infinity;
      const expiryMs = Math.min(ofKey === NO_EXPIRY ? Infinity : ofKey, ofFields);
      if (expiryMs < keyspace.nowMs + MARGIN_MS) stale.add(database.index, key);
      else this.deadlineMs = Math.min(this.deadlineMs, expiryMs);
    }
  }

  /** The earliest expiry, in Unix ms, of the keys whose changes were sent as commands since the last call. */
  takeDeadlineMs(): number {
    const { deadlineMs } = this;
    this.deadlineMs = Infinity;
    return deadlineMs;
  }
}
