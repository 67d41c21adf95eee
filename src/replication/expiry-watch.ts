/**
 * ExpiryWatch: protects a receiver of slots that expires keys by its own clock, as a stock Redis does.
 *
 * If a key changes shortly before it expires, the change may arrive when the receiver has deleted the key: a PERSIST
 * would be lost, and an HSET would create a partial hash. So such a key is sent with its whole value instead. For all
 * other keys, `takeDeadlineMs` says by when their changes must have arrived.
 */
import type { Bytes } from '../base';
import { NO_EXPIRY, type Address, type Database, type Keyspace } from '../storage';
import type { StaleKeys } from './stale-keys';

const MARGIN_MS = 2000;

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
