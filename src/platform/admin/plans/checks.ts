/**
 * What a plan refuses, and what it warns of. The functions are pure.
 */
import { Settings } from '../../../base';
import { shortageOf } from '../../../nodes/config';
import { FULL_CACHE_FACTOR, Problem } from '../../../operations';
import { SERVER_ROWS } from '../../../parts/settings';
import { historyLossOfGroups, historyLossOfSetting } from '../../../parts/views';
import { OLDEST_VERSION } from '../../../slots';
import { SERVER_DEFAULTS } from '../../agent';
import { chargeOf } from '../clusters/node-spec';
import { databaseCountOf, evicts, type ClusterSpec, type NodeRecord } from '../clusters/records';
import type { Host } from '../hosts/inventory';
import type { Plan } from './plan';

const HOST_FILL_MAX = 0.9;
const FIXED = ['database-count', 'business', 'configs', 'balancer', 'cluster-clients'] as const;

export function requireChangeable(before: ClusterSpec, spec: ClusterSpec): void {
  const [old, next] = [before, spec].map((each) => ({
    'cluster-clients': false,
    ...each,
    'database-count': databaseCountOf(each),
  }));
  const fixed = FIXED.find((name) => old[name] !== next[name]);
  if (fixed === undefined) return;
  const hints = ['back it up, and restore the backup as a new cluster'];
  throw new Problem('refused', `'${fixed}' of a cluster cannot be changed`, { hints });
}

/**
 * Returns a warning if the data hardly fit and the cluster may evict them. Without that permission they are refused.
 * @param groupBytes what the fullest group will hold
 */
export function checkRoom(spec: ClusterSpec, groupBytes: number, mayEvict: boolean): string[] {
  const shortage = shortageOf(groupBytes, spec.maxmemory);
  if (shortage === null) return [];
  const [reason, remedy] = [`a group ${shortage.text}`, `use maxmemory ${shortage.needed}`];
  if (mayEvict) return [`${reason}, so keys may be evicted; to keep all, ${remedy}`];
  throw new Problem('refused', reason, { hints: [remedy, ...(evicts(spec) ? ['accept evictions with --force'] : [])] });
}

/**
 * Whether a change may count on evictions. A `volatile-…` policy may find too few keys with an expiry, so it needs force.
 * @param specs those that are in effect while the data shrink
 */
export function mayEvictFor(specs: readonly ClusterSpec[], isForced: boolean): boolean {
  return specs.every((spec) => evicts(spec) && (isForced || /^allkeys-/i.test(spec.settings['maxmemory-policy'])));
}

/** Returns why a host cannot run a kind of node of this spec, or null. */
export function whyUnfit({ name, report }: Host, spec: ClusterSpec, kind: NodeRecord['kind']): string | null {
  if (report === null) return null;
  if (spec.release !== '' && !report.releases.includes(spec.release))
    return `${name} lacks release ${spec.release}, or that is older than ${OLDEST_VERSION}`;
  return kind === 'balancer' && spec.balancer === 'haproxy' && !report.hasHaproxy ? `${name} lacks HAProxy` : null;
}

/**
 * The ids of nodes that must move, because their hosts lack the memory to let them grow.
 * @param hosts with the charges of `before`
 */
export function outgrown(
  hosts: readonly Host[],
  nodes: readonly NodeRecord[],
  before: ClusterSpec,
  spec: ClusterSpec,
): string[] {
  const added = new Map<string, number>();
  return nodes.flatMap(({ host: name, id, kind }) => {
    const growth = chargeOf(spec, kind) - chargeOf(before, kind);
    const host = hosts.find((each) => each.name === name);
    if (growth <= 0 || host?.report == null) return [];
    const sum = (added.get(name) ?? 0) + growth;
    if (Math.max(host.chargedBytes, host.usedBytes) + sum > HOST_FILL_MAX * host.memoryBytes) return [id];
    added.set(name, sum);
    return [];
  });
}

/** What clients will notice. */
export function warningsOf(
  { before, spec, steps }: Pick<Plan, 'before' | 'spec' | 'steps'>,
  leaving: readonly NodeRecord[],
): string[] {
  const restarts = steps.some(({ does }) => does === 'restart');
  const isEntrance = ({ kind }: NodeRecord): boolean =>
    kind === 'balancer' || (kind === 'proxy' && spec.balancers === 0);
  return [
    ...steps.flatMap((step) =>
      step.does === 'set-mode' && step.from !== (before?.databases?.[step.database] ?? 'spread')
        ? `database ${step.database} was made ${step.from} with 'databases set', and this plan undoes that`
        : [],
    ),
    ...leaving.filter(isEntrance).map(({ address, port }) => `clients must stop using ${address}:${port}`),
    ...(restarts && spec.replicas === 0 ? ['a group without a replica is unavailable while it restarts'] : []),
    ...(restarts && spec.replicas === 0 && !keepsFiles(spec)
      ? ['such a group has no files, so it loses all keys']
      : []),
    ...(before !== null && keepsFiles(before) && !keepsFiles(spec)
      ? ['without appendonly and save, a group whose members all stop loses all keys']
      : []),
    ...(before === null ? [] : historyLosses(before, spec, leaving)),
    ...(restarts && spec.proxies === 1 ? ['the cluster is unavailable while its only proxy restarts'] : []),
    ...(restarts && spec.configs === 1 ? ['no group can fail over while the only config server restarts'] : []),
  ];
}

function historyLosses(before: ClusterSpec, spec: ClusterSpec, leaving: readonly NodeRecord[]): string[] {
  const usualKeep = new Settings(SERVER_ROWS).values['history-keep'];
  const [old, next] = [before, spec].map(({ settings }): Readonly<Record<string, string>> => ({
    'history-keep': usualKeep,
    ...SERVER_DEFAULTS,
    ...settings,
  }));
  if (!/^yes$/i.test(old['appendonly']) || old['history-keep'] === '0') return [];
  const gone = leaving.flatMap(({ group, kind }) => (kind === 'server' && group > spec.groups ? group : []));
  const ofSettings = ['appendonly', 'history-keep'].flatMap(
    (name) => historyLossOfSetting(name, old[name], next[name]) ?? [],
  );
  // The first setting that gives history up covers the other.
  return [...(gone.length > 0 ? [historyLossOfGroups([...new Set(gone)])] : []), ...ofSettings.slice(0, 1)];
}

function keepsFiles({ settings }: ClusterSpec): boolean {
  const { appendonly, save } = { ...SERVER_DEFAULTS, ...settings };
  return /^yes$/i.test(appendonly) || save !== '';
}

/**
 * Refuses a new cluster that is plainly too small for a backup. Only the task can tell what compression changes.
 * @param groupBytes what the fullest group will hold, by the memory that the data took in their cluster
 */
export function requireRoomForBackup(from: ClusterSpec, spec: ClusterSpec, groupBytes: number): void {
  const compresses = ({ settings }: ClusterSpec): boolean => /^yes$/i.test(settings['value-compression'] ?? '');
  const shortage = shortageOf(groupBytes, spec.maxmemory);
  if (shortage === null || (compresses(spec) && !compresses(from))) return;
  if (evicts(spec) && groupBytes <= FULL_CACHE_FACTOR * spec.maxmemory) return;
  throw new Problem('refused', `a group ${shortage.text}`, { hints: [`use maxmemory ${shortage.needed}`] });
}
