/**
 * Lookahead: loads the data for the next commands of a pipeline, or the next keys of a command, into the processor's cache.
 *
 * If the keys do not fit into the cache, a lookup waits two or three times for main memory, and each wait takes
 * longer than the whole computation. With one command after the other, these waits add up. So for a batch of
 * keys, this class first computes the hashes, then reads all index entries together (prefetch.ts), then all
 * records, and compares their keys. The commands that follow find their data in the cache, and reuse hashes and entries.
 * At 64 commands per read, this saves a quarter of a data node's CPU time (measured, Node 20, 100,000 keys).
 *
 * The class only reads. Slots and hashes are those of bytes that do not move during the batch. Entries are used only
 * while the index has not gained, lost or moved one. The data is valid from `fetch` to `clear`, for keys in the same
 * buffer. A `fetch` in another keyspace also ends the batch, because they share the arrays.
 */
import { Bytes, EMPTY_BUFFER, sameBytes } from '../../base';
import { findFirstArgument } from '../../resp';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import {
  CACHED_ENTRIES_MAX,
  ENTRY_BLOCKS,
  ENTRY_PAGES,
  ENTRY_WORDS,
  FETCH_MAX,
  fetchEntries,
  loadEnd,
  loadHeaders,
  locateEntry,
  NAME_HASHES,
  SCRATCH_ROW,
} from '../memory/prefetch';
import type { KeyIndex } from './key-index';

/** Maximum number of keys in a batch. */
export const LOOKAHEAD_MAX = FETCH_MAX;

/** The rest of such a record is in the cache lines of its beginning, or in the next one. */
const SHORT_RECORD_BYTES = 96;

/** The part of a command that is needed here. All commands of a batch are in one buffer. */
export interface KeyedCommand {
  readonly buffer: Uint8Array;
  readonly argc: number;
  readonly starts: Int32Array;
  readonly ends: Int32Array;
}

/** By command: the position of its key in the buffer (−1 if it has none), and the key's slot. */
const KEY_STARTS = new Int32Array(LOOKAHEAD_MAX);
const KEY_ENDS = new Int32Array(LOOKAHEAD_MAX);
const KEY_SLOTS = new Int32Array(LOOKAHEAD_MAX);
/** By command: 1 if it has the key of the command before it. */
const REPEATS_KEY = new Uint8Array(LOOKAHEAD_MAX);

/** The lookahead whose batch is in the arrays. */
let current: Lookahead | null = null;

export class Lookahead {
  readonly slots = KEY_SLOTS;
  readonly hashes = NAME_HASHES.subarray(0, LOOKAHEAD_MAX);
  /** The index of the next key of the batch. */
  at = 0;
  count = 0;
  /** The number of batches so far, and the commands of the last one, which are all in `buffer`. */
  batches = 0;
  commands: readonly KeyedCommand[] = [];
  buffer: Uint8Array = EMPTY_BUFFER;
  /** The index in which the entries were searched. */
  private index: KeyIndex | null = null;
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /**
   * Loads the data for one key of each of the first `count` commands. Most of them are keys of `database`.
   * @param keyPositionOf returns the argument that is likely to be a key, or 0. The default is argument 1
   */
  fetch(
    database: Database,
    commands: readonly KeyedCommand[],
    count: number,
    keyPositionOf?: (command: KeyedCommand) => number,
  ): void {
    for (let i = 0; i < count; i++) {
      const { argc, starts, ends } = commands[i];
      const position = keyPositionOf?.(commands[i]) ?? 1;
      const hasKey = position > 0 && position < argc;
      KEY_STARTS[i] = hasKey ? starts[position] : -1;
      KEY_ENDS[i] = hasKey ? ends[position] : -1;
    }
    this.commands = commands;
    this.fetchKeys(database, commands[0].buffer, count);
  }

  /**
   * The same for the keys of one command: argument `first` and every `step`th after it, at most LOOKAHEAD_MAX. They
   * replace the current batch. No member of a collection may be looked up before `clear`.
   */
  fetchArguments(database: Database, { argc, buffer, starts, ends }: KeyedCommand, first: number, step: number): void {
    let count = 0;
    for (let i = first; i < argc && count < LOOKAHEAD_MAX; i += step) {
      KEY_STARTS[count] = starts[i];
      KEY_ENDS[count++] = ends[i];
    }
    this.fetchKeys(database, buffer, count);
  }

