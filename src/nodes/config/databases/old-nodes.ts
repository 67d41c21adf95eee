/**
 * Nodes of older versions ignore homes, so they would send, move or remove the keys of a whole database by their own slots.
 *
 * No database becomes whole while such a node is there. One that comes later takes no part: a proxy or mirror gets no
 * lease, and a cache-server is a wrong node (failover/wrong-node.ts), which gets no role and is never promoted.
 */
import { followerCan, serverCan, type Group } from '../../../slots';
import { writeProxyAnswer } from '../../../parts/views';
import type { Operation } from '../api/config-reply';
import type { ControlHost, LeaseAnswer } from '../control-host';

/** The end of a sentence about such a node. */
export const TOO_OLD_FOR_HOMES = 'is too old for a cluster with whole databases; upgrade it';

/** Names a cache-server of these groups that is not known to be new; else ''. */
export function oldServerBlocker(groups: readonly Group[]): string {
  const members = groups.flatMap((group) => (group.engine === 'slotcache' ? group.members : []));
  const old = members.find((member) => !serverCan(member, 'homes'));
  return old ? `the cache-server ${old.id} has an older version, or has not answered yet; upgrade or remove it` : '';
}

/** The older proxies and mirrors, as the leader knows them from their renewals. */
export class OldFollowers {
  /** When each one last asked for a lease, by run id. The oldest time comes first. */
  private readonly seen = new Map<string, { readonly isMirror: boolean; readonly atMs: number }>();

  constructor(private readonly host: ControlHost) {}

  /** Must be called for each renewal of a proxy or mirror. Returns the answer if it gets no lease, and else null. */
  renewing(renewal: Extract<Operation, { does: 'renew' }>): LeaseAnswer | null {
    const { holder, runId, version } = renewal;
    const { state, world } = this.host;
    const { cluster, databases } = state.view;
    this.seen.delete(runId);
    if (followerCan(renewal, 'homes')) return null;
    this.forgetSilent();
    // A new follower says nothing either until it has a view.
    const isOld = version >= 0 && cluster !== '';
    if (isOld) this.seen.set(runId, { isMirror: holder === 'MIRROR', atMs: world.clock.monotonicMs() });
    if (!databases.needsHomes) return null;
    if (holder === 'MIRROR')
      return isOld
        ? { error: `REFUSED this mirror ${TOO_OLD_FOR_HOMES}` }
        : { values: [0, state.view.version, -1, cluster] };
    const refusal = isOld ? `this proxy ${TOO_OLD_FOR_HOMES}` : '';
    return { values: writeProxyAnswer(state.view.version, { leaseMs: 0, refusal, cluster }) };
  }

  has(runId: string): boolean {
    return this.seen.has(runId);
  }

  /** Names one that is running; else ''. */
  blocker(): string {
    this.forgetSilent();
    const proxy = [...this.host.state.proxies.values()].find(({ runId }) => this.seen.has(runId));
    if (proxy === undefined && ![...this.seen.values()].some(({ isMirror }) => isMirror)) return '';
    return `${proxy ? `proxy ${proxy.address}` : 'a cache-mirror'} has an older version; upgrade or stop it`;
  }

  private forgetSilent(): void {
    const { state, world } = this.host;
    for (const [runId, { atMs }] of this.seen) {
      if (world.clock.monotonicMs() - atMs < state.settings['lease-ms']) return;
      this.seen.delete(runId);
    }
  }
}
