/**
 * Propagates changes of consumer groups: the consumer of each pending entry, its delivery time and its number of
 * deliveries.
 *
 * XREADGROUP and XAUTOCLAIM choose their entries themselves and use the current time. So for each entry an XCLAIM
 * with all details is propagated, as in Redis (FORCE: whether or not the entry is pending; JUSTID: without counting
 * a delivery). The last id that a group has delivered is propagated by XGROUP SETID. A new consumer that received
 * nothing is propagated too; Redis does that only after NOACK.
 */
import { Bytes } from '../../../base';
import type { Call } from '../../../parts/call';
import { fixedWord, type Address } from '../../../storage';
import { PLAIN_DELIVERIES_MAX, widenDeliveries } from '../deliveries';
import type { Stream } from '../stream';
import { StreamId } from '../stream-id';
import { FORCE, JUSTID, RETRYCOUNT, TIME, XCLAIM } from '../command-streams';

const XGROUP = fixedWord('XGROUP');
const SETID = fixedWord('SETID');
const CREATECONSUMER = fixedWord('CREATECONSUMER');
const ENTRIESREAD = fixedWord('ENTRIESREAD');
const LASTID = fixedWord('LASTID');

const text = new Bytes();
const last = new StreamId();

/** Positions of the arguments that name the key, the group and the consumer. */
export class ConsumerArguments {
  keyAt = 1;
  groupAt = 2;
  consumerAt = 3;

  set(keyAt: number, groupAt: number, consumerAt: number): this {
    this.keyAt = keyAt;
    this.groupAt = groupAt;
    this.consumerAt = consumerAt;
    return this;
  }

  /**
   * Propagates the state of the pending entry `id`. If the entry is not in the stream, a replay removes it from the
   * pending entries.
   */
  propagateClaim(call: Call, { groups }: Stream, group: Address, entry: Address, id: StreamId): void {
    if (!call.isPropagating) return;
    const { pending } = groups;
    const deliveries = pending.deliveries(entry);
    const claim = call
      .propagate(14)
      .fixed(XCLAIM)
      .word(call.arg(this.keyAt))
      .word(call.arg(this.groupAt))
      .word(call.arg(this.consumerAt))
      .integer(0)
      .word(id.text(text))
      .fixed(TIME)
      .integer(pending.delivered(entry))
      .fixed(RETRYCOUNT);
    if (deliveries <= PLAIN_DELIVERIES_MAX) claim.integer(deliveries);
    else claim.word(Bytes.of(String(widenDeliveries(deliveries))));
    claim.fixed(FORCE).fixed(JUSTID).fixed(LASTID).word(groups.lastId(group, last).text(text));
  }

  /** Propagates the last id that the group has delivered, and the number of entries it has read. */
  propagateLastId(call: Call, { groups }: Stream, group: Address): void {
    if (!call.isPropagating) return;
    call
      .propagate(7)
      .fixed(XGROUP)
      .fixed(SETID)
      .word(call.arg(this.keyAt))
      .word(call.arg(this.groupAt))
      .word(groups.lastId(group, last).text(text))
      .fixed(ENTRIESREAD)
      .integer(groups.entriesRead(group));
  }

  /** Propagates that the consumer was created. */
  propagateConsumer(call: Call): void {
    if (!call.isPropagating) return;
    call
      .propagate(5)
      .fixed(XGROUP)
      .fixed(CREATECONSUMER)
      .word(call.arg(this.keyAt))
      .word(call.arg(this.groupAt))
      .word(call.arg(this.consumerAt));
  }
}
