/**
 * What needs the attention of an operator, worst first. One cause is one entry: the alerts of a host that is down stand
 * under that host, and the other alerts of a cluster under that cluster.
 */
import type { AlertView, ClusterHealth, HostDescription, TaskDescription } from '../../src/platform/admin';
import { countText } from '../../src/parts/documents';
import { path } from './paths';
import { distinct, sentence, taskTitle } from './words';

export interface Concern {
  readonly severity: 'critical' | 'warning';
  readonly title: string;
  /** The cluster to which its advice applies. */
  readonly cluster?: string | undefined;
  readonly details: readonly string[];
  /** 0 if it is not known. */
  readonly sinceMs: number;
  /** The next step. */
  readonly link: readonly [text: string, address: string];
}

export interface Fleet {
  readonly tasks: readonly TaskDescription[];
  readonly hosts: readonly HostDescription[];
  readonly alerts: readonly AlertView[];
  readonly health: readonly ClusterHealth[];
}

export function concernsOf({ alerts, health, hosts, tasks }: Fleet): Concern[] {
  const silent = hosts.filter(({ state }) => state === 'lost' || state === 'suspect');
  const firing = alerts.filter(
    ({ labels, mutedBy, state }) =>
      state === 'firing' &&
      mutedBy === '' &&
      labels['severity'] !== 'info' &&
      labels['alertname'] !== 'SlotcacheTaskFailed' &&
      !silent.some(({ name }) => name === labels['host']),
  );
  firing.sort((a, b) => Number(isCritical(b)) - Number(isCritical(a)));
  const ofCluster = (name: string): AlertView[] => firing.filter(({ labels }) => labels['cluster'] === name);
  const others = firing.filter(({ labels }) => !health.some(({ name }) => name === labels['cluster']));
  const concerns = [
    ...tasks.filter(({ state }) => state === 'failed').map(taskConcern),
    ...silent.map((host) => hostConcern(host, alerts)),
    ...health.flatMap((cluster) => clusterConcern(cluster, ofCluster(cluster.name)) ?? []),
    ...others.map(alertConcern),
    ...health.flatMap((cluster) => weaknessConcern(cluster) ?? []),
  ];
  return concerns.sort((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical'));
}

/** The first node of the cluster that a text names. */
export function nodeIn(text: string, cluster: string): string | undefined {
  return new RegExp(`${cluster}-[a-z]+-\\d+`).exec(text)?.[0];
}

function taskConcern(task: TaskDescription): Concern {
  return {
    severity: 'critical',
    title: `A task has failed: ${taskTitle(task)}`,
    details: [
      ...task.errors.slice(-1).map(sentence),
      `Until it is resolved, no other task can run on ${task.cluster}.`,
    ],
    sinceMs: Math.max(...task.steps.map(({ beganAtMs }) => beganAtMs)),
    link: ['Resolve task', path`#/tasks/${task.id}`],
  };
}

function hostConcern({ name, nodes, state }: HostDescription, alerts: readonly AlertView[]): Concern {
  const clusters = distinct(nodes.map(({ cluster }) => cluster));
  const own = alerts.filter(({ labels, state }) => state === 'firing' && labels['host'] === name);
  return {
    severity: state === 'lost' && nodes.length > 0 ? 'critical' : 'warning',
    title: `The agent of host ${name} does not report`,
    details: [
      nodes.length === 0
        ? 'The host has no nodes.'
        : `Its nodes may still serve. They belong to ${clusters.join(', ')}.`,
    ],
    sinceMs: earliest(own.map(({ firedAtMs }) => firedAtMs)),
    link: [`Open ${name}`, path`#/hosts/${name}`],
  };
}

function clusterConcern(cluster: ClusterHealth, alerts: readonly AlertView[]): Concern | null {
  const { band, name, now, recovery, riskySinceMs } = cluster;
  const loss = leadingLossOf(cluster);
  if (loss === undefined && riskySinceMs === 0 && alerts.length === 0) return null;
  // The alerts of a cluster with a low score mostly repeat its largest loss.
  const causes = loss ? [loss.detail, loss.advice] : alerts.map(({ summary }) => summary);
  const [title = `${name} was at risk, and is recovering`, ...rest] = causes;
  const status = [...recovery.slice(0, 3), ...serviceOf(now)].map(sentence).join(' ');
  return {
    severity: band === 'critical' || alerts.some(isCritical) ? 'critical' : 'warning',
    cluster: name,
    title: title.includes(name) ? title : `${name}: ${title}`,
    details: [status, ...rest.map(sentence)].filter(Boolean),
    // The age is that of what the title says.
    sinceMs: loss?.sinceMs ?? alerts.at(0)?.firedAtMs ?? 0,
    link: [`Open ${name}`, path`#/clusters/${name}`],
  };
}

function leadingLossOf({ band, lost }: ClusterHealth) {
  return band === 'critical' || band === 'risk' ? lost.at(0) : undefined;
}

function weaknessConcern(cluster: ClusterHealth): Concern | null {
  const { name, weaknesses } = cluster;
  const details = weaknesses.filter((each) => each !== leadingLossOf(cluster)?.detail).map(sentence);
  if (details.length === 0) return null;
  const title = `${name} is not prepared for a failure`;
  return {
    severity: 'warning',
    cluster: name,
    title,
    details,
    sinceMs: 0,
    link: ['See checks', path`#/clusters/${name}`],
  };
}

/** Whether clients are served decides how urgent it is. */
function serviceOf({ errors, requests }: ClusterHealth['now']): string[] {
  if (requests === undefined) return [];
  if (requests === 0) return ['Its proxies get no requests'];
  return [`Its proxies get ${countText(requests)} requests a second, and ${errors ? countText(errors) : 'none'} fail`];
}

function alertConcern(alert: AlertView): Concern {
  const { cluster, host } = alert.labels;
  return {
    severity: isCritical(alert) ? 'critical' : 'warning',
    cluster,
    title: alert.summary,
    details: [],
    sinceMs: alert.firedAtMs,
    link: host === undefined ? ['Open alerts', '#/alerts'] : [`Open ${host}`, path`#/hosts/${host}`],
  };
}

function isCritical({ labels }: AlertView): boolean {
  return labels['severity'] === 'critical';
}

function earliest(timesMs: readonly number[]): number {
  const known = timesMs.filter((atMs) => atMs > 0);
  return known.length === 0 ? 0 : Math.min(...known);
}
