/**
 * PeerLink: one connection to another config server, from its first byte to its last.
 *
 * It does the handshake, then carries frames in both directions. Its queue is bounded. If the peer reads too slowly,
 * messages are dropped: Raft repeats its messages, and requests are repeated by their sender. Of the opinions, the
 * newest one is kept and sent later. A link ends only once, and its owner learns how: one side closed it with a reason,
 * or the peer ended without a farewell frame, as when its process dies.
 *
 * A peer that does not finish the handshake in time is disconnected, even if it sends data all the time. A proven peer
 * that is silent for too long is considered dead, because both sides send at least a ping regularly. That also detects
 * half-open connections.
 */
import { asBuffer, CacheError, type Clock, type Timers } from '../../base';
import type { Connection, ConnectionHandler } from '../../net';
import type { PeerMessage } from './messages';
import { encodeFrame, FrameReader, PAYLOAD_BYTES_MAX, PREFACE, type FrameKind } from './frames';
import { farewellFrame, farewellText, type Handshake, type PeerProof } from './handshake';
import { decodePayload, encodePayload } from './payloads';

/** Limit of unsent bytes. Messages beyond it are dropped. */
const UNSENT_BYTES_MAX = 8 * 1024 * 1024;
const NOTHING = Buffer.alloc(0);
/** Errors of the network path. They do not mean that the peer's process is gone. */
const UNREACHABLE: readonly (string | undefined)[] = ['ETIMEDOUT', 'EHOSTUNREACH', 'EHOSTDOWN', 'ENETUNREACH'];

/** How a link ended. */
export type LinkEnding =
  /** The peer's process is gone: its machine refused the connection, or closed it without a farewell frame. */
  | { readonly kind: 'gone'; readonly reason: string }
  /** The connection could not be opened, broke, was silent, or one side closed it with a reason. */
  | { readonly kind: 'ended'; readonly reason: string }
  /** This node rejected the other side: it is not a config server that may connect. */
  | { readonly kind: 'rejected'; readonly reason: string };

export interface LinkOwner {
  readonly world: { readonly clock: Clock; readonly timers: Timers };
  /** Ms in which a connection must open and finish its handshake. */
  readonly handshakeMsMax: number;
  /** The peer has proved its identity, `link.peer`. */
  linkProven(link: PeerLink): void;
  linkReceived(link: PeerLink, message: PeerMessage): void;
  /** Called once, as the last event. */
  linkEnded(link: PeerLink, ending: LinkEnding): void;
}

export class PeerLink implements ConnectionHandler {
  /** The proven identity of the peer; null before the proof. */
  peer: PeerProof | null = null;
  /** This side dialled and has sent its proof, so the peer may already consider the link proven. */
  hasProved = false;
  /** For an accepted connection, its number in the order of the owner's link events. */
  acceptedAt = 0;
  /** The number of the event by which it was proven, in the same order. */
  provenAt = 0;

  private connection: Connection | null = null;
  private readonly reader = new FrameReader();
  private hasReceived = false;
  private hasWritten = false;
  private hasEnded = false;
  private receivedAtMs: number;
  private sentAtMs: number;
  private opinionsToSend: PeerMessage | null = null;
  private readonly cancelHandshake: () => void;

  /** @param hello the first frame, if this side dials; null if it accepts */
  constructor(
    private readonly owner: LinkOwner,
    private readonly handshake: Handshake,
    private readonly hello: Buffer | null,
  ) {
    const { clock, timers } = owner.world;
    this.receivedAtMs = this.sentAtMs = clock.monotonicMs();
    this.cancelHandshake = timers.after(owner.handshakeMsMax, () => {
      const what = this.connection === null ? 'it cannot be reached' : 'the handshake takes too long';
      this.end({ kind: this.connection === null || this.isDialed ? 'ended' : 'rejected', reason: what }, null);
    });
  }

  get isDialed(): boolean {
    return this.hello !== null;
  }

  get hasOpened(): boolean {
    return this.connection !== null;
  }

  get address(): string {
    return this.connection === null ? 'nowhere' : this.connection.remoteAddress;
  }

