/**
 * Adoption: puts a cluster that runs into the records. That is one commit, and it restarts no node.
 *
 * A host that has not joined is recorded too. It then counts as lost, and can be drained or join later.
 */
import { notFound, Problem } from '../../../operations';
import { agentSettings } from '../../agent';
import type { Sample } from '../../../parts/prometheus';
import type { Audit } from '../access/audit';
import type { Handlers } from '../api/routes';
import { CLUSTERS, type ClusterSpec, type NodeRecord } from '../clusters/records';
import { DEFERRED, keyOf } from '../hosts/deployer';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { startRounds } from '../rounds';
import type { Change } from '../store';
import { PLANS, TASKS, type TaskEngine } from '../tasks/engine';
import type { Task } from '../tasks/machine';
import { orphansOf, type Orphan } from './orphans';
import { standInHostOf } from './rebuild';
import { AWAITED, type Contents } from './records';
import { survey, type Survey } from './survey';

export interface AdoptionDescription extends Pick<Survey, 'source' | 'warnings' | 'objections'> {
  readonly spec: ClusterSpec;
  readonly nodes: readonly NodeRecord[];
  /** The id of the task that was under way. */
  readonly task: string | null;
}

const CHECK_EVERY_MS = 1000;
/** An awaited cluster that could not be adopted is tried again after this time, or when another host has reported it. */
const RETRY_MS = 10_000;

export class Adoption {
  private readonly lastTries = new Map<string, { hosts: number; atMs: number }>();

  constructor(
    private readonly platform: Platform,
    private readonly engine: Pick<TaskEngine, 'taskOf' | 'wake'>,
    private readonly audit: Pick<Audit, 'record'>,
  ) {}

  start(): void {
    startRounds(this.platform, CHECK_EVERY_MS, 'adopt clusters', () => this.adoptAwaited());
  }

  *samples(): Iterable<Sample> {
    for (const { business, name, nodes } of orphansOf(this.platform))
      yield ['slotcache_admin_orphan_nodes', nodes.length, { cluster: name, business }];
  }

  handlers() {
    return {
      'GET /orphans': (call) => orphansOf(this.platform).filter(({ business }) => call.sees(business)),
      'GET /orphans/{cluster}': async ({ by, params }) => this.describe(await this.survey(params.cluster, by)),
      'POST /orphans/{cluster}/adopt': async ({ by, input, params }) => {
        const found = await this.survey(params.cluster, by);
        if (found.objections.length > 0 && !input.force) {
          const hints = ['let the other hosts join first', `slotcache clusters adopt ${params.cluster} --force`];
          throw new Problem('refused', found.objections.join('; '), { hints });
        }
        this.commit(found);
        return this.describe(found);
      },
    } satisfies Partial<Handlers>;
  }

  private async survey(name: string, by: string): Promise<Survey> {
    const { store } = this.platform;
    const before = store.get(CLUSTERS, name);
    const orphans = orphansOf(this.platform).filter((each) => each.name === name);
    if (orphans.length === 0 && before !== undefined) throw new Problem('conflict', `${name} is managed already`);
    if (orphans.length === 0) notFound('host with nodes of', name);
    const businesses = new Set([...orphans, before?.spec ?? orphans[0]].map(({ business }) => business));
    if (businesses.size > 1)
      throw new Problem('refused', `the hosts of ${name} have different businesses: ${[...businesses].join(', ')}`);
    const task = this.engine.taskOf(name);
    if (task !== null) throw new Problem('conflict', `task ${task} has not ended on ${name}`);
    const found = await survey(this.platform, orphans[0], by);
    if (store.get(CLUSTERS, name) !== before) throw new Problem('conflict', `${name} was changed meanwhile`);
    this.requireSameHosts(found);
    return found;
  }

  private adoptAwaited(): void {
    const { store, world } = this.platform;
    if (store.all(AWAITED).length === 0) return;
    const atMs = world.clock.monotonicMs();
    for (const orphan of orphansOf(this.platform)) {
      const { business, hosts, name } = orphan;
      const last = this.lastTries.get(name);
      if (store.get(AWAITED, name)?.business !== business) continue;
      if (last?.hosts === hosts.length && atMs - last.atMs < RETRY_MS) continue;
      this.lastTries.set(name, { hosts: hosts.length, atMs });
      this.adoptIfCertain(orphan).catch((error: Error) => world.log('verbose', `${name} waits: ${error.message}`));
    }
  }

