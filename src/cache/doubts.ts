/**
 * Doubts: the keys and prefixes whose write has failed. They are deleted as soon as the server answers again.
 */
import { realTimers } from '../base';

/** With more, the whole cache is in doubt. */
const COUNT_MAX = { keys: 100_000, prefixes: 100 };
const REPAIR_EVERY_MS = 200;
const BATCH_MAX = 1000;

type Kind = keyof typeof COUNT_MAX;

export class Doubts {
  /** Each failure has its own mark, so that a deletion ends only the doubts that it has come after. */
  private readonly open = { keys: new Map<string, symbol>(), prefixes: new Map<string, symbol>() };
  private isRepairing = false;
  private isStopped = false;

  constructor(private readonly remove: Readonly<Record<Kind, (text: string) => Promise<unknown>>>) {}

  has(key: string): boolean {
    const { keys, prefixes } = this.open;
    return this.isRepairing && (keys.has(key) || [...prefixes.keys()].some((prefix) => key.startsWith(prefix)));
  }

  add(kind: Kind, text: string): void {
    if (this.open[kind].size < COUNT_MAX[kind]) this.open[kind].set(text, Symbol());
    else this.open.prefixes.set('', Symbol());
    if (!this.isRepairing) void this.repair();
  }

  /** A later write of this key decides what it has. */
  end(key: string): void {
    this.open.keys.delete(key);
  }

  stop(): void {
    this.isStopped = true;
  }

  private async repair(): Promise<void> {
    const { keys, prefixes } = this.open;
    this.isRepairing = true;
    // During an outage, one deletion is enough to see that it lasts.
    for (let count = 1; keys.size + prefixes.size > 0 && !this.isStopped;) {
      const outcomes = await Promise.allSettled(this.removeSome(prefixes.size > 0 ? 'prefixes' : 'keys', count));
      count = outcomes.some(({ status }) => status === 'fulfilled') ? BATCH_MAX : 1;
      if (count === 1) await new Promise<void>((resolve) => realTimers.after(REPAIR_EVERY_MS, resolve));
    }
    this.isRepairing = false;
  }

  private removeSome(kind: Kind, count: number): Promise<unknown>[] {
    const open = this.open[kind];
    const removals = [];
    for (const [text, mark] of open) {
      if (removals.length === count) break;
      removals.push(this.remove[kind](text).then(() => open.get(text) === mark && open.delete(text)));
    }
    return removals;
  }
}
