/**
 * The steps that assign and move slots, and set the modes of databases. The config servers do the moving, and go on with it
 * while the admin is down.
 */
import { isRefusal, Problem } from '../../../../operations';
import { CLUSTER_CLIENTS_RULE, parseSlots, slotsText } from '../../../../slots';
import type { SlotTransfer } from '../../plans/plan';
import type { StepContext, StepHandlers } from './context';

export const SLOT_STEPS: StepHandlers<'spread' | 'set-mode' | 'allow-eviction' | 'move-slots'> = {
  spread: {
    async run({ groups, rules }, context) {
      const view = await context.control.view();
      if (view.ranges().length > 0) return;
      const hasRules = !view.rules.hasClusterClients && !rules.includes(CLUSTER_CLIENTS_RULE);
      if (hasRules && context.plan.steps.some(({ does }) => does === 'restore'))
        await context.change('SLOTS SET-RULES', ...rules, 'EXACT');
      await context.change('SLOTS SPREAD', ...groups);
    },
  },
  'set-mode': {
    run: ({ database, group, to }, context) =>
      context
        .change('DATABASES SET', database, to, ...(group === undefined ? [] : ['GROUP', group]))
        .catch(failIfLasting),
    async undo({ database, from, to }, context) {
      const { control, plan, platform } = context;
      if (plan.kind === 'create' || (await control.view()).databases.modeOf(database) !== to) return;
      await context.change('DATABASES SET', database, from).catch((error) => {
        if (!isRefusal(error, 'database-in-use')) throw error;
        platform.world.log('warning', `Task ${plan.id} leaves database ${database} ${to}, because it has keys`);
        const { spec } = context.cluster;
        context.save({ spec: { ...spec, databases: { ...spec.databases, [database]: to } } });
      });
    },
  },
  'allow-eviction': {
    run: ({ isAllowed }, context) => context.change('SET', 'move-may-evict', Number(isAllowed)),
    undo: ({ isAllowed }, context) => context.change('SET', 'move-may-evict', Number(!isAllowed)),
  },
  'move-slots': {
    reversibility: 'costly',
    run: ({ transfers }, context) => transfer(transfers, context),
    async undo({ transfers }, context) {
      if ((await context.control.read('MOVE LIST')).moves.length > 0) await context.change('MOVE CANCEL', 'ALL');
      await transfer(
        transfers.map(({ from, slots, to }) => ({ slots, from: to, to: from })),
        context,
      );
    },
  },
};

/** Unlike a refusal because of a late node, one because of the keys or uses of a database would be repeated. */
function failIfLasting(error: unknown): never {
  throw isRefusal(error, 'database-in-use') ? new Problem('refused', error.message) : error;
}

async function transfer(transfers: readonly SlotTransfer[], context: StepContext): Promise<void> {
  const missing = async (): Promise<SlotTransfer[]> => {
    const view = await context.control.view();
    return transfers.flatMap((each) => {
      const slots = parseSlots(each.slots).filter((slot) => view.ownerOf(slot)?.id !== each.to);
      return slots.length === 0 ? [] : [{ ...each, slots: slotsText(slots) }];
    });
  };
  await untilIdle(context);
  for (const { slots, to } of await missing()) await context.change('SLOTS MOVE', slots, to).catch(failIfLasting);
  await untilIdle(context);
  if ((await missing()).length === 0) return;
  const reports = await context.control.read('MOVE REPORTS', 100);
  const report = reports.find(({ outcome }) => outcome !== 'done');
  throw new Problem('refused', `not all slots were moved${report ? `: ${report.outcome}, ${report.reason}` : ''}`);
}

/** Without a limit: a move that waits says why, and an operator can cancel the task. */
function untilIdle(context: StepContext): Promise<void> {
  return context.until(async () => {
    const list = await context.control.read('MOVE LIST');
    const { 'eta-ms': etaMs, leftovers, moves, percent, state } = list;
    if (moves.length + leftovers.length === 0) return null;
    const why = [...moves, ...leftovers].find((each) => each.why !== '')?.why;
    const rate = `${list['keys-per-second']} keys/s`;
    const isAdvancing = etaMs !== null && state === 'moving';
    return `${percent} %, ${isAdvancing ? `${rate}, ${Math.ceil(etaMs / 1000)} s left` : `${state}${why ? `: ${why}` : ''}`}`;
  }, Infinity);
}
