/**
 * The direct name: how clients of Sentinel skip the proxy, and how they follow when the name changes.
 *
 * While one group has all slots, its members open their *direct ports* (server/direct/direct-port.ts), and announce that in the
 * view. The proxies are the Sentinels. Under the *direct name*, such as `mymaster-direct`, they name the port of the master,
 * or a proxy if there is none (proxy/discovery/direct-name.ts).
 *
 * Such a client understands no redirection. A data node can only *dismiss* it: no further write of it runs, it gets the replies
 * to the earlier ones, and it is closed (server/direct/dismissals.ts). The client then asks a Sentinel again. A proxy *answers*
 * by its newest view at once. It also *publishes* each change (proxy/discovery/events.ts), and at that message some clients drop
 * their unanswered commands and their WATCH. So a client should be closed only when the proxies have the next address, and
 * the message should come only when a living master has stopped serving.
 *
 * Data nodes and proxies never talk about this. Each acts on the view, and waits for the other side by the DIRECT_DELAYS below.
 * Times count from the moment at which a process learns of the change. N is DIRECT_NOTICE_MS.
 *
 * A planned switch
 *   0    The former master becomes a replica, and dismisses its clients. The successor dismisses those that have used it as a
 *        replica. The proxies answer with the successor.
 *   1 N  The dismissed clients are closed (`closeMs`), and so are the ports of the former master. The proxies publish the switch
 *        (`publishSwitchMs`).
 *
 * A failover
 *        Before it, the connections to a dead master break. A master that is only cut off loses its lease, lets all commands
 *        wait, and after three seconds leaves as in an import.
 *   0    The successor dismisses its readers. The proxies answer with it and publish at once, because no master serves.
 *   1 N  The dismissed clients are closed (`closeMs`).
 *
 * An import begins, or the name leaves the data nodes for another reason than a move
 *   0    The members dismiss their clients. The proxies answer with a proxy.
 *   1 N  Those clients are closed, and so are the ports, with any client that has connected meanwhile (`closeMs`).
 *   2 N  The proxies publish the change (`publishLeaveMs`).
 *
 * A move of slots begins
 *   0    The proxies answer with a proxy. A move can wait, so the members go on serving.
 *   1 N  The members dismiss their clients, and close them at once (`serveOnMs`). Most are between two commands then, so a pool of
 *        connections replaces them without an error.
 *   2 N  The ports close (`closeMs` later). The proxies publish the change (`publishLeaveMs`).
 *
 * One group has all slots again
 *        The members open their ports after three quiet seconds. When the view says so, the proxies answer and publish at once.
 *
 * A replica cannot tell whether a reader has asked for a replica, or has got an outdated address of the master. So a proxy names a
 * master only on recent evidence (`namedOnMs`), and a former master serves nobody until such answers are over (`formerMasterMs`).
 *
 * The other delays only spare clients errors. The data are safe without them: a master serves only with its lease, and it dismisses
 * its clients before it confirms the view of an import or exports a slot. A replica may be cut off from the config servers and
 * miss that view. So the master also writes a *note* into its replication stream, ahead of any change of keys. After the note, a
 * replica serves only when the config servers have confirmed its view.
 */
import { isHost, type ClusterView, type Group, type Member } from '../../slots';

/** The time in which a new view usually reaches all processes. */
const DIRECT_NOTICE_MS = 100;

export const DIRECT_DELAYS = {
  /** A data node closes dismissed clients and its ports after this, when the proxies know the next address. */
  closeMs: DIRECT_NOTICE_MS,
  /** A data node still serves for this time after a move has begun. It takes the place of `closeMs` for the clients. */
  serveOnMs: DIRECT_NOTICE_MS,
  /** A proxy publishes a planned switch after this, when the former master has the view too. */
  publishSwitchMs: DIRECT_NOTICE_MS,
  /** A proxy publishes that the name leads to a proxy after this: the view reaches the master, and then `serveOnMs` pass. */
  publishLeaveMs: 2 * DIRECT_NOTICE_MS,
  /** A proxy names a master for this time after its own lease has ended, or after that master has last confirmed its role. */
  namedOnMs: 1000,
  /** A former master serves nobody for this time and one lease. What exceeds `namedOnMs` is left for a client to connect. */
  formerMasterMs: 3000,
} as const;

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

/** Whether clients may come to the data nodes without a proxy, in either way. */
export function hasDirectClients(view: ClusterView): boolean {
  return view.rules.hasClusterClients || hasDirectPorts(view);
}

/** The master name that leads to the data nodes, for a name that leads to a proxy. */
export function directNameOf(name: string): string {
  return `${name}-direct`;
}

/** The master name that prefers the proxies and replicas of a zone, for a usual or a direct name. */
export function zoneNameOf(stem: string, zone: string): string {
  return `${stem}-zone-${zone}`;
}

export function parseZoneName(name: string): { readonly stem: string; readonly zone: string } | null {
  const [, stem, zone] = /^(.+?)-zone-(.+)$/.exec(name) ?? [];
  return stem === undefined ? null : { stem, zone };
}
