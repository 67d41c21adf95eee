/**
 * ReplicaFeed: one replica from its master's point of view: what it said about itself, and up to which offset it was
 * sent the stream.
 *
 * A connection belongs to a replica from its first REPLCONF on (`greeting`). It counts as a replica once it has asked
 * for the stream:
 *
 *   greeting ─ PSYNC ─┬─ continues from an offset that the backlog has ────────────────────────────→ online
 *                     └─ waiting ─┬─ receiving a snapshot as it is made ─ received ─ its ACK ────→ online
 *                                 └─ saving ─ fetching the file ─ the last byte ─────────────────→ online
 *
 * After a snapshot that ends with a mark, nothing is sent until the replica has acknowledged. It expects the mark at
 * the end of what it reads, so nothing may follow the mark. From any state a feed may become `gone`.
 *
 * The stream is not copied per replica. `position` is the replica's position in the backlog, and the connection sends
 * from that memory. So the backlog must keep what the connection has not sent yet (`neededFrom`).
 */
import type { ByteSink } from '../../base';
import type { Backlog } from './backlog';
import type { FileTransfer } from './file-transfer';
import type { Release } from './releases';

/** The connection of a replica. */
export interface ReplicaConnection extends ByteSink {
  readonly remoteAddress: string;
  /** Bytes that were written and have not been accepted by the peer's machine yet. */
  readonly unsentBytes: number;
  /** Closes the connection after everything written has been sent. */
  end(): void;
  /** Sends everything written and then the end of the stream. Closes when the peer does. */
  finish(): void;
  destroy(): void;
}

/** See the diagram above. */
export type FeedState = 'greeting' | 'waiting' | 'saving' | 'receiving' | 'fetching' | 'received' | 'online' | 'gone';

/** A connection with more unsent bytes gets nothing new. */
export const FEED_UNSENT_BYTES_MAX = 64 * 1024;
/**
 * The size of one write, and the most that is written without a pause: a replica that reconnects may lack hundreds of
 * megabytes.
 */
const WRITE_BYTES_MAX = 256 * 1024;
const BURST_BYTES_MAX = 2 * 1024 * 1024;

export class ReplicaFeed {
  state: FeedState = 'greeting';
  /** What the replica sent by REPLCONF. */
  listeningPort = 0;
  announcedAddress = '';
  /** The node and the process of a member of the group; '' for other replicas. */
  nodeId = '';
  runId = '';
  /** No reply waits for it at present, so new bytes may wait a moment for more. */
  takesBatches = false;
  knowsBudget = false;
  knowsEndMark = false;
  knowsPsync2 = false;
  knowsCodec = false;
  /** It reads the stream but keeps no data, so it is no good replica, and a shutdown does not wait for it. */
  isObserver = false;
  /** It wants a snapshot without the stream after it. */
  wantsOnlySnapshot = false;
  /** It accepts a snapshot that may lack the last writes. */
  takesStale = false;
  /** It has asked for CAUGHT_UP (handshake.ts), and has not been sent that yet. */
  awaitsEnd = false;
  /** What the snapshot is to contain. */
  wantsKeys = true;
  wantsFunctions = true;
  version = '';
  /** What it can read; null while that is unknown. */
  release: Release | null = null;
  /** Whether its PSYNC waits until the master has found its release. */
  isBeingProbed = false;
  /** It uses SYNC, does not know offsets, and may never acknowledge anything. */
  isOld = false;
  /** Whether it has received a whole snapshot, and whether it has acknowledged anything. */
  hasSnapshot = false;
  hasAcknowledged = false;
  /** The acknowledged offsets: applied, and on disk. */
  ackedOffset = 0;
  ackedDiskOffset = 0;
  /** When it was last heard of, since when it waits, and when its connection last made progress (monotonic ms). */
  ackedAtMs = 0;
  waitsSinceMs = 0;
  movedAtMs = 0;
  /** When it last sent anything. While it loads its snapshot, it sends only empty lines. */
  heardAtMs = -Infinity;
  /** The offset of the next byte of the stream for its connection. */
  position = 0;
  /** The transfer of the snapshot file, in state `fetching`. */
  transfer: FileTransfer | null = null;
  /** Writers are slowed for it if necessary, until it has nearly all changes. */
  isCatchingUp = false;
  /** While it is catching up, so many bytes may wait for it even if its output limit is lower. */
  graceBytes = 0;
  /** It has not caught up since it connected, and is served by the extension of the backlog (feeds.ts). */
  isJoining = false;
  /** The lag that it may have while it joins, and the part of that which waits on disk and so needs no memory. */
  lagBytesMax = 0;
  excusedBytes = 0;

