/**
 * Account: how many keys begin with one prefix, and how many bytes they take. Accounts: finds the one of a key.
 *
 * Keys may be evicted for these totals, so they may be too low for a while, but never too high. The keys of hidden slots are
 * copies that a move brings or has left behind. They count apart, because they count in another group too.
 */
import { ascii, flatCopy, storeAsDoubles, type Bytes } from '../../base';
import { hashedPartOf } from '../../slots';
import type { PositionSet } from '../victims/position-set';

const FNV_PRIME = 0x01000193;
const CAPACITY_MIN = 16;

export class Totals {
  /** These are certain to be in slots that are not hidden. */
  keys = 0;
  bytes = 0;
  /** These may be in hidden slots. */
  hiddenKeys = 0;
  hiddenBytes = 0;
  /** The sum of all rises of `bytes`. Between two readings, `bytes` was never below its last value less the rise of this. */
  addedBytes = 0;

  constructor() {
    storeAsDoubles(this, 'bytes', 'hiddenBytes', 'addedBytes');
  }

  get hasKeys(): boolean {
    return this.keys + this.hiddenKeys !== 0;
  }

  add(keys: number, bytes: number, isHidden: boolean): void {
    if (isHidden) {
      this.hiddenKeys += keys;
      // Memory may be freed after its slot was revealed.
      this.bytes += Math.min(0, this.hiddenBytes + bytes);
      this.hiddenBytes = Math.max(0, this.hiddenBytes + bytes);
    } else {
      this.keys += keys;
      this.bytes += bytes;
      if (bytes > 0) this.addedBytes += bytes;
    }
  }

  /** Slots were hidden, and any of the keys may be in them. */
  hideAll(): void {
    this.hiddenKeys += this.keys;
    this.keys = 0;
    const bytes = Math.max(0, this.bytes);
    this.hiddenBytes += bytes;
    this.bytes -= bytes;
  }

  /** None of the keys is in a hidden slot. */
  revealAll(): void {
    this.add(this.hiddenKeys, this.hiddenBytes, false);
    this.hiddenKeys = this.hiddenBytes = 0;
  }
}

export abstract class Account extends Totals {
  /** It has one character per byte. */
  readonly prefix: string;
  /** The ledger calls `nearsLimit` when `bytes` are beyond this. */
  watchedBytes = Infinity;
  /** The number of its deleted values that still count, because they are being freed. */
  pendingFrees = 0;
  evictedKeys = 0;
  /** The `round` of the ledger in which it has changed last. */
  changedIn = 0;
  /** Whether the totals include the keys that were there before the account. */
  isComplete = false;
  /** What the running census has found so far; null if that does not count this account. */
  recount: Totals | null = null;
  /** From where the totals were last replaced. */
  source: Totals | null = null;
  /** It grows whenever the totals are replaced, so that memory which is freed late is not subtracted from the new ones. */
  generation = 0;
  /** Null unless its keys must be evicted, and are too rare to be found by chance. */
  positions: PositionSet | null = null;
  /** Whether `positions` also has the older keys. */
  isListed = false;
  /** The prefix, if it has a hash tag. */
  readonly tagged: Uint8Array | null;

  constructor(prefix: string) {
    super();
    this.prefix = flatCopy(prefix);
    const bytes = ascii(prefix);
    this.tagged = hashedPartOf(bytes).length < bytes.length ? bytes : null;
  }

  abstract nearsLimit(): void;

  /** Replaces the totals. */
  set(source: Totals): void {
    this.add(source.keys - this.keys, source.bytes - this.bytes, false);
    this.hiddenKeys = source.hiddenKeys;
    this.hiddenBytes = source.hiddenBytes;
    this.source = source;
    this.generation++;
    if (this.bytes > this.watchedBytes) this.nearsLimit();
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
