/**
 * StreamTotals: what a keyspace knows about all its streams together. The stream type keeps it up to date.
 *
 * The header of an RDB file is written before its keys, so it must be known without a walk whether some stream needs a
 * newer version. A deleted stream counts until its memory is freed.
 */
import { IDMP_DURATION_SECONDS, IDMP_MAXSIZE } from '../base';
import type { Address } from './memory/arena';
import { RDB_VERSION_PRODUCERS, RDB_VERSION_RELEASED } from './rdb/format';

export class StreamTotals {
  /** The limits that new streams get. */
  readonly defaults = {
    'stream-idmp-duration': IDMP_DURATION_SECONDS.usual,
    'stream-idmp-maxsize': IDMP_MAXSIZE.usual,
  };
  /** The number of pending entries that XNACK has released. RDB versions before 14 have no form for them. */
  releasedEntries = 0;
  /** The head of the list of all ledgers of producers (values/stream/stream-producers.ts), or 0. */
  firstLedger: Address = 0;
  /** The ledger, and the rank of its producer, at which the removal of expired ids continues. */
  sweptLedger: Address = 0;
  sweptRank = 0;
  /** Whether the running XADD propagates its receipt as a note. So no XADD has to be read again for an older replica. */
  propagatesNotes = false;

  /** The oldest RDB version that holds everything about the streams; 0 if they ask for none. */
  get rdbVersion(): number {
    if (this.releasedEntries > 0) return RDB_VERSION_RELEASED;
    return this.firstLedger === 0 ? 0 : RDB_VERSION_PRODUCERS;
  }

  /** Must be called when the arena is reset. */
  clear(): void {
    this.releasedEntries = this.firstLedger = this.sweptLedger = this.sweptRank = 0;
  }
}
