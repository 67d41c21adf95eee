/**
 * SnapshotTrial: sends random commands to a data node while a snapshot walk writes its data in tiny slices.
 *
 * The snapshot is loaded into another keyspace. It must contain exactly the keys that the node had when the walk
 * started, with the same value, type, expiry and stream groups. Changes during the walk must not affect it: new keys,
 * deletions, RENAME, SWAPDB, FLUSHALL, MULTI, expiry and eviction.
 *
 * The limits are so low that a few elements make a value large. A second walk may start during the first one, and
 * each walk may be aborted. At the end all keys are deleted, and the keyspace must not use any memory.
 */
import { Bytes, Random, type ReadableFile } from '../../src/base';
import { commands } from '../../src/commands';
import { Digests, Dumps, forEachKey, TYPE_STREAM, type Keyspace } from '../../src/storage';
import { RdbLoader } from '../../src/storage/rdb/loader';
import { RdbFormat } from '../../src/storage/snapshot/rdb-format';
import { SnapshotWalk } from '../../src/storage/snapshot/walk';
import { StandardKeyspace } from '../../src/values/standard';
import { isSpoken, mustNotWait } from './comparison';
import { DATABASE_COMMANDS, TIGHT_LIMITS } from './keyspace-stress';
import { manyElements } from './many-elements';
import { randomSentence } from './sentences';
import { StillNode } from './still-node';
import { KEYS, one } from './words';

/** Values with more elements than this count as large. */
const LARGE = { elements: 4, nodes: 1 };
const CRC_BYTES = 8;

const RARE: ReadonlySet<string> = new Set(['FLUSHALL', 'FLUSHDB', 'SWAPDB']);
const SPECS = commands.all.filter((spec) => isSpoken(spec, 'ours') && !RARE.has(spec.name));

interface Running {
  readonly walk: SnapshotWalk;
  readonly state: ReadonlyMap<string, string>;
  /** The bytes that it has written so far. */
  readonly parts: Buffer[];
}

/** The node and the reader are used for many rounds, because it takes longer to create them than to run a round. */
export class SnapshotTrial {
  private readonly still: StillNode;
  private readonly reader: Keyspace;

  constructor(seed: number) {
    this.still = new StillNode(seed, TIGHT_LIMITS);
    this.reader = new StandardKeyspace({ random: new Random(1) });
    this.reader.setTime(1);
    // Values that were large must also be large in the reader, because a packed sorted set cannot store −0.
    Object.assign(this.reader.limits, TIGHT_LIMITS);
  }

  /** Runs one round. The keyspace is empty before and after it. Returns the fault or null. */
  round(seed: number): string | null {
    const random = new Random(seed);
    const { still } = this;
    const { keyspace } = still.node;
    const policy = random.fraction() < 0.2 ? one(random, ['allkeys-lfu', 'volatile-lru']) : 'noeviction';
    still.speak(['CONFIG', 'SET', 'maxmemory-policy', policy]);
    for (let left = 10 + random.below(80); left > 0; left--) disturb(random, still);
    const running: Running[] = [];
    let walksLeft = 1 + random.below(2);
    for (let left = 10 + random.below(80); left > 0 || running.length > 0; left--) {
      if (walksLeft > 0 && random.fraction() < 0.5) {
        walksLeft--;
        running.push(begin(keyspace, random));
      }
      for (let i = random.below(3); i > 0 && left > 0; i--) disturb(random, still);
      for (const each of running.slice()) {
        const isAbandoned = random.fraction() < 0.005;
        if (isAbandoned) each.walk.abandon();
        else if (!goOn(each, random)) continue;
        running.splice(running.indexOf(each), 1);
        const fault = isAbandoned ? null : compare(each, this.reader);
        if (fault !== null) return fault;
      }
    }
    return this.empty();
  }

  /** Deletes all keys. Returns a fault if the keyspace still uses memory. */
  private empty(): string | null {
    const { keyspace } = this.still.node;
    this.still.speak(['DISCARD']);
    deleteAll(keyspace);
    const { usedBytes } = keyspace.arena;
    return usedBytes === 0 ? null : `${usedBytes} bytes are taken when all keys are deleted`;
  }
}

