/**
 * Compactor: moves keys together after many were deleted, so that memory can return to the operating system (Redis: active
 * defragmentation). Without it, one key or index page that remains keeps its whole segment.
 *
 * A round has three steps, which run in slices between commands:
 *
 *   1. The emptiest segments of the arena are evacuated: nothing is allocated in them any more.
 *   2. A walk over all keys moves their index pages, records and collections out of these segments.
 *   3. Segments that are empty now are released, and others are moved into the gaps.
 *
 * Commands may change the data between slices, so the walk may miss a block; then its segment stays until the next round.
 *
 * A snapshot keeps only positions, so keys may move while it runs. The exceptions are the large values that it is writing
 * (`Collection.isFrozen`), and whole segments, of which it may hold views.
 */
import { CacheError, MIB } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { HASH_LIMIT } from '../tables/tables';
import type { Steps } from '../value-type';
import { SEGMENT_BYTES, type Address } from './arena';
import type { Reclaimer } from './reclaimer';

/** A round begins if more than this much, and this share of the data, is wasted. */
const WASTED_BYTES_MIN = 12 * MIB;
const WASTED_SHARE_MIN = 0.25;
/** The waste must last for so many checks, because new keys may fill the gaps. */
const CHECKS_BEFORE_ROUND = 3;
/** Fuller segments are not evacuated. */
const USED_SHARE_MAX = 0.8;
const URGENT_USED_SHARE_MAX = 0.95;
/** A round allocates before it releases. So it moves only this much, or this share of the arena. */
const MOVED_BYTES_MAX = 32 * MIB;
const MOVED_SHARE_MAX = 0.05;
/** After a round without success, the waste must grow by this factor before the next one. */
const RETRY_WASTE_FACTOR = 1.5;
/** If memory is tight, it is also enough that the data shrink by this factor. */
const RETRY_USED_FACTOR = 0.95;
/** The obstacle may pass, so each check forgets a part of such a failure. */
const STUCK_DECAY = 0.95;
/** The time is checked after a page, or after so many bytes. */
const STEP_BYTES = 64 * 1024;

export class Compactor {
  /** The number of records that were moved since the start. */
  movedKeys = 0;
  /** While this is false, a round moves blocks only into gaps, and into one new segment. */
  mayMove = true;

  private round: Steps | null = null;
  private wastefulChecks = 0;
  /** The waste after the last round if that gained nothing, and the part of it that lies within segments; else 0. */
  private stuckBytes = 0;
  private stuckGapBytes = 0;
  /** Whether the last round met a snapshot, and what the data were after it. Both may have changed since a failure. */
  private hasMetWalk = false;
  private usedBytesAfter = 0;
  /** What this round has released, less what it has taken. Commands change the arena too, so its size does not tell. */
  private gainedBytes = 0;
  private readonly hashes: number[] = [];
  private readonly found: Address[] = [];

  constructor(
    private readonly keyspace: Keyspace,
    private readonly reclaimer: Reclaimer,
  ) {}

  get isRunning(): boolean {
    return this.round !== null;
  }

  /** Begins a round if much memory has been wasted for a while. To be called about once per second. */
  check(movedBytesMax = Infinity): void {
    if (this.round !== null) return;
    const { committedBytes, usedBytes, wastedBytes } = this.keyspace.arena;
    this.stuckBytes *= STUCK_DECAY;
    this.stuckGapBytes = Math.min(this.stuckGapBytes * STUCK_DECAY, committedBytes - usedBytes);
    if (wastedBytes <= Math.max(WASTED_BYTES_MIN, usedBytes * WASTED_SHARE_MIN)) {
      this.wastefulChecks = 0;
      return;
    }
    const isStuck = wastedBytes < this.stuckBytes * RETRY_WASTE_FACTOR;
    if (isStuck || ++this.wastefulChecks < CHECKS_BEFORE_ROUND) return;
    this.round = this.runRound(
      USED_SHARE_MAX,
      Math.min(movedBytesMax, Math.max(MOVED_BYTES_MAX, committedBytes * MOVED_SHARE_MAX)),
    );
  }

  /** Begins a round at once, and for less waste. Returns whether a round is running. */
  hurry(movedBytesMax: number): boolean {
    const { committedBytes, usedBytes } = this.keyspace.arena;
    if ((this.hasMetWalk && !this.keyspace.walks.isAny) || usedBytes < this.usedBytesAfter * RETRY_USED_FACTOR)
      this.stuckGapBytes = 0;
    const gainMin = Math.max(SEGMENT_BYTES * 2, movedBytesMax / 2);
    if (committedBytes - usedBytes >= this.stuckGapBytes + gainMin)
      this.round ??= this.runRound(URGENT_USED_SHARE_MAX, movedBytesMax);
    return this.isRunning;
  }

