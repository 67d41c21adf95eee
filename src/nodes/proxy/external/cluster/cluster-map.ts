/**
 * ClusterMap: what all connections of a proxy know about an external Redis Cluster. It is the last topology, corrected by
 * the redirections that have come since then. A master is named by the text of its address.
 */
import { CLUSTER_SLOT_COUNT, type Topology } from '../../../../parts/external';
import { addressText } from '../../../../net';

/** Stands for the slot of a command that any master can run. */
export const NO_SLOT = -1;
/** A slot that has refused nothing for so long counts as healthy again. */
const REFUSALS_APART_MS_MAX = 10_000;

export class ClusterMap {
  /** Since when each master has been unreachable, monotonic ms. */
  readonly awaySinceMs = new Map<string, number>();
  /** When the end of a scan last waited for a newer topology, monotonic ms. */
  scanCheckedMs = -Infinity;
  /** The targets of migrations that own no slot yet, each with the slot that it imports. */
  private readonly newcomers = new Map<string, number>();
  private readonly moved = new Map<number, string>();
  private readonly refusals = new Map<number, { readonly firstMs: number; readonly lastMs: number }>();
  private owners: readonly string[] = [];

  /** @param refresh asks for a newer topology, and calls `done` when that has come or takes too long */
  constructor(
    public topology: Topology,
    readonly refresh: (done?: () => void) => void,
  ) {
    this.follow(topology);
  }

  /** All servers that may have keys. Each proxy lists them in the same order. */
  get masters(): string[] {
    return [...[...this.owners].sort(), ...this.newcomers.keys()];
  }

  follow(topology: Topology): void {
    this.topology = topology;
    this.owners = topology.masters.map(addressText);
    for (const map of [this.newcomers, this.moved, this.refusals]) map.clear();
    for (const master of this.awaySinceMs.keys()) if (!this.owners.includes(master)) this.awaySinceMs.delete(master);
  }

  /** Any master stands in for a missing owner, because it names the owner or words the error. */
  masterOf(slot: number): string {
    const { awaySinceMs, moved, owners, topology } = this;
    const index = slot === NO_SLOT ? -1 : topology.masterOf(slot);
    return moved.get(slot) ?? (index >= 0 ? owners[index] : (owners.find((id) => !awaySinceMs.has(id)) ?? owners[0]));
  }

  /** Returns the first slot from `start` on that the master owns or imports; null if it has none. */
  slotAt(master: string, start: number): number | null {
    for (let i = 0; i < CLUSTER_SLOT_COUNT; i++) {
      const slot = (start + i) % CLUSTER_SLOT_COUNT;
      if (this.masterOf(slot) === master) return slot;
    }
    return this.newcomers.get(master) ?? null;
  }

  redirected(kind: 'MOVED' | 'ASK', slot: number, master: string): void {
    if (kind === 'MOVED') this.moved.set(slot, master);
    else if (!this.owners.includes(master)) this.newcomers.set(master, slot);
    this.refresh();
  }

  unreachable(master: string, sinceMs: number): void {
    if (!this.awaySinceMs.has(master)) this.awaySinceMs.set(master, sinceMs);
    this.newcomers.delete(master);
    for (const [slot, owner] of this.moved) if (owner === master) this.moved.delete(slot);
  }

  /** Notes a refusal for one slot, or for all with NO_SLOT. Returns for how many milliseconds they have been coming. */
  refused(slot: number, nowMs: number): number {
    const known = this.refusals.get(slot);
    const firstMs = known !== undefined && nowMs - known.lastMs < REFUSALS_APART_MS_MAX ? known.firstMs : nowMs;
    this.refusals.set(slot, { firstMs, lastMs: nowMs });
    return nowMs - firstMs;
  }
}
