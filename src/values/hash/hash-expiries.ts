/**
 * HashExpiries: finds the expired fields of large hashes without visiting the others.
 *
 * It works like the expiry of keys (expiry-cycle.ts): each page of the hash's table stores a lower bound of the
 * expiries in it, and a small block stores one for the whole hash. A hash has this block only while at least one of
 * its fields has an expiry:
 *
 *   f64 earliest expiry    f64 earliest expiry seen by the current sweep    u32 fields with an expiry    u32 position
 *
 * A sweep removes expired fields page by page, in order of hash. If its time is up, the next one continues at
 * `position`. The bound of the hash is replaced only at the end of a sweep, and includes the expiries that were noted
 * during the sweep. All expiries are in milliseconds since the epoch.
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import type { Members } from '../../storage/structures/members';
import { NO_EXPIRY } from '../../storage/memory/records';
import { EXPIRIES_BYTES, EXPIRIES_WORD } from '../../storage/structures/table-roots';
import { HASH_LIMIT, type Tables } from '../../storage/tables/tables';

export class HashExpiries {
  private readonly hashes: number[] = [];
  private readonly found: Address[] = [];

  constructor(
    private readonly arena: Arena,
    private readonly tables: Tables,
    private readonly members: Members,
  ) {}

  /** Lower bound of the expiries in the hash whose root is `words[at]`; ∞ if no field has one. */
  soonest(words: Uint32Array, at: number): number {
    const block = words[at + EXPIRIES_WORD];
    return block === 0 ? Infinity : this.arena.f64s[block >>> SEGMENT_SHIFT][block & SEGMENT_MASK];
  }

  /** Must be called after the expiry of a field has changed, while its member is in the table unless `to` is none. */
  changed(words: Uint32Array, at: number, hash: number, from: number, to: number): void {
    let block = words[at + EXPIRIES_WORD];
    if (block === 0) {
      if (to === NO_EXPIRY) return;
      block = words[at + EXPIRIES_WORD] = this.arena.allocate(EXPIRIES_BYTES);
      this.setBounds(block, Infinity, Infinity);
      this.setCounts(block, 0, 0);
    }
    const counts = this.arena.u32s[block >>> SEGMENT_SHIFT];
    const countAt = ((block & SEGMENT_MASK) << 1) + 4;
    if (from !== NO_EXPIRY) counts[countAt]--;
    if (to !== NO_EXPIRY) {
      counts[countAt]++;
      this.note(block, to);
      this.tables.pages.noteExpiry(this.tables.pageOf(words, at, hash), to);
    } else if (counts[countAt] === 0) {
      this.arena.free(block, EXPIRIES_BYTES);
      words[at + EXPIRIES_WORD] = 0;
    }
  }

  /** The number of fields that expire before `nowMs`. */
  countBefore(words: Uint32Array, at: number, nowMs: number): number {
    if (this.soonest(words, at) >= nowMs) return 0;
    const { tables, hashes, found } = this;
    let expired = 0;
    for (let position = 0; position < HASH_LIMIT;) {
      const page = tables.pageOf(words, at, position);
      position = tables.pageEnd(page, position);
      if (tables.pages.soonest(page) >= nowMs) continue;
      const count = tables.readPage(words, at, page, hashes, found);
      for (let i = 0; i < count; i++) if (this.isBefore(found[i], nowMs)) expired++;
    }
    return expired;
  }

  /**
   * Calls `remove` for the fields that expire before `nowMs`, until `isTimeUp()` returns true. `remove` must remove
   * the member from the hash and return whether the hash still exists. Returns whether no expired fields are left.
   */
  sweep(
    words: Uint32Array,
    at: number,
    nowMs: number,
    remove: (member: Address) => boolean,
    isTimeUp: () => boolean,
  ): boolean {
    const { arena, tables } = this;
    for (;;) {
      let block = words[at + EXPIRIES_WORD];
      if (block === 0) return true;
      const position = arena.u32s[block >>> SEGMENT_SHIFT][((block & SEGMENT_MASK) << 1) + 5];
      if (position === 0) this.setBounds(block, this.soonest(words, at), Infinity);
      const page = this.sweepPage(words, at, position, nowMs, remove);
      if (page === 0) return true;
      block = words[at + EXPIRIES_WORD];
      this.noteInSweep(block, tables.pages.soonest(page));
      const next = tables.pageEnd(page, position);
      const counts = arena.u32s[block >>> SEGMENT_SHIFT];
      counts[((block & SEGMENT_MASK) << 1) + 5] = next;
      if (next >= HASH_LIMIT) {
        const bound = arena.f64s[block >>> SEGMENT_SHIFT][(block & SEGMENT_MASK) + 1];
        this.setBounds(block, bound, bound);
        // Expiries may have been set in pages that an earlier run had passed.
        if (bound >= nowMs) return true;
      }
      if (isTimeUp()) return false;
    }
  }

  /**
   * Removes the expired fields of the page at `position`, and makes its bound exact. Returns the page, which may be a
   * new one because removals merge pages; 0 if no field of the hash has an expiry any more.
   */
  private sweepPage(
    words: Uint32Array,
    at: number,
    position: number,
    nowMs: number,
    remove: (member: Address) => boolean,
  ): Address {
    const { tables, hashes, found, members } = this;
    const { pages } = tables;
    let page = tables.pageOf(words, at, position);
    while (pages.soonest(page) < nowMs) {
      const before = pages.read(page, hashes, found);
      for (let i = 0; i < before; i++) if (this.isBefore(found[i], nowMs) && !remove(found[i])) return 0;
      if (words[at + EXPIRIES_WORD] === 0) return 0;
      page = tables.pageOf(words, at, position);
      const after = pages.read(page, hashes, found);
      let soonest = Infinity;
      for (let i = 0; i < after; i++) {
        const expiry = members.expiry(found[i]);
        if (expiry !== NO_EXPIRY && expiry < soonest) soonest = expiry;
      }
      pages.setSoonest(page, soonest);
    }
    return page;
  }

  private isBefore(member: Address, nowMs: number): boolean {
    const expiry = this.members.expiry(member);
    return expiry !== NO_EXPIRY && expiry < nowMs;
  }

  /** Lowers both bounds to the expiry of a field. */
  private note(block: Address, expiryAtMs: number): void {
    const bounds = this.arena.f64s[block >>> SEGMENT_SHIFT];
    const at = block & SEGMENT_MASK;
    if (expiryAtMs < bounds[at]) bounds[at] = expiryAtMs;
    this.noteInSweep(block, expiryAtMs);
  }

  private noteInSweep(block: Address, expiryAtMs: number): void {
    const bounds = this.arena.f64s[block >>> SEGMENT_SHIFT];
    const at = (block & SEGMENT_MASK) + 1;
    if (expiryAtMs < bounds[at]) bounds[at] = expiryAtMs;
  }

  private setBounds(block: Address, soonest: number, soonestInSweep: number): void {
    const bounds = this.arena.f64s[block >>> SEGMENT_SHIFT];
    bounds[block & SEGMENT_MASK] = soonest;
    bounds[(block & SEGMENT_MASK) + 1] = soonestInSweep;
  }

  private setCounts(block: Address, fields: number, position: number): void {
    const counts = this.arena.u32s[block >>> SEGMENT_SHIFT];
    const at = ((block & SEGMENT_MASK) << 1) + 4;
    counts[at] = fields;
    counts[at + 1] = position;
  }
}