  private async adoptIfCertain({ name }: Orphan): Promise<void> {
    const found = await this.survey(name, '');
    if (found.source !== 'copy' || found.objections.length + this.missingHostsOf(found).length > 0) return;
    this.audit.record({ by: '', from: '', request: 'adopt', input: { cluster: name }, outcome: 'requested' });
    this.commit(found);
  }

  private commit(contents: Contents): void {
    const { store, world } = this.platform;
    const { cluster, deferred, open } = contents;
    store.commit(
      CLUSTERS.put(cluster.spec.name, cluster),
      ...this.hostChangesOf(contents),
      ...deferred.map((each) => DEFERRED.put(keyOf(each.node), each)),
      ...(open === null ? [] : [PLANS.put(open.task.id, open.plan), TASKS.put(open.task.id, resumed(open))]),
    );
    world.log('notice', `Cluster ${cluster.spec.name} is adopted`);
    if (open !== null) this.engine.wake(open.task.id);
  }

  /** @throws Problem refused */
  private requireSameHosts({ cluster: { nodes, spec }, deferred }: Contents): void {
    for (const { address, host: name, zone } of [...nodes, ...deferred.map(({ node }) => node)]) {
      const host = this.platform.store.get(HOSTS, name);
      if (host === undefined) continue;
      if (host.zone === zone && host.business === spec.business && [address, ''].includes(host.address)) continue;
      const wanted = `the address ${address}, the zone ${zone} and the business ${spec.business}`;
      throw new Problem('refused', `${spec.name} needs its host ${name} with ${wanted}`);
    }
  }

  private hostChangesOf({ cluster, deferred }: Contents): Change[] {
    const { store } = this.platform;
    const { business } = cluster.spec;
    const nodes = [...cluster.nodes, ...deferred.map(({ node }) => node)];
    const others = store.all(CLUSTERS).filter(({ spec }) => spec.name !== cluster.spec.name);
    const used = [...nodes, ...others.flatMap((other) => other.nodes), ...store.all(DEFERRED).map(({ node }) => node)];
    const changes = store
      .all(HOSTS)
      .filter(({ address, name }) => name === standInHostOf(address) && !used.some(({ host }) => host === name))
      .map(({ name }) => HOSTS.delete(name));
    const { port } = agentSettings().values;
    for (const [name, { address, zone }] of new Map(nodes.map((node) => [node.host, node]))) {
      const unjoined = { isCordoned: false, tokenHash: '', keyHash: '', tokenExpiresAtMs: 0 };
      const host = store.get(HOSTS, name) ?? { name, zone, business, address: '', ...unjoined };
      if (host.address === '') changes.push(HOSTS.put(name, { ...host, address, port }));
    }
    return changes;
  }

  private describe(found: Survey): AdoptionDescription {
    const { cluster, objections, open, source } = found;
    const warnings = [
      ...found.warnings,
      ...this.missingHostsOf(found).map((host) => `host ${host} is missing: let it join, or use \`hosts drain\``),
    ];
    if (open !== null) {
      const next = resumed(open).state === 'failed' ? 'waits for `tasks retry`' : 'goes on';
      warnings.push(`task ${open.task.id} (${open.plan.kind}) was under way, and ${next}`);
    }
    return { spec: cluster.spec, nodes: cluster.nodes, task: open?.task.id ?? null, source, warnings, objections };
  }

  private missingHostsOf({ cluster }: Contents): string[] {
    const hosts = new Set(cluster.nodes.map(({ host }) => host));
    return [...hosts].filter((host) => this.platform.agents.livenessOf(host) !== 'ready');
  }
}

function resumed({ plan, task }: NonNullable<Contents['open']>): Task {
  if (plan.kind !== 'delete') return task;
  const reason = 'the admin was lost during this deletion, and its last backup may be lost too';
  return { ...task, state: 'failed', errors: [...task.errors, reason] };
}