  /** Continues the round, if there is one, until `isTimeUp()` returns true. Must not be called while a command runs. */
  run(isTimeUp: () => boolean): void {
    const { arena } = this.keyspace;
    while (this.round !== null && !isTimeUp()) {
      const { committedBytes } = arena;
      this.hasMetWalk ||= this.keyspace.walks.isAny;
      if (this.reclaimer.isPending) this.reclaimer.run(isTimeUp);
      else if (this.round.next().done === true) this.round = null;
      this.gainedBytes -= Math.max(0, arena.committedBytes - committedBytes);
    }
  }

  /** A round that could move nothing would leave a full process full for good. */
  private get hasRoom(): boolean {
    return this.mayMove || this.gainedBytes >= -SEGMENT_BYTES;
  }

  private *runRound(usedShareMax: number, movedBytesMax: number): Steps {
    const { keyspace, reclaimer } = this;
    const { arena } = keyspace;
    this.gainedBytes = 0;
    this.hasMetWalk = false;
    const segments = arena.sparseSegments(usedShareMax, movedBytesMax);
    reclaimer.add(arena.beginEvacuation(segments));
    yield;
    try {
      for (const database of keyspace.usedDatabases()) {
        for (let slot = 0; slot < SLOT_COUNT; slot++) yield* this.moveSlot(database, slot);
      }
    } catch (error) {
      if (!(error instanceof CacheError && error.code === 'OUT_OF_MEMORY')) throw error;
    }
    yield;
    for (const segment of segments) if (arena.isEmpty(segment)) this.gainedBytes += arena.u8s[segment]?.length ?? 0;
    reclaimer.add(arena.endEvacuation());
    do yield;
    while (keyspace.ownsArena && arena.closeGap());
    this.usedBytesAfter = arena.usedBytes;
    this.stuckBytes = this.gainedBytes > 0 ? 0 : arena.wastedBytes;
    this.stuckGapBytes = this.gainedBytes > 0 ? 0 : arena.committedBytes - arena.usedBytes;
  }

  /** Only positions are kept across a `yield`, because commands run meanwhile. */
  private *moveSlot(database: Database, slot: number): Steps {
    for (let hash = 0; this.hasRoom && hash < HASH_LIMIT && database.keys.count(slot) > 0;) {
      const { keys } = database;
      keys.relocate(slot, hash);
      const page = keys.pageOf(slot, hash);
      if (this.moveRecords(database, page)) {
        hash = keys.pageEnd(page, hash);
        for (const each of this.hashesWithRoots(database, page)) yield* this.moveCollections(database, slot, each);
      }
      yield;
    }
  }

  /** Moves the records of a page, until that was much work. Returns whether none is left. */
  private moveRecords(database: Database, page: Address): boolean {
    const { arena, records, walks } = this.keyspace;
    const { pages } = database.keys;
    for (let place = 0, movedBytes = 0; place < pages.capacity(page); place++) {
      const record = pages.at(page, place);
      if (!arena.isEvacuated(record) || walks.isFrozen(record)) continue;
      if (movedBytes >= STEP_BYTES) return false;
      const bytes = records.sizeOf(record);
      pages.setAt(page, place, arena.relocate(record, bytes));
      movedBytes += bytes;
      this.movedKeys++;
    }
    return true;
  }

  private hashesWithRoots({ keys }: Database, page: Address): number[] {
    const { found, hashes } = this;
    const { records } = this.keyspace;
    const count = keys.pages.read(page, hashes, found);
    records.fetchHeaders(found, count);
    return hashes.filter((_, i) => i < count && records.root(found[i]) !== 0);
  }

  /** The keys with this hash are looked up again for each step. */
  private *moveCollections(database: Database, slot: number, hash: number): Steps {
    const { found } = this;
    const { records, types } = this.keyspace;
    for (let i = 0, position = 0; this.hasRoom && i < database.keys.collectHash(slot, hash, found);) {
      position = records.root(found[i]) === 0 ? Infinity : types.open(database, found[i]).relocate(position);
      if (position === Infinity) {
        position = 0;
        i++;
      }
      yield;
    }
  }
}
