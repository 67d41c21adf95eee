/**
 * PeerMesh: the connections of a config server to all others, one to each.
 *
 * Both sides dial every followed peer that has no connection. So either side can restore a lost connection, and a new
 * node that does not know the others yet is found by them.
 *
 * If two nodes dial each other at the same time, the node with the lower number decides which connection is kept. Once
 * it has sent its proof on its own connection, it declines the one that the other node dialled meanwhile. Before that,
 * it gives up its own attempt. The node with the higher number accepts every connection on which the lower one has
 * proved its identity. A connection that arrives after a link was proven means that the peer has lost that link or is a
 * new process, so it replaces the link.
 *
 * A peer with a known number but another incarnation is refused: its old disk was lost, and with it Raft's votes and
 * log. If the incarnation of a number is not known yet, the first one that connects is accepted and reported.
 */
import { assert, backOffMs, isFailpointOn, jitterMs, type World } from '../../base';
import { type Address, type Connection, type ConnectionHandler, type Listener, type TcpAddress } from '../../net';
import { NOBODY, type NodeId } from '../../raft';
import type { PeerMessage, PeerNetwork } from './messages';
import { AcceptorHandshake, DialerHandshake, type PeerIdentity, type PeerProof } from './handshake';
import { CALL_MS_MAX, PeerCall, type CallOutcome } from './peer-call';
import { PeerLink, type LinkEnding, type LinkOwner } from './peer-link';
import { RefusalLog } from './refusal-log';
import type { PeerSockets } from './sockets';

const RETRY_MS_MIN = 50;
const RETRY_MS_MAX = 500;

export interface PeerMeshOptions extends PeerIdentity {
  /** Raft's heartbeat interval. The limits for silence are multiples of it. */
  readonly heartbeatMs?: number;
  /** What the log calls a peer, if it is no config server. */
  readonly peerName?: string;
}

export type FollowedPeer = Parameters<PeerNetwork['follow']>[0][number];

const HEARTBEAT_MS = 50;
const PING_AFTER_HEARTBEATS = 4;
const SILENT_AFTER_HEARTBEATS = 20;
/** Limit of connections without proof. If there are more, the oldest is closed. */
const UNPROVEN_MAX = 64;
const HANDSHAKE_MS_MAX = 1000;
const UNGUARDED = 'without a secret or certificates, only peers on this machine can connect';

interface Peer {
  readonly id: NodeId;
  followed: FollowedPeer;
  /** Null if the address is unknown or invalid. Then the peer must dial. */
  address: Address | null;
  readonly dialer: PeerDialer;
}

export class PeerMesh implements PeerNetwork, LinkOwner {
  onMessage: PeerNetwork['onMessage'] = () => undefined;
  onGone: PeerNetwork['onGone'] = () => undefined;
  /** A node has connected and proved this incarnation. */
  onIncarnation: (node: NodeId, incarnation: string) => void = () => undefined;
  /** Answers a call (peer-call.ts). Null while this node cannot. */
  onCall: ((words: readonly string[]) => string) | null = null;
  /** Whether the messages of a peer are passed on. Otherwise they are dropped. */
  isHeard: (node: NodeId) => boolean = () => true;
  readonly handshakeMsMax = HANDSHAKE_MS_MAX;

  private letsInUnknown = false;
  private readonly peers = new Map<NodeId, Peer>();
  /** Connections to peers that have proved their identity. */
  private readonly links = new Map<NodeId, PeerLink>();
  /** Accepted connections without proof of a number, oldest first. */
  private readonly unproven = new Set<PeerLink>();
  private readonly calls = new Set<PeerLink>();
  private readonly firstIncarnations = new Map<NodeId, string>();
  private readonly refusals: RefusalLog;
  private readonly peerName: string;
  private readonly isGuarded: boolean;
  private readonly beatMs: number;
  private readonly silentAfterMs: number;
  private lastBeatAtMs: number;
  private readonly cancelBeat: () => void;
  private listener: Listener | null = null;
  private isClosed = false;
  /** Counts link events, to compare their order. */
  private eventCount = 0;

