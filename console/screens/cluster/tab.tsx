/**
 * What the tabs of a cluster share.
 */
import type { ClusterDescription, ClusterHealthDetail } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { useTasks } from '../../core/fleet';
import { path } from '../../core/paths';
import { useResource } from '../../core/resources';
import { shortNode } from '../../core/words';
import type { Mark } from '../../parts/chart';

export type Node = ClusterDescription['nodes'][number];

export interface TabProps {
  readonly name: string;
  readonly cluster: ClusterDescription;
  readonly health: ClusterHealthDetail | undefined;
  /** The part of the address after the tab. */
  readonly item: string;
}

export const useFailovers = (cluster: string) => useResource(api('GET /clusters/{cluster}/failovers', { cluster }));

/** Failovers and tasks, oldest first. */
export function useMarks(name: string): Mark[] {
  const failovers = (useFailovers(name).data ?? []).map(({ beganAtMs, group, kind }) => ({
    atMs: beganAtMs,
    text: `${kind === 'planned' ? 'switch' : 'failover'} of group ${group}`,
  }));
  const tasks = (useTasks().data ?? []).filter(({ cluster }) => cluster === name);
  return [...failovers, ...tasks.map(({ createdAtMs, kind }) => ({ atMs: createdAtMs, text: kind }))].sort(
    (a, b) => a.atMs - b.atMs,
  );
}

/** What is wrong with a node; '' for nothing. */
export function troubleOf({ health, retiredAtMs, state }: Node): string {
  if (retiredAtMs !== undefined) return 'retiring';
  return state !== 'running' ? state : health === 'up' ? '' : health;
}

export function NodeLink({ cluster, id }: { cluster: string; id: string }) {
  return <a href={path`#/clusters/${cluster}/topology/${id}`}>{shortNode(id)}</a>;
}
