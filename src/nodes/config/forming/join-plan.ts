/**
 * JoinPlan: decides which of the nodes that ask may join, and when a new cluster gets its slots. These are pure functions.
 *
 * A node joins only without keys, so it brings no stale ones and has none to lose. A former member is first told to start
 * afresh, because with its old place in the replication stream it could be promoted before it has synchronized.
 *
 * The exception is a cluster without slots, where a node with the files of a single server becomes the master of its group,
 * and that group gets all slots. Such a cluster takes nobody while any node may have keys that it cannot keep.
 */
import { groupBy } from '../../../base';
import { shellWord } from '../../../parts/documents';
import type { JoinAnswer } from '../../../parts/views';
import type { NodeInfo } from '../failover/info-reader';
import { whyUnfitForClients } from '../state/cluster-clients';
import type { StateParts } from '../state/state-parts';
import { advised, isFormed, joinBlocker } from './changes';
import type { FormingCommand, InitialCluster, Joiner } from './records';

/** A node that asks to join. */
export interface Applicant {
  /** `host:port`. */
  readonly id: string;
  readonly group: number;
  readonly host: string;
  readonly port: number;
  readonly zone: string;
  readonly runId: string;
}

export interface Candidate extends Applicant {
  /** What it has answered at its address, or why it has not. */
  readonly info: NodeInfo | string;
}

export interface JoinPlan {
  readonly command: FormingCommand | null;
  /** The answers to those that do not join now, by run id. */
  readonly answers: ReadonlyMap<string, JoinAnswer>;
}

export interface JoinContext {
  /** It has the initial shape if none is recorded. */
  readonly state: StateParts;
  readonly initial: InitialCluster;
  /** Whether a member has keys; null if that is not known. */
  readonly hasKeys: (memberId: string) => boolean | null;
}

const EMPTY_IT = 'start it with an empty directory';

export function waitFor(reason: string): JoinAnswer {
  return { order: 'wait', reason };
}

export function isOfOtherCluster({ clusterId }: StateParts, { info }: Candidate): boolean {
  return typeof info !== 'string' && !['', clusterId].includes(info.cluster);
}

export function planJoins(context: JoinContext, candidates: readonly Candidate[]): JoinPlan {
  const { state } = context;
  const answers = new Map<string, JoinAnswer>();
  const joiners: Joiner[] = [];
  const masterZones = state.view.groups.flatMap(({ master }) => master?.zone ?? []);
  const byName = [...candidates].sort((a, b) => a.group - b.group || compareNames(a.id, b.id));
  for (const [group, ofGroup] of groupBy(byName, (each) => each.group)) {
    const mastersBeside = ({ zone }: Candidate): number => masterZones.filter((each) => each === zone).length;
    ofGroup.sort((a, b) => Number(bringsKeys(b)) - Number(bringsKeys(a)) || mastersBeside(a) - mastersBeside(b));
    let ahead = 0;
    for (const candidate of ofGroup) {
      const { host, id, info, port, runId, zone } = candidate;
      const role = ahead === 0 && state.view.group(group)?.master == null ? 'master' : 'replica';
      const blocker = joinBlocker(state, id, group, ahead);
      const answer = blocker === null ? answerAboutData(context, candidate, role) : waitFor(blocker);
      if (answer !== null) answers.set(runId, answer);
      if (answer !== null || typeof info === 'string') continue;
      joiners.push({ group, runId, member: { host, port, zone, role, node: info.node } });
      if (role === 'master') masterZones.push(zone);
      ahead++;
    }
  }
  if (isFormed(state.view)) return { answers, command: joinCommand(joiners) };
  const doubtful = byName.find((each) => answers.has(each.runId) && mayHaveData(state, each));
  const plan =
    doubtful === undefined
      ? planFormation(context, joiners, candidates)
      : `${doubtful.id} cannot join: ${answers.get(doubtful.runId)!.reason}`;
  if (typeof plan !== 'string') return { answers, command: plan };
  for (const { runId } of joiners) answers.set(runId, waitFor(`the cluster does not form yet, because ${plan}`));
  return { answers, command: null };
}

