/**
 * Settling: decides whether a test cluster has recovered as far as its present faults allow.
 *
 * It looks at the faults themselves, not only at what the nodes have noticed. Otherwise a cluster would count as settled
 * in the moment after a fault.
 */
import type { ConfigNode } from '../../nodes/config';
import { addressText } from '../../net';
import type { DataNode } from '../../nodes/server';
import { directGroupOf, directPortsOf } from '../../parts/views';
import type { Group, Member } from '../../slots';
import type { ClusterNode } from './cluster-node';
import type { Formation } from './formation';

export class Settling {
  /** The offsets that the replicas must reach. They are fixed at the first look, because clients may go on writing. */
  private readonly offsets = new Map<DataNode, number>();

  constructor(private readonly formation: Formation) {}

  /** Says why the cluster has not settled, or returns '' if it has. */
  obstacle(): string {
    const { formation } = this;
    const { leader, proxies, view } = formation;
    if (leader === undefined) return 'the config servers have no leader';
    const redirecting = view.rules.hasClusterClients ? formation.servers : [];
    const late = [
      ...proxies.filter(({ node }) => !node.mayServe || node.knownVersion !== view.version),
      ...redirecting.filter(
        ({ node }) =>
          node.clusterClients?.view.version !== view.version ||
          (node.clusterClients.group !== null && node.clusterClients.self === null),
      ),
    ].find((each) => formation.hasQuorum(each));
    return (
      view.groups.map((group) => this.obstacleIn(group, leader.node)).find(Boolean) ??
      (late === undefined ? '' : `${late.name} has no lease, or an old view`)
    );
  }

  private obstacleIn({ id, members, state }: Group, { plane }: ConfigNode): string {
    const { formation, offsets } = this;
    const [master] = formation.membersOf(id, 'master');
    const { replication, states } = master.node;
    if (!formation.hasQuorum(master))
      return `the master of group ${id} is ${master.isRunning ? 'cut off' : master.runner.state}, and no replica has taken over`;
    if (state !== 'serving') return `group ${id} is ${state}`;
    if (replication.isReplica || states.leaseRefusal !== null) return `${master.name} has no lease`;
    if (this.awaitsDirectPort(master)) return `${master.name} has not announced its direct port yet`;
    if (!offsets.has(master.node)) offsets.set(master.node, replication.offset);
    for (const replica of formation
      .membersOf(id, 'replica')
      .filter((each) => each.reaches(master) && formation.hasQuorum(each))) {
      const { history, offset, replicaRole } = replica.node.replication;
      if (!replicaRole.isSynchronised || history.id !== replication.history.id || offset < offsets.get(master.node)!)
        return `${replica.name} is behind its master`;
      if (plane.state.members.get(addressText(replica))?.runId !== replica.node.runId)
        return `${replica.name} is not accepted yet`;
      if (members.some((member) => member.id === addressText(replica) && member.health !== undefined))
        return `${replica.name} is not shown to clients yet`;
      if (this.awaitsDirectPort(replica)) return `${replica.name} has not announced its direct port yet`;
    }
    return this.hasConfirmers(id, plane.state)
      ? ''
      : `the replicas that confirm the writes of group ${id} are not recorded yet`;
  }

  /** A failover needs an answer of each recorded confirmer, so the record must have only replicas that work. */
  private hasConfirmers(group: number, { members }: ConfigNode['plane']['state']): boolean {
    const { formation } = this;
    const [master] = formation.membersOf(group, 'master');
    const working = formation
      .membersOf(group, 'replica')
      .filter((each) => each.reaches(master) && each.node.settings.values['replica-priority'] > 0);
    const due = working.filter((each) => formation.hasQuorum(each));
    if (due.length === 0 || master.node.settings.values['write-quorum'] !== 'auto') return true;
    const runIds = members.get(addressText(master))?.confirmers?.runIds ?? [];
    return (
      due.every(({ node }) => runIds.includes(node.runId)) &&
      runIds.every((runId) => working.some(({ node }) => node.runId === runId))
    );
  }

  private awaitsDirectPort(server: ClusterNode<DataNode>): boolean {
    const { view } = this.formation;
    if (server.node.directPort === null) return false;
    const isIt = ({ id }: Member): boolean => id === addressText(server);
    const isDue = directGroupOf(view)?.members.some(isIt) === true;
    const member = view.groups.flatMap(({ members }) => members).find(isIt)!;
    return directPortsOf(member)?.isOpen !== isDue || server.node.directPort.ports.isOpen !== isDue;
  }
}
