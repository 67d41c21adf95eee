/**
 * PeerDirectory: keeps the addresses and identities of the config servers up to date, and connections to all of them.
 *
 * A founder knows the numbers and peer addresses of the other founders from its settings. For a server that is added
 * later, CONFIG ADD names the address. Everything else (client address, zone, disk) each server reports to the leader
 * itself: once it is part of the cluster, and whenever one of these changes. It can only report about itself, because
 * the leader takes the number that the connection has proved, not one from the message.
 *
 * A config server that was removed stays connected until Raft has removed it too, so that it learns of its removal. The
 * current leader stays connected as well. A node that knows no leader accepts connections from unknown numbers: they
 * may have been added without its knowledge, and one of them may lead.
 */
import { assert, type Random, type World } from '../../../base';
import type { PeerNetwork } from '../../../parts/peers';
import { membersOf, NOBODY, type Membership, type NodeId, type RaftNode } from '../../../raft';
import { CLUSTER_CLIENTS_RULE, NEW_CLUSTER_RULES } from '../../../slots';
import type { RequestForwarder } from '../api/request-forwarder';
import type { ConfigMember } from '../state/records';
import { renewedDefaults } from '../state/cluster-settings';
import { LEVEL, withDefaults } from '../state/levels';
import type { ConfigState } from '../state/state';

/** The identity of a config server. */
export interface ControlIdentity {
  readonly id: NodeId;
  readonly zone: string;
  /** `host:port` where clients reach it. */
  readonly address: string;
  /** `host:port` where peers reach it; '' if it listens for none. */
  readonly peerAddress: string;
  /** Identifies its disk. */
  readonly incarnation: string;
  /** The founders of the cluster, including this node. Only their numbers and peer addresses are used. */
  readonly initialConfigs: readonly ConfigMember[];
  /** It is not a founder, and waits until CONFIG ADD adds it. */
  readonly isJoining: boolean;
  /** The disks of all founders, if this node alone writes the first state (parts/peers/admission). */
  readonly founders?: readonly Omit<ConfigMember, 'address' | 'zone'>[] | undefined;
}

/** The config server that this directory belongs to. */
export interface PeerDirectoryHost {
  readonly world: World;
  readonly state: ConfigState;
  readonly raft: RaftNode;
  readonly leader: NodeId;
  readonly peers: PeerNetwork;
}

/**
 * Begins the message by which a config server reports its identity. Clients cannot send it, because it is not in the
 * table of commands.
 */
const ANNOUNCE = ['CONFIG', 'ANNOUNCE'] as const;
const ANNOUNCE_INTERVAL_MS = 500;
const ANNOUNCE_TIMEOUT_MS = 3000;

export class PeerDirectory {
  /** The last known peer addresses. */
  private readonly addresses = new Map<NodeId, string>();
  private followed: { configs: ConfigState['configs']; membership: Membership } | null = null;
  private isAnnouncing = false;
  private cancelAnnounce: (() => void) | null = null;

  constructor(
    private readonly host: PeerDirectoryHost,
    private readonly self: ControlIdentity,
    private readonly forwarder: RequestForwarder,
  ) {
    for (const { id, peerAddress } of self.initialConfigs) this.addresses.set(id, peerAddress);
  }

  start(): void {
    this.follow();
    this.cancelAnnounce = this.host.world.timers.every(ANNOUNCE_INTERVAL_MS, () => {
      if (this.followed?.membership !== this.host.raft.membership) this.follow();
      this.announce();
    });
  }

  stop(): void {
    this.cancelAnnounce?.();
  }

