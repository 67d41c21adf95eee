/**
 * Handshake: two config servers prove to each other that they belong to the same cluster, and exchange their
 * identities.
 *
 *     dialer                                                        acceptor
 *       hello      versions, own id, wanted id, a nonce        →
 *                                                              ←    challenge   version, a nonce
 *       proof      own incarnation, HMAC                       →
 *                                                              ←    proof       own incarnation, HMAC; or farewell
 *
 * The HMAC (SHA-256, with the cluster's secret as key) covers the role of its sender, the cluster's name, both first
 * messages and the incarnations. So a proof cannot be used twice, or in the other direction, or after an attacker
 * changed the offered versions. The secret itself is never sent. A peer that has not proved that it knows the secret
 * learns only that the proof is wrong, and which versions are supported. A peer that has proved it and is refused
 * learns the reason. Later frames are not signed; TLS protects against an attacker who can change packets.
 *
 * The code has no side effects: it takes frames, and returns frames and verdicts. Proofs are compared in constant time.
 */
import { createHmac, randomBytes, timingSafeEqual } from 'node:crypto';
import { NOBODY, type NodeId } from '../../raft';
import { encodeFrame, type FrameKind } from './frames';

/** The supported versions of this protocol. */
const VERSION_MIN = 1;
const VERSION_MAX = 1;

const NONCE_BYTES = 32;
const PROOF_BYTES = 32;
const HELLO_BYTES = 12 + NONCE_BYTES;
const CHALLENGE_BYTES = 2 + NONCE_BYTES;
const INCARNATION = /^[\w-]{1,64}$/;
const FAREWELL_BYTES_MAX = 200;

/** The identity of this node, and the secret for its proofs. */
export interface PeerIdentity {
  readonly id: NodeId;
  /** Identifies its disk: 1 … 64 letters, digits, `_`, `-`. */
  readonly incarnation: string;
  /** The same for all config servers of a cluster, and different from other clusters. May be ''. */
  readonly clusterName: string;
  /**
   * Shared by all config servers of the cluster. '' proves nothing; then something else must keep unknown clients out.
   */
  readonly secret: string;
  /** A dialer may prove this secret instead, and is then answered with it. '' is none. */
  readonly alternateSecret?: string;
}

/** The proven identity of a peer. */
export interface PeerProof {
  readonly node: NodeId;
  readonly incarnation: string;
}

export type Verdict =
  /** Send this frame, and wait for the next. */
  | { readonly kind: 'go-on'; readonly send: Buffer }
  /** The peer has proved its identity. Send this frame first, if there is one. */
  | { readonly kind: 'proven'; readonly send: Buffer | null; readonly peer: PeerProof }
  /** Send a farewell frame with the text `tell`, and close. `reason` is for the log of this node. */
  | { readonly kind: 'refused'; readonly tell: string; readonly reason: string }
  /** The peer has proved its identity, but another connection to it is preferred. Send a farewell frame, and close. */
  | { readonly kind: 'declined'; readonly tell: string };

export interface Handshake {
  /** Handles the next frame from the peer. */
  step(kind: FrameKind, payload: Buffer): Verdict;
}

/** The reason why this peer is refused; null if it is accepted. */
export type PeerCheck = (peer: PeerProof) => string | null;

export class DialerHandshake implements Handshake {
  /** The first frame of the connection, after the preface. */
  readonly hello: Buffer;
  private readonly helloPayload = Buffer.alloc(HELLO_BYTES);
  private challenge: Buffer | null = null;

  constructor(
    private readonly self: PeerIdentity,
    private readonly wanted: NodeId,
    private readonly refusalOf: PeerCheck,
  ) {
    this.helloPayload.writeUInt16BE(VERSION_MIN, 0);
    this.helloPayload.writeUInt16BE(VERSION_MAX, 2);
    this.helloPayload.writeUInt32BE(self.id, 4);
    this.helloPayload.writeUInt32BE(wanted, 8);
    randomBytes(NONCE_BYTES).copy(this.helloPayload, 12);
    this.hello = encodeFrame('hello', this.helloPayload);
  }

  step(kind: FrameKind, payload: Buffer): Verdict {
    const { self, helloPayload: said } = this;
    if (this.challenge === null) {
      if (kind !== 'challenge' || payload.length !== CHALLENGE_BYTES) return outOfTurn(kind);
      const version = payload.readUInt16BE(0);
      if (version < VERSION_MIN || version > VERSION_MAX) return outOfTurn(kind);
      this.challenge = Buffer.from(payload);
      const mac = proofOf(self, 'dialer', [said, payload], [self.incarnation]);
      return { kind: 'go-on', send: proofFrame(self.incarnation, mac) };
    }
    const proof = kind === 'proof' ? parseProof(payload) : null;
    if (proof === null) return outOfTurn(kind);
    const peer = { node: this.wanted, incarnation: proof.incarnation };
    const right = proofOf(self, 'acceptor', [said, this.challenge], [self.incarnation, proof.incarnation]);
    if (!timingSafeEqual(right, proof.mac)) return unproven();
    const refusal = this.refusalOf(peer);
    return refusal === null ? { kind: 'proven', send: null, peer } : refused(refusal);
  }
}

