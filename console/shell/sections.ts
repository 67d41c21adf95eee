/**
 * The sections of the console: their addresses, their keys, and their screens.
 */
import type { FunctionComponent } from 'preact';
import { IS_SINGLE, SINGLE_NAME } from '../core/mode';
import { Access } from '../screens/access';
import { Alerts } from '../screens/alerts';
import { Analyses } from '../screens/analyses';
import { AnalysisScreen } from '../screens/analysis';
import { Audit } from '../screens/audit';
import { Backups } from '../screens/backups';
import { Cluster, tabAddress, TABS } from '../screens/cluster/cluster';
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
  /** The sections of a single cluster are its tabs, which have an address in place of screens. */
  readonly address?: string;
  readonly List?: FunctionComponent;
  /** For an address with a second part. */
  readonly Item?: FunctionComponent<{ id: string }>;
}

const ADMIN_SECTIONS: readonly Section[] = [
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

export const SECTIONS: readonly Section[] = IS_SINGLE
  ? TABS.map(([part, title]) => ({
      title,
      key: part === 'clients' ? 'l' : part.charAt(0) || 'o',
      address: tabAddress(SINGLE_NAME, part),
    }))
  : ADMIN_SECTIONS;

export const FIND_PROMPT = IS_SINGLE ? 'Find a screen or action' : 'Find a cluster, host or action';

export function addressOf({ address, title }: Section): string {
  return address ?? `#/${title.toLowerCase()}`;
}
