/**
 * Lookahead: loads the data that the next commands of a pipeline need into the processor's cache.
 *
 * If the keys do not fit into the cache, a lookup waits two or three times for main memory, and each wait takes
 * longer than the whole computation. With one command after the other, these waits add up. So for a batch of
 * keys, this class first computes the hashes, then reads all index entries together (prefetch.ts), and then all
 * records. The commands that follow find their data in the cache, and reuse the hashes and entries. At 64 commands per read,
 * this saves a quarter of a data node's CPU time (measured, Node 20, 100,000 keys).
 *
 * The class only reads. It remembers only hashes of bytes that do not move during the batch, so changes of the
 * keyspace do not matter. The data is valid from `fetch` to `clear`, for keys in the same buffer.
 */
import { EMPTY_BUFFER, sameBytes, type Bytes } from '../base';
import type { Address } from './arena';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import { FETCH_MAX } from './prefetch';

/** Maximum number of keys in a batch. */
export const LOOKAHEAD_MAX = FETCH_MAX;
/** So many keys or members and their index are in the processor's cache anyway. */
export const CACHED_ENTRIES_MAX = 2048;

/** The part of a command that is needed here. All commands of a batch are in one buffer. */
interface KeyedCommand {
  readonly buffer: Uint8Array;
  readonly argc: number;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
}

export class Lookahead {
  /** Positions of the batch's keys in its buffer; −1 for a command without a key. */
  private readonly starts = new Int32Array(LOOKAHEAD_MAX);
  private readonly ends = new Int32Array(LOOKAHEAD_MAX);
  readonly slots = new Int32Array(LOOKAHEAD_MAX);
  readonly hashes = new Uint32Array(LOOKAHEAD_MAX);
  /** The index of the next key of the batch. */
  at = 0;
  count = 0;
  /** Whether the index was read for this batch. */
  isFetched = false;
  /** The number of batches so far, and the commands of the last one, which are all in `buffer`. */
  batches = 0;
  commands: readonly KeyedCommand[] = [];
  buffer: Uint8Array = EMPTY_BUFFER;

  private readonly addresses: Address[] = Array.from({ length: LOOKAHEAD_MAX }, () => 0);
  /** The sum of the loaded words. Stored so that V8 does not optimize the loads away. */
  private sum = 0;

  constructor(private readonly keyspace: Keyspace) {}

  /** Loads the data for the first arguments of the first `count` commands. Most of them are keys of `database`. */
  fetch(database: Database, commands: readonly KeyedCommand[], count: number): void {
    const { starts, ends, slots, hashes, addresses } = this;
    const { buffer } = commands[0];
    this.buffer = buffer;
    this.commands = commands;
    this.batches++;
    this.count = count;
    this.at = 0;
    let distinct = 0;
    for (let i = 0; i < count; i++) {
      const command = commands[i];
      if (command.argc < 2) {
        starts[i] = -1;
        slots[i] = 0;
        hashes[i] = 0;
        continue;
      }
      const start = command.starts[1];
      const end = command.ends[1];
      starts[i] = start;
      ends[i] = end;
      // A pipeline often has many commands for one collection.
      if (i > 0 && isSameKey(buffer, start, end, starts[i - 1], ends[i - 1])) {
        slots[i] = slots[i - 1];
        hashes[i] = hashes[i - 1];
      } else {
        slots[i] = this.keyspace.slots.of(buffer, start, end);
        hashes[i] = this.keyspace.hash.of(buffer, start, end);
        distinct++;
      }
    }
    this.isFetched = distinct > 1 && database.size > CACHED_ENTRIES_MAX;
    if (!this.isFetched) return;
    database.keys.fetch(slots, hashes, count, addresses);
    this.sum = (this.sum + this.keyspace.records.fetch(addresses, count)) | 0;
  }

  clear(): void {
    this.at = 0;
    this.count = 0;
  }

  /** Whether `key` is the next key of the batch. If so, `slots[at]` and `hashes[at]` are its slot and hash. */
  isNext(key: Bytes): boolean {
    const { at } = this;
    return at < this.count && key.start === this.starts[at] && key.end === this.ends[at] && key.buffer === this.buffer;
  }
}

/** Keys mostly differ in their last bytes, so these are compared first. `otherStart` is −1 if there is no other key. */
function isSameKey(buffer: Uint8Array, start: number, end: number, otherStart: number, otherEnd: number): boolean {
  if (
    otherStart < 0 ||
    end - start !== otherEnd - otherStart ||
    ((buffer[end - 1] ^ buffer[otherEnd - 1]) | (buffer[end - 2] ^ buffer[otherEnd - 2])) !== 0
  )
    return false;
  return sameBytes(buffer, start, buffer, otherStart, end - start);
}
