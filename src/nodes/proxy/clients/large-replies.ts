/**
 * LargeReplies: lets a client read values that are larger than its output limit.
 *
 * A reply arrives whole, over a connection that cannot wait for one client. So even a fast reader is over the limit
 * for a while. It gets room for its largest reply and for some more of that size, as long as it takes bytes.
 */
import { MIB } from '../../../base';
import type { Connection } from '../../../net';
import { CHECK_EVERY_MS } from '../servers/patience';

/** A reply is large from this part of the limit on. */
export const LARGE_FRACTION = 1 / 4;
/** No reply below this size is large, because no limit is below 1 MiB. */
export const LARGE_BYTES_MIN = MIB * LARGE_FRACTION;

const FURTHER_REPLIES_MAX = 32;
const FURTHER_BYTES_MAX = 512 * MIB;
const STALL_MS_MAX = 2000;
/** Node's streams show no progress within a write. So a client has the time that its bytes take at this rate, too. */
const BYTES_PER_MS_MIN = { plain: 32_000, tls: 1000 };

export class LargeReplies {
  /** The bytes that may wait in addition to the limit. */
  roomBytes = 0;
  private unsentBytes = 0;
  private stalledMs = 0;

  add(bytes: number): void {
    this.roomBytes = Math.max(this.roomBytes, bytes + Math.min(bytes * FURTHER_REPLIES_MAX, FURTHER_BYTES_MAX));
  }

  /** Must be called every CHECK_EVERY_MS. Counting the calls leaves out the time in which the proxy did not run. */
  checkStalled({ unsentBytes, isTls }: Connection): boolean {
    this.stalledMs = unsentBytes > 0 && unsentBytes >= this.unsentBytes ? this.stalledMs + CHECK_EVERY_MS : 0;
    this.unsentBytes = unsentBytes;
    return this.stalledMs > STALL_MS_MAX + unsentBytes / BYTES_PER_MS_MIN[isTls === true ? 'tls' : 'plain'];
  }
}
