/**
 * The busiest keys of a cluster, from its load. Only the proxies know which keys they cache. Their own samples also stand in
 * while the config servers are down or too old to collect the load.
 */
import * as v from 'valibot';
import { ascii, groupBy, sum } from '../../../base';
import { readLoad } from '../../../operations';
import type { ClusterView } from '../../../slots';
import { nodesOf } from '../clusters/records';
import type { HotKey, HotKeys } from './answers';
import type { Nodes } from './nodes';
import { shownText } from './shown-text';

const KEYS_MAX = 50;
/** With fewer samples, any key would look hot. */
const SAMPLES_MIN = 3;
/** A node cuts longer keys, so their slots are unknown. */
const KEY_BYTES_MAX = 512;

const ROWS = v.pipe(
  v.array(
    v.object({
      key: v.string(),
      database: v.number(),
      requests: v.number(),
      bytes: v.number(),
      writes: v.number(),
      samples: v.number(),
      cached: v.number(),
      'all-requests': v.number(),
    }),
  ),
  v.maxLength(KEYS_MAX),
);

/** The reply of one proxy to PROXY HOTKEYS. */
export type HotRows = v.InferOutput<typeof ROWS>;

type KeyLoad = Pick<HotRows[number], 'key' | 'database' | 'requests' | 'bytes' | 'writes' | 'samples'>;

export async function readHotKeys(nodes: Nodes): Promise<HotKeys> {
  const [view, { answers, missing }] = await Promise.all([
    nodes.viewInTime(),
    nodes.gather(nodesOf(nodes.cluster, 'proxy'), ['PROXY', 'HOTKEYS', 'REQUESTS', KEYS_MAX], v.parser(ROWS)),
  ]);
  const load = view === null ? null : await readLoad(nodes).catch(() => null);
  const ofProxies = answers.flatMap(({ answer }) => answer);
  const rows = load?.keys.map((row) => ({ ...row, key: row.name })) ?? ofProxies;
  const requests = load?.requests ?? sum(answers, ({ answer }) => answer.at(0)?.['all-requests'] ?? 0);
  const cached = ofProxies.filter((row) => row.cached === 1);
  const unheard = load?.missing.map((node) => nodes.withIds(node)) ?? ['the config servers'];
  return { keys: mergeHotKeys(rows, requests, cached, view), missing: [...new Set([...missing, ...unheard])] };
}

export function mergeHotKeys(
  rows: readonly KeyLoad[],
  allRequests: number,
  cached: readonly KeyLoad[],
  view: ClusterView | null,
): HotKey[] {
  const idOf = ({ database, key }: KeyLoad): string => `${database} ${key}`;
  const groups = [...groupBy(rows, idOf).values()].filter((same) => sum(same, (row) => row.samples) >= SAMPLES_MIN);
  const keys = groups.map((same): HotKey => {
    const [{ database, key }] = same;
    const total = (name: 'requests' | 'bytes' | 'writes'): number => Math.round(sum(same, (row) => row[name]));
    const isCut = key.length >= KEY_BYTES_MAX;
    const isKnown = view !== null && (!isCut || view.databases.modeOf(database) === 'whole');
    const slot = isKnown ? view.slotOf(database, ascii(key), 0, key.length) : null;
    return {
      key: shownText(key, isCut),
      database,
      slot,
      group: slot === null ? null : (view?.ownerOf(slot)?.id ?? 0),
      requests: total('requests'),
      share: Math.min(1, total('requests') / Math.max(1, allRequests)),
      bytes: total('bytes'),
      writes: total('writes'),
      isCached: cached.some((row) => idOf(row) === idOf(same[0])),
    };
  });
  return keys.sort((a, b) => b.requests - a.requests).slice(0, KEYS_MAX);
}
