/**
 * Replicas: chooses the server for a read with the policy `nearest`: a current replica in the proxy's zone, else the
 * master, else a current replica elsewhere. Each slot keeps its replica, so that two reads of a key see the same
 * progress.
 */
import { ascii, globMatch } from '../../../base';
import { FLAG_RUNS_SCRIPT, FLAG_WRITE, type CommandArguments, type CommandSpec } from '../../../commands';
import { infoField } from '../../../parts/metrics';
import { encodeCommand } from '../../../resp';
import type { ClusterView, Group, Member, SlotId } from '../../../slots';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { eachKeyName, isPlainRead } from '../routing/command-facts';
import { FORWARD, SPLIT } from '../routing/route';
import { Backend } from '../servers/backend';
import { ReplicaReader } from './replica-reader';

const MEASURE_EVERY_MS = 100;
const OFFSETS_KEPT = 600;
const QUESTION = encodeCommand(['INFO', 'replication']);

export class Replicas {
  /** Whether the settings send some reads of every client to replicas. */
  isForAllClients = false;
  private readonly groups = new Map<number, ReplicaGroup>();
  private patterns: readonly Uint8Array[] = [];
  /** Offsets are not measured until a read could have used a replica. */
  private cancelMeasuring: (() => void) | null = null;

  constructor(private readonly node: ProxyNode) {}

  get backends(): Backend[] {
    return [...this.groups.values()].flatMap(({ backends }) => backends);
  }

  configure(): void {
    const { values } = this.node.settings;
    this.patterns = values['read-nearest-keys'].map((pattern) => Buffer.from(pattern));
    this.isForAllClients = values['read-from'] === 'nearest' || this.patterns.length > 0;
    this.follow(this.node.router.view);
  }

  /** Must be called for each command before `serverFor`. Returns false if the command was parked. */
  keepsOrder(session: Session, spec: CommandSpec, decision: number): boolean {
    if (session.reader === null && !this.isForAllClients) return true;
    const reader = session.ensureReader();
    const hasKeys = decision === FORWARD || decision === SPLIT;
    reader.mayUseReplica =
      hasKeys &&
      isPlainRead(spec) &&
      !this.node.external.isHolding &&
      session.tracker === null &&
      session.watch === null &&
      this.wantsNearest(reader, spec, session.command);
    const mayWrite = (spec.flags & (FLAG_WRITE | FLAG_RUNS_SCRIPT)) !== 0;
    return !mayWrite || reader.beginWrite(decision === FORWARD ? this.node.route.slot : null);
  }

  serverFor({ connection, lane, reader, reply, zoneStatus }: Session, slot: SlotId): Backend | null {
    const { backends, settings, statistics } = this.node;
    const master = backends.of(slot, lane);
    if (reader === null || !reader.mayUseReplica || master === null || master === backends.held(reply.protocol))
      return master;
    // Without a lease the proxy may miss a move, and only the master is certain to know of it.
    const hasChoice = master.group.members.length > 1 && this.node.mayServe;
    const server = (hasChoice ? this.replicaFor(reader, master, slot, reply.protocol) : null) ?? master;
    const { role, zone } = server.member;
    const isNear = zoneStatus === null ? connection.isLocal : zoneStatus === 'local';
    const place = zone !== settings.values['zone'] ? 'remote' : isNear ? 'local' : 'unknown';
    statistics.readRoutes[place][role]++;
    return server;
  }

  private replicaFor(reader: ReplicaReader, master: Backend, slot: SlotId, protocol: 2 | 3): Backend | null {
    const { backends, settings, world } = this.node;
    const { near, remote } = this.groups.get(master.group.id) ?? this.add(master.group);
    const writtenMs = reader.writtenByMs(slot, world.clock);
    const needsWrites = writtenMs === Infinity || (reader.readsOwnWrites ?? settings.values['read-your-writes']);
    const sinceMs = Math.max(
      this.node.beginTurn() - settings.values['read-lag-max'],
      needsWrites ? writtenMs : -Infinity,
      // A replica that is not current since then may lack keys that have moved to its group.
      backends.layoutMs,
    );

    const replica =
      choose(near, slot, protocol, sinceMs) ?? (master.isAway ? choose(remote, slot, protocol, sinceMs) : null);
    if (replica !== null) reader.beginReplicaRead(slot);
    return replica;
  }

  /** Forgets the groups whose members or roles have changed, or all if the proxy's zone has. */
  follow(view: ClusterView): void {
    for (const [id, { backends, group, zone }] of this.groups) {
      for (const backend of backends) backend.isPreambleDue = true;
      if (
        zone === this.node.settings.values['zone'] &&
        JSON.stringify(view.group(id)?.members) === JSON.stringify(group.members)
      )
        continue;
      this.groups.delete(id);
      for (const backend of backends) backend.close();
    }
  }

