/**
 * A *topology* is what a master name stands for: the addresses of its master, its replicas and the other Sentinels. The
 * replies to SENTINEL and the events (events.ts) are both made from it, so they agree. It depends on the client, who is told
 * the ports of the kind that it has connected to.
 */
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { ProxyAddress } from '../routing/siblings';
import { portKindOf } from './card';
import type { NameKind } from './sentinel';
import type { SiblingLink } from './sibling-link';

/** A master is `stopped` if it runs no further write of its clients, and closes them itself. */
export type Fate = 'serving' | 'stopped' | 'lost';

export interface Master {
  readonly master: ProxyAddress;
  /** Tells what has become of this master, after the name has changed to another one. */
  readonly fate: () => Fate;
}

export interface Topology extends Master {
  /** Whether this proxy is cut off, and names no master. */
  readonly isMasterDown: boolean;
  /** Only those that serve, because some clients do not read the flags. */
  readonly replicas: readonly ProxyAddress[];
  readonly areReplicasProxies: boolean;
  /** Those that are gone too. */
  readonly sentinels: readonly ProxyAddress[];
}

export function topologyFor(node: ProxyNode, session: Session, { isDirect, zone }: NameKind): Topology {
  const { direct, namesNoMaster, zones } = node.sentinel;
  const dataNode = isDirect ? direct.masterFor(session) : null;
  const dataNodes = isDirect ? preferring(zone, direct.replicasFor(session)) : [];
  return {
    ...(dataNode === null
      ? proxyAsMaster(node, session, zones.masterOf(zone), zone !== '')
      : { master: dataNode, fate: direct.fateOfMaster() }),
    isMasterDown: namesNoMaster,
    // A direct name has the replica ports too while no data node can be listed, because ioredis would wait for one.
    replicas: dataNodes.length > 0 ? dataNodes : replicaPorts(node, session, zone),
    areReplicasProxies: dataNodes.length === 0,
    sentinels: otherSentinels(node, session),
  };
}

/** @param link null for this proxy */
export function proxyAsMaster(
  { sentinel, siblings }: ProxyNode,
  session: Session,
  link: SiblingLink | null,
  isForZone = false,
): Master {
  const fate = (): Fate => {
    if (link === null) return sentinel.health === 0 ? 'lost' : 'serving';
    if (link.isLost || link.health === 0) return 'lost';
    return siblings.others.includes(link) ? 'serving' : 'stopped';
  };
  return { master: sentinel.masterFor(session, link, isForZone), fate };
}

export function otherSentinels({ siblings }: ProxyNode, session: Session): ProxyAddress[] {
  const balancers = siblings.balancersFor(session);
  if (balancers.length > 0) return session.mode === 'sentinel' ? [] : balancers.slice(1);
  const kind = portKindOf(session.mode, session.connection.isTls);
  return siblings.others.flatMap((link) => siblings.addressFor(session, link, kind) ?? []);
}

/** How many replicas every key has. Like a Sentinel, it counts those that are down too. */
export function replicaCount({ backends }: ProxyNode): number {
  const counts = backends.owners(2).map(({ group }) => group.members.length - 1);
  return counts.length === 0 ? 0 : Math.min(...counts);
}

/** The replica ports of the proxies, at most one for each real replica. That of the master's proxy comes last. */
function replicaPorts(node: ProxyNode, session: Session, zone: string): ProxyAddress[] {
  const master = node.sentinel.masterFor(session);
  const kind = portKindOf('replica', session.connection.isTls);
  const all = node.siblings
    .nodesFor(session)
    .flatMap((proxy) => (proxy.isGone || !proxy.ports[kind] ? [] : { ...proxy, port: proxy.ports[kind] }));
  return preferring(zone, all)
    .sort((a, b) => Number(a.id === master.id) - Number(b.id === master.id))
    .slice(0, replicaCount(node));
}

/** Returns those in the zone, or all if it has none. */
function preferring(zone: string, all: ProxyAddress[]): ProxyAddress[] {
  const near = all.filter((each) => zone !== '' && each.zone === zone);
  return near.length > 0 ? near : all;
}
