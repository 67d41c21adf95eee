/**
 * The parts of a view that describe slots on their way from one group to another. docs/MOVING.md has the steps.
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
  /** False until a target of stock servers was found empty. Before that, keys that it has in the slots are its own. */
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
