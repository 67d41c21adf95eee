/**
 * The resources that several screens use.
 */
import type {
  AlertView,
  ClusterSummary,
  HealthOverview,
  HostDescription,
  Identity,
  Role,
  TaskDescription,
} from '../../src/admin';
import { SELDOM_MS, useResource } from './resources';

export const useIdentity = () => useResource<Identity>('/me');
export const useClusters = () => useResource<ClusterSummary[]>('/clusters', SELDOM_MS);
export const useHosts = () => useResource<HostDescription[]>('/hosts', SELDOM_MS);
export const useHealth = () => useResource<HealthOverview>('/health', SELDOM_MS);
export const useAlerts = () => useResource<AlertView[]>('/alerts', SELDOM_MS);
export const useTasks = () => useResource<TaskDescription[]>('/tasks?count=200&steps=open', SELDOM_MS);

export function useRole(role: Role): boolean {
  return useIdentity().data?.roles.includes(role) ?? false;
}

export function isOpenTask({ endedAtMs }: TaskDescription): boolean {
  return endedAtMs === 0;
}
