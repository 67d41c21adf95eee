/**
 * A master pauses all writes so that a replica can catch up and replace it (SLOTCACHE HOLD).
 *
 * While it lasts, nothing is added to the stream: no key expires and none is evicted. So the offset in the reply stays
 * the end of the stream. The master gives up its lease at once, and gets no other one while a change of master is
 * under way. So no write runs when the freeze ends by its timeout; a control plane that forgets to end it only costs
 * the clients that time. Afterwards paused commands run under a new lease, or are refused because this node is a
 * replica.
 *
 * Before that, the freeze *settles*: held messages leave, and held takes leave or are put back. No successor could do that.
 * It takes one round trip to a replica. If that is late, the request is refused, and the leader repeats it.
 */
import { NO_KEYS, type Call } from '../../../parts/call';
import type { DataNode } from '../data-node';
import type { LeaseGuard } from './lease-guard';

const SETTLE_MS_MAX = 100;
const UNSETTLED = 'TRYAGAIN the replicas have not confirmed the last writes';

export class WriteFreeze {
  /** The epoch of the last freeze, and the offset that it has reported; null if there was none. */
  last: { readonly epoch: number; readonly offset: number } | null = null;
  /** Whether writes are paused, but the end of the stream is not promised yet. */
  isSettling = false;
  private cancelEnd: (() => void) | null = null;

  constructor(
    private readonly node: DataNode,
    private readonly guard: LeaseGuard,
  ) {}

  /** Begins or extends the freeze for `durationMs`. Replies to `call` with the end of the stream: its id and offset. */
  begin(call: Call, epoch: number, durationMs: number): void {
    const { node } = this;
    const { replication } = node;
    const { session } = call;
    this.isSettling ||= this.cancelEnd === null;
    this.cancelEnd?.();
    this.cancelEnd = node.world.timers.after(durationMs, () => this.end());
    node.setWritePause(this, true);
    if (!this.holdsAny) this.guard.lapse();
    call.block({
      ...NO_KEYS,
      timeoutMs: 0,
      replyTimeout: (reply) => {
        this.last = { epoch, offset: replication.offset };
        reply.array(2);
        reply.text(replication.history.id);
        reply.integer(replication.offset);
      },
    });
    node.tasks.betweenCommands(() => {
      // The request is itself a part of the stream. It comes now, so that held replies need not wait for the next one.
      replication.feeds.requestAcknowledgements();
      this.settle(session, node.world.clock.monotonicMs() + SETTLE_MS_MAX);
    });
  }

  /** What is held can leave only under a lease. */
  private get holdsAny(): boolean {
    return this.node.heldTakes.mayReturn() || !this.node.heldMessages.isEmpty;
  }

  private settle(session: Call['session'], untilMs: number): void {
    const { replication, tasks, world } = this.node;
    const isSettled = !this.holdsAny && replication.waitingMessageBytes === 0;
    if (this.cancelEnd === null) {
      session.unblock(UNSETTLED);
    } else if (isSettled || !this.isSettling) {
      this.isSettling = false;
      this.guard.lapse();
      session.unblock(null);
    } else if (world.clock.monotonicMs() >= untilMs) {
      session.unblock(UNSETTLED);
    } else {
      world.timers.after(1, () => tasks.betweenCommands(() => this.settle(session, untilMs)));
    }
  }

  /** Ends the freeze, if there is one. */
  end(): void {
    this.cancelEnd?.();
    this.cancelEnd = null;
    this.isSettling = false;
    this.node.setWritePause(this, false);
  }
}
