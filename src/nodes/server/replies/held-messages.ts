/**
 * HeldMessages: a message that may announce a write leaves only when no failover can lose that write.
 *
 * That concerns the messages of transactions and scripts, and keyspace events. They wait for all writes up to the end of
 * their turn, and for a lease, like the replies to those writes. Messages keep their order, so any other message waits while
 * one is held. The replicas get a message when it leaves here, because they have subscribers too. PUBLISH still answers at once with the number of its receivers.
 *
 * If the writes may never be confirmed, the messages are dropped. The subscribers are then closed, which is how they always
 * learn that they may have missed something.
 */
import Denque from 'denque';
import { Bytes, isFailpointOn, MIB } from '../../../base';
import type { Flushable } from '../../../net';
import { AT_CHANNELS, AT_PROXIES, AT_SHARDS, HEAP_BYTES_PER_MESSAGE } from '../broker';
import type { DataNode } from '../data-node';

const HELD_BYTES_MAX = 256 * MIB;

type Send = (channel: Bytes, message: Bytes) => unknown;

interface Held {
  /** The channel, and then the message. */
  readonly bytes: Buffer;
  readonly channelBytes: number;
  readonly send: Send;
  /** The offset of the last write that it waits for; Infinity until its turn has ended. */
  offset: number;
}

type Host = Pick<
  DataNode,
  'broker' | 'controlPlane' | 'memory' | 'quorum' | 'replication' | 'suspension' | 'turn' | 'world'
>;

export class HeldMessages implements Flushable {
  inTurn = false;
  private readonly queue = new Denque<Held>();
  private heldBytes = 0;

  constructor(private readonly node: Host) {}

  get isEmpty(): boolean {
    return this.queue.isEmpty();
  }

  /** Whether a new message must go through `add`. */
  holds(mayAnnounceWrite: boolean): boolean {
    if (!this.queue.isEmpty()) return true;
    // While too few replicas are online, no write runs.
    return mayAnnounceWrite && this.node.quorum?.refusal === null && !isFailpointOn('message-before-confirmation');
  }

  /** Keeps a copy of the message, and later passes it to `send`. */
  add(channel: Bytes, message: Bytes, send: Send): void {
    const { isExhausted, marginBytes } = this.node.memory.account;
    if (this.heldBytes > (isExhausted ? marginBytes : HELD_BYTES_MAX))
      this.drop('too many have waited for the replicas');
    const bytes = Buffer.concat([channel, message].map(({ buffer, start, end }) => buffer.subarray(start, end)));
    this.queue.push({ bytes, channelBytes: channel.length, send, offset: Infinity });
    this.heldBytes += bytes.length + HEAP_BYTES_PER_MESSAGE;
    this.node.turn.join(this);
  }

  flush(): void {
    this.review();
  }

  /** Must be called between commands, and regularly. It sends what may leave. */
  review(): void {
    const { node, queue } = this;
    // The writes of a suspended script have no offsets yet.
    if (queue.isEmpty() || node.suspension.isActive) return;
    const { quorum } = node;
    const hasNew = queue.peekBack()!.offset === Infinity;
    for (let i = queue.length - 1; queue.peekAt(i)?.offset === Infinity && i >= 0; i--)
      queue.peekAt(i)!.offset = quorum?.keys.lastOffset ?? 0;
    this.confirm(quorum?.confirmedOffset ?? Infinity);
    // A write without a reply asks the replicas for nothing.
    if (hasNew && !queue.isEmpty() && quorum?.isHolding === false) node.replication.waits.needsRequest = true;
    if (quorum !== null && (quorum.refusal !== null || quorum.isLacking)) this.drop('too few replicas confirm writes');
  }

  /** Replicas have the writes up to this offset. After the end of the lease, that is too late for a failover. */
  confirm(offset: number): void {
    const { node, queue } = this;
    if (queue.isEmpty() || node.controlPlane?.guard.isHeld(node.world.clock.monotonicMs()) === false) return;
    while (!queue.isEmpty() && queue.peekFront()!.offset <= offset) {
      const { bytes, channelBytes, send } = queue.shift()!;
      this.heldBytes -= bytes.length + HEAP_BYTES_PER_MESSAGE;
      send(new Bytes(bytes.subarray(0, channelBytes)), new Bytes(bytes.subarray(channelBytes)));
    }
  }

  drop(reason: string): void {
    if (this.queue.isEmpty()) return;
    this.queue.clear();
    this.heldBytes = 0;
    this.node.broker.closeSubscribers(AT_CHANNELS | AT_SHARDS | AT_PROXIES, reason);
  }
}
