/**
 * Survey: what the config servers know of a cluster without an admin, in the terms of the admin's records. The id of a node is
 * its address.
 */
import { addressOf } from '../../../net';
import type { ConfigClient } from '../../../operations';
import type { ClusterView } from '../../../slots';
import type { NodeKind } from '../../agent';
import { healthOf, type ClusterDescription } from '../clusters/handlers';

export type SurveyedNode = ClusterDescription['nodes'][number];

export interface Survey extends Pick<ClusterDescription, 'findings' | 'machines' | 'nodes' | 'notes' | 'verdict'> {
  readonly view: ClusterView | null;
  /** Why the config servers do not answer; else null. */
  readonly outage: string | null;
}

const OUTAGE_REMEDY =
  'Bring a majority of them back. Until then, nothing can be changed and no master is replaced. The other figures come from the nodes themselves.';

export async function readSurvey(control: ConfigClient): Promise<Survey> {
  const view = await control.view();
  const [status, members, configs, proxies, machines] = await Promise.all([
    control.read('STATUS'),
    control.read('NODE LIST'),
    control.read('CONFIG LIST'),
    control.read('PROXY LIST'),
    control.read('MACHINE LIST'),
  ]);
  const { notes = [], problems: findings, verdict } = status;
  const all = [
    ...membersOf(view).map((node) => ({ ...node, health: healthOf(members.find(({ id }) => id === node.id)) })),
    ...configs.map(({ address, health = '', id, role, zone, 'peer-address': peer }) =>
      nodeAt('config', address || peer, { health, number: id, role, zone }),
    ),
    // Each worker has a row. Of a proxy, the one that was heard last counts.
    ...proxies
      .sort((a, b) => a['lease-left-ms'] - b['lease-left-ms'])
      .map((row) =>
        nodeAt('proxy', row.id.split('/')[0], { zone: row.zone, health: row['lease-left-ms'] > 0 ? 'up' : 'down' }),
      ),
  ];
  const nodes = [...new Map(all.map((node) => [node.id, node])).values()]
    .map((node): SurveyedNode => ({ ...node, state: node.health === 'down' ? 'down' : 'running' }))
    .sort((a, b) => a.group - b.group || a.id.localeCompare(b.id));
  return {
    view,
    outage: null,
    verdict,
    findings,
    notes,
    nodes,
    machines: machines.filter(({ state }) => state !== 'removed'),
  };
}

/** Nothing is known to work, until it answers the console itself. @param others proxies and config servers */
export function surveyInOutage(view: ClusterView | null, others: readonly SurveyedNode[], outage: string): Survey {
  const problem = `The config servers do not answer: ${outage}`;
  const subject = { group: null, id: '', role: 'cluster' };
  return {
    view,
    outage,
    verdict: null,
    findings: [{ ...subject, severity: 'critical', health: 'no-verdict', problem, remedy: OUTAGE_REMEDY }],
    notes: [],
    nodes: [
      ...(view ? membersOf(view) : []),
      ...others.map(({ id, kind, number, zone }) => nodeAt(kind, id, { number, zone })),
    ],
    machines: [],
  };
}

/** Such a server is asked for its keys as a proxy is. */
export function surveyOfOne(address: string): Survey {
  const nodes = [nodeAt('proxy', address, { state: 'running', health: 'up' })];
  return { view: null, outage: null, verdict: null, findings: [], notes: [], nodes, machines: [] };
}

function membersOf(view: ClusterView): SurveyedNode[] {
  return view.groups.flatMap(({ id: group, members }) =>
    members.map(({ id, role, zone }) =>
      nodeAt('server', id, { group, role, zone, slots: role === 'master' ? view.slotsOf(group).length : 0 }),
    ),
  );
}

export function nodeAt(kind: NodeKind, id: string, known: Partial<SurveyedNode> = {}): SurveyedNode {
  const { host, port } = addressOf(id);
  const place = { number: 0, group: 0, host, zone: '', address: host, port };
  const ofAgent = { pid: 0, restarts: 0, lastEnd: null, residentBytes: 0 };
  return { id, kind, ...place, ...ofAgent, state: 'unknown', role: '', health: '', slots: 0, ...known };
}
