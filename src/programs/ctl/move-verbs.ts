/**
 * The verbs that move slots. Each queues its moves, and then shows their progress until they have ended. Interrupting
 * cachectl does not stop them.
 */
import { rebalanceStart } from '../../platform/api';
import { realTimers, sleep, sum } from '../../base';
import type { MoveListReply, RebalancePlanReply, StrayRow } from '../../nodes/config';
import { EXIT, Failure } from './failure';
import { movesText, planText, progressLine } from './move-texts';
import { textOf } from './present';
import { change, long, progressOf, read, type Verb, type VerbContext, type VerbOptions } from './verb';

const POLL_MS = 100;
export const VIA = ['--via <address>', 'for a source of stock servers: a cache-server that is in no group'] as const;
export const MOVING = [
  VIA,
  ['--clear', 'a target first removes the keys that it has in these slots'],
  ['--wait', 'show the progress until the end (default)'],
  ['--no-wait', 'only queue the moves'],
] as const;

export const MOVE_VERBS: readonly Verb[] = [
  long('slots move', '<slots> <group>', 'move slots (17, or 0-15,40) with their keys to a group', {
    options: MOVING,
    steps: queueMoves,
  }),
  long('rebalance', '', 'move slots until each group has its share; shows the plan and asks', {
    options: [
      ['--by <measure>', 'slots (default), bytes or load'],
      ['--groups <groups>', 'only among these groups, such as 1,2,3'],
      ['--dry-run', 'only show the plan'],
      ['--yes', 'do not ask'],
      ...MOVING,
    ],
    steps: rebalance,
  }),
  long('groups drain', '<group>', 'move all slots of a group to the others, so that it can be deleted', {
    options: MOVING,
    steps: queueMoves,
  }),
  change('groups weight', '<group> <weight>', 'set the share of a group for rebalance: 0 to 1000 (default: 100)'),
  read('moves list', '', 'progress of the moves, and why they wait', {
    async steps(context) {
      const list = await context.control.read('MOVE LIST');
      context.show(list, movesText(list));
    },
  }),
  read('moves wait', '', 'show the progress until all moves have ended', { steps: awaitMoves }),
  read('moves reports', '[count]', 'the last moves that have ended'),
  change('moves pause', '', 'begin no more moves', {
    options: [['--now', 'also put the running ones back into the queue']],
  }),
  change('moves resume', '', 'go on after a pause'),
  change('moves cancel', '<move>', 'end a move, or all; its slots stay where they are'),
  read('strays list', '', 'keys that groups have in slots of other groups'),
  long('strays move', '', 'bring these keys to the groups that own their slots', {
    options: [['--keep <which>', 'if the owner has a key of that name: both (default), owner or stray']],
    steps: moveStrays,
  }),
];

export async function queueMoves(context: VerbContext, words: readonly string[], { wait }: VerbOptions): Promise<void> {
  const version = await context.control.send(words, 'with-id');
  if (wait === false) context.show(version, `queued: version ${Number(version)}`);
  else await awaitMoves(context);
}

async function rebalance(context: VerbContext, words: readonly string[], options: VerbOptions): Promise<void> {
  const plan = (await context.control.send(words, 'always')) as RebalancePlanReply;
  if (options.dryRun === true || plan.moves.length === 0) return context.show(plan, planText(plan));
  context.say(planText(plan));
  await context.confirm(options, { question: 'Move them?', yesDoes: 'moves them', declined: 'nothing was moved' });
  await queueMoves(context, rebalanceStart([plan.basis, plan.plan], options), options);
}

async function moveStrays(context: VerbContext, words: readonly string[]): Promise<void> {
  const sayProgress = progressOf(context);
  let rows = (await context.control.send(words, 'always')) as StrayRow[];
  while (rows.some(({ state }) => state === 'moving')) {
    sayProgress(`${sum(rows, ({ keys }) => Math.max(0, keys))} keys are left`);
    await sleep(realTimers, POLL_MS);
    rows = await context.control.read('STRAYS LIST');
  }
  context.show(rows, textOf(rows));
  const conflict = 'keys stay, because their owner has keys of these names; choose with --keep owner or --keep stray';
  const reasons = rows
    .filter(({ keys }) => keys !== 0)
    .map(({ group, keys, problem }) => `group ${group}: ${problem || `${keys} ${conflict}`}`);
  if (reasons.length > 0) throw new Failure(EXIT.refused, reasons.join('\n'));
}

async function awaitMoves(context: VerbContext): Promise<void> {
  const sayProgress = progressOf(context);
  let list = await context.control.read('MOVE LIST');
  for (; list.moves.length + list.leftovers.length > 0; list = await context.control.read('MOVE LIST')) {
    sayProgress(progressLine(list));
    await sleep(realTimers, POLL_MS);
  }
  context.show(list, progressLine(list));
  if (list.failed + list.cancelled > 0) throw new Failure(EXIT.refused, await whyNotMoved(context, list));
}

/** The reasons of the moves in a list that have failed or were cancelled, each on a line. */
export async function whyNotMoved(context: Pick<VerbContext, 'control'>, list: MoveListReply): Promise<string> {
  const reports = await context.control.read('MOVE REPORTS', list.done + list.failed + list.cancelled);
  const reasons = new Set(
    reports.filter(({ outcome }) => outcome !== 'done').map(({ outcome, reason }) => `${outcome}: ${reason}`),
  );
  return [...reasons].join('\n');
}
