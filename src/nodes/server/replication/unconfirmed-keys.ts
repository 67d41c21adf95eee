/**
 * UnconfirmedKeys: for each key, the stream offset that replicas must have confirmed before a reply may show it.
 *
 * Only the last writes are unconfirmed, so a small table by hash is enough. Nothing is ever removed from it: an entry
 * stops counting when its offset is confirmed. If two unconfirmed keys meet in one entry, it stands for all keys with
 * that index. The number of the database is left out, which also covers MOVE and COPY. Both can only make a reply wait
 * that need not.
 *
 * A write without keys, such as FLUSHALL, concerns every key. A read without keys, such as SCAN, depends on every write.
 * Scripts and transactions are seen through the commands that they run.
 */
import { storeAsDoubles } from '../../../base';
import { findKeys, KeyPositions, type CommandArguments, type CommandSpec } from '../../../commands';
import type { Keyspace } from '../../../storage';
import { REACHES } from '../moves/command-slots';

const ENTRIES = 4096;
/** No key has this hash. */
const SEVERAL_KEYS = -1;

export class UnconfirmedKeys {
  /** The offset of the last write to any key, and the offset up to which writes are confirmed. */
  lastOffset = 0;
  confirmedOffset = 0;
  /** The offset of the last write to all keys. */
  private allOffset = 0;
  /** Each entry has the hash of a key, and then the offset of its last write. */
  private entries = new Float64Array(0);
  private readonly positions = new KeyPositions();

  constructor(private readonly keyspace: Pick<Keyspace, 'hash'>) {
    storeAsDoubles(this, 'lastOffset', 'confirmedOffset');
  }

  /** Whether any write is unconfirmed. */
  get hasAny(): boolean {
    return this.lastOffset > this.confirmedOffset;
  }

  /** Forgets all writes, because the stream may have other offsets from now on. */
  beginAt(offset: number): void {
    this.entries = new Float64Array(2 * ENTRIES);
    this.lastOffset = this.confirmedOffset = this.allOffset = offset;
  }

  /** The command has changed its keys, and is in the stream up to this offset. */
  addCommand(spec: CommandSpec, args: CommandArguments, offset: number): void {
    const { buffer, ends, starts } = args;
    if (REACHES[spec.id] === 'key') return this.addKey(buffer, starts[1], ends[1], offset);
    const count = findKeys(spec, args, this.positions);
    const { positions } = this.positions;
    if (count <= 0) this.addAll(offset);
    for (let i = 0; i < count; i++) this.addKey(buffer, starts[positions[i]], ends[positions[i]], offset);
  }

  addKey(buffer: Uint8Array, start: number, end: number, offset: number): void {
    const { entries } = this;
    const hash = this.keyspace.hash.of(buffer, start, end);
    const at = 2 * (hash & (ENTRIES - 1));
    entries[at] = entries[at] === hash || entries[at + 1] <= this.confirmedOffset ? hash : SEVERAL_KEYS;
    entries[at + 1] = this.lastOffset = offset;
  }

  addAll(offset: number): void {
    this.allOffset = this.lastOffset = offset;
  }

  /** The offset of the last write that the reply to this command may show. It may be confirmed already. */
  offsetOf(spec: CommandSpec, args: CommandArguments): number {
    switch (REACHES[spec.id]) {
      case 'key':
        return this.offsetOfKey(args, 1);
      case 'keys':
      case 'move':
      case 'copy':
        return this.offsetOfKeys(spec, args);
      case 'script':
        return this.allOffset;
      case 'nothing':
        // FUNCTION LIST and FUNCTION DUMP show what FUNCTION LOAD has written.
        return spec.family === 'scripting' ? this.allOffset : 0;
      case 'sort':
      case 'listing':
      case 'database':
      case 'swap':
      case 'server':
        return this.lastOffset;
    }
  }

  /** Whether this very key is known to have a write after this offset. */
  isWrittenAfter(key: Uint8Array, offset: number): boolean {
    const hash = this.keyspace.hash.of(key, 0, key.length);
    const at = 2 * (hash & (ENTRIES - 1));
    return this.entries[at] === hash && this.entries[at + 1] > offset;
  }

  private offsetOfKeys(spec: CommandSpec, args: CommandArguments): number {
    const count = findKeys(spec, args, this.positions);
    let offset = 0;
    for (let i = 0; i < count; i++) offset = Math.max(offset, this.offsetOfKey(args, this.positions.positions[i]));
    return offset;
  }

  private offsetOfKey({ buffer, ends, starts }: CommandArguments, position: number): number {
    const { allOffset, entries } = this;
    const hash = this.keyspace.hash.of(buffer, starts[position], ends[position]);
    const at = 2 * (hash & (ENTRIES - 1));
    return entries[at] === hash || entries[at] === SEVERAL_KEYS ? Math.max(allOffset, entries[at + 1]) : allOffset;
  }
}
