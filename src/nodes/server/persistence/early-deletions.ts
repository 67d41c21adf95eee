/**
 * EarlyDeletions: deletes at once the keys that later commands of a load are going to delete or replace.
 *
 * An append-only file passes through all earlier states of the data, and one of them may exceed today's memory limit, as
 * after a move of slots. Deleting a key early leads to the same final data, unless a command in between uses it together with
 * another key, as RENAME does. Such keys are *bound*, and stay. They are remembered as one bit for each hash, because a
 * collision only keeps a key for longer. After a command whose keys cannot be known, nothing more is deleted.
 */
import { Bytes, MIB, parseInteger } from '../../../base';
import { commands, findKeys, FLAG_RUNS_SCRIPT, KeyPositions, resolve, type CommandSpec } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import { crc64, type Keyspace } from '../../../storage';

const BOUND_BITS = 8 * MIB;
const WITH_UNKNOWN_KEYS = ['SORT', 'SWAPDB'];
const BETWEEN_DATABASES = ['COPY', 'MOVE'];

export class EarlyDeletions {
  /** Whether further commands are of no use. */
  isOver = false;
  private readonly bound = new Uint8Array(BOUND_BITS / 8);
  /** Whether a key may have been passed to another database, so that none may be emptied. */
  private areDatabasesBound = false;
  private readonly keys = new KeyPositions();
  private readonly word = new Bytes();
  private readonly crc = new Uint32Array(2);

  /** @param selected the database of the first command */
  constructor(
    private readonly keyspace: Keyspace,
    private selected: number,
  ) {}

  /** Must be given the commands that have not been loaded yet, in their order. */
  take(command: ReceivedCommand): void {
    if (this.isOver) return;
    const spec = resolve(commands, command);
    const isValid = spec !== null && command.argc >= spec.argcMin && command.argc <= spec.argcMax;
    const keyCount = isValid ? findKeys(spec, command, this.keys) : -1;
    if (
      spec === null ||
      keyCount < 0 ||
      (spec.flags & FLAG_RUNS_SCRIPT) !== 0 ||
      WITH_UNKNOWN_KEYS.includes(spec.name)
    ) {
      this.isOver = true;
    } else if (spec.name === 'SELECT') {
      this.selected = parseInteger(this.wordAt(command, 1));
      this.isOver = !this.keyspace.isDatabaseIndex(this.selected);
    } else if (spec.name === 'FLUSHALL' || spec.name === 'FLUSHDB') {
      this.flush(spec.name === 'FLUSHALL');
    } else if (this.endsValues(spec, command)) {
      for (let i = 0; i < keyCount; i++) this.delete(this.wordAt(command, this.keys.positions[i]));
    } else if (keyCount > 1 || BETWEEN_DATABASES.includes(spec.name)) {
      this.areDatabasesBound ||= BETWEEN_DATABASES.includes(spec.name);
      for (let i = 0; i < keyCount; i++) this.bind(this.wordAt(command, this.keys.positions[i]));
    }
  }

  /** Whether the keys are the same after the command, whatever they were before. */
  private endsValues({ name }: CommandSpec, command: ReceivedCommand): boolean {
    if (name === 'SET') return command.argc === 3 || (command.argc === 5 && this.wordAt(command, 3).is('pxat'));
    return name === 'DEL' || name === 'UNLINK' || name === 'MSET';
  }

  private delete(key: Bytes): void {
    const bit = this.bitOf(key);
    if ((this.bound[bit >>> 3] & (1 << (bit & 7))) === 0) this.keyspace.database(this.selected).delete(key);
  }

  private bind(key: Bytes): void {
    const bit = this.bitOf(key);
    this.bound[bit >>> 3] |= 1 << (bit & 7);
  }

  /** This leaves the arena alone, in which the load may have a part of a value. */
  private flush(isAll: boolean): void {
    const { keyspace } = this;
    if (this.areDatabasesBound) return;
    for (const database of keyspace.usedDatabases())
      if (isAll ? keyspace.isDatabaseIndex(database.index) : database.index === this.selected) keyspace.empty(database);
  }

  private bitOf({ buffer, start, end }: Bytes): number {
    crc64(buffer, start, end, this.crc.fill(0));
    return this.crc[0] % BOUND_BITS;
  }

  private wordAt({ buffer, starts, ends }: ReceivedCommand, index: number): Bytes {
    return this.word.set(buffer, starts[index], ends[index]);
  }
}
