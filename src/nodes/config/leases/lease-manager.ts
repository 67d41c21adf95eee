/**
 * LeaseManager: grants leases to masters and proxies, and tells a change of master how long to wait until old leases
 * have ended (fencing). Only the leader grants leases.
 *
 * A renewal is answered after a majority has confirmed that this node leads, and from the newest state. So a replaced
 * leader cannot grant a lease that its successor does not count (failover/lease-table.ts). From the moment when this
 * leader *proposes* a change of master, before it is decided, the master of that group gets no new lease. Therefore
 * fencing only has to wait for leases that were granted earlier. Leases are resumed when the change is refused or has
 * ended, or when this node loses the leadership.
 *
 * A data node is identified by its run id. After a restart it is unassigned until the state accepts its new run id
 * (reconciler.ts).
 *
 * A proxy also serves other groups, so it is treated differently. If it does not have the view in which a change of
 * master began, it can still renew an existing lease, but only for one lease duration after the beginning of the
 * change. After that, or if it has no lease, it gets none until it has that view. So a proxy that is alive but stuck
 * cannot delay a group for ever, and a proxy that fencing did not wait for cannot act by the old view.
 * A proxy without a lease still uses the masters that have a node id. They are their own fence.
 *
 * Times are monotonic ms of this process, because the wall clock may jump.
 */
import { isFailpointOn } from '../../../base';
import { CLOCK_RATE_MARGIN, isBefore, LeaseTable } from '../../../failover';
import { type Group } from '../../../slots';
import { writeProxyAnswer, writeServerAnswer, type Duty, type ServerLeaseAnswer } from '../../../parts/views';
import type { ControlHost, ControlPart, Figures, LeaseAnswer } from '../control-host';
import { DEFAULT_PRIORITY } from '../failover/info-reader';
import type { Monitor } from '../failover/monitor';
import type { ForkPoint } from '../state/records';
import type { ConfigState } from '../state/state';
import { MemberIndex } from './member-index';

/** A lease with so much time left is not in a hurry. */
const AMPLE_LEASE_MS = 400;

/** A change that proxies must obey before it goes on. `mark` tells it from earlier changes of its subject. */
interface Barrier {
  readonly subject: string;
  readonly mark: number;
  /** The first view that has it. For a change of master, that is the view in which its mark is first seen. */
  readonly version: number;
}

function barriersOf({ failovers, view }: ConfigState): Barrier[] {
  const since = (subject: string, version: number): Barrier => ({ subject, mark: version, version });
  return [
    ...Array.from(failovers.values(), ({ epoch, group }) => ({
      subject: `group ${group}`,
      mark: epoch,
      version: view.version,
    })),
    since('dual write', view.dualWrite?.version ?? 0),
    ...view.moves.map(({ hold }) => since('hold', hold)),
    ...view.databases.entries.map((entry) => since('mode', entry.change?.version ?? entry.since ?? 0)),
  ].filter(({ version }) => version > 0);
}

/** It is only called on the leader, after a majority has confirmed that it leads. */
export class LeaseManager implements ControlPart {
  /** A proxy has reported that a newer view is in force there. */
  onCaughtUp: () => void = () => undefined;

  /** Leases of data nodes by member id, whichever process runs there. */
  private readonly servers = new LeaseTable();
  /** By member id: the process that got the last lease, and when the leases of processes before it have expired. */
  private readonly lastHolders = new Map<string, { readonly runId: string; readonly earlierEndMs: number }>();
  /** Leases of proxies by run id. */
  private readonly proxies = new LeaseTable();
  private readonly memberIndex = new MemberIndex();
  private readonly suspendedGroups = new Set<number>();
  /** Groups with a proposed, undecided `confirm-members`. */
  private readonly confirming = new Set<number>();
  /** The last barrier of each subject, and when this node saw it. */
  private readonly begun = new Map<string, Barrier & { readonly atMs: number }>();
  private seenVersion = -1;
  /** The longest `lease-ms` that was ever set, because a former leader may have granted it. */
  longestLeaseMs = 0;

  constructor(
    private readonly host: ControlHost,
    private readonly monitor: Pick<Monitor, 'renewed' | 'busyMembers' | 'info' | 'clocks'>,
  ) {}

  start(): void {
    this.stateChanged();
  }

  stop(): void {
    this.suspendedGroups.clear();
    this.begun.clear();
    this.seenVersion = -1;
  }

  leadershipChanged(): void {
    this.suspendedGroups.clear();
    this.confirming.clear();
    if (!this.host.isLeader) return;
    const sinceMs = isFailpointOn('wall-clock-lease') ? this.nowMs : this.host.leaderSinceMs;
    this.lastHolders.clear();
    this.servers.begin(sinceMs, this.longestLeaseMs);
    this.proxies.begin(sinceMs, this.longestLeaseMs);
  }

