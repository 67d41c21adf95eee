/**
 * Accounts: finds the accounts of a key, by their patterns.
 *
 * Patterns have *ranks*. A key counts in the accounts of the highest rank that matches it, and in all that match it with the
 * rank ALWAYS. Those with the rank FALLBACK have the keys that nobody else has, except for accounts with the rank BESIDE.
 *
 * Each write may search here. So patterns are found by their *stems*, the bytes before the first wildcard, in a table with linear
 * probing. That touches less memory than a Map of lists would.
 */
import { ascii, flatCopy, globMatch, type Bytes } from '../../base';
import type { Account } from './account';

export const RANKS = { BESIDE: -2, ALWAYS: -1, FALLBACK: 0 } as const;

/** All texts have one character per byte. */
export interface KeyPattern {
  readonly stem: string;
  /** The glob for the rest of the key; null if that may be anything. */
  readonly rest: string | null;
  readonly rank: number;
}

interface Entry {
  readonly account: Account;
  readonly stem: string;
  readonly rest: Uint8Array | null;
  readonly rank: number;
}

const FNV_PRIME = 0x01000193;
const CAPACITY_MIN = 16;

export class Accounts {
  /** The result of `find` is at the start of this list. */
  readonly found: Account[] = [];
  private readonly entries = new Map<Account, readonly Entry[]>();
  private entryCount = 0;
  /** 0 stands for an empty place. */
  private hashes = new Int32Array(CAPACITY_MIN);
  private places: (Entry | null)[] = Array<null>(CAPACITY_MIN).fill(null);
  /** The places that are not empty. That of a deleted entry keeps its hash until the table is rebuilt. */
  private usedPlaces = 0;
  private withoutStem: Entry[] = [];
  /** By byte: 1 if a stem ends with it. Most end with the same one, so a key needs few searches. */
  private readonly isLastByte = new Uint8Array(256);
  private lengthMax = 0;
  private readonly matches: Entry[] = [];

  /** @param seed keeps those who choose their names from choosing equal hashes */
  constructor(private readonly seed: number) {}

  get all(): Iterable<Account> {
    return this.entries.keys();
  }

  /** Returns the number of accounts of the key, and puts them into `found`. Allocates nothing. */
  find(key: Bytes): number {
    const { found, matches } = this;
    const matchCount = this.match(key);
    let rankMin: number = RANKS.FALLBACK;
    for (let i = 0; i < matchCount; i++)
      rankMin = Math.max(rankMin, matches[i].rank === RANKS.ALWAYS ? RANKS.FALLBACK + 1 : matches[i].rank);
    let count = 0;
    for (let i = 0; i < matchCount; i++) {
      const { account, rank } = matches[i];
      if (rank >= RANKS.FALLBACK && rank < rankMin) continue;
      let at = 0;
      while (at < count && found[at] !== account) at++;
      if (at === count) found[count++] = account;
    }
    return count;
  }

  /** Adds an account, or replaces its patterns. */
  set(account: Account, patterns: readonly KeyPattern[]): void {
    this.delete(account);
    const entries = patterns.map(({ rank, rest, stem }) => ({
      account,
      stem: flatCopy(stem),
      rest: rest === null ? null : ascii(rest),
      rank,
    }));
    this.entries.set(account, entries);
    this.entryCount += entries.length;
    if (2 * (this.usedPlaces + entries.length) >= this.hashes.length) this.rebuild();
    else for (const entry of entries) this.put(entry);
  }

  delete(account: Account): void {
    for (const entry of this.entries.get(account) ?? []) {
      this.entryCount--;
      if (entry.stem === '') {
        this.withoutStem = this.withoutStem.filter((each) => each !== entry);
        continue;
      }
      let place = this.homeOf(this.hashOf(entry));
      while (this.places[place] !== entry) place = (place + 1) & (this.hashes.length - 1);
      this.places[place] = null;
    }
    this.entries.delete(account);
  }

  /** Returns the number of patterns that match the key, and puts them into `matches`. */
  private match({ buffer, start, end }: Bytes): number {
    const { hashes, isLastByte, matches, withoutStem } = this;
    const last = Math.min(end, start + this.lengthMax);
    let count = 0;
    for (let i = 0; i < withoutStem.length; i++)
      if (hasRest(withoutStem[i], buffer, start, end)) matches[count++] = withoutStem[i];
    let state = this.seed;
    for (let at = start; at < last; at++) {
      state = Math.imul(state ^ buffer[at], FNV_PRIME);
      if (isLastByte[buffer[at]] === 0) continue;
      const hash = state | 1;
      for (let place = this.homeOf(hash); hashes[place] !== 0; place = (place + 1) & (hashes.length - 1)) {
        const entry = hashes[place] === hash ? this.places[place] : null;
        if (entry !== null && isText(entry.stem, buffer, start, at + 1) && hasRest(entry, buffer, at + 1, end))
          matches[count++] = entry;
      }
    }
    return count;
  }

  private put(entry: Entry): void {
    const { hashes } = this;
    const { stem } = entry;
    if (stem === '') return void this.withoutStem.push(entry);
    const hash = this.hashOf(entry);
    let place = this.homeOf(hash);
    while (hashes[place] !== 0) place = (place + 1) & (hashes.length - 1);
    hashes[place] = hash;
    this.places[place] = entry;
    this.usedPlaces++;
    this.isLastByte[stem.charCodeAt(stem.length - 1)] = 1;
    this.lengthMax = Math.max(this.lengthMax, stem.length);
  }

  private rebuild(): void {
    const capacity = 2 ** Math.ceil(Math.log2(Math.max(CAPACITY_MIN, 3 * this.entryCount)));
    this.hashes = new Int32Array(capacity);
    this.places = Array<null>(capacity).fill(null);
    this.withoutStem = [];
    this.usedPlaces = 0;
    for (const entries of this.entries.values()) for (const entry of entries) this.put(entry);
  }

  private hashOf({ stem }: Entry): number {
    let state = this.seed;
    for (let i = 0; i < stem.length; i++) state = Math.imul(state ^ stem.charCodeAt(i), FNV_PRIME);
    return state | 1;
  }

  /** The last byte has not reached the highest bits of such a hash, and the lowest ones are weak. */
  private homeOf(hash: number): number {
    return (Math.imul(hash, 0x9e3779b1) >>> 12) & (this.hashes.length - 1);
  }
}

function hasRest({ rest }: Entry, buffer: Uint8Array, start: number, end: number): boolean {
  return rest === null || globMatch(rest, 0, rest.length, buffer, start, end, false);
}

function isText(text: string, buffer: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== buffer[start + i]) return false;
  return true;
}
