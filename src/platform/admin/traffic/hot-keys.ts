/**
 * The busiest keys of a cluster. A proxy knows only a sample of its last half second, which is too little under a light
 * load. So the answers of the last seconds are averaged, as far as somebody has asked in that time.
 */
import * as v from 'valibot';
import { ascii, sum } from '../../../base';
import type { ClusterView } from '../../../slots';
import { nodesOf } from '../clusters/records';
import type { HotKey, HotKeys } from './answers';
import type { Nodes } from './nodes';
import { shownText } from './shown-text';

const KEYS_MAX = 50;
const AVERAGED_MS = 30_000;
/** One sample stands for dozens of requests, so any key would look hot under a light load. */
const SAMPLES_MIN = 3;
/** A proxy cuts longer keys, so their slots are unknown. */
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

export class HotKeyWatch {
  private rounds: { readonly atMs: number; readonly replies: readonly HotRows[] }[] = [];

  async read(nodes: Nodes, nowMs: number): Promise<HotKeys> {
    const [view, { answers, missing }] = await Promise.all([
      nodes.viewInTime(),
      nodes.gather(nodesOf(nodes.cluster, 'proxy'), ['PROXY', 'HOTKEYS', 'REQUESTS', KEYS_MAX], v.parser(ROWS)),
    ]);
    this.rounds = this.rounds.filter(({ atMs }) => nowMs - atMs < AVERAGED_MS);
    this.rounds.push({ atMs: nowMs, replies: answers.map(({ answer }) => answer) });
    const configs = view === null ? nodesOf(nodes.cluster, 'config').map(({ id }) => id) : [];
    const rounds = this.rounds.map(({ replies }) => replies);
    return { keys: mergeHotKeys(rounds, view), missing: [...missing, ...configs] };
  }
}

/** Adds up the proxies, and averages the rounds. @param rounds oldest first; each has the replies of all proxies */
export function mergeHotKeys(rounds: readonly (readonly HotRows[])[], view: ClusterView | null): HotKey[] {
  const sums = new Map<string, Omit<HotRows[number], 'all-requests'>>();
  let allRequests = 0;
  for (const [i, replies] of rounds.entries()) {
    for (const rows of replies) {
      const listed = sum(rows, ({ requests }) => requests);
      allRequests += Math.max(listed, rows.at(0)?.['all-requests'] ?? 0);
      for (const { bytes, cached, database, key, requests, samples, writes } of rows) {
        const name = `${database} ${key}`;
        const total = sums.get(name) ?? { key, database, requests: 0, bytes: 0, writes: 0, samples: 0, cached: 0 };
        sums.set(name, total);
        total.requests += requests;
        total.bytes += bytes;
        total.samples += samples;
        total.writes += writes;
        if (cached === 1 && i === rounds.length - 1) total.cached = 1;
      }
    }
  }
  const top = [...sums.values()]
    .filter(({ samples }) => samples >= SAMPLES_MIN)
    .sort((a, b) => b.requests - a.requests)
    .slice(0, KEYS_MAX);
  const mean = (total: number): number => Math.round(total / rounds.length);
  return top.map(({ bytes, cached, database, key, requests, writes }) => {
    const isCut = key.length >= KEY_BYTES_MAX;
    const isKnown = view !== null && (!isCut || view.databases.modeOf(database) === 'whole');
    const slot = isKnown ? view.slotOf(database, ascii(key), 0, key.length) : null;
    return {
      key: shownText(key, isCut),
      database,
      slot,
      group: slot === null ? null : (view?.ownerOf(slot)?.id ?? 0),
      requests: mean(requests),
      share: requests / Math.max(1, allRequests),
      bytes: mean(bytes),
      writes: mean(writes),
      isCached: cached === 1,
    };
  });
}
