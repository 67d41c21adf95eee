/**
 * Account: how many keys begin with one prefix, and how many bytes they take. Accounts: finds the one of a key.
 */
import { ascii, flatCopy, storeAsDoubles, type Bytes } from '../../base';
import { hashedPartOf } from '../../slots';
import type { PositionSet } from '../victims/position-set';

const FNV_PRIME = 0x01000193;
const CAPACITY_MIN = 16;

export abstract class Account {
  /** It has one character per byte. */
  readonly prefix: string;
  keys = 0;
  bytes = 0;
  /** The ledger calls `nearsLimit` when `bytes` are beyond this, or `movedBytes` change. */
  watchedBytes = Infinity;
  /** By how much keys in hidden slots have changed `bytes`. That is the work of moves, and not of the tenant. */
  movedBytes = 0;
  evictedKeys = 0;
  /** The `round` of the ledger in which it has changed last. */
  changedIn = 0;
  /** Whether the totals include the keys that were there before the account. */
  isComplete = false;
  /** What the running census has found so far; null if that does not count this account. */
  recount: { keys: number; bytes: number } | null = null;
  /** It grows whenever the totals are replaced, so that memory which is freed late is not subtracted from the new ones. */
  generation = 0;
  /** Null unless its keys must be evicted, and are too rare to be found by chance. */
  positions: PositionSet | null = null;
  /** Whether `positions` also has the older keys. */
  isListed = false;
  /** The prefix, if it has a hash tag. */
  readonly tagged: Uint8Array | null;

  constructor(prefix: string) {
    this.prefix = flatCopy(prefix);
    const bytes = ascii(prefix);
    this.tagged = hashedPartOf(bytes).length < bytes.length ? bytes : null;
    storeAsDoubles(this, 'bytes', 'movedBytes');
  }

  abstract nearsLimit(): void;

  /** Replaces the totals. */
  set(keys: number, bytes: number): void {
    this.keys = keys;
    this.bytes = bytes;
    this.generation++;
    if (bytes > this.watchedBytes) this.nearsLimit();
  }
}

/** A table with linear probing. Each write may search it, so it touches less memory than a Map of lists would. */
export class Accounts {
  readonly all = new Set<Account>();
  /** 0 stands for an empty place. */
  private hashes = new Int32Array(CAPACITY_MIN);
  private places: (Account | null)[] = Array<null>(CAPACITY_MIN).fill(null);
  /** The places that are not empty. That of a deleted account keeps its hash until the table is rebuilt. */
  private usedPlaces = 0;
  /** By byte: 1 if a prefix ends with it. Most end with the same one, so a key needs few searches. */
  private readonly isLastByte = new Uint8Array(256);
  private lengthMax = 0;

  /** @param seed keeps those who choose their names from choosing equal hashes */
  constructor(private readonly seed: number) {}

  /** Returns the account with the shortest prefix of the key, or null. Allocates nothing. */
  of({ buffer, start, end }: Bytes): Account | null {
    const { hashes, isLastByte } = this;
    const last = Math.min(end, start + this.lengthMax);
    let state = this.seed;
    for (let at = start; at < last; at++) {
      state = Math.imul(state ^ buffer[at], FNV_PRIME);
      if (isLastByte[buffer[at]] === 0) continue;
      const hash = state | 1;
      for (let place = this.homeOf(hash); hashes[place] !== 0; place = (place + 1) & (hashes.length - 1)) {
        const account = hashes[place] === hash ? this.places[place] : null;
        if (account !== null && isText(account.prefix, buffer, start, at + 1)) return account;
      }
    }
    return null;
  }

  add(account: Account): void {
    if (this.all.has(account)) return;
    if (2 * this.usedPlaces >= this.hashes.length) this.rebuild();
    this.all.add(account);
    this.put(account);
  }

  delete(account: Account): void {
    if (!this.all.delete(account)) return;
    let place = this.homeOf(this.hashOf(account));
    while (this.places[place] !== account) place = (place + 1) & (this.hashes.length - 1);
    this.places[place] = null;
  }

  private put(account: Account): void {
    const { hashes } = this;
    const hash = this.hashOf(account);
    let place = this.homeOf(hash);
    while (hashes[place] !== 0) place = (place + 1) & (hashes.length - 1);
    hashes[place] = hash;
    this.places[place] = account;
    this.usedPlaces++;
    this.isLastByte[account.prefix.charCodeAt(account.prefix.length - 1)] = 1;
    this.lengthMax = Math.max(this.lengthMax, account.prefix.length);
  }

  private rebuild(): void {
    const capacity = 2 ** Math.ceil(Math.log2(Math.max(CAPACITY_MIN, 3 * this.all.size)));
    this.hashes = new Int32Array(capacity);
    this.places = Array<null>(capacity).fill(null);
    this.usedPlaces = 0;
    for (const account of this.all) this.put(account);
  }

  private hashOf({ prefix }: Account): number {
    let state = this.seed;
    for (let i = 0; i < prefix.length; i++) state = Math.imul(state ^ prefix.charCodeAt(i), FNV_PRIME);
    return state | 1;
  }

  /** The last byte has not reached the highest bits of such a hash, and the lowest ones are weak. */
  private homeOf(hash: number): number {
    return (Math.imul(hash, 0x9e3779b1) >>> 12) & (this.hashes.length - 1);
  }
}

function isText(text: string, buffer: Uint8Array, start: number, end: number): boolean {
  if (text.length !== end - start) return false;
  for (let i = 0; i < text.length; i++) if (text.charCodeAt(i) !== buffer[start + i]) return false;
  return true;
}
