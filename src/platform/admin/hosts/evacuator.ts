/**
 * Evacuator: moves the nodes off hosts that are drained in the background, and off lost hosts if their cluster has
 * `auto-replace`. It only starts ordinary tasks, and each round looks at what is still there.
 *
 * A silent agent does not prove that a host is lost. So the time of a loss runs only while this admin runs and hears most
 * hosts, and a node is replaced only if neither the admin nor the config servers reach it. A data node of a lost host is
 * never moved unless its group has a master elsewhere, because the move deletes its files when the host returns.
 */
import { MINUTE_MS } from '../../../base';
import { Problem } from '../../../operations';
import type { Audit } from '../access/audit';
import { Control } from '../clusters/control';
import { pageOf } from '../clusters/readiness';
import { activeNodesOf, CLUSTERS, endpointOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Plan } from '../plans/plan';
import type { Planner } from '../plans/planner';
import type { Platform } from '../platform';
import { PLANS, TASKS, type TaskEngine } from '../tasks/engine';
import { isCutOff } from './inventory';
import { HOSTS } from './records';

const AUTOMATIC = 'cache-admin';
const AFTER_REFUSAL_MS = 10_000;
/** The search for a plan that does not fit can take seconds. It gets at most this share of the admin's time. */
const PLANNING_SHARE = 0.05;
const AFTER_ROLLBACK_MS = 10 * MINUTE_MS;
/** Each move copies data, so the loss of a full host must not start them all at once. */
const MOVES_MAX = 3;

export interface EvacuatorParts {
  readonly audit: Pick<Audit, 'record'>;
  readonly planner: Planner;
  readonly engine: Pick<TaskEngine, 'accept' | 'taskOf'>;
  readonly drillOf: (cluster: string) => string | null;
}

export class Evacuator {
  private lostSinceMs = new Map<string, number>();
  /** The last attempt for each cluster, with the reasons by the id of the node that was not moved. */
  private readonly refusals = new Map<string, { retryAtMs: number; reasons: Map<string, string> }>();

  constructor(
    private readonly platform: Platform,
    private readonly parts: EvacuatorParts,
    private readonly isSettled: (cluster: string) => Promise<boolean>,
  ) {}

  async round(): Promise<void> {
    const { store, world } = this.platform;
    this.watchHosts();
    for (const name of store.all(CLUSTERS).map(({ spec }) => spec.name)) {
      const cluster = store.get(CLUSTERS, name);
      const due =
        cluster === undefined ? [] : activeNodesOf(cluster).filter((node) => this.leftMsOf(cluster, node) <= 0);
      if (due.length === 0 || this.obstacleOf(name) !== null) this.refusals.delete(name);
      else if ((this.refusals.get(name)?.retryAtMs ?? 0) <= world.clock.monotonicMs())
        await this.attempt(cluster!, due);
    }
  }

  /** Says why a node that is to be moved is still there; null for any other node. */
  noteOn(name: string, node: NodeRecord): string | null {
    const cluster = this.platform.store.get(CLUSTERS, name)!;
    const leftMs = this.leftMsOf(cluster, node);
    if (leftMs <= 0)
      return this.obstacleOf(name) ?? this.refusals.get(name)?.reasons.get(node.id) ?? 'it is moved next';
    if (leftMs < Infinity) return `it is replaced in ${Math.ceil(leftMs / 1000)} s`;
    if (!this.isLost(node.host)) return null;
    if (!cluster.spec['auto-replace']) return 'its cluster has no auto-replace';
    return isCutOff(this.platform) ? 'it is not replaced while half of the hosts or more are silent' : null;
  }

  private watchHosts(): void {
    const { store, world } = this.platform;
    const hosts = store.all(HOSTS);
    // An adoption also records hosts whose agents have not joined this admin yet.
    const lost = hosts.filter(({ keyHash, name }) => keyHash !== '' && this.isLost(name));
    const counted = lost.length === 0 || isCutOff(this.platform) ? [] : lost;
    this.lostSinceMs = new Map(
      counted.map(({ name }) => [name, this.lostSinceMs.get(name) ?? world.clock.monotonicMs()]),
    );
    for (const { drainedBy, ...host } of hosts) {
      const isUsedBy = (cluster: ClusterRecord): boolean =>
        activeNodesOf(cluster).some((node) => node.host === host.name);
      if (drainedBy !== undefined && !store.all(CLUSTERS).some(isUsedBy)) store.commit(HOSTS.put(host.name, host));
    }
  }

  private isLost(host: string): boolean {
    return this.platform.agents.livenessOf(host) === 'lost';
  }

  private drainerOf({ host }: NodeRecord): string | undefined {
    return this.platform.store.get(HOSTS, host)?.drainedBy;
  }

  /** The time until a node is to be moved. */
  private leftMsOf({ spec }: ClusterRecord, node: NodeRecord): number {
    const { settings, world } = this.platform;
    if (this.drainerOf(node) !== undefined) return 0;
    const sinceMs = this.lostSinceMs.get(node.host);
    if (!spec['auto-replace'] || sinceMs === undefined) return Infinity;
    return sinceMs + 1000 * settings['replace-after-seconds'] - world.clock.monotonicMs();
  }

