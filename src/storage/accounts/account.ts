/**
 * Account: how many keys match some patterns, and how many bytes they take.
 *
 * Keys may be evicted for these totals, so they may be too low for a while, but never too high. The keys of hidden slots are
 * copies that a move brings or has left behind. They count apart, because they count in another group too.
 */
import { storeAsDoubles } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { PositionSet } from '../victims/position-set';

export class Totals {
  /** These are certain to be in slots that are not hidden. */
  keys = 0;
  bytes = 0;
  /** These may be in hidden slots. */
  hiddenKeys = 0;
  hiddenBytes = 0;
  /** The keys and the bytes of each slot, which keep the totals exact during a move. It takes 16 KiB, so tenants have none. */
  readonly bySlot: Float64Array | null;

  constructor(countsBySlot: boolean) {
    storeAsDoubles(this, 'bytes', 'hiddenBytes');
    this.bySlot = countsBySlot ? new Float64Array(2 * SLOT_COUNT) : null;
  }

  get hasKeys(): boolean {
    return this.keys + this.hiddenKeys !== 0;
  }

  add(keys: number, bytes: number, slot: number, isHidden: boolean): void {
    const { bySlot } = this;
    if (bySlot !== null) {
      bySlot[2 * slot] += keys;
      bySlot[2 * slot + 1] += bytes;
    }
    if (!isHidden) {
      this.keys += keys;
      this.bytes += bytes;
      return;
    }
    this.hiddenKeys += keys;
    // Without slots, the hidden bytes are only a guess, and more than those may be freed.
    const surplus = bySlot === null ? Math.min(0, this.hiddenBytes + bytes) : 0;
    this.bytes += surplus;
    this.hiddenBytes += bytes - surplus;
  }

  /** Computes the totals from `bySlot`. */
  hide(hidden: Uint8Array | null): void {
    const bySlot = this.bySlot!;
    this.keys = this.bytes = this.hiddenKeys = this.hiddenBytes = 0;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const isHidden = hidden?.[slot] === 1;
      this[isHidden ? 'hiddenKeys' : 'keys'] += bySlot[2 * slot];
      this[isHidden ? 'hiddenBytes' : 'bytes'] += bySlot[2 * slot + 1];
    }
  }

  /** Slots were hidden, and any of the keys may be in them. */
  hideAll(): void {
    this.hiddenKeys += this.keys;
    this.keys = 0;
    const bytes = Math.max(0, this.bytes);
    this.hiddenBytes += bytes;
    this.bytes -= bytes;
  }

  /** None of the keys is in a hidden slot. */
  revealAll(): void {
    this.keys += this.hiddenKeys;
    this.bytes += this.hiddenBytes;
    this.hiddenKeys = this.hiddenBytes = 0;
  }
}

export abstract class Account extends Totals {
  /** The ledger calls `leftRange` when `bytes` are outside of these two. */
  lowBytes = -Infinity;
  highBytes = Infinity;
  /** The number of its deleted values that still count, because they are being freed. */
  pendingFrees = 0;
  evictedKeys = 0;
  /** The `round` of the ledger in which it has changed last. */
  changedIn = 0;
  /** Whether the totals include the keys that were there before the account. */
  isComplete = false;
  /** What the running census has found so far; null if that does not count this account. */
  recount: Totals | null = null;
  /** From where the totals were last replaced. */
  source: Totals | null = null;
  /** It grows whenever the totals are replaced, so that memory which is freed late is not subtracted from the new ones. */
  generation = 0;
  /** Null unless its keys must be evicted, and are too rare to be found by chance. */
  positions: PositionSet | null = null;
  /** Whether `positions` also has the older keys. */
  isListed = false;
  /** A prefix with a hash tag, if all its keys begin with that. */
  tagged: Uint8Array | null = null;
  /** It is called once, when its first census has ended. */
  onCounted: (() => void) | null = null;

  /** Whether its keys must stay, also those that it shares with an account that evicts. */
  abstract get keepsKeys(): boolean;

  /** Whether its keys may go all the same. That holds only for strings: any other value has such a name by chance. */
  abstract get givesWay(): boolean;

  abstract leftRange(): void;

  /** Must be called after a change of `bytes`. */
  checkRange(): void {
    if (this.bytes > this.highBytes || this.bytes < this.lowBytes) this.leftRange();
  }

  /** Replaces the totals. Null stands for no keys. */
  set(source: Totals | null): void {
    this.keys = source?.keys ?? 0;
    this.bytes = source?.bytes ?? 0;
    this.hiddenKeys = source?.hiddenKeys ?? 0;
    this.hiddenBytes = source?.hiddenBytes ?? 0;
    if (source === null) this.bySlot?.fill(0);
    else this.bySlot?.set(source.bySlot!);
    this.source = source;
    this.generation++;
    this.checkRange();
  }
}
