/**
 * Makes the state of a lost control plane from a survey. This is a pure function.
 *
 * The newest view gives groups, slots, users, rules, the modes of databases and settings. Data nodes act only by views
 * that they have, so if all of them answer, no newer decision has had an effect on data. Where that proof is missing, the
 * plan has a *doubt*, and needs FORCE. Even then it tells no node to remove keys that may be the only copy.
 */
import { isFailpointOn } from '../../../base';
import { holdsCommands, parseSlots, slotsText, type ClusterView, type Group } from '../../../slots';
import { CLUSTER_SETTING_NAMES, DEFAULT_CLUSTER_SETTINGS, withSetting } from '../state/cluster-settings';
import type { ConfigCommand } from '../state/records';
import type { StateParts } from '../state/state-parts';
import { planGroup } from './group';
import type { RecoveryRequest } from './request';
import type { Survey, Witness } from './survey';

export interface RecoveryPlan {
  readonly command: Extract<ConfigCommand, { does: 'recover' }>;
  /** Why data may be lost, each with its remedy. */
  readonly doubts: readonly string[];
  /** What is left to do for the operator. */
  readonly notes: readonly string[];
  /** A member that other config servers still manage; null if there is none. */
  readonly managed: string | null;
}

/** Proxies may have got views that no data node has. This is far more than there can be. */
const VERSION_GAP = 100_000;
/** So many leases after their last answer, the former config servers count as gone. */
const SILENT_LEASES = 1.5;

/** @throws CacheError BAD_VIEW if a setting is invalid */
export function planRecovery(
  state: StateParts,
  request: RecoveryRequest,
  { answers, view }: Survey & { readonly view: ClusterView },
  wallMs: number,
): RecoveryPlan {
  const cluster = view.cluster || request.cluster || state.clusterId;
  const given = { ...request.settings, ...view.settings };
  const settings = CLUSTER_SETTING_NAMES.reduce(
    (each, name) => withSetting(each, name, given[name] ?? each[name]),
    DEFAULT_CLUSTER_SETTINGS,
  );
  const { byGroup, doubts } = sortWitnesses(view, answers, ['', cluster, state.clusterId]);
  const witnesses = byGroup.flatMap((group) => [...group]);
  const seen = Math.max(0, ...witnesses.map(([, { version }]) => version));
  const isCurrent = witnesses.some(([, each]) => each.version === view.version);
  // Nobody knows how old a backup is that no node confirms, but versions have grown more slowly than the clock.
  const least = Math.max(seen, view.version, state.view.version, isCurrent ? 0 : Math.floor(wallMs));
  const plans = view.groups.map((group, at) => planGroup(group, byGroup[at], least + VERSION_GAP));
  const version = isFailpointOn('recovery-keeps-low-version')
    ? Math.max(...plans.map(({ parts }) => parts.epoch))
    : least + VERSION_GAP;
  doubts.push(...plans.flatMap((plan) => plan.doubts));
  if (seen > Math.max(view.version, state.view.version))
    doubts.push(
      `the nodes know version ${seen}, and the view is of ${view.version} (use a newer backup if slots or members have changed)`,
    );
  if (view.dualWrite !== null && (!isCurrent || holdsCommands(view.dualWrite)))
    doubts.push(
      `the dual write may have left the mode ${view.dualWrite.mode} (check which side has the newest writes)`,
    );
  const informed = plans.filter(({ master }) => master?.view != null && master.version <= view.version);
  const moves = withoutAttempts(
    view,
    informed.map(({ parts }) => parts.id),
    isCurrent && doubts.length === 0,
  );
  const isManaged = (each: Witness): boolean =>
    each.isWatched ||
    (each.hasLease && each.leaseSource !== 'group') ||
    (each.cluster === view.cluster && view.cluster !== '' && each.renewedMsAgo < SILENT_LEASES * settings['lease-ms']);
  const groups = plans.map(({ parts }) => parts);
  const idle = plans.filter(({ master, parts }) => master === null && parts.members.length > 0);
  return {
    command: {
      does: 'recover',
      view: moves.view.with({ version, cluster, settings, groups }).toJSON(),
      groups: plans.map(({ records }) => records),
    },
    doubts: [...doubts, ...moves.doubts],
    notes: [
      ...(isCurrent
        ? []
        : ['no node confirms the backup, so later changes of slots, modes, members and users are missing']),
      ...(Object.keys(given).length > 0 ? [] : ['no settings were found, so they have their defaults']),
      ...(view.moves.length > 0 ? ['moves of slots were cancelled; start them again'] : []),
      ...idle.map(({ parts }) => `group ${parts.id} has no master at work; one is chosen by its data`),
    ],
    managed: witnesses.find(([, each]) => isManaged(each))?.[0] ?? null,
  };
}

