/**
 * NodeCall: the Call of commands that act on the node or on sessions, such as CONFIG, REPLICAOF or EXEC.
 *
 * It is the same object as the Call that data commands see; only its type shows the whole node. So the handlers of
 * data commands depend on the keyspace, and not on replication, persistence and control.
 */
import { MIB } from '../../base';
import type { CommandSpec } from '../../commands';
import { Call } from '../../parts/call';
import { isDirectClient, isOfCluster } from './control/rights';
import type { DataNode } from './data-node';
import type { Session } from './session';

export class NodeCall extends Call {
  declare readonly node: DataNode;
  declare session: Session;

  override checkResultSize(bytes: number, laterBytesMin = 0): void {
    if (bytes + laterBytesMin > MIB) this.node.quotas?.guard.checkResult(bytes + laterBytesMin);
    super.checkResultSize(bytes, laterBytesMin);
  }

  override offers(spec: CommandSpec): boolean {
    return super.offers(spec) || (this.node.clusterClients !== null && spec.name.startsWith('CLUSTER'));
  }

  /** No user of the cluster can close the connections between its daemons. */
  override reaches(client: Session): boolean {
    const { node, session, spec } = this;
    if (spec.name.startsWith('SLOTCACHE')) return client !== session && isDirectClient(node, client);
    return spec.name !== 'CLIENT KILL' || !isOfCluster(node.users, session) || isDirectClient(node, client);
  }
}

export type NodeHandler = (call: NodeCall) => void;
