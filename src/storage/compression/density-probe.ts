/**
 * DensityProbe: estimates how far the values of a node would shrink, while it has room and so keeps them plain.
 *
 * Without that figure, a plan to put the data of several such nodes on one would have to count their plain sizes. The probe
 * compresses random values with dictionaries that it throws away, and changes no record. Those dictionaries are young, so the
 * estimate is cautious. It is repeated only when the data have grown or shrunk much, or after an hour.
 */
import { Bytes, KIB, MIB, MINUTE_MS, Random, sum } from '../../base';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { compress, VALUE_BYTES_MAX } from './codec';
import { CompressedValues } from './compressed-values';
import { Learner } from './learner';
import { STORED_SHARE_MAX } from './parts';

/** A sample takes about 20 ms of CPU, in steps of so many bytes. Each key counts with at least KEY_BYTES. */
const SAMPLE_BYTES_MAX = MIB;
const STEP_BYTES = 32 * KIB;
const KEY_BYTES = 128;
/** In a larger sample, many values would be drawn twice, and would shrink too well. */
const SAMPLE_SHARE = 1 / 4;
const CHANGE_FACTOR = 1.5;
const REPETITION_MS = 60 * MINUTE_MS;

export class DensityProbe {
  private trial: Generator<void, number> | null = null;
  private triedBytes = 0;
  private triedAtMs = 0;

  constructor(private readonly keyspace: Keyspace) {}

  /** Does a step if an estimate is due. After the last one, it returns the memory that a plain byte would take; else null. */
  step(): number | null {
    const { compression, nowMs } = this.keyspace;
    const { plainBytes } = compression;
    const hasChanged = Math.max(plainBytes / this.triedBytes, this.triedBytes / plainBytes) > CHANGE_FACTOR;
    if (this.trial === null && (hasChanged || Math.abs(nowMs - this.triedAtMs) > REPETITION_MS)) {
      this.trial = this.estimate(plainBytes);
      this.triedBytes = plainBytes;
      this.triedAtMs = nowMs;
    }
    const result = this.trial?.next();
    if (result?.done !== true) return null;
    this.trial = null;
    return result.value;
  }

  cancel(): void {
    this.trial = null;
    this.triedBytes = 0;
  }

  private *estimate(plainBytes: number): Generator<void, number> {
    const { compression, records } = this.keyspace;
    const values = new CompressedValues();
    const learners = new Map<Database, Learner>();
    const random = new Random(1);
    const value = new Bytes();
    const keys = sum([...this.keyspace.usedDatabases()], ({ size }) => size);
    let sampledKeys = 0;
    let savedBytes = 0;
    for (let left = Math.min(SAMPLE_BYTES_MAX, plainBytes * SAMPLE_SHARE); left > 0; left -= STEP_BYTES) {
      const databases = [...this.keyspace.usedDatabases()];
      const present = sum(databases, ({ size }) => size);
      if (present === 0) return 1;
      for (let bytes = 0; bytes < STEP_BYTES; bytes += KEY_BYTES) {
        let rank = random.below(present);
        let index = 0;
        while (rank >= databases[index].size) rank -= databases[index++].size;
        const database = databases[index];
        const record = database.keys.random(database.keys.slotOfRank(rank), random);
        sampledKeys++;
        if (!compression.converter.isEligible(record)) continue;
        if (!learners.has(database)) learners.set(database, new Learner(values));
        // The beginning of a long value stands for all of it.
        const length = records.valueLength(record);
        records.valueRange(record, 0, Math.min(length, VALUE_BYTES_MAX), value);
        savedBytes += (savingOf(value, learners.get(database)!) * length) / value.length;
        bytes += value.length;
      }
      yield;
    }
    const gainedBytes = (savedBytes * keys) / sampledKeys - sum(values.dictionaries, ({ memoryBytes }) => memoryBytes);
    // By chance, the sample may have had larger values than the rest. The overhead of each key remains in any case.
    return Math.min(1, Math.max(plainBytes - gainedBytes, plainBytes / 8) / plainBytes);
  }
}

function savingOf(value: Bytes, learner: Learner): number {
  const dictionary = learner.choose(value);
  if (dictionary === null) return 0;
  const length = compress(value, dictionary).length;
  learner.judge(value, length);
  if (length > value.length * STORED_SHARE_MAX) return 0;
  dictionary.heldBytes += value.length;
  return value.length - length;
}
