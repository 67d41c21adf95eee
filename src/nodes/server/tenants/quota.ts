/**
 * Quota: how much room one tenant has on this node. It lacks room only by a count that is certain, and there are two.
 *
 * - Its bytes here are above its *limit*. The node sees that by itself, at once.
 * - Its bytes in all groups were above the limit at one moment. A gateway has seen that, and has given each master its share
 *   of the *excess*. Every byte that the tenant frees here lessens that share. What it adds does not raise it, because the
 *   tenant may have freed as much in another group. That is left to the gateway's next count.
 *
 * A gateway states the excess as a *ceiling* for `bytes - addedBytes`. That number only falls, so a ceiling that is late, is
 * never renewed or comes from two gateways takes no more than its excess. For example, a node reports 60 bytes with 100 added.
 * The ceiling −50 then asks for 10 bytes, and −40 for none.
 *
 * A command that has begun may go on until the *hard* bound, which is above the limit by the *slack*.
 */
import { KIB } from '../../../base';
import { ONLY_COUNTED, overLimit } from '../../../parts/tenants';
import { Account, type Accounts } from '../../../storage';
import type { Session } from '../session';

const SLACK_SHARE = 1 / 8;
/** A write that is no longer than this need not find its tenant, unless that has less room. */
export const TIGHT_BYTES = 16 * KIB;

interface Claim {
  readonly limit: number;
  readonly ceiling: number;
}

const NO_CLAIM: Claim = { limit: Infinity, ceiling: Infinity };

export class Quota extends Account {
  /** What each gateway has said, the newest last. It holds as long as the connection. */
  readonly claims = new Map<Session, Claim>();
  /** How often an operator has removed the tenant. Gateways close its clients when this grows. */
  removals = 0;
  namedMs = 0;
  /** Whether the last search found no key to evict, although it was urgent. */
  lacksVictims = false;
  /** The size of the last write that might not have fitted. The tenant may be that far beyond the hard bound. */
  admittedBytes = 0;
  /** The newest of the claims with the highest limit, so that a gateway with an old plan evicts nothing. */
  private claim = NO_CLAIM;

  /** @param tight has all tenants with less than TIGHT_BYTES of room, and perhaps others */
  constructor(
    prefix: string,
    private readonly tight: Accounts,
  ) {
    super(prefix);
  }

  get limit(): number {
    return this.claim.limit;
  }

  get slackBytes(): number {
    return this.limit * SLACK_SHARE;
  }

  /** It is negative above the limit. */
  get roomBytes(): number {
    return this.limit - this.bytes;
  }

  /** The room up to the hard bound. */
  get hardRoomBytes(): number {
    return this.roomBytes + this.slackBytes;
  }

  /** The part of the excess of all groups that this node has yet to free. It is negative or 0 if there is none. */
  get excessBytes(): number {
    return this.bytes - this.addedBytes - this.claim.ceiling;
  }

  /** How many bytes must go before `bytes` can be added. It is negative or 0 if none must. */
  shortageFor(bytes: number): number {
    return Math.max(bytes - this.roomBytes, this.excessBytes);
  }

  get refusal(): string {
    return overLimit('bytes', `is ${this.limit}, and leaves no room for this command`);
  }

  /**
   * Whether each gateway that was heard since then has found an excess. A gateway that has found one counts again before it
   * passes a write, so no write is refused for bytes that the tenant has just freed in another group.
   */
  isExcessAgreed(heardSinceMs: number): boolean {
    for (const [gateway, { ceiling, limit }] of this.claims) {
      const hasVote = limit === this.limit && gateway.lastActiveMs >= heardSinceMs;
      if (hasVote && this.bytes - this.addedBytes <= ceiling) return false;
    }
    return true;
  }

  /** @param claim null if the gateway has none any more */
  setClaim(gateway: Session, claim: Claim | null): void {
    this.claims.delete(gateway);
    if (claim !== null) this.claims.set(gateway, claim);
    this.claim = NO_CLAIM;
    for (const each of this.claims.values())
      if (each.limit !== ONLY_COUNTED && (this.claim === NO_CLAIM || each.limit >= this.limit)) this.claim = each;
    this.nearsLimit();
  }

  /** Must be called when its room may have changed. */
  nearsLimit(): void {
    const isTight = this.shortageFor(TIGHT_BYTES) > 0;
    this.watchedBytes = isTight ? Infinity : this.limit - TIGHT_BYTES;
    if (isTight) this.tight.add(this);
    else this.tight.delete(this);
  }
}
