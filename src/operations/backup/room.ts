/**
 * Whether a restore fits, together with the keys that stay. It is found before anything changes, because a store would stop halfway
 * and refuse all writes. A cache evicts for a restore as for any write, but not a large share of its keys.
 *
 * Each key counts for the group that will get it, so a whole database or a large value is not averaged away. The target says with
 * MEMORY USAGE what the key of the same name takes now, and that is given back. Both sides use the same estimate, so its errors cancel
 * if a backup returns over its own keys. The highest fill on the way counts, because some keys may grow before others shrink.
 */
import { Bytes, CacheError, dataBytesIn, MIB, sum } from '../../base';
import { estimateFile } from '../../nodes/mirror';
import { bytesText } from '../../parts/documents';
import { infoField, savedBytesMaxIn } from '../../parts/metrics';
import type { ClusterView } from '../../slots';
import { COMPRESSED_FIELD, forEachKey, memoryUsage } from '../../storage';
import { poll } from '../context';
import { piecesOf, type RdbFile } from './load-rdb';
import { PresentKeys } from './present-keys';
import { completeInfo, type RestoreContext } from './restore';
import { Sender } from './sender';

/** The estimate was between 1 % too low and 3 % too high (measured), and a full node is a little above its limit. */
export const FULL_CACHE_FACTOR = 1.04;
const EVICTED_SHARE_MAX = 1 / 4;
/** What the queue and the ghosts of S3-FIFO take for a key (measured). */
const S3FIFO_KEY_BYTES = 4;
/** A remedy leaves this much room for the errors of the estimate. */
const REMEDY_FACTOR = 1.15;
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
  /** What its policy may evict for a restore. */
  readonly evictableBytes: number;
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
  /** Whether the changes that free memory come first, so that the fill is highest at the end. */
  freesFirst = false;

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
      const policy = infoField(info, 'maxmemory_policy') ?? 'noeviction';
      const facts = (await context.control?.read('DUALWRITE FACTS'))?.masters ?? [{ id: 'the server', info }];
      const masters = facts.map(({ id, info: own }) => {
        const group = view === null ? 0 : view.groups.find(({ master }) => master?.id === id)?.id;
        if (own === '' || group === undefined) throw new CacheError('TIMEOUT', `${id} does not answer as a master`);
        return masterOf(view === null ? id : `group ${group}`, group, own, keepsKeys, evictableShareOf(policy, info));
      });
      return new Room(view, masters, policy, keepsKeys);
    });
  }

  get isLimited(): boolean {
    return this.masters.some(({ limitBytes }) => limitBytes !== Infinity);
  }

  /** By how much a restore that fits may exceed the limits. */
  get overdraftBytes(): number {
    const limited = this.masters.filter(({ limitBytes }) => limitBytes !== Infinity);
    return this.shortage === null ? (FULL_CACHE_FACTOR - 1) * sum(limited, ({ limitBytes }) => limitBytes) : 0;
  }

  /** Whether it fits into a cache that is in use. That evicts for any write, also for those of its clients. */
  get expectsEvictions(): boolean {
    return this.keepsKeys && this.masters.every((master) => fits(master, master.peakBytes));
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
    // A proxy reports the plain size of a value, and a single server the compressed one.
    const plainBytes = view === null ? replacedBytes / master.density : replacedBytes;
    // What a replaced value has saved can be saved again.
    master.savableBytes += plainBytes * (1 - master.density);
    const savedBytes = Math.min(master.savableBytes, bytes * (1 - density));
    master.savableBytes -= savedBytes;
    master.addedBytes += bytes && bytes - savedBytes + policyBytes;
    master.compressedBytes += bytes && bytes * density + policyBytes;
    if (replacedBytes > 0) master.freedBytes += plainBytes * master.density + policyBytes;
    const filledBytes = master.usedBytes - master.freedBytes + master.addedBytes;
    master.peakBytes = this.freesFirst ? filledBytes : Math.max(master.peakBytes, filledBytes);
  }

  /** Names the fullest master that lacks room, so that the remedy is enough for all. */
  get shortage(): Shortage | null {
    const { masters } = this;
    const evicts = this.policy !== 'noeviction';
    const short = masters.filter((master) => !fits(master, master.peakBytes));
    if (short.length === 0) return null;
    const [{ addedBytes, id, limitBytes, peakBytes }] = short.sort((a, b) => b.peakBytes - a.peakBytes);
    const staying = peakBytes > addedBytes ? `, of which ${bytesText(peakBytes - addedBytes)} are keys that stay` : '';
    return {
      text: `the data do not fit: ${id} would hold about ${bytesText(peakBytes)}${staying}, and its limit is ${bytesText(limitBytes)}`,
      needed: `${Math.ceil((peakBytes * REMEDY_FACTOR) / MIB)}mb`,
      fitsAlone: masters.every((master) => master.addedBytes <= master.limitBytes * FULL_CACHE_FACTOR),
      fitsCompressed: masters.every(
        (each) => each.canCompress && fits(each, each.peakBytes - each.addedBytes + each.compressedBytes),
      ),
      evicts,
    };
  }
}

