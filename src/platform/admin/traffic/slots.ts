/**
 * The owner, the load and the keys of each slot. A proxy only counts, so a rate is the difference of two answers.
 */
import * as v from 'valibot';
import { sum, type Clock } from '../../../base';
import { SLOT_COUNT, type SlotId } from '../../../slots';
import { nodesOf } from '../clusters/records';
import type { SlotMap } from './answers';
import type { Nodes } from './nodes';

/** A rate over a longer time would not be that of now. */
const INTERVAL_MS_MAX = 10_000;

const COUNTS = v.pipe(v.array(v.number()), v.length(SLOT_COUNT));
const SLOT_STATS = v.object({ processes: v.number(), requests: COUNTS });

/** The reply of one proxy to PROXY SLOTSTATS, and when it came. */
export type SlotSample = v.InferOutput<typeof SLOT_STATS> & { readonly atMs: number };

export class SlotWatch {
  /** The last sample of each proxy, by its id. */
  private samples = new Map<string, SlotSample>();

  async read(nodes: Nodes, clock: Clock): Promise<SlotMap> {
    const sampleOf = (reply: unknown): SlotSample => ({ ...v.parse(SLOT_STATS, reply), atMs: clock.monotonicMs() });
    const askingProxies = nodes.gather(nodesOf(nodes.cluster, 'proxy'), ['PROXY', 'SLOTSTATS'], sampleOf);
    const view = await nodes.view();
    const owners = Array.from({ length: SLOT_COUNT }, (_, slot) => view.ownerOf(slot as SlotId)?.id ?? 0);
    const masters = await nodes.gather(nodes.mastersOf(view, owners), ['SLOTCACHE', 'KEYCOUNTS'], v.parser(COUNTS));
    const proxies = await askingProxies;

    const rates = proxies.answers.flatMap(({ answer, node }) => {
      const ofProxy = ratesOf(this.samples.get(node.id), answer);
      return ofProxy === null ? [] : [ofProxy];
    });
    this.samples = new Map(proxies.answers.map(({ answer, node }) => [node.id, answer]));
    const requestsOf = (slot: number): number => Math.round(10 * sum(rates, (each) => each[slot])) / 10;
    // Only the owner counts: while a slot moves, two groups have its keys.
    const counts = new Map(masters.answers.map(({ answer, node }) => [node.group, answer]));
    return {
      owners,
      requests: rates.length === 0 ? null : owners.map((_, slot) => requestsOf(slot)),
      keys: counts.size === 0 ? null : owners.map((group, slot) => counts.get(group)?.[slot] ?? 0),
      rules: view.rules.plainTexts,
      missing: [...proxies.missing, ...masters.missing],
    };
  }
}

/** Per second. Null if the samples cannot be compared: after a restart, a reset, or a change of the workers. */
export function ratesOf(before: SlotSample | undefined, after: SlotSample): number[] | null {
  if (before?.processes !== after.processes) return null;
  const intervalMs = after.atMs - before.atMs;
  if (intervalMs <= 0 || intervalMs > INTERVAL_MS_MAX) return null;
  const rates = after.requests.map((count, slot) => ((count - before.requests[slot]) * 1000) / intervalMs);
  return rates.some((rate) => rate < 0) ? null : rates;
}
