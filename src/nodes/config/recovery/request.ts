/**
 * CLUSTER RECOVER: forms a lost control plane again, around the nodes that it has left.
 *
 * The leader of new config servers asks the nodes (survey.ts), plans (plan.ts), and proposes one command that has the
 * whole state. Nothing changes before that command, and it is accepted only while there are no groups. So the request
 * can be repeated at any time.
 */
import { CacheError, readJson } from '../../../base';
import { addressOf } from '../../../net';
import { ClusterView, isIdentifier } from '../../../slots';
import type { Declaration } from '../api/commands';
import { error, operate, printable, refusalText, type ConfigReply } from '../api/config-reply';
import type { OperationsHost } from '../api/operations';
import type { Verdict } from '../api/request-forwarder';
import type { Typed } from '../api/usage';
import type { ClusterSettings } from '../state/cluster-settings';
import type { ConfigCommand } from '../state/records';
import { requireAddress } from '../state/state-changes';
import { SOME_SETTINGS } from '../state/state-json';
import { refuse, type StateParts } from '../state/state-parts';
import { planRecovery } from './plan';
import { memberIdsOf, survey, type Survey } from './survey';

export interface RecoveryRequest {
  /** Data nodes, as `host:port`. */
  readonly seeds: readonly string[];
  readonly backup: ClusterView | null;
  /** These two are used if no view has them. */
  readonly settings: Partial<ClusterSettings>;
  readonly cluster: string | null;
  readonly isForced: boolean;
}

export interface RecoveryPorts {
  propose(command: ConfigCommand, done: (verdict: Verdict) => void): void;
  answered(verdict: Verdict): void;
}

/** Config servers that were lost a moment ago still seem to be at work, so the nodes are asked several times. */
const SURVEYS_MAX = 6;
const SURVEY_AGAIN_MS = 500;
const DOUBTS_SHOWN = 5;

export const RECOVER_COMMAND: Declaration = {
  usage: '[host:port ...] [VIEW json] [SETTINGS json] [ID cluster-id] [FORCE]',
  does: 'Gives new config servers the state of lost ones, from the data nodes or a backup. FORCE: even if data may be lost.',
  patienceMs: 60_000,
  run: parseRequest,
};

function parseRequest({ args, options }: Typed): ConfigReply {
  try {
    const view = options.get('VIEW');
    const cluster = options.get('ID') ?? null;
    if (args.length === 0 && view === undefined) refuse('name a data node, or give the view of a backup');
    if (cluster !== null && !isIdentifier(cluster)) refuse('the id of a cluster has 1 to 64 letters and digits');
    args.forEach(requireAddress);
    const seeds = args.map(addressOf).map(({ host, port }) => `${host}:${port}`);
    const settings = readJson(SOME_SETTINGS, options.get('SETTINGS') ?? '{}', 'settings');
    const backup = view === undefined ? null : ClusterView.parse(view);
    if (backup?.groups.length === 0) refuse('the view of this backup has no groups');
    return operate({ does: 'recover', request: { seeds, backup, settings, cluster, isForced: options.has('FORCE') } });
  } catch (cause) {
    if (!(cause instanceof CacheError)) throw cause;
    return error(`ERR ${printable(cause.message)}`);
  }
}

export function recover(host: OperationsHost, request: RecoveryRequest, ports: RecoveryPorts, round = 1): void {
  const decide = (found: Survey): void => {
    const { state, world } = host;
    const view = viewOf(found, request);
    if (state.view.groups.length > 0) {
      requireSameCluster(state, view);
      return ports.answered(describeRecovery(state, ['these config servers have that cluster; nothing was changed']));
    }
    const { command, doubts, managed, notes } = planRecovery(state, request, { ...found, view }, world.clock.wallMs());
    if (managed !== null) {
      if (round >= SURVEYS_MAX)
        refuse(`other config servers still manage ${managed}; use those, or stop them for good`);
      world.timers.after(SURVEY_AGAIN_MS, () => recover(host, request, ports, round + 1));
    } else if (doubts.length > 0 && !request.isForced) {
      const more = doubts.length > DOUBTS_SHOWN ? [`${doubts.length - DOUBTS_SHOWN} more`] : [];
      const reasons = [...doubts.slice(0, DOUBTS_SHOWN).map(printable), ...more].join('; ');
      ports.answered({ kind: 'error', text: `UNSAFE data may be lost: ${reasons}; FORCE does it anyway` });
    } else {
      ports.propose(command, (verdict) =>
        ports.answered(verdict.kind === 'value' ? describeRecovery(host.state, [...doubts, ...notes]) : verdict),
      );
    }
  };
  survey(host, request.seeds, request.backup, (found) => {
    try {
      decide(found);
    } catch (cause) {
      if (!(cause instanceof CacheError)) throw cause;
      ports.answered({ kind: 'error', text: refusalText({ code: 'REFUSED', message: cause.message }) });
    }
  });
}

export function describeRecovery({ clusterId, members, view }: StateParts, notes: readonly string[]): Verdict {
  const { groups, version } = view;
  return {
    kind: 'value',
    value: { 'cluster-id': clusterId, version, groups: groups.length, members: members.size, notes },
  };
}

/** @throws CacheError BAD_VIEW unless all that the operator has named leads to one cluster */
function viewOf({ answers, view }: Survey, { backup, cluster, seeds }: RecoveryRequest): ClusterView {
  if (view === null) {
    const answer = answers.get(seeds[0]);
    const reason = typeof answer === 'string' ? answer : 'has no view of a cluster';
    refuse(`${seeds[0]} ${reason}; name another data node, or give the view of a backup`);
  }
  if (cluster !== null && ![cluster, ''].includes(view.cluster)) refuse(`the cluster has the id ${view.cluster}`);
  for (const id of [...seeds, ...(backup?.cluster === '' ? memberIdsOf(backup) : [])]) {
    const answer = answers.get(id)!;
    const other = typeof answer === 'string' ? '' : (answer.view?.cluster ?? '');
    if (other !== '' && other !== view.cluster)
      refuse(`${id} belongs to another cluster, ${other}; name only nodes of one cluster, and no backup of another`);
  }
  return view;
}

function requireSameCluster(state: StateParts, view: ClusterView): void {
  const isSame =
    view.cluster === '' ? memberIdsOf(view).some((id) => state.members.has(id)) : view.cluster === state.clusterId;
  if (isSame && view.version <= state.view.version) return;
  const what = isSame ? 'an older state than the nodes' : 'the groups of another cluster';
  refuse(`these config servers have ${what}; recover with config servers whose directories are empty`);
}
