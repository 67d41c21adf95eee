/**
 * DeletedNames: counts deleted keys by database and by the beginning of their names, up to the first colon. If one of these
 * explains a drop of keys, its undo can leave all others alone. Other applications delete keys all day, and create as many. So
 * what was usual before the drop does not count.
 */
import { asBuffer, sum } from '../../base';
import type { CommandArguments } from '../../commands';
import { PREFIXES_MAX, type Deletion } from '../../parts/views';

const COLON = 0x3a;
const PREFIX_BYTES_MAX = 48;
const ENTRIES_MAX = 256;
/** The rest of a drop is taken for the usual work of other applications. */
const EXPLAINED_SHARE = 0.99;
/** The usual rate of deletions may rise by this factor. It is the highest of the last seconds, and fades. */
const USUAL = { rise: 2, fading: 0.9, keysMin: 0.5 };
const PLAIN_PREFIX = /^[\w.{}/@#=+-]*:$/;

interface Entry {
  readonly database: number;
  readonly prefix: string;
  /** The keys since the last second without a drop, and those of such a second. */
  keys: number;
  usualKeys: number;
  /** When its first key was deleted since that second, and in it; else Infinity. */
  firstMs: number;
  formerMs: number;
}

export class DeletedNames {
  /** By a hash of the database and the prefix, so that a deletion allocates nothing. */
  private readonly entries = new Map<number, Entry>();
  private seconds = 0;

  /** A DEL or an UNLINK has deleted so many of its keys. */
  count(database: number, { argc, buffer, ends, starts }: CommandArguments, keys: number, nowMs: number): void {
    for (let i = 1; i < argc; i++) {
      const last = Math.min(ends[i], starts[i] + PREFIX_BYTES_MAX);
      let hash = database + 1;
      let at = starts[i];
      for (; at < last && buffer[at] !== COLON; at++) hash = Math.imul(hash ^ buffer[at], 0x01000193);
      const hasPrefix = at < last && (this.entries.size < ENTRIES_MAX || this.entries.has(hash >> 2));
      const id = hasPrefix ? hash >> 2 : database;
      let entry = this.entries.get(id);
      if (entry === undefined) {
        const prefix = hasPrefix ? asBuffer(buffer).toString('latin1', starts[i], at + 1) : '';
        entry = { database, prefix, keys: 0, usualKeys: 0, firstMs: Infinity, formerMs: Infinity };
        this.entries.set(id, entry);
      }
      if (entry.keys === 0) entry.firstMs = nowMs;
      entry.keys += keys / (argc - 1);
    }
  }

  /** The narrowest choice of keys that explains a drop of this size, and when their deletion began. */
  scopeOf(droppedKeys: number): Partial<Pick<Deletion, 'atMs' | 'databases' | 'prefixes'>> {
    const all = [...this.entries.values()].filter(({ keys }) => keys > 0);
    const explains = (some: readonly Entry[]): boolean =>
      sum(some, ({ keys }) => keys) >= EXPLAINED_SHARE * droppedKeys;
    const leastKeys = (1 - EXPLAINED_SHARE) * droppedKeys;
    const unusual = all.filter(({ keys, usualKeys }) => keys - USUAL.rise * usualKeys * this.seconds > leastKeys);
    const chosen = [unusual, all.filter(({ keys }) => keys > leastKeys)].find(explains) ?? all;
    if (chosen.length === 0) return {};
    // New keys may have hidden the beginning of the drop in the second before.
    const atMs = Math.min(...chosen.flatMap(({ firstMs, formerMs }) => [firstMs, formerMs]));
    const prefixes = [...new Set(chosen.map(({ prefix }) => prefix))];
    const arePlain = prefixes.length <= PREFIXES_MAX && prefixes.every((prefix) => PLAIN_PREFIX.test(prefix));
    const databases = [...new Set(chosen.map(({ database }) => database))].sort((a, b) => a - b);
    return { atMs, databases, ...(arePlain && { prefixes }) };
  }

  /** Must be called once a second, before `scopeOf`. */
  tick(): void {
    this.seconds++;
  }

  /** Begins anew. @param wasUsual whether there was no drop */
  reset(wasUsual: boolean): void {
    for (const [id, entry] of this.entries) {
      entry.usualKeys = Math.max(USUAL.fading * entry.usualKeys, wasUsual ? entry.keys / this.seconds : 0);
      entry.formerMs = wasUsual ? entry.firstMs : Infinity;
      entry.firstMs = Infinity;
      entry.keys = 0;
      if (entry.usualKeys < USUAL.keysMin) this.entries.delete(id);
    }
    this.seconds = 0;
  }
}