  /** @internal After a fetch, also loads the ends of the records, for a command that copies their values. */
  fetchValues(): void {
    const { arena, records } = this.keyspace;
    // The keys of one command mostly have values of one size. Short records are loaded already.
    if (ENTRY_BLOCKS[0] === 0 || records.sizeOf(ENTRY_BLOCKS[0]) <= SHORT_RECORD_BYTES) return;
    for (let i = 0; i < this.count; i++)
      if (ENTRY_BLOCKS[i] !== 0 && REPEATS_KEY[i] === 0) loadEnd(arena, i, records.sizeOf(ENTRY_BLOCKS[i]));
  }

  private fetchKeys({ index, keys }: Database, buffer: Uint8Array, count: number): void {
    const { keyspace } = this;
    current?.clear();
    // oxlint-disable-next-line typescript/no-this-alias
    current = this;
    this.buffer = buffer;
    this.index = keys;
    this.batches++;
    this.count = count;
    this.at = 0;
    for (let i = 0, lastStart = -1, lastEnd = -1; i < count; i++) {
      const start = KEY_STARTS[i];
      const end = KEY_ENDS[i];
      ENTRY_PAGES[i] = REPEATS_KEY[i] = 0;
      // A pipeline often has many commands for one collection.
      if (start >= 0 && isSameKey(buffer, start, end, lastStart, lastEnd)) {
        REPEATS_KEY[i] = 1;
        KEY_SLOTS[i] = KEY_SLOTS[i - 1];
        NAME_HASHES[i] = NAME_HASHES[i - 1];
      } else if (start >= 0) {
        KEY_SLOTS[i] = keyspace.slots.of(buffer, start, end);
        NAME_HASHES[i] = keyspace.hash.of(buffer, start, end);
      }
      lastStart = start;
      lastEnd = end;
    }
    // In the loop above, hashing would keep the loads of directories too far apart to overlap.
    for (let i = 0; i < count; i++)
      if (KEY_STARTS[i] >= 0 && REPEATS_KEY[i] === 0) keys.locate(i, KEY_SLOTS[i], NAME_HASHES[i]);
    // If keys have come or gone since the last batch, these commands probably add or remove some too.
    if (!keys.hasStableEntries) loadHeaders(keyspace.arena, 0, count);
    fetchEntries(keyspace.arena, 0, count);
    keyspace.eviction.s3fifo?.fetchGhosts(index, KEY_SLOTS, count);
    this.compareKeys();
    keys.hasStableEntries = true;
  }

  /** Afterwards a row has a page only if its entry is that of the command's key. */
  private compareKeys(): void {
    const { buffer, count, key } = this;
    const { records } = this.keyspace;
    for (let i = 0; i < count; i++) {
      if (REPEATS_KEY[i] === 1) {
        ENTRY_PAGES[i] = ENTRY_PAGES[i - 1];
        ENTRY_WORDS[i] = ENTRY_WORDS[i - 1];
      } else if (
        ENTRY_BLOCKS[i] === 0 ||
        !records.hasKey(ENTRY_BLOCKS[i], key.set(buffer, KEY_STARTS[i], KEY_ENDS[i]))
      ) {
        ENTRY_PAGES[i] = 0;
      }
    }
  }

  clear(): void {
    this.at = 0;
    this.count = 0;
    this.index = null;
    if (current === this) current = null;
  }

  /** Whether `key` is the next key of the batch. If so, `slots[at]` and `hashes[at]` are its slot and hash. */
  isNext(key: Bytes): boolean {
    const { at } = this;
    return at < this.count && key.start === KEY_STARTS[at] && key.end === KEY_ENDS[at] && key.buffer === this.buffer;
  }

  /** @internal The slot of the first argument of a command, if that is the next one of the batch; else −1. */
  slotOfNext(command: { readonly starts: ArrayLike<number> }): number {
    const { at } = this;
    return at < this.count && this.commands[at] === command && command.starts[1] === KEY_STARTS[at]
      ? KEY_SLOTS[at]
      : -1;
  }

  get nextSlot(): number {
    return KEY_SLOTS[this.at];
  }

  get nextHash(): number {
    return NAME_HASHES[this.at];
  }

  /** @internal Whether the batch has found that the next key is not in `keys`. */
  lacksNext(keys: KeyIndex): boolean {
    return ENTRY_BLOCKS[this.at] === 0 && REPEATS_KEY[this.at] === 0 && keys === this.index && keys.hasStableEntries;
  }