  /** The connection is open. */
  opened(connection: Connection): void {
    this.connection = connection;
    if (this.hasEnded) {
      connection.destroy();
      return;
    }
    if (this.hello !== null) this.write(this.hello);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.hasEnded) return;
    this.hasReceived = true;
    this.receivedAtMs = this.now();
    const fault = this.reader.feed(asBuffer(buffer), start, end, (kind, payload) => {
      this.take(kind, payload);
      return !this.hasEnded;
    });
    if (fault !== null) this.end({ kind: this.peer === null ? 'rejected' : 'ended', reason: fault }, null);
  }

  drained(): void {
    if (this.opinionsToSend !== null) this.send(this.opinionsToSend);
  }

  closed(error: Error | null): void {
    if (this.hasEnded) return;
    const reason = error === null ? 'it closed the connection' : error.message;
    const code = (error as NodeJS.ErrnoException | null)?.code;
    const isGone = this.peer === null ? code === 'ECONNREFUSED' : !UNREACHABLE.includes(code);
    // A client that connects and sends nothing may be a port check, or a peer that no longer needs the connection. It
    // is not logged as refused.
    const isRejected = this.peer === null && !this.isDialed && this.hasReceived;
    this.end({ kind: isGone ? 'gone' : isRejected ? 'rejected' : 'ended', reason }, null);
  }

  /** Sends a message, or drops it if too many bytes are unsent. */
  send(message: PeerMessage): void {
    if (this.hasEnded || this.connection === null || this.peer === null) return;
    const { unsentBytes } = this.connection;
    if (message.kind === 'opinions') {
      this.opinionsToSend = unsentBytes > 0 ? message : null;
      if (unsentBytes > 0) return;
    }
    const payload = encodePayload(message);
    if (unsentBytes + payload.length > UNSENT_BYTES_MAX || payload.length > PAYLOAD_BYTES_MAX) return;
    this.write(encodeFrame(message.kind, payload));
  }

  /**
   * Sends a ping if this side sent nothing for `pingAfterMs`. Closes the link if the peer sent nothing for
   * `silentAfterMs`.
   */
  beat(pingAfterMs: number, silentAfterMs: number): void {
    if (this.hasEnded || this.peer === null) return;
    const nowMs = this.now();
    if (nowMs - this.receivedAtMs >= silentAfterMs) {
      this.leave(`it was silent for ${Math.round(nowMs - this.receivedAtMs)} ms`);
      return;
    }
    this.drained();
    if (nowMs - this.sentAtMs >= pingAfterMs && this.connection!.unsentBytes === 0) {
      this.write(encodeFrame('ping', NOTHING));
    }
  }

  /**
   * Restarts the measurement of silence. Called after this process itself was stalled, because it could not read then.
   */
  resetSilence(): void {
    this.receivedAtMs = this.now();
  }

  /** Closes the link, and sends the reason to the peer. */
  leave(reason: string): void {
    this.end({ kind: 'ended', reason }, reason);
  }

  /** Rejects the other side without a reply. */
  refuse(reason: string): void {
    this.end({ kind: 'rejected', reason }, null);
  }

  private take(kind: FrameKind, payload: Buffer): void {
    if (kind === 'farewell') {
      this.end({ kind: 'ended', reason: `it said: ${farewellText(payload)}` }, null);
    } else if (this.peer === null) {
      this.continueHandshake(kind, payload);
    } else if (kind !== 'ping') {
      this.takeMessage(kind as PeerMessage['kind'], payload);
    }
  }

  private continueHandshake(kind: FrameKind, payload: Buffer): void {
    const verdict = this.handshake.step(kind, payload);
    if (verdict.kind === 'refused') {
      this.end({ kind: 'rejected', reason: verdict.reason }, verdict.tell);
      return;
    }
    if (verdict.kind === 'declined') {
      this.leave(verdict.tell);
      return;
    }
    if (verdict.send !== null) this.write(verdict.send);
    this.hasProved = this.isDialed;
    if (verdict.kind !== 'proven') return;
    this.cancelHandshake();
    this.reader.isProven = true;
    this.peer = verdict.peer;
    this.owner.linkProven(this);
  }

  private takeMessage(kind: PeerMessage['kind'], payload: Buffer): void {
    let message: PeerMessage;
    try {
      message = decodePayload(kind, payload);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      this.leave(error.message);
      return;
    }
    this.owner.linkReceived(this, message);
  }

  private write(frame: Buffer): void {
    this.sentAtMs = this.now();
    this.connection!.write(this.hasWritten ? frame : Buffer.concat([PREFACE, frame]));
    this.hasWritten = true;
  }

  private end(ending: LinkEnding, farewell: string | null): void {
    if (this.hasEnded) return;
    this.hasEnded = true;
    this.cancelHandshake();
    this.opinionsToSend = null;
    const { connection } = this;
    if (connection !== null && farewell !== null) {
      this.write(farewellFrame(farewell));
      connection.end();
      // The peer had enough time to read the farewell frame.
      this.owner.world.timers.after(this.owner.handshakeMsMax, () => connection.destroy());
    } else if (connection !== null) {
      connection.destroy();
    }
    this.owner.linkEnded(this, ending);
  }

  private now(): number {
    return this.owner.world.clock.monotonicMs();
  }
}
