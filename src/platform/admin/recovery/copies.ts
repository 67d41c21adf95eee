/**
 * Copies: keeps the record of each cluster on its hosts, and notices when they are ahead of this admin.
 *
 * Each commit that concerns a cluster gives it a new revision. The keepers, which are the hosts of its config servers, get
 * the contents in the answers to their polls. A revision is settled when all keepers that poll have it, and the admin acts
 * only on settled revisions. The other hosts get just the number of that revision, no later than the commands that follow
 * from it. So the newest copy is like the state after a crash, and a copy that is too old is recognized.
 *
 * If a host has a revision that this state never had, the state is an old one. The admin then drops the cluster with its
 * task and its deferred work, and adopts it again. After a start, nothing is settled before the keepers were heard.
 */
import EventEmitter from 'eventemitter3';
import { Problem } from '../../../operations';
import type { ClusterCopy, CopyStatus, Revision } from '../../agent';
import { pause } from '../../../base';
import { ANNOUNCEMENTS } from '../addresses/records';
import { CLUSTERS, nodesOf, type ClusterRecord } from '../clusters/records';
import { DEFERRED, keyOf, type Deferred } from '../hosts/deployer';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import type { Change } from '../store';
import { PLANS, TASKS } from '../tasks/engine';
import { advance, isOpen, type Task } from '../tasks/machine';
import { historyOf, isKnown, strangersOn } from './orphans';
import { AWAITED, compareRevisions, CONTENTS_FORMAT, EPOCH, REVISIONS, withoutDrain, type Contents } from './records';

const EPOCHS_KEPT = 50;
const CHECK_EVERY_MS = 10;

export class Copies extends EventEmitter<{ abandoned: [task: string] }> {
  private readonly settled = new Map<string, Revision>();
  private lastNumber = 0;

  constructor(private readonly platform: Platform) {
    super();
    platform.store.extendCommits((changes) => this.revise(changes));
    platform.store.onCommit((changes) => {
      for (const [table, name] of changes) if (table === REVISIONS.name) this.wakeKeepers(name);
    });
  }

  /** Resolves when the admin may act on the record of a cluster. Rejects with a Problem if it was dropped. */
  async untilSettled(name: string, signal: AbortSignal): Promise<void> {
    const { store, world } = this.platform;
    while (!this.settle(name)) {
      if (store.get(AWAITED, name) !== undefined) throw new Problem('conflict', `the record of ${name} was outdated`);
      this.wakeKeepers(name);
      await pause(world.timers, CHECK_EVERY_MS, signal);
    }
  }

  /** Drops the clusters in which a host is ahead. Returns the names of those for which it must get no command. */
  check(host: string, statuses: readonly CopyStatus[]): string[] {
    const unknown = statuses.filter((status) => !isKnown(this.platform.store, status)).map(({ cluster }) => cluster);
    // An agent is believed only about the clusters of its own host.
    for (const name of unknown) if (this.hostsOf(name).has(host)) this.drop(name, host);
    return unknown;
  }

  /** The copies that a host lacks. */
  dueAt(host: string): ClusterCopy[] {
    const { store } = this.platform;
    const statuses = this.statusesAt(host);
    if (statuses === null) return [];
    const placed = store.all(CLUSTERS).filter(({ nodes }) => nodes.some((node) => node.host === host));
    const names = new Set(placed.map(({ spec }) => spec.name));
    for (const status of statuses) {
      if (names.has(status.cluster) || !status.hasContents || !isKnown(store, status)) continue;
      // Strangers may be another cluster of the same name, which needs its copy.
      if (!strangersOn(this.platform, host).has(status.cluster)) names.add(status.cluster);
    }
    return [...names].flatMap((cluster): ClusterCopy[] => {
      if (!this.isConfirmed(cluster)) return [];
      this.settle(cluster);
      const isKeeper = this.keepersOf(cluster).includes(host);
      const revision = isKeeper ? historyOf(store, cluster).at(-1) : this.settled.get(cluster);
      if (revision === undefined || !this.lacks(host, cluster, revision)) return [];
      const contents = isKeeper ? JSON.stringify({ format: CONTENTS_FORMAT, ...this.contentsOf(cluster) }) : null;
      return [{ cluster, revision, contents }];
    });
  }

  /** The cluster must be in the records. */
  contentsOf(name: string): Contents {
    const { store } = this.platform;
    const task = this.openTaskOf(name);
    const open = task === undefined ? null : { task, plan: store.get(PLANS, task.id)! };
    return { cluster: store.get(CLUSTERS, name)!, open, deferred: this.deferredOf(name) };
  }

