/**
 * What a data node tells of its users and caches: their usage, and how much of its memory eviction can win.
 */
import { decodeUtf8, sum } from '../../../base';
import type { Fields } from '../../../parts/metrics';
import { NO_USAGE, usageRowsOf, type UsageRow } from '../../../parts/sessions';
import { isDirectClient } from '../control/rights';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import type { Quota } from './quota';

/** From this share of a limit on, an operator is warned unless keys can be evicted. */
const NEARLY_FULL_SHARE = 0.9;
const FULL_USERS_MAX = 5;
/** The weight of the newest estimate, each of which has only a few samples. */
const NEWEST_WEIGHT = 1 / 4;

export function usageOf(node: DataNode): UsageRow[] {
  const { controlPlane, isReplica, quotas, sessions, users } = node;
  const isOfApplication = (session: Session): boolean =>
    controlPlane === null ? session.isApplication && !session.isReplica : isDirectClient(node, session);
  const clients = [...sessions.values()].filter((each) => each.authenticated && isOfApplication(each));
  const ofKeys = quotas === null || isReplica ? [] : [...quotas.named, quotas.rest].map(rowOf);
  return usageRowsOf(users, clients, ofKeys);
}

function rowOf({ bytes, evictedKeys, keys, kind, limit, name, refusals, whenFull }: Quota): UsageRow {
  return {
    ...NO_USAGE,
    kind: kind as UsageRow['kind'],
    // The name of a cache is its head without the brace and the colon.
    name: kind === 'cache' ? name.replace(/\{([^{]*):$/, '$1') : name,
    limitBytes: limit === Infinity ? 0 : limit,
    whenFull: whenFull ?? '',
    keys: Math.max(0, keys),
    bytes: Math.max(0, bytes),
    evictedKeys,
    refusals,
  };
}

/** Keeps the fields of INFO by which the config servers judge the memory. They ask several times a second. */
export class EvictableMemory {
  fields: Fields = {};
  private expiringBytes: number | null = null;

  constructor(private readonly node: DataNode) {}

  /** Must be called about once a second. */
  review(): void {
    const { memory, quotas, settings } = this.node;
    const isNearlyFull = memory.usedBytes() >= NEARLY_FULL_SHARE * (settings.values['maxmemory'] || Infinity);
    if (!isNearlyFull) this.expiringBytes = null;
    const fullUsers = (quotas?.named ?? []).filter((quota) => quota.kind === 'user' && isStuck(quota));
    const shares = fullUsers
      .slice(0, FULL_USERS_MAX)
      .map(({ bytes, elsewhereBytes, limit, name }) => [
        decodeUtf8(name).slice(0, 100),
        ((bytes + elsewhereBytes) / limit).toFixed(3),
      ]);
    this.fields = {
      ...(quotas !== null && {
        slotcache_willing_bytes: Math.round(quotas.fair.willingBytes),
        slotcache_cache_bytes: Math.round(quotas.fair.cacheBytes),
      }),
      ...(isNearlyFull && !this.node.isReplica && { slotcache_evictable_bytes: Math.round(this.evictableBytes()) }),
      ...(shares.length > 0 && { slotcache_full_users: String(new URLSearchParams(shares)) }),
    };
  }

  private evictableBytes(): number {
    const { keyspace, memory, quotas } = this.node;
    const { eviction } = keyspace;
    const { sparedBytes = 0, unwillingBytes = 0, willingBytes = 0 } = quotas?.fair ?? {};
    if (eviction.evictableKeys === 'all') return Math.max(0, memory.usedBytes() - unwillingBytes - sparedBytes);
    if (eviction.evictableKeys === 'none') return Math.max(0, willingBytes - sparedBytes);
    const newest = eviction.expiringBytes(quotas?.fair.followsPolicy ?? (() => true));
    this.expiringBytes = newest && (this.expiringBytes ?? newest) * (1 - NEWEST_WEIGHT) + newest * NEWEST_WEIGHT;
    return Math.max(0, willingBytes + this.expiringBytes - sparedBytes);
  }
}

/** Whether a user is nearly at its limit with keys that cannot be evicted. */
function isStuck(quota: Quota): boolean {
  const totalOf = ({ bytes, elsewhereBytes }: Quota): number => bytes + elsewhereBytes;
  const isNearlyFull = totalOf(quota) - sum(quota.caches, totalOf) >= NEARLY_FULL_SHARE * quota.limit;
  return isNearlyFull && (!quota.evicts || quota.lacksVictims);
}
