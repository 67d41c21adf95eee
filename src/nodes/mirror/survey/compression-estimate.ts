/**
 * Estimates what `value-compression` would save: a sample of the keys is stored in a keyspace of its own, and really compressed.
 *
 * A long string is represented by its beginning, and a large collection by some of its elements. Keys that the sample
 * does not stand for count with their present size, because a few large ones can outweigh all the rest.
 */
import { Bytes, KIB, MIB, nextTurn, sum, type World } from '../../../base';
import type { CommandArgument, Reply } from '../../../resp';
import {
  forEachKey,
  memoryUsage,
  NO_EXPIRY,
  RdbLoader,
  Strings,
  WIDE_HASH_BYTES_MAX,
  type Address,
  type Database,
  type Keyspace,
} from '../../../storage';
import { Hash, StandardKeyspace } from '../../../values';

const SAMPLE_BYTES = 12 * MIB;
const SAMPLE_KEYS = 20_000;
const PAGE_KEYS = 200;
const LOADED_PIECE_BYTES = MIB;
const STEPS_PER_TURN = 512;
const DATABASES_MAX = 65_536;
const MEASURED_ELEMENTS = 64;
const READ_ELEMENTS_MAX = 2048;
const JSON_TYPE = 'ReJSON-RL';
/** No more is read of one string. */
const TEXT_BYTES_MAX = 32 * KIB;
/** A large collection needs more elements than a small one, because dictionaries learn from them. */
const readBytesOf = (keyBytes: number): number => Math.min(MIB, Math.max(TEXT_BYTES_MAX, keyBytes / 8));
/** Lists and streams are compressed by nodes of about this length. */
const NODE_BYTES = 6 * KIB;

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

/** Some values of the sample, their plain size, and the bytes that they stand for. */
interface Specimen {
  readonly database: Database;
  readonly names: readonly Bytes[];
  readonly bytes: number;
  weight: number;
}

class Sample {
  private readonly keyspace: StandardKeyspace;
  private readonly specimens: Specimen[] = [];
  private count = 0;

  constructor(private readonly world: World) {
    this.keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  }

  /** Adds each text as a string, or all as the fields and values of one hash. */
  add(index: number, name: Uint8Array, texts: readonly Uint8Array[], isHash = false): Specimen {
    const database = this.keyspace.database(index);
    const isWhole = isHash || texts.length === 1;
    const names = isWhole ? [new Bytes(name)] : texts.map(() => Bytes.of(`\0${this.count++}`));
    database.delete(names[0]);
    if (isHash) {
      const hash = new Hash(this.keyspace);
      hash.open(database, names[0], 0);
      for (let i = 0; i < texts.length; i += 2) hash.set(new Bytes(texts[i]), new Bytes(texts[i + 1]));
    } else {
      const strings = new Strings(this.keyspace);
      texts.forEach((text, i) =>
        strings.set(database, names[i], new Bytes(text.subarray(0, TEXT_BYTES_MAX)), NO_EXPIRY),
      );
    }
    const bytes = this.bytesOf(database, names);
    this.specimens.push({ database, names, bytes, weight: bytes });
    return this.specimens.at(-1)!;
  }

  /** Returns what would be saved of so many plain bytes of each database. The sample is empty afterwards. */
  async savingOf(plainBytes: ReadonlyMap<number, number>): Promise<number> {
    const { compression } = this.keyspace;
    compression.turn(true);
    for (let steps = 0; !compression.run(() => ++steps % STEPS_PER_TURN === 0);) await nextTurn(this.world.timers);
    compression.measure();
    const byDatabase = Map.groupBy(this.specimens, ({ database }) => database.index);
    const saved = [...byDatabase].map(([index, specimens]) => {
      const gain = sum(
        specimens,
        ({ bytes, database, names, weight }) => weight * (1 - this.bytesOf(database, names) / bytes),
      );
      return (plainBytes.get(index)! * gain) / sum(specimens, ({ weight }) => weight);
    });
    const saving = Math.max(0, sum(saved) - compression.converter.learners.memoryBytes);
    this.keyspace.flushAll();
    return Math.round(saving);
  }

  private bytesOf(database: Database, names: readonly Bytes[]): number {
    return sum(names, (name) =>
      memoryUsage({ keyspace: this.keyspace }, database, database.peek(name), MEASURED_ELEMENTS),
    );
  }
}

function asStored(type: string, elements: readonly Uint8Array[]): readonly Uint8Array[] {
  if (type !== 'list' && type !== 'stream') return elements;
  const all = Buffer.concat(elements);
  return Array.from({ length: Math.ceil(all.length / NODE_BYTES) }, (_, i) =>
    all.subarray(i * NODE_BYTES, (i + 1) * NODE_BYTES),
  );
}

/** The value of a record, or some elements of its collection. */
function textsOf(keyspace: Keyspace, database: Database, record: Address, keyBytes: number): readonly Uint8Array[] {
  const { records, types } = keyspace;
  if (!records.hasRoot(record))
    return [records.valueRange(record, 0, Math.min(records.valueLength(record), TEXT_BYTES_MAX), new Bytes()).copy()];
  const texts: Uint8Array[] = [];
  let bytes = 0;
  for (const element of types.of(record).elements(types.open(database, record), (text) => text.toLatin1())) {
    texts.push(Buffer.from(element, 'latin1'));
    bytes += element.length;
    if (bytes >= readBytesOf(keyBytes)) break;
  }
  return asStored(types.of(record).name, texts);
}

