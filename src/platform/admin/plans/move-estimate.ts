/**
 * Estimates how much data a plan moves between groups, and how long that takes.
 */
import { MIB, sum } from '../../../base';
import { parseSlots, slotsText } from '../../../slots';
import type { Control } from '../clusters/control';
import { endpointOf, type NodeRecord } from '../clusters/records';
import type { SlotTransfer } from './plan';

export interface MoveEstimate {
  readonly keys: number;
  readonly bytes: number;
  /** The time without clients, and with clients whose latency slows the move. */
  readonly leastMs: number;
  readonly mostMs: number;
}

/** The rates of keys are those of `npm run bench -- moves`. The others are rough, and matter for large values or few keys. */
const AT_REST = { keysPerSecond: 120_000, bytesPerSecond: 80 * MIB, slotsPerSecond: 500 };
const WITH_CLIENTS = { keysPerSecond: 15_000, bytesPerSecond: 10 * MIB, slotsPerSecond: 50 };

/** Rejects if a master does not answer. */
export async function estimateMoves(
  control: Control,
  nodes: readonly NodeRecord[],
  transfers: readonly SlotTransfer[],
): Promise<MoveEstimate> {
  const view = await control.view();
  const moving = new Set(transfers.flatMap(({ slots }) => parseSlots(slots)));
  const sources = view.groups.filter(({ id }) => transfers.some(({ from }) => from === id));
  const parts = await Promise.all(
    sources.map(async ({ id, master }) => {
      const node = nodes.find((each) => endpointOf(each) === master?.id);
      if (node === undefined) throw new Error(`group ${id} has no master`);
      const owned = view.slotsOf(id);
      // The reply has the bytes and the load of each slot.
      const pairs = await control.ask<number[]>(node, ['SLOTCACHE', 'SLOTS', slotsText(owned)]);
      const bytes = sum(owned.map((slot, i) => (moving.has(slot) ? pairs[2 * i] : 0)));
      const share = bytes / (sum(owned.map((_, i) => pairs[2 * i])) || 1);
      const counts = (await control.ask<string>(node, ['INFO', 'keyspace'])).match(/(?<=:keys=)\d+/g) ?? [];
      return { bytes, keys: Math.round(share * sum(counts.map(Number))) };
    }),
  );
  const [keys, bytes] = [sum(parts, (part) => part.keys), sum(parts, (part) => part.bytes)];
  const msAt = ({ bytesPerSecond, keysPerSecond, slotsPerSecond }: typeof AT_REST): number =>
    1000 * Math.ceil(moving.size / slotsPerSecond + Math.max(keys / keysPerSecond, bytes / bytesPerSecond));
  return { keys, bytes, leastMs: msAt(AT_REST), mostMs: msAt(WITH_CLIENTS) };
}
