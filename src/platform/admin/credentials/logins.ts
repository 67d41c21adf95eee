/**
 * The users and passwords with which cache-admin and the applications log in.
 */
import { ADMIN_USER } from '../../../parts/acl';
import { adminPasswordOf, type NodeKind } from '../../agent';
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