  constructor(
    readonly world: Pick<World, 'clock' | 'timers' | 'random' | 'log'>,
    private options: PeerMeshOptions,
    private readonly sockets: PeerSockets,
  ) {
    const { heartbeatMs = HEARTBEAT_MS, peerName = 'config server', secret } = options;
    this.peerName = peerName;
    this.refusals = new RefusalLog(world, `${peerName}s`);
    this.isGuarded = secret !== '' || sockets.requireCertificates;
    this.beatMs = heartbeatMs * PING_AFTER_HEARTBEATS;
    this.silentAfterMs = heartbeatMs * SILENT_AFTER_HEARTBEATS;
    this.lastBeatAtMs = world.clock.monotonicMs();
    this.cancelBeat = world.timers.every(this.beatMs, () => this.beat());
  }

  /** Listens for peers. Resolves with the address; rejects with LISTEN_FAILED. */
  async listen(address: Address): Promise<Address> {
    if (!this.isGuarded) this.world.log('warning', `There is no cluster secret: ${UNGUARDED}`);
    this.listener = await this.sockets.listen(address, (connection) => this.accept(connection));
    return this.listener.address;
  }

  /** A peer without an address, or with one that is not `host:port`, may connect but is not dialled. */
  follow(peers: readonly FollowedPeer[], letsInUnknown = false): void {
    this.letsInUnknown = letsInUnknown;
    const others = peers.filter(({ id }) => id !== this.options.id);
    for (const [id, { dialer }] of this.peers) {
      if (others.some((peer) => peer.id === id)) continue;
      this.peers.delete(id);
      dialer.stop('that node is no longer followed');
    }
    for (const followed of others) this.followOne(followed);
    for (const link of this.links.values()) {
      const refusal = this.refusalOf(link.peer!);
      if (refusal !== null) link.leave(refusal);
    }
    for (const peer of this.peers.values()) {
      if (!this.links.has(peer.id)) dialPeer(peer);
    }
  }

  send(to: NodeId, message: PeerMessage): void {
    this.links.get(to)?.send(message);
  }

  /** The connected peers. */
  get connected(): readonly NodeId[] {
    return [...this.links.keys()];
  }

  /** The incarnation with which a peer has first connected; '' if it never has. */
  firstIncarnationOf(node: NodeId): string {
    return this.firstIncarnations.get(node) ?? '';
  }

  /** Forgets all peers, and continues as another node on the same port. With the number 0 it takes only calls. */
  reset(id: NodeId, incarnation: string): void {
    this.follow([]);
    for (const link of this.unproven) link.leave('this node changes its number');
    this.firstIncarnations.clear();
    this.options = { ...this.options, id, incarnation };
  }

  /** Later handshakes use these secrets. Links that are open stay. */
  useSecrets(secret: string, alternateSecret: string): void {
    this.options = { ...this.options, secret, alternateSecret };
  }

  /** Asks whichever config server is at `host:port`. `done` is called once. */
  call(peerAddress: string, words: readonly string[], done: (outcome: CallOutcome) => void): void {
    const address = parsePeerAddress(peerAddress);
    if (address === null) return done({ kind: 'failed', reason: 'it is not a valid address' });
    const { link } = new PeerCall(this.world, this.options, words, (outcome) => {
      this.calls.delete(link);
      done(outcome);
    });
    this.calls.add(link);
    this.connect(address, link);
  }

  /** Closes all connections, and accepts no more. Resolves when the port is closed. */
  async close(): Promise<void> {
    this.isClosed = true;
    this.cancelBeat();
    for (const { dialer } of this.peers.values()) dialer.stop('this node ends');
    // No farewell frame: this process ends, and its peers should notice that at once.
    for (const link of [...this.unproven, ...this.calls, ...this.links.values()]) link.refuse('this node ends');
    await this.listener?.close();
  }

