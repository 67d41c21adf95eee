/**
 * Quota: the keys of one user, tenant or cache on this node, and how much room they have.
 *
 * The *limit* is for all groups together. The other masters tell what they have (group-usage.ts), and this node is *allowed*
 * what they leave. If all together have too much, each is allowed its part of the limit, so that each frees its part of the excess.
 *
 * A command that has begun may go on until the *hard* bound, which is above the allowed bytes by the *slack*.
 */
import { KIB, storeAsDoubles } from '../../../base';
import { overUserLimit, type WhenFull } from '../../../parts/acl';
import { overLimit } from '../../../parts/tenants';
import { Account, type Totals } from '../../../storage';

/** `rest` has the keys of no user and no tenant. The keys of a cache also count for whoever has them. */
export type QuotaKind = 'user' | 'tenant' | 'cache' | 'rest';

const SLACK_SHARE = 1 / 8;
/** This is a share of the slack. */
const UPKEEP_SHARE = 3 / 4;
/** Each group is allowed its part of this share of the limit, so that it can evict the older keys and keep a new one. */
const FLOOR_SHARE = 1 / 8;
/** What the groups have not told each other yet is at most this share of the limit. */
const UNTOLD_SHARE = 1 / 64;
/** A write that is no longer than this need not find its quotas, unless one of them has less room. */
export const TIGHT_BYTES = 16 * KIB;

export interface QuotaHost {
  /** All quotas with less than TIGHT_BYTES of room, and perhaps others. */
  readonly tight: Set<Quota>;
  readonly usage: { readonly groupCount: number; changed(quota: Quota): void };
  readonly policyEvicts: boolean;
}

export class Quota extends Account {
  /** It is the same on all nodes. */
  readonly id: string;
  limit = Infinity;
  /** Null if `maxmemory-policy` decides. */
  whenFull: WhenFull | null = null;
  /** The caches among its keys. They give way first. */
  caches: readonly Quota[] = [];
  /** What the other groups have, and what they were last told. */
  elsewhereBytes = 0;
  toldBytes = 0;
  /** What it had after its last eviction. A write evicts down to that, however long it takes. The rest of an excess can wait. */
  settledBytes = 0;
  /** Whether the last search found no key to evict, although it was urgent. */
  lacksVictims = false;
  refusals = 0;
  private allowedBytes = Infinity;

  /** @param name that of the user, or the prefix of the tenant or cache, with one character per byte */
  constructor(
    private readonly host: QuotaHost,
    readonly kind: QuotaKind,
    readonly name: string,
    countsBySlot: boolean,
  ) {
    super(countsBySlot);
    storeAsDoubles(this, 'elsewhereBytes', 'toldBytes', 'settledBytes');
    this.id = `${kind} ${name}`;
  }

  /** Whether its own keys may go, apart from those of its caches. */
  get evicts(): boolean {
    return this.whenFull === null ? this.host.policyEvicts : this.whenFull === 'evict';
  }

  get keepsKeys(): boolean {
    return this.whenFull === 'refuse';
  }

  get givesWay(): boolean {
    return this.kind === 'cache';
  }

  /** Whether the other groups must know its bytes. */
  get isShared(): boolean {
    return this.limit < Infinity || this.kind === 'cache';
  }

  get slackBytes(): number {
    return this.limit * SLACK_SHARE;
  }

  /** It is negative if keys must go. */
  get roomBytes(): number {
    return this.allowedBytes - this.bytes;
  }

  /** The room up to the hard bound. What the other groups can evict is no obstacle, and neither is an excess that is being evicted. */
  get hardRoomBytes(): number {
    const isEvicting = this.evicts && !this.lacksVictims;
    return (isEvicting ? Math.max(this.limit, this.settledBytes) - this.bytes : this.totalRoomBytes) + this.slackBytes;
  }

  /** Whether a write may begin, after the eviction for it. */
  get admitsWrites(): boolean {
    if (this.roomBytes >= 0 || !this.lacksVictims) return true;
    // The other groups need a moment to evict in place of this one.
    const mayBeHelped = this.elsewhereBytes > 0 && (this.evicts || this.caches.length > 0);
    return mayBeHelped && this.totalRoomBytes >= -this.slackBytes / 2;
  }

  /** Whether a write may begin that moves, renews or restores data. A full queue could never drain without those. */
  get admitsUpkeep(): boolean {
    return this.totalRoomBytes >= -this.slackBytes * UPKEEP_SHARE;
  }

  private get totalRoomBytes(): number {
    return this.limit - this.bytes - this.elsewhereBytes;
  }

  get refusal(): string {
    const rest = `is ${this.limit}, and leaves no room for this command`;
    if (this.kind === 'cache') return `OOM the limit 'maxmemory' of this cache ${rest}`;
    return this.kind === 'tenant' ? overLimit('bytes', rest) : overUserLimit('memory', this.name, rest);
  }

  /** Must be called when the limit or `elsewhereBytes` has changed, and now and then while there is an excess. */
  share(): void {
    const { elsewhereBytes, limit } = this;
    const bytes = Math.max(0, this.bytes);
    const floorBytes = this.evicts ? (limit * FLOOR_SHARE) / this.host.usage.groupCount : 0;
    const hasExcess = this.totalRoomBytes < 0;
    const partBytes = hasExcess ? (limit * bytes) / (bytes + elsewhereBytes) : limit - elsewhereBytes;
    // A group that has none of the keys has no part of the excess, but must not begin to take some.
    this.allowedBytes = hasExcess && bytes === 0 && floorBytes === 0 ? -1 : Math.max(floorBytes, partBytes);
    this.settledBytes = bytes;
    this.watch();
  }

  override set(source: Totals | null): void {
    super.set(source);
    this.share();
  }

  override hide(hidden: Uint8Array | null): void {
    super.hide(hidden);
    this.settledBytes = this.bytes;
  }

  leftRange(): void {
    this.watch();
  }

  /** Notes whether it is tight and whether the other groups must be told. Then it sets the range in which neither changes. */
  watch(): void {
    const { bytes, host, toldBytes } = this;
    const isTight = this.roomBytes < TIGHT_BYTES;
    if (isTight) host.tight.add(this);
    else host.tight.delete(this);
    const { groupCount } = host.usage;
    const stepBytes = groupCount > 1 ? (this.limit * UNTOLD_SHARE) / groupCount : Infinity;
    const isDue = Math.abs(bytes - toldBytes) > stepBytes;
    if (isDue) host.usage.changed(this);
    this.lowBytes = isDue ? -Infinity : toldBytes - stepBytes;
    this.highBytes = Math.min(
      isDue ? Infinity : toldBytes + stepBytes,
      isTight ? Infinity : this.allowedBytes - TIGHT_BYTES,
    );
  }
}