  /** The connection's unsent bytes at the last check. */
  private unsentSeen = 0;

  constructor(readonly connection: ReplicaConnection) {}

  /** Whether it wants only a part of the data. Such a snapshot is never saved. */
  get wantsFiltered(): boolean {
    return !this.wantsKeys || !this.wantsFunctions;
  }

  /** Whether it counts as a replica of the node. */
  get isAttached(): boolean {
    return this.state !== 'greeting' && this.state !== 'gone';
  }

  /** Whether the backlog must keep the stream from `position` on for it. */
  get needsStream(): boolean {
    return this.isAttached && this.state !== 'waiting' && !this.wantsOnlySnapshot;
  }

  /**
   * Whether it has its snapshot or needed none. Redis calls such a replica online even before its first
   * acknowledgement.
   */
  get isServed(): boolean {
    return this.state === 'online' || this.state === 'received';
  }

  /** The lowest offset that the backlog must keep for this replica; Infinity for none. */
  get neededFrom(): number {
    return this.needsStream ? this.position - this.connection.unsentBytes : Infinity;
  }

  /** The host at which the replica can be reached. */
  get address(): string {
    return this.announcedAddress === '' ? this.remoteHost : this.announcedAddress;
  }

  /** The host from which it has connected. */
  get remoteHost(): string {
    const { remoteAddress } = this.connection;
    return remoteAddress.slice(0, remoteAddress.lastIndexOf(':')).replace(/^\[(.*)\]$/, '$1');
  }

  /** The replica's name in the log. */
  get name(): string {
    return `${this.address}:${this.listeningPort === 0 ? '<unknown-replica-port>' : this.listeningPort}`;
  }

  /** The part of `bytesBehind` that belongs to its snapshot. */
  get snapshotBytes(): number {
    return this.state === 'online' ? 0 : this.connection.unsentBytes;
  }

  /** Bytes that wait for the replica, in its connection and in the backlog, as far as its output limit counts them. */
  bytesBehind(backlog: Backlog | null): number {
    const inBacklog = backlog === null || !this.needsStream ? 0 : backlog.end - this.position - this.excusedBytes;
    return inBacklog + this.connection.unsentBytes;
  }

  /**
   * Passes the new part of the stream to the connection, unless that has enough to send. Returns the number of bytes.
   * If `mayGoOn` is true afterwards, more should be sent in the next event-loop iteration.
   */
  sendFrom(backlog: Pick<Backlog, 'end' | 'send'>): number {
    const { connection, position } = this;
    const burstEnd = Math.min(backlog.end, position + BURST_BYTES_MAX);
    while (this.position < burstEnd && connection.unsentBytes <= FEED_UNSENT_BYTES_MAX) {
      this.position = backlog.send(this.position, Math.min(WRITE_BYTES_MAX, burstEnd - this.position), connection);
    }
    return this.position - position;
  }

  /** Passes the whole rest of the stream to the connection, for the last time. Returns the number of bytes. */
  sendRest(backlog: Backlog): number {
    const { position } = this;
    this.position = backlog.send(position, backlog.end - position, this.connection);
    return this.position - position;
  }

  /** Whether there is more to send and the connection would take it. */
  mayGoOn(backlog: Backlog): boolean {
    return this.position < backlog.end && this.connection.unsentBytes <= FEED_UNSENT_BYTES_MAX;
  }

  /** Checks whether the connection makes progress. To be called regularly. */
  watch(nowMs: number): void {
    const { unsentBytes } = this.connection;
    if (unsentBytes === 0 || unsentBytes < this.unsentSeen) this.movedAtMs = nowMs;
    // A replica that got its snapshot from a file is sent the stream at once, but reads none of it while it loads.
    else if (this.isServed && !this.hasAcknowledged) this.movedAtMs = Math.max(this.movedAtMs, this.heardAtMs);
    this.unsentSeen = unsentBytes;
  }
}