  linkProven(link: PeerLink): void {
    const { node, incarnation } = link.peer!;
    if (node === NOBODY) {
      this.world.timers.after(CALL_MS_MAX, () => link.leave('the call takes too long'));
      return;
    }
    this.unproven.delete(link);
    link.provenAt = ++this.eventCount;
    const standing = this.links.get(node);
    this.links.delete(node);
    standing?.leave('a newer connection replaces it');
    this.links.set(node, link);
    if (!this.firstIncarnations.has(node)) this.firstIncarnations.set(node, incarnation);
    const dialer = this.peers.get(node)?.dialer;
    if (dialer !== undefined) {
      dialer.reset();
      if (link.isDialed) dialer.attempt = null;
      else dialer.stop('the connection that the peer dialled is used');
    }
    if (standing === undefined) this.world.log('notice', `Connected to ${this.peerName} ${node} (${link.address})`);
    this.onIncarnation(node, incarnation);
  }

  linkReceived(link: PeerLink, message: PeerMessage): void {
    const { node } = link.peer!;
    if (node === NOBODY) return this.answerCall(link, message);
    if (message.kind === 'raft') {
      const { from, to } = message.message;
      if (from !== node || to !== this.options.id) {
        link.leave(`node ${node} sent a message from node ${from} to node ${to}`);
        return;
      }
    }
    if (this.isHeard(node)) this.onMessage(node, message);
  }

  linkEnded(link: PeerLink, ending: LinkEnding): void {
    this.unproven.delete(link);
    if (this.isClosed) return;
    const { kind, reason } = ending;
    if (kind === 'rejected' && !link.isDialed) this.refusals.refused(link.address, reason);
    if (link.peer !== null) {
      this.linkLost(link, link.peer.node, ending);
      return;
    }
    for (const { id, followed, dialer } of this.peers.values()) {
      if (dialer.attempt !== link) continue;
      if (this.links.has(id)) {
        dialer.attempt = null;
        return;
      }
      const level = dialer.isFailing ? 'verbose' : 'notice';
      this.world.log(level, `Cannot reach ${this.peerName} ${id} (${followed.address}): ${reason}`);
      dialer.failed();
      if (kind === 'gone') this.onGone(id);
      return;
    }
  }

  private answerCall(link: PeerLink, message: PeerMessage): void {
    if (message.kind !== 'request' || this.onCall === null) return link.leave('this node takes no call now');
    link.send({ kind: 'answer', number: message.number, answer: this.onCall(message.request.words) });
  }

  private linkLost(link: PeerLink, node: NodeId, { kind, reason }: LinkEnding): void {
    if (this.links.get(node) !== link) return;
    this.links.delete(node);
    this.world.log('notice', `Lost the connection to ${this.peerName} ${node}: ${reason}`);
    const peer = this.peers.get(node);
    if (peer !== undefined) dialPeer(peer);
    if (kind === 'gone') this.onGone(node);
  }

  private followOne(followed: FollowedPeer): void {
    const { id } = followed;
    const known = this.peers.get(id);
    const hasMoved = known?.followed.address !== followed.address;
    const address = parsePeerAddress(followed.address);
    if (hasMoved && address === null && followed.address !== '') {
      this.world.log('warning', `'${followed.address}', of ${this.peerName} ${id}, is not a valid address (host:port)`);
    }
    if (known === undefined) {
      this.peers.set(id, { id, followed, address, dialer: new PeerDialer(this.world, () => this.dial(id)) });
      return;
    }
    known.followed = followed;
    known.address = address;
    if (hasMoved) known.dialer.stop('it has another address');
  }

  private dial(id: NodeId): PeerLink {
    const { address } = this.peers.get(id)!;
    assert(address !== null, 'a peer without an address is not dialled');
    const handshake = new DialerHandshake(this.options, id, (proof) => this.refusalOf(proof));
    const link = new PeerLink(this, handshake, handshake.hello);
    this.connect(address, link);
    return link;
  }

  private connect(address: Address, link: PeerLink): void {
    this.sockets.connect(address, link, (connection) => {
      if (!this.isGuarded && !connection.isLocal) link.refuse(UNGUARDED);
      link.opened(connection);
    });
  }

