/**
 * The commands for moving slots. commands.ts adds them to its table, and requests.ts carries them out.
 */
import { NO_HOME } from '../../../slots';
import { isAddress } from '../../../parts/views';
import type { Declaration } from '../api/commands';
import { error, operate, propose, value, withInteger, type ConfigReply } from '../api/config-reply';
import { MEASURES, parsePlan, type Measure } from './planning';
import { describeMoveReport } from './progress';
import { movesOf, type PlannedMove } from './records';
import type { ShapeGoal } from './shape-plan';

/** How the moves of a request reach their targets. */
export interface MoveRoute {
  readonly via: string;
  readonly clears: boolean;
}

export type MoveRequest =
  /** @param keep which key stays if the owner has one too; null only asks */
  | { readonly verb: 'strays'; readonly keep: string | null }
  | { readonly verb: 'plan'; readonly by: Measure; readonly groups: readonly number[] | null }
  | ({ readonly verb: 'plan-shape' } & ShapeGoal)
  | ({ readonly verb: 'move'; readonly slots: string; readonly target: number } & MoveRoute)
  | ({ readonly verb: 'drain'; readonly group: number } & MoveRoute)
  | ({ readonly verb: 'start'; readonly basis: string; readonly moves: readonly PlannedMove[] } & MoveRoute);

const ROUTE = '[VIA host:port] [CLEAR]';
const REPORTS_SHOWN = 20;
/** A request may take this long to measure the slots. */
const PATIENCE_MS = 6000;

const request = (parsed: MoveRequest): ConfigReply => operate({ does: 'moves', request: parsed });

