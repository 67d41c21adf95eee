/**
 * The steps that assign and move slots. The config servers do the moving, and go on with it while the admin is down.
 */
import type { MoveListReply } from '../../../config';
import { parseSlots, slotsText } from '../../../slots';
import type { SlotTransfer } from '../../plans/plan';
import { Problem } from '../../problem';
import type { StepContext, StepHandlers } from './context';

export const SLOT_STEPS: StepHandlers<'spread' | 'move-slots'> = {
  spread: {
    async run({ groups, rules }, context) {
      if ((await context.control.view()).ranges().length > 0) return;
      if (rules.length > 0) await context.change('SLOTS', 'SET-RULES', ...rules);
      await context.change('SLOTS', 'SPREAD', ...groups);
    },
  },
  'move-slots': {
    reversibility: 'costly',
    run: ({ transfers }, context) => transfer(transfers, context),
    async undo({ transfers }, context) {
      if ((await context.control.read<MoveListReply>('MOVE', 'LIST')).moves.length > 0)
        await context.change('MOVE', 'CANCEL', 'ALL');
      await transfer(
        transfers.map(({ from, slots, to }) => ({ slots, from: to, to: from })),
        context,
      );
    },
  },
};

async function transfer(transfers: readonly SlotTransfer[], context: StepContext): Promise<void> {
  const missing = async (): Promise<SlotTransfer[]> => {
    const view = await context.control.view();
    return transfers.flatMap((each) => {
      const slots = parseSlots(each.slots).filter((slot) => view.ownerOf(slot)?.id !== each.to);
      return slots.length === 0 ? [] : [{ ...each, slots: slotsText(slots) }];
    });
  };
  await untilIdle(context);
  for (const { slots, to } of await missing()) await context.change('SLOTS', 'MOVE', slots, to);
  await untilIdle(context);
  if ((await missing()).length === 0) return;
  const reports = await context.control.read<{ outcome: string; reason: string }[]>('MOVE', 'REPORTS', 100);
  const report = reports.find(({ outcome }) => outcome !== 'done');
  throw new Problem('refused', `not all slots were moved${report ? `: ${report.outcome}, ${report.reason}` : ''}`);
}

/** Without a limit: a move that waits says why, and an operator can cancel the task. */
function untilIdle(context: StepContext): Promise<void> {
  return context.until(async () => {
    const list = await context.control.read<MoveListReply>('MOVE', 'LIST');
    const { 'eta-ms': etaMs, leftovers, moves, percent, state } = list;
    if (moves.length + leftovers.length === 0) return null;
    const why = [...moves, ...leftovers].find((each) => each.why !== '')?.why;
    const rate = `${list['keys-per-second']} keys/s`;
    const isAdvancing = etaMs !== null && state === 'moving';
    return `${percent} %, ${isAdvancing ? `${rate}, ${Math.ceil(etaMs / 1000)} s left` : `${state}${why ? `: ${why}` : ''}`}`;
  }, Infinity);
}
