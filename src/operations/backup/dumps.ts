/**
 * Dumps: backups as one archive each, and the scheduled ones in their destination (shelves.ts).
 *
 * No name is written twice, and a name without its dump is an attempt that has not ended. A cluster deletes only its own dumps,
 * as retention.ts says, and only after it has read a newer one back. So a new, empty cluster with the flags of a lost one
 * cannot harm the backups that it is about to restore.
 */
import { groupBy, type Pieces } from '../../base';
import { bytesText } from '../../parts/documents';
import type { ClusterView } from '../../slots';
import type { OperationContext } from '../context';
import { Problem } from '../problem';
import { pack, unpack } from './archive';
import type { Snapshot } from './back-up';
import type { Destination } from './destinations/destination';
import { layoutOf, STANDALONE_LAYOUT } from './layout';
import {
  beforeDrops,
  contentText,
  DELETED_AT_ONCE_MAX,
  expiredOf,
  historyOf,
  isDestinationFull,
  nextSequence,
  type Retained,
  type Retention,
} from './retention';
import { setupOf } from './setup';
import { MACHINE_SHELF, type Shelf } from './shelves';

const NUMBER_NOTE = /[./]number-(\d+)(?:-keys-(\d+))?$/;
const ACCEPTED_NOTE = 'drop-accepted';

export interface StoredDump extends Retained {
  readonly name: string;
  /** The start of the cluster's id. */
  readonly cluster: string;
  readonly paths: readonly string[];
}

/** Begins a dump. `keys` is called after its last piece. */
export type OpenDump = () => Promise<{ readonly pieces: Pieces; readonly keys?: (() => number) | undefined }>;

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

/** Returns the dump before the last sharp drop in a history, with a sentence about it; or null. */
export function lastDropOf(history: readonly StoredDump[]): { before: StoredDump; text: string } | null {
  const before = beforeDrops(history).at(0);
  if (before === undefined) return null;
  const text = `The newest backup has ${contentText(history[0])}, but ${before.name} has ${contentText(before)}, and is kept.`;
  return { before, text };
}

export class Dumps {
  constructor(
    readonly destination: Destination,
    private readonly context: Pick<OperationContext, 'report' | 'signal' | 'world'>,
    private readonly shelf: Shelf = MACHINE_SHELF,
  ) {}

  /** The complete dumps of one cluster or of all, with the latest date first. */
  async list(cluster?: string): Promise<StoredDump[]> {
    return (await this.attempts(cluster)).filter((dump) => this.isComplete(dump));
  }

  /** Those of one cluster that count, newest first. */
  async history(cluster: string): Promise<StoredDump[]> {
    return historyOf(await this.list(cluster), this.context.world.clock.wallMs());
  }

  /** @param wanted a name, or `latest` @throws Problem refused (rejects) */
  async find(wanted: string, ownCluster = ''): Promise<{ name: string; warnings: string[]; doubt?: string }> {
    const all = await this.list();
    const { name: place } = this.destination;
    if (all.length === 0) throw new Problem('refused', `${place} has no backup`);
    if (all.some(({ name }) => name === wanted)) return { name: wanted, warnings: [] };
    const clusters = [...groupBy(all, ({ cluster }) => cluster).values()];
    const histories = clusters.map((dumps) => historyOf(dumps, this.context.world.clock.wallMs()));
    const [history] = histories;
    if (wanted === 'latest' && clusters.length === 1 && history.length > 0) {
      const skipped =
        history.length < all.length ? `${all[0].name} is skipped, because its date is in the future.` : null;
      const drop = lastDropOf(history);
      const warnings = [skipped, drop?.text].flatMap((each) => each ?? []);
      return { name: history[0].name, warnings, ...(drop && { doubt: 'is much smaller than an earlier one' }) };
    }
    const doubt = clusters.length > 1 ? 'has backups of several clusters' : 'has only backups from the future';
    const names = clusters
      .map((dumps, i) => histories[i].at(0) ?? dumps[0])
      .map(({ cluster, name }) => `\n  ${name}${ownCluster.startsWith(cluster) ? ' (this cluster)' : ''}`)
      .join('');
    const cause = wanted === 'latest' ? doubt : 'has no such backup';
    throw new Problem('refused', `${place} ${cause}. Name one; the latest of each cluster is:${names}`);
  }

  read(name: string): AsyncIterable<Uint8Array> {
    return this.reported(this.destination.read(this.shelf.pathOf(name), this.context.signal));
  }

  /** Rejects unless this machine can write and delete there. */
  async probe(machine: string): Promise<void> {
    const path = `${this.shelf.folder}/probe-${machine}`;
    await this.destination.write(path, [Buffer.from(machine)], this.context.signal);
    await this.destination.remove(path, this.context.signal);
  }

