/**
 * The structure of a cluster in one round: its masters, replicas, proxies and config servers, as redundancy and caps.
 *
 * What is broken comes from the alerts (faults.ts). This file adds what only the platform knows: its zones, hosts, load
 * balancers and tasks.
 */
import type { NodeKind } from '../../agent';
import { endpointOf, isRetiring, type NodeRecord } from '../clusters/records';
import type { ClusterMeasurement, GroupMeasurement } from '../history/cluster-meter';
import type { NodeMeasurement } from '../history/node-meter';
import { Scraped } from '../history/scraped';
import type { Faults } from './faults';
import { CAPS, type Cap } from './parts';
import { groupsText, type Redundancy } from './scoring';

/** What a running task does to the nodes of its cluster, by their ids. */
export interface Changes {
  /** The nodes that are being added or removed. */
  readonly passing: ReadonlySet<string>;
  /** The nodes that are being added, removed or restarted. */
  readonly changing: ReadonlySet<string>;
}

export class Structure {
  /** The samples of the config leader. There are none if no leader answers. */
  private readonly leader: Scraped;
  /** Groups that a task is building or taking apart are left out. */
  private readonly groups: readonly GroupMeasurement[];

  constructor(
    private readonly measured: ClusterMeasurement,
    private readonly changes: Changes,
    readonly faults: Faults,
  ) {
    const termOf = (scraped: Scraped): number => scraped.sum('slotcache_config_raft_term') ?? 0;
    const leaders = this.ofKind('config').flatMap(({ scraped }) =>
      scraped.sum('slotcache_config_is_leader') ? [scraped] : [],
    );
    this.leader = leaders.sort((a, b) => termOf(b) - termOf(a)).at(0) ?? new Scraped();
    this.groups = measured.groups.filter(({ members }) => !members.every(({ node }) => changes.passing.has(node.id)));
  }

  /** Whether other nodes reach this one. */
  isReached(node: NodeRecord): boolean {
    if (node.kind === 'proxy')
      return this.ofKind('balancer').some(({ scraped }) =>
        scraped.sum('haproxy_server_status', { server: node.id, state: 'UP' }),
      );
    const states = this.leader.all('slotcache_config_node_state', { node: endpointOf(node) });
    return states.some(({ labels }) => ['up', 'busy', 'no-lease', 'disk-error'].includes(labels['state']));
  }

  /** Returns the wall time of the last failover of the group, or 0 if it had none. */
  failedOverAtMs(group: number): number {
    return 1000 * (this.leader.sum('slotcache_config_last_failover_timestamp_seconds', { group: String(group) }) ?? 0);
  }

  /** Says for which groups automatic failover is paused; null for none. */
  pause(): string | null {
    const ids = this.measured.groups.map(({ id }) => id);
    const paused = ids.filter((id) => this.leader.sum('slotcache_config_failover_paused', { group: String(id) }));
    if (paused.length === 0) return null;
    return paused.length === ids.length
      ? 'all groups have automatic failover paused'
      : `${groupsText(paused)} automatic failover paused`;
  }

  /** The groups that have failed over since a wall time, and have a master now. */
  failedOverSince(wallMs: number): number[] {
    return this.groups
      .filter((group) => this.failedOverAtMs(group.id) > wallMs && this.hasMaster(group))
      .map(({ id }) => id);
  }

  redundancy(): Redundancy {
    const isSpread = (group: GroupMeasurement): boolean =>
      this.hasReplica(group) && new Set(this.working(group).map(({ node }) => node.zone)).size > 1;
    return {
      groupCount: this.groups.length,
      exposedGroups: this.groups.filter((group) => !isSpread(group)).map(({ id }) => id),
      proxyHostCount: new Set(this.serving('proxy').map(({ node }) => node.host)).size,
    };
  }

