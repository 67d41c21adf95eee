/**
 * Estimates what `value-compression` would save: a sample of the keys is stored in a keyspace of its own, and really compressed.
 *
 * Only keys that can be compressed are in the sample. The others count with their present size, because a few large ones can
 * outweigh all the rest, and no sample would find them.
 */
import { Bytes, MIB, nextTurn, sum, type World } from '../../../base';
import type { CommandArgument, Reply } from '../../../resp';
import { COMPRESSED_BYTES_MAX, Dumps, forEachKey, memoryUsage, NO_EXPIRY, RdbLoader, Strings } from '../../../storage';
import { Hash, StandardKeyspace } from '../../../values';

const SAMPLE_BYTES = 12 * MIB;
const SAMPLE_KEYS = 20_000;
const PAGE_KEYS = 200;
const LOADED_PIECE_BYTES = MIB;
const STEPS_PER_TURN = 512;
const DATABASES_MAX = 65_536;
const MEASURED_ELEMENTS = 64;

/** The sizes are those of the data in data nodes. */
export interface CompressionEstimate {
  readonly keys: number;
  readonly sampledKeys: number;
  readonly plainBytes: number;
  readonly compressedBytes: number;
}

type Send = (commands: readonly (readonly CommandArgument[])[]) => Promise<(Reply | Error)[]>;

export function sumOfEstimates(parts: readonly CompressionEstimate[]): CompressionEstimate {
  const total = (name: keyof CompressionEstimate): number => Math.round(sum(parts, (part) => part[name]));
  return {
    keys: total('keys'),
    sampledKeys: total('sampledKeys'),
    plainBytes: total('plainBytes'),
    compressedBytes: total('compressedBytes'),
  };
}

class Sample {
  readonly keyspace: StandardKeyspace;

  constructor(private readonly world: World) {
    this.keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  }

  /** Adds a string, or the fields and values of a hash. Returns its size. */
  add(index: number, name: Buffer, value: Buffer | readonly Buffer[]): number {
    const database = this.keyspace.database(index);
    const key = new Bytes(name);
    database.delete(key);
    if (Buffer.isBuffer(value)) {
      new Strings(this.keyspace).set(database, key, new Bytes(value), NO_EXPIRY);
    } else {
      const hash = new Hash(this.keyspace);
      hash.open(database, key, 0);
      for (let i = 0; i < value.length; i += 2) hash.set(new Bytes(value[i]), new Bytes(value[i + 1]));
    }
    return memoryUsage(this, database, database.peek(key), MEASURED_ELEMENTS);
  }

  /** Returns what would be saved of so many plain bytes of each database. The sample is empty afterwards. */
  async savingOf(plainBytes: ReadonlyMap<number, number>): Promise<number> {
    const { compression } = this.keyspace;
    const before = [...plainBytes.keys()].map((index) => this.bytesOf(index));
    compression.turn(true);
    for (let steps = 0; !compression.run(() => ++steps % STEPS_PER_TURN === 0);) await nextTurn(this.world.timers);
    compression.measure();
    const saved = [...plainBytes].map(
      ([index, bytes], i) => before[i] && bytes * (1 - this.bytesOf(index) / before[i]),
    );
    const saving = Math.max(0, sum(saved) - compression.converter.memoryBytes);
    this.keyspace.flushAll();
    return Math.round(saving);
  }

  private bytesOf(index: number): number {
    const database = this.keyspace.database(index);
    let bytes = 0;
    forEachKey(database, (record) => (bytes += memoryUsage(this, database, record, MEASURED_ELEMENTS)));
    return bytes;
  }
}

/** Reads the whole file, a piece at a time. @throws CacheError BAD_RDB, FILE_FAILED */
export async function estimateFile(world: World, path: string): Promise<CompressionEstimate> {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  const sample = new Sample(world);
  const from = new Dumps(keyspace);
  const to = new Dumps(sample.keyspace);
  const eligibleBytes = new Map<number, number>();
  const total = { keys: 0, sampledKeys: 0, plainBytes: 0 };
  try {
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, skipsUnknownKeys: true });
    for (let isDone = false; !isDone; keyspace.flushAll()) {
      isDone = loader.step(() => keyspace.arena.usedBytes >= LOADED_PIECE_BYTES);
      const expectedBytes = ((total.plainBytes + keyspace.arena.usedBytes) * file.size) / loader.position;
      for (const database of keyspace.usedDatabases()) {
        forEachKey(database, (record) => {
          const bytes = memoryUsage({ keyspace }, database, record, MEASURED_ELEMENTS);
          total.keys++;
          total.plainBytes += bytes;
          if (!keyspace.compression.converter.isEligible(record)) return;
          eligibleBytes.set(database.index, (eligibleBytes.get(database.index) ?? 0) + bytes);
          if (world.random.fraction() * expectedBytes > SAMPLE_BYTES) return;
          total.sampledKeys++;
          to.open(new Bytes(from.dump(database, record, false)));
          to.restore(COMPRESSED_BYTES_MAX);
          to.store(sample.keyspace.database(database.index), keyspace.records.key(record, new Bytes()), NO_EXPIRY);
          to.discard();
        });
      }
      await nextTurn(world.timers);
    }
  } finally {
    file.close();
  }
  return { ...total, compressedBytes: total.plainBytes - (await sample.savingOf(eligibleBytes)) };
}

