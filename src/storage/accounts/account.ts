/**
 * Account: how many keys begin with one prefix, and how many bytes they take. Accounts: finds the one of a key.
 */
import { sameBytes, storeAsDoubles, type Bytes } from '../../base';
import { hashedPartOf } from '../../slots';
import type { PositionSet } from '../victims/position-set';

const FNV_PRIME = 0x01000193;
/** V8 stores smaller integers without an allocation. */
const SMALL_MASK = 2 ** 30 - 1;

export class Account {
  keys = 0;
  bytes = 0;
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
  readonly hasTag: boolean;

  constructor(readonly prefix: Buffer) {
    this.hasTag = hashedPartOf(prefix).length < prefix.length;
    storeAsDoubles(this, 'bytes', 'movedBytes');
  }

  /** Replaces the totals. */
  set(keys: number, bytes: number): void {
    this.keys = keys;
    this.bytes = bytes;
    this.generation++;
  }
}

export class Accounts {
  readonly all = new Set<Account>();
  private readonly byHash = new Map<number, Account[]>();
  /** By byte: 1 if a prefix ends with it. Most end with the same one, so a key needs few lookups. */
  private readonly isLastByte = new Uint8Array(256);
  private lengthMax = 0;

  /** @param seed keeps those who choose their names from choosing equal hashes */
  constructor(private readonly seed: number) {}

  /** Returns the account with the shortest prefix of the key, or null. Allocates nothing. */
  of({ buffer, start, end }: Bytes): Account | null {
    const last = Math.min(end, start + this.lengthMax);
    let hash = this.seed;
    for (let at = start; at < last; at++) {
      hash = Math.imul(hash ^ buffer[at], FNV_PRIME);
      const alike = this.isLastByte[buffer[at]] === 0 ? undefined : this.byHash.get(hash & SMALL_MASK);
      if (alike === undefined) continue;
      const length = at + 1 - start;
      for (let i = 0; i < alike.length; i++)
        if (alike[i].prefix.length === length && sameBytes(alike[i].prefix, 0, buffer, start, length)) return alike[i];
    }
    return null;
  }

  add(account: Account): void {
    const { prefix } = account;
    const hash = this.hashOf(prefix);
    this.all.add(account);
    this.byHash.set(hash, [...(this.byHash.get(hash) ?? []), account]);
    this.isLastByte[prefix.at(-1)!] = 1;
    this.lengthMax = Math.max(this.lengthMax, prefix.length);
  }

  delete(account: Account): void {
    const hash = this.hashOf(account.prefix);
    const others = this.byHash.get(hash)!.filter((each) => each !== account);
    this.all.delete(account);
    if (others.length > 0) this.byHash.set(hash, others);
    else this.byHash.delete(hash);
  }

  private hashOf(prefix: Buffer): number {
    return prefix.reduce((hash, byte) => Math.imul(hash ^ byte, FNV_PRIME), this.seed) & SMALL_MASK;
  }
}
