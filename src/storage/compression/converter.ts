/**
 * Converter: replaces a record by a compressed or a plain one with the same value.
 *
 * That is no change of the key, so no observer is told, and the access stamp stays. Each set of keys has a learner of its own,
 * so no database can find out anything about another. The learner follows the index, as the keys do when they are exchanged.
 */
import { Bytes, copyBytes, readInt32, sum } from '../../base';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { FORM_COMPRESSED, FORM_PLAIN } from '../memory/records';
import type { KeyIndex } from '../tables/key-index';
import { compress, VALUE_BYTES_MAX } from './codec';
import { HEADER_BYTES } from './compressed-values';
import { Learner } from './learner';

/** A shorter value could save only a few bytes. */
const VALUE_BYTES_MIN = 48;
export const STORED_SHARE_MAX = 0.85;
/** A HyperLogLog is a string that begins with HYLL. It changes with most commands. */
const HYPERLOGLOG = 0x4c4c5948;

export class Converter {
  /** The memory of all dictionaries. What was freed is subtracted in `tidy`. */
  memoryBytes = 0;
  /** Whether a dictionary was founded since the caller has cleared this. */
  hasFounded = false;
  /** Tests set this, to compress also the values that are short or do not shrink. */
  takesAll = false;
  private readonly learners = new Map<KeyIndex, Learner>();
  private readonly key = new Bytes();
  private readonly value = new Bytes();
  private readonly stored = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** Whether type and length of a plain record allow compression. Its value need not be written yet. */
  isEligible(record: Address): boolean {
    const { records } = this.keyspace;
    if (!records.hasForms(record)) return false;
    const { length } = records.stored(record, this.stored);
    return length >= (this.takesAll ? 8 : VALUE_BYTES_MIN) && length <= VALUE_BYTES_MAX;
  }

  /** Compresses a value, or compresses it anew. It is plain afterwards if it does not shrink. Throws OUT_OF_MEMORY. */
  compress(database: Database, slot: number, hash: number, record: Address): void {
    const { records } = this.keyspace;
    const value = records.value(record, this.value);
    if (readInt32(value.buffer, value.start) === HYPERLOGLOG) return;
    const learner = this.learnerOf(database.keys);
    const dictionary = learner.choose(value) ?? (this.takesAll ? records.compressed.empty : null);
    const bits = dictionary === null ? value : compress(value, dictionary);
    const length = HEADER_BYTES + bits.length;
    learner.judge(value, length);
    this.hasFounded ||= learner.hasFounded;
    this.memoryBytes += learner.grownBytes;
    learner.hasFounded = false;
    learner.grownBytes = 0;
    if (dictionary === null || (length > value.length * STORED_SHARE_MAX && !this.takesAll)) {
      if (dictionary === null || !learner.mayImprove) database.keys.failedCompressions++;
      if (records.isCompressed(record)) this.expand(database, slot, hash, record);
      else records.setForm(record, FORM_PLAIN);
      return;
    }
    const made = this.createLike(record, length);
    records.compressed.write(records.stored(made, this.stored), dictionary, value.length, bits);
    records.setForm(made, FORM_COMPRESSED);
    database.keys.failedCompressions = 0;
    database.substitute(slot, hash, record, made);
  }

  /** Returns the new, plain record. Throws OUT_OF_MEMORY. */
  expand(database: Database, slot: number, hash: number, record: Address): Address {
    const { records } = this.keyspace;
    const value = records.value(record, this.value);
    const made = this.createLike(record, value.length);
    const to = records.stored(made, this.stored);
    copyBytes(value.buffer, value.start, value.end, to.buffer, to.start);
    database.substitute(slot, hash, record, made);
    return made;
  }

  /** Closes the dictionaries of these keys, or of all. Each is freed with its last value. */
  forget(keys?: KeyIndex): void {
    for (const each of keys === undefined ? this.learners.keys() : [keys]) {
      this.learners.get(each)?.closeAll();
      this.learners.delete(each);
    }
  }

  /** Frees the dictionaries that no value needs. */
  tidy(): void {
    const { compressed } = this.keyspace.records;
    for (const { keys, size } of this.keyspace.usedDatabases()) if (size === 0) this.forget(keys);
    for (const learner of this.learners.values()) learner.closeUnused();
    compressed.freeUnusedDictionaries();
    this.memoryBytes = sum([...compressed.dictionaries, ...this.learners.values()], ({ memoryBytes }) => memoryBytes);
  }

  private learnerOf(keys: KeyIndex): Learner {
    if (!this.learners.has(keys)) this.learners.set(keys, new Learner(this.keyspace.records.compressed));
    return this.learners.get(keys)!;
  }

  private createLike(record: Address, valueLength: number): Address {
    const { records } = this.keyspace;
    const key = records.key(record, this.key);
    const type = records.type(record);
    return records.create(
      key,
      type,
      records.encoding(record),
      valueLength,
      records.expiry(record),
      records.access(record),
    );
  }
}
