/**
 * Asks the masters how many keys they have in each database.
 */
import { infoField } from '../../../parts/metrics';
import { GROUP_NONE, type ClusterView, type Group } from '../../../slots';
import type { LinkReply } from '../control-host';
import { readInfo } from '../failover/info-reader';
import { runIdOf } from '../moves/changes';
import type { MoveContext, Question } from '../moves/context';

/** The numbers of keys by group, and then by database. Empty databases and groups without an answer are missing. */
export type KeyCounts = ReadonlyMap<number, ReadonlyMap<number, number>>;

const ANSWER_MS_MAX = 1000;

/** The groups whose keys clients can reach, or may reach when the remaining slots are assigned. */
export function groupsWithData(view: ClusterView): Group[] {
  const isComplete = view.slotsOf(GROUP_NONE).length === 0;
  return view.groups.filter(({ id, master }) => master !== null && (!isComplete || view.slotsOf(id).length > 0));
}

/**
 * `done` is called once, within a second.
 * @param version the answer of a cache-server counts only if it enforces this view
 */
export function countKeys(
  context: MoveContext,
  groups: readonly Group[],
  done: (counts: KeyCounts) => void,
  version = -1,
): void {
  const { state } = context.host;
  const counts = new Map<number, Map<number, number>>();
  const questions = groups.map((group): Question => {
    const take = (reply: LinkReply): void => {
      const found = countsIn(reply, runIdOf(state, group), version);
      if (found !== null) counts.set(group.id, found);
    };
    return [group.master!.id, ['INFO'], take];
  });
  context.askAll(questions, ANSWER_MS_MAX, () => done(counts));
}

/** The groups that have keys of the database, with the most keys first. */
export function holdersOf(counts: KeyCounts, database: number): { group: number; keys: number }[] {
  return Array.from(counts, ([group, each]) => ({ group, keys: each.get(database) ?? 0 }))
    .filter(({ keys }) => keys > 0)
    .sort((a, b) => b.keys - a.keys || a.group - b.group);
}

/** Returns null unless the accepted process answers, because a restarted one may lack keys that its replicas have. */
function countsIn(reply: LinkReply, runId: string, version: number): Map<number, number> | null {
  if (typeof reply !== 'string') return null;
  const report = readInfo(reply)?.report;
  if (report?.runId !== runId || report.role !== 'master' || report.isLoading) return null;
  if (Number(infoField(reply, 'slotcache_gate_version') ?? version) < version) return null;
  const lines = reply.matchAll(/^db(\d{1,10}):keys=([1-9]\d{0,14})/gm);
  return new Map(Array.from(lines, ([, database, keys]) => [Number(database), Number(keys)]));
}
