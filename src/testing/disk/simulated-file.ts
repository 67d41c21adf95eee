/**
 * SimulatedFile: the bytes of one file, as processes see them and as the disk has them.
 *
 * The file has two images: the written data (the page cache) and the durable data. They are equal up to `dirtyFrom`.
 * A sync copies the written data to the durable image. After a power loss, a random part of the data from `dirtyFrom`
 * on has reached the disk: everything, a prefix, or any subset of the sectors. Each missing sector contains its old
 * data, zeros or garbage. The size of the file is drawn separately. Synced bytes never change, even if the sector
 * that contains them was extended after the sync.
 */
import type { Random } from '../../base';

const SECTOR_BYTES = 512;
const INITIAL_BYTES = 4096;

export class SimulatedFile {
  /** Size in bytes, as processes see it. */
  size = 0;
  /** How often the file was truncated. A sync that started before a truncation does not make the truncation durable. */
  cuts = 0;
  private written = new Uint8Array(INITIAL_BYTES);
  private durable = new Uint8Array(INITIAL_BYTES);
  private durableSize = 0;
  /** The two images can differ from this offset on. */
  private dirtyFrom = 0;

  /** Copies the available bytes from `position` on into `into[start, end)`. Returns their number. */
  read(into: Uint8Array, start: number, end: number, position: number): number {
    const count = Math.max(0, Math.min(end - start, this.size - position));
    into.set(this.written.subarray(position, position + count), start);
    return count;
  }

  append(buffer: Uint8Array, start: number, end: number): void {
    this.written = grown(this.written, this.size + (end - start));
    this.written.set(buffer.subarray(start, end), this.size);
    this.size += end - start;
  }

  truncate(size: number): void {
    this.written.fill(0, size, this.size);
    this.size = size;
    this.dirtyFrom = Math.min(this.dirtyFrom, size);
    this.cuts++;
  }

  /** Makes the first `size` bytes durable. `size` and `cuts` are the values from the start of the sync. */
  sync(size = this.size, cuts = this.cuts): void {
    const wasCut = cuts !== this.cuts;
    const end = Math.min(size, this.size);
    if (end < this.dirtyFrom) return;
    this.durable = grown(this.durable, end);
    this.durable.set(this.written.subarray(this.dirtyFrom, end), this.dirtyFrom);
    this.durableSize = wasCut ? Math.max(this.durableSize, end) : end;
    this.dirtyFrom = end;
  }

  /**
   * Simulates a failed sync of the first `size` bytes, as on Linux: the data that were not durable are lost, but the
   * kernel marks them as written back, so the next sync succeeds. Processes still see the bytes until a power loss.
   */
  failSync(size = this.size): void {
    const end = Math.min(size, this.size);
    if (end < this.dirtyFrom) return;
    this.durable = grown(this.durable, end);
    this.durable.fill(0, this.dirtyFrom, end);
    this.durableSize = end;
    this.dirtyFrom = end;
  }

  /** Inverts one bit, on the disk and in memory. */
  flip(bit: number): void {
    const at = Math.floor(bit / 8);
    const mask = 0x80 >>> (bit & 7);
    this.written[at] ^= mask;
    if (at < this.durableSize) this.durable[at] ^= mask;
  }

  /** Returns an independent copy. */
  clone(): SimulatedFile {
    const copy = new SimulatedFile();
    copy.written = this.written.slice();
    copy.durable = this.durable.slice();
    copy.size = this.size;
    copy.cuts = this.cuts;
    copy.durableSize = this.durableSize;
    copy.dirtyFrom = this.dirtyFrom;
    return copy;
  }

  /** The file after a power loss. Its first `safeSize` bytes are always preserved as written. */
  survivor(random: Random, safeSize: number): SimulatedFile {
    const source = this.clone();
    if (safeSize > source.dirtyFrom) source.sync(safeSize);
    const end = Math.max(source.size, source.durableSize);
    const outcome = OUTCOMES[random.below(OUTCOMES.length)];
    const left = new SimulatedFile();
    left.written = source.durable;
    left.size = source.durableSize;
    if (outcome === 'all') {
      left.take(source, source.dirtyFrom, source.size);
      left.size = source.size;
    } else if (outcome === 'prefix') {
      left.size = source.dirtyFrom + random.below(source.size - source.dirtyFrom + 1);
      left.take(source, source.dirtyFrom, left.size);
    } else if (outcome === 'sectors') {
      left.takeSectors(source, end, random);
      left.size = source.dirtyFrom + random.below(end - source.dirtyFrom + 1);
      if (random.below(2) === 0) left.size = end;
    }
    left.written = left.written.slice(0, Math.max(left.size, INITIAL_BYTES));
    left.written.fill(0, left.size);
    left.durable = left.written.slice();
    left.durableSize = left.size;
    left.dirtyFrom = left.size;
    return left;
  }

  /** Writes a random subset of the sectors of `source`, starting at its `dirtyFrom`. */
  private takeSectors(source: SimulatedFile, end: number, random: Random): void {
    this.written = grown(this.written, end);
    for (let from = source.dirtyFrom; from < end;) {
      const to = Math.min(end, from - (from % SECTOR_BYTES) + SECTOR_BYTES);
      const fate = FATES[random.below(FATES.length)];
      if (fate === 'written') this.take(source, from, to);
      else if (fate === 'zeros') this.written.fill(0, from, to);
      else if (fate === 'garbage') for (let at = from; at < to; at++) this.written[at] = random.below(256);
      from = to;
    }
  }

  private take(source: SimulatedFile, from: number, to: number): void {
    this.written = grown(this.written, to);
    this.written.set(source.written.subarray(from, to), from);
  }
}

/** What a power loss does to the unsynced bytes of a file. */
const OUTCOMES = ['all', 'nothing', 'prefix', 'sectors', 'sectors'] as const;
/** What a power loss does to a single sector, for the outcome 'sectors'. */
const FATES = ['written', 'written', 'before', 'zeros', 'garbage'] as const;

/** The same bytes with space for at least `size`. The rest is zeros. */
function grown(bytes: Uint8Array<ArrayBuffer>, size: number): Uint8Array<ArrayBuffer> {
  if (size <= bytes.length) return bytes;
  const wider = new Uint8Array(Math.max(size, 2 * bytes.length));
  wider.set(bytes);
  return wider;
}