export class AcceptorHandshake implements Handshake {
  private hello: Buffer | null = null;
  private readonly challenge = Buffer.alloc(CHALLENGE_BYTES);

  /** @param whyRedundant the reason why another connection to an accepted peer is not needed; null if it is */
  constructor(
    private readonly self: PeerIdentity,
    private readonly refusalOf: PeerCheck,
    private readonly whyRedundant: PeerCheck,
  ) {}

  step(kind: FrameKind, payload: Buffer): Verdict {
    return this.hello === null ? this.takeHello(kind, payload) : this.takeProof(this.hello, kind, payload);
  }

  private takeHello(kind: FrameKind, payload: Buffer): Verdict {
    if (kind !== 'hello' || payload.length < HELLO_BYTES) return outOfTurn(kind);
    const least = payload.readUInt16BE(0);
    const greatest = payload.readUInt16BE(2);
    const version = Math.min(greatest, VERSION_MAX);
    if (version < VERSION_MIN || version < least) {
      const tell = `this node supports versions ${VERSION_MIN} to ${VERSION_MAX}`;
      return { kind: 'refused', tell, reason: `it supports versions ${least} to ${greatest}, but ${tell}` };
    }
    if (payload.length !== HELLO_BYTES) return outOfTurn(kind);
    this.hello = Buffer.from(payload);
    this.challenge.writeUInt16BE(version, 0);
    randomBytes(NONCE_BYTES).copy(this.challenge, 2);
    return { kind: 'go-on', send: encodeFrame('challenge', this.challenge) };
  }

  private takeProof(hello: Buffer, kind: FrameKind, payload: Buffer): Verdict {
    const { challenge } = this;
    const proof = kind === 'proof' ? parseProof(payload) : null;
    if (proof === null) return outOfTurn(kind);
    const peer = { node: hello.readUInt32BE(4), incarnation: proof.incarnation };
    const self = [this.self, { ...this.self, secret: this.self.alternateSecret || this.self.secret }].find((each) =>
      timingSafeEqual(proofOf(each, 'dialer', [hello, challenge], [peer.incarnation]), proof.mac),
    );
    if (self === undefined) return unproven();
    const wanted = hello.readUInt32BE(8);
    const isCall = wanted === NOBODY && peer.node === NOBODY;
    const objection = isCall ? null : this.checkLink(peer, wanted);
    if (objection !== null) return objection;
    const mac = proofOf(self, 'acceptor', [hello, challenge], [peer.incarnation, self.incarnation]);
    return { kind: 'proven', send: proofFrame(self.incarnation, mac), peer };
  }

  /** Null if this peer may have a link. */
  private checkLink(peer: PeerProof, wanted: NodeId): Verdict | null {
    const { id } = this.self;
    if (id === NOBODY) return { kind: 'declined', tell: 'this node has no log, and waits for a number' };
    if (wanted !== id) return refused(`node ${peer.node} asks for node ${wanted}, and this is node ${id}`);
    const refusal = this.refusalOf(peer);
    if (refusal !== null) return refused(refusal);
    const rival = this.whyRedundant(peer);
    return rival === null ? null : { kind: 'declined', tell: rival };
  }
}

/** The last frame of a side that closes the connection on purpose. */
export function farewellFrame(text: string): Buffer {
  return encodeFrame('farewell', Buffer.from(printable(text), 'latin1'));
}

/** The text of a farewell frame, safe for a log: printable ASCII of bounded length. */
export function farewellText(payload: Buffer): string {
  return printable(payload.toString('latin1'));
}

function printable(text: string): string {
  return text.slice(0, FAREWELL_BYTES_MAX).replaceAll(/[^ -~]/g, '.');
}

function proofOf(
  { clusterName, secret }: PeerIdentity,
  role: 'dialer' | 'acceptor',
  messages: readonly Buffer[],
  incarnations: readonly string[],
): Buffer {
  const hmac = createHmac('sha256', secret);
  for (const part of [role, clusterName, ...messages, ...incarnations]) {
    const bytes = Buffer.from(part as string);
    hmac.update(`${bytes.length}:`).update(bytes);
  }
  return hmac.digest();
}

function proofFrame(incarnation: string, mac: Buffer): Buffer {
  return encodeFrame('proof', Buffer.concat([mac, Buffer.from(incarnation, 'latin1')]));
}

function parseProof(payload: Buffer): { incarnation: string; mac: Buffer } | null {
  const incarnation = payload.toString('latin1', PROOF_BYTES);
  return INCARNATION.test(incarnation) ? { incarnation, mac: payload.subarray(0, PROOF_BYTES) } : null;
}

function outOfTurn(kind: FrameKind): Verdict {
  const reason = `a frame of the kind '${kind}' is unexpected or malformed`;
  return { kind: 'refused', tell: 'the handshake is invalid', reason };
}

function unproven(): Verdict {
  return refused('the proof is wrong: another secret, or another cluster');
}

function refused(reason: string): Verdict {
  return { kind: 'refused', tell: reason, reason };
}
