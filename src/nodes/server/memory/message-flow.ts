/**
 * MessageFlow: tells the throttle which publishers must wait, because another member or a proxy has not taken their messages.
 *
 * A publisher waits only for a sink that it has fed. Otherwise two members that relay to each other could wait for each other.
 * A sink that takes nothing for a second is *stalled*, and nobody waits for it.
 */
import { AwakeClock, MIB } from '../../../base';
import type { DataNode } from '../data-node';
import type { Session } from '../session';

const UNSENT_BYTES_MAX = 4 * MIB;
const STALLED_MS = 1000;
const REVIEW_GAP_MS_MAX = 200;

export interface MessageSink {
  readonly unsentBytes: number;
  /** All bytes so far, both sent and unsent. */
  readonly repliedBytes: number;
}

export class MessageFlow {
  /** The sinks that are behind. */
  readonly sinks = new Map<MessageSink, { readonly publishers: Set<Session>; sentBytes: number; movedMs: number }>();
  private readonly clock: AwakeClock;

  constructor(private readonly node: DataNode) {
    this.clock = new AwakeClock(node.world.clock, REVIEW_GAP_MS_MAX);
  }

  /** Must be called when a sink has got a message. */
  fed(sink: MessageSink, publisher: Session | undefined): void {
    if (!this.isBehind(sink)) return;
    if (!this.sinks.has(sink)) {
      this.sinks.set(sink, { publishers: new Set(), sentBytes: -1, movedMs: 0 });
      this.node.throttle.review();
    }
    if (publisher !== undefined && !this.isStalled(sink)) this.sinks.get(sink)!.publishers.add(publisher);
  }

  holds(session: Session): boolean {
    for (const { publishers } of this.sinks.values()) if (publishers.has(session)) return true;
    return false;
  }

  isStalled(sink: MessageSink): boolean {
    return this.clock.nowMs() - (this.sinks.get(sink)?.movedMs ?? Infinity) > STALLED_MS;
  }

  /** Returns whether somebody may have to wait. */
  review(): boolean {
    let isAnyAwaited = false;
    for (const [sink, seen] of this.sinks) {
      const sentBytes = sink.repliedBytes - sink.unsentBytes;
      if (sentBytes > seen.sentBytes) seen.movedMs = this.clock.nowMs();
      seen.sentBytes = sentBytes;
      if (!this.isBehind(sink)) this.sinks.delete(sink);
      else if (this.isStalled(sink)) seen.publishers.clear();
      else isAnyAwaited = true;
    }
    return isAnyAwaited;
  }

  private isBehind({ unsentBytes }: MessageSink): boolean {
    return unsentBytes > Math.min(UNSENT_BYTES_MAX, this.node.memory.account.marginBytes / 8);
  }
}
