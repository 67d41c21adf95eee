/**
 * RaftSimulation: a cluster of real Raft nodes on virtual time, with faults that the seed decides.
 *
 * A run has two phases, as in TigerBeetle's simulator. In the first phase faults occur, and safety is checked with
 * every event. Then all faults end. Within a bounded virtual time the cluster must have a leader, answer every
 * client, and agree on its state. At the end the histories of the clients must be linearizable.
 */
import { Random, sum } from '../../../../src/base';
import { membersOf, reachedByQuorum, type NodeId } from '../../../../src/raft';
import { isLinearizable } from '../linearizability';
import { SimulatedMachine } from '../simulated-machine';
import { SimulatedNetwork } from '../simulated-network';
import { SimulatedTime } from '../simulated-time';
import { demand, Violation } from '../violation';
import { RaftChecks } from './raft-checks';
import { RaftClient } from './raft-client';
import { RaftMember, type RaftEnvironment } from './raft-member';
import { RaftNemesis } from './raft-nemesis';
import { drawRaftSwarm, type RaftSwarm } from './raft-swarm';

/** Share of the events of a run that come before the end of the faults. */
const CHAOS_SHARE = 0.8;
/** Virtual time after the end of the faults in which all pending requests must finish. */
const HEALING_MS_MAX = 15_000;
/** Maximum number of events in this time. Nodes that send messages without end are not healthy either. */
const HEALING_EVENTS_MAX = 300_000;
/** Limit for the linearizability search of one history. Almost all histories need less than a tenth of it. */
const SEARCH_STEPS_MAX = 10_000;
const SWEEP_EVERY_MS = 50;
/** A leader without a quorum notices this after at most two election timeouts of 150 ms on its own clock. */
const LEADERLESS_MS_MAX = 500;
/** A leader whose timers have come late waits up to eight election timeouts longer (system/local-health.ts). */
const GRACE_MS_MAX = 1300;

export class RaftSimulation implements RaftEnvironment {
  readonly time = new SimulatedTime();
  readonly swarm: RaftSwarm;
  readonly network: SimulatedNetwork;
  readonly checks = new RaftChecks();
  readonly members: RaftMember[];
  private readonly clients: RaftClient[];
  private readonly nemesis: RaftNemesis;

  constructor(seed: number) {
    const random = new Random(seed);
    const draw = (): Random => new Random(random.uint32());
    const { time } = this;
    this.swarm = drawRaftSwarm(seed, draw());
    this.network = new SimulatedNetwork(time, draw());
    this.network.weather = this.swarm.weather;
    // Reads by lease require that the rates of any two clocks differ by less than 5 %. Nothing else depends on that.
    const spread = this.swarm.readsByLease ? 0.048 : 0.1;
    const drawRate = (): number =>
      1 + ((this.swarm.hasExtremeClocks ? random.below(2) : random.fraction()) - 0.5) * spread;
    const newMachine = (index: number): SimulatedMachine => new SimulatedMachine(time, index, draw(), drawRate());
    const { nodes, spares } = this.swarm;
    this.members = Array.from(
      { length: nodes + spares },
      (_, i) => new RaftMember(i + 1, newMachine(i + 1), this, draw()),
    );
    const { swarm, network, checks, members } = this;
    this.nemesis = new RaftNemesis(swarm, network, members, draw());
    this.clients = Array.from(
      { length: swarm.clients },
      (_, i) => new RaftClient(i + 1, newMachine(100 + i), { swarm, network, checks, members, random: draw() }),
    );
  }

  /** Runs about `events` events. @throws Violation */
  run(events: number): void {
    for (const member of this.members) member.boot();
    for (const client of this.clients) client.start();
    this.nemesis.start();
    this.sweep();
    while (this.time.events < events * CHAOS_SHARE) this.step();
    this.nemesis.end();
    this.heal();
    this.checkHistories();
  }

  /** How often rare events occurred, by name. */
  get probes(): ReadonlyMap<string, number> {
    const probes = new Map<string, number>([...this.nemesis.injected.counts, ...this.checks.probes.counts]);
    probes.set('messages cut', this.network.messagesCut);
    probes.set('answered', sum(this.clients.map(({ answered }) => answered)));
    probes.set('torn tail opened', sum(this.members.map(({ disk }) => disk.tornTails)));
    return probes;
  }

  member(id: NodeId): RaftMember {
    return this.members[id - 1];
  }

  criticalMoment(member: RaftMember, kind: 'leads' | 'syncs'): void {
    this.nemesis.criticalMoment(member, kind);
  }

  failed(member: RaftMember): void {
    this.nemesis.restartLater(member);
  }

  private step(): void {
    demand(this.time.step(), 'liveness', () => 'no events are left');
  }

  private sweep(): void {
    for (const member of this.members) this.checkQuorum(member);
    this.time.after(SWEEP_EVERY_MS, () => this.sweep());
  }

  /** A node that a quorum cannot reach must stop leading soon. */
  private checkQuorum(member: RaftMember): void {
    const { node, machine, heardAtMs } = member;
    if (node === null || !node.isLeader) return;
    // A paused process cannot notice the loss of its quorum. After a change of membership, the leader waits for new
    // members for a while.
    if (!machine.isWell || node.membership !== member.ledMembership) member.leadsSinceMs = this.time.nowMs;
    member.ledMembership = node.membership;
    const heard = reachedByQuorum(node.membership, (id) => (id === node.id ? Infinity : (heardAtMs.get(id) ?? 0)));
    const sinceMs = this.time.nowMs - Math.max(heard, member.leadsSinceMs);
    demand(
      !(sinceMs > LEADERLESS_MS_MAX + (machine.wasPaused ? GRACE_MS_MAX : 0)),
      'check-quorum',
      () => `node ${node.id} leads without messages from a quorum for ${sinceMs} ms`,
    );
  }

  private heal(): void {
    const before = this.clients.map(({ answered }) => answered);
    const deadlineMs = this.time.nowMs + HEALING_MS_MAX;
    const eventsMax = this.time.events + HEALING_EVENTS_MAX;
    const isSettled = (): boolean =>
      this.clients.every(({ answered }, i) => answered >= before[i] + 2) && this.agrees();
    while (!isSettled()) {
      for (let i = 0; i < 20; i++) this.step();
      if (this.time.nowMs > deadlineMs || this.time.events > eventsMax)
        throw new Violation('liveness', this.describe());
    }
  }

  /** All members have applied the entries of the leader, except for the last five at most. */
  private agrees(): boolean {
    const leader = this.members.find(({ node }) => node?.isLeader === true)?.node;
    if (leader === undefined || leader === null) return false;
    return membersOf(leader.membership).every((id) => (this.member(id).node?.applied ?? 0) >= leader.applied - 5);
  }

  private checkHistories(): void {
    for (const client of this.clients) client.finish();
    for (let key = 0; key < this.swarm.keys; key++) {
      const history = this.clients.flatMap(({ histories }) => histories.get(key) ?? []);
      const verdict = isLinearizable(history, SEARCH_STEPS_MAX);
      demand(verdict !== false, 'C1', () => `the history of key ${key} is not linearizable`);
    }
  }

  private describe(): string {
    const nodes = this.members.map(({ id, node }) =>
      node === null ? `${id} down` : `${id} ${node.role} term ${node.term} applied ${node.applied}/${node.commit}`,
    );
    return `not recovered after the end of all faults: ${nodes.join(', ')}`;
  }
}
