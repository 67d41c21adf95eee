/**
 * The users and passwords with which cache-admin logs in.
 */
import type { ClusterRecord, NodeRecord } from '../clusters/records';

export interface Login {
  readonly username: string;
  readonly password: string;
}

/** The admin's own login at a node. */
export function adminLoginOf({ password, secret }: ClusterRecord, { kind }: Pick<NodeRecord, 'kind'>): Login {
  return { username: 'default', password: kind === 'proxy' || kind === 'balancer' ? password : secret };
}

/** The login in the URL for applications. */
export function applicationLoginOf({ password }: ClusterRecord): Login {
  return { username: 'default', password };
}
