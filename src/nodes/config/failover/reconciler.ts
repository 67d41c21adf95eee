/**
 * Reconciler: gives data nodes the roles that the state has for them. It works on the leader only.
 *
 * Our own nodes learn their role from the answer to each lease renewal. For them, the reconciler records run ids.
 * Stock servers are sent commands, until INFO shows that they have the right role. A member that follows no master or
 * the wrong one gets REPLICAOF, and CONFIG REWRITE, so that it is still a replica after a restart. The clients of a
 * former master are disconnected, so that a client that wrote to it directly and not through a proxy notices the
 * change. Before each command a majority confirms that this node leads and that its state is the newest. Otherwise a
 * replaced leader that does not know it yet could attach the new master to the old one.
 *
 * The state records the run id of each member's process. A restarted process has a new run id, and gets no role until
 * the state accepts it: replicas are accepted at once, masters only if they lack no data (failover/verdict.ts).
 * The node id in the view follows the accepted process. A wrong node is unreachable for all this (wrong-node.ts).
 *
 * The state also records the replication streams of the masters (failover/replication-history.ts), as soon as they are
 * seen.
 *
 * A stock master that restarts with less data than its replicas would make them discard theirs as soon as they
 * synchronize. When the reconciler sees such a master, it at once makes each replica follow its own address. That
 * prevents the synchronization and keeps the replica's position in the stream, so the failover finds its data complete.
 * This is not guaranteed: a replica that reconnects before a config server has noticed the restart is overwritten.
 * Stock masters wait 5 s for more replicas before they send a snapshot (`repl-diskless-sync-delay`), and config servers
 * check ten times per second.
 */
import { isIP } from 'node:net';
import { isFailpointOn } from '../../../base';
import {
  CLOCK_RATE_MARGIN,
  isRecorded,
  isRestarted,
  positionOf,
  verdictOnRestart,
  type MemberReport,
} from '../../../failover';
import type { Group, Member } from '../../../slots';
import type { ControlHost, ControlPart } from '../control-host';
import type { Monitor } from './monitor';
import { STREAM_CHARS_MAX } from '../state/records';
import type { GroupWatch } from './group-watch';

/** Time between two commands to one member, and between two checks of all members. */
const ORDER_AGAIN_MS = 1000;
const CHECK_MS = 500;