export const MOVE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'SLOTS MOVE': {
    usage: `slots group ${ROUTE}`,
    does:
      'Moves slots (0-15,40) with their keys. VIA: the relay for a source of stock servers. CLEAR: the target first ' +
      'removes what it has in these slots.',
    patienceMs: PATIENCE_MS,
    run: ({ args: [slots, group], options }) =>
      withInteger(group, 0, (target) =>
        withRoute(options, (route) => request({ verb: 'move', slots, target, ...route })),
      ),
  },
  'DATABASES MOVE': {
    usage: `database group ${ROUTE}`,
    does: 'Moves a whole database, by moving its home slot as SLOTS MOVE does.',
    patienceMs: PATIENCE_MS,
    run: (call) =>
      withInteger(call.args[0], 0, (database) => {
        const home = call.state.view.databases.homeOf(database);
        if (home !== NO_HOME) return MOVE_COMMANDS['SLOTS MOVE'].run({ ...call, args: [String(home), call.args[1]] });
        return error(
          `REFUSED only a whole database moves as a unit; run 'slotcache databases set ${database} whole' first`,
        );
      }),
  },
  'REBALANCE PLAN': {
    usage: '[BY slots|bytes|load] [GROUPS id,id,...]',
    does: 'The moves that give each group its share by weight. Changes nothing.',
    isRead: true,
    patienceMs: PATIENCE_MS,
    run({ options }) {
      const by = MEASURES.find((each) => each === (options.get('BY') ?? 'slots').toLowerCase());
      const groups = options.get('GROUPS');
      if (by === undefined) return error('ERR a plan is by slots, bytes or load');
      if (groups !== undefined && !/^\d{1,4}(?:, ?\d{1,4}){0,1023}$/.test(groups))
        return error('ERR groups are written like 1,2,3');
      return request({ verb: 'plan', by, groups: groups?.split(',').map(Number) ?? null });
    },
  },
  'SHAPE PLAN': {
    usage: 'groups [MAXMEMORY bytes]',
    does:
      'Like REBALANCE PLAN, but empties the groups above this number if they have slots, and refuses if their data do ' +
      'not fit. MAXMEMORY: a limit that the others are about to get.',
    isRead: true,
    patienceMs: PATIENCE_MS,
    run: ({ args, options }) =>
      withInteger(args[0], 1, (groups) =>
        withInteger(options.get('MAXMEMORY') ?? '0', 0, (maxBytes) =>
          request({ verb: 'plan-shape', groups, maxBytes }),
        ),
      ),
  },
  'REBALANCE START': {
    usage: `basis plan ${ROUTE}`,
    does: 'Queues the moves of REBALANCE PLAN, unless the cluster has changed since.',
    patienceMs: PATIENCE_MS,
    run({ args: [basis, plan], options }) {
      const moves = parsePlan(plan);
      if (moves === null || !/^[0-9a-f]{12}$/.test(basis))
        return error('ERR basis and plan must be those of REBALANCE PLAN');
      return withRoute(options, (route) => request({ verb: 'start', basis, moves, ...route }));
    },
  },
  'GROUP WEIGHT': {
    usage: 'id weight',
    does: 'Sets the share of a group in later plans: 0 to 1000; 100 by default.',
    run: ({ args }) =>
      withInteger(args[0], 0, (group) =>
        withInteger(args[1], 0, (weight) => propose({ does: 'set-weight', group, weight })),
      ),
  },
  'GROUP DRAIN': {
    usage: `id ${ROUTE}`,
    does: 'Sets the weight of a group to 0, and moves all its slots to the others.',
    patienceMs: PATIENCE_MS,
    run: ({ args, options }) =>
      withInteger(args[0], 0, (group) => withRoute(options, (route) => request({ verb: 'drain', group, ...route }))),
  },
  'MOVE LIST': {
    usage: '',
    does: 'The progress of all moves, and why they wait.',
    isRead: true,
    run: ({ status }) => value(status.moves()),
  },
  'MOVE REPORTS': {
    usage: '[count]',
    does: `The last moves that have ended (${REPORTS_SHOWN}), newest first.`,
    isRead: true,
    run: ({ args, state }) =>
      withInteger(args[0] ?? String(REPORTS_SHOWN), 0, (count) =>
        value([...movesOf(state).reports].reverse().slice(0, count).map(describeMoveReport)),
      ),
  },
  'MOVE CANCEL': {
    usage: 'id|ALL',
    does: 'Ends moves. Their slots stay where they are, and the targets remove what they have received.',
    run({ args: [id] }) {
      const cancel = (ids: number[] | null): ConfigReply =>
        propose({ does: 'cancel-moves', ids, outcome: 'cancelled', reason: 'by request' });
      return id.toUpperCase() === 'ALL' ? cancel(null) : withInteger(id, 1, (number) => cancel([number]));
    },
  },
  'MOVE PAUSE': {
    usage: '[NOW]',
    does: 'No more moves begin. NOW: the running ones go back into the queue.',
    run: ({ options }) => propose({ does: 'pause-moves', isAtOnce: options.has('NOW') }),
  },
  'MOVE RESUME': {
    usage: '',
    does: 'Ends MOVE PAUSE.',
    run: () => propose({ does: 'resume-moves' }),
  },
  'STRAYS LIST': {
    usage: '',
    does: 'The keys that each group of cache-servers has in slots of other groups, without the leftovers of moves.',
    isRead: true,
    patienceMs: PATIENCE_MS,
    run: () => request({ verb: 'strays', keep: null }),
  },
  'STRAYS MOVE': {
    usage: '[KEEP both|owner|stray]',
    does: 'Begins to bring these keys to their owners. KEEP: which key stays if the owner has one of that name (both).',
    patienceMs: PATIENCE_MS,
    run({ options }) {
      const keep = (options.get('KEEP') ?? 'both').toLowerCase();
      return /^(?:both|owner|stray)$/.test(keep)
        ? request({ verb: 'strays', keep })
        : error('ERR keep both, owner or stray');
    },
  },
};

function withRoute(options: ReadonlyMap<string, string>, then: (route: MoveRoute) => ConfigReply): ConfigReply {
  const via = options.get('VIA');
  if (via !== undefined && !(/^[\w.:%[\]-]{3,260}$/.test(via) && isAddress(via)))
    return error('ERR a relay is written as host:port');
  return then({ via: via ?? '', clears: options.has('CLEAR') });
}
