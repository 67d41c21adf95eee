/**
 * Converter: gives the value of a record, or a part of a large collection, its compressed or its plain form.
 *
 * That is no change of the key, so no observer is told, and the access stamp stays.
 */
import { Bytes, copyBytes, KIB, readInt32 } from '../../base';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { FORM_COMPRESSED, FORM_PLAIN, FORM_WAITING, TYPE_LIST } from '../memory/record-kinds';
import { compress, VALUE_BYTES_MAX } from './codec';
import { compressAtOnce, FRAME_BYTES, FRAMED_BYTES_MAX } from './frames';
import { Learners } from './learners';
import { LongValues } from './long-values';
import { STORED_SHARE_MAX, VALUE_BYTES_MIN, type Recoded, type Recoder } from './parts';
import { WHOLE } from './queue';
import { countFailure } from './trials';

/** From this length on, zstd finds enough repetitions in a node, and is several times as fast as the other codec. */
const FRAMED_NODE_BYTES_MIN = 2 * KIB;
/** The bytes of one step take about a quarter of a millisecond. */
const STEP_BYTES = 8 * KIB;
/** A HyperLogLog is a string that begins with HYLL. It changes with most commands. */
const HYPERLOGLOG = 0x4c4c5948;

/** With `renew`, plain values stay plain, and only outdated ones are compressed anew. */
export type Goal = 'compress' | 'renew' | 'expand';

export class Converter implements Recoder {
  /** Tests set this, to compress also the values that are short or do not shrink. */
  takesAll = false;
  /** Whether a collection was left out since the caller has cleared this. */
  hasPostponed = false;
  readonly learners: Learners;
  readonly long: LongValues;

  /** The key that is being converted. */
  private database!: Database;
  private slot = 0;
  private hash = 0;
  private record: Address = 0;
  private goal: Goal = 'compress';
  private stepBytes = 0;
  private isDeferred = false;
  private readonly recoded = { bytes: new Bytes(), isCompressed: false };
  private readonly key = new Bytes();
  private readonly value = new Bytes();
  private readonly stored = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.learners = new Learners(keyspace);
    this.long = new LongValues(keyspace.records.compressed);
  }

  get lengthMin(): number {
    return this.takesAll ? 8 : VALUE_BYTES_MIN;
  }

  get isSpent(): boolean {
    return this.stepBytes >= STEP_BYTES;
  }

  /** Whether type and length of a plain record allow compression. Its value need not be written yet. */
  isEligible(record: Address): boolean {
    const { records } = this.keyspace;
    return records.hasForms(record) && records.stored(record, this.stored).length >= this.lengthMin;
  }

  isOutdated(record: Address): boolean {
    const { records } = this.keyspace;
    return records.compressed.isOutdated(records.stored(record, this.stored));
  }

  /** Returns the record that the key has afterwards. The value is plain if it does not shrink. Throws OUT_OF_MEMORY. */
  convertRecord(database: Database, slot: number, hash: number, record: Address, goal: Goal): Address {
    const { records } = this.keyspace;
    this.select(database, slot, hash, record, goal);
    const wasCompressed = records.isCompressed(record);
    const stored = records.stored(record, this.value);
    const isSketch = !wasCompressed && readInt32(stored.buffer, stored.start) === HYPERLOGLOG;
    const isNode = records.type(record) === TYPE_LIST;
    const recoded = isSketch ? null : this.recode(WHOLE, record, stored, wasCompressed, isNode);
    if (recoded === null) {
      if (!wasCompressed) records.setForm(record, this.isDeferred ? FORM_WAITING : FORM_PLAIN);
      return record;
    }
    const { buffer, start, end } = recoded.bytes;
    const made = this.createLike(record, end - start);
    const to = records.stored(made, this.stored);
    copyBytes(buffer, start, end, to.buffer, to.start);
    if (recoded.isCompressed) {
      records.setForm(made, FORM_COMPRESSED);
      records.compressed.countValue(made, to, 1);
    }
    database.substitute(slot, hash, record, made);
    return made;
  }

  /**
   * Converts one part of a large collection, or with WHOLE a few from `position` on. Returns the next position, or
   * Infinity. Throws OUT_OF_MEMORY.
   */
  convertParts(
    database: Database,
    slot: number,
    hash: number,
    record: Address,
    goal: Goal,
    part: number,
    position = 0,
  ): number {
    const { ledger, types } = this.keyspace;
    this.select(database, slot, hash, record, goal);
    if (ledger !== null) {
      // A plain part may have had free room, with which its account was charged.
      ledger.settle();
      database.findAt(slot, hash, record);
      ledger.changing(database, record);
    }
    try {
      const collection = types.open(database, record);
      if (part === WHOLE) return collection.recode(position, this);
      collection.recodePart(part, this);
      return Infinity;
    } finally {
      ledger?.settle();
    }
  }

  recode(part: number, block: Address, stored: Bytes, isCompressed: boolean, isNode: boolean): Recoded | null {
    const { compressed } = this.keyspace.records;
    const { goal, recoded } = this;
    const stays = isCompressed
      ? goal !== 'expand' && !compressed.isOutdated(stored)
      : goal !== 'compress' || stored.length < this.lengthMin;
    if (stays) return null;
    const value = isCompressed ? compressed.read(block, stored) : stored;
    this.stepBytes += value.length;
    const bytes = goal === 'expand' ? null : this.compress(part, block, value, isNode);
    if (bytes === null && !isCompressed) return null;
    recoded.bytes = bytes ?? value;
    recoded.isCompressed = bytes !== null;
    return recoded;
  }

  postpone(): number {
    this.hasPostponed = true;
    return Infinity;
  }

  private select(database: Database, slot: number, hash: number, record: Address, goal: Goal): void {
    this.database = database;
    this.slot = slot;
    this.hash = hash;
    this.record = record;
    this.goal = goal;
    this.stepBytes = 0;
    this.isDeferred = false;
  }

  /** Returns null if the value does not shrink, or takes further steps. */
  private compress(part: number, block: Address, value: Bytes, isNode: boolean): Bytes | null {
    const { database, hash, long, slot } = this;
    if (value.length > FRAMED_BYTES_MAX) return null;
    if (value.length > FRAME_BYTES) {
      const bytes = long.offer({ database, slot, hash, part }, block, value, this.takesAll);
      this.isDeferred = bytes === 'later';
      return bytes === 'later' ? null : this.judge(value, bytes, false);
    }
    const isFramed = value.length > VALUE_BYTES_MAX || (isNode && value.length >= FRAMED_NODE_BYTES_MIN);
    if (isFramed) return this.judge(value, compressAtOnce(value), false);
    const learner = this.learners.of(database, this.record);
    const dictionary = learner.choose(value) ?? (this.takesAll ? this.keyspace.records.compressed.empty : null);
    const bytes = dictionary === null ? null : compress(value, dictionary);
    learner.judge(value, (bytes ?? value).length);
    this.learners.collect(learner);
    return this.judge(value, bytes, dictionary !== null && learner.mayImprove);
  }

  private judge(value: Bytes, bytes: Bytes | null, mayImprove: boolean): Bytes | null {
    const { keys } = this.database;
    if (bytes !== null && (bytes.length <= value.length * STORED_SHARE_MAX || this.takesAll)) {
      keys.failedCompressions = 0;
      return bytes;
    }
    if (!mayImprove) countFailure(keys, value.length);
    return null;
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