export class Reconciler implements ControlPart {
  /** When each member last got a command or was part of a proposal, monotonic ms. */
  private readonly orderedMs = new Map<string, number>();
  /** Groups with a proposed, undecided `note-stream`. */
  private readonly noting = new Set<number>();
  private readonly seen = new Map<number, string>();
  private cancelCheck: (() => void) | null = null;

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Monitor,
    private readonly watch: GroupWatch,
  ) {
    monitor.listeners.push((memberId) => this.memberChanged(memberId));
  }

  start(): void {
    this.leadershipChanged();
  }

  stop(): void {
    this.cancelCheck?.();
    this.cancelCheck = null;
    this.orderedMs.clear();
    this.noting.clear();
  }

  leadershipChanged(): void {
    this.stop();
    this.seen.clear();
    if (this.host.isLeader) this.cancelCheck = this.host.world.timers.every(CHECK_MS, () => this.checkAll());
  }

  /** Checks groups whose epoch or state has changed at once, not only at the next interval. */
  stateChanged(): void {
    if (!this.host.isLeader) return;
    for (const { id, epoch, state } of this.host.state.view.groups) {
      const change = `${epoch} ${state}`;
      if (this.seen.get(id) === change) continue;
      this.seen.set(id, change);
      this.host.world.timers.after(0, () => this.checkGroup(id, true));
    }
  }

  /** The monitor has a new INFO of this member. */
  private memberChanged(memberId: string): void {
    if (!this.host.isLeader) return;
    const found = this.find(memberId);
    if (found !== null) this.checkMember(found.group, found.member);
  }

  private checkAll(): void {
    for (const { id } of this.host.state.view.groups) this.checkGroup(id, false);
  }

  private checkGroup(id: number, isChanged: boolean): void {
    const group = this.host.state.view.group(id);
    if (group === null || !this.host.isLeader) return;
    for (const member of group.members) {
      if (isChanged) this.orderedMs.delete(member.id);
      this.checkMember(group, member);
    }
  }

  private checkMember(group: Group, member: Member): void {
    const { report, isReachable } = this.monitor.status(member.id);
    if (report === null || !isReachable) return;
    if (group.master?.id === member.id) this.noteStream(group, report);
    if (!this.isDue(member.id)) return;
    if (this.identify(group, member, report)) return;
    if (group.engine === 'redis' && this.ordersFor(group, member, report) !== null) {
      this.orderedMs.set(member.id, this.nowMs);
      this.host.confirm((isConfirmed) => {
        if (isConfirmed) this.order(member.id);
      });
    }
  }

  /** Proposes to record a new run id if the process is accepted, or the first sync of an added replica. Returns whether it did. */
  private identify(group: Group, { id, node: knownNode }: Member, report: MemberReport): boolean {
    const known = this.host.state.members.get(id)?.runId;
    const node = this.monitor.info(id)?.node || undefined;
    const { members, lineages } = this.host.state;
    const isSynchronized =
      members.get(id)?.priorStream !== undefined &&
      report.isLinkUp &&
      isRecorded(lineages.get(group.id) ?? [], report.stream);
    const isSame = known === report.runId && knownNode === node && !isSynchronized;
    if (known === undefined || isSame || report.runId === '' || report.isLoading) return false;
    if (id === group.master?.id) {
      if (group.state !== 'serving' || verdictOnRestart(this.watch.evidenceOf(group)) !== 'stays') return false;
      if (known !== report.runId && this.mayStillServe(group.master)) return false;
    }
    this.orderedMs.set(id, this.nowMs);
    this.host.propose(
      {
        does: 'identify-member',
        group: group.id,
        memberId: id,
        runId: report.runId,
        ...(node !== undefined && { node }),
        ...(isSynchronized && { isSynchronized }),
        ...(id === group.master?.id && ![report.runId, ''].includes(known) && { parting: positionOf(report) }),
      },
      'reconciler',
      () => {},
    );
    return true;
  }

  /**
   * Whether the former process of a master may still have its lease. Two processes cannot listen on one IP address, but a
   * name can lead to a new machine while the old one runs.
   */
  private mayStillServe({ host, id, node }: Member): boolean {
    if (node === undefined || isIP(host) !== 0) return false;
    const unheardMs = Math.min(this.monitor.unheardMs(id), this.nowMs - this.host.leaderSinceMs);
    return unheardMs < this.host.state.settings['lease-ms'] * CLOCK_RATE_MARGIN;
  }

  /** Proposes to record the master's replication stream unless it is recorded as the present one. */
  private noteStream({ id: group, epoch, state, master }: Group, report: MemberReport): void {
    const { stream, offset, formerOffset, role, runId, isLoading, isPending } = report;
    const { members, lineages } = this.host.state;
    if (state !== 'serving' || role !== 'master' || isLoading || isPending) return;
    if (stream === '' || stream.length > STREAM_CHARS_MAX) return;
    const last = lineages.get(group)?.at(-1);
    if (members.get(master!.id)?.runId !== runId || (last?.stream === stream && last.keptUntil === undefined)) return;
    if (this.noting.has(group)) return;
    this.noting.add(group);
    const era = { stream, since: formerOffset >= 0 ? formerOffset : Math.max(0, offset) };
    this.host.propose({ does: 'note-stream', group, epoch, era }, 'reconciler', () => this.noting.delete(group));
  }

  /** Sends the commands. They are computed again, because the state may have changed since the first check. */
  private order(memberId: string): void {
    const found = this.find(memberId);
    const { report } = this.monitor.status(memberId);
    if (found === null || report === null) return;
    const orders = this.ordersFor(found.group, found.member, report);
    if (orders === null) return;
    this.host.world.log('notice', `${memberId}: ${orders[0].join(' ')}`);
    if (report.role === 'master' && report.hasKeys)
      this.host.world.log(
        'warning',
        `${memberId} is a master with keys; they give way to those of group ${found.group.id}`,
      );
    for (const words of orders) {
      this.monitor.command(memberId, words, (reply) => {
        if (words[0] !== 'REPLICAOF') return;
        if (reply instanceof Error) this.host.world.log('warning', `${memberId}: ${reply.message}`);
        this.monitor.ask(memberId);
      });
    }
  }

  /** The commands for a stock member; null if it has the right role already, or if that cannot be decided yet. */
  private ordersFor(group: Group, member: Member, report: MemberReport): readonly (readonly string[])[] | null {
    const { master } = group;
    if (group.engine !== 'redis' || master === null) return null;
    // A new process shows whose data it has only when it has loaded them.
    if (report.isLoading && report.runId !== this.host.state.members.get(member.id)?.runId) return null;
    const evidence = this.watch.isCalm(group) ? null : this.watch.evidenceOf(group);
    if (evidence !== null && typeof verdictOnRestart(evidence) !== 'string') return this.detach(group, member, report);
    const hasNewProcess = evidence !== null && isRestarted(evidence);
    if (group.state !== 'serving') return null;
    if (member.id === master.id) {
      return report.role === 'replica' && !hasNewProcess ? [['REPLICAOF', 'NO', 'ONE']] : null;
    }
    const isAttached =
      report.role === 'replica' && report.masterHost === master.host && report.masterPort === master.port;
    if (isAttached || isFailpointOn('demoted-master-not-repointed')) return null;
    if (hasNewProcess) return null;
    const attach = [
      ['REPLICAOF', master.host, String(master.port)],
      ['CONFIG', 'REWRITE'],
    ];
    if (report.role === 'replica') return attach;
    // Disconnects clients that a planned switch has paused, and those that wrote to this server directly.
    return [...attach, ['CLIENT', 'KILL', 'TYPE', 'normal'], ['CLIENT', 'UNPAUSE']];
  }

  /**
   * The command that keeps a replica from synchronizing with a master that was restarted with less data; null unless
   * the replica still follows that master.
   */
  private detach({ id, master }: Group, member: Member, report: MemberReport): readonly (readonly string[])[] | null {
    if (member.id === master!.id || report.role !== 'replica' || this.host.state.isPaused(id)) return null;
    if (report.masterHost !== master!.host || report.masterPort !== master!.port) return null;
    return [['REPLICAOF', member.host, String(member.port)]];
  }

  private isDue(memberId: string): boolean {
    return this.nowMs - (this.orderedMs.get(memberId) ?? -Infinity) >= ORDER_AGAIN_MS;
  }

  private find(memberId: string): { readonly group: Group; readonly member: Member } | null {
    const group = this.monitor.memberIndex.at(this.host.state, memberId)?.group;
    return group === undefined ? null : { group, member: group.members.find(({ id }) => id === memberId)! };
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }
}
