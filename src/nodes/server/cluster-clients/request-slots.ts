/**
 * RequestSlots: finds the one slot of Redis Cluster that a command or a transaction uses.
 *
 * Keys in two such slots are refused even if one group has both, as in Redis, because a move could separate them.
 */
import { findKeys, KeyPositions, type CommandArguments, type CommandSpec } from '../../../commands';
import { clusterSlotOf, slotContaining, type ClusterView } from '../../../slots';
import { CommandSlots, REACHES } from '../moves/command-slots';
import type { Session } from '../session';

export const NO_KEY = -1;
export const SEVERAL_SLOTS = -2;

export class RequestSlots {
  private slot = NO_KEY;
  private database = 0;
  private readonly keys = new KeyPositions();
  private readonly patterns = new CommandSlots({ stopsAt: (_, slot) => slot !== slotContaining(this.slot) }, false);

  follow(view: ClusterView): void {
    this.patterns.view = view;
  }

  /** @param isWhole any keys may be used together, and the first one gives the slot */
  of({ database, transaction }: Session, spec: CommandSpec, args: CommandArguments, isWhole: boolean): number {
    this.slot = NO_KEY;
    this.database = database.index;
    const isExec = transaction !== null && spec.name === 'EXEC';
    const hasSeveral = isExec ? transaction.queue.some(this.leavesSlot) : this.leavesSlot(spec, args);
    return hasSeveral && !isWhole ? SEVERAL_SLOTS : this.slot;
  }

  private readonly leavesSlot = (spec: CommandSpec, args: CommandArguments): boolean => {
    const { buffer, ends, starts } = args;
    // A subscription can be ended wherever it is.
    const count = spec.name === 'SUNSUBSCRIBE' ? 0 : findKeys(spec, args, this.keys);
    for (let i = 0; i < count; i++) {
      const at = this.keys.positions[i];
      const slot = clusterSlotOf(buffer, starts[at], ends[at]);
      if (this.slot !== NO_KEY && slot !== this.slot) return true;
      this.slot = slot;
    }
    return REACHES[spec.id] === 'sort' && this.patterns.some(this.database, spec, args);
  };
}
