/**
 * Collects what is known about the moves of a cluster: from its config servers, its task, and the masters that copy.
 */
import { parseInfo } from '../../../parts/metrics';
import type { ClusterView } from '../../../slots';
import type { Store } from '../store';
import { PLANS, TASKS } from '../tasks/engine';
import type { Nodes } from './nodes';
import type { MoveFacts } from './progress';

/** A config server keeps this many reports. */
const REPORTS_MAX = 1024;
/** A master with clients gives a move 20 to 50 % of its time, and halves that if its latency rises. */
const SLOWED_BELOW_PERCENT = 15;

/** Null if there is nothing to show; then only one question was asked. */
export async function readMoveFacts(nodes: Nodes, task: MoveFacts['task']): Promise<MoveFacts | null> {
  const list = await nodes.read('MOVE LIST');
  if (task === null && list.moves.length + list.leftovers.length === 0) return null;
  // Before the reports: a slot that has its new owner here is then in a report too.
  const view = await nodes.view();
  const [reports, settings, slowed] = await Promise.all([
    nodes.read('MOVE REPORTS', REPORTS_MAX),
    nodes.read('SETTINGS'),
    whySlowed(nodes, view),
  ]);
  const limits = Object.fromEntries(Object.entries(settings).filter(([name]) => name.startsWith('move')));
  const moves = list.moves.map((move) => ({ ...move, why: nodes.withIds(move.why) }));
  return { list: { ...list, moves }, reports, view, task, slowed, limits };
}

/** What a task moves now; null if it is at another step. In a rollback, the transfers are reversed. */
export function movingTaskOf(store: Store, id: string | null): MoveFacts['task'] {
  if (id === null) return null;
  const steps = store.get(PLANS, id)?.steps ?? [];
  const index = steps.findIndex(({ does }) => does === 'move-slots');
  const task = store.get(TASKS, id);
  const [step, state] = [steps[index], task?.steps[index]?.state];
  if (step?.does !== 'move-slots' || (state !== 'running' && state !== 'undoing')) return null;
  const reversed = step.transfers.map(({ from, slots, to }) => ({ slots, from: to, to: from }));
  const transfers = state === 'running' ? step.transfers : reversed;
  return { name: `${id} ${state}`, isFailed: task?.state === 'failed', transfers };
}

async function whySlowed(nodes: Nodes, view: ClusterView): Promise<string> {
  const groups = view.moves.flatMap(({ source, target }) => [source, target]);
  const { answers } = await nodes.gather(nodes.mastersOf(view, groups), ['INFO', 'slotcache'], (reply) => {
    const fields = parseInfo(String(reply));
    const hasClients = Number(fields.get('slotcache_move_latency_ratio') ?? 0) > 0;
    return hasClients ? Number(fields.get('slotcache_move_share_percent') ?? 100) : 100;
  });
  const slowed = answers.find(({ answer }) => answer < SLOWED_BELOW_PERCENT);
  if (slowed === undefined) return '';
  return `The latency of group ${slowed.node.group} has risen, so its master gives the move only ${slowed.answer} % of its time.`;
}
