/**
 * FairEviction: decides whose key goes when the whole node is full.
 *
 * The *parties* are the users and tenants that have keys of their own, and the rest. The largest party that can lose a key loses
 * one, and its caches go first. The policy chooses the key if it can, because S3-FIFO knows more than a few samples do.
 *
 * A party with most of the memory may be unable to lose a key. Then it is a *hog*, and must not take the memory of the small
 * parties. So those keep their keys, and the writes of the hog are refused. The others may overdraw the limit a little, and
 * evict only beyond that.
 */
import { sum } from '../../../base';
import type { Address } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Quota } from './quota';
import type { Quotas } from './quotas';

/** These are shares of the limit of the node. */
const HOG_SHARE = 1 / 2;
const SMALL_SHARE = 1 / 10;
const OVERDRAFT_SHARE = 1 / 32;
/** Parties with this share of the largest count as equal to it. So many equal ones need no search among their keys. */
const EQUAL_SHARE = 15 / 16;
/** A node may have 100,000 tenants, so only the largest parties are looked at for each key. */
const RANKED_MAX = 32;
const RANK_EVERY_MS = 100;
/** After the policy has chosen the key of another party, it is not asked for so many keys. */
const SKIPPED_CHOICES = 16;
const LAST_TRIES = 16;

export class FairEviction {
  private ranked: Quota[] = [];
  private rankedMs = -Infinity;
  /** The parties in which no victim was found since they were ranked. */
  private readonly exhausted = new Set<Quota>();
  /** A user or a cache that is not counted yet. Until it is, nobody can tell who is the largest. */
  private uncounted: Quota | null = null;
  private limitBytes = Infinity;
  /** A key that the policy has chosen may go if its party has at least this. */
  private leastBytes = 0;
  private skips = 0;

  constructor(
    private readonly node: DataNode,
    private readonly quotas: Quotas,
  ) {}

  /** Must be called when quotas have come or gone, or have other rules. */
  forgetRanks(): void {
    this.rankedMs = -Infinity;
  }

  /** Returns false if no key may go. */
  evictOne(limitBytes: number): boolean {
    const { eviction } = this.quotas;
    const { keyspace } = this.node;
    this.limitBytes = limitBytes;
    if (Math.abs(keyspace.nowMs - this.rankedMs) >= RANK_EVERY_MS) this.rank();
    if (this.uncounted?.isComplete === false && eviction.listKeys(this.uncounted)) {
      if (this.uncounted.isComplete) this.forgetRanks();
      return true;
    }
    let sparedBytes = 0;
    for (let party; (party = this.largest()) !== null; this.exhausted.add(party)) {
      if (eviction.evictFromCaches(party)) return true;
      if (party.bytes > sparedBytes && this.evictFrom(party)) return true;
      if (this.isHog(party) && this.hasOverdraftLeft) sparedBytes = limitBytes * SMALL_SHARE;
    }
    this.exhausted.clear();
    // Samples miss the few keys with an expiry in a large party, which the policy finds.
    this.leastBytes = sparedBytes;
    for (let i = 0; i < LAST_TRIES; i++) if (keyspace.eviction.evictByPolicy(this.isOfLargeParty)) return true;
    return false;
  }

  /** Whether a write to keys of these quotas may run although the node is full, and no key could go. */
  mayOverdraw(quotas: readonly Quota[]): boolean {
    const isSmall = (quota: Quota): boolean => quota.kind !== 'cache' && !this.isHog(quota);
    return this.ranked.some((party) => this.isHog(party)) && quotas.every(isSmall) && this.hasOverdraftLeft;
  }

  /** The memory that eviction can win because a user or a cache has asked for it, whatever the policy is. */
  get willingBytes(): number {
    return this.storedBytesOf((quota) => quota.whenFull === 'evict');
  }

  get cacheBytes(): number {
    return this.storedBytesOf(({ kind }) => kind === 'cache');
  }

  /** The memory that the small parties keep beside a hog, although their keys could be evicted. */
  get sparedBytes(): number {
    const { maxmemory } = this.node.settings.values;
    this.rank();
    const hog = this.ranked.find((party) => this.isHog(party, maxmemory));
    // A hog that can lose any key is evicted itself.
    if (
      hog === undefined ||
      (hog.evicts && this.node.keyspace.eviction.evictableKeys === 'all') ||
      hog.whenFull === 'evict'
    )
      return 0;
    const others = this.ranked.filter((party) => party !== hog && party.evicts);
    return sum(others, ({ bytes, caches }) =>
      Math.min(bytes - sum(caches, (each) => each.bytes), maxmemory * SMALL_SHARE),
    );
  }

