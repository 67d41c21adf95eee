/**
 * The moves of slots in the replicated state, and the commands of the log that change them.
 *
 *     queued → copying ⇄ held → done
 *
 * A move is in `queue` until it ends. While it copies or is held, the view has a SlotMove with its id too.
 */
import * as v from 'valibot';
import { FLAG, objectOf, type Parsed } from '../../../base';
import type { Position } from '../../../failover';

export type PlannedMove = Parsed<typeof PLANNED_MOVE>;
const PLANNED_MOVE = v.object({
  /** See slots/slot-list.ts. */
  slots: v.string(),
  source: v.number(),
  target: v.number(),
  /** An estimate; 0 if unknown. */
  bytes: v.number(),
});

export type QueuedMove = Parsed<typeof QUEUED_MOVE>;
const QUEUED_MOVE = v.object({
  id: v.number(),
  ...PLANNED_MOVE.entries,
  /** `host:port` of the relay for a source of stock servers; else ''. */
  via: v.string(),
  /** How often it has begun. */
  attempts: v.number(),
  /** Why the last attempt or hold has ended; else ''. */
  reason: v.string(),
});

export type MoveReport = Parsed<typeof MOVE_REPORT>;
const MOVE_REPORT = v.object({
  ...QUEUED_MOVE.entries,
  outcome: v.picklist(['done', 'cancelled', 'failed']),
  keys: v.number(),
  /** The time from the proposal of the last hold to that of the change of owner. */
  holdMs: v.number(),
  endedAtMs: v.number(),
});

export type MoveState = Parsed<typeof MOVE_STATE>;
export const MOVE_STATE = v.object({
  queue: v.array(QUEUED_MOVE),
  /** The oldest comes first. */
  reports: v.array(MOVE_REPORT),
  nextId: v.number(),
  /** The first move that was queued when the queue was last empty. Progress is counted from there. */
  firstId: v.number(),
  /** Only the weights that differ from {@link WEIGHT_DEFAULT} are listed. */
  weights: v.array(v.object({ group: v.number(), weight: v.number() })),
  isPaused: FLAG,
  /** The last relay that was named. It also removes the leftovers of stock servers. */
  relay: v.string(),
  /** See {@link floorOf}. It is missing below level 1. */
  floors: v.exactOptional(
    v.array(
      objectOf<Position & { readonly group: number }>({ group: v.number(), stream: v.string(), offset: v.number() }),
    ),
  ),
});

export const WEIGHT_DEFAULT = 100;
export const WEIGHT_MAX = 1000;
export const MOVE_REPORTS_MAX = 1024;

const NO_MOVES: MoveState = { queue: [], reports: [], nextId: 1, firstId: 1, weights: [], isPaused: false, relay: '' };

export function movesOf({ moves }: { readonly moves?: MoveState | undefined }): MoveState {
  return moves ?? NO_MOVES;
}

/**
 * The position in a group's stream at which it had all keys of the last move to it; null if none is known. A member below
 * it lacks keys that their former group has deleted. It stays after a change of master, so its stream may be a former one.
 */
export function floorOf(state: { readonly moves?: MoveState | undefined }, group: number): Position | null {
  return movesOf(state).floors?.find((each) => each.group === group) ?? null;
}

export function weightOf({ weights }: MoveState, group: number): number {
  return weights.find((each) => each.group === group)?.weight ?? WEIGHT_DEFAULT;
}

export type MoveCommand =
  /** Queues all moves or none. Their ids are consecutive. */
  | {
      readonly does: 'queue-moves';
      /** The result of `basisOf` when the plan was made; '' for any state. */
      readonly basis: string;
      readonly moves: readonly PlannedMove[];
      readonly via: string;
      /** The targets first remove what they have in these slots. */
      readonly clears: boolean;
      /** A group whose weight becomes 0. */
      readonly drained: number | null;
    }
  /** Refused unless both groups serve. `exporter` and `importer` are run ids. */
  | { readonly does: 'begin-move'; readonly id: number; readonly exporter: string; readonly importer: string }
  | { readonly does: 'allow-copy'; readonly attempt: number }
  /** @param halves whether it becomes two moves */
  | { readonly does: 'requeue-move'; readonly attempt: number; readonly reason: string; readonly halves: boolean }
  | { readonly does: 'hold-slots'; readonly attempt: number }
  | { readonly does: 'release-slots'; readonly hold: number; readonly reason: string }
  /** The only change of owner. Refused unless that hold is in force. */
  | {
      readonly does: 'give-slots';
      readonly hold: number;
      readonly keys: number;
      readonly holdMs: number;
      /** The new floor of the target. Level 1. */
      readonly floor?: Position;
    }
  /** @param ids null for all */
  | {
      readonly does: 'cancel-moves';
      readonly ids: readonly number[] | null;
      readonly outcome: 'cancelled' | 'failed';
      readonly reason: string;
    }
  /** Refused unless the group serves at that epoch. */
  | { readonly does: 'clear-leftovers'; readonly group: number; readonly epoch: number; readonly slots: string }
  /** @param isAtOnce running moves go back into the queue */
  | { readonly does: 'pause-moves'; readonly isAtOnce: boolean }
  | { readonly does: 'resume-moves' }
  | { readonly does: 'set-weight'; readonly group: number; readonly weight: number };

/** The level of each command; see state/levels.ts. */
export const MOVE_COMMAND_LEVELS: Readonly<Record<MoveCommand['does'], number>> = {
  'queue-moves': 0,
  'begin-move': 0,
  'allow-copy': 0,
  'requeue-move': 0,
  'hold-slots': 0,
  'release-slots': 0,
  'give-slots': 0,
  'cancel-moves': 0,
  'clear-leftovers': 0,
  'pause-moves': 0,
  'resume-moves': 0,
  'set-weight': 0,
};

export function isMoveCommand(command: { readonly does: string }): command is MoveCommand {
  return Object.hasOwn(MOVE_COMMAND_LEVELS, command.does);
}
