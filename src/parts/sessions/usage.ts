/**
 * What each user and each cache takes of one proxy or data node. The load report and the metrics have these rows, and
 * operations/load.ts adds up those of all nodes.
 */
import * as v from 'valibot';
import { decodeUtf8, type Parsed } from '../../base';
import type { Sample } from '../prometheus';
import { NAME_CHARS_MAX } from './load-sampler';

/** A gateway can make a user for each login. */
const CONNECTED_USERS_MAX = 200;

const USAGE_COUNTS = ['keys', 'bytes', 'evictedKeys', 'connections', 'refusals', 'delays'] as const;

export type UsageRow = Parsed<typeof USAGE_ROW>;
export const USAGE_ROW = v.object({
  /** `rest` has the keys of no user. */
  kind: v.picklist(['user', 'cache', 'rest']),
  name: v.string(),
  /** The limit is for all groups, and 0 for none. */
  limitBytes: v.number(),
  /** It is '' if the policy decides. */
  whenFull: v.string(),
  ...v.entriesFromList(USAGE_COUNTS, v.number()),
});

export const NO_USAGE: UsageRow = {
  kind: 'user',
  name: '',
  limitBytes: 0,
  whenFull: '',
  keys: 0,
  bytes: 0,
  evictedKeys: 0,
  connections: 0,
  refusals: 0,
  delays: 0,
};

/** Names have one character per byte. */
interface UsageHost {
  readonly clientLimits: { readonly all: Iterable<{ name: string; refusals: number; delays: number }> };
}

/**
 * @param clients those of applications
 * @param ofKeys the rows of a master
 */
export function usageRowsOf(
  { clientLimits }: UsageHost,
  clients: readonly { readonly user: { readonly name: string } }[],
  ofKeys: readonly UsageRow[] = [],
): UsageRow[] {
  const connected = [...Map.groupBy(clients, ({ user }) => user.name)].sort((a, b) => b[1].length - a[1].length);
  const rows = [
    ...ofKeys,
    ...connected.slice(0, CONNECTED_USERS_MAX).map(([name, all]) => ({ ...NO_USAGE, name, connections: all.length })),
    ...Array.from(clientLimits.all, ({ delays, name, refusals }) => ({ ...NO_USAGE, name, delays, refusals })),
  ];
  return mergeUsage(rows.map((row) => ({ ...row, name: decodeUtf8(row.name.slice(0, NAME_CHARS_MAX)) })));
}

export function mergeUsage(rows: readonly UsageRow[]): UsageRow[] {
  const merge = (a: UsageRow, b: UsageRow): UsageRow => ({
    ...a,
    limitBytes: a.limitBytes || b.limitBytes,
    whenFull: a.whenFull || b.whenFull,
    ...Object.fromEntries(USAGE_COUNTS.map((name) => [name, a[name] + b[name]])),
  });
  return Array.from(Map.groupBy(rows, ({ kind, name }) => `${kind} ${name}`).values(), (all) => all.reduce(merge));
}

/** @param hasKeys whether the rows are those of a master */
export function* usageSamples(rows: readonly UsageRow[], hasKeys: boolean): Iterable<Sample> {
  for (const { bytes, connections, delays, evictedKeys, keys, kind, limitBytes, name, refusals } of rows) {
    if (kind === 'rest') continue;
    const labels = { [kind]: name };
    if (kind === 'user') {
      yield ['slotcache_user_connections', connections, labels];
      yield ['slotcache_user_refusals_total', refusals, labels];
      yield ['slotcache_user_delays_total', delays, labels];
    }
    if (!hasKeys) continue;
    yield [`slotcache_${kind}_keys`, keys, labels];
    yield [`slotcache_${kind}_memory_bytes`, bytes, labels];
    yield [`slotcache_${kind}_evicted_keys_total`, evictedKeys, labels];
    if (limitBytes > 0) yield [`slotcache_${kind}_limit_bytes`, limitBytes, labels];
  }
}
