/**
 * RaftMember: one machine of a simulated Raft cluster. It runs the real RaftNode with a simulated disk, network and
 * state machine.
 *
 * A process that dies loses its memory. The disk (member-disk.ts) keeps its contents, except for what a power loss
 * removes. RaftChecks sees every message that the node sends and everything that it saves.
 */
import { Random } from '../../../../src/base';
import {
  membershipOf,
  RaftNode,
  type Membership,
  type Message,
  type NodeId,
  type Transport,
} from '../../../../src/raft';
import { MemberDisk } from '../member-disk';
import type { SimulatedMachine } from '../simulated-machine';
import type { SimulatedNetwork } from '../simulated-network';
import type { CheckedNode, RaftChecks } from './raft-checks';
import type { RaftSwarm } from './raft-swarm';
import { RegisterMachine } from './register-machine';

/** The parts of the simulation that a member uses. */
export interface RaftEnvironment {
  readonly swarm: RaftSwarm;
  readonly network: SimulatedNetwork;
  readonly checks: RaftChecks;
  member(id: NodeId): RaftMember;
  /** Called when this member becomes leader or starts a save. Faults at these moments find the most bugs. */
  criticalMoment(member: RaftMember, kind: 'leads' | 'syncs'): void;
  /** The disk failed and the process has ended. */
  failed(member: RaftMember): void;
}

export class RaftMember {
  node: RaftNode | null = null;
  registers: RegisterMachine;
  readonly disk: MemberDisk;
  /** When the last message from each other node arrived, virtual ms. */
  readonly heardAtMs = new Map<NodeId, number>();
  /**
   * When its current leadership started, virtual ms. The check for a quorum resets it, for example after a pause. NaN
   * while it does not lead.
   */
  leadsSinceMs = NaN;
  ledMembership: Membership | null = null;
  private readonly transport: Transport;

  constructor(
    readonly id: NodeId,
    readonly machine: SimulatedMachine,
    private readonly environment: RaftEnvironment,
    private readonly random: Random,
  ) {
    const { swarm, checks } = environment;
    this.transport = { send: (message) => this.send(message), onMessage: () => {}, onGone: () => {} };
    this.disk = new MemberDisk(this, swarm, checks, random);
    this.registers = new RegisterMachine(
      (entry, digest) => checks.applied(this.node!, entry, digest),
      (index, digest) => checks.restored(this.id, index, digest),
    );
  }

  /** Whether the process is running. */
  get isUp(): boolean {
    return this.node !== null;
  }

  /** Starts the process. */
  boot(): void {
    const { swarm, checks } = this.environment;
    const { machine } = this;
    if (!machine.isUp) machine.boot();
    this.registers = new RegisterMachine(
      (entry, digest) => checks.applied(this.node!, entry, digest),
      (index, digest) => checks.restored(this.id, index, digest),
    );
    const voters = Array.from({ length: swarm.nodes }, (_, i) => i + 1);
    const { id, random, transport, registers } = this;
    const world = { clock: machine.clock, timers: machine.timers, random: new Random(random.uint32()), log: () => {} };
    const storage = this.disk.open();
    const { compactAfterEntries, entriesKeptMax, readsByLease, entryBytesPerMessageMax, snapshotChunkBytes } = swarm;
    const limits = { compactAfterEntries, entriesKeptMax, readsByLease, entryBytesPerMessageMax, snapshotChunkBytes };
    const membership = membershipOf(voters);
    const node = new RaftNode(world, { storage, transport, machine: registers }, { id, membership, ...limits });
    this.node = node;
    this.leadsSinceMs = NaN;
    node.onLeader = (leader) => this.leaderChanged(node, leader);
    node.onFailed = () => {
      this.die();
      this.environment.failed(this);
    };
    node.start();
  }

  /** Kills the process or cuts the power of the machine. The nemesis may notify the other nodes. */
  crash(kill: 'process' | 'power'): void {
    this.disk.crash(kill);
    this.die();
  }

  checked(): CheckedNode {
    return this.node!;
  }

  saveStarted(): void {
    this.environment.criticalMoment(this, 'syncs');
  }

  /** The process of another node is gone. */
  noticeGone(node: NodeId): void {
    this.machine.run(() => this.transport.onGone(node));
  }

  private die(): void {
    this.machine.die();
    this.node = null;
    this.leadsSinceMs = NaN;
    this.transport.onMessage = () => {};
    this.transport.onGone = () => {};
  }

  private send(message: Message): void {
    const { checks, network } = this.environment;
    checks.sent(this.node!, message);
    const target = this.environment.member(message.to);
    network.send(this.machine, target.machine, () => target.receive(message));
  }

  private receive(message: Message): void {
    this.machine.time.note(message.from * 31 + message.term);
    this.heardAtMs.set(message.from, this.machine.time.nowMs);
    this.environment.checks.received(this.node!, message);
    this.transport.onMessage(message);
  }

  private leaderChanged(node: RaftNode, leader: NodeId): void {
    if (leader !== this.id || !node.isLeader) {
      this.leadsSinceMs = NaN;
      return;
    }
    this.leadsSinceMs = this.machine.time.nowMs;
    this.environment.checks.becameLeader(node);
    this.environment.criticalMoment(this, 'leads');
  }
}