  *caps(): Iterable<Cap> {
    for (const { value } of this.faults.named('SlotcacheSlotsUnassigned'))
      yield CAPS.slotsUnserved(`${value} slots belong to no group`);
    const masterless = this.groups.filter((group) => !this.hasMaster(group)).map(({ id }) => id);
    if (masterless.length > 0)
      yield CAPS.noMaster(`${groupsText(masterless)} no master that ${this.lackOf(masterless)}`);
    const alone = this.groups.filter((group) => this.hasMaster(group) && !this.hasReplica(group)).map(({ id }) => id);
    if (alone.length > 0) yield CAPS.noReplica(`${groupsText(alone)} no replica that could take over`);
    yield* this.entranceCaps();
    const pause = this.pause();
    if (pause !== null) yield CAPS.failoverPaused(pause);
    const tolerance = this.leader.sum('slotcache_config_failure_tolerance');
    if (
      tolerance === undefined &&
      this.ofKind('config').every(({ presence }) => presence === 'up' || presence === 'down')
    )
      yield CAPS.noLeader('the config servers have no leader, so no group can fail over');
    else if ((tolerance ?? 1) < 1) yield CAPS.noTolerance('if one more config server fails, no group can fail over');
    // A task makes nodes come and go, which the config servers rightly report.
    if (this.changes.changing.size === 0) yield* this.faults.otherCaps();
  }

  /** What the masters of these groups fail to do, with the reasons that the config servers know. */
  private lackOf(groups: readonly number[]): string {
    const reasons = groups
      .flatMap((group) => this.faults.named('SlotcacheServerUnfit', group))
      .map(({ labels }) => `${labels['node']}: ${labels['state']}`);
    return reasons.length === 0 ? 'answers' : `can write (${reasons.join(', ')})`;
  }

  private *entranceCaps(): Iterable<Cap> {
    const balancers = this.ofKind('balancer');
    if (this.serving('proxy').length === 0 && !this.isAnyChanging(this.ofKind('proxy')))
      yield CAPS.noEntrance('no proxy answers');
    else if (
      balancers.length > 0 &&
      balancers.every(({ presence }) => presence === 'down') &&
      !this.isAnyChanging(balancers)
    )
      yield CAPS.noEntrance('no load balancer answers');
    for (const { node, presence, scraped } of balancers.filter((each) => !this.isAnyChanging([each]))) {
      const count = scraped.sum('haproxy_backend_active_servers') ?? Infinity;
      if (presence === 'down') yield CAPS.fewBackends(`${node.id} does not answer`);
      else if (count === 0) yield CAPS.noEntrance(`${node.id} has no proxy to send clients to`);
      else if (count === 1) yield CAPS.fewBackends(`${node.id} sends clients to only one proxy`);
    }
  }

  private hasMaster({ id }: GroupMeasurement): boolean {
    return this.faults.named('SlotcacheGroupNoMaster', id).length === 0;
  }

  private hasReplica({ id, members }: GroupMeasurement): boolean {
    return members.length > 1 && this.faults.named('SlotcacheGroupNoReplica', id).length === 0;
  }

  private working({ id, members }: GroupMeasurement): NodeMeasurement[] {
    const lost = [
      ...this.faults.named('SlotcacheServerDown', id),
      ...this.faults.named('SlotcacheReplicaLinkDown', id),
    ];
    return members.filter(
      (member) => this.mayRun(member) || !lost.some(({ labels }) => labels['pod'] === member.node.id),
    );
  }

  private serving(kind: NodeKind): NodeMeasurement[] {
    return this.ofKind(kind).filter((each) => each.presence === 'up' || this.mayRun(each));
  }

  /** It has not been scraped, but there is no reason to think that it is down. */
  private mayRun({ node, presence }: NodeMeasurement): boolean {
    return presence === 'unseen' || (presence === 'silent' && this.isReached(node));
  }

  isAnyChanging(nodes: readonly NodeMeasurement[]): boolean {
    return nodes.some(({ node }) => this.changes.changing.has(node.id));
  }

  private ofKind(kind: NodeKind): NodeMeasurement[] {
    return this.measured.nodes.filter(({ node }) => node.kind === kind && !isRetiring(node));
  }
}
