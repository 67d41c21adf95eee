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
import { Bytes, type Output } from '../../base';
import type { Stream } from '../../values/stream/stream';
import type { StreamId } from '../../values/stream/stream-id';
import type { Database } from '../database';
import type { Address } from '../memory/arena';
import { NO_EXPIRY } from '../memory/records';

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
  /** @internal Whether the parts of a value become commands. A type may then divide it in another way. */
  readonly writesCommands?: boolean;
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
  /** Writes what must come before the nodes of a stream. The cursor points at the stream. */
  streamHead?(out: Output, value: LargeValue, stream: Stream): void;
  /** Writes everything of a stream except its nodes, which come before it. The cursor points at the stream. */
  streamRest(out: Output, value: LargeValue, stream: Stream): void;
  /** Writes a part of a module's value. A format without this method gets such values in one piece. */
  part?(out: Output, value: LargeValue, name: Bytes, text: Bytes, number: number): void;
  close(out: Output, value: LargeValue): void;
  /** Called after everything else. */
  end(out: Output): void;
}

/** It stands for the name or the text of a part that has none. */
export const NO_TEXT = new Bytes();

/** The base of our own formats. They treat all parts alike, and let the type of the value write them. */
export abstract class PartFormat {
  abstract part(out: Output, value: LargeValue, name: Bytes, text: Bytes, number: number): void;

  field(out: Output, value: LargeValue, name: Bytes, text: Bytes, expiryAtMs = NO_EXPIRY): void {
    this.part(out, value, name, text, expiryAtMs);
  }

  member(out: Output, value: LargeValue, name: Bytes): void {
    this.part(out, value, name, NO_TEXT, 0);
  }

  scored(out: Output, value: LargeValue, name: Bytes, score: number): void {
    this.part(out, value, name, NO_TEXT, score);
  }

  listNode(out: Output, value: LargeValue, listpack: Bytes): void {
    this.part(out, value, NO_TEXT, listpack, 0);
  }

  streamNode(out: Output, value: LargeValue, id: StreamId, listpack: Bytes): void {
    this.part(out, value, id.name(), listpack, 0);
  }
}
