/**
 * The memory that data take after a move. Values travel plain, and each node decides whether it compresses them.
 *
 * A node with room has not compressed its values, but it will when a move fills it. It reports an estimate of the result
 * unless it is nearly empty. All groups have similar values, so the figures of the others stand in for a missing one.
 */
import { sum } from '../../../base';
import type { NodeInfo } from '../failover/info-reader';
import type { MoveContext } from './context';

export interface Arrival {
  readonly from: NodeInfo | null | undefined;
  /** What the keys take there. */
  readonly bytes: number;
}

/** What the target holds, together with the keys that arrive, once it has compressed all that it may. */
export function storedBytesOf({ host, monitor }: MoveContext, target: NodeInfo, arrivals: readonly Arrival[]): number {
  const known = host.state.view.groups.flatMap(({ master }) => densityOf(master && monitor.info(master.id)) ?? []);
  const usualDensity = known.length === 0 ? 1 : Math.max(...known);
  const all = [{ from: target, bytes: target.memory.usedBytes }, ...arrivals];
  const plainBytesOf = ({ bytes, from }: Arrival): number => bytes / presentDensityOf(from);
  const compressedBytes = sum(all, (each) => plainBytesOf(each) * (densityOf(each.from) ?? usualDensity));
  return heldBytesOf(target, sum(all, plainBytesOf), compressedBytes);
}

/** The share of its data that a node must keep. Its caches give way. */
export function keptShareOf({ memory: { cacheBytes = 0, usedBytes } }: NodeInfo): number {
  return cacheBytes === 0 ? 1 : Math.max(0, 1 - cacheBytes / usedBytes);
}

/** What a node holds once it has compressed all that it may. */
export function compressedBytesOf(info: NodeInfo): number {
  const plainBytes = info.memory.usedBytes + (info.compression?.savedBytes ?? 0);
  return heldBytesOf(info, plainBytes, plainBytes * (densityOf(info) ?? 1));
}

/** A node stops compressing when it has saved as much as it may. */
function heldBytesOf({ compression }: NodeInfo, plainBytes: number, compressedBytes: number): number {
  const { savedBytes = 0, savedBytesMax = 0 } = compression ?? {};
  return Math.round(Math.max(compressedBytes, plainBytes - Math.max(savedBytes, savedBytesMax)));
}

function presentDensityOf(info: Arrival['from']): number {
  const usedBytes = info?.memory.usedBytes ?? 0;
  return usedBytes / (usedBytes + (info?.compression?.savedBytes ?? 0)) || 1;
}

/** The memory that a plain byte of this node takes if it is compressed; null if that is unknown. */
function densityOf(info: Arrival['from']): number | null {
  const { density = null, savedBytes = 0 } = info?.compression ?? {};
  return density === null && savedBytes === 0 ? null : Math.min(density ?? 1, presentDensityOf(info));
}
