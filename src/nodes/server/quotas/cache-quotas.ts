/**
 * CacheQuotas: the quotas of the caches of openCache. Their keys may be evicted under any policy, and go before all others.
 *
 * An application *declares* its cache with SLOTCACHE CACHE, by the *head* of its keys, such as `{shop/pages:`. It does so when it
 * connects, and again while it writes. Masters pass the declarations on to each other and to their replicas (group-usage.ts), and
 * each node keeps them in a file. So a cache gives way after a failover, a move or a restart, also if its application is gone.
 *
 * A key is of the cache only if it has one of the forms that cache/entries.ts gives it. So `{users:7}:profile`, which has a
 * usual hash tag, is not of the cache `users`.
 */
import * as v from 'valibot';
import { HOUR_MS, type Parsed } from '../../../base';
import { RANKS } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Quota } from './quota';
import type { Quotas } from './quotas';

const CACHES_MAX = 1000;
const HEAD_BYTES_MAX = 16_384;
/** A gateway may have put the prefix of a tenant before the brace. */
const HEAD = /\{[^{}]+:$/;
const ENDINGS = ['*}', '*}:slotcache-*'];
/** A cache without keys is forgotten after this time. */
const FORGET_AFTER_MS = HOUR_MS;

/** The limit is 0 if nobody has named one. Of two limits, the one that was named later counts. */
export type Declaration = Parsed<typeof DECLARATION>;
export const DECLARATION = v.object({ head: v.string(), limit: v.number(), namedAtMs: v.number() });

interface Cache {
  readonly quota: Quota;
  declaration: Declaration;
  usedMs: number;
}

export class CacheQuotas {
  private readonly byHead = new Map<string, Cache>();

  constructor(
    private readonly node: DataNode,
    private readonly quotas: Quotas,
  ) {}

  get all(): Quota[] {
    return Array.from(this.byHead.values(), ({ quota }) => quota);
  }

  get declarations(): Declaration[] {
    return Array.from(this.byHead.values(), ({ declaration }) => declaration);
  }

  static isHead(head: string): boolean {
    return head.length <= HEAD_BYTES_MAX && HEAD.test(head);
  }

  /**
   * Takes SLOTCACHE CACHE. Returns false if there are too many caches.
   * @param isRenewal the limit counts only if the cache has none
   */
  declare(head: string, limit: number, isRenewal: boolean): boolean {
    const known = this.byHead.get(head);
    const { limit: formerLimit = 0, namedAtMs = 0 } = known?.declaration ?? {};
    const isNews = limit > 0 && limit !== formerLimit && !(isRenewal && formerLimit > 0);
    // A replica may have forgotten a cache that has been empty.
    if (known !== undefined && isEmpty(known.quota)) this.quotas.usage.tellAll();
    // A renewal must not undo what another group has been told meanwhile.
    const atMs = isRenewal ? 1 : Math.max(namedAtMs + 1, Math.floor(this.node.clock.wallMs()));
    return this.take(isNews ? { head, limit, namedAtMs: atMs } : { head, limit: formerLimit, namedAtMs });
  }

  /** Takes a declaration of any source. Returns false if there are too many caches. */
  take(declaration: Declaration): boolean {
    const { byHead, quotas } = this;
    const { head, limit, namedAtMs } = declaration;
    const known = byHead.get(head);
    if (known !== undefined) known.usedMs = quotas.nowMs;
    if (known !== undefined && namedAtMs <= known.declaration.namedAtMs) return true;
    if (known === undefined && !(CacheQuotas.isHead(head) && this.hasRoom())) return false;
    const patterns = ENDINGS.map((rest) => ({ stem: head, rest, rank: RANKS.BESIDE }));
    const quota = known?.quota ?? quotas.open('cache', head, patterns);
    byHead.set(head, { quota, declaration, usedMs: quotas.nowMs });
    quota.whenFull = 'evict';
    quotas.setLimit(quota, limit || Infinity);
    quotas.usage.tellAll();
    quotas.isFileDue = true;
    if (known === undefined) quotas.nestCaches();
    return true;
  }

  review(nowMs: number): void {
    for (const cache of this.byHead.values()) {
      if (!isEmpty(cache.quota)) cache.usedMs = nowMs;
      if (nowMs - cache.usedMs >= FORGET_AFTER_MS) this.forget(cache);
    }
  }

  private hasRoom(): boolean {
    if (this.byHead.size < CACHES_MAX) return true;
    const unused = [...this.byHead.values()].filter(({ quota }) => isEmpty(quota)).sort((a, b) => a.usedMs - b.usedMs);
    if (unused.length > 0) this.forget(unused[0]);
    return unused.length > 0;
  }

  private forget({ quota }: Cache): void {
    this.byHead.delete(quota.name);
    this.quotas.close(quota);
    this.quotas.nestCaches();
    this.quotas.isFileDue = true;
  }
}

function isEmpty({ elsewhereBytes, hasKeys, isComplete }: Quota): boolean {
  return isComplete && !hasKeys && elsewhereBytes === 0;
}
