/**
 * StreamCheck: checks whether untrusted bytes are valid nodes of a stream. It verifies that numbers are where
 * numbers must be, that each entry has as many elements as it declares, that the counts match, and that ids
 * ascend across nodes. Valid nodes can be traversed in both directions and changed without further checks.
 * (For the format of a node, see stream-node.ts.)
 */
import { Bytes } from '../../base';
import { Int64 } from '../../storage/int64';
import { isValidListpack, Listpack, NO_POSITION } from '../../storage/structures/listpack';
import { isString } from '../../storage/structures/listpack-elements';
import { ENTRY_DELETED, ENTRY_HAS_MASTER_NAMES } from './stream-node';
import { StreamId } from './stream-id';

/** Number of elements of an entry besides its names, its values and the number of fields. */
const ELEMENTS_FIXED = 3;
/** All valid flags. */
const FLAGS = ENTRY_DELETED | ENTRY_HAS_MASTER_NAMES;

export class StreamCheck {
  /** Number of entries in all nodes so far, without deleted ones. */
  entries = 0;
  /** The largest id so far, including deleted entries. */
  readonly lastId = new StreamId();
  private readonly listpack = new Listpack();
  private at = NO_POSITION;
  private isValid = true;
  private readonly id = new StreamId();
  private readonly wide = new Int64();
  /** Whether there was an entry. Before the first one, every id is valid. */
  private hasEntries = false;

  /** Starts to check a new stream. */
  start(): void {
    this.entries = 0;
    this.lastId.setZero();
    this.hasEntries = false;
  }

  /** Checks the next node. Returns whether it is valid. */
  accepts(nodeId: StreamId, bytes: Bytes): boolean {
    if (!isValidListpack(bytes.buffer, bytes.start, bytes.end, true)) return false;
    if (this.hasEntries && nodeId.compare(this.lastId) <= 0) return false;
    const { listpack } = this;
    this.isValid = true;
    this.at = listpack.over(bytes).first();
    let living = this.natural();
    let deleted = this.natural();
    const masterFields = this.natural();
    this.skip(masterFields);
    if (this.natural() !== 0 || !this.isValid || this.at === NO_POSITION) return false;
    while (this.at !== NO_POSITION) {
      const flags = this.checkEntry(nodeId, masterFields);
      if (!this.isValid) return false;
      if ((flags & ENTRY_DELETED) !== 0) {
        deleted--;
      } else {
        living--;
        this.entries++;
      }
    }
    return living === 0 && deleted === 0;
  }

  /** Checks an entry and returns its flags. */
  private checkEntry(nodeId: StreamId, masterFields: number): number {
    const { id, lastId } = this;
    const flagsAt = this.at;
    const flags = this.natural();
    // Flags are changed in place, so they must be stored as a 7-bit integer.
    if (flags > FLAGS || this.listpack.sizeAt(flagsAt) !== FLAGS_BYTES) this.isValid = false;
    id.set(nodeId);
    id.addMs(this.difference());
    id.addSequence(this.difference());
    if (id.compare(nodeId) < 0 || (this.hasEntries && id.compare(lastId) <= 0)) this.isValid = false;
    lastId.set(id);
    this.hasEntries = true;
    let elements = ELEMENTS_FIXED;
    if ((flags & ENTRY_HAS_MASTER_NAMES) !== 0) {
      elements += masterFields;
      this.skip(masterFields);
    } else {
      const fields = this.natural();
      elements += 1 + 2 * fields;
      this.skip(2 * fields);
    }
    if (this.natural() !== elements) this.isValid = false;
    return flags;
  }

  /** Reads a non-negative integer. If there is none, marks the node as invalid and returns 0. */
  private natural(): number {
    const at = this.step();
    const value = at === NO_POSITION ? NaN : this.listpack.integerAt(at);
    if (value >= 0) return value;
    this.isValid = false;
    return 0;
  }

  /** Reads an integer of up to 64 bits. */
  private difference(): Int64 {
    const { wide, listpack } = this;
    const at = this.step();
    wide.set(0);
    if (at === NO_POSITION || isString(listpack.u8[listpack.base + at])) {
      this.isValid = false;
      return wide;
    }
    const value = listpack.integerAt(at);
    if (Number.isNaN(value)) wide.read(listpack.u8, listpack.base + at + 1);
    else wide.set(value);
    return wide;
  }

  private skip(elements: number): void {
    for (; elements > 0 && this.isValid; elements--) if (this.step() === NO_POSITION) this.isValid = false;
  }

  /** Moves to the next element and returns the position of the current one. */
  private step(): number {
    const { at } = this;
    if (at !== NO_POSITION) this.at = this.listpack.next(at);
    return at;
  }
}

/** Encoded size of a 7-bit integer in a listpack. */
const FLAGS_BYTES = 2;