/** Returns null if the data of the node let it take this role. */
function answerAboutData(context: JoinContext, candidate: Candidate, role: 'master' | 'replica'): JoinAnswer | null {
  const { state } = context;
  const { group, id, info } = candidate;
  if (typeof info === 'string') return waitFor(info);
  if (isOfOtherCluster(state, candidate))
    return waitFor(`it belongs to the cluster ${info.cluster}; check its config-servers, or ${EMPTY_IT}`);
  const lack = whyUnfitForClients(state.view, info);
  if (lack !== null) return waitFor(`it ${lack}`);
  const twin = state.view.groups.flatMap(({ members }) => members).find(({ node }) => node === info.node);
  if (twin !== undefined)
    return waitFor(`it has the directory of the member ${twin.id}; give it that address, or remove that member`);
  const { hasKeys } = info.report;
  if (info.dataGroup < 0) {
    if (info.report.role === 'replica') return waitFor('it replicates another server');
    if (!hasKeys || (role === 'master' && !isFormed(state.view))) return null;
  } else {
    const former = state.formerMembers?.find(({ node }) => node === info.node);
    const reason = `it was a member of group ${info.dataGroup}, and its data are out of date`;
    // A former replica may have the last copy, unless its group was deleted, or has a master with keys.
    const master = state.view.group(info.dataGroup)?.master;
    const hasNewerCopy = master == null || context.hasKeys(master.id) === true;
    if (!hasKeys || (former?.wasReplica && hasNewerCopy)) return { order: 'discard', reason };
    if (former !== undefined) return { order: 'set-aside', reason };
  }
  const force =
    role === 'replica' ? `, or let 'slotcache groups add ${group} ${shellWord(id)} --force' replace them` : '';
  const remedy = `${EMPTY_IT}${force}. To keep them, run it without config-servers and use 'slotcache import'`;
  return waitFor(advised(state, 'it has keys that the cluster would not keep', remedy));
}

/** Returns the reason if the cluster cannot form yet. */
function planFormation(
  { hasKeys, initial, state }: JoinContext,
  joiners: readonly Joiner[],
  candidates: readonly Candidate[],
): FormingCommand | string | null {
  const { shape, view } = state;
  if (shape === undefined) return joinCommand(joiners);
  const groups = Array.from({ length: shape.groups }, (_, i) => i + 1);
  const needed = 1 + (shape.replicas ?? 0);
  for (const group of groups) {
    const size = (view.group(group)?.members.length ?? 0) + joiners.filter((each) => each.group === group).length;
    if (size < needed) return `group ${group} has ${size} of ${needed} nodes`;
  }
  const holders = candidates.filter(bringsKeys).map(({ group }) => group);
  for (const { id, master } of view.groups) {
    if (master === null) continue;
    if (hasKeys(master.id) === null) return `${master.id} does not answer`;
    if (hasKeys(master.id)) holders.push(id);
  }
  if (holders.length > 1) {
    const remedy =
      "add their masters with 'slotcache groups add', and give them their slots with 'slotcache slots assign'";
    return `the groups ${holders.sort((a, b) => a - b).join(', ')} have keys of unknown slots; ${remedy}`;
  }
  return { does: 'form-cluster', ...initial, shape, joiners, owners: holders.length > 0 ? holders : groups };
}

function joinCommand(joiners: readonly Joiner[]): FormingCommand | null {
  return joiners.length === 0 ? null : { does: 'join-members', joiners };
}

function bringsKeys({ info }: Candidate): boolean {
  return typeof info !== 'string' && info.report.hasKeys;
}

function mayHaveData(state: StateParts, candidate: Candidate): boolean {
  return typeof candidate.info === 'string' || bringsKeys(candidate) || isOfOtherCluster(state, candidate);
}

/** Puts `node-2` before `node-10`. */
function compareNames(one: string, other: string): number {
  return one.length - other.length || (one < other ? -1 : 1);
}