  /** Keeps connections to all config servers that the state or Raft names. */
  follow(): void {
    const { state, raft, peers: network } = this.host;
    const { configs } = state;
    // After a restart, this node must know the disks of the others before it has a leader.
    if (configs !== this.followed?.configs) raft.saveCommit();
    this.followed = { configs, membership: raft.membership };
    for (const { id, peerAddress } of configs) if (peerAddress !== '') this.addresses.set(id, peerAddress);
    // If this server has moved, the others may have too, and its settings are newer than its state.
    const hasMoved = configs.some(
      ({ id, peerAddress }) => id === this.self.id && ![this.self.peerAddress, ''].includes(peerAddress),
    );
    for (const { id, peerAddress } of hasMoved ? this.self.initialConfigs : []) this.addresses.set(id, peerAddress);
    const known = new Set([...configs.map(({ id }) => id), ...membersOf(raft.membership), raft.leader]);
    const peers = Array.from(known, (id) => ({
      id,
      address: this.addresses.get(id) ?? '',
      incarnation: configs.find((config) => config.id === id)?.incarnation ?? '',
    }));
    const isWaiting = this.self.isJoining && !configs.some(({ id }) => id === this.self.id);
    network.follow(
      peers.filter(({ id }) => id !== this.self.id && id !== NOBODY),
      isWaiting || raft.leader === NOBODY,
    );
  }

  /**
   * Reports this node's identity to the leader if the state has other data. A node that is not in the state yet waits.
   */
  private announce(): void {
    const { id, peerAddress, address, zone, incarnation } = this.self;
    const known = this.host.state.configs.find((config) => config.id === id);
    const isKnown =
      known?.peerAddress === peerAddress &&
      known.address === address &&
      known.zone === zone &&
      known.incarnation === incarnation;
    if (known === undefined || isKnown || this.isAnnouncing || this.host.leader === NOBODY) return;
    this.isAnnouncing = true;
    const words = [...ANNOUNCE, peerAddress, address, zone, incarnation];
    const request = { words, by: `config server ${id}`, requestId: '' };
    this.forwarder.ask(request, true, ANNOUNCE_TIMEOUT_MS, (answer) => {
      this.isAnnouncing = false;
      if (answer.kind === 'error') {
        this.host.world.log('warning', `This config server is not accepted: ${answer.text}`);
      }
    });
  }
}

/** The identity that config server `from` reports; null if the words are another request. */
export function announcementOf(words: readonly string[], from: NodeId): ConfigMember | null {
  const [first, second, peerAddress, address, zone, incarnation] = words;
  if (first !== ANNOUNCE[0] || second !== ANNOUNCE[1] || words.length !== ANNOUNCE.length + 4) return null;
  return { id: from, peerAddress, address, zone, incarnation };
}

/**
 * The state that founders begin with. It must be the same on all of them, so it has only their numbers, unless one
 * of them writes it for all. A single founder needs no agreement and enters all its data.
 * @param initial the state to begin with
 */
export function foundingState(
  self: ControlIdentity,
  initial: ConfigState,
  random: Random,
  hasClusterClients = false,
): ConfigState {
  const { id, initialConfigs, address, peerAddress, zone, incarnation } = self;
  if (initialConfigs.length === 1) {
    assert(initialConfigs[0].id === id, 'a founder is among the founders');
    const clusterId = random.identifier();
    const configs = [{ id, address, peerAddress, zone, incarnation }];
    // Several founders get all this from their first leader (level-keeper.ts).
    const { version } = initial.view;
    const isNew = version === 0;
    const settings = withDefaults(initial, renewedDefaults());
    const view = initial.view.with({
      version,
      cluster: clusterId,
      level: LEVEL,
      settings,
      ...(isNew && { rules: hasClusterClients ? [CLUSTER_CLIENTS_RULE] : NEW_CLUSTER_RULES }),
    });
    return initial.with({ view, clusterId, configs, settings, level: LEVEL });
  }
  const unknown = { peerAddress: '', address: '', zone: '', incarnation: '' };
  const configs =
    self.founders?.map((each) => ({
      ...unknown,
      id: each.id,
      peerAddress: each.peerAddress,
      incarnation: each.incarnation,
    })) ?? initialConfigs.map((config) => ({ id: config.id, ...unknown }));
  return initial.with({ configs: configs.sort((a, b) => a.id - b.id) });
}