/** Reads the whole file, a piece at a time. @throws CacheError BAD_RDB, FILE_FAILED */
export async function estimateFile(world: World, path: string): Promise<CompressionEstimate> {
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  const sample = new Sample(world);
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
          const { compression, records } = keyspace;
          if (!compression.converter.isEligible(record) && !records.hasRoot(record)) return;
          // A large key is more likely to be taken, and counts for less then.
          const chance = Math.min(1, (SAMPLE_BYTES / expectedBytes) * Math.max(1, bytes / TEXT_BYTES_MAX));
          const texts = world.random.fraction() < chance ? textsOf(keyspace, database, record, bytes) : null;
          if (texts?.length === 0) return;
          eligibleBytes.set(database.index, (eligibleBytes.get(database.index) ?? 0) + bytes);
          if (texts === null) return;
          total.sampledKeys++;
          sample.add(database.index, records.key(record, new Bytes()).copy(), texts).weight = bytes / chance;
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
    const seen = { keys: 0, sampledBytes: 0, ownBytes: 0, theirBytes: 0, otherBytes: 0 };
    await send([['SELECT', database]]);
    let cursor = '0';
    do {
      const [page] = await send([['SCAN', cursor, 'COUNT', PAGE_KEYS]]);
      if (!Array.isArray(page) || !Array.isArray(page[1])) return null;
      cursor = String(page[0]);
      const names = page[1].filter((key) => Buffer.isBuffer(key));
      for (const { bytes, isHash, isWhole, name, texts } of await readKeys(send, names, tellsSizes)) {
        const specimen = texts.length === 0 ? null : sample.add(database, name, texts, isHash);
        if (specimen !== null && !isWhole) specimen.weight = bytes;
        seen.keys++;
        seen.sampledBytes += specimen?.bytes ?? 0;
        seen.ownBytes += specimen?.weight ?? 0;
        seen.theirBytes += Math.max(bytes, specimen?.weight ?? 0);
        if (specimen === null) seen.otherBytes += bytes;
      }
    } while (cursor !== '0' && seen.keys < SAMPLE_KEYS * share && seen.sampledBytes < SAMPLE_BYTES * share);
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

/** By type: the commands that count the elements of a key, and that read so many of them. */
const READERS = new Map<string, [count: string, read: (name: Buffer, count: number) => CommandArgument[]]>([
  ['hash', ['HLEN', (name, count) => ['HRANDFIELD', name, count, 'WITHVALUES']]],
  ['list', ['LLEN', (name, count) => ['LRANGE', name, 0, count - 1]]],
  ['set', ['SCARD', (name, count) => ['SRANDMEMBER', name, count]]],
  ['zset', ['ZCARD', (name, count) => ['ZRANGE', name, 0, count - 1]]],
  ['stream', ['XLEN', (name, count) => ['XRANGE', name, '-', '+', 'COUNT', count]]],
]);

const buffersIn = (reply: unknown): Buffer[] => [reply].flat(3).filter((each) => Buffer.isBuffer(each));

/** `texts` is empty if nothing was read, and `bytes` is 0 if the server does not tell. No long value is read. */
async function readKeys(send: Send, names: readonly Buffer[], tellsSizes: boolean) {
  const types = (await send(names.map((name) => ['TYPE', name]))).map(String);
  const sizes = tellsSizes ? (await send(names.map((name) => ['MEMORY', 'USAGE', name]))).map(Number) : [];
  const counts = (await send(names.map((name, i) => [READERS.get(types[i])?.[0] ?? 'EXISTS', name]))).map(Number);
  const isSmallHash = (i: number): boolean => types[i] === 'hash' && sizes[i] <= WIDE_HASH_BYTES_MAX;
  const replies = await send(
    names.map((name, i) => {
      if (types[i] === 'string') return ['GETRANGE', name, 0, TEXT_BYTES_MAX];
      if (isSmallHash(i)) return ['HGETALL', name];
      if (types[i] === JSON_TYPE && sizes[i] <= TEXT_BYTES_MAX) return ['JSON.GET', name];
      const count = Math.min(READ_ELEMENTS_MAX, Math.floor((readBytesOf(sizes[i]) * counts[i]) / sizes[i]));
      return (count > 0 ? READERS.get(types[i])?.[1](name, count) : null) ?? ['EXISTS', name];
    }),
  );
  return names.map((name, i) => {
    const reply = replies[i];
    const isWhole = isSmallHash(i) || (Buffer.isBuffer(reply) && reply.length <= TEXT_BYTES_MAX);
    const all = isWhole || sizes[i] > 0 ? buffersIn(reply) : [];
    // The names of fields stay plain.
    const texts = asStored(
      types[i],
      all.filter((_, at) => isWhole || types[i] !== 'hash' || at % 2 === 1),
    );
    return { name, bytes: sizes[i] || 0, texts, isWhole, isHash: isSmallHash(i) };
  });
}
