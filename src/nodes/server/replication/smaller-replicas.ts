/**
 * SmallerReplicas: keeps `maxmemory auto` of a master at what its replicas can hold during an upgrade.
 *
 * A node of 0.6.0 finds less room in the same `memory-limit`. It cannot refuse the writes of its master, and would evict the
 * surplus after a failover. So the master takes the room of such a replica as its own, until the last one has been upgraded.
 * A member of the group counts while it is absent too, because it may return as it was. Data that are there already stay.
 */
import { MIB, type Log } from '../../../base';
import { NEWEST_RELEASE, type Feeds, type ReplicaFeed } from '../../../parts/replication';
import type { ClusterView } from '../../../slots';
import type { ServerSettings } from '../settings';
import { bindAutoMemory } from '../settings/memory-limit';

/** A full node is a little above its limit, which is no reason to raise that. */
const FULL_FACTOR = 1.02;

interface SmallerReplicasHost {
  readonly world: { readonly log: Log };
  readonly settings: ServerSettings;
  readonly isReplica: boolean;
  readonly memory: { usedBytes(): number };
  readonly replication: { readonly feeds: Feeds };
  readonly controlPlane: { readonly lastView: ClusterView | null } | null;
}

export class SmallerReplicas {
  /** The ids of their nodes, or the names of replicas that are in no group. */
  private ids = new Set<string>();
  private readonly deriveAgain: () => void;

  /** @throws CacheError BAD_SETTING if the limit leaves no room for data */
  constructor(private readonly node: SmallerReplicasHost) {
    this.deriveAgain = bindAutoMemory(node.settings, node.world.log, (bytes, values) => this.roomIn(bytes, values));
  }

  /** Must be called when a replica asks for data, and about once a second. */
  review(): void {
    const { controlPlane, isReplica, replication } = this.node;
    if (this.ids.size === 0 && !replication.feeds.all.some(isSmaller)) return;
    const isMember = (id: string): boolean =>
      controlPlane?.lastView?.groups.some(({ members }) => members.some(({ node }) => node === id)) === true;
    const linked = new Set(replication.feeds.all.map(idOf));
    const absent = [...this.ids.difference(linked)].filter(isMember);
    const hadAny = this.ids.size > 0;
    this.ids = new Set(isReplica ? [] : [...absent, ...replication.feeds.all.filter(isSmaller).map(idOf)]);
    if (hadAny !== this.ids.size > 0) this.deriveAgain();
  }

  private roomIn(limitBytes: number, values: ServerSettings['values']): number {
    if (this.ids.size === 0) return Infinity;
    const roomBytes = formerDataBytesIn(limitBytes, values);
    const usedBytes = this.node.memory.usedBytes();
    return usedBytes > FULL_FACTOR * roomBytes ? MIB * Math.ceil(usedBytes / MIB) : roomBytes;
  }
}

function isSmaller({ isObserver, knowsBudget, release, wantsOnlySnapshot }: ReplicaFeed): boolean {
  return release === NEWEST_RELEASE && !knowsBudget && !isObserver && !wantsOnlySnapshot;
}

function idOf({ name, nodeId }: ReplicaFeed): string {
  return nodeId || name;
}

/** What `maxmemory auto` is in 0.6.0. Below a limit of 500 MiB it is less there, but also in this version. */
export function formerDataBytesIn(
  limitBytes: number,
  values: Pick<ServerSettings['values'], 'repl-backlog-size' | 'repl-diskless-load'>,
): number {
  const bufferBytes = Math.max(values['repl-backlog-size'], Math.min(256 * MIB, limitBytes / 16));
  const copies = values['repl-diskless-load'] === 'swapdb' ? 2 : 1;
  return MIB * Math.max(1, Math.floor((0.88 * limitBytes - 140 * MIB - bufferBytes) / 1.08 / copies / MIB));
}
