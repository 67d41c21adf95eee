/**
 * AcknowledgementWaits: WAIT and WAITAOF: clients wait until replicas, or disks, have what they wrote.
 *
 * Such a command is blocked like others (blocking.ts), but for no key. An acknowledgement of a replica, or a sync of
 * this node's append-only file, ends the wait. The reply is the same after success and after a timeout: the current
 * numbers. The replicas are asked to acknowledge at the end of the turn, once for all commands that began to wait in
 * it. WAITAOF also asks the disks that it waits for to sync at once, whatever `appendfsync` says.
 */
import { NO_KEYS, type BlockingSession, type Call } from '../../../parts/call';
import type { Feeds } from '../../../parts/replication';
import type { ReplyWriter } from '../../../resp';
import { WAITAOF_WITHOUT_FILE } from '../error-replies';
import type { ServerSettings } from '../settings';

/** What a client waits for. */
export interface Demand {
  /** The stream offset that must be acknowledged. */
  readonly offset: number;
  readonly replicas: number;
  /**
   * For WAITAOF: how many local disks (0 or 1) must have it; then replicas count if it is on their disks. Null for
   * WAIT.
   */
  readonly local: number | null;
}

interface Waiter {
  readonly session: BlockingSession;
  readonly demand: Demand;
}

/** The argument of REPLCONF GETACK that asks a replica to sync. Other servers ignore it. */
export const SYNC_REQUEST = 'sync';

export class AcknowledgementWaits {
  /** The replicas must be asked to acknowledge at the end of the turn. */
  needsRequest = false;
  /** They must also be asked to sync. */
  needsSync = false;
  private readonly waiters = new Set<Waiter>();

  constructor(
    private readonly feeds: Feeds,
    private readonly settings: ServerSettings,
    /** This node's own append-only file. */
    private readonly file: { readonly syncedOffset: number; requestSync(): void },
  ) {
    settings.onChange('appendonly', () => this.check());
  }

  /**
   * Replies to `call` when the demand is met, or after `timeoutMs` (0 for no timeout); at once if the command may not
   * block.
   */
  wait(call: Call, demand: Demand, timeoutMs: number): void {
    if (this.isMet(demand) || !call.mayBlock) return this.reply(call.reply, demand);
    const waiter: Waiter = { session: call.session, demand };
    call.block({
      ...NO_KEYS,
      timeoutMs,
      replyTimeout: (reply) => this.reply(reply, demand),
      onEnd: () => this.waiters.delete(waiter),
    });
    this.waiters.add(waiter);
    this.needsRequest = true;
    if (demand.local === null) return;
    if (this.localCount(demand.offset) < demand.local) this.file.requestSync();
    this.needsSync ||= this.feeds.countOnDisk(demand.offset) < demand.replicas;
  }

  /**
   * Ends waits whose demand is met, or can no longer be met. Called after acknowledgements, syncs and changes of
   * `appendonly`.
   */
  check(): void {
    for (const { demand, session } of this.waiters) {
      if (demand.local === 1 && !this.settings.values['appendonly']) session.unblock(WAITAOF_WITHOUT_FILE);
      else if (this.isMet(demand)) session.unblock(null);
    }
  }

  private isMet({ offset, replicas, local }: Demand): boolean {
    if (local === null) return this.feeds.countAcknowledged(offset) >= replicas;
    return this.localCount(offset) >= local && this.feeds.countOnDisk(offset) >= replicas;
  }

  /** 1 if this node's append-only file is synced up to `offset`; else 0. */
  private localCount(offset: number): number {
    return this.file.syncedOffset >= offset ? 1 : 0;
  }

  private reply(reply: ReplyWriter, { offset, local }: Demand): void {
    if (local === null) {
      reply.integer(this.feeds.countAcknowledged(offset));
      return;
    }
    reply.array(2);
    reply.integer(this.localCount(offset));
    reply.integer(this.feeds.countOnDisk(offset));
  }
}