  stop(): void {
    this.cancelMeasuring?.();
  }

  private wantsNearest({ policy }: ReplicaReader, spec: CommandSpec, args: CommandArguments): boolean {
    if (policy !== null) return policy === 'nearest';
    const matches = (key: Uint8Array): boolean =>
      this.patterns.some((pattern) => globMatch(pattern, 0, pattern.length, key, 0, key.length, false));
    if (this.node.settings.values['read-from'] === 'nearest') return true;
    for (const key of eachKeyName(spec, args)) if (!matches(ascii(key))) return false;
    return true;
  }

  private add(group: Group): ReplicaGroup {
    const { groups, node } = this;
    const added = new ReplicaGroup(node, group);
    groups.set(group.id, added);
    added.measure();
    // They must be connected before the master fails.
    for (const replica of added.remote) for (const protocol of [2, 3] as const) replica.backendFor(protocol);
    this.cancelMeasuring ??= node.world.timers.every(MEASURE_EVERY_MS, () => groups.forEach((each) => each.measure()));
    return added;
  }
}

function choose(replicas: readonly Replica[], slot: number, protocol: 2 | 3, sinceMs: number): Backend | null {
  for (let i = 0; i < replicas.length; i++) {
    const replica = replicas[(slot + i) % replicas.length];
    const backend = replica.currentAtMs > sinceMs ? replica.backendFor(protocol) : null;
    if (backend !== null) return backend;
  }
  return null;
}

export class Replica {
  /** It has all writes that were answered before this time, monotonic ms. */
  currentAtMs = -Infinity;
  readonly backends = new Map<2 | 3, Backend>();

  constructor(
    private readonly node: ProxyNode,
    readonly member: Member,
    private readonly group: Group,
  ) {}

  /** Returns null unless the replica takes commands at once: a read never waits for a replica. */
  backendFor(protocol: 2 | 3): Backend | null {
    const { backends, group, member, node } = this;
    // A replica also serves while its group has no master, so it is told no epoch.
    if (!backends.has(protocol))
      backends.set(protocol, new Backend(node, member, { ...group, engine: 'redis', state: 'serving' }, protocol));
    const backend = backends.get(protocol)!;
    if (backend.state === 'idle') backend.open();
    return backend.takesCommands ? backend : null;
  }
}

/**
 * The replicas of one master, and how current each of them is.
 *
 * The proxy asks all members for their offsets. If a replica has reached an offset that the master reported, it has all
 * writes that were answered before that question was sent. So its lag is measured by the proxy's clock alone.
 */
export class ReplicaGroup {
  readonly zone: string;
  /** The replicas in the zone of the proxy, and those in other zones. */
  readonly near: readonly Replica[];
  readonly remote: readonly Replica[];
  private readonly offsets: { readonly askedMs: number; readonly replicationId: string; readonly offset: number }[] =
    [];
  private readonly asked = new Set<Member>();

  constructor(
    private readonly node: ProxyNode,
    readonly group: Group,
  ) {
    const all = group.members
      .filter(({ role }) => role === 'replica')
      .map((member) => new Replica(node, member, group));
    this.zone = node.settings.values['zone'];
    this.near = all.filter(({ member }) => member.zone === this.zone);
    this.remote = all.filter((replica) => !this.near.includes(replica));
  }

  get backends(): Backend[] {
    return [...this.near, ...this.remote].flatMap(({ backends }) => [...backends.values()]);
  }

  measure(): void {
    const { group, offsets } = this;
    const askedMs = this.node.world.clock.monotonicMs();
    this.ask(group.master!, 'master_repl_offset', (replicationId, offset) => {
      if (offsets.unshift({ askedMs, replicationId, offset }) > OFFSETS_KEPT) offsets.pop();
    });
    for (const replica of [...this.near, ...this.remote]) {
      this.ask(replica.member, 'slave_repl_offset', (replicationId, offset) => {
        replica.currentAtMs =
          offsets.find((each) => each.replicationId === replicationId && each.offset <= offset)?.askedMs ?? -Infinity;
      });
      // Its reads go to the master.
      for (const backend of replica.backends.values()) if (backend.isStalled) backend.giveUp('it is slow');
    }
  }

  /** The offset is NaN if the server has not told it. */
  private ask(member: Member, field: string, done: (replicationId: string, offset: number) => void): void {
    if (this.asked.has(member)) return;
    this.asked.add(member);
    this.node.sideLinks.controlOf(member).request(QUESTION, (reply) => {
      const info = String(reply);
      this.asked.delete(member);
      done(infoField(info, 'master_replid') ?? '', Number(infoField(info, field) || NaN));
    });
  }
}
