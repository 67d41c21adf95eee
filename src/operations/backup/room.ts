/**
 * Whether a restore fits, together with the keys that stay. It is found before anything changes, because a store would stop halfway
 * and refuse all writes, and a cache would evict.
 *
 * Each key counts for the group that will get it, so a whole database or a large value is not averaged away. The target says with
 * MEMORY USAGE what the key of the same name takes now, and that is given back. Both sides use the same estimate, so its errors cancel
 * if a backup returns over its own keys. The highest fill on the way counts, because some keys may grow before others shrink.
 */
import { Bytes, CacheError, dataBytesIn, MIB, nextTurn } from '../../base';
import { estimateFile } from '../../nodes/mirror';
import { bytesText } from '../../parts/documents';
import { infoField, savedBytesMaxIn } from '../../parts/metrics';
import type { ClusterView } from '../../slots';
import { COMPRESSED_FIELD, forEachKey, memoryUsage, RdbLoader } from '../../storage';
import { StandardKeyspace } from '../../values';
import { poll } from '../context';
import { DATABASES_MAX, type RdbFile } from './load-rdb';
import { completeInfo, type RestoreContext } from './restore';
import { Sender } from './sender';

/** The estimate was between 1 % too low and 3 % too high (measured). So what a restore adds must fit with this factor. */
const GROWTH_FACTOR = 1.02;
/** Only an empty cache gets the benefit of the doubt, because it must take the backup of an equal one that was full. */
export const FULL_CACHE_FACTOR = 1.04;
/** What the queue and the ghosts of S3-FIFO take for a key (measured). */
const S3FIFO_KEY_BYTES = 4;
/** A remedy leaves this much room for the errors of the estimate. */
const REMEDY_FACTOR = 1.15;
const PIECE_BYTES = MIB;
const MEASURED_ELEMENTS = 256;

export interface Shortage {
  /** Says which master lacks room, and how much. */
  readonly text: string;
  /** A `maxmemory` that would do. */
  readonly needed: string;
  /** Whether the backup would fit without the keys that stay, and whether it would with `value-compression`. */
  readonly fitsAlone: boolean;
  readonly fitsCompressed: boolean;
  readonly evicts: boolean;
}

interface Master {
  readonly id: string;
  readonly group: number;
  readonly limitBytes: number;
  readonly usedBytes: number;
  readonly canCompress: boolean;
  /** What compression may save on the keys that arrive. */
  savableBytes: number;
  /** The memory that a plain byte of its present values takes. */
  readonly density: number;
  /** What the keys that were counted so far take: as this master stores them, and if it compressed them. */
  addedBytes: number;
  compressedBytes: number;
  /** What the present keys of the same names take. */
  freedBytes: number;
  peakBytes: number;
}

/** Counts what a restore would add to each master. */
export class Room {
  private constructor(
    private readonly view: ClusterView | null,
    private readonly masters: readonly Master[],
    private readonly policy: string,
    /** Whether keys are there, and are not deleted first. */
    readonly keepsKeys: boolean,
  ) {}

  static async read(context: RestoreContext, flushes: boolean): Promise<Room> {
    return poll(context, async () => {
      const info = await completeInfo(context);
      const keepsKeys = !flushes && /^db\d+:keys=[1-9]/m.test(info);
      const view = (await context.control?.view()) ?? null;
      const facts = (await context.control?.read('DUALWRITE FACTS'))?.masters ?? [{ id: 'the server', info }];
      const masters = facts.map(({ id, info: own }) => {
        const group = view === null ? 0 : view.groups.find(({ master }) => master?.id === id)?.id;
        if (own === '' || group === undefined) throw new CacheError('TIMEOUT', `${id} does not answer as a master`);
        return masterOf(view === null ? id : `group ${group}`, group, own, keepsKeys);
      });
      return new Room(view, masters, infoField(info, 'maxmemory_policy') ?? 'noeviction', keepsKeys);
    });
  }

  get isLimited(): boolean {
    return this.masters.some(({ limitBytes }) => limitBytes !== Infinity);
  }

  get compresses(): boolean {
    return this.masters.some(({ savableBytes }) => savableBytes > 0);
  }

  /**
   * The sizes are plain ones.
   * @param density the memory that a plain byte takes where it is compressed
   */
  add(database: number, key: Uint8Array, bytes: number, replacedBytes = 0, density = 1): void {
    const { view } = this;
    const group = view === null ? 0 : view.ownerOf(view.slotOf(database, key, 0, key.length))?.id;
    const master = this.masters.find((each) => each.group === group);
    // The restore itself refuses a cluster whose slots have no owners.
    if (master === undefined) return;
    const policyBytes = this.policy.endsWith('s3fifo') ? S3FIFO_KEY_BYTES : 0;
    // What a replaced value has saved can be saved again.
    master.savableBytes += replacedBytes * (1 - master.density);
    const savedBytes = Math.min(master.savableBytes, bytes * (1 - density));
    master.savableBytes -= savedBytes;
    master.addedBytes += bytes - savedBytes + policyBytes;
    master.compressedBytes += bytes * density + policyBytes;
    if (replacedBytes > 0) master.freedBytes += replacedBytes * master.density + policyBytes;
    master.peakBytes = Math.max(master.peakBytes, master.usedBytes - master.freedBytes + master.addedBytes);
  }

