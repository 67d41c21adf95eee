/**
 * UnwritableMasters: decides when a master that answers is replaced, because it gets no lease or its disk fails.
 *
 * The time counts only while the master keeps reporting its trouble and a replica does better. So an outage of the
 * config servers, which the replicas suffer too, a pause and a long command never add up to `unwritable-after-ms`.
 *
 * The first attempt is a planned switch, which loses nothing. It may time out, because a master does not send what it
 * could not write to its file. Then a failover follows, unless the master still serves under the lease of its group.
 * After that, the member is neither replaced nor chosen for this reason within `failover-interval-ms`.
 */
import { isFailpointOn } from '../../base';
import type { Group } from '../../slots';
import type { ControlHost } from '../control-host';
import { switchTarget } from './failover-requests';
import type { Monitor } from './monitor';

export interface Replacement {
  readonly kind: 'planned' | 'automatic';
  /** The member that is to be master; '' for the best one. */
  readonly target: string;
  readonly reason: string;
}

/** An older report or renewal says nothing about the present. */
const FRESH_MS = 1000;

export class UnwritableMasters {
  /** Since when the master of each group should be replaced, monotonic ms. */
  private readonly troubled = new Map<number, { readonly memberId: string; readonly sinceMs: number }>();
  /** The last attempt to replace each member. */
  private readonly attempts = new Map<string, { readonly kind: Replacement['kind']; readonly atMs: number }>();

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
  ) {}

  leadershipChanged(): void {
    this.troubled.clear();
  }

  /** Returns how the master is to be replaced now; null if it stays. Must be called often while the group serves. */
  check(group: Group): Replacement | null {
    const memberId = group.master!.id;
    const replacement = this.replacementOf(group);
    if (replacement === null) {
      this.troubled.delete(group.id);
      return null;
    }
    const known = this.troubled.get(group.id);
    const sinceMs = known?.memberId === memberId ? known.sinceMs : this.nowMs;
    this.troubled.set(group.id, { memberId, sinceMs });
    return this.nowMs - sinceMs >= this.host.state.settings['unwritable-after-ms'] ? replacement : null;
  }

  attempted(memberId: string, { kind }: Replacement): void {
    this.attempts.set(memberId, { kind, atMs: this.nowMs });
  }

  private replacementOf(group: Group): Replacement | null {
    const { monitor } = this;
    const { level, settings } = this.host.state;
    if (level === 0 || settings['unwritable-after-ms'] === 0 || isFailpointOn('unwritable-master-kept')) return null;
    const { id } = group.master!;
    const impairment = monitor.impairment(id, 0);
    if (impairment === null || !this.isAnswering(id)) return null;
    const hasDiskError = impairment.health === 'disk-error';
    const reason = `${id} ${hasDiskError ? 'cannot write to its disk' : 'gets no lease'}`;
    const failover = { kind: 'automatic', target: '', reason } as const;
    const fit = group.members.map((member) => member.id).filter((each) => this.isFit(group, each));
    const { report, leaseSource } = monitor.info(id)!;
    const tried = this.recentAttempt(id);
    if (fit.length === 0 || tried === 'automatic') return null;
    // A restarted master that has not got its role accepts no replica, so none can catch up.
    if (report.isPending) return failover;
    const target = switchTarget(monitor, group, fit, false);
    if (target === null) return null;
    if (tried === null) return { kind: 'planned', target, reason };
    return hasDiskError || leaseSource !== 'group' ? failover : null;
  }

  private isFit({ engine }: Group, memberId: string): boolean {
    if (!this.isAnswering(memberId) || this.monitor.impairment(memberId, 0) !== null) return false;
    if (engine === 'slotcache' && this.monitor.unheardMs(memberId) > FRESH_MS) return false;
    return this.recentAttempt(memberId) === null;
  }

  private isAnswering(memberId: string): boolean {
    const { isReachable, askedMs } = this.monitor.status(memberId);
    return isReachable && this.nowMs - askedMs <= FRESH_MS && !this.monitor.isBusy(memberId);
  }

  private recentAttempt(memberId: string): Replacement['kind'] | null {
    const { settings } = this.host.state;
    // Whatever the interval is, a switch is remembered until the failover that follows it is due.
    const leastMs = 2 * settings['switch-timeout-ms'] + settings['unwritable-after-ms'];
    const attempt = this.attempts.get(memberId);
    if (attempt === undefined) return null;
    return this.nowMs - attempt.atMs < Math.max(settings['failover-interval-ms'], leastMs) ? attempt.kind : null;
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
