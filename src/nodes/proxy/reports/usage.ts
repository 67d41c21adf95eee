import { usageRowsOf, type UsageRow } from '../../../parts/sessions';
import type { ProxyNode } from '../proxy-node';

/** The connections of each user. Those of the cluster's own tools and of other proxies are left out. */
export function usageOf({ sessions, users }: ProxyNode): UsageRow[] {
  const clients = [...sessions.values()].filter(
    ({ authenticated, lastSpec, role, user }) =>
      authenticated && role !== 'sentinel' && user !== users.adminUser && lastSpec?.name.startsWith('PROXY ') !== true,
  );
  return usageRowsOf(users, clients);
}
