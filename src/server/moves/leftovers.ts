/**
 * LeftoverRemoval: removes the keys of slots that the view names as leftovers of this group, at its master.
 *
 * The slots may have come back since that view was made, and removing them then would lose their only copy. So each slice
 * needs the lease, and a view that is as new as the one on which the lease is based.
 */
import { SlotSweep } from '../../replication';
import { slotsText, type SlotId } from '../../slots';
import type { LeftoversReport } from '../../views';
import type { DataNode } from '../data-node';
import type { PacedJob } from './pacer';
import type { SlotMoves } from './slot-moves';

export class LeftoverRemoval implements PacedJob {
  readonly isUrgent = false;
  private slots: readonly SlotId[] = [];
  private sweep: SlotSweep | null = null;
  /** Slots that were empty at an offset of the journal, which the replicas have yet to acknowledge. */
  private emptied: { readonly slots: readonly SlotId[]; readonly offset: number } | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
  ) {}

  get hasWork(): boolean {
    return this.sweep !== null && this.mayRemove;
  }

  /** Takes the slots that the current view names as leftovers. */
  follow(slots: readonly SlotId[]): void {
    if (String(slots) === String(this.slots)) return;
    this.slots = slots;
    this.sweep = slots.length === 0 ? null : new SlotSweep(this.node.keyspace, slots);
  }

  run(isTimeUp: () => boolean): boolean {
    if (!this.hasWork) return false;
    if (this.sweep!.run(isTimeUp)) this.sweep = null;
    return this.sweep !== null;
  }

  /** A slot counts as cleared when the connected replicas have removed its keys too, because one may become master. */
  report(): LeftoversReport {
    const { moves, node, slots } = this;
    const { feeds, waits } = node.replication;
    const keys = moves.countKeys(slots);
    if (!this.mayRemove) return { cleared: '', keys, problem: '' };
    // A full synchronisation may have brought keys back while this node was a replica.
    if (keys > 0) this.sweep ??= new SlotSweep(node.keyspace, slots);
    const empty = slots.filter((slot) => moves.countKeys([slot]) === 0);
    const emptied = (this.emptied ??= { slots: empty, offset: node.journal.offset });
    if (feeds.countAcknowledged(emptied.offset) < feeds.countAcknowledged(-Infinity)) {
      waits.needsRequest = true;
      return { cleared: '', keys, problem: keys === 0 ? 'a replica has not removed the keys yet' : '' };
    }
    this.emptied = null;
    return { cleared: slotsText(emptied.slots.filter((slot) => empty.includes(slot))), keys, problem: '' };
  }

  private get mayRemove(): boolean {
    const { moves, node } = this;
    if (node.isReplica || node.isKeyspaceFrozen || node.states.isLoading) return false;
    return node.keyspace.slots.follows(moves.rules) && !moves.isBehind;
  }
}
