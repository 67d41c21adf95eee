/**
 * GroupLease: the lease that a master gets from the other members of its group while no config server renews its own.
 *
 * The master holds it while it has a grant from *each* other member of its view, so a group of one always does. A
 * failover waits until one member, which the master is known to have in its view, grants nothing any more (grants.ts).
 * Therefore no partition lets two masters acknowledge. The model is the failsafe mode of Patroni.
 *
 * Grants are requested only when half of the ordinary lease is over. So none is outstanding after an ordinary crash, and
 * they do not delay its failover. They use connections of their own, because the replication link may be seconds behind.
 */
import { AwakeClock, isFailpointOn } from '../../../base';
import { isCacheServer, type ClusterView, type Member } from '../../../slots';
import { ConfigConnection, expectationOf, Lease, type Words } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { GRANT_MS_MAX } from './grants';
import type { LeaseGuard } from './lease-guard';

const REQUESTS_PER_GRANT = 8;
/** A connection that owes a reply for so long is replaced, because it may be half-open. */
const SILENCE_MS_MAX = 1000;
const TICK_GAP_MS_MAX = 200;

/** The time in which this process is the master of one epoch. */
export interface Tenure {
  readonly group: number;
  readonly epoch: number;
  /** An older view may lack members that can fence this master. */
  readonly viewVersion: number;
}

type GroupLeaseHost = Pick<DataNode, 'replication' | 'settings' | 'world'>;

export class GroupLease {
  /** Null while this node may not have the lease of its group. */
  private grantors: Grantor[] | null = null;
  private tenure: Tenure | null = null;
  private view: ClusterView | null = null;
  private readonly clock: AwakeClock;

  constructor(
    private readonly node: GroupLeaseHost,
    private readonly guard: LeaseGuard,
  ) {
    this.clock = new AwakeClock(node.world.clock, TICK_GAP_MS_MAX);
  }

  /** Must be called before a view is reported as in force, because from then on its members can fence this master. */
  follow(tenure: Tenure | null, view: ClusterView | null): void {
    if (tenure === this.tenure && view === this.view) return;
    const former = this.grantors ?? [];
    const kept = tenure === this.tenure ? former : [];
    const grantorOf = (member: Member): Grantor =>
      kept.find((each) => each.member.id === member.id && each.member.node === member.node) ??
      new Grantor(this.node, member, expectationOf(view!, member.id), () => this.update());
    this.tenure = tenure;
    this.view = view;
    this.grantors = otherMembers(tenure, view)?.map(grantorOf) ?? null;
    for (const grantor of former) if (this.grantors?.includes(grantor) !== true) grantor.close();
    this.update();
  }

  /** @param ownId the id of this node */
  tick(nowMs: number, ownId: string): void {
    const awakeMs = this.clock.nowMs(nowMs);
    if (this.grantors === null) return;
    const grantMs = Math.min(this.view!.settings['lease-ms'] ?? Infinity, GRANT_MS_MAX);
    if (this.guard.lease.leftMs(nowMs) > grantMs / 2) return this.close();
    const { formerEnd, formerId } = this.node.replication.history;
    const request = ['SLOTCACHE', 'GRANT', this.tenure!.epoch, grantMs, ownId, formerId, formerEnd];
    for (const grantor of this.grantors) grantor.ask(request, awakeMs, grantMs / REQUESTS_PER_GRANT);
  }

  /** Closes the connections. What was granted over them stays valid. */
  close(): void {
    for (const grantor of this.grantors ?? []) grantor.close();
  }

  private update(): void {
    const ends = this.grantors?.map(({ lease }) => lease.untilMs) ?? [-Infinity];
    this.guard.grantedByGroup(Math.min(...ends));
  }
}

/** Returns null if the view permits no lease of the group. */
function otherMembers(tenure: Tenure | null, view: ClusterView | null): Member[] | null {
  if (tenure === null || view === null || isFailpointOn('no-group-lease')) return null;
  if (view.version < tenure.viewVersion) return null;
  const group = view.group(tenure.group);
  if (group?.epoch !== tenure.epoch || group.state !== 'serving') return null;
  const others = group.members.filter(({ role }) => role === 'replica');
  return others.every(isCacheServer) ? others : null;
}

/** The connection to one member, and what it has granted. */
class Grantor {
  readonly lease = new Lease();
  private connection: ConfigConnection | null = null;
  private isWaiting = false;
  private askedMs = -Infinity;
  private lastFailure = '';

  constructor(
    private readonly node: GroupLeaseHost,
    readonly member: Member,
    private readonly expectation: readonly Words[],
    private readonly granted: () => void,
  ) {}

  ask(request: Words, awakeMs: number, intervalMs: number): void {
    if (awakeMs - this.askedMs < (this.isWaiting ? SILENCE_MS_MAX : intervalMs)) return;
    if (this.isWaiting) this.fail(this.connection, 'it does not answer');
    this.askedMs = awakeMs;
    this.isWaiting = true;
    if (this.connection === null) this.dial(request);
    else this.send(this.connection, request);
  }

  close(): void {
    const { connection } = this;
    this.connection = null;
    this.isWaiting = false;
    connection?.close();
  }

  private dial(request: Words): void {
    const { masterauth, masteruser } = this.node.settings.values;
    const { host, port } = this.member;
    const login = masterauth === '' ? [] : [['AUTH', masteruser || 'default', masterauth]];
    const mustSucceed = (reply: unknown): void => {
      if (reply instanceof Error) this.fail(connection, reply.message);
    };
    const opened = (): void => {
      for (const words of [...login, ...this.expectation]) connection.send(words, mustSucceed);
      this.send(connection, request);
    };
    const connection = new ConfigConnection({ host, port }, { opened, pushed: () => undefined, lost: mustSucceed });
    this.connection = connection;
    try {
      connection.begin(this.node.replication.replicaRole.connect);
    } catch (error) {
      mustSucceed(error);
    }
  }

  private send(connection: ConfigConnection, request: Words): void {
    const { clock } = this.node.world;
    const sentMs = clock.monotonicMs();
    connection.send(request, (reply) => {
      if (connection !== this.connection) return;
      if (typeof reply !== 'number')
        return this.fail(connection, reply instanceof Error ? reply.message : 'its reply is invalid');
      this.isWaiting = false;
      this.lastFailure = '';
      this.lease.renewed(sentMs, Math.min(reply, GRANT_MS_MAX), clock.monotonicMs());
      this.granted();
    });
  }

  private fail(connection: ConfigConnection | null, reason: string): void {
    if (connection !== this.connection) return;
    this.close();
    if (reason !== this.lastFailure) this.node.world.log('warning', `${this.member.id} grants no lease: ${reason}`);
    this.lastFailure = reason;
  }
}
