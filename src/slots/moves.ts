/**
 * The parts of a view that describe slots on their way from one group to another. docs/internals/control-plane.md has the steps.
 *
 * Attempts and holds are named by the version of the view in which they began. So a node can compare them with its own
 * view: if that is at least as new and does not have them, they are over.
 */

/** A move that has begun. The source still owns the slots. */
export interface SlotMove {
  readonly id: number;
  readonly attempt: number;
  /** While it is not 0, proxies hold commands for the slots back. */
  readonly hold: number;
  /** False until the target was found empty. Before that, keys that it has in the slots are its own. */
  readonly mayCopy: boolean;
  /** See slot-list.ts. */
  readonly slots: string;
  readonly source: number;
  readonly target: number;
  /** The run id of the process that sends the keys: the source's master, or a relay. */
  readonly exporter: string;
  /** The run id of the target's master. */
  readonly importer: string;
  /** The cluster's settings `move-latency-percent` and `move-pending-mb` at the beginning. */
  readonly latencyPercent: number;
  readonly pendingMb: number;
}

/** Slots of which a group may still have keys although it does not own them. Its master removes the keys. */
export interface Leftovers {
  readonly group: number;
  readonly slots: string;
}

/**
 * Slots whose keys became leftovers of a group in the view with this version. It stays in the view after their removal,
 * also if the slots come back, because older data may reappear. A group has only the last departure of each slot.
 */
export interface Departure extends Leftovers {
  readonly version: number;
}

const HOLD_GROWTH_MAX = 16;
/** A hold does not grow beyond this, because proxies give up on a command after 5 s by default. */
const GROWN_HOLD_MS_MAX = 3000;

/** How long a hold may last after others have failed, if `move-hold-ms` has this value. */
export function holdMsMax(firstMs: number): number {
  return Math.max(firstMs, Math.min(HOLD_GROWTH_MAX * firstMs, GROWN_HOLD_MS_MAX));
}