  stateChanged(): void {
    const { view, settings, proxies } = this.host.state;
    if (view.version === this.seenVersion) return;
    this.longestLeaseMs = Math.max(this.longestLeaseMs, settings['lease-ms']);
    const barriers = barriersOf(this.host.state);
    // Views that this node has not seen one by one may have had any barrier.
    if (view.version > this.seenVersion + 1)
      barriers.unshift({ subject: 'snapshot', mark: view.version, version: view.version });
    this.seenVersion = view.version;
    for (const barrier of barriers) {
      const last = this.begun.get(barrier.subject);
      if (barrier.mark !== last?.mark && barrier.version > (last?.version ?? -1))
        this.begun.set(barrier.subject, { ...barrier, atMs: this.nowMs });
    }
    const runs = new Set([...proxies.values()].map(({ runId }) => runId));
    this.proxies.forgetLapsed(this.nowMs, (holder) => runs.has(holder));
  }

  /** Grants no more leases to the master of a group. Called before a change of master is proposed. */
  suspend(group: number): void {
    this.suspendedGroups.add(group);
  }

  /** Grants leases to the group again. Called when the change was refused or has ended. */
  resume(group: number): void {
    this.suspendedGroups.delete(group);
  }

  /** Fences and silences count from the answer. So no data node is kept waiting, nor is a proxy that fences stock servers. */
  isRoutine(runId: string, version: number): boolean {
    const { state } = this.host;
    if (version !== state.view.version || state.failovers.size > 0) return false;
    return (
      this.proxies.versionOf(runId) === version &&
      (this.proxies.grantedMs(runId) ?? -Infinity) + state.settings['lease-ms'] - this.nowMs > AMPLE_LEASE_MS &&
      state.view.groups.every(({ engine }) => engine === 'slotcache')
    );
  }

  renewServer(runId: string, version: number): LeaseAnswer {
    if (!this.host.isLeader) return { error: 'NOQUORUM this config server does not lead' };
    const { settings } = this.host.state;
    const member = this.memberIndex.of(this.host.state, runId);
    if (member === null) return this.answer('unassigned', null);
    const { group } = member;
    this.servers.acknowledge(member.id, version);
    this.monitor.renewed(member.id);
    if (group.master!.id === member.id) this.confirmMembers(group, version);
    if (group.state !== 'serving' || this.suspendedGroups.has(group.id)) return this.answer('wait', group);
    const { master, id } = group;
    if (master!.id === member.id) {
      this.lastHolders.set(member.id, { runId, earlierEndMs: this.serverFenceEndsMs(member.id, runId) });
      this.servers.grant(member.id, settings['lease-ms'], this.nowMs);
      return this.answer('serve', group, {
        leaseMs: settings['lease-ms'],
        candidates: this.candidatesIn(group),
        confirmersNumber: this.host.state.members.get(member.id)!.confirmers?.number,
      });
    }
    const fork = this.forkOf(id, member.id);
    const { host, port } = master!;
    return this.answer('follow', group, {
      host,
      port,
      forkStream: fork?.stream ?? '',
      forkOffset: fork?.offset ?? -1,
      isBehind: this.host.state.members.get(member.id)?.gap !== undefined,
    });
  }

  /** The replicas that may confirm writes. */
  private candidatesIn({ master, members }: Group): ServerLeaseAnswer['candidates'] {
    const { host, monitor } = this;
    const replicas = members.filter(({ role }) => role === 'replica');
    return replicas.flatMap(({ id, zone }) => {
      const { gap, runId } = host.state.members.get(id)!;
      const priority = monitor.info(id)?.report.priority ?? DEFAULT_PRIORITY;
      const rank = monitor.clocks.isWrong(id) ? Number.MAX_SAFE_INTEGER : priority;
      const isInOtherZone = zone !== '' && !['', zone].includes(master?.zone ?? '');
      return priority === 0 || runId === '' ? [] : { runId, rank, isInSync: gap === undefined, isInOtherZone };
    });
  }

  /** Where the group has left the stream of this member's data; else the fork of the last change of master. */
  private forkOf(group: number, memberId: string): ForkPoint | undefined {
    const { lineages, partings, reports } = this.host.state;
    const entryOf = (stream: string | undefined) => lineages.get(group)?.find((each) => each.stream === stream);
    const last = partings.get(group);
    const report = this.monitor.info(memberId)?.report;
    // The last master may have begun a stream for its first replica, and then have been too busy to report that.
    const isOutdated =
      report?.role === 'master' &&
      !report.isPending &&
      isBefore(lineages.get(group) ?? [], report.stream, last?.stream ?? '') &&
      reports.filter((each) => each.group === group).at(-1)?.formerMaster === memberId;
    const entry = [isOutdated ? undefined : report?.stream, last?.stream]
      .map(entryOf)
      .find((each) => each?.keptUntil !== undefined);
    return entry === undefined ? last : { stream: entry.stream, offset: entry.keptUntil! };
  }

