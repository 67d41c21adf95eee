/**
 * ReplicaLag: for how long a replica has owed its master an acknowledgement.
 *
 * Under load no replica ever has the whole stream, so offsets alone do not tell. A *probe* is the end of the stream at
 * one moment. The lag is the age of the probe until the replica has acknowledged it, and then the next probe is taken.
 * All times are of a clock that leaves out the pauses of the master.
 */
import type { ReplicaFeed } from '../../../parts/replication';

/** A replica that has answered its last probe within this time would not hold writes up. */
export const KEEP_UP_MS = 300;
/** A replica acknowledges once a second even without writes. Only a longer silence than this counts as lag. */
const SILENCE_MS_MAX = 1500;

export class ReplicaLag {
  /** How many of its acknowledgements in a row were ahead of the first confirmer. */
  leads = 0;
  /** Whether it keeps up, but is no confirmer because of its zone. It can then take the place of one at once. */
  isPassedOver = false;
  private ackedAtMs = NaN;
  private heardMs: number;

  constructor(
    readonly feed: ReplicaFeed,
    private probeOffset: number,
    private probeMs: number,
  ) {
    this.heardMs = probeMs;
  }

  ms(nowMs: number): number {
    if (this.feed.ackedAtMs !== this.ackedAtMs) this.heardMs = nowMs;
    this.ackedAtMs = this.feed.ackedAtMs;
    return Math.max(this.hasAnswered ? 0 : nowMs - this.probeMs, nowMs - this.heardMs - SILENCE_MS_MAX);
  }

  keepsUp(nowMs: number): boolean {
    return this.hasAnswered && nowMs - this.probeMs <= KEEP_UP_MS && this.ms(nowMs) === 0;
  }

  /** Takes the next probe if the last one is answered. Returns whether the replica should be asked to acknowledge. */
  probe(offset: number, nowMs: number): boolean {
    const { feed } = this;
    if (feed.state !== 'online') return false;
    if (!this.hasAnswered) return nowMs - this.probeMs <= KEEP_UP_MS;
    this.probeOffset = offset;
    this.probeMs = nowMs;
    return feed.ackedOffset < offset;
  }

  private get hasAnswered(): boolean {
    return this.feed.hasAcknowledged && this.feed.ackedOffset >= this.probeOffset;
  }
}
