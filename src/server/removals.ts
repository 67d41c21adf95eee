/**
 * Removals: reports the keys and fields that expire or are evicted, to the journal and to clients.
 */
import type { Bytes } from '../base';
import type { Database, Journal, RemovalListener } from '../storage';
import type { KeyEvents } from './pubsub/key-events';
import type { Tracking } from './tracing/tracking';

export class Removals implements RemovalListener {
  constructor(
    private readonly journal: Journal,
    private readonly events: KeyEvents,
    private readonly tracking: Tracking,
  ) {}

  keyRemoved(database: Database, key: Bytes, isEvicted = false): void {
    this.journal.keyRemoved(database, key);
    this.tracking.invalidate(key);
    this.events.notify(isEvicted ? 'evicted' : 'expired', database, key);
  }

  fieldRemoved(database: Database, key: Bytes, field: Bytes): void {
    this.journal.fieldRemoved(database, key, field);
    this.tracking.invalidate(key);
    this.events.notify('hexpired', database, key);
  }

  lastFieldRemoved(database: Database, key: Bytes): void {
    this.events.notify('del', database, key);
  }
}
