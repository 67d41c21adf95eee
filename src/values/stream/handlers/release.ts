/**
 * XNACK: releases pending entries. They stay pending, but belong to no consumer, and can be claimed at once.
 *
 * The mode says what becomes of their number of deliveries. The result does not depend on the time, so the command is
 * propagated as it came.
 */
import type { Call, Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { stream } from '../commands';
import { DELIVERIES_MAX } from '../deliveries';
import { StreamId } from '../stream-id';
import { parseDeliveries, parseId } from './arguments';
import { pendingGroup } from './groups';

const BAD_MODE = 'ERR mode must be SILENT, FAIL, or FATAL';
const BAD_NUMIDS = 'ERR numids must be a positive integer';
const TOO_FEW_IDS = "ERR number of IDs doesn't match numids";
const IDS_MISSING = 'ERR syntax error, expected IDS keyword';
const RETRYCOUNT_IS_NEGATIVE = 'ERR Invalid RETRYCOUNT value, must be >= 0';
const NUMIDS_MAX = 2 ** 31 - 1;

const id = new StreamId();

/** The arguments after the group. One object serves all commands. */
class ReleaseOptions {
  idsAt = 0;
  idsEnd = 0;
  isForced = false;
  private isSilent = false;
  /** The new number of deliveries; −1 if it follows from the old one. */
  private deliveries = -1;

  /** Returns false after the error reply. */
  parse(call: Call): boolean {
    this.idsAt = 0;
    this.isForced = false;
    this.isSilent = call.is(3, 'silent');
    this.deliveries = call.is(3, 'fatal') ? DELIVERIES_MAX : -1;
    if (!this.isSilent && this.deliveries < 0 && !call.is(3, 'fail')) return call.fail(BAD_MODE);
    for (let i = 4; i < call.argc; i++) {
      const hasValue = i + 1 < call.argc;
      if (call.is(i, 'force')) {
        this.isForced = true;
      } else if (hasValue && call.is(i, 'retrycount')) {
        this.deliveries = parseDeliveries(call, ++i);
        if (Number.isNaN(this.deliveries)) return false;
        if (this.deliveries < 0) return call.fail(RETRYCOUNT_IS_NEGATIVE);
      } else if (hasValue && call.is(i, 'ids')) {
        if (!this.takeIds(call, i + 1)) return false;
        i = this.idsEnd - 1;
      } else {
        return call.fail(`ERR Unrecognized XNACK option '${call.shortText(i)}'`);
      }
    }
    if (this.idsAt === 0) return call.fail(IDS_MISSING);
    for (let i = this.idsAt; i < this.idsEnd; i++) if (!parseId(call, i, id)) return false;
    return true;
  }

  deliveriesAfter(before: number): number {
    if (this.deliveries >= 0) return this.deliveries;
    return this.isSilent ? Math.max(0, before - 1) : before;
  }

  private takeIds(call: Call, countAt: number): boolean {
    const count = call.positive(countAt, BAD_NUMIDS);
    if (Number.isNaN(count)) return false;
    if (count > NUMIDS_MAX) return call.fail(BAD_NUMIDS);
    this.idsAt = countAt + 1;
    this.idsEnd = this.idsAt + count;
    return this.idsEnd <= call.argc || call.fail(TOO_FEW_IDS);
  }
}

const options = new ReleaseOptions();

export const streamReleaseHandlers = {
  XNACK(call) {
    const stream = call.writable(call.stream, 1);
    const group = stream === null ? 0 : pendingGroup(call, stream);
    if (stream === null || group === 0 || !options.parse(call)) return;
    const { groups } = stream;
    let released = 0;
    for (let i = options.idsAt; i < options.idsEnd; i++) {
      id.parse(call.arg(i));
      let entry = groups.findPending(group, id);
      if (entry !== 0) groups.release(group, entry, id);
      else if (options.isForced && stream.has(id)) entry = groups.addReleased(group, id, 0);
      else continue;
      groups.pending.setDeliveries(entry, options.deliveriesAfter(groups.pending.deliveries(entry)));
      released++;
    }
    if (released > 0) call.node.blocking.retryEarly(call.database, call.arg(1));
    call.changed(released);
    call.reply.integer(released);
  },
} satisfies Partial<Handlers<typeof stream, Handler>>;
