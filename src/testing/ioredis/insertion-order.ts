/**
 * InsertionOrder: lets KEYS and SCAN list keys in the order of their creation, as suites for a mock expect.
 */
import { stringOfBytes, type Bytes } from '../../base';
import type { KeyOrder } from '../../parts/call';
import type { Database } from '../../storage';

/** Deleted keys are not reported, so the ranks begin again at this number. */
const KEYS_MAX = 100_000;
const NAME_BYTES_MAX = 1024;

export class InsertionOrder implements KeyOrder {
  private readonly ranks = new Map<string, number>();
  private lastRank = 0;

  added(database: Database, key: Bytes): void {
    if (this.ranks.size >= KEYS_MAX) this.ranks.clear();
    this.ranks.set(nameOf(database, key), ++this.lastRank);
  }

  rankOf(database: Database, key: Bytes): number {
    return this.ranks.get(nameOf(database, key)) ?? 0;
  }
}

function nameOf({ index }: Database, { buffer, start, end }: Bytes): string {
  return `${index} ${stringOfBytes(buffer, start, Math.min(end, start + NAME_BYTES_MAX))}`;
}