  /** Stores a dump, checks it, and then deletes a few that have expired. Returns the history, which begins with it. */
  async add(cluster: string, machine: string, open: OpenDump, retention: Retention): Promise<StoredDump[]> {
    const nowMs = this.context.world.clock.wallMs();
    const name = this.shelf.nameOf(nowMs, cluster, machine);
    const attempts = await this.attempts(cluster);
    if (attempts.some((dump) => dump.name === name)) throw new Problem('conflict', `${name} exists already`);
    // What a crash has left behind could keep the next dump from fitting.
    for (const dump of attempts) if (!this.isComplete(dump)) await this.remove(dump);
    let history = historyOf(
      attempts.filter((dump) => this.isComplete(dump)),
      nowMs,
    );
    let deletionsLeft = DELETED_AT_ONCE_MAX;
    for (;;) {
      try {
        await this.write(name, nextSequence(attempts), open);
        break;
      } catch (error) {
        const oldest = expiredOf(history, retention, nowMs, true).at(0);
        if (!isDestinationFull(error) || oldest === undefined || deletionsLeft === 0) throw error;
        await this.verify(history[0].name);
        await this.remove(oldest);
        history = history.filter((dump) => dump !== oldest);
        deletionsLeft--;
      }
    }
    history = await this.history(cluster);
    const expired = expiredOf(history, retention, nowMs)
      .filter((dump) => dump.name !== name)
      .slice(0, deletionsLeft);
    for (const dump of expired) await this.remove(dump);
    return history.filter((dump) => !expired.includes(dump));
  }

  /** Stores a dump beside those of the schedule, which may be writing one too. So it deletes nothing. Returns its name. */
  async addExtra(cluster: string, machine: string, open: OpenDump): Promise<string> {
    const name = this.shelf.nameOf(this.context.world.clock.wallMs(), cluster, machine);
    const attempts = await this.attempts(cluster);
    if (attempts.some((dump) => dump.name === name)) throw new Problem('conflict', `${name} exists already`);
    await this.write(name, nextSequence(attempts), open);
    return name;
  }

  /** Lets the dumps before sharp drops expire like any others. Returns their names. */
  async acceptDrops(cluster: string): Promise<string[]> {
    const names = beforeDrops(await this.history(cluster)).map(({ name }) => name);
    for (const name of names) await this.note(name, ACCEPTED_NOTE);
    return names;
  }

  async remove({ name, paths }: Pick<StoredDump, 'name' | 'paths'>): Promise<void> {
    for (const path of this.shelf.remainsOf(name, paths)) await this.destination.remove(path, this.context.signal);
  }

  private async write(name: string, sequence: number, open: OpenDump): Promise<void> {
    const path = this.shelf.pathOf(name);
    const { keys, pieces } = await open();
    try {
      await this.destination.write(path, this.reported(pieces), this.context.signal);
      await this.verify(name);
      await this.note(name, `number-${sequence}${keys === undefined ? '' : `-keys-${keys()}`}`);
    } catch (error) {
      await this.remove({ name, paths: [path] }).catch(() => undefined);
      throw error;
    }
  }

  private async verify(name: string): Promise<void> {
    for await (const file of unpack(this.read(name))) for await (const _ of file);
  }

  private async note(name: string, note: string): Promise<void> {
    await this.destination.write(this.shelf.pathOf(name, note), [], this.context.signal);
  }

  private async attempts(cluster?: string): Promise<StoredDump[]> {
    const { destination, shelf } = this;
    const isWanted = (entry: string): boolean => {
      const dump = shelf.dumpOf(entry);
      return dump !== null && cluster?.startsWith(dump.cluster) !== false;
    };
    const files = await destination.listFiles(shelf.folder, isWanted, this.context.signal);
    const dumps = Array.from(
      groupBy(files, ({ entry }) => shelf.dumpOf(entry)!.name),
      ([name, own]) => {
        const paths = own.map(({ path }) => path);
        const [, sequence, keys] = paths.map((path) => NUMBER_NOTE.exec(path)).find(Boolean) ?? [];
        return {
          ...shelf.dumpOf(own[0].entry)!,
          paths,
          bytes: own.find(({ path }) => path === shelf.pathOf(name))?.bytes ?? 0,
          ...(sequence && { sequence: Number(sequence) }),
          ...(keys && { keys: Number(keys) }),
          isDropAccepted: paths.includes(shelf.pathOf(name, ACCEPTED_NOTE)),
        };
      },
    );
    return dumps.sort((a, b) => (a.name < b.name ? 1 : -1));
  }

  private isComplete({ name, paths }: StoredDump): boolean {
    return paths.includes(this.shelf.pathOf(name));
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
