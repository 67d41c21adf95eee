/**
 * Relay: makes a node that is in no group the exporter for a stock master, which cannot send single slots.
 *
 * The node becomes a replica of that master, so it needs memory for all its data. It stays one between the moves of a plan,
 * because each full synchronisation costs the master a fork, and then discards the data.
 */
import type { Member } from '../../../slots';
import type { DataNode } from '../data-node';

const LINGER_MS = 30_000;

export class Relay {
  /** Its data are those of a stock master. */
  isRelaying = false;
  private neededMs = 0;

  constructor(private readonly node: DataNode) {}

  /** Follows this master. Returns why it does not have the master's data yet; else ''. */
  follow({ host, id, port }: Member): string {
    const { replication, states, world } = this.node;
    const { master, replicaRole } = replication;
    this.neededMs = world.clock.monotonicMs();
    this.isRelaying = true;
    if (master?.host !== host || master.port !== port) replication.follow({ host, port });
    if (replicaRole.isConnected && !states.isLoading && !states.isAsyncLoading) return '';
    return `the relay is not yet a replica of ${id}: ${replicaRole.error || 'it is synchronising, or may not; see its log'}`;
  }

  /** Must be called regularly. */
  age(nowMs: number, isInGroup: boolean): void {
    const { keyspace, persistence, replication } = this.node;
    if (isInGroup) this.isRelaying = false;
    if (!this.isRelaying || nowMs - this.neededMs < LINGER_MS) return;
    this.isRelaying = false;
    replication.promote();
    keyspace.flushAll();
    persistence.dataReplaced();
    persistence.dataRemoved();
  }
}
