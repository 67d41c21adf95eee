/**
 * The sections of the console: their addresses, their keys, and their screens.
 */
import type { FunctionComponent } from 'preact';
import { Access } from '../screens/access';
import { Alerts } from '../screens/alerts';
import { Analyses } from '../screens/analyses';
import { AnalysisScreen } from '../screens/analysis';
import { Audit } from '../screens/audit';
import { Backups } from '../screens/backups';
import { Cluster } from '../screens/cluster/cluster';
import { Clusters } from '../screens/clusters';
import { Drill, Drills } from '../screens/drills';
import { Health } from '../screens/health';
import { Host, Hosts } from '../screens/hosts';
import { Overview } from '../screens/overview';
import { Report, Reports } from '../screens/reports';
import { Task, Tasks } from '../screens/tasks';

export interface Section {
  /** In small letters it is the first part of the address. */
  readonly title: string;
  /** Pressed after `g`. */
  readonly key: string;
  readonly List: FunctionComponent;
  /** For an address with a second part. */
  readonly Item?: FunctionComponent<{ id: string }>;
}

export const SECTIONS: readonly Section[] = [
  { title: 'Overview', key: 'o', List: Overview },
  { title: 'Clusters', key: 'c', List: Clusters, Item: Cluster },
  { title: 'Health', key: 'e', List: Health },
  { title: 'Hosts', key: 'h', List: Hosts, Item: Host },
  { title: 'Tasks', key: 't', List: Tasks, Item: Task },
  { title: 'Alerts', key: 'a', List: Alerts },
  { title: 'Drills', key: 'd', List: Drills, Item: Drill },
  { title: 'Analyses', key: 'n', List: Analyses, Item: AnalysisScreen },
  { title: 'Reports', key: 'r', List: Reports, Item: Report },
  { title: 'Backups', key: 'b', List: Backups },
  { title: 'Audit', key: 'u', List: Audit },
  { title: 'Access', key: 's', List: Access },
];

export function addressOf({ title }: Section): string {
  return `#/${title.toLowerCase()}`;
}
