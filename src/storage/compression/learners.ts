/**
 * Learners: a learner for each database and each *scope* of keys in it.
 *
 * A value shrinks more if its dictionary has the same text. So a user could store a guess, and learn from its size what
 * other keys contain. Keys therefore share dictionaries only if the same users can reach them, which is what a scope is.
 * The learners of a database follow its index, as the keys do when they are exchanged.
 */
import { Bytes, sum } from '../../base';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import type { KeyIndex } from '../tables/key-index';
import { Learner } from './learner';

export class Learners {
  /** The memory of all dictionaries. What was freed is subtracted in `tidy`. */
  memoryBytes = 0;
  /** Whether a dictionary was founded since the caller has cleared this. */
  hasFounded = false;
  /** Names the scope of a key. Whoever can reach one key with that name must be allowed to read all that have had it. */
  scopeOf = (_key: Bytes): string => '';
  private readonly byKeys = new Map<KeyIndex, Map<string, Learner>>();
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  of(database: Database, record: Address): Learner {
    const { records } = this.keyspace;
    const { heir } = database;
    const scope = this.scopeOf(heir?.key ?? records.key(record, this.key));
    const { keys } = heir?.database ?? database;
    let learners = this.byKeys.get(keys);
    if (learners === undefined) this.byKeys.set(keys, (learners = new Map()));
    let learner = learners.get(scope);
    if (learner === undefined) learners.set(scope, (learner = new Learner(records.compressed)));
    return learner;
  }

  /** Must be called after a learner has judged a value. */
  collect(learner: Learner): void {
    this.hasFounded ||= learner.hasFounded;
    this.memoryBytes += learner.grownBytes;
    learner.hasFounded = false;
    learner.grownBytes = 0;
  }

  /** Closes the dictionaries of these keys, or of all. Each is freed with its last value. */
  forget(keys?: KeyIndex): void {
    for (const each of keys === undefined ? this.byKeys.keys() : [keys]) {
      for (const learner of this.byKeys.get(each)?.values() ?? []) learner.closeAll();
      this.byKeys.delete(each);
    }
  }

  /** Frees the dictionaries that no value needs. */
  tidy(): void {
    const { keyspace } = this;
    const { compressed } = keyspace.records;
    // The only key of a database may be a draft that is being loaded.
    if (keyspace.shadows === 0)
      for (const { keys, size } of keyspace.usedDatabases()) if (size === 0) this.forget(keys);
    const learners = [...this.byKeys.values()].flatMap((byScope) => [...byScope.values()]);
    for (const learner of learners) learner.closeUnused();
    compressed.freeUnusedDictionaries();
    this.memoryBytes = sum([...compressed.dictionaries, ...learners], ({ memoryBytes }) => memoryBytes);
  }
}