  private revise(changes: readonly Change[]): Change[] {
    const { store } = this.platform;
    if (changes.some(([table]) => table === REVISIONS.name)) return [];
    const names = changes.flatMap(([table, key, value]) => {
      if (table === CLUSTERS.name) return key;
      if (table === TASKS.name) return value !== null && isOpen(value as Task) ? (value as Task).cluster : [];
      return table === DEFERRED.name ? (((value as Deferred | null) ?? store.get(DEFERRED, key))?.cluster ?? []) : [];
    });
    const epoch = store.get(EPOCH, '')!;
    return [...new Set(names)].flatMap((name) => {
      const revision = { epoch, number: ++this.lastNumber };
      if (store.get(CLUSTERS, name) !== undefined) {
        const earlier = historyOf(store, name).filter((each) => each.epoch !== epoch);
        return [REVISIONS.put(name, [...earlier, revision].slice(-EPOCHS_KEPT))];
      }
      const isNew = changes.some(([table, key]) => table === CLUSTERS.name && key === name);
      return isNew ? [REVISIONS.put(name, [revision]), AWAITED.delete(name)] : [];
    });
  }

  private drop(name: string, host: string): void {
    const { store, world } = this.platform;
    const reason = `host ${host} has a newer record of ${name} than this admin`;
    const task = this.openTaskOf(name);
    const { business } = store.get(HOSTS, host)!;
    store.commit(
      REVISIONS.delete(name),
      CLUSTERS.delete(name),
      // Otherwise the hook would be told that the cluster has no addresses.
      ANNOUNCEMENTS.delete(name),
      ...store
        .all(HOSTS)
        .filter((each) => each.business === business && each.drainedBy !== undefined)
        .map(withoutDrain),
      AWAITED.put(name, { name, business }),
      ...this.deferredOf(name).map(({ node }) => DEFERRED.delete(keyOf(node))),
      ...(task ? [TASKS.put(task.id, advance(task, { is: 'abandoned', reason }, world.clock.wallMs()))] : []),
    );
    this.settled.delete(name);
    world.log('warning', `The state is outdated: ${reason}. The cluster is left alone until it is adopted.`);
    if (task !== undefined) this.emit('abandoned', task.id);
  }

  /** Settles the present revision if that is possible, and returns whether it is settled. */
  private settle(name: string): boolean {
    const { store } = this.platform;
    if (store.get(AWAITED, name) !== undefined || !this.isConfirmed(name) || this.laggingKeepers(name).length > 0)
      return false;
    const revision = historyOf(store, name).at(-1);
    if (revision !== undefined) this.settled.set(name, revision);
    return true;
  }

  /** Whether the keepers have had the chance to object since the admin started. */
  private isConfirmed(name: string): boolean {
    if (this.settled.has(name)) return true;
    const { agents, store } = this.platform;
    const keepers = this.keepersOf(name);
    const silent = keepers.filter((host) => agents.reportOf(host) === null);
    if (2 * silent.length < keepers.length) return true;
    const isReachable = store.all(HOSTS).some((host) => agents.reportOf(host.name) !== null);
    return isReachable && silent.every((host) => agents.livenessOf(host) === 'lost');
  }

  private wakeKeepers(name: string): void {
    if (this.isConfirmed(name)) for (const host of this.laggingKeepers(name)) this.platform.agents.wake(host);
  }

  private laggingKeepers(name: string): string[] {
    const { agents, store } = this.platform;
    const revision = historyOf(store, name).at(-1)!;
    return this.keepersOf(name).filter(
      (host) => agents.livenessOf(host) === 'ready' && this.lacks(host, name, revision),
    );
  }

  private lacks(host: string, name: string, revision: Revision): boolean {
    const statuses = this.statusesAt(host);
    const held = statuses?.find(({ cluster }) => cluster === name);
    return statuses !== null && (held === undefined || compareRevisions(held.revision, revision) < 0);
  }

  /** Returns null if the agent takes no copies, because it has not polled yet or has seen a later admin. */
  private statusesAt(host: string): readonly CopyStatus[] | null {
    const { agents, store } = this.platform;
    const poll = agents.pollOf(host);
    return poll === null || poll.epoch > store.get(EPOCH, '')! ? null : poll.copies;
  }

  private keepersOf(name: string): string[] {
    const cluster = this.platform.store.get(CLUSTERS, name);
    return cluster === undefined ? [] : keepersOf(cluster);
  }

  private hostsOf(name: string): Set<string> {
    const nodes = this.platform.store.get(CLUSTERS, name)?.nodes ?? [];
    return new Set([...nodes, ...this.deferredOf(name).map(({ node }) => node)].map(({ host }) => host));
  }

  private deferredOf(name: string): Deferred[] {
    return this.platform.store.all(DEFERRED).filter(({ cluster }) => cluster === name);
  }

  private openTaskOf(name: string): Task | undefined {
    return this.platform.store.all(TASKS).find((task) => task.cluster === name && isOpen(task));
  }
}

/** A cluster that is being deleted loses its config servers before its data nodes. */
function keepersOf(cluster: ClusterRecord): string[] {
  const configs = nodesOf(cluster, 'config');
  return [...new Set((configs.length > 0 ? configs : cluster.nodes).map(({ host }) => host))];
}
