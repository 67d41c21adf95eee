/**
 * KeySlots: the slot, and so the table, of each key under the slot rules of a cluster.
 *
 * New rules put some keys into other tables. These keys are moved one table at a time, so that no client waits for it.
 * Meanwhile each key still has exactly one table: that of the new rules if its former table is done, else its former
 * one. So a lookup never searches twice. A SCAN during the change may miss these keys, or return them twice.
 */
import { Bytes } from '../../base';
import { SLOT_COUNT, slotOfBytes, SlotRules } from '../../slots';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { NO_EXPIRY } from '../memory/records';
import { HASH_LIMIT } from './tables';

const KEYS_AT_ONCE = 1024;

export class KeySlots {
  private rules = new SlotRules();
  private formerRules = this.rules;
  /** The tables below this slot follow `rules`. */
  private doneSlots = SLOT_COUNT;
  /** By first byte of a key: 1 if a rule may apply. */
  private readonly isRuled = new Uint8Array(256);
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** The slot of the key in `buffer[start, end)`. Allocates nothing. */
  of(buffer: Uint8Array, start: number, end: number): number {
    return this.isRuled[buffer[start]] === 1 ? this.ofRuled(buffer, start, end) : slotOfBytes(buffer, start, end);
  }

  /** Whether all keys are in the tables of these rules. */
  follows(rules: SlotRules): boolean {
    if (rules !== this.rules && String(rules.texts) === String(this.rules.texts)) this.rules = rules;
    return this.doneSlots === SLOT_COUNT && rules === this.rules;
  }

  /**
   * Changes to these rules until `isTimeUp`; returns whether that is done. Not while a command runs or data are loaded.
   * Does nothing during a snapshot, which relies on the positions of the keys.
   */
  adopt(rules: SlotRules, isTimeUp: () => boolean): boolean {
    while (!this.follows(rules)) {
      if (!this.keyspace.ownsArena) return false;
      if (this.doneSlots === SLOT_COUNT) this.begin(rules);
      const slot = this.doneSlots++;
      for (const database of this.keyspace.usedDatabases()) this.moveKeysOutOf(database, slot);
      if (isTimeUp()) break;
    }
    return this.follows(rules);
  }

  private ofRuled(buffer: Uint8Array, start: number, end: number): number {
    const { doneSlots, formerRules, rules } = this;
    if (doneSlots === SLOT_COUNT) return rules.slotOf(buffer, start, end);
    const former = formerRules.slotOf(buffer, start, end);
    return former < doneSlots ? rules.slotOf(buffer, start, end) : former;
  }

  private begin(rules: SlotRules): void {
    this.formerRules = this.rules;
    this.rules = rules;
    this.doneSlots = 0;
    this.isRuled.fill(Number(rules.hasClusterClients || this.formerRules.hasClusterClients));
    for (const text of [...rules.texts, ...this.formerRules.texts]) this.isRuled[text.charCodeAt(0)] = 1;
  }

  private moveKeysOutOf({ keys }: Database, slot: number): void {
    const { keyspace } = this;
    const { records } = keyspace;
    const found: Address[] = [];
    for (let from = 0; from < HASH_LIMIT && keys.count(slot) > 0;) {
      from = keys.collect(slot, from, KEYS_AT_ONCE, found);
      for (const record of found) {
        const { buffer, start, end } = records.key(record, this.key);
        const next = this.isRuled[buffer[start]] === 1 ? this.ofRuled(buffer, start, end) : slot;
        if (next === slot) continue;
        const hash = keyspace.hash.of(buffer, start, end);
        keys.insert(next, hash, record);
        keys.find(slot, hash, this.key);
        keys.removeFound();
        keyspace.eviction.expiringKeys = null;
        if (records.expiry(record) !== NO_EXPIRY) keys.noteExpiry(next, hash, records.expiry(record));
        if (records.hasFieldExpiries(record)) keys.noteExpiry(next, hash, keyspace.soonestFieldExpiry(record));
      }
    }
  }
}
