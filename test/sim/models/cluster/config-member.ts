/**
 * ConfigMember: a machine that runs the real ControlPlane, with Raft, state, monitor, leases and failover. Its disk,
 * peers and clients are simulated.
 *
 * Peers are connected under the same conditions as in the real mesh. Both must know each other, or one of them waits
 * to be added and accepts unknown peers. At least one of them must know the address of the other.
 */
import { Random, silentLog, type World } from '../../../../src/base';
import {
  ControlPlane,
  type ConfigMember as ConfigRecord,
  type ConfigState,
  type PeerMessage,
  type PeerNetwork,
  type ServerDialer,
} from '../../../../src/nodes/config';
import type { NodeId } from '../../../../src/raft';
import { SimulatedDisk } from '../../../../src/testing/disk';
import { MemberDisk, type DiskPlan } from '../member-disk';
import type { CheckedNode, RaftChecks } from '../raft/raft-checks';
import type { SimulatedSocket, SocketEvents, SocketHost } from '../simulated-tcp';
import type { SimulatedMachine } from '../simulated-machine';
import type { SimulatedNetwork } from '../simulated-network';

/** The messages between a follower (proxy or data node) and a config server. */
export interface FollowerRequest {
  readonly number: number;
  readonly words: readonly string[];
}
export type FollowerMessage =
  | {
      readonly kind: 'answer';
      readonly number: number;
      readonly values: readonly (string | number)[];
      readonly error: string;
    }
  | { readonly kind: 'view'; readonly state: ConfigState };

export interface ConfigEnvironment {
  readonly network: SimulatedNetwork;
  readonly raftChecks: RaftChecks;
  readonly swarm: DiskPlan;
  readonly founders: readonly ConfigRecord[];
  readonly initialState: ConfigState;
  config(id: NodeId): ConfigMember;
  dialer(member: ConfigMember): ServerDialer;
  /** The state of a config server has changed. */
  stateChanged(member: ConfigMember): void;
  elected(member: ConfigMember): void;
  /** A save has started. */
  saveStarted(member: ConfigMember): void;
  /** The disk failed, so the process must end. */
  failed(member: ConfigMember): void;
}

export class ConfigMember implements SocketHost {
  plane: ControlPlane | null = null;
  isPowered = true;
  /** Whether this config server was started once. It is then restarted after each crash. */
  isWanted = false;
  /** Whether it has loaded its log. */
  isRunning = false;
  readonly disk: MemberDisk;
  /** The addresses for clients and for peers. */
  readonly address: string;
  readonly peerAddress: string;
  private readonly peers: PeerNetwork;
  private readonly followers = new Set<SimulatedSocket>();
  private followed = new Set<NodeId>();
  private letsInUnknown = false;
  private ledTerm = -1;

  /** @param isFounder if false, it waits to be added */
  constructor(
    readonly id: NodeId,
    readonly machine: SimulatedMachine,
    private readonly environment: ConfigEnvironment,
    private readonly random: Random,
    private readonly isFounder: boolean,
  ) {
    this.address = `10.1.0.${id}:6390`;
    this.peerAddress = `10.1.0.${id}:16390`;
    this.disk = new MemberDisk(this, environment.swarm, environment.raftChecks, random);
    this.peers = {
      send: (to, message) => this.send(to, message),
      onMessage: () => undefined,
      onGone: () => undefined,
      follow: (peers, letsInUnknown) => {
        this.followed = new Set(peers.map((peer) => peer.id));
        this.letsInUnknown = letsInUnknown;
      },
    };
  }

  get accept(): ((socket: SimulatedSocket) => SocketEvents) | null {
    return this.plane === null ? null : (socket) => this.welcome(socket);
  }

