/**
 * The verbs that move slots. Each queues its moves, and then shows their progress until they have ended. Interrupting
 * cachectl does not stop them.
 */
import { rebalanceStart } from '../../platform/api';
import { realTimers, sleep, sum } from '../../base';
import type { MoveListReply, RebalancePlanReply } from '../../nodes/config';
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
      const list = await listMoves(context);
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

async function listMoves(context: VerbContext): Promise<MoveListReply> {
  return (await context.ask(['MOVE', 'LIST'], 'always')) as MoveListReply;
}

export async function queueMoves(context: VerbContext, words: readonly string[], { wait }: VerbOptions): Promise<void> {
  const version = await context.ask(words, 'with-id');
  if (wait === false) context.show(version, `queued: version ${Number(version)}`);
  else await awaitMoves(context);
}

async function rebalance(context: VerbContext, words: readonly string[], options: VerbOptions): Promise<void> {
  const plan = (await context.ask(words, 'always')) as RebalancePlanReply;
  if (options.dryRun === true || plan.moves.length === 0) return context.show(plan, planText(plan));
  context.say(planText(plan));
  await context.confirm(options, { question: 'Move them?', yesDoes: 'moves them', declined: 'nothing was moved' });
  await queueMoves(context, rebalanceStart([plan.basis, plan.plan], options), options);
}

async function moveStrays(context: VerbContext, words: readonly string[]): Promise<void> {
  type Rows = { group: number; keys: number; state: string; problem: string }[];
  const sayProgress = progressOf(context);
  let rows = (await context.ask(words, 'always')) as Rows;
  while (rows.some(({ state }) => state === 'moving')) {
    sayProgress(`${sum(rows, ({ keys }) => Math.max(0, keys))} keys are left`);
    await sleep(realTimers, POLL_MS);
    rows = (await context.ask(['STRAYS', 'LIST'], 'always')) as Rows;
  }
  context.show(rows, textOf(rows));
  const conflict = 'keys stay, because their owner has keys of these names; choose with --keep owner or --keep stray';
  const reasons = rows
    .filter(({ keys }) => keys !== 0)
    .map(({ group, keys, problem }) => `group ${group}: ${problem || `${keys} ${conflict}`}`);
  if (reasons.length > 0) throw new Failure(EXIT.refused, reasons.join('\n'));
}

/** Rejects if this group or one with a higher number has strays. */
export async function refuseStrays(context: Pick<VerbContext, 'ask'>, firstGroup: number): Promise<void> {
  const rows = (await context.ask(['STRAYS', 'LIST'], 'always')) as { group: number; keys: number }[];
  const row = rows.find(({ group, keys }) => group >= firstGroup && keys > 0);
  if (row === undefined) return;
  const remedy = "run 'cachectl strays move' first";
  throw new Failure(EXIT.refused, `group ${row.group} has ${row.keys} keys in slots of other groups; ${remedy}`);
}

async function awaitMoves(context: VerbContext): Promise<void> {
  const sayProgress = progressOf(context);
  let list = await listMoves(context);
  for (; list.moves.length + list.leftovers.length > 0; list = await listMoves(context)) {
    sayProgress(progressLine(list));
    await sleep(realTimers, POLL_MS);
  }
  context.show(list, progressLine(list));
  if (list.failed + list.cancelled > 0) throw new Failure(EXIT.refused, await whyNotMoved(context, list));
}

/** The reasons of the moves in a list that have failed or were cancelled, each on a line. */
export async function whyNotMoved(context: Pick<VerbContext, 'ask'>, list: MoveListReply): Promise<string> {
  const reports = (await context.ask(
    ['MOVE', 'REPORTS', String(list.done + list.failed + list.cancelled)],
    'always',
  )) as readonly Readonly<Record<string, string>>[];
  const reasons = new Set(
    reports.filter(({ outcome }) => outcome !== 'done').map(({ outcome, reason }) => `${outcome}: ${reason}`),
  );
  return [...reasons].join('\n');
}
