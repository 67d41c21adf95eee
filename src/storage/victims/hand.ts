/**
 * Hand: goes round all keys that may be evicted, like the hand of a clock, a page of the index at a time.
 *
 * It visits a slot in all databases before the next slot, and consecutive slots are far apart. So a part of a round
 * takes evenly from databases and from ranges of slots. The hand keeps no address between two steps. If its page
 * changes, it may skip or repeat a few keys. While the keys that may be evicted are listed (expiring-keys.ts), it goes round those.
 */
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../memory/arena';
import { PAGE_HEADER_WORDS } from '../tables/pages';
import { HASH_LIMIT } from '../tables/tables';
import type { Candidate } from './candidate';

/** The stride is odd, so that a round has every slot. */
const SLOT_STRIDE = 633;

export class Hand {
  private slot = 0;
  /** The position in `usedDatabases`. */
  private databaseAt = 0;
  private pageHash = 0;
  /** How many entries of the page were passed. The hand goes backwards, because a removal shifts later entries. */
  private passed = 0;
  /** The prefetched words are stored, so that V8 does not optimize the loads away. */
  loaded = 0;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly key: Candidate,
  ) {}

  /** Sets the candidate to the next key. Returns false if there is none in `pagesMax` pages, or in a whole round. */
  advance(pagesMax: number): boolean {
    const { keyspace, key } = this;
    const { expiringKeys } = keyspace.eviction;
    if (expiringKeys?.isComplete === true && expiringKeys.advance(key)) return true;
    const databases = keyspace.usedDatabases();
    for (let tablesLeft = (SLOT_COUNT + 1) * databases.length; tablesLeft > 0; tablesLeft--) {
      const database = databases[this.databaseAt];
      const { keys } = database;
      const mayExpire = database.expiring > 0 && keys.soonest[this.slot] !== Infinity;
      const hasKeys = keys.count(this.slot) > 0 && (!key.isVolatile || mayExpire);
      while (hasKeys && this.pageHash < HASH_LIMIT && !keyspace.isTableHidden(database, this.slot)) {
        const page = keys.pageOf(this.slot, this.pageHash);
        if (!key.isVolatile || keys.pages.soonest(page) !== Infinity) {
          if (this.advanceInPage(database, page)) return true;
          pagesMax--;
        }
        this.pageHash = keys.pageEnd(page, this.pageHash);
        this.passed = 0;
        // So the list is complete before the hand has searched the index twice.
        expiringKeys?.extend();
        if (pagesMax === 0) return false;
      }
      this.pageHash = this.passed = 0;
      this.databaseAt = (this.databaseAt + 1) % databases.length;
      if (this.databaseAt === 0) this.slot = (this.slot + SLOT_STRIDE) % SLOT_COUNT;
    }
    return false;
  }

  private advanceInPage(database: Database, page: Address): boolean {
    const { arena, records } = this.keyspace;
    const words = arena.u32s[page >>> SEGMENT_SHIFT];
    const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    const last = first + 2 * (database.keys.pages.capacity(page) - 1);
    if (this.passed === 0) {
      for (let at = last; at >= first; at -= 2) this.loaded ^= records.access(words[at + 1]);
    }
    for (let at = last - 2 * this.passed; at >= first; at -= 2) {
      this.passed++;
      if (words[at + 1] === 0 || !this.key.mayEvict(words[at + 1])) continue;
      this.key.set(database, this.slot, words[at] | 0, words[at + 1]);
      return true;
    }
    return false;
  }
}