  boot(): void {
    const { machine, random, environment, id, address, peerAddress, isFounder } = this;
    const { founders, initialState } = environment;
    if (!machine.isUp) machine.boot();
    this.isPowered = true;
    this.isWanted = true;
    this.ledTerm = -1;
    const { clock, timers } = machine;
    const files = new SimulatedDisk(new Random(0));
    const world: World = { clock, timers, random: new Random(random.uint32()), files, log: silentLog };
    const storage = this.disk.open();
    const { incarnation } = this.disk;
    const initialConfigs = isFounder ? founders : [];
    const plane = new ControlPlane(
      world,
      { id, zone: '', address, peerAddress, incarnation, initialConfigs, isJoining: !isFounder },
      { storage, peers: this.peers, dial: environment.dialer(this) },
      { initialState },
    );
    this.plane = plane;
    plane.onChange = () => this.changed();
    plane.onFailed = () => environment.failed(this);
    plane.start((error) => {
      this.isRunning = error === null;
      if (error === null) this.watchElections(plane);
      else environment.failed(this);
    });
  }

  /** Ends the process or cuts the power. The simulation may notify the other config servers. */
  die(kill: 'process' | 'power'): void {
    this.isPowered = kill === 'process';
    this.disk.crash(kill);
    this.machine.die();
    this.plane = null;
    this.isRunning = false;
    this.followers.clear();
    this.followed.clear();
    this.peers.onMessage = () => undefined;
    this.peers.onGone = () => undefined;
  }

  noticeGone(id: NodeId): void {
    this.machine.run(() => this.peers.onGone(id));
  }

  checked(): CheckedNode {
    return this.plane!.raft;
  }

  saveStarted(): void {
    this.environment.saveStarted(this);
  }

  private watchElections({ raft }: ControlPlane): void {
    const { raftChecks } = this.environment;
    const { onLeader } = raft;
    raft.onLeader = (leader, term) => {
      onLeader(leader, term);
      if (!raft.isLeader || this.ledTerm === term) return;
      this.ledTerm = term;
      raftChecks.becameLeader(raft);
      this.environment.elected(this);
    };
  }

  private changed(): void {
    const { state, raft } = this.plane!;
    this.environment.raftChecks.advanced(raft);
    this.environment.stateChanged(this);
    for (const socket of this.followers) {
      if (socket.isClosed) this.followers.delete(socket);
      else socket.send({ kind: 'view', state } satisfies FollowerMessage);
    }
  }

  private welcome(socket: SimulatedSocket): SocketEvents {
    this.followers.add(socket);
    socket.send({ kind: 'view', state: this.plane!.state } satisfies FollowerMessage);
    return {
      arrived: (payload) => this.serve(socket, payload as FollowerRequest),
      closed: () => this.followers.delete(socket),
    };
  }

  private serve(socket: SimulatedSocket, { number, words }: FollowerRequest): void {
    this.plane!.request(words, 'a follower', (answer) => {
      const values =
        answer.kind === 'value' && Array.isArray(answer.value) ? (answer.value as (string | number)[]) : [];
      const error = answer.kind === 'error' ? answer.text : '';
      socket.send({ kind: 'answer', number, values, error } satisfies FollowerMessage);
    });
  }

  private send(to: NodeId, message: PeerMessage): void {
    const { network, raftChecks } = this.environment;
    if (message.kind === 'raft') {
      raftChecks.advanced(this.plane!.raft);
      raftChecks.sent(this.plane!.raft, message.message);
    }
    const target = this.environment.config(to);
    network.send(this.machine, target.machine, () => target.receive(this, message));
  }

  private receive(from: ConfigMember, message: PeerMessage): void {
    if (this.plane === null || !this.isConnectedTo(from)) return;
    if (message.kind === 'raft') this.environment.raftChecks.received(this.plane.raft, message.message);
    this.peers.onMessage(from.id, message);
  }

  private isConnectedTo(other: ConfigMember): boolean {
    // Messages that the other sent before it died can still arrive.
    if (other.plane === null) return this.admits(other);
    const isDialed = this.followed.has(other.id) || other.followed.has(this.id);
    return isDialed && this.admits(other) && other.admits(this);
  }

  private admits({ id }: ConfigMember): boolean {
    return this.followed.has(id) || this.letsInUnknown;
  }
}