  /** Selects the entry of the next key in `keys` and returns its record. 0 if the key must be searched. */
  selectNext(keys: KeyIndex): Address {
    const { at } = this;
    const page = ENTRY_PAGES[at];
    if (page === 0 || keys !== this.index || !keys.hasStableEntries) return 0;
    return keys.select(KEY_SLOTS[at], page, ENTRY_WORDS[at]);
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

/** A longer read is probably a pipeline, which has its own lookahead. */
const SINGLE_COMMAND_BYTES_MAX = 512;

/**
 * Does what `Lookahead` does for the commands of a pipeline, for those of different clients in one turn.
 *
 * Without pipelining, a read has one command, and its waits for main memory are a tenth of its CPU time (measured,
 * 100,000 keys). The class only reads the keyspace, and the commands use nothing of it but the processor's cache.
 */
export class TurnLookahead {
  /** Of the keys that are not fetched yet; they are all in `database`. */
  private readonly slots = new Int32Array(FETCH_MAX);
  private readonly hashes = new Uint32Array(FETCH_MAX);
  private count = 0;
  private database: Database | null = null;
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** Announces the bytes of a read, which will run in this turn. */
  add(database: Database, buffer: Uint8Array, readStart: number, readEnd: number): void {
    if (database.size <= CACHED_ENTRIES_MAX || readEnd - readStart > SINGLE_COMMAND_BYTES_MAX) return;
    if (!findFirstArgument(buffer, readStart, readEnd, this.key)) return;
    const { start, end } = this.key;
    if (this.count === FETCH_MAX || this.database !== database) this.fetch();
    this.database = database;
    this.slots[this.count] = this.keyspace.slots.of(buffer, start, end);
    this.hashes[this.count++] = this.keyspace.hash.of(buffer, start, end);
  }

  /** Loads the records of the announced keys. */
  fetch(): void {
    const { count, database, slots, hashes } = this;
    this.count = 0;
    if (count >= 2) database?.keys.fetch(slots, hashes, count);
  }
}

/**
 * Does what `Lookahead` does for keys, for the fields and members of one large collection.
 *
 * Only a handler knows which argument is a member. So the first lookup in a large table fetches the same argument of
 * the later commands of the batch, as far as these have the same key. Other commands pay nothing.
 *
 * The class only reads, and remembers only hashes of bytes that do not move during the batch.
 */
export class MemberLookahead {
  /** Position and hash of a member of command `first` and of each later one, `count` in all. */
  private readonly starts = new Int32Array(FETCH_MAX);
  private readonly ends = new Int32Array(FETCH_MAX);
  private readonly hashes = new Uint32Array(FETCH_MAX);
  private first = 0;
  private count = 0;
  /** The number of the batch that they belong to. */
  private batch = -1;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly keys: Lookahead,
  ) {}

  /** The hash of a name that is about to be looked up in the table at `words[at]`. */
  hashOf(name: Bytes, words: Uint32Array, at: number): number {
    const { keys } = this;
    if (words[at + 2] > CACHED_ENTRIES_MAX && keys.at < keys.count && name.buffer === keys.buffer) {
      if (this.batch !== keys.batches || keys.at >= this.first + this.count) this.fetch(name, words, at);
      const i = keys.at - this.first;
      if (i >= 0 && i < this.count && name.start === this.starts[i] && name.end === this.ends[i]) return this.hashes[i];
    }
    return this.keyspace.hash.of(name.buffer, name.start, name.end);
  }

  /** @internal Loads the members that one command names: argument `first` and every `step`th after it, at most FETCH_MAX. */
  fetchArguments(command: KeyedCommand, first: number, step: number, words: Uint32Array, at: number): void {
    if (words[at + 2] <= CACHED_ENTRIES_MAX) return;
    const { arena, hash } = this.keyspace;
    const { argc, buffer, starts, ends } = command;
    let row = SCRATCH_ROW;
    for (let i = first; i < argc && row < SCRATCH_ROW + FETCH_MAX; i += step)
      locateEntry(arena, row++, words, at, hash.of(buffer, starts[i], ends[i]));
    fetchEntries(arena, SCRATCH_ROW, row);
  }

  private fetch(name: Bytes, words: Uint32Array, at: number): void {
    const { keys, keyspace, starts, ends, hashes } = this;
    const { commands } = keys;
    const first = (this.first = keys.at);
    this.batch = keys.batches;
    const { argc, starts: positions } = commands[first];
    let argument = 2;
    while (argument < argc && positions[argument] !== name.start) argument++;
    let count = 0;
    for (; first + count < keys.count && keys.hashes[first + count] === keys.hashes[first]; count++) {
      const command = commands[first + count];
      if (argument >= command.argc) break;
      starts[count] = command.starts[argument];
      ends[count] = command.ends[argument];
      hashes[count] = keyspace.hash.of(name.buffer, starts[count], ends[count]);
    }
    this.count = count;
    if (count < 2) return;
    for (let i = 0; i < count; i++) locateEntry(keyspace.arena, SCRATCH_ROW + i, words, at, hashes[i]);
    fetchEntries(keyspace.arena, SCRATCH_ROW, SCRATCH_ROW + count);
  }
}
