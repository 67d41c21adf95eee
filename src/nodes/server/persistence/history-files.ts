/**
 * HistoryFiles: keeps the append-only files that rewrites have replaced, so that a restore can go back to any second.
 *
 * A base with its increments is a *set*. Those of the past are in the folder `slotcache-history`:
 *
 *   <second>.<name of the file>           the files of the set that was replaced in that second
 *   <second>.dropped.<stream>.<offset>    a failover has dropped what this node had of that stream beyond that offset
 *
 * The base of a set is moved first and deleted first. So after a crash, a set with a base is whole or lacks only its end.
 *
 * The history is a convenience, while other files may be the only copy of their data. So it is the first to go when the
 * disk is short: before data that were set aside, before the warning `disk-low`, and before a write would be refused.
 */
import { CacheError, DISK_SHARE_MAX, periodMs, SECOND_MS, sum } from '../../../base';
import { firstSecondOf, HISTORY_FOLDER, type HistoryListing, type HistorySet } from '../../../storage';
import type { DataNode } from '../data-node';
import { reserveOf } from './disk-space';
import { failureOf, fileNameOf, namesIn, pathIn } from './paths';

const REVIEW_EVERY_MS = 1000;
const BASE = /\.\d+\.base\.(rdb|aof)$/;
const INCREMENT = /\.(\d+)\.incr\.aof$/;
const DROPPED = /^(\d+)\.dropped\.([0-9a-f]{40})\.(\d+)$/;
/** The id of the set that the manifest names. */
const LIVE = 0;

export class HistoryFiles {
  /** The earliest second that can be restored; 0 if there is none. */
  since = 0;
  /** Whether the history begins with the first files of this node. */
  isWhole = false;
  /** The sets of the past, the oldest first; null if the folder must be read again. */
  private sets: HistorySet[] | null = null;
  private readonly known = new Map<number, HistorySet>();
  private reviewAtMs = 0;

  constructor(private readonly node: DataNode) {}

  get isKept(): boolean {
    return this.keepMs > 0 && this.node.persistence.appendOnly.state === 'on';
  }

  private get folder(): string {
    return pathIn(this.node.settings.values['dir'], HISTORY_FOLDER);
  }

  private get keepMs(): number {
    return periodMs(this.node.settings.values['history-keep']) ?? 0;
  }

  private get nowSecond(): number {
    return Math.floor(this.node.clock.wallMs() / SECOND_MS);
  }

  /** Returns the text with which the new paths of these replaced files begin; null if they are not kept. */
  prefixFor(paths: readonly string[]): string | null {
    const { files } = this.node.world;
    const [base, ...increments] = paths;
    const isOneSet = BASE.test(base) && increments.every((path) => INCREMENT.test(path));
    if (!isOneSet || this.keepMs === 0 || files.isInMemory(this.node.settings.values['dir'])) return null;
    const newest = this.readSets().at(-1);
    if (files.size(base) === null) {
      // A crash has interrupted the move.
      return newest?.files[0].name === fileNameOf(base) ? pathIn(this.folder, `${newest.id}.`) : null;
    }
    if (firstSecondOf(files, increments) === null) return null;
    files.makeDirectory(this.folder);
    return pathIn(this.folder, `${Math.max(this.nowSecond, (newest?.id ?? 0) + 1)}.`);
  }

  /** Must be called when sets were added or have begun, and when a setting has changed. */
  changed(): void {
    this.sets = null;
    this.reviewAtMs = 0;
  }

  /** Records that the group does not have these streams beyond an offset. It must be called before a full sync. */
  noteDropped(streams: readonly string[], offset: number): void {
    const { files, log } = this.node.world;
    if (this.keepMs === 0 || !this.node.settings.values['appendonly']) return;
    const failure = failureOf(() => {
      files.makeDirectory(this.folder);
      for (const stream of streams)
        files.create(pathIn(this.folder, `${this.nowSecond}.dropped.${stream}.${offset}`)).close();
      for (const path of [this.folder, this.node.settings.values['dir']]) files.syncDirectory(path);
    });
    if (failure === null) return;
    log('warning', `The history is deleted, because its dropped writes cannot be marked: ${failure}`);
    this.giveWay();
  }

  /** @throws CacheError FILE_FAILED */
  list(): HistoryListing {
    const isKept = this.keepMs > 0;
    return {
      nowMs: this.node.clock.wallMs(),
      sets: isKept ? [...this.readSets(), ...this.liveSet()] : [],
      dropped: namesIn(this.node.world.files, this.folder).flatMap((name) => {
        const [, , stream, offset] = DROPPED.exec(name) ?? [];
        return stream === undefined ? [] : { stream, offset: Number(offset) };
      }),
    };
  }

  /** Returns the path of a file of a listing, also if its set was replaced since; null if it is gone. */
  pathOf(id: number, name: string): string | null {
    const { appendOnly } = this.node.persistence;
    const parts = id === LIVE && appendOnly.state !== 'off' ? appendOnly.directory.parts : [];
    const live = parts.find(({ path }) => fileNameOf(path) === name);
    if (live !== undefined) return live.path;
    const sets = this.readSets().filter((set) => id === LIVE || set.id === id);
    const set = sets.findLast(({ files }) => files.some((file) => file.name === name));
    return set === undefined ? null : pathIn(this.folder, `${set.id}.${name}`);
  }

