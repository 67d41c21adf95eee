/**
 * The directives with which the nodes of a cluster log in to each other, while its secret changes too.
 */
import { createHash } from 'node:crypto';
import { ADMIN_USER } from '../../parts/acl';
import type { NodeKind } from './protocol';

export interface ClusterSecrets {
  /** The password in the URL for applications. */
  readonly password: string;
  /** The password of the config servers and data nodes, and the secret of Raft. */
  readonly secret: string;
  /** Whether the proxies have `admin-user`. They get it while the cluster is created. */
  readonly hasAdminUser?: boolean;
  /** The secret that nodes accept too while it is rotated. At most one of the two is set; '' takes it away from them. */
  readonly nextSecret?: string | undefined;
  readonly formerSecret?: string | undefined;
}

export function loginDirectivesOf(
  cluster: ClusterSecrets,
  kind: Exclude<NodeKind, 'balancer'>,
): Record<string, string> {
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
export function adminPasswordOf(secret: string): string {
  return createHash('sha256').update(`${ADMIN_USER} ${secret}`).digest('hex');
}