/** Runs one slice of a walk. Returns whether it was the last one. */
function goOn({ walk, parts }: Running, random: Random): boolean {
  let looks = random.below(4);
  const isDone = walk.run(() => --looks < 0);
  if (random.fraction() < 0.5 || isDone) parts.push(walk.out.take());
  return isDone;
}

function begin(keyspace: Keyspace, random: Random): Running {
  const format = new RdbFormat(keyspace, {
    compresses: random.fraction() < 0.5,
    version: random.fraction() < 0.5 ? 10 : 11,
    aux: [],
    functions: [],
  });
  return {
    state: stateOf(keyspace),
    walk: new SnapshotWalk(keyspace, format, LARGE),
    parts: [],
  };
}

function disturb(random: Random, still: StillNode): void {
  const chance = random.fraction();
  if (chance < 0.03) {
    still.wallMs += random.below(1000);
  } else if (chance < 0.05) {
    still.speak(one(random, DATABASE_COMMANDS));
  } else if (chance < 0.12) {
    still.speak(['PEXPIRE', one(random, KEYS), String(1 + random.below(500))]);
  } else if (chance < 0.15) {
    evictOne(random, still);
  } else if (chance < 0.25) {
    still.speak(['SET', `key:${random.below(200)}`, 'x'.repeat(random.below(60))]);
  } else if (chance < 0.35) {
    still.speak(manyElements(random));
  } else if (chance < 0.38) {
    still.speak(['RENAME', one(random, KEYS), one(random, KEYS)]);
  } else {
    const sentence = randomSentence(random, SPECS[random.below(SPECS.length)]);
    const spec = commands.all.find(({ name }) => name === sentence[0]?.toUpperCase());
    if ((spec !== undefined && mustNotWait(spec)) || chance < 0.5) {
      still.speak(['MULTI']);
      still.speak(sentence);
      still.speak(['EXEC']);
    } else {
      still.speak(sentence);
    }
  }
}

/** Evicts a key, as if the memory were full. */
function evictOne(random: Random, { node: { keyspace } }: StillNode): void {
  const database = keyspace.database(random.below(2));
  const record = database.randomRecord();
  if (record !== 0) database.evict(record);
}

function compare({ parts, state }: Running, reader: Keyspace): string | null {
  const bytes = Buffer.concat([...parts, Buffer.alloc(CRC_BYTES)]);
  const file: ReadableFile = {
    size: bytes.length,
    read: (into, start, end, position) => bytes.copy(into, start, position, position + end - start),
    close: () => undefined,
  };
  deleteAll(reader);
  try {
    const loader = new RdbLoader(reader, file, { keepsExpired: true });
    while (!loader.step(() => false));
  } catch (error) {
    return `the snapshot cannot be loaded: ${(error as Error).message}`;
  }
  const found = stateOf(reader);
  for (const [key, value] of state) {
    if (found.get(key) !== value) return `${key} was ${value}, is ${found.get(key) ?? 'missing'} in the snapshot`;
  }
  for (const [key, value] of found) if (!state.has(key)) return `${key} was not there, is ${value} in the snapshot`;
  return null;
}

/** Deletes key by key. This is faster than FLUSHALL, which also returns all memory. */
function deleteAll(keyspace: Keyspace): void {
  for (const database of keyspace.usedDatabases()) {
    const names: Buffer[] = [];
    forEachKey(database, (record) => names.push(keyspace.records.key(record, new Bytes()).copy()));
    for (const name of names) database.delete(new Bytes(name));
  }
  keyspace.reclaim(() => false);
}

/** All keys with all their properties, by database number and name. */
function stateOf(keyspace: Keyspace): Map<string, string> {
  const digests = new Digests(keyspace);
  const dumps = new Dumps(keyspace);
  const { records } = keyspace;
  const state = new Map<string, string>();
  const { nowMs } = keyspace;
  // At this time no key is expired, so reading does not delete any.
  keyspace.setTime(1);
  for (const database of keyspace.usedDatabases()) {
    forEachKey(database, (record) => {
      const name = records.key(record, new Bytes()).toLatin1();
      const type = records.type(record);
      const value =
        type === TYPE_STREAM
          ? Buffer.from(dumps.dump(database, record, false)).toString('hex')
          : digests.ofValue(database, record);
      state.set(`${database.index} ${name}`, `${type} ${records.expiry(record)} ${value}`);
    });
  }
  keyspace.setTime(nowMs);
  return state;
}
