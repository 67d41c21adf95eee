/**
 * Announcer: tells `address-hook` which entrances of each cluster serve.
 *
 * Each round compares the clusters with the last messages, so no crash can lose a change. A message is stored before it
 * is sent, and repeated until the hook confirms it or a newer one replaces it. A cluster has one call at a time.
 */
import { isDeepStrictEqual } from 'node:util';
import { backOffMs, MINUTE_MS } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import { hashOf } from '../access/secrets';
import { pageOf } from '../clusters/readiness';
import { CLUSTERS, dnsHostOf, endpointOf, entrancesOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import { PLANS, TASKS } from '../tasks/engine';
import { callHook } from './hook';
import { ANNOUNCEMENTS, type AddressMessage, type Announcement } from './records';

const FIRST_RETRY_MS = 1000;
const CALLS_MAX = 8;

type Contents = Pick<AddressMessage, 'cluster' | 'business' | 'dnsName' | 'addresses'>;

export class Announcer {
  private readonly calling = new Set<string>();
  private readonly failures = new Map<string, { count: number; reason: string; retryAtMs: number }>();
  private readonly hookHash: string;
  readonly hasHook: boolean;

  /** @param isSettled whether the hosts agree that the record of a cluster is not from an old copy of the state */
  constructor(
    private readonly platform: Platform,
    private readonly taskOf: (cluster: string) => string | null,
    readonly isSettled: (cluster: string) => Promise<boolean>,
  ) {
    this.hasHook = platform.settings['address-hook'] !== '';
    this.hookHash = hashOf(platform.settings['address-hook']);
  }

  /** Does not wait for the hook. */
  async round(): Promise<void> {
    const { store } = this.platform;
    const messages = (): AddressMessage[] => store.all(ANNOUNCEMENTS).map(({ message }) => message);
    if (!this.hasHook) return store.commit(...messages().map(({ cluster }) => ANNOUNCEMENTS.delete(cluster)));
    const names = [
      ...new Set([...store.all(CLUSTERS).map(({ spec }) => spec.name), ...messages().map(({ cluster }) => cluster)]),
    ];
    const areCurrent = await Promise.all(names.map((name) => this.compare(name)));
    if (this.platform.stopping.aborted) return;
    // The longest wait goes first, so that failing calls cannot keep the others out.
    const dueAtMs = ({ message }: Announcement): number => this.failures.get(message.cluster)?.retryAtMs ?? 0;
    const due = names
      .flatMap((name, i) => (areCurrent[i] && store.get(ANNOUNCEMENTS, name)) || [])
      .filter(({ isConfirmed, message }) => !isConfirmed && !this.calling.has(message.cluster))
      .filter((each) => dueAtMs(each) <= this.platform.world.clock.monotonicMs())
      .sort((a, b) => dueAtMs(a) - dueAtMs(b));
    // Only the store can fail here, and that ends the process.
    for (const each of due.slice(0, CALLS_MAX - this.calling.size)) this.send(each).catch(() => undefined);
  }

  /** Whether the hook has confirmed that it sends no clients to the node. */
  hasWithdrawn(cluster: string, { id }: NodeRecord): boolean {
    const last = this.platform.store.get(ANNOUNCEMENTS, cluster);
    return last?.isConfirmed === true && !last.message.addresses.some(({ node }) => node === id);
  }

  /** Sends the last message again in the next round. */
  repeat(cluster: string): void {
    const { store, world } = this.platform;
    const last = store.get(ANNOUNCEMENTS, cluster);
    this.failures.delete(cluster);
    if (last?.isConfirmed !== true) return;
    // What was removed then may belong to another cluster by now.
    const message = { ...last.message, serial: last.message.serial + 1, removed: [], removedDnsNames: [] };
    store.commit(ANNOUNCEMENTS.put(cluster, { ...last, message, isConfirmed: false, sinceMs: world.clock.wallMs() }));
  }

  /** Returns null if there is no hook. */
  describe(cluster: string) {
    if (!this.hasHook) return null;
    const last = this.platform.store.get(ANNOUNCEMENTS, cluster);
    const failure = this.failures.get(cluster);
    return {
      isConfirmed: last?.isConfirmed ?? false,
      sinceMs: last?.sinceMs ?? null,
      addresses: last?.message.addresses.map(endpointOf) ?? [],
      failures: failure?.count ?? 0,
      error: failure?.reason ?? null,
    };
  }

  *samples(): Iterable<Sample> {
    const { store, world } = this.platform;
    for (const { isConfirmed, message, sinceMs } of store.all(ANNOUNCEMENTS)) {
      const seconds = isConfirmed ? 0 : (world.clock.wallMs() - sinceMs) / 1000;
      yield ['slotcache_admin_address_hook_pending_seconds', seconds, { cluster: message.cluster }];
    }
  }

  /** Brings the message about a cluster up to date, and resolves with whether that was possible. */
  private async compare(name: string): Promise<boolean> {
    const { stopping, store } = this.platform;
    if (!(await this.isSettled(name))) return false;
    const cluster = store.get(CLUSTERS, name);
    if (cluster === undefined) return this.noteDeletion(name);
    const lasting = this.lastingPartOf(cluster);
    if (lasting === null) return false;
    const { business } = lasting.spec;
    const all = entrancesOf(lasting);
    const areDown = await Promise.all(all.map((node) => this.isDown(node)));
    if (stopping.aborted || store.get(CLUSTERS, name) !== cluster || all.length === 0) return false;
    // If none answers, the admin may be the one that is cut off. An empty name would help nobody.
    const serving = areDown.includes(false) ? all.filter((_, i) => !areDown[i]) : all;
    const addresses = serving.map(({ address, id, port, zone }) => ({ node: id, address, port, zone }));
    this.update({ cluster: name, business, dnsName: dnsHostOf(lasting.spec), addresses });
    return true;
  }

  /** A cluster also lacks its record while it waits for adoption. So only its task proves that it was deleted. */
  private noteDeletion(cluster: string): boolean {
    const { store } = this.platform;
    const last = store.get(ANNOUNCEMENTS, cluster)?.message;
    const task = store.all(TASKS).findLast((each) => each.cluster === cluster);
    const isDeleted = task?.state === 'succeeded' && store.get(PLANS, task.id)!.kind === 'delete';
    if (last === undefined || (last.addresses.length > 0 && !isDeleted)) return false;
    this.update({ cluster, business: last.business, dnsName: null, addresses: [] });
    return true;
  }

  /** Leaves out what an open task has not made ready, or would take from the clients again in a rollback. */
  private lastingPartOf(cluster: ClusterRecord): Pick<ClusterRecord, 'spec' | 'nodes'> | null {
    const { store } = this.platform;
    const nodes = cluster.nodes.filter(({ id, kind }) => kind === 'balancer' || cluster.bound.includes(id));
    const taskId = this.taskOf(cluster.spec.name);
    if (taskId === null) return { spec: cluster.spec, nodes };
    const { before, steps } = store.get(PLANS, taskId)!;
    const { steps: progress } = store.get(TASKS, taskId)!;
    const lastFinal = progress.findLastIndex(
      ({ reversibility, state }) => reversibility === 'final' && state !== 'pending',
    );
    const revocable = steps.slice(lastFinal + 1).flatMap((step) => (step.does === 'start' ? step.nodes : []));
    return (
      before && { spec: before, nodes: nodes.filter(({ id, kind }) => kind === 'proxy' || !revocable.includes(id)) }
    );
  }

  /** A restart is over before DNS would follow, and a node may well serve while its agent is silent. */
  private async isDown(node: NodeRecord): Promise<boolean> {
    const { agents, world } = this.platform;
    const isRunning = ['starting', 'running', 'restarting'].includes(agents.stateOf(node));
    if (isRunning && agents.livenessOf(node.host) === 'ready') return false;
    return (await pageOf(world, node, '/ready')) === null;
  }

  private update(contents: Contents): void {
    const { hookHash, platform } = this;
    const last = platform.store.get(ANNOUNCEMENTS, contents.cluster);
    if (last?.hookHash === hookHash && isDeepStrictEqual(last.message, { ...last.message, ...contents })) return;
    const nowMs = Math.floor(platform.world.clock.wallMs());
    const unconfirmed = last?.isConfirmed === false ? last : undefined;
    const known = [...(last?.message.addresses ?? []), ...(unconfirmed?.message.removed ?? [])];
    const knownNames = [last?.message.dnsName ?? [], unconfirmed?.message.removedDnsNames ?? []].flat();
    const message = {
      ...contents,
      // With the time in it, the serial also grows when the admin has lost its state.
      serial: Math.max(nowMs, (last?.message.serial ?? 0) + 1),
      removed: known.filter((each) => !contents.addresses.map(endpointOf).includes(endpointOf(each))),
      removedDnsNames: knownNames.filter((name) => name !== contents.dnsName),
    };
    const sinceMs = unconfirmed?.sinceMs ?? nowMs;
    platform.store.commit(ANNOUNCEMENTS.put(contents.cluster, { message, hookHash, isConfirmed: false, sinceMs }));
  }

  private async send(announcement: Announcement): Promise<void> {
    const { stopping, store, world } = this.platform;
    const { addresses, cluster } = announcement.message;
    this.calling.add(cluster);
    const reason = await callHook(this.platform, announcement.message);
    this.calling.delete(cluster);
    if (stopping.aborted) return;
    if (reason !== null) {
      const count = this.failures.get(cluster)?.count ?? 0;
      const retryAtMs = world.clock.monotonicMs() + backOffMs(FIRST_RETRY_MS, MINUTE_MS, count);
      this.failures.set(cluster, { count: count + 1, reason, retryAtMs });
      if (count === 0) world.log('warning', `address-hook has failed for ${cluster}, and is tried again: ${reason}`);
      return;
    }
    this.failures.delete(cluster);
    world.log(
      'notice',
      `address-hook has the addresses of ${cluster}: ${addresses.map(endpointOf).join(' ') || 'none'}`,
    );
    if (store.get(ANNOUNCEMENTS, cluster) !== announcement) return;
    const confirmed = { ...announcement, isConfirmed: true, sinceMs: world.clock.wallMs() };
    store.commit(addresses.length === 0 ? ANNOUNCEMENTS.delete(cluster) : ANNOUNCEMENTS.put(cluster, confirmed));
  }
}
