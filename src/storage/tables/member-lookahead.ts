/**
 * MemberLookahead: what lookahead.ts does for keys, for the fields and members of one large collection.
 *
 * Only a handler knows which argument is a member. So the first lookup in a large table fetches the same argument of
 * the later commands of the batch, as far as these have the same key. Other commands pay nothing.
 *
 * The class only reads, and remembers only hashes of bytes that do not move during the batch.
 */
import type { Bytes } from '../../base';
import type { Keyspace } from '../keyspace';
import type { Lookahead } from './lookahead';
import { CACHED_ENTRIES_MAX, FETCH_MAX, fetchEntries, locateEntry, SCRATCH_ROW } from '../memory/prefetch';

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
