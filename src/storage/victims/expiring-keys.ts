/**
 * ExpiringKeys: the positions of all keys that have an expiry, while those are rare and only they may be evicted.
 *
 * The index has no list of such keys, because that would cost memory for each. But to find one among a thousand others, a
 * thousand records must be read. So this set exists only then. Changes reach it at once, and `extend` adds the keys that
 * were there before, a page at a time. It is used when it is complete, because before that it has mostly new keys.
 * If no entry leads to a key, the index is searched.
 */
import { SLOT_COUNT } from '../../slots';
import type { Keyspace } from '../keyspace';
import { NO_EXPIRY } from '../memory/records';
import { HASH_LIMIT } from '../tables/tables';
import { PositionSet } from './position-set';

export class ExpiringKeys extends PositionSet {
  /** The databases that `extend` has not finished, and how far it is in the last of them. */
  private readonly unread: number[];
  private slot = 0;
  private pageHash = 0;
  private readonly hashes: number[] = [];
  private readonly found: number[] = [];

  constructor(private readonly keyspace: Keyspace) {
    super();
    this.unread = keyspace.usedDatabases().flatMap(({ expiring, index }) => (expiring > 0 ? index : []));
  }

  get isComplete(): boolean {
    return this.unread.length === 0;
  }

  /** Reads one more page of the index. */
  extend(): void {
    if (this.isComplete) return;
    const { found, hashes, keyspace, slot } = this;
    const { index, keys } = keyspace.database(this.unread.at(-1)!);
    const page = keys.soonest[slot] === Infinity ? 0 : keys.pageOf(slot, this.pageHash);
    const count = page === 0 || keys.pages.soonest(page) === Infinity ? 0 : keys.pages.read(page, hashes, found);
    for (let i = 0; i < count; i++)
      if (keyspace.records.expiry(found[i]) !== NO_EXPIRY) this.add(index, slot, hashes[i]);
    this.pageHash = page === 0 ? 0 : keys.pageEnd(page, this.pageHash) % HASH_LIMIT;
    if (this.pageHash > 0) return;
    this.slot = (slot + 1) % SLOT_COUNT;
    if (this.slot === 0) this.unread.pop();
  }
}
