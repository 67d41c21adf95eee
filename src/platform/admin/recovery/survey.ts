/**
 * Finds out what adopting a cluster would put into the records. It only reads, from the agents and the config servers.
 */
import * as v from 'valibot';
import { Problem } from '../../../operations';
import { clusterOfNode, type ClusterCopy } from '../../agent';
import { CacheError } from '../../../base';
import { newSecret } from '../access/secrets';
import { NAME } from '../api/inputs';
import { Control } from '../clusters/control';
import { CLUSTERS, endpointOf, type ClusterRecord } from '../clusters/records';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { TASKS } from '../tasks/engine';
import type { Orphan } from './orphans';
import { isAt, sketchOf, withNodes, type FoundNode, type Member } from './rebuild';
import { compareRevisions, CONTENTS_FORMAT, type Contents, type Finding } from './records';

export interface Survey extends Finding {
  readonly source: 'copy' | 'nodes';
}

/** @throws Problem refused, CacheError (rejects) */
export async function survey(platform: Platform, orphan: Orphan, by: string): Promise<Survey> {
  const { agents, store, world } = platform;
  const { business, name } = orphan;
  const { copy, found } = await askAgents(platform, orphan);
  const managed = store.get(CLUSTERS, name);
  if (managed !== undefined)
    return { ...withNodes(managed, found, await membersOf(platform, managed)), source: 'nodes' };
  if (copy === null) {
    if (found.length === 0) throw new Problem('refused', `no host of ${name} answers`);
    return { ...(await fromNodes(platform, sketchOf(name, found, by, world.clock.wallMs()), found)), source: 'nodes' };
  }
  const contents = contentsOf(platform, orphan, copy);
  const isAhead = (host: string): boolean | undefined =>
    agents
      .pollOf(host)
      ?.copies.some((each) => each.cluster === name && compareRevisions(each.revision, copy.revision) > 0);
  const witness = store.all(HOSTS).find((host) => host.business === business && isAhead(host.name));
  // The hosts learn the end of a deletion one by one, and no copy has that last change.
  const isDeleted = contents.open?.plan.kind === 'delete' && orphan.nodes.length === 0;
  const objections = [
    ...(witness && !isDeleted ? [`host ${witness.name} has seen a later change than the newest copy has`] : []),
    ...(await contradictionsOf(platform, contents)),
  ];
  return { ...contents, warnings: [], objections, source: 'copy' };
}

/** Returns the newest copy, and the nodes that no record has. */
async function askAgents({ agents, stopping, store }: Platform, { hosts, name, nodes }: Orphan) {
  const ready = hosts.filter((host) => agents.livenessOf(host) === 'ready');
  const records = ready.map((host) => store.get(HOSTS, host)!);
  const answers = await Promise.all(
    ready.map((host) => agents.send(host, { does: 'describe', cluster: name }, { signal: stopping })),
  );
  const copies = answers.flatMap(({ copy }) => (copy?.contents ? [copy] : []));
  const found = answers
    .flatMap(({ specs }, i) => specs.map((spec): FoundNode => ({ host: records[i], spec })))
    .filter(({ host, spec }) => nodes.includes(spec.id) && !isRecorded(store.get(CLUSTERS, name), host.name, spec.id))
    .sort((a, b) => a.spec.id.localeCompare(b.spec.id, 'en', { numeric: true }));
  return { copy: copies.sort((a, b) => compareRevisions(a.revision, b.revision)).at(-1) ?? null, found };
}

function isRecorded(cluster: ClusterRecord | undefined, host: string, id: string): boolean {
  return cluster?.nodes.some((node) => node.host === host && node.id === id) ?? false;
}

/** A copy comes from an agent, so it must not reach beyond its own cluster and business. @throws Problem refused */
function contentsOf({ store }: Platform, { business, name }: Orphan, copy: ClusterCopy): Contents {
  const spec = v.looseObject({ name: v.literal(name), business: v.literal(business) });
  const ownId = v.pipe(
    v.string(),
    v.check((id) => clusterOfNode(id) === name),
  );
  const node = v.looseObject({ id: ownId, host: NAME, zone: NAME, address: v.pipe(v.string(), v.ipv4()) });
  const taskId = v.pipe(
    NAME,
    v.check((id) => (store.get(TASKS, id)?.cluster ?? name) === name),
  );
  const task = v.looseObject({ id: taskId, cluster: v.literal(name) });
  const schema = v.object({
    format: v.literal(CONTENTS_FORMAT),
    cluster: v.looseObject({ spec, nodes: v.array(node) }),
    open: v.nullable(v.object({ task, plan: v.looseObject({ id: taskId, spec, before: v.nullable(spec) }) })),
    deferred: v.array(v.looseObject({ cluster: v.literal(name), node })),
  });
  if (v.is(v.pipe(v.string(), v.parseJson(), schema), copy.contents)) return JSON.parse(copy.contents) as Contents;
  throw new Problem('refused', `the copy of ${name} is damaged, of another business, or from a newer cache-admin`);
}

/** The config servers prove that a copy has the present password and members. */
async function contradictionsOf(platform: Platform, { cluster, open }: Contents): Promise<string[]> {
  // They may not run yet, or no longer.
  if (open?.plan.kind === 'create' || open?.plan.kind === 'delete') return [];
  const members = await membersOf(platform, cluster).catch(reasonOf);
  if (typeof members === 'string') return [`the copy cannot be checked: ${members}`];
  return members
    .filter((member) => member.kind !== 'proxy' && !cluster.nodes.some(isAt(member)))
    .map((member) => `the config servers have a member ${endpointOf(member)} that the copy lacks`);
}

async function fromNodes(platform: Platform, sketch: ClusterRecord, found: readonly FoundNode[]): Promise<Finding> {
  const members = await membersOf(platform, sketch).catch(reasonOf);
  const base = { ...sketch, nodes: [], password: sketch.password || newSecret(), secret: sketch.secret || newSecret() };
  const finding = withNodes(base, found, typeof members === 'string' ? sketch.nodes : members);
  const objections = [...finding.objections];
  if (typeof members === 'string') objections.push(`its groups are unknown, so it could only be deleted: ${members}`);
  if (sketch.password === '')
    objections.push('the password of its URL was not found, so it needs `clusters rotate-password`');
  const warning =
    'no host has a copy of its record: a task that was under way is not continued, and no backups are scheduled';
  return { ...finding, warnings: [warning, ...finding.warnings], objections };
}

async function membersOf({ world }: Platform, cluster: ClusterRecord): Promise<Member[]> {
  const control = new Control(world.timers, cluster);
  const [servers, configs, proxies] = await Promise.all([
    control.read('NODE LIST'),
    control.read('CONFIG LIST'),
    control.read('PROXY LIST'),
  ]);
  const memberOf = (kind: Member['kind'], id: string, zone: string, group = 0): Member => {
    // A worker of a proxy is listed as `address:port/number`.
    const [address, port] = id.split(/[:/]/);
    return { kind, group, zone, address, port: Number(port) };
  };
  return [
    ...configs.map(({ address, zone }) => memberOf('config', address, zone)),
    ...servers.map(({ group, id, zone }) => memberOf('server', id, zone, group)),
    ...proxies.map(({ id, zone }) => memberOf('proxy', id, zone)),
  ].filter((member, i, all) => member.port > 0 && all.findIndex(isAt(member)) === i);
}

function reasonOf(error: unknown): string {
  if (error instanceof CacheError) return error.message;
  throw error;
}