function fits({ addedBytes, evictableBytes, limitBytes, usedBytes }: Master, bytes: number): boolean {
  // A node that is above its limit may stay as it is.
  const bytesMax = Math.max(usedBytes, limitBytes * FULL_CACHE_FACTOR);
  return bytes <= bytesMax || (addedBytes <= limitBytes && bytes - evictableBytes <= Math.max(usedBytes, limitBytes));
}

/** Keys with an expiry are taken to have the usual size, but a few large ones may fill a cache. So any of them count for half. */
function evictableShareOf(policy: string, info: string): number {
  if (!policy.startsWith('volatile')) return policy === 'noeviction' ? 0 : EVICTED_SHARE_MAX;
  const rows = [...info.matchAll(/^db\d+:keys=(\d+),expires=(\d+)/gm)];
  const share = sum(rows, (row) => Number(row[2])) / sum(rows, (row) => Number(row[1]));
  return share > 0 ? Math.min(EVICTED_SHARE_MAX, Math.max(share, EVICTED_SHARE_MAX / 2)) : 0;
}

function masterOf(id: string, group: number, info: string, keepsKeys: boolean, evictableShare: number): Master {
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
    evictableBytes: keepsKeys
      ? Math.max(
          evictableShare * usedBytes,
          Math.min(EVICTED_SHARE_MAX * usedBytes, bytesOf('slotcache_willing_bytes')),
        )
      : 0,
    canCompress: isOurs,
    savableBytes: Math.max(0, savedBytesMaxIn((name) => infoField(info, name)) - (keepsKeys ? savedBytes : 0)),
    density: usedBytes / (usedBytes + savedBytes) || 1,
    addedBytes: 0,
    compressedBytes: 0,
    freedBytes: 0,
    peakBytes: 0,
  };
}

/** Counts the keys of these files. Rejects if the target lacks one of their databases. */
export async function roomFor(
  context: RestoreContext,
  files: Iterable<RdbFile> | AsyncIterable<RdbFile>,
  flushes: boolean,
): Promise<Room> {
  const room = await Room.read(context, flushes);
  const sender = new Sender(context.world, context.connect, context.signal);
  try {
    for await (const file of files) await addFile(context, room, new PresentKeys(sender), file);
    return room;
  } finally {
    sender.close();
  }
}

async function addFile(context: RestoreContext, room: Room, present: PresentKeys, file: RdbFile): Promise<void> {
  const name = new Bytes();
  let density: number | null = null;
  const { sha256: _checkedLater, ...unchecked } = file;
  for await (const { keyspace, loader } of piecesOf(context.world, unchecked, context.signal)) {
    density ??= await densityOf(context, room, () => file.path, loader.aux);
    for (const database of keyspace.usedDatabases()) {
      const keys: Uint8Array[] = [];
      const sizes: number[] = [];
      forEachKey(database, (record) => {
        keys.push(keyspace.records.key(record, name).copy());
        sizes.push(memoryUsage({ keyspace }, database, record, MEASURED_ELEMENTS));
      });
      const replaced = await present.sizesOf(database.index, room.keepsKeys && room.isLimited ? keys : []);
      for (const [i, key] of keys.entries()) room.add(database.index, key, sizes[i], replaced[i], density);
    }
  }
}

/** A file has plain values. If its node compressed them, the memory that they took there is better than an estimate. */
export async function densityOf(
  { world }: RestoreContext,
  room: Room,
  pathOf: () => string,
  aux: ReadonlyMap<string, string> = new Map(),
): Promise<number> {
  const wasCompressed = aux.has(COMPRESSED_FIELD);
  if (!room.isLimited || !(wasCompressed || room.compresses)) return 1;
  const { compressedBytes, plainBytes } = await estimateFile(world, pathOf());
  const formerBytes = (wasCompressed && Number(aux.get('used-mem'))) || Infinity;
  return Math.min(compressedBytes, formerBytes) / plainBytes || 1;
}
