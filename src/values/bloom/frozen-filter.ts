/**
 * FrozenFilter: a large Bloom filter as it was when a walk began (see storage/snapshot/frozen.ts).
 *
 * Its parts are chunks as BF.LOADCHUNK takes them, with their iterators: the header, and then the pages in order.
 *
 * The bits of an item are spread over a whole layer, so a few thousand items change nearly every page. Copies of changed
 * pages would soon be a copy of the filter. Instead, the bits that are set meanwhile are noted, and cleared again in what
 * is written. A page is copied only if its notes would be larger than the copy, or if it is overwritten. Pages that were
 * blank, that are already written, or that belong to later layers need nothing.
 */
import { Bytes, copyBytes, widen, type Output } from '../../base';
import { NO_TEXT } from '../../storage/snapshot/format';
import { Frozen, type FrozenSource } from '../../storage/snapshot/frozen';
import type { BloomFilter } from './filter';
import { encodeHeader, HEADER_ITERATOR } from './header';
import { BLANK, PAGE_BITS, PAGE_BYTES, pageAt, pageCount, pageLength } from './layers';
import type { FilterShape } from './shape';

const NOTES_LENGTH_MIN = 16;

export class FrozenFilter extends Frozen {
  override readonly length: number;
  readonly shape: FilterShape;
  /** The addresses and the lengths of the pages, by their numbers. */
  private readonly addresses: Uint32Array;
  private readonly lengths: Uint16Array;
  /** For a page, the number of bits that were set meanwhile, and then their positions. */
  private readonly notes = new Map<number, Uint32Array>();
  private readonly copies = new Map<number, Bytes>();
  private keptBytes = 0;
  private nextPage = 0;
  private iterator = HEADER_ITERATOR;
  private scratch: Uint8Array | null = null;

  constructor(source: FrozenSource, filter: BloomFilter) {
    super(source);
    this.shape = filter.shape();
    this.addresses = filter.pageAddresses();
    this.length = 1 + this.addresses.length;
    this.lengths = new Uint16Array(this.addresses.length).fill(PAGE_BYTES);
    let pages = 0;
    for (const { bytes } of this.shape.layers) {
      pages += pageCount(bytes);
      this.lengths[pages - 1] = pageLength(bytes, pageCount(bytes) - 1);
    }
  }

  override get asideBytes(): number {
    return this.keptBytes;
  }

  /** Called before a bit changes from 0 to 1. Its number is counted through the pages of all layers. */
  override memberChanging(bit: number): void {
    const page = Math.floor(bit / PAGE_BITS);
    if (!this.readsFromArena(page)) return;
    let notes = this.notes.get(page);
    if (notes === undefined || notes[0] === notes.length - 1) {
      if (notes !== undefined && 2 * notes.byteLength >= this.lengths[page]) return this.nodeChanging(page);
      const longer = new Uint32Array(notes === undefined ? NOTES_LENGTH_MIN : 2 * notes.length);
      if (notes !== undefined) longer.set(notes);
      this.keptBytes += longer.byteLength - (notes?.byteLength ?? 0);
      this.notes.set(page, longer);
      notes = longer;
    }
    notes[++notes[0]] = bit & (PAGE_BITS - 1);
  }

  /** Called before bytes of the page with this number are overwritten. */
  override nodeChanging(page: number): void {
    if (!this.readsFromArena(page)) return;
    this.copies.set(page, this.restore(page, widen(new Uint8Array(this.lengths[page]))));
    this.keptBytes += this.lengths[page];
  }

  protected writeRest(out: Output, isTimeUp: () => boolean): boolean {
    do {
      const chunk = this.written === 0 ? encodeHeader(this.shape) : this.takePage();
      this.format.part!(out, this, NO_TEXT, chunk, this.iterator);
      this.written++;
    } while (this.written < this.length && !isTimeUp());
    return this.written === this.length;
  }

  private readsFromArena(page: number): boolean {
    const { addresses } = this;
    return page >= this.nextPage && page < addresses.length && addresses[page] !== BLANK && !this.copies.has(page);
  }

  /** Returns the old bytes of the next page, and forgets what was kept for it. */
  private takePage(): Bytes {
    const page = this.nextPage++;
    this.iterator += this.lengths[page];
    if (this.notes.has(page)) return this.restore(page, (this.scratch ??= widen(new Uint8Array(PAGE_BYTES))));
    const copy = this.copies.get(page);
    if (copy === undefined) return this.inArena(page);
    this.copies.delete(page);
    this.keptBytes -= copy.length;
    return copy;
  }

  /** Copies a page without the bits that were noted, and drops the notes. */
  private restore(page: number, into: Uint8Array): Bytes {
    const { buffer, start, end } = this.inArena(page);
    copyBytes(buffer, start, end, into, 0);
    const notes = this.notes.get(page);
    if (notes !== undefined) {
      for (let i = 1; i <= notes[0]; i++) into[notes[i] >>> 3] &= ~(1 << (notes[i] & 7));
      this.notes.delete(page);
      this.keptBytes -= notes.byteLength;
    }
    return new Bytes(into, 0, end - start);
  }

  private inArena(page: number): Bytes {
    return pageAt(this.keyspace.arena, this.addresses[page], this.lengths[page]);
  }
}