  /** Why no move may begin on a cluster now, or null. */
  private obstacleOf(name: string): string | null {
    const { store, world } = this.platform;
    const task = this.parts.engine.taskOf(name);
    if (task !== null) return `task ${task} is ${store.get(TASKS, task)!.state}`;
    if (this.parts.drillOf(name) !== null) return 'a drill is running';
    const moves = store.all(TASKS).filter(({ id }) => store.get(PLANS, id)!.kind === 'move');
    const last = moves.filter(({ cluster }) => cluster === name).at(-1);
    // The end of a task is stored as a time of day, which lies in the future after the clock was set back.
    const ageMs = Math.abs(world.clock.wallMs() - (last?.endedAtMs ?? 0));
    if (last !== undefined && last.state !== 'succeeded' && ageMs < AFTER_ROLLBACK_MS)
      return `task ${last.id} was ${last.state}, so the next try is ${AFTER_ROLLBACK_MS / MINUTE_MS} minutes later`;
    return moves.filter(({ state }) => state === 'running').length < MOVES_MAX
      ? null
      : 'other clusters are moved first';
  }

  private async attempt(cluster: ClusterRecord, due: readonly NodeRecord[]): Promise<void> {
    if (!(await this.isSettled(cluster.spec.name))) return;
    const { clock } = this.platform.world;
    const reasons = await this.objectionsTo(cluster, due).catch(
      ({ message }: Error) => new Map(due.map(({ id }) => [id, message])),
    );
    const movable = due.filter(({ id }) => !reasons.has(id));
    const beganMs = clock.monotonicMs();
    // A node that fits nowhere, such as the config server of a lost zone, must not hold up the others.
    for (const nodes of [...(movable.length > 1 ? [movable] : []), ...movable.map((node) => [node])]) {
      try {
        const options = { moving: nodes.map(({ id }) => id), avoid: due.map(({ host }) => host) };
        return this.begin(cluster, nodes, await this.parts.planner.change(cluster, cluster.spec, options));
      } catch (error) {
        const { hints = [] }: { hints?: string[] } = error instanceof Problem ? error.details : {};
        for (const { id } of nodes) reasons.set(id, [(error as Error).message, ...hints].join('; try: '));
      }
    }
    const pauseMs = Math.max(AFTER_REFUSAL_MS, (clock.monotonicMs() - beganMs) / PLANNING_SHARE);
    this.refusals.set(cluster.spec.name, { retryAtMs: clock.monotonicMs() + pauseMs, reasons });
  }

  /** Checks everything again, because planning has taken time. */
  private begin(cluster: ClusterRecord, nodes: readonly NodeRecord[], plan: Plan): void {
    const { audit, engine, planner } = this.parts;
    if (this.platform.stopping.aborted) return;
    this.watchHosts();
    if (this.obstacleOf(plan.spec.name) !== null || nodes.some((node) => this.leftMsOf(cluster, node) > 0)) return;
    planner.requireValid(plan);
    const drainer = this.drainerOf(nodes[0]);
    const by = drainer ?? AUTOMATIC;
    const hosts = [...new Set(nodes.map(({ host }) => host))];
    const input = { plan: plan.id, cluster: plan.spec.name, hosts, leaving: plan.leaving };
    audit.record({
      by,
      from: '',
      request: drainer === undefined ? 'auto-replace' : 'drain',
      input,
      outcome: 'requested',
    });
    engine.accept(plan, by);
  }

  /** Returns why nodes must stay, by their ids. Rejects if the config servers cannot answer. */
  private async objectionsTo(cluster: ClusterRecord, due: readonly NodeRecord[]): Promise<Map<string, string>> {
    const { world } = this.platform;
    const control = new Control(world.timers, cluster);
    const [members, groups, proxies, pages] = await Promise.all([
      control.read('NODE LIST'),
      control.read('GROUP LIST'),
      control.read('PROXY LIST'),
      Promise.all(due.map((node) => pageOf(world, node, '/metrics'))),
    ]);
    const up = members.filter(({ health }) => health === 'up');
    // A worker is registered as `address/number`.
    const reached = [...up, ...proxies.filter((row) => row['lease-left-ms'] > 0)].map(({ id }) => id.split('/')[0]);
    const alive = due.filter((node, i) => pages[i] !== null || reached.includes(endpointOf(node)));
    const objectionTo = (node: NodeRecord): string | null => {
      const isAutomatic = this.drainerOf(node) === undefined;
      const witness = alive.find(({ host }) => host === node.host);
      if (isAutomatic && witness !== undefined) return `${witness.id} still works, so only the agent is missing`;
      if (node.kind !== 'server') return null;
      const group = groups.find(({ id }) => id === node.group);
      if (group?.state !== 'serving' || !up.some((row) => row.group === node.group && row.role === 'master'))
        return `group ${node.group} has no working master, so this may be the only copy of its data`;
      return isAutomatic && group['automatic-failover'] === 'off' ? `failover of group ${node.group} is paused` : null;
    };
    const objections = due.map((node) => [node.id, objectionTo(node)]);
    return new Map(objections.filter((pair): pair is [string, string] => pair[1] !== null));
  }
}
