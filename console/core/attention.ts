/**
 * What needs the attention of an operator, worst first. One cause is one entry: the alerts of a host that is down stand
 * under that host, and the other alerts of a cluster under that cluster.
 */
import type { AlertView, ClusterHealth, HostDescription, TaskDescription } from '../../src/admin';
import { countText } from '../../src/documents';
import { path } from './paths';
import { distinct, sentence, taskTitle } from './words';

export interface Concern {
  readonly severity: 'critical' | 'warning';
  readonly title: string;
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
  ];
  return concerns.sort((a, b) => Number(b.severity === 'critical') - Number(a.severity === 'critical'));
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
  const { band, lost, name, now, riskySinceMs } = cluster;
  const isLow = band === 'critical' || band === 'risk';
  if (!isLow && riskySinceMs === 0 && alerts.length === 0) return null;
  // The alerts of a cluster with a low score mostly repeat its largest loss.
  const causes = isLow && lost.length > 0 ? [lost[0].detail, lost[0].advice] : alerts.map(({ summary }) => summary);
  const [title = `${name} was at risk, and is recovering`, ...rest] = causes;
  return {
    severity: band === 'critical' || alerts.some(isCritical) ? 'critical' : 'warning',
    title: title.includes(name) ? title : `${name}: ${title}`,
    details: [...serviceOf(now), ...rest].map(sentence),
    sinceMs: earliest([riskySinceMs, ...alerts.map(({ firedAtMs }) => firedAtMs)]),
    link: [`Open ${name}`, path`#/clusters/${name}`],
  };
}

/** Whether clients are served decides how urgent it is. */
function serviceOf({ errors, requests }: ClusterHealth['now']): string[] {
  if (requests === undefined) return [];
  if (requests === 0) return ['Its proxies get no requests'];
  return [`Its proxies get ${countText(requests)} requests a second, and ${errors ? countText(errors) : 'none'} fail`];
}

function alertConcern(alert: AlertView): Concern {
  const { host } = alert.labels;
  return {
    severity: isCritical(alert) ? 'critical' : 'warning',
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
