/**
 * Broadcast: sends one snapshot to several replicas while it is being made, without a file (Redis' diskless
 * replication).
 *
 * The length is not known at the start. So the snapshot begins with `$EOF:<mark>`, a random mark of forty characters,
 * and ends with the same mark. All receivers are sent the same memory. The slowest one sets the pace: the snapshot
 * should pause while the connection of any receiver has a few megabytes to send (`isBehind`). A receiver that does
 * not read at all is disconnected by the owner, and then ignored here.
 *
 * The blocks of memory are reused when all connections have sent them. New memory for each piece would make the
 * garbage collector stop the node for up to 18 ms now and then (measured, 90 MB in a second).
 */
import Denque from 'denque';
import { ascii, copyBytes, widen } from '../../base';
import type { SnapshotSink } from '../../storage';
import type { ReplicaFeed } from './replica-feed';

/** A receiver with more than this to send is behind. */
const UNSENT_BYTES_MAX = 2 * 1024 * 1024;
const BLOCK_BYTES = 128 * 1024;

interface Block {
  readonly bytes: Uint8Array;
  length: number;
  /** Number of bytes of the broadcast up to the end of this block. */
  end: number;
}

export class Broadcast implements SnapshotSink {
  /** Bytes sent to all receivers together. */
  sentBytes = 0;
  private readonly mark: Uint8Array;
  /** Bytes of the broadcast that were passed to the connections. */
  private lentBytes = 0;
  private block: Block | null = null;
  /** Blocks that connections may still be sending from, in order. */
  private readonly lent = new Denque<Block>();

  /** @param mark forty characters */
  constructor(
    private readonly receivers: readonly ReplicaFeed[],
    mark: string,
  ) {
    this.mark = ascii(mark);
    this.write(ascii(`$EOF:${mark}\r\n`));
    this.lend();
  }

  /** The receivers that are still connected. */
  get present(): readonly ReplicaFeed[] {
    return this.receivers.filter(({ state }) => state === 'receiving');
  }

  get isBehind(): boolean {
    for (const { connection, state } of this.receivers) {
      if (state === 'receiving' && connection.unsentBytes > UNSENT_BYTES_MAX) return true;
    }
    return false;
  }

  get waitingBytes(): number {
    return this.lentBytes - this.sentByAll() + (this.block?.length ?? 0);
  }

  /** Takes bytes. The caller may reuse their memory at once. */
  write(bytes: Uint8Array): boolean {
    for (let at = 0; at < bytes.length;) {
      const block = (this.block ??= this.freeBlock());
      const end = Math.min(bytes.length, at + BLOCK_BYTES - block.length);
      block.length = copyBytes(bytes, at, end, block.bytes, block.length);
      at = end;
      if (block.length === BLOCK_BYTES) this.lend();
    }
    return true;
  }

  /** Ends the snapshot with the mark. */
  end(): void {
    this.write(this.mark);
    this.lend();
  }

  /** Passes the current block to the connections. */
  private lend(): void {
    const { block } = this;
    if (block === null) return;
    this.block = null;
    const bytes = block.length === BLOCK_BYTES ? block.bytes : block.bytes.subarray(0, block.length);
    this.lentBytes += bytes.length;
    for (const { connection, state } of this.receivers) {
      if (state !== 'receiving') continue;
      connection.write(bytes);
      this.sentBytes += bytes.length;
    }
    block.end = this.lentBytes;
    this.lent.push(block);
  }

  /** Returns a block that all connections have sent, or a new one. */
  private freeBlock(): Block {
    const first = this.lent.peekFront();
    if (first === undefined || first.end > this.sentByAll()) {
      return { bytes: widen(Buffer.allocUnsafeSlow(BLOCK_BYTES)), length: 0, end: 0 };
    }
    this.lent.shift();
    first.length = 0;
    return first;
  }

  /** Returns how many bytes of the broadcast all connections have sent. Closed connections do not count. */
  private sentByAll(): number {
    let least = this.lentBytes;
    for (const { connection, state } of this.receivers) {
      if (state === 'receiving') least = Math.min(least, this.lentBytes - connection.unsentBytes);
    }
    return least;
  }
}