  /** The memory of the users that refuse writes, without their caches. */
  get unwillingBytes(): number {
    const refusing = this.storedBytesOf((quota) => quota.whenFull === 'refuse');
    const theirCaches = new Set(this.quotas.named.flatMap((each) => (each.whenFull === 'refuse' ? each.caches : [])));
    return refusing - this.storedBytesOf((quota) => theirCaches.has(quota));
  }

  /** Whether the key follows the policy, and not a rule of its user or cache. */
  readonly followsPolicy = (record: Address): boolean => {
    const { ledger } = this.quotas;
    const count = ledger.findAccounts(record);
    for (let i = 0; i < count; i++) if ((ledger.accounts.found[i] as Quota).whenFull !== null) return false;
    return true;
  };

  /** Quotas count plain bytes, and users with the same patterns count the same keys. */
  private storedBytesOf(isChosen: (quota: Quota) => boolean): number {
    const { memory } = this.node;
    const chosen = this.quotas.named.filter(isChosen);
    const within = new Set(chosen.flatMap(({ caches }) => caches));
    const distinct = new Map(
      chosen.filter((each) => !within.has(each)).map((each) => [`${each.keys} ${each.bytes}`, each]),
    );
    const plainBytes = sum([...distinct.values()], ({ bytes }) => Math.max(0, bytes));
    return plainBytes * Math.min(1, memory.usedBytes() / Math.max(1, memory.plainBytes));
  }

  private evictFrom(party: Quota): boolean {
    const { eviction } = this.quotas;
    if (party.whenFull === 'refuse') return false;
    if (this.skips > 0) {
      this.skips--;
    } else {
      this.leastBytes = party.bytes * EQUAL_SHARE;
      if (this.node.keyspace.eviction.evictByPolicy(this.isOfLargeParty)) return true;
      this.skips = SKIPPED_CHOICES;
    }
    return party.evicts && (eviction.evictOwn(party, true) || eviction.listKeys(party));
  }

  private readonly isOfLargeParty = (record: Address): boolean => {
    const { ledger } = this.quotas;
    let isLarge = false;
    for (let i = ledger.findAccounts(record) - 1; i >= 0; i--) {
      const quota = ledger.accounts.found[i] as Quota;
      if (quota.whenFull === 'refuse') return false;
      isLarge ||= quota.bytes >= this.leastBytes;
    }
    return isLarge;
  };

  private isHog({ bytes }: Quota, limitBytes = this.limitBytes): boolean {
    return bytes > Math.max(limitBytes, this.node.memory.plainBytes) * HOG_SHARE;
  }

  private get hasOverdraftLeft(): boolean {
    return this.node.memory.usedBytes() <= this.limitBytes * (1 + OVERDRAFT_SHARE);
  }

  private largest(): Quota | null {
    const { exhausted, ranked } = this;
    let largest: Quota | null = null;
    for (let i = 0; i < ranked.length; i++) {
      const party = ranked[i];
      if (party.keys <= 0 || party.bytes <= (largest?.bytes ?? 0)) continue;
      if (exhausted.size === 0 || !exhausted.has(party)) largest = party;
    }
    return largest;
  }

  /** Those that have asked for eviction or have caches are always among them, because the policy may not find their keys. */
  private rank(): void {
    const largest: Quota[] = [];
    const willing: Quota[] = [];
    this.uncounted = null;
    for (const quota of this.quotas.all) {
      if (!quota.isComplete && quota.kind !== 'tenant') this.uncounted = quota;
      if (quota.kind === 'cache') continue;
      if (quota.whenFull === 'evict' || quota.caches.length > 0) {
        willing.push(quota);
      } else if (largest.length < RANKED_MAX || quota.bytes > largest.at(-1)!.bytes) {
        largest.splice(largest.findLastIndex(({ bytes }) => bytes >= quota.bytes) + 1, 0, quota);
        largest.length = Math.min(largest.length, RANKED_MAX);
      }
    }
    this.ranked = [...largest, ...willing];
    this.rankedMs = this.node.keyspace.nowMs;
    this.exhausted.clear();
  }
}
