/**
 * Collects what is known about the moves of a cluster: from its config servers, its task, and the masters that copy.
 */
import type { ClusterSettings, MoveListReply, MoveReportRow } from '../../config';
import type { ClusterView } from '../../slots';
import type { Store } from '../store';
import { PLANS, TASKS } from '../tasks/engine';
import { infoFieldsOf } from './info';
import type { Nodes } from './nodes';
import type { MoveFacts } from './progress';

/** All that a config server keeps. */
const REPORTS_MAX = 1024;
/** A master with clients gives a move this share of its time at first, and less only if its latency has risen. */
const INITIAL_SHARE_PERCENT = 20;

/** Null if there is nothing to show; then only one question was asked. */
export async function readMoveFacts(nodes: Nodes, task: MoveFacts['task']): Promise<MoveFacts | null> {
  const list = await nodes.read<MoveListReply>('MOVE', 'LIST');
  if (task === null && list.moves.length + list.leftovers.length === 0) return null;
  // Before the reports: a slot that has its new owner here is then in a report too.
  const view = await nodes.view();
  const [reports, settings, slowed] = await Promise.all([
    nodes.read<MoveReportRow[]>('MOVE', 'REPORTS', REPORTS_MAX),
    nodes.read<ClusterSettings>('SETTINGS'),
    whySlowed(nodes, view),
  ]);
  const limits = Object.fromEntries(Object.entries(settings).filter(([name]) => name.startsWith('move')));
  return { list, reports, view, task, slowed, limits };
}

/** What a task moves now; null if it is at another step. In a rollback, the transfers are reversed. */
export function movingTaskOf(store: Store, id: string | null): MoveFacts['task'] {
  if (id === null) return null;
  const steps = store.get(PLANS, id)?.steps ?? [];
  const index = steps.findIndex(({ does }) => does === 'move-slots');
  const [step, state] = [steps[index], store.get(TASKS, id)?.steps[index]?.state];
  if (step?.does !== 'move-slots' || (state !== 'running' && state !== 'undoing')) return null;
  const reversed = step.transfers.map(({ from, slots, to }) => ({ slots, from: to, to: from }));
  return { name: `${id} ${state}`, transfers: state === 'running' ? step.transfers : reversed };
}

async function whySlowed(nodes: Nodes, view: ClusterView): Promise<string> {
  const groups = view.moves.flatMap(({ source, target }) => [source, target]);
  const { answers } = await nodes.gather(nodes.mastersOf(view, groups), ['INFO', 'slotcache'], (reply) => {
    const fields = new Map(infoFieldsOf(String(reply)).map(({ name, value }) => [name, Number(value)]));
    const hasClients = (fields.get('slotcache_move_latency_ratio') ?? 0) > 0;
    return hasClients ? (fields.get('slotcache_move_share_percent') ?? 100) : 100;
  });
  const slowed = answers.find(({ answer }) => answer < INITIAL_SHARE_PERCENT);
  if (slowed === undefined) return '';
  return `The latency of group ${slowed.node.group} has risen, so its master gives the move only ${slowed.answer} % of its time.`;
}