  private accept(connection: Connection): ConnectionHandler {
    const handshake = new AcceptorHandshake(
      this.options,
      (proof) => this.refusalOf(proof),
      (proof) => this.whyRedundant(link, proof),
    );
    const link = new PeerLink(this, handshake, null);
    link.acceptedAt = ++this.eventCount;
    link.opened(connection);
    this.unproven.add(link);
    if (this.isClosed || !(this.isGuarded || connection.isLocal)) {
      link.refuse(UNGUARDED);
    } else if (this.unproven.size > UNPROVEN_MAX) {
      const [oldest] = this.unproven;
      oldest.refuse('too many connections are unauthenticated');
    }
    return link;
  }

  private refusalOf({ node, incarnation }: PeerProof): string | null {
    if (node === this.options.id) return `node ${node} is this node itself`;
    const peer = this.peers.get(node);
    if (peer === undefined && !this.letsInUnknown) return `node ${node} is not known here`;
    const required = peer === undefined ? '' : peer.followed.incarnation;
    const expected = required === '' ? (this.firstIncarnations.get(node) ?? incarnation) : required;
    if (expected === incarnation || isFailpointOn('stranger-incarnation-accepted')) return null;
    return `node ${node} has another disk than the one it is known by`;
  }

  /** The reason why a connection that the peer dialled is not needed; null if it is. */
  private whyRedundant(link: PeerLink, { node }: PeerProof): string | null {
    if (node < this.options.id) return null;
    const standing = this.links.get(node);
    const isProved = this.peers.get(node)?.dialer.attempt?.hasProved === true;
    const isOlder = standing !== undefined && standing.isDialed && link.acceptedAt < standing.provenAt;
    return isProved || isOlder ? 'both sides dialled, and one connection is enough' : null;
  }

  private beat(): void {
    const nowMs = this.world.clock.monotonicMs();
    const wasStalled = nowMs - this.lastBeatAtMs > this.beatMs + this.silentAfterMs / 2;
    this.lastBeatAtMs = nowMs;
    for (const link of this.links.values()) {
      if (wasStalled) link.resetSilence();
      link.beat(this.beatMs, this.silentAfterMs);
    }
  }
}

function dialPeer({ address, dialer }: Peer): void {
  if (address !== null) dialer.begin();
}

export function parsePeerAddress(text: string): TcpAddress | null {
  const parts = /^(?:\[([^\]]+)\]|([^:[\]]+)):([0-9]{1,5})$/.exec(text);
  const port = parts === null ? 0 : Number(parts[3]);
  return parts === null || port < 1 || port > 65535 ? null : { host: parts[1] ?? parts[2], port };
}

/**
 * Dials a peer that has no connection, again and again, after pauses that grow to half a second.
 *
 * The pauses are random, so that two nodes that dial each other at the same moment do not repeat that. An attempt
 * cannot be cancelled. If the dialer gives one up, it forgets it, and the connection is closed if it opens later.
 */
export class PeerDialer {
  /** The current attempt; null if there is none. */
  attempt: PeerLink | null = null;
  private failures = 0;
  private cancelRetry: (() => void) | null = null;

  /** @param dial starts one attempt */
  constructor(
    private readonly world: Pick<World, 'timers' | 'random'>,
    private readonly dial: () => PeerLink,
  ) {}

  /** Whether attempts have failed since the last connection. */
  get isFailing(): boolean {
    return this.failures > 0;
  }

  /** Dials now, unless an attempt is running. */
  begin(): void {
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.attempt ??= this.dial();
  }

  /** The attempt has failed: dials again after a pause. */
  failed(): void {
    this.attempt = null;
    this.failures++;
    const delayMs = jitterMs(this.world.random, RETRY_MS_MIN, backOffMs(RETRY_MS_MIN, RETRY_MS_MAX, this.failures));
    this.cancelRetry?.();
    this.cancelRetry = this.world.timers.after(delayMs, () => this.begin());
  }

  /** The peer is connected, so no more attempts are started. One that is running continues. */
  reset(): void {
    this.cancelRetry?.();
    this.cancelRetry = null;
    this.failures = 0;
  }

  /** Starts no more attempts, and gives the current one up. */
  stop(reason: string): void {
    this.reset();
    const { attempt } = this;
    this.attempt = null;
    attempt?.leave(reason);
  }
}
