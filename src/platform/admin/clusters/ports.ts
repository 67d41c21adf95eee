/**
 * The ports of nodes. Each kind has a range above the setting `first-port`. A node's other ports are at fixed distances,
 * so that one number reserves them all.
 */
import type { NodeKind } from '../../agent';
import type { NodeRecord } from './records';

const RANGES: Readonly<Record<NodeKind, readonly [offset: number, count: number]>> = {
  balancer: [0, 500],
  config: [1000, 500],
  server: [2000, 1000],
  proxy: [3000, 500],
  // A mirror uses only its metrics port, and firewalls are open for those of the proxies.
  mirror: [3000, 500],
};
const PEER_DISTANCE = 500;
const METRICS_DISTANCE = 10_000;

type Listener = Pick<NodeRecord, 'kind' | 'port'>;

export function metricsPortOf({ port }: Listener): number {
  return port + METRICS_DISTANCE;
}

export function peerPortOf({ port }: Listener): number {
  return port + PEER_DISTANCE;
}

export function allPortsOf(node: Listener): number[] {
  return [node.port, metricsPortOf(node), ...(node.kind === 'config' ? [peerPortOf(node)] : [])];
}

/** Returns the unused ports for a kind of node, in ascending order. */
export function freePortsOf(
  first: number,
  kind: NodeKind,
  used: ReadonlySet<number>,
  firstEphemeral: number,
): number[] {
  const [start, end] = rangeOf(first, kind, firstEphemeral);
  return Array.from({ length: end - start }, (_, i) => start + i).filter((port) => !used.has(port));
}

/** The length of `freePortsOf`, without making the list. */
export function countFreePorts(
  first: number,
  kind: NodeKind,
  used: ReadonlySet<number>,
  firstEphemeral: number,
): number {
  const [start, end] = rangeOf(first, kind, firstEphemeral);
  let count = end - start;
  for (const port of used) if (port >= start && port < end) count--;
  return count;
}

/** Ports that the system gives to outgoing connections could be taken at any time, so the range ends before them. */
function rangeOf(first: number, kind: NodeKind, firstEphemeral: number): [start: number, end: number] {
  const [offset, count] = RANGES[kind];
  const start = first + offset;
  return [start, Math.max(start, Math.min(start + count, firstEphemeral - METRICS_DISTANCE))];
}
