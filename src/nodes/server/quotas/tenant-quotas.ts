/**
 * TenantQuotas: the quotas of the tenants of gateways.
 *
 * A gateway names its tenants and their limits with SLOTCACHE TENANTS, and gets their usage in the reply. No limit is stored:
 * this *claim* lasts as long as the connection of its gateway.
 */
import { ascii, MINUTE_MS, type Bytes } from '../../../base';
import { replyBulk } from '../../../commands';
import { IDLE, ONLY_COUNTED, REMOVED } from '../../../parts/tenants';
import type { ReplyWriter } from '../../../resp';
import { hashedPartOf } from '../../../slots';
import { RANKS } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import type { Quota } from './quota';
import type { Quotas } from './quotas';

const TENANTS_MAX = 100_000;
const PREFIX_BYTES_MAX = 1024;
/** A tenant without keys is forgotten when no gateway has named it for this time. */
const FORGET_AFTER_MS = MINUTE_MS;

interface Tenant {
  readonly quota: Quota;
  /** The limit that each gateway has given, or ONLY_COUNTED. */
  readonly claims: Map<Session, number>;
  /** How often an operator has removed it. Gateways close its clients when this grows. */
  removals: number;
  namedMs: number;
}

export class TenantQuotas {
  /** The prefixes have one character per byte. */
  private readonly byPrefix = new Map<string, Tenant>();
  private readonly gateways = new Set<Session>();

  constructor(
    private readonly node: DataNode,
    private readonly quotas: Quotas,
  ) {}

  get prefixes(): Iterable<string> {
    return this.byPrefix.keys();
  }

  /** The prefix of the tenant that has this key. */
  prefixOf(key: Bytes): string | undefined {
    return this.byPrefix.size === 0 ? undefined : this.quotas.of(key).find(({ kind }) => kind === 'tenant')?.name;
  }

  /** Begins to count the keys with this prefix. Returns null if it is empty or too long, or if there are too many tenants. */
  count(prefix: string): Quota | null {
    const { byPrefix, quotas } = this;
    const known = byPrefix.get(prefix);
    if (known !== undefined) return known.quota;
    if (prefix === '' || prefix.length > PREFIX_BYTES_MAX || byPrefix.size >= TENANTS_MAX) return null;
    const bytes = ascii(prefix);
    const quota = quotas.open('tenant', prefix, [{ stem: prefix, rest: null, rank: RANKS.ALWAYS }]);
    if (hashedPartOf(bytes).length < bytes.length) quota.tagged = bytes;
    quota.caches = quotas.caches.all.filter(({ name }) => name.startsWith(prefix));
    byPrefix.set(prefix, { quota, claims: new Map(), removals: 0, namedMs: quotas.nowMs });
    // Its keys have counted for the rest so far. Most new tenants have none, and then no census is needed.
    quota.onCounted = () => quota.hasKeys && quotas.ledger.census.request(quotas.rest);
    quotas.isFileDue = true;
    return quota;
  }

  /**
   * Takes one tenant of SLOTCACHE TENANTS. Returns false if its keys cannot be counted.
   * @param limit in bytes, or ONLY_COUNTED. With IDLE or REMOVED, the gateway withdraws its claim.
   */
  claim(gateway: Session, prefix: string, limit: number): boolean {
    if (limit === IDLE && !this.byPrefix.has(prefix)) return true;
    if (this.count(prefix) === null) return false;
    const tenant = this.byPrefix.get(prefix)!;
    this.gateways.add(gateway);
    if (limit === REMOVED) tenant.removals++;
    // The next report must have this tenant, although its keys have not changed.
    if (limit === REMOVED || (limit >= 0 && !tenant.claims.has(gateway)))
      tenant.quota.changedIn = this.quotas.ledger.round;
    tenant.namedMs = this.quotas.nowMs;
    this.setClaim(tenant, gateway, limit);
    return true;
  }

  /**
   * Writes the reply to SLOTCACHE TENANTS, which begins a new *round*. It has the number of that round, whether a move makes the
   * counts doubtful, and six words for each tenant that has changed in `sinceRound` or later. The fourth of those is always 0.
   */
  report(sinceRound: number, reply: ReplyWriter): void {
    const { ledger } = this.quotas;
    const changed = [...this.byPrefix.values()].filter(({ quota }) => quota.changedIn >= sinceRound);
    ledger.round++;
    // The keys of a closed slot may already count in another group.
    const isDoubtful = !ledger.isExact || this.node.slotGate?.hasClosedSlots === true;
    reply.array(2 + 6 * changed.length);
    reply.integer(ledger.round);
    reply.integer(Number(isDoubtful));
    for (const { quota, removals } of changed) {
      replyBulk(reply, quota.name);
      for (const number of [Math.max(0, quota.keys), Math.max(0, quota.bytes), 0, quota.evictedKeys, removals])
        reply.integer(number);
    }
  }

  review(nowMs: number): void {
    const { byPrefix, quotas } = this;
    for (const gateway of this.gateways) {
      if (this.node.sessions.has(gateway.id)) continue;
      this.gateways.delete(gateway);
      for (const tenant of byPrefix.values()) this.setClaim(tenant, gateway, IDLE);
    }
    for (const [prefix, tenant] of byPrefix) {
      if (tenant.claims.size > 0) tenant.namedMs = nowMs;
      if (!tenant.quota.isComplete || tenant.quota.hasKeys || nowMs - tenant.namedMs < FORGET_AFTER_MS) continue;
      byPrefix.delete(prefix);
      quotas.close(tenant.quota);
      quotas.isFileDue = true;
    }
  }

  /** The highest limit counts, so that a gateway with an old plan evicts nothing. */
  private setClaim({ claims, quota }: Tenant, gateway: Session, limit: number): void {
    if (limit < 0) claims.delete(gateway);
    else claims.set(gateway, limit);
    this.quotas.setLimit(quota, Math.max(ONLY_COUNTED, ...claims.values()) || Infinity);
  }
}
