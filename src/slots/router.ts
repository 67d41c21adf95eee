/**
 * SlotRouter: the current view, prepared for fast lookups.
 *
 * Requests look up the master of a slot some million times a second, while views change a few times a day.
 * Therefore the result for each slot is computed once per view. A lookup is one array read and allocates nothing.
 *
 * Views are pushed, and may arrive twice, or late over an old connection. The router accepts only a
 * newer view, so the version that it uses never decreases.
 */
import { SLOT_COUNT, type SlotId } from './slot-of';
import type { Group, Member } from './groups';
import { ClusterView } from './view';

export class SlotRouter {
  private current = ClusterView.empty;
  private readonly groups: (Group | null)[] = Array.from<null>({ length: SLOT_COUNT }).fill(null);
  private readonly masters: (Member | null)[] = Array.from<null>({ length: SLOT_COUNT }).fill(null);

  constructor(view: ClusterView = ClusterView.empty) {
    this.accept(view);
  }

  get view(): ClusterView {
    return this.current;
  }

  /** Uses `view` from now on. Returns false and changes nothing if it is not newer than the current view. */
  accept(view: ClusterView): boolean {
    if (view.version <= this.current.version) return false;
    this.current = view;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const group = view.ownerOf(slot as SlotId);
      this.groups[slot] = group;
      this.masters[slot] = group === null ? null : group.master;
    }
    return true;
  }

  /** The group that owns the slot, or null. */
  groupOf(slot: SlotId): Group | null {
    return this.groups[slot];
  }

  /** The master of the group that owns the slot; null only if the slot has no owner. */
  masterOf(slot: SlotId): Member | null {
    return this.masters[slot];
  }

  /**
   * The member to read the slot from in a zone: the master if it is in that zone, else a replica in that
   * zone, else the master. The replicas share the slots, but each slot is always read from the same
   * replica. Thus a client that reads a key twice does not get an older value the second time.
   */
  readFrom(slot: SlotId, zone: string): Member | null {
    const group = this.groups[slot];
    if (group === null) return null;
    const { master, members } = group;
    if (master === null || master.zone === zone) return master;
    let nearCount = 0;
    for (let i = 0; i < members.length; i++) if (members[i].zone === zone) nearCount++;
    if (nearCount === 0) return master;
    let toSkip = slot % nearCount;
    for (let i = 0; ; i++) if (members[i].zone === zone && toSkip-- === 0) return members[i];
  }
}