/** The members of each group that have answered as themselves, and a doubt for each other one. */
function sortWitnesses(
  view: ClusterView,
  answers: Survey['answers'],
  clusters: readonly string[],
): { byGroup: Map<string, Witness>[]; doubts: string[] } {
  const doubts: string[] = [];
  const idsByRun = new Map<string, string>();
  const checked = (group: Group, answer: Witness | string): Witness | string => {
    if (typeof answer === 'string') return answer;
    const { cluster, dataGroup, duty, report } = answer;
    const followed = `${report.masterHost}:${report.masterPort}`;
    if (!clusters.includes(cluster)) return `belongs to the cluster ${cluster}`;
    if (dataGroup >= 0 && dataGroup !== group.id) return `has the data of group ${dataGroup}`;
    if (group.engine === 'slotcache' && duty === '') return 'has no config servers';
    if (idsByRun.has(report.runId)) return `also answers as ${idsByRun.get(report.runId)}`;
    const isAstray =
      answer.view === null && report.role === 'replica' && !group.members.some(({ id }) => id === followed);
    return isAstray ? `follows ${followed}, which is not in its group` : answer;
  };
  const byGroup = view.groups.map((group) => {
    const witnesses = new Map<string, Witness>();
    for (const { id } of group.members) {
      const answer = checked(group, answers.get(id)!);
      if (typeof answer === 'string') {
        doubts.push(`${id} ${answer} (bring that member back, or make sure that it is stopped)`);
      } else {
        witnesses.set(id, answer);
        idsByRun.set(answer.report.runId, id);
      }
    }
    return witnesses;
  });
  return { byGroup, doubts };
}

/**
 * Ends the moves of a view; their sources keep the slots. The copy at a target is removed only if that target is known
 * not to have got the slots. Otherwise it stays, as keys of foreign slots.
 * @param informed the groups whose master is at work and knows no newer view
 * @param isCertain whether no newer view can have had an effect
 */
function withoutAttempts(
  view: ClusterView,
  informed: readonly number[],
  isCertain: boolean,
): { view: ClusterView; doubts: string[] } {
  const isKnown = (group: number): boolean => isCertain || informed.includes(group);
  // If no node knows of a hold, the slots have stayed, and a source that is at work still has all their keys.
  const copied = view.moves.filter(
    ({ hold, source, target }) => informed.includes(target) || (isCertain && hold === 0 && informed.includes(source)),
  );
  const leftovers = view.groups.flatMap(({ id: group }) => {
    const copies = copied.flatMap(({ mayCopy, slots, target }) =>
      mayCopy && target === group ? parseSlots(slots) : [],
    );
    const slots = slotsText([...view.leftoversOf(group), ...copies]);
    return slots !== '' && isKnown(group) ? [{ group, slots }] : [];
  });
  const open = view.moves.filter((move) => !copied.includes(move));
  return {
    view: view.with({ moves: [], leftovers, departures: view.departures.filter(({ group }) => isKnown(group)) }),
    doubts: open.map(
      ({ id, target }) =>
        `move ${id} may have given its slots to group ${target} (afterwards, see 'slotcache strays list')`,
    ),
  };
}
