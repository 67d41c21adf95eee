/**
 * Removals: reports the keys and fields that expire or are evicted, to the journal and to clients.
 */
import type { Bytes } from '../../base';
import type { KeyEvents } from '../../parts/call';
import { fixedWord, type Database, type Journal, type RemovalListener } from '../../storage';
import type { ServerSettings } from './settings';
import type { Tracking } from './tracing/tracking';

const UNLINK = fixedWord('UNLINK');

export class Removals implements RemovalListener {
  constructor(
    private readonly settings: ServerSettings,
    private readonly journal: Journal,
    private readonly events: KeyEvents,
    private readonly tracking: Tracking,
  ) {}

  keyRemoved(database: Database, key: Bytes, isEvicted = false): void {
    const isLazy = this.settings.values[isEvicted ? 'lazyfree-lazy-eviction' : 'lazyfree-lazy-expire'];
    this.journal.keyRemoved(database, key, isEvicted, isLazy ? UNLINK : undefined);
    this.tracking.invalidate(key);
    this.events.notify(isEvicted ? 'evicted' : 'expired', database, key);
  }

  fieldRemoved(database: Database, key: Bytes, field: Bytes): void {
    this.journal.fieldRemoved(database, key, field);
    this.tracking.invalidate(key);
    this.events.noteField(field);
  }

  fieldsRemoved(database: Database, key: Bytes): void {
    this.events.notify('hexpired', database, key);
  }

  lastFieldRemoved(database: Database, key: Bytes): void {
    this.events.notify('del', database, key);
  }
}