  /** Deletes all sets of the past at once, because the disk is full. Returns whether there were any. */
  giveWay(): boolean {
    let paths: string[] = [];
    failureOf(() => {
      paths = this.readSets().flatMap((set) => this.pathsOf(set));
      for (const path of paths) this.node.world.files.remove(path);
    });
    if (paths.length > 0) this.node.world.log('warning', 'The history is deleted, because the disk is full');
    this.changed();
    return paths.length > 0;
  }

  /** Must be called regularly. */
  tick(): void {
    const { persistence, world } = this.node;
    if (world.clock.monotonicMs() < this.reviewAtMs || !persistence.directoryLock.isHeld) return;
    this.reviewAtMs = world.clock.monotonicMs() + REVIEW_EVERY_MS;
    try {
      const isChanged = this.sets === null;
      const sets = (this.sets ??= this.readSets());
      const surplus = sets.splice(0, this.countSurplus(sets));
      if (!isChanged && surplus.length === 0) return;
      for (const set of surplus) world.files.rename(this.pathsOf(set)[0], pathIn(this.folder, `${set.id}.deleted`));
      const oldest = this.keepMs === 0 ? undefined : (sets.at(0) ?? this.liveSet().at(0));
      this.since = oldest?.from ?? 0;
      this.isWhole = oldest?.files[0].name.includes('.1.base.') === true;
      this.removeUnused(sets);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      world.log('verbose', `The history cannot be reviewed: ${error.message}`);
      this.sets = null;
    }
  }

  /** How many of the oldest sets must go. */
  private countSurplus(sets: readonly HistorySet[]): number {
    if (sets.length === 0) return 0;
    const { memory, settings, world } = this.node;
    const { dir } = settings.values;
    const totalBytes = world.files.totalBytes(dir);
    // Other nodes on the same disk may write a snapshot at the same time.
    const neededBytes = 1.5 * reserveOf(totalBytes) + 2 * memory.plainBytes;
    const bytesOf = ({ files }: HistorySet): number => sum(files, ({ size }) => size);
    let keptBytes = sum(sets, bytesOf);
    const bytesMax = Math.min(
      DISK_SHARE_MAX * (totalBytes || Infinity),
      keptBytes + world.files.freeBytes(dir) - neededBytes,
    );
    const oldestSecond = this.keepMs === 0 ? Infinity : this.nowSecond - this.keepMs / SECOND_MS;
    let count = 0;
    while (count < sets.length && (keptBytes > bytesMax || sets[count].to < oldestSecond))
      keptBytes -= bytesOf(sets[count++]);
    return count;
  }

  /** Another thread removes the files that belong to no set, because that can take seconds. */
  private removeUnused(sets: readonly HistorySet[]): void {
    const { files } = this.node.world;
    const ids = new Set(sets.map(({ id }) => id));
    // While a full sync runs, the set with the dropped writes is neither live nor here.
    const marksUntil = this.keepMs === 0 ? Infinity : this.node.persistence.appendOnly.state === 'on' ? this.since : 0;
    for (const name of namesIn(files, this.folder)) {
      const second = parseInt(name, 10);
      const isUnused = DROPPED.test(name)
        ? second + 1 < marksUntil && !this.isReplacing
        : second > 0 && !ids.has(second);
      if (isUnused) files.removeLater(pathIn(this.folder, name), () => undefined);
    }
  }

  private get isReplacing(): boolean {
    const { appendOnly } = this.node.persistence;
    return appendOnly.state !== 'off' && appendOnly.directory.hasReplacedFiles;
  }

  private readSets(): HistorySet[] {
    const { known, node } = this;
    const groups = new Map<number, string[]>();
    for (const name of namesIn(node.world.files, this.folder)) {
      const [, id, rest] = /^(\d+)\.(.*)$/.exec(name) ?? [];
      if (id !== undefined) groups.set(Number(id), [...(groups.get(Number(id)) ?? []), rest]);
    }
    for (const id of known.keys()) if (!groups.has(id)) known.delete(id);
    return [...groups]
      .sort(([a], [b]) => a - b)
      .flatMap(([id, names]) => {
        const base = names.find((name) => BASE.test(name));
        if (base === undefined) return [];
        const sequenceOf = (name: string): number => Number(INCREMENT.exec(name)?.[1] ?? NaN);
        const increments = names.filter(sequenceOf).sort((a, b) => sequenceOf(a) - sequenceOf(b));
        const paths = [base, ...increments].map((name) => pathIn(this.folder, `${id}.${name}`));
        const set = known.get(id)?.files.length === paths.length ? known.get(id)! : this.setOf(id, paths);
        known.set(id, set);
        return set;
      });
  }

  private liveSet(): HistorySet[] {
    const { appendOnly } = this.node.persistence;
    const parts = appendOnly.state === 'on' ? appendOnly.directory.parts : [];
    return parts.length === 0
      ? []
      : [
          this.setOf(
            LIVE,
            parts.map(({ path }) => path),
          ),
        ];
  }

  private setOf(id: number, paths: readonly string[]): HistorySet {
    const { files } = this.node.world;
    const to = id === LIVE ? this.nowSecond : id;
    const nameOf = (path: string): string => fileNameOf(path).slice(id === LIVE ? 0 : `${id}.`.length);
    return {
      id,
      from: firstSecondOf(files, paths) ?? to + 1,
      to,
      files: paths.map((path) => ({ name: nameOf(path), size: files.size(path) ?? 0 })),
    };
  }

  private pathsOf({ files, id }: HistorySet): string[] {
    return files.map(({ name }) => pathIn(this.folder, `${id}.${name}`));
  }
}
