/**
 * Removals: reports the keys and fields that expire or are evicted, to the journal and to clients.
 */
import type { Bytes } from '../../base';
import type { KeyEvents } from '../../parts/call';
import { fixedWord, type Database, type RemovalListener } from '../../storage';
import type { DataNode } from './data-node';
import type { Tracking } from './tracing/tracking';

const UNLINK = fixedWord('UNLINK');

export class Removals implements RemovalListener {
  constructor(
    private readonly node: Pick<DataNode, 'journal' | 'quorum' | 'settings'>,
    private readonly events: KeyEvents,
    private readonly tracking: Tracking,
  ) {}

  keyRemoved(database: Database, key: Bytes, isEvicted = false): void {
    const { journal, quorum, settings } = this.node;
    const isLazy = settings.values[isEvicted ? 'lazyfree-lazy-eviction' : 'lazyfree-lazy-expire'];
    journal.keyRemoved(database, key, isEvicted, isLazy ? UNLINK : undefined);
    // A successor would find an expired key expired too, but it would still have an evicted one.
    if (isEvicted) quorum?.keys.addKey(key.buffer, key.start, key.end, journal.offset);
    this.tracking.invalidate(key);
    this.events.notify(isEvicted ? 'evicted' : 'expired', database, key);
  }

  fieldRemoved(database: Database, key: Bytes, field: Bytes): void {
    this.node.journal.fieldRemoved(database, key, field);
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
