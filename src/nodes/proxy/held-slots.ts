/**
 * HeldSlots: the proxy's part in the hand-over of moving slots (docs/internals/control-plane.md).
 *
 * While the view holds slots, `Backends` has a stand-in for their master that is never ready. So their commands are
 * parked like those for a master that changes, and other slots of the same server are not affected. The view is in force
 * when all that was sent to the two groups before it is answered. A connection does not know the slots of its commands,
 * so it is only asked for their number.
 *
 * A database that gets or loses a home is held in the same way. Its commands may be at any group.
 */
import { isFailpointOn } from '../../base';
import type { ClusterView, SlotMove } from '../../slots';
import type { ProxyNode } from './proxy-node';
import type { Backend } from './servers/backend';

/** Returns a text that identifies what the view holds; '' if it holds nothing. */
export function holdOf({ databases, heldMove }: ClusterView): string {
  return [heldMove?.hold, ...databases.entries.map(({ change }) => change?.version)]
    .filter((version) => version !== undefined)
    .join();
}

export class HeldSlots {
  /** The move whose slots are held; null if there is none. */
  move: SlotMove | null = null;
  /** The durations of the last hold and of the longest, ms. */
  lastMs = 0;
  longestMs = 0;
  /** Whether any database is held. */
  holdsDatabase = false;
  private hold = '';
  private groups: readonly number[] = [];
  private sinceMs = 0;
  /** For each connection: how many commands must be answered. */
  private marks = new Map<Backend, number>();

  constructor(private readonly node: ProxyNode) {}

  get isSettled(): boolean {
    const { groups, hold, marks, node } = this;
    if (hold === '' || isFailpointOn('hold-acked-before-drained')) return true;
    for (const [backend, count] of marks) if (backend.answered < count) return false;
    return !groups.some((group) => node.retries.waitFor(group));
  }

  follow(view: ClusterView): void {
    const { backends, world } = this.node;
    const move = view.heldMove;
    if (holdOf(view) === this.hold) return;
    this.hold = holdOf(view);
    this.holdsDatabase = view.databases.entries.some(({ change }) => change !== undefined);
    const nowMs = world.clock.monotonicMs();
    if (this.move !== null) this.longestMs = Math.max(this.longestMs, (this.lastMs = nowMs - this.sinceMs));
    this.move = move;
    this.sinceMs = nowMs;
    this.groups = view.groups
      .map(({ id }) => id)
      .filter((id) => this.holdsDatabase || id === move?.source || id === move?.target);
    const concerned = [...backends.all].filter(({ group }) => this.groups.includes(group.id));
    this.marks = new Map(concerned.map((backend) => [backend, backend.answered + backend.owed]));
  }
}
