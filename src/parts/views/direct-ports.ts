/**
 * What data nodes and proxies must agree on, so that clients of Sentinel can skip the proxy. The two sides are
 * server/direct/direct-port.ts and proxy/discovery/direct-name.ts.
 *
 * A data node puts its direct ports into its announcement, which reaches the proxies in the view.
 */
import { isHost, type ClusterView, type Group, type Member } from '../../slots';

/**
 * The time in which a new view usually reaches all nodes. A data node waits so long before it closes its direct clients, so
 * that their Sentinels know the next address. Safety does not depend on it.
 */
export const DIRECT_NOTICE_MS = 100;

/** A port that the node does not have is 0. */
export interface DirectPorts {
  readonly plain: number;
  readonly tls: number;
  /** Whether it listens there now. */
  readonly isOpen: boolean;
}

/** The group whose members can serve clients like one Redis; null if only a proxy can. */
export function directGroupOf({ dualWrite, moves, rules, soleOwner }: ClusterView): Group | null {
  // With `cluster-clients`, the data nodes answer as those of Redis Cluster do.
  return moves.length > 0 || dualWrite !== null || rules.hasClusterClients ? null : soleOwner;
}

export function announcedFieldsOf({ isOpen, plain, tls }: DirectPorts): Record<string, number> {
  return { direct: plain, 'direct-tls': tls, open: Number(isOpen) };
}

/** Returns null for a member without direct ports. */
export function directPortsOf(member: Member): (DirectPorts & { readonly host: string }) | null {
  const fields = new URLSearchParams(member.announcement);
  const [plain, tls] = ['direct', 'direct-tls'].map((name) => Number(fields.get(name)) || 0);
  const host = [...fields.getAll('hostname'), ...fields.getAll('ip')].find(isHost) ?? member.host;
  return plain + tls === 0 ? null : { host, plain, tls, isOpen: fields.has('open') };
}

/** Whether any data node has direct ports, open or not. */
export function hasDirectPorts({ groups }: ClusterView): boolean {
  return groups.some(({ members }) => members.some((member) => directPortsOf(member) !== null));
}

/** The master name that leads to the data nodes, for a name that leads to a proxy. */
export function directNameOf(name: string): string {
  return `${name}-direct`;
}
