/**
 * Quotas: all quotas of a node. A node has this only once somebody has keys of their own.
 *
 * They come from three sources: users (user-quotas.ts), the tenants of gateways (tenant-quotas.ts), and caches of openCache
 * (cache-quotas.ts). From there on, they are treated alike:
 *
 *   storage/accounts     counts their keys
 *   group-usage.ts       adds up the groups
 *   quota.ts             says how much room one has
 *   write-guard.ts       refuses the writes that find none
 *   quota-eviction.ts    makes room within a quota
 *   fair-eviction.ts     makes room in a node that is full
 */
import { ascii, Bytes, HOUR_MS } from '../../../base';
import { Ledger, OwnVictims, RANKS, type KeyPattern } from '../../../storage';
import type { DataNode } from '../data-node';
import { CacheQuotas } from './cache-quotas';
import { FairEviction } from './fair-eviction';
import { GroupUsage } from './group-usage';
import { Quota, type QuotaHost, type QuotaKind } from './quota';
import { QuotaEviction } from './quota-eviction';
import { storeQuotas } from './quota-file';
import { TenantQuotas } from './tenant-quotas';
import { WriteGuard } from './write-guard';

/** The bytes of large collections can drift, so quotas that change and are half full are counted again from time to time. */
const RECOUNT_EVERY_MS = HOUR_MS;
/** The pause after a census is this multiple of its duration, so that a stream of new tenants cannot keep the node busy. */
const CENSUS_PAUSE_FACTOR = 2;

export class Quotas implements QuotaHost {
  readonly ledger: Ledger;
  readonly tight = new Set<Quota>();
  readonly guard: WriteGuard;
  readonly eviction: QuotaEviction;
  readonly fair: FairEviction;
  readonly usage: GroupUsage;
  readonly tenants: TenantQuotas;
  readonly caches: CacheQuotas;
  readonly rest: Quota;
  /** Whether the tenants or caches differ from those in their file. */
  isFileDue = false;
  private readonly byId = new Map<string, Quota>();
  private censusStartMs = 0;
  private nextCensusMs = 0;
  private nextRecountMs: number;
  private lastRecountRound = 0;

  constructor(private readonly node: DataNode) {
    this.ledger = new Ledger(node.keyspace, (bytes) => this.guard.refusalOfGrowth(bytes));
    this.eviction = new QuotaEviction(node);
    this.guard = new WriteGuard(node, this);
    this.fair = new FairEviction(node, this);
    this.usage = new GroupUsage(node, this);
    this.tenants = new TenantQuotas(node, this);
    this.caches = new CacheQuotas(node, this);
    node.keyspace.ledger = this.ledger;
    node.keyspace.eviction.arbiter = this.fair;
    node.dispatch.surroundHandlers(() => this.ledger.settle());
    this.nextRecountMs = this.nowMs + RECOUNT_EVERY_MS;
    this.rest = this.open('rest', '', [{ stem: '', rest: null, rank: RANKS.FALLBACK }]);
  }

  get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  get policyEvicts(): boolean {
    return this.node.keyspace.eviction.evictableKeys !== 'none';
  }

  get all(): Iterable<Quota> {
    return this.byId.values();
  }

  /** The users and the caches. */
  get named(): Quota[] {
    return [...this.node.userQuotas.all, ...this.caches.all];
  }

  get(id: string): Quota | undefined {
    return this.byId.get(id);
  }

  /** The quotas of a key. */
  of(key: Bytes): Quota[] {
    const { accounts } = this.ledger;
    const count = accounts.find(key);
    return accounts.found.slice(0, count) as Quota[];
  }

  /** Begins to count the keys that match these patterns. */
  open(kind: QuotaKind, name: string, patterns: readonly KeyPattern[]): Quota {
    const quota = new Quota(this, kind, name, this.node.moves !== null && kind !== 'tenant');
    this.byId.set(quota.id, quota);
    this.ledger.accounts.set(quota, patterns);
    this.ledger.census.request(quota);
    this.fair.forgetRanks();
    this.node.periodicWork.hurry();
    return quota;
  }

  close(quota: Quota): void {
    this.setLimit(quota, Infinity);
    this.byId.delete(quota.id);
    this.ledger.accounts.delete(quota);
    this.ledger.census.drop(quota);
    this.eviction.queue.delete(quota);
    this.fair.forgetRanks();
  }

  setLimit(quota: Quota, limit: number): void {
    if (limit === quota.limit) return;
    quota.limit = limit;
    this.usage.limitChanged(quota);
    this.share(quota);
  }

  /** Must be called when the limit of a quota, or what other groups have, may have changed. */
  share(quota: Quota): void {
    quota.share();
    if (quota.roomBytes >= 0) return;
    this.eviction.queue.add(quota);
    this.node.periodicWork.hurry();
  }

  /** Tells each quota which caches are among its keys. Must be called when the patterns of users or caches have changed. */
  nestCaches(): void {
    for (const quota of this.all) if (quota.caches.length > 0) quota.caches = [];
    for (const cache of this.caches.all)
      for (const owner of this.of(new Bytes(ascii(`${cache.name}}`))))
        if (owner.kind !== 'cache') owner.caches = [...owner.caches, cache];
    this.fair.forgetRanks();
  }

  /** A slice of the periodic work: it evicts, and goes on with the census, which counts the keys that were there before a quota. */
  run(isTimeUp: () => boolean, mayEvict: boolean): void {
    const { census } = this.ledger;
    this.ledger.settle();
    if (mayEvict) this.eviction.run(isTimeUp);
    if (!census.isRunning) {
      this.censusStartMs = this.nowMs;
      if (this.censusStartMs >= this.nextCensusMs) census.begin();
    }
    if (!census.isRunning) return;
    census.run(isTimeUp);
    const durationMs = this.nowMs - this.censusStartMs;
    this.nextCensusMs = this.nowMs + CENSUS_PAUSE_FACTOR * durationMs;
  }

  /** The housekeeping, which runs about once a second. */
  review(): void {
    const { ledger, node, nowMs } = this;
    if (!ledger.isExact) {
      // The hidden slots may have lost their last keys.
      ledger.hiddenChanged(node.keyspace.hidden);
      if (ledger.isExact) this.nextRecountMs = nowMs;
    }
    this.tenants.review(nowMs);
    this.caches.review(nowMs);
    this.usage.review(nowMs);
    if (nowMs >= this.nextRecountMs) this.requestRecounts(nowMs);
    for (const quota of this.all) {
      if (quota.limit === Infinity) continue;
      this.share(quota);
      // Its keys must be listed by the time that it is full.
      if (quota.evicts && isHalfFull(quota) && !node.isReplica) OwnVictims.prepare(node.keyspace, quota);
    }
    if (this.isFileDue) this.isFileDue = !storeQuotas(node, this.tenants.prefixes, this.caches.declarations);
  }

  stop(): void {
    this.usage.stop();
    if (this.isFileDue) storeQuotas(this.node, this.tenants.prefixes, this.caches.declarations);
  }

  private requestRecounts(nowMs: number): void {
    const { ledger } = this;
    for (const quota of this.all)
      if (isHalfFull(quota) && quota.changedIn > this.lastRecountRound) ledger.census.request(quota);
    this.nextRecountMs = nowMs + RECOUNT_EVERY_MS;
    this.lastRecountRound = ledger.round;
    ledger.round++;
  }
}

function isHalfFull({ bytes, roomBytes }: Quota): boolean {
  return bytes > roomBytes;
}
