/**
 * Compactor: moves keys together after many were deleted, so that memory can return to the operating system (Redis: active
 * defragmentation). Without it, one key or index page that remains keeps its whole segment.
 *
 * A round has three steps, which run in slices between commands:
 *
 *   1. The emptiest segments of the arena are evacuated: nothing is allocated in them any more.
 *   2. A walk over all keys moves their index pages and records out of these segments.
 *   3. Segments that are empty now are released, and others are moved into the gaps.
 *
 * A collection with a root is copied as a whole if it is short. A long one stays and keeps its segments. Commands may
 * change the tables between slices, so the walk may miss a key; then its segment stays until the next round.
 *
 * Snapshot walks and jobs of the reclaimer hold addresses and views. So nothing is moved while there are any.
 */
import { CacheError, MIB } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { memoryUsage } from '../memory-usage';
import { HASH_LIMIT } from '../tables/tables';
import type { Address } from './arena';
import type { Reclaimer } from './reclaimer';

/** A round begins if more than this much, and this share of the data, is wasted. */
const WASTED_BYTES_MIN = 12 * MIB;
const WASTED_SHARE_MIN = 0.25;
/** The waste must last for so many checks, because new keys may fill the gaps. */
const CHECKS_BEFORE_ROUND = 3;
/** Fuller segments are not evacuated. */
const USED_SHARE_MAX = 0.8;
/** A round allocates before it releases. So it moves only this much, or this share of the arena. */
const MOVED_BYTES_MAX = 32 * MIB;
const MOVED_SHARE_MAX = 0.05;
/** After a round without success, the waste must grow by this factor before the next one. */
const RETRY_WASTE_FACTOR = 1.5;
/** The time is checked after a page, or after so many bytes. */
const STEP_BYTES = 64 * 1024;
/** Copying a larger collection would take longer than a slice. */
const COPIED_ELEMENTS_MAX = 1000;
const COPIED_BYTES_MAX = MIB;

/** Work that can be interrupted at each `yield`. */
type Steps = Generator<void, void>;

export class Compactor {
  /** The number of records that were moved since the start. */
  movedKeys = 0;

  private round: Steps | null = null;
  private wastefulChecks = 0;
  /** The waste after the last round if that gained nothing; else 0. */
  private stuckBytes = 0;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly reclaimer: Reclaimer,
  ) {}

  get isRunning(): boolean {
    return this.round !== null;
  }

  /** Begins a round if much memory has been wasted for a while. To be called about once per second. */
  check(): void {
    if (this.round !== null || !this.keyspace.ownsArena) return;
    const { usedBytes, wastedBytes } = this.keyspace.arena;
    if (wastedBytes <= Math.max(WASTED_BYTES_MIN, usedBytes * WASTED_SHARE_MIN)) {
      this.wastefulChecks = this.stuckBytes = 0;
      return;
    }
    const isStuck = wastedBytes < this.stuckBytes * RETRY_WASTE_FACTOR;
    if (!isStuck && ++this.wastefulChecks >= CHECKS_BEFORE_ROUND) this.round = this.runRound();
  }

  /** Continues the round, if there is one, until `isTimeUp()` returns true. Must not be called while a command runs. */
  run(isTimeUp: () => boolean): void {
    while (this.round !== null && !isTimeUp()) {
      if (this.reclaimer.isPending) this.reclaimer.run(isTimeUp);
      else if (this.round.next().done === true) this.round = null;
    }
  }

  private *runRound(): Steps {
    const { keyspace, reclaimer } = this;
    const { arena } = keyspace;
    const heldBefore = arena.usedBytes + arena.wastedBytes;
    const segments = arena.sparseSegments(
      USED_SHARE_MAX,
      Math.max(MOVED_BYTES_MAX, arena.committedBytes * MOVED_SHARE_MAX),
    );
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
    reclaimer.add(arena.endEvacuation());
    do yield;
    while (keyspace.ownsArena && arena.closeGap());
    const hasGained = arena.usedBytes + arena.wastedBytes < heldBefore;
    this.stuckBytes = hasGained || !keyspace.ownsArena ? 0 : arena.wastedBytes;
  }

  /** Only positions are kept across a `yield`, because commands run meanwhile. */
  private *moveSlot(database: Database, slot: number): Steps {
    let hash = 0;
    let place = 0;
    while (hash < HASH_LIMIT && database.keys.count(slot) > 0 && this.keyspace.ownsArena) {
      const { keys } = database;
      keys.relocate(slot, hash);
      const page = keys.pageOf(slot, hash);
      place = this.moveRecords(database, page, place);
      if (place >= keys.pages.capacity(page)) {
        hash = keys.pageEnd(page, hash);
        place = 0;
      }
      yield;
    }
  }

  /** Moves the records of a page from `place` on, until that was much work. Returns the place at which to continue. */
  private moveRecords(database: Database, page: Address, place: number): number {
    const { arena, records } = this.keyspace;
    const { pages } = database.keys;
    for (let movedBytes = 0; place < pages.capacity(page) && movedBytes < STEP_BYTES; place++) {
      const before = pages.at(page, place);
      if (before === 0) continue;
      const bytes = records.sizeOf(before);
      const record = arena.relocate(before, bytes);
      if (record !== before) {
        pages.setAt(page, place, record);
        movedBytes += bytes;
        this.movedKeys++;
      }
      if (records.root(record) === 0) continue;
      this.copyIfShort(database, record);
      return place + 1;
    }
    return place;
  }

  private copyIfShort(database: Database, record: Address): void {
    const { keyspace } = this;
    const collection = keyspace.types.open(database, record);
    if (collection.length > COPIED_ELEMENTS_MAX) return;
    if (memoryUsage({ keyspace }, database, record, Infinity) > COPIED_BYTES_MAX) return;
    const root = keyspace.records.root(record);
    keyspace.duplicateValue(record);
    keyspace.discardRoot(collection.type, root);
  }
}