  /** Records that the master knows the members of the view with this version, so that they can fence it. */
  private confirmMembers({ id: group, members }: Group, version: number): void {
    const { state } = this.host;
    const isNews = members.some(({ id }) => (state.members.get(id)?.unconfirmedSince ?? Infinity) <= version);
    if (!isNews || version > state.view.version || this.confirming.has(group)) return;
    this.confirming.add(group);
    this.host.propose({ does: 'confirm-members', group, version }, 'reconciler', () => this.confirming.delete(group));
  }

  renewProxy(runId: string, version: number): LeaseAnswer {
    if (!this.host.isLeader) return { error: 'NOQUORUM this config server does not lead' };
    // The state may have changed in this turn, and the parts are notified only at its end.
    this.stateChanged();
    const { proxies, view, settings } = this.host.state;
    const isKnown = [...proxies.values()].some((proxy) => proxy.runId === runId);
    if (!isKnown) return { error: 'UNREGISTERED this proxy must register' };
    const isNewer = version > this.proxies.versionOf(runId);
    this.proxies.acknowledge(runId, version);
    if (isNewer) this.onCaughtUp();
    const leaseMs = settings['lease-ms'];
    const graceMs = this.nowMs < this.proxies.mayHoldUntilMs(runId) ? leaseMs * CLOCK_RATE_MARGIN : 0;
    const missed = [...this.begun.values()].find(
      (change) => change.version > version && this.nowMs - change.atMs >= graceMs,
    );
    const news = { cluster: view.cluster, busy: this.monitor.busyMembers() };
    if (missed !== undefined) {
      const refusal = `the view ${missed.version} is not in force at this proxy`;
      return { values: writeProxyAnswer(view.version, { leaseMs: 0, refusal, ...news }) };
    }
    this.proxies.grant(runId, leaseMs, this.nowMs);
    return { values: writeProxyAnswer(view.version, { leaseMs, refusal: '', ...news }) };
  }

  /**
   * When the lease of a member has certainly expired, monotonic ms.
   * @param exceptRunId the leases that this leader granted to this process do not count
   */
  serverFenceEndsMs(memberId: string, exceptRunId: string | null = null): number {
    const last = this.lastHolders.get(memberId);
    return last?.runId === exceptRunId ? last.earlierEndMs : this.servers.mayHoldUntilMs(memberId);
  }

  /**
   * Number of proxies that may still act by a view older than `version`: they have not reported a newer one, and their
   * lease may not have expired. Proxies that were removed from the state are counted too, as are those that only a
   * former leader knew.
   */
  proxiesBehind(version: number): number {
    const runs = new Set([...this.host.state.proxies.values()].map(({ runId }) => runId));
    for (const holder of this.proxies.known) runs.add(holder);
    const behind = [...runs].filter(
      (run) => this.proxies.versionOf(run) < version && this.nowMs < this.proxies.mayHoldUntilMs(run),
    );
    return behind.length > 0 ? behind.length : this.nowMs < this.proxies.formerUntilMs ? 1 : 0;
  }

  isAnyMemberBehind(version: number): boolean {
    return [...this.host.state.members.keys()].some((id) => this.servers.versionOf(id) < version);
  }

  /** Whether every registered proxy has reported this view or a newer one, with or without a lease. */
  haveAllProxies(version: number): boolean {
    return [...this.host.state.proxies.values()].every(({ runId }) => this.proxies.versionOf(runId) >= version);
  }

  get nowMs(): number {
    const { clock } = this.host.world;
    return isFailpointOn('wall-clock-lease') ? clock.wallMs() : clock.monotonicMs();
  }

  /** The lease and view version of a proxy or data node. */
  describe(runId: string): Figures {
    const member = this.memberIndex.of(this.host.state, runId);
    const table = member === null ? this.proxies : this.servers;
    const holder = member?.id ?? runId;
    const grantedMs = table.grantedMs(holder);
    const leftMs = grantedMs === null ? 0 : table.mayHoldUntilMs(holder) - this.nowMs;
    return {
      'lease-left-ms': Math.max(0, Math.round(leftMs)),
      version: table.versionOf(holder),
      'renewed-ms-ago': grantedMs === null ? -1 : Math.round(this.nowMs - grantedMs),
    };
  }

  private answer(duty: Duty, group: Group | null, details: Partial<ServerLeaseAnswer> = {}): LeaseAnswer {
    return {
      values: writeServerAnswer({
        leaseMs: 0,
        viewVersion: this.host.state.view.version,
        duty,
        group: group?.id ?? -1,
        epoch: group?.epoch ?? 0,
        host: '',
        port: 0,
        forkStream: '',
        forkOffset: -1,
        cluster: this.host.state.view.cluster,
        // The clock of a process that is not identified yet has had no vote.
        clusterMs: group === null ? undefined : this.monitor.clocks.clusterMs,
        ...details,
      }),
    };
  }
}
