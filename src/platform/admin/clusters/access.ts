/**
 * Access: all that is needed to reach a node and to log in, as a JSON value that a child process can get too.
 *
 * Every connection of the admin to a node is made from one, so that none can lack TLS or use an outdated password.
 */
import { checkServerIdentity, createSecureContext, type SecureContext } from 'node:tls';
import type { Timers } from '../../../base';
import type { Client, TlsContext } from '../../../net';
import { logIn, type ConnectOptions } from '../../../operations';
import { trustedOf } from '../certificates/records';
import { adminLoginOf, applicationLoginOf, type Login } from '../credentials/logins';
import { endpointOf, type ClusterRecord, type NodeRecord } from './records';

export interface Access extends Login {
  /** The id of the node, for messages. */
  readonly name: string;
  readonly host: string;
  readonly port: number;
  /** The trusted certificates as PEM; null without TLS. */
  readonly authority: string | null;
  /** Whether the certificate must name the host, as applications demand. It names only proxies and load balancers. */
  readonly checksHost: boolean;
}

const CONTEXTS_MAX = 1000;
/** The contexts by their authorities. They are kept because most requests have a connection of their own. */
const contexts = new Map<string, SecureContext>();

/** The access of the admin itself. */
export function accessOf(cluster: ClusterRecord, node: NodeRecord): Access {
  const { address: host, id: name, port } = node;
  const authority = cluster.certificates === undefined ? null : trustedOf(cluster.certificates);
  return { name, host, port, authority, checksHost: false, ...adminLoginOf(cluster, node) };
}

/** The access of an application to a load balancer or proxy. */
export function applicationAccessOf(cluster: ClusterRecord, node: NodeRecord): Access {
  return { ...accessOf(cluster, node), checksHost: true, ...applicationLoginOf(cluster) };
}

/** The URL for applications, with the password. */
export function urlOf(cluster: ClusterRecord, entrance: Pick<NodeRecord, 'address' | 'port'>): string {
  const { password, username } = applicationLoginOf(cluster);
  return `${cluster.spec.tls ? 'rediss' : 'redis'}://${username}:${encodeURIComponent(password)}@${endpointOf(entrance)}`;
}

/** Opens a connection and logs in. The caller closes it. */
export function connectWith(timers: Timers, access: Access, options?: ConnectOptions): Promise<Client> {
  return logIn(timers, sourceOf(access), options);
}

/** The access in the form that the operations take. */
export function sourceOf(access: Access): Access & { readonly tls: TlsContext | null } {
  return { ...access, tls: tlsOf(access) };
}

function tlsOf({ authority, checksHost }: Access): TlsContext | null {
  if (authority === null) return null;
  if (contexts.size >= CONTEXTS_MAX) contexts.clear();
  const secureContext = contexts.getOrInsertComputed(authority, (ca) => createSecureContext({ ca }));
  return { secureContext, ...(checksHost && { naming: () => ({ checkServerIdentity }) }) };
}
