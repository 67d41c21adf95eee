/**
 * Survivability: what a cluster lacks after the loss of any one zone or host.
 */
import { groupBy } from '../../../base';
import { familyOf, type Family, type PlacedNode, type PlacementHost } from './layout';

/** One sentence for each zone and host that the cluster cannot lose. A zone is left out if one host of it says the same. */
export function risksOf(hosts: readonly PlacementHost[], nodes: readonly PlacedNode[]): string[] {
  const families = groupBy(nodes, familyOf);
  const used = hosts.filter(({ name }) => nodes.some(({ host }) => host === name));
  const risks: string[] = [];
  for (const zone of [...new Set(used.map((host) => host.zone))].sort()) {
    const names = used.filter((host) => host.zone === zone).map(({ name }) => name);
    const ofZone = damage(families, names);
    const ofHosts = names.sort().map((name) => damage(families, [name]));
    if (ofZone !== '' && !ofHosts.includes(ofZone)) risks.push(`the loss of zone ${zone} leaves ${ofZone}`);
    for (const [i, each] of ofHosts.entries())
      if (each !== '') risks.push(`the loss of host ${names[i]} leaves ${each}`);
  }
  return risks;
}

/** Completes "leaves …"; '' if the cluster survives. */
function damage(families: Map<Family, PlacedNode[]>, lostHosts: readonly string[]): string {
  const broken = [...families].flatMap(([family, members]) => {
    const left = members.filter(({ host }) => !lostHosts.includes(host)).length;
    return left > (family === 'config' ? members.length / 2 : 0) ? [] : [family];
  });
  const groups = broken.filter((family) => typeof family === 'number').sort((a, b) => a - b);
  return [
    groups.length > 0 && `${groups.length === 1 ? 'group' : 'groups'} ${groups.join(', ')} without a member`,
    broken.includes('config') && 'the config servers without a majority',
    broken.includes('proxy') && 'no proxy',
    broken.includes('balancer') && 'no load balancer',
  ]
    .filter((each) => each !== false)
    .join(' and ');
}
