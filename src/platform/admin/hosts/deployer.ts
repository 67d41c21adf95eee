/**
 * Deployer: makes the nodes on the hosts match the records.
 *
 * A host that is lost must not keep a task from ending, for example the one that replaces its nodes. So what cannot be
 * done there is stored as deferred, and done when its agent is back. An agent's node that is merely missing from the
 * records is never removed: the records may be an old copy.
 */
import { MINUTE_MS, pause } from '../../../base';
import { nodeSpecOf } from '../clusters/node-spec';
import { CLUSTERS, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { Copies } from '../recovery/copies';
import { startRounds } from '../rounds';
import { Table } from '../store';

export interface Deferred {
  readonly cluster: string;
  readonly node: NodeRecord;
  readonly does: 'ensure' | 'remove';
}

/** The key is `<host>/<node>`. */
export const DEFERRED = new Table<Deferred>('deferred');

const CATCH_UP_EVERY_MS = 1000;
const REPORT_POLL_MS = 10;
/** A data node may load or save gigabytes. */
export const NODE_COMMAND_MS_MAX = 15 * MINUTE_MS;

export class Deployer {
  private readonly catchingUp = new Set<string>();

  constructor(
    private readonly platform: Platform,
    readonly copies: Pick<Copies, 'untilSettled'>,
  ) {}

  /** @param isBusy whether a task runs on a cluster */
  start(isBusy: (cluster: string) => boolean): void {
    startRounds(this.platform, CATCH_UP_EVERY_MS, 'do deferred work', () => this.catchUp(isBusy));
  }

  isLost({ host }: NodeRecord): boolean {
    return this.platform.agents.livenessOf(host) === 'lost';
  }

  /** Starts the node, or brings its settings up to date. Rejects if its host is lost. */
  async ensure(cluster: ClusterRecord, node: NodeRecord, signal: AbortSignal): Promise<void> {
    await this.copies.untilSettled(cluster.spec.name, signal);
    const command = { does: 'ensure', spec: nodeSpecOf(cluster, node) } as const;
    await this.platform.agents.send(node.host, command, { limitMs: NODE_COMMAND_MS_MAX, signal });
  }

  /** Like `ensure`, but deferred if the host is lost. */
  async update(cluster: ClusterRecord, node: NodeRecord, signal: AbortSignal): Promise<void> {
    if (this.isLost(node)) this.defer({ cluster: cluster.spec.name, node, does: 'ensure' });
    else await this.ensure(cluster, node, signal);
  }

  /** @param isDeleted whether the whole cluster goes. If not, a data node may have writes that no other has, and is set aside. */
  async remove(cluster: string, node: NodeRecord, isDeleted: boolean, signal: AbortSignal): Promise<void> {
    const { agents, world } = this.platform;
    await this.copies.untilSettled(cluster, signal);
    if (this.isLost(node)) return this.defer({ cluster, node, does: 'remove' });
    await agents.send(
      node.host,
      { does: 'remove', node: node.id, setsAside: node.kind === 'server' && !isDeleted },
      { signal },
    );
    // The outcome can overtake the report, in which the node would look like an orphan.
    while (agents.statusOf(node) !== undefined && agents.livenessOf(node.host) === 'ready')
      await pause(world.timers, REPORT_POLL_MS, signal);
  }

  private defer(deferred: Deferred): void {
    this.platform.store.commit(DEFERRED.put(keyOf(deferred.node), deferred));
  }

  private catchUp(isBusy: (cluster: string) => boolean): void {
    const { agents, stopping, store, world } = this.platform;
    for (const deferred of store.all(DEFERRED)) {
      const { cluster, does, node } = deferred;
      const key = keyOf(node);
      if (agents.livenessOf(node.host) !== 'ready' || this.catchingUp.has(key)) continue;
      if (does === 'ensure' && isBusy(cluster)) continue;
      this.catchingUp.add(key);
      this.carryOut(deferred)
        .then(() => store.get(DEFERRED, key) === deferred && store.commit(DEFERRED.delete(key)))
        .catch((error: Error) => stopping.aborted || world.log('warning', `Cannot ${does} ${key}: ${error.message}`))
        .finally(() => this.catchingUp.delete(key));
    }
  }

  private async carryOut({ cluster: name, does, node }: Deferred): Promise<void> {
    const { stopping, store } = this.platform;
    const cluster = store.get(CLUSTERS, name);
    if (does === 'remove') await this.remove(name, node, cluster === undefined, stopping);
    else if (cluster?.nodes.some((each) => keyOf(each) === keyOf(node))) await this.ensure(cluster, node, stopping);
  }
}

export function keyOf({ host, id }: NodeRecord): string {
  return `${host}/${id}`;
}
