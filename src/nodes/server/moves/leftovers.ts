/**
 * LeftoverRemoval: knows which keys of this node are leftovers of moves, and removes them at a master.
 *
 * Leftovers reappear with older data: from a file, or with a replica that was away. So the data have a *sweep mark*,
 * `<cluster> <group> <version>`: they contain no leftovers of departures up to that view. It is saved and replicated with
 * them. All keys in the slots of a later departure are leftovers, even if the slots have come back, because nothing is
 * written to such a slot before the mark has advanced. Of data without a mark of this group nothing is known, so they
 * lose only the slots that the view still names as leftovers. Other keys of foreign slots are strays (strays.ts).
 *
 * A departure says nothing about a database that has got or lost a home since, because other keys count in its slots.
 *
 * The slots may have come back since the view was made, and removing them then would lose their only copy. So each slice
 * needs the lease, and a view that is as new as the one on which the lease is based.
 */
import { isFailpointOn } from '../../../base';
import { SlotSweep } from '../../../parts/replication';
import { parseSlots, slotsText, type SlotId } from '../../../slots';
import { SWEEP_MARK } from '../../../storage';
import type { LeftoversReport } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { writeNote } from './notes';
import type { PacedJob } from './pacer';
import type { SlotMoves } from './slot-moves';

export class LeftoverRemoval implements PacedJob {
  /** Clients wait for some of the slots. */
  isUrgent = false;
  /** The slots whose keys are leftovers. */
  slots: readonly SlotId[] = [];
  /** The slots of departures after the mark. */
  private unswept: readonly SlotId[] = [];
  /** The slots with leftovers in each database that has ever got or lost a home. */
  private readonly slotsByDatabase = new Map<number, readonly SlotId[]>();
  /** The journal does not have the mark yet. */
  private owesNote = false;
  private sweep: SlotSweep | null = null;
  /** Slots that were empty at an offset of the journal, which the replicas have yet to acknowledge. */
  private emptied: { readonly slots: readonly SlotId[]; readonly offset: number } | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
  ) {}

  get hasWork(): boolean {
    return (this.sweep !== null || this.isNoteDue) && this.mayRemove;
  }

  /** Whether any of these slots may have leftovers. */
  areIn(slots: readonly SlotId[]): boolean {
    return this.unswept.length > 0 && slots.some((slot) => this.unswept.includes(slot));
  }

  /** Must be called when the view or the mark has changed. */
  follow(): void {
    const { group, view } = this.moves;
    const markVersion = isFailpointOn('leftovers-forgotten') ? Infinity : (this.markVersion ?? Infinity);
    const departedAfter = (version: number): SlotId[] =>
      view.departures.flatMap((each) => (each.group === group && each.version > version ? parseSlots(each.slots) : []));
    this.unswept = departedAfter(markVersion);
    this.slotsByDatabase.clear();
    for (const { database, since } of view.databases.entries)
      if (since !== undefined)
        this.slotsByDatabase.set(database, [
          ...view.leftoversOf(group),
          ...departedAfter(Math.max(markVersion, since)),
        ]);
    this.isUrgent = this.unswept.some((slot) => view.ownerOf(slot)?.id === group);
    this.slots = [...new Set([...view.leftoversOf(group), ...this.unswept])];
    this.sweep = this.slots.length === 0 ? null : new SlotSweep(this.node.keyspace, this.slots, this.slotsByDatabase);
  }

  /** Gives the data of a master their first mark. Must be called regularly. */
  tendMark(): void {
    const { moves, node } = this;
    if (node.isReplica) this.owesNote = false;
    if (moves.view.cluster === '' || node.controlPlane!.duty !== 'serve' || !this.mayRemove) return;
    if (this.markVersion === null) this.advanceMark();
  }

  run(isTimeUp: () => boolean): boolean {
    if (!this.hasWork) return false;
    if (this.isNoteDue) this.writeMark();
    if (this.sweep === null) return false;
    if (this.sweep.keysDone === 0) this.logReappeared();
    if (!this.sweep.run(isTimeUp)) return true;
    this.sweep = null;
    if (this.unswept.length > 0) {
      this.advanceMark();
      this.writeMark();
    }
    return false;
  }

  /** A slot counts as cleared when the connected replicas have removed its keys too, because one may become master. */
  report(): LeftoversReport {
    const { moves, node } = this;
    const slots = moves.view.leftoversOf(moves.group);
    const { feeds, waits } = node.replication;
    const keys = moves.countKeys(slots);
    if (!this.mayRemove) return { cleared: '', keys, problem: '' };
    // A full synchronisation may have brought keys back while this node was a replica.
    if (keys > 0) this.sweep ??= new SlotSweep(node.keyspace, this.slots, this.slotsByDatabase);
    const empty = slots.filter((slot) => moves.countKeys([slot]) === 0);
    const emptied = (this.emptied ??= { slots: empty, offset: node.journal.offset });
    if (feeds.countAcknowledged(emptied.offset) < feeds.countAcknowledged(-Infinity)) {
      waits.needsRequest = true;
      return { cleared: '', keys, problem: keys === 0 ? 'a replica has not removed the keys yet' : '' };
    }
    this.emptied = null;
    return { cleared: slotsText(emptied.slots.filter((slot) => empty.includes(slot))), keys, problem: '' };
  }

  /** A group that has never had a key keeps an empty stream. */
  private get isNoteDue(): boolean {
    const { moves } = this;
    if (!this.owesNote || this.markVersion === null) return false;
    return moves.hasKeys || moves.view.departures.length + moves.view.moves.length > 0;
  }

  private get markVersion(): number | null {
    const { group, view } = this.moves;
    const [cluster, id, version] = this.node.persistence.sweepMark?.split(' ') ?? [];
    return cluster === view.cluster && Number(id) === group && Number(version) >= 0 ? Number(version) : null;
  }

  private logReappeared(): void {
    const { moves, node } = this;
    const recent = new Set(moves.view.leftoversOf(moves.group));
    const slots = this.unswept.filter((slot) => !recent.has(slot));
    const keys = moves.countKeys(slots);
    if (keys > 0)
      node.world.log(
        'warning',
        `The data are from before slots ${slotsText(slots)} moved. Removing ${keys} leftover keys`,
      );
  }

  private advanceMark(): void {
    const { group, view } = this.moves;
    this.owesNote = true;
    this.node.persistence.sweepMark = `${view.cluster} ${group} ${view.version}`;
  }

  private writeMark(): void {
    const { journal, persistence } = this.node;
    this.owesNote = false;
    writeNote(journal, journal.selectedDatabase, SWEEP_MARK, persistence.sweepMark!);
  }

  private get mayRemove(): boolean {
    const { moves, node } = this;
    if (node.isReplica || node.isKeyspaceFrozen || node.states.isLoading) return false;
    return node.keyspace.slots.follows(moves.rules) && !moves.isBehind;
  }
}
