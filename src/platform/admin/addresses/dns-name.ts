/**
 * What the DNS name of a cluster demands of a plan.
 */
import { Problem } from '../../../operations';
import { CLUSTERS, dnsHostOf, endpointOf, entrancesOf, type ClusterSpec, type NodeRecord } from '../clusters/records';
import type { Store } from '../store';
import { ANNOUNCEMENTS } from './records';

/** A name without a port resolves to the entrances themselves. DNS gives clients no ports, so all must have the same. */
export function needsOnePort(spec: ClusterSpec): boolean {
  return spec['dns-name'] === dnsHostOf(spec);
}

/** @param nodes the nodes that the cluster will have. @throws Problem refused */
export function requireOnePort(spec: ClusterSpec, nodes: readonly NodeRecord[], port: number | null): void {
  if (!needsOnePort(spec)) return;
  const entrances = entrancesOf({ nodes });
  const wanted = port ?? entrances.at(0)?.port;
  const odd = entrances.find((node) => node.port !== wanted);
  if (odd === undefined) return;
  const hints = [`free port ${wanted} on ${odd.host}, or choose another host with \`clusters move\``];
  const message = `dns-name: it needs port ${wanted} at each entrance, but ${odd.id} would be at ${endpointOf(odd)}`;
  throw new Problem('refused', message, { hints });
}

/** The warning for a cluster that gets its first load balancer or loses its last, because proxies have other ports. */
export function changedPort(before: readonly NodeRecord[], spec: ClusterSpec, after: readonly NodeRecord[]): string[] {
  const [old, next] = [before, after].map((nodes) => entrancesOf({ nodes }).at(0)?.port);
  return needsOnePort(spec) && old && next && old !== next
    ? [`clients of ${dnsHostOf(spec)} must change from port ${old} to ${next}`]
    : [];
}

/** Otherwise the hook would send the clients of one cluster to another. @throws Problem conflict */
export function requireFreeName(store: Store, spec: ClusterSpec): void {
  const host = dnsHostOf(spec);
  if (host === null || store.get(CLUSTERS, spec.name)?.spec['dns-name'] === spec['dns-name']) return;
  const rivals = store.all(CLUSTERS).flatMap(({ spec: other }) => (dnsHostOf(other) === host ? other : []));
  // The clusters of one business may use different ports of one external load balancer.
  const canShare = (other: ClusterSpec): boolean =>
    other.name === spec.name ||
    (other.business === spec.business && other['dns-name'] !== spec['dns-name'] && ![other, spec].some(needsOnePort));
  if (!rivals.every(canShare)) throw new Problem('conflict', `dns-name: another cluster has the name ${host}`);
  const isBeingRemoved = store
    .all(ANNOUNCEMENTS)
    .filter(({ message }) => ![spec, ...rivals].some(({ name }) => name === message.cluster))
    .some(
      ({ isConfirmed, message }) =>
        message.dnsName === host || (!isConfirmed && message.removedDnsNames.includes(host)),
    );
  if (isBeingRemoved)
    throw new Problem('conflict', `dns-name: address-hook has yet to take ${host} from another cluster`);
}