/**
 * Reads the first keys of a SCAN in each database. Returns null if the server shows none.
 * @param server `bytes` is the size of its data, or NaN; `share` is its part of the sample, if it is one of several masters
 */
export async function estimateServer(
  world: World,
  send: Send,
  server: { keys: ReadonlyMap<number, number>; bytes: number; share: number },
): Promise<CompressionEstimate | null> {
  const sample = new Sample(world);
  const keys = sum([...server.keys.values()]);
  const tellsSizes = !((await send([['MEMORY', 'USAGE', '']]))[0] instanceof Error);
  const eligibleBytes = new Map<number, number>();
  let sampledKeys = 0;
  let otherBytes = 0;
  let unexplainedBytes = server.bytes;
  for (const [database, count] of server.keys) {
    const share = (server.share * count) / keys;
    const seen = { keys: 0, ownBytes: 0, theirBytes: 0, otherBytes: 0 };
    await send([['SELECT', database]]);
    let cursor = '0';
    do {
      const [page] = await send([['SCAN', cursor, 'COUNT', PAGE_KEYS]]);
      if (!Array.isArray(page) || !Array.isArray(page[1])) return null;
      cursor = String(page[0]);
      for (const { bytes, name, value } of await readKeys(
        send,
        page[1].filter((key) => Buffer.isBuffer(key)),
        tellsSizes,
      )) {
        const ownBytes = value === null ? 0 : sample.add(database, name, value);
        seen.keys++;
        seen.ownBytes += ownBytes;
        seen.theirBytes += Math.max(bytes, ownBytes);
        if (value === null) seen.otherBytes += bytes;
      }
    } while (cursor !== '0' && seen.keys < SAMPLE_KEYS * share && seen.ownBytes < SAMPLE_BYTES * share);
    const scale = seen.keys && count / seen.keys;
    sampledKeys += seen.keys;
    eligibleBytes.set(database, scale * seen.ownBytes);
    otherBytes += scale * seen.otherBytes;
    unexplainedBytes -= scale * seen.theirBytes;
  }
  if (!(tellsSizes && sampledKeys >= keys)) otherBytes = Math.max(0, otherBytes + (unexplainedBytes || 0));
  const plainBytes = sum([...eligibleBytes.values()]) + otherBytes;
  const compressedBytes = plainBytes - (await sample.savingOf(eligibleBytes));
  return sampledKeys === 0 && keys > 0 ? null : { keys, sampledKeys, plainBytes, compressedBytes };
}

/** `value` is null if it cannot be compressed, and `bytes` is 0 if the server does not tell. No long value is read. */
async function readKeys(send: Send, names: readonly Buffer[], tellsSizes: boolean) {
  const types = (await send(names.map((name) => ['TYPE', name]))).map(String);
  const sizes = tellsSizes ? (await send(names.map((name) => ['MEMORY', 'USAGE', name]))).map(Number) : [];
  const values = await send(
    names.map((name, i) => {
      if (types[i] === 'string') return ['GETRANGE', name, 0, COMPRESSED_BYTES_MAX];
      return types[i] === 'hash' && sizes[i] <= COMPRESSED_BYTES_MAX ? ['HGETALL', name] : ['EXISTS', name];
    }),
  );
  return names.map((name, i) => {
    const value = values[i];
    const isString = Buffer.isBuffer(value) && value.length <= COMPRESSED_BYTES_MAX;
    const isHash = Array.isArray(value) && value.length > 0 && value.every((each) => Buffer.isBuffer(each));
    return { name, bytes: sizes[i] || 0, value: isString || isHash ? (value as Buffer | Buffer[]) : null };
  });
}
