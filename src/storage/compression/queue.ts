/**
 * Queue: the values and parts that were written plain, in that order. Each rests for one or two ticks.
 *
 * They are remembered by database, slot and hash, which may find nothing later.
 */
import Denque from 'denque';
import type { Database } from '../database';

/** As the number of a part, it stands for all of a key. */
export const WHOLE = -Infinity;
const FIELDS = 4;

export interface Place {
  readonly database: Database;
  readonly slot: number;
  readonly hash: number;
  readonly part: number;
}

export class Queue {
  /** An estimate of what waits. */
  bytes = 0;
  private readonly fields = new Denque<Database | number | null>();
  /** How many at the head were there at the last tick, and at the one before. */
  private resting = 0;
  private rested = 0;
  private readonly taken = { database: null! as Database, slot: 0, hash: 0, part: WHOLE };

  get length(): number {
    return this.fields.length / FIELDS;
  }

  get hasRested(): boolean {
    return this.rested > 0;
  }

  /** Adds the key that the database has looked up last. Only small integers are stored, because V8 would allocate others. */
  push(database: Database, part: number, bytes: number): void {
    const { fields } = this;
    fields.push(database);
    fields.push(database.slot);
    fields.push(database.hash | 0);
    fields.push(part === WHOLE ? null : part | 0);
    this.bytes += bytes;
  }

  grow(bytes: number): void {
    this.bytes = this.length === 0 ? 0 : Math.max(0, this.bytes + bytes);
  }

  /** The result is valid until the next call. */
  take(): Place {
    const { fields, taken } = this;
    // Values change while they wait, so each is taken to have the mean size.
    this.bytes -= Math.floor(this.bytes / this.length);
    this.resting = Math.max(0, this.resting - 1);
    this.rested = Math.max(0, this.rested - 1);
    taken.database = fields.shift() as Database;
    taken.slot = fields.shift() as number;
    taken.hash = fields.shift() as number;
    taken.part = (fields.shift() as number | null) ?? WHOLE;
    return taken;
  }

  tick(): void {
    this.rested = this.resting;
    this.resting = this.length;
  }

  clear(): void {
    this.fields.clear();
    this.bytes = this.resting = this.rested = 0;
  }
}