  /** Names the fullest master that lacks room, so that the remedy is enough for all. */
  get shortage(): Shortage | null {
    const { keepsKeys, masters } = this;
    const evicts = this.policy !== 'noeviction';
    const fitsAlone = ({ limitBytes }: Master, bytes: number): boolean =>
      evicts ? bytes <= limitBytes * FULL_CACHE_FACTOR : bytes * GROWTH_FACTOR <= limitBytes;
    const fits = (master: Master, bytes: number): boolean => {
      const { limitBytes, usedBytes } = master;
      // A full cache is a little above its limit at times, and may stay as it is.
      const freeBytes = evicts ? Math.max(0, limitBytes - usedBytes) : limitBytes - usedBytes;
      return keepsKeys ? Math.floor((bytes - usedBytes) * GROWTH_FACTOR) <= freeBytes : fitsAlone(master, bytes);
    };
    const short = masters.filter((master) => !fits(master, master.peakBytes));
    if (short.length === 0) return null;
    const [{ addedBytes, id, limitBytes, peakBytes }] = short.sort((a, b) => b.peakBytes - a.peakBytes);
    const staying = peakBytes > addedBytes ? `, of which ${bytesText(peakBytes - addedBytes)} are keys that stay` : '';
    return {
      text: `the data do not fit: ${id} would hold about ${bytesText(peakBytes)}${staying}, and its limit is ${bytesText(limitBytes)}`,
      needed: `${Math.ceil((peakBytes * REMEDY_FACTOR) / MIB)}mb`,
      fitsAlone: masters.every((master) => fitsAlone(master, master.addedBytes)),
      fitsCompressed: masters.every(
        (each) => each.canCompress && fits(each, each.peakBytes - each.addedBytes + each.compressedBytes),
      ),
      evicts,
    };
  }
}

function masterOf(id: string, group: number, info: string, keepsKeys: boolean): Master {
  const bytesOf = (field: string): number => Number(infoField(info, field)) || 0;
  const isOurs = /^slotcache_/m.test(info);
  // The `maxmemory` of a Redis limits more than its data.
  const usedBytes = bytesOf(isOurs ? 'used_memory_dataset' : 'used_memory');
  const savedBytes = bytesOf('slotcache_compression_saved_bytes');
  const processBytes = bytesOf('slotcache_memory_limit');
  const fittingBytes = processBytes === 0 ? Infinity : dataBytesIn(processBytes, { 'repl-backlog-size': 0 });
  return {
    id,
    group,
    limitBytes: Math.min(bytesOf('maxmemory') || Infinity, fittingBytes),
    usedBytes: keepsKeys ? usedBytes : 0,
    canCompress: isOurs,
    savableBytes: Math.max(0, savedBytesMaxIn((name) => infoField(info, name)) - (keepsKeys ? savedBytes : 0)),
    density: usedBytes / (usedBytes + savedBytes) || 1,
    addedBytes: 0,
    compressedBytes: 0,
    freedBytes: 0,
    peakBytes: 0,
  };
}

/** Returns null if the keys of these files fit. Rejects if the target lacks one of their databases. */
export async function findShortage(
  context: RestoreContext,
  files: Iterable<RdbFile> | AsyncIterable<RdbFile>,
  flushes: boolean,
): Promise<Shortage | null> {
  const room = await Room.read(context, flushes);
  const sender = new Sender(context.world, context.connect, context.signal);
  try {
    for await (const file of files) await addFile(context, room, sender, file);
    return room.shortage;
  } finally {
    sender.close();
  }
}

async function addFile(context: RestoreContext, room: Room, sender: Sender, given: RdbFile): Promise<void> {
  const { signal, world } = context;
  const { path, skipsUnknownKeys = false } = given;
  const file = world.files.open(path);
  const keyspace = new StandardKeyspace({ databases: DATABASES_MAX, random: world.random });
  const name = new Bytes();
  let density: number | null = null;
  try {
    const loader = new RdbLoader(keyspace, file, { keepsExpired: true, skipsUnknownKeys });
    for (let isDone = false; !isDone; keyspace.flushAll()) {
      keyspace.setTime(world.clock.wallMs());
      isDone = loader.step(() => keyspace.arena.usedBytes >= PIECE_BYTES);
      density ??= await densityOf(context, room, path, loader.aux);
      for (const database of keyspace.usedDatabases()) {
        const keys: Uint8Array[] = [];
        const sizes: number[] = [];
        forEachKey(database, (record) => {
          keys.push(keyspace.records.key(record, name).copy());
          sizes.push(memoryUsage({ keyspace }, database, record, MEASURED_ELEMENTS));
        });
        const asked = room.keepsKeys && room.isLimited ? keys : [];
        const replaced = await sender.sizesOf(database.index, asked, MEASURED_ELEMENTS);
        for (const [i, key] of keys.entries()) room.add(database.index, key, sizes[i], replaced[i], density);
      }
      await nextTurn(world.timers);
      signal.throwIfAborted();
    }
  } finally {
    keyspace.flushAll();
    file.close();
  }
}

/** A file has plain values. If its node compressed them, the memory that they took there is better than an estimate. */
async function densityOf(
  { world }: RestoreContext,
  room: Room,
  path: string,
  aux: ReadonlyMap<string, string>,
): Promise<number> {
  const wasCompressed = aux.has(COMPRESSED_FIELD);
  if (!room.isLimited || !(wasCompressed || room.compresses)) return 1;
  const { compressedBytes, plainBytes } = await estimateFile(world, path);
  const formerBytes = (wasCompressed && Number(aux.get('used-mem'))) || Infinity;
  return Math.min(compressedBytes, formerBytes) / plainBytes || 1;
}
