/**
 * The resources that several screens use.
 */
import type { Right, TaskDescription } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { IS_SINGLE, ofAdmin } from './mode';
import { SELDOM_MS, useResource } from './resources';

export const useIdentity = () => useResource(api('GET /me'));
export const useClusters = () => useResource(ofAdmin(api('GET /clusters')), SELDOM_MS);
export const useHosts = () => useResource(ofAdmin(api('GET /hosts')), SELDOM_MS);
export const useHealth = () => useResource(ofAdmin(api('GET /health')), SELDOM_MS);
export const useAlerts = () => useResource(ofAdmin(api('GET /alerts')), SELDOM_MS);
export const useTasks = () => useResource(ofAdmin(api('GET /tasks', { count: 200, steps: 'open' })), SELDOM_MS);

export function useRole(right: Right): boolean {
  const { keys = 'none', roles = [] } = useIdentity().data ?? {};
  if (right === 'read-keys') return keys !== 'none';
  return right === 'write-keys' ? keys === 'write' : roles.includes(right);
}

export function rightText(right: Right): string {
  if (IS_SINGLE) return 'a console without --read-only';
  return right.endsWith('-keys') ? `the right to ${right.replace('-', ' ')}` : `the role ${right}`;
}

export function isOpenTask({ endedAtMs }: TaskDescription): boolean {
  return endedAtMs === 0;
}
