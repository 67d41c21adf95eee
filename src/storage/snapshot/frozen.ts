/**
 * Frozen: a large value as it was when a walk began, while clients continue to change it.
 *
 * A large value is never copied as a whole. It is frozen at its first change after the walk began, or when
 * the walk reaches it. From then on the keyspace reports each element that is about to change. If the walk
 * has not passed this element, its old state is written to a separate output, `aside`. The other elements are
 * written directly from the arena. So the additional memory grows with the number of changes, not with the
 * size of the value. If the value is deleted, its memory is freed only when the walk has written it.
 *
 * Invariant: each element that existed at the beginning is written exactly once. The elements are counted,
 * and a wrong count aborts the snapshot, because an incorrect file must not be completed.
 */
import { assert, Bytes, Output, widen } from '../../base';
import type { Keyspace } from '../keyspace';
import { SEGMENT_BYTES, type Address } from '../memory/arena';
import type { LargeValue, SnapshotFormat } from './format';

/** A value is large if it has more elements than this, or, for a list or stream, more nodes. */
export interface LargeLimits {
  readonly elements: number;
  readonly nodes: number;
  /** The limit for streams, if it differs from `nodes`. */
  readonly streamNodes?: number;
  /** @internal The limit for the pending entries of a stream, if it differs from the usual one. */
  readonly pendingEntries?: number;
  /** @internal A collection of more bytes is large too. It is lower than WHOLE_BYTES_MAX. */
  readonly collectionBytes?: number;
  /**
   * @internal Higher limits for the time in which many frozen values wait. The bytes of a whole value soon leave the
   * process, whereas the objects of a frozen one stay on the heap until a full garbage collection.
   */
  readonly crowded?: LargeLimits;
}

/** Writing a value below these limits takes at most about 50 µs. Freezing is worth its cost only above them. */
export const LARGE_LIMITS: LargeLimits = {
  elements: 512,
  nodes: 4,
  crowded: { elements: 8192, nodes: 32, collectionBytes: 256 * 1024 },
};

/** A value of more bytes is large however few elements it has. A record of this size has a segment of its own. */
export const WHOLE_BYTES_MAX = SEGMENT_BYTES / 2;
/** A walk looks at the clock after so many bytes of output. Compressing them takes about 15 µs. */
export const STEP_BYTES = 4 * 1024;
/** A large string is written, and copied before a change, in pages of this size. */
export const STRING_PAGE_BYTES = 16 * 1024;

/** The value to freeze, and the format that gets its parts. */
export interface FrozenSource {
  readonly keyspace: Keyspace;
  readonly format: SnapshotFormat;
  readonly databaseIndex: number;
  readonly record: Address;
}

export abstract class Frozen implements LargeValue {
  readonly databaseIndex: number;
  readonly root: Address;
  readonly key: Bytes;
  readonly type: number;
  readonly expiryAtMs: number;
  readonly access: number;
  /** The number of parts that must be written. */
  abstract readonly length: number;
  /** Parts that were written early because they were about to change. */
  protected readonly aside = Output.small();
  /** Number of parts written so far, including those in `aside`. */
  protected written = 0;
  protected readonly keyspace: Keyspace;
  protected readonly format: SnapshotFormat;

  constructor({ keyspace, format, databaseIndex, record }: FrozenSource) {
    const { records } = keyspace;
    this.keyspace = keyspace;
    this.format = format;
    this.databaseIndex = databaseIndex;
    this.root = records.root(record) || record;
    const view = records.key(record, new Bytes());
    const copy = widen(view.buffer.slice(view.start, view.end));
    this.key = new Bytes(copy, 0, copy.length);
    this.type = records.type(record);
    this.expiryAtMs = records.expiry(record);
    this.access = records.access(record);
  }

  /**
   * Called before members with this hash (of a hash, set or sorted set) are added, changed or removed. A stream passes
   * the address of a pending entry instead.
   */
  memberChanging(_hash: number): void {}

  /** Called before a node (of a list or stream) is changed or freed. */
  nodeChanging(_node: Address): void {}

  /** Memory used by parts that were written early, in bytes. */
  get asideBytes(): number {
    return this.aside.length;
  }

  /** Writes the remaining parts until `isTimeUp` returns true. Returns whether all parts are written. */
  step(out: Output, isTimeUp: () => boolean): boolean {
    if (this.aside.length > 0) out.append(this.aside);
    if (!this.writeRest(out, isTimeUp)) return false;
    assert(
      this.written === this.length,
      `a snapshot has written ${this.written} of the ${this.length} parts of a value`,
    );
    return true;
  }

  /** @internal Returns its buffers. It is not used afterwards. */
  release(): void {
    this.aside.clear();
  }

  protected abstract writeRest(out: Output, isTimeUp: () => boolean): boolean;
}
