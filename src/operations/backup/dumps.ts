/**
 * Dumps: backups as one archive each, and the scheduled ones of `slotcache node` in their destination.
 *
 * Those are the files `dumps/<time>_<cluster>_<machine>/cache.dump`. No name is written twice, and a folder without that
 * file is an attempt that has not ended. A cluster deletes only its own dumps, and only after it has read a newer one back.
 * So a new, empty cluster with the flags of a lost one cannot harm the backups that it is about to restore.
 */
import type { Pieces } from '../../base';
import { bytesText, parseTime, timeText } from '../../parts/documents';
import type { ClusterView } from '../../slots';
import type { OperationContext } from '../context';
import { Problem } from '../problem';
import { pack, unpack } from './archive';
import type { Snapshot } from './back-up';
import type { Destination } from './destinations/destination';
import { layoutOf, STANDALONE_LAYOUT } from './layout';
import { setupOf } from './setup';

const FOLDER = 'dumps';
const FILE = 'cache.dump';
const NAME = /^(\d{4})-(\d\d)-(\d\d)T(\d\d)(\d\d)(\d\d)Z_([\w-]{8})_[\w.-]+$/;
const CLUSTER_CHARS = 8;

export interface StoredDump {
  readonly name: string;
  readonly atMs: number;
  /** The start of the cluster's id. */
  readonly cluster: string;
}

type Source = Pick<Snapshot, 'member' | 'pieces'>;

/** @param view null for a single server */
export function dumpOf(
  { snapshots, view }: { snapshots: AsyncIterable<Source> | Source[]; view: ClusterView | null },
  say: (line: string) => void,
): AsyncIterable<Uint8Array> {
  async function* files(): AsyncIterable<Pieces> {
    const manifest = view === null ? STANDALONE_LAYOUT : { ...layoutOf(view), setup: setupOf(view) };
    yield [Buffer.from(JSON.stringify(manifest))];
    for await (const { member, pieces } of snapshots) {
      say(`reading ${member}`);
      yield pieces;
    }
  }
  return pack(files());
}

export class Dumps {
  constructor(
    readonly destination: Destination,
    private readonly context: Pick<OperationContext, 'report' | 'signal' | 'world'>,
  ) {}

  /** The complete dumps of one cluster or of all, newest first. */
  async *list(cluster?: string): AsyncIterable<StoredDump> {
    for (const dump of await this.folders(cluster)) if (await this.isComplete(dump)) yield dump;
  }

  /** @param wanted a name, or `latest` @throws Problem refused (rejects) */
  async find(wanted: string, ownCluster = ''): Promise<StoredDump> {
    const newest = new Map<string, StoredDump>();
    for await (const dump of this.list()) {
      if (dump.name === wanted) return dump;
      if (!newest.has(dump.cluster)) newest.set(dump.cluster, dump);
    }
    const choices = [...newest.values()];
    const { name: place } = this.destination;
    if (choices.length === 0) throw new Problem('refused', `${place} has no backup`);
    if (wanted === 'latest' && choices.length === 1) return choices[0];
    const cause = wanted === 'latest' ? 'has backups of several clusters' : 'has no such backup';
    const names = choices
      .map(({ cluster, name }) => `\n  ${name}${ownCluster.startsWith(cluster) ? ' (this cluster)' : ''}`)
      .join('');
    throw new Problem('refused', `${place} ${cause}. Name one; the latest of each cluster is:${names}`);
  }

  read(name: string): AsyncIterable<Uint8Array> {
    return this.reported(this.destination.read(`${FOLDER}/${name}/${FILE}`, this.context.signal));
  }

  /** Rejects unless this machine can write and delete there. */
  async probe(machine: string): Promise<void> {
    const path = `${FOLDER}/probe-${machine}`;
    await this.destination.write(path, [Buffer.from(machine)], this.context.signal);
    await this.destination.remove(path, this.context.signal);
  }

  /** Stores a dump, checks it, and then deletes those that are older than `keepMs`. Returns its name. */
  async add(cluster: string, machine: string, pieces: Pieces, keepMs: number): Promise<string> {
    const { signal, world } = this.context;
    const nowMs = world.clock.wallMs();
    const name = [timeText(nowMs).replace(/:|\.\d+/g, ''), cluster.slice(0, CLUSTER_CHARS), machine].join('_');
    const older = await this.folders(cluster);
    const remove = (each: string): Promise<void> => this.destination.remove(`${FOLDER}/${each}`, signal);
    if (older.some((dump) => dump.name === name)) throw new Problem('conflict', `${name} exists already`);
    // What a crash has left behind could keep the next dump from fitting.
    for (const dump of older) if (!(await this.isComplete(dump))) await remove(dump.name);
    try {
      await this.destination.write(`${FOLDER}/${name}/${FILE}`, this.reported(pieces), signal);
      for await (const file of unpack(this.read(name))) for await (const _ of file);
    } catch (error) {
      await remove(name).catch(() => undefined);
      throw error;
    }
    for (const dump of older) if (dump.atMs + keepMs <= nowMs) await remove(dump.name);
    return name;
  }

  private async folders(cluster?: string): Promise<StoredDump[]> {
    const names = await this.destination.list(FOLDER, this.context.signal);
    return names.reverse().flatMap((name) => {
      const owner = NAME.exec(name)?.[7];
      if (owner === undefined || cluster?.startsWith(owner) === false) return [];
      return { name, cluster: owner, atMs: parseTime(name.replace(NAME, '$1-$2-$3T$4:$5:$6Z')) };
    });
  }

  private async isComplete({ name }: StoredDump): Promise<boolean> {
    return (await this.destination.list(`${FOLDER}/${name}`, this.context.signal)).includes(FILE);
  }

  private async *reported(pieces: Pieces): AsyncIterable<Uint8Array> {
    let bytes = 0;
    for await (const piece of pieces) {
      bytes += piece.length;
      this.context.report(bytesText(bytes));
      yield piece;
    }
  }
}
