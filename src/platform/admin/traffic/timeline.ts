/**
 * The timeline of a cluster: its alerts, failovers, tasks and ended processes in one list.
 *
 * Nothing is stored for it. The admin keeps alerts and tasks, the config servers keep failovers, and the agents keep ends.
 * So the last two are there even if they happened while the admin was down.
 */
import { notFound } from '../../../operations';
import { endText } from '../../agent';
import { ALERTS } from '../alerts/records';
import type { ClusterRecord } from '../clusters/records';
import type { Platform } from '../platform';
import { PLANS, TASKS } from '../tasks/engine';
import type { Failover } from './answers';

export interface TimelineEvent {
  readonly kind: 'alert' | 'failover' | 'task' | 'restart';
  /** The id of the alert, failover, task or node. */
  readonly id: string;
  readonly atMs: number;
  /** Null while it lasts, and for the end of a process. */
  readonly durationMs: number | null;
  /** The state of an alert or task, the outcome of a failover, or the cause of an end. */
  readonly state: string;
  readonly text: string;
  /** The ids of the nodes that it names. */
  readonly nodes: readonly string[];
}

export interface Timeline {
  /** The newest event comes first. */
  readonly events: readonly TimelineEvent[];
  /** The nodes whose failovers or ends are unknown now. */
  readonly missing: readonly string[];
}

type Sources = Pick<Platform, 'agents' | 'store'>;

/** @param failovers null if no config server answers. The timeline is needed most then, so it has the rest. */
export function timelineOf(
  sources: Sources,
  cluster: ClusterRecord,
  failovers: readonly Failover[] | null,
  { count, node }: { count: number; node?: string | undefined },
): Timeline {
  if (node !== undefined && !cluster.nodes.some(({ id }) => id === node)) notFound('node', node);
  // A deleted cluster may have had the same name.
  const stored = [...alertEvents(sources, cluster), ...taskEvents(sources, cluster)].filter(
    ({ atMs, durationMs }) => atMs + (durationMs ?? Infinity) >= cluster.createdAtMs,
  );
  const events = [...stored, ...(failovers ?? []).map(failoverEvent), ...endEvents(sources, cluster)]
    .filter(({ nodes }) => node === undefined || nodes.includes(node))
    .sort((a, b) => b.atMs - a.atMs);
  const silent = cluster.nodes.filter(
    (each) => (failovers === null && each.kind === 'config') || sources.agents.stateOf(each) === 'unknown',
  );
  return { events: events.slice(0, count), missing: silent.map(({ id }) => id) };
}

/** An alert of a host concerns all nodes there. */
function alertEvents({ store }: Sources, { nodes, spec }: ClusterRecord): TimelineEvent[] {
  return store.all(ALERTS).flatMap(({ business, firedAtMs, id, isAnnounced, labels, resolvedAtMs, summary }) => {
    const isOfHost = !labels['cluster'];
    const named = nodes.filter((node) => (isOfHost ? node.host === labels['host'] : node.id === labels['pod']));
    if (business !== spec.business || (isOfHost ? named.length === 0 : labels['cluster'] !== spec.name)) return [];
    return {
      kind: 'alert',
      id,
      atMs: firedAtMs,
      durationMs: resolvedAtMs === 0 ? null : resolvedAtMs - firedAtMs,
      state: !isAnnounced ? 'muted' : resolvedAtMs === 0 ? 'firing' : 'resolved',
      text: summary,
      nodes: named.map((node) => node.id),
    };
  });
}

function taskEvents({ store }: Sources, { nodes, spec }: ClusterRecord): TimelineEvent[] {
  return store.all(TASKS).flatMap(({ cluster, createdAtMs, createdBy, endedAtMs, id, state }) => {
    const plan = store.get(PLANS, id);
    if (cluster !== spec.name || plan?.spec.business !== spec.business) return [];
    const words = new Set(plan.steps.flatMap(({ text }) => text.split(/[^\w-]+/)));
    const changes = plan.kind === 'change' && plan.changes.length > 0 ? `: ${plan.changes.join(', ')}` : '';
    return {
      kind: 'task',
      id,
      atMs: createdAtMs,
      durationMs: endedAtMs === 0 ? null : endedAtMs - createdAtMs,
      state,
      text: `${createdBy} started the task ${plan.kind}${changes}`,
      nodes: nodes.map((node) => node.id).filter((node) => words.has(node)),
    };
  });
}

function failoverEvent({ beganAtMs, from, group, id, kind, outcome, phases, to, totalMs }: Failover): TimelineEvent {
  // A failover counts from the last answer of the old master, and would so stand before the crash that caused it.
  const detectingMs = phases.find(({ name }) => name === 'detecting')?.endMs ?? 0;
  return {
    kind: 'failover',
    id,
    atMs: beganAtMs + detectingMs,
    durationMs: totalMs,
    state: outcome,
    text: `${kind === 'planned' ? 'Switch' : 'Failover'} of group ${group} from ${from}${to && ` to ${to}`}`,
    nodes: [from, to].filter((node) => node !== ''),
  };
}

function endEvents({ agents }: Sources, { nodes }: ClusterRecord): TimelineEvent[] {
  return nodes.flatMap((node) =>
    (agents.statusOf(node)?.ends ?? []).map((end) => ({
      kind: 'restart',
      id: node.id,
      atMs: end.atMs,
      durationMs: null,
      state: end.cause,
      text: `${node.id} ended ${endText(end)}`,
      nodes: [node.id],
    })),
  );
}
