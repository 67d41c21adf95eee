/**
 * The users and passwords with which cache-admin logs in, and those that it gives to the nodes.
 */
import { ADMIN_USER } from '../../../parts/acl';
import type { NodeKind } from '../../agent';
import { hashOf } from '../access/secrets';
import type { Credentials } from './records';

export const APPLICATION_USER = 'default';

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** The admin's own login at a node. */
export function adminLoginOf(cluster: Credentials, { kind }: { readonly kind: NodeKind }): Login {
  if (kind !== 'proxy' && kind !== 'balancer') return { username: 'default', password: cluster.secret };
  if (!cluster.hasAdminUser) return applicationLoginOf(cluster);
  return { username: ADMIN_USER, password: adminPasswordOf(cluster.secret) };
}

/** The login in the URL for applications. */
export function applicationLoginOf({ password }: Credentials): Login {
  return { username: APPLICATION_USER, password };
}

/** Older releases do not know the directives for an admin user or a second secret, so those are there only if needed. */
export function loginDirectivesOf(cluster: Credentials, kind: Exclude<NodeKind, 'balancer'>): Record<string, string> {
  const { hasAdminUser, secret } = cluster;
  const other = cluster.nextSecret ?? cluster.formerSecret;
  const accepting = (name: string, derive = (text: string) => text): Record<string, string> => ({
    [name]: derive(secret),
    ...(other !== undefined && { [`${name}-alternate`]: other && derive(other) }),
  });
  const outgoing = { 'config-password': secret, 'server-password': secret };
  switch (kind) {
    case 'config':
      return { ...accepting('requirepass'), ...accepting('cluster-secret'), 'server-password': secret };
    case 'server':
      return { ...accepting('requirepass'), 'config-password': secret, masterauth: secret };
    case 'proxy':
      return hasAdminUser
        ? { ...outgoing, ...accepting('requirepass', adminPasswordOf), 'admin-user': 'yes' }
        : { ...outgoing, requirepass: cluster.password };
    case 'mirror':
      return outgoing;
  }
}

/** This password passes through the load balancers, so it must not open the data nodes. */
function adminPasswordOf(secret: string): string {
  return hashOf(`${ADMIN_USER} ${secret}`);
}
