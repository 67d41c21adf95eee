/**
 * SnapshotFormat: how a snapshot is written: as an RDB file (rdb-format.ts) or as commands
 * (command-format.ts).
 *
 * The walk decides what is written and when; the format decides how. Most keys are written in one piece. A
 * large value is written in parts, between `open` and `close`. Its elements come in any order, except that
 * the nodes of a list or stream keep their order. The reason is that elements which change before the walk
 * reaches them are written early, to a separate output. Therefore each part must be valid at any position
 * among the others, and a format must not keep state between calls, except for the selected database.
 */
import type { Bytes, Output } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Stream } from '../../values/stream/stream';
import type { StreamId } from '../../values/stream/stream-id';

/**
 * The properties of a large value when it was frozen. They are copies, because the key may be deleted before
 * the value is written.
 */
export interface LargeValue {
  readonly databaseIndex: number;
  readonly key: Bytes;
  /** One of the TYPE_… constants. */
  readonly type: number;
  /** Milliseconds since the epoch; NO_EXPIRY for never. */
  readonly expiryAtMs: number;
  /** The access stamp, which eviction uses. */
  readonly access: number;
  /** The number of parts: fields, members or nodes. */
  readonly length: number;
  /** Lower bound of the expiries of a hash's fields, in milliseconds since the epoch; ∞ or missing if none has one. */
  readonly soonestFieldExpiry?: number;
}

export interface SnapshotFormat {
  /** Called before everything else. */
  begin(out: Output): void;
  /**
   * Selects the database of the following keys. `sizes` has its key counts, or is null if keys of this
   * database came before or the counts are unknown.
   */
  database(out: Output, index: number, sizes: { readonly keys: number; readonly expiring: number } | null): void;
  /** Writes a key with its value. */
  whole(out: Output, database: Database, record: Address): void;
  open(out: Output, value: LargeValue): void;
  /** Writes a field of a hash. `expiryAtMs` is NO_EXPIRY or missing if the field has no expiry. */
  field(out: Output, value: LargeValue, name: Bytes, text: Bytes, expiryAtMs?: number): void;
  /** Writes a member of a set. */
  member(out: Output, value: LargeValue, name: Bytes): void;
  /** Writes a member of a sorted set. */
  scored(out: Output, value: LargeValue, name: Bytes, score: number): void;
  /** Writes a node of a list, which is a listpack. */
  listNode(out: Output, value: LargeValue, listpack: Bytes): void;
  /** Writes a node of a stream: a listpack and the id of its first entry. */
  streamNode(out: Output, value: LargeValue, id: StreamId, listpack: Bytes): void;
  /** Writes everything of a stream except its nodes, which come before it. The cursor points at the stream. */
  streamRest(out: Output, value: LargeValue, stream: Stream): void;
  close(out: Output, value: LargeValue): void;
  /** Called after everything else. */
  end(out: Output): void;
}
