/**
 * HistoryFiles: keeps the append-only files that rewrites have replaced, so that a restore can go back to any second.
 *
 * A base with its increments is a *set*. Those of the past are in the folder `slotcache-history`:
 *
 *   <second>.<name of the file>           the files of the set that was replaced in that second
 *
 * The base of a set is moved first and deleted first. So after a crash, a set with a base is whole or lacks only its end.
 * The folder has some marks too (history-marks.ts). base/system/disk-rule.ts says which sets go before their time.
 */
import { CacheError, earlySetsOf, MINUTE_MS, periodMs, SECOND_MS, sum } from '../../../base';
import { timeText } from '../../../parts/documents';
import { firstSecondOf, HISTORY_FOLDER, RESTORED_FILE, type HistoryListing, type HistorySet } from '../../../storage';
import type { DataNode } from '../data-node';
import { HistoryMarks } from './history-marks';
import { NotedTimes } from './noted-times';
import { failureOf, fileNameOf, namesIn, pathIn } from './paths';
import { SparedSets } from './spared-sets';

const REVIEW_EVERY_MS = 250;
const LOG_EVERY_MS = 10 * MINUTE_MS;
const BASE = /\.\d+\.base\.(rdb|aof)$/;
const INCREMENT = /\.(\d+)\.incr\.aof$/;
/** The id of the set that the manifest names. */
const LIVE = 0;

export class HistoryFiles {
  readonly spared: SparedSets;
  readonly times = new NotedTimes((from, to) => this.dueMarks.add(`${from}.rewound.${to}`));
  /** The first second of the oldest set, and that of the live one; 0 if there is none. */
  private firstSecond = 0;
  private liveSecond = 0;
  private hasFirstFiles = false;
  /** The sets of the past, the oldest first; null if the folder must be read again. */
  private sets: HistorySet[] | null = null;
  private readonly known = new Map<number, HistorySet>();
  private reviewAtMs = 0;
  private logAtMs = 0;
  /** The marks that the next review writes. */
  private readonly dueMarks = new Set<string>();

  constructor(private readonly node: DataNode) {
    this.spared = new SparedSets(node);
  }

  get isKept(): boolean {
    return this.keepMs > 0 && this.node.persistence.appendOnly.state === 'on';
  }

  private get folder(): string {
    return pathIn(this.node.settings.values['dir'], HISTORY_FOLDER);
  }

  /** The earliest second that can be restored; 0 if there is none. */
  get since(): number {
    return this.firstSecond && Math.max(this.firstSecond, this.oldestSecond);
  }

  /** Whether the history begins with the first files of this node. */
  get isWhole(): boolean {
    return this.hasFirstFiles && this.since === this.firstSecond;
  }

  /** The size of the sets of the past. */
  get bytes(): number {
    return sum([...this.known.values()], bytesOf);
  }

  /** Deleted data leave the disk only with their set. So the live one must be replaced in time, unless it has no writes. */
  get isLiveSetOld(): boolean {
    const { keepMs, liveSecond, times } = this;
    if (!this.isKept || this.sets === null || liveSecond === 0) return false;
    return times.lastSecond >= liveSecond && (this.nowSecond - liveSecond) * SECOND_MS > keepMs / 2;
  }

  private get marks(): HistoryMarks {
    return new HistoryMarks(this.node.world.files, this.folder);
  }

  private get oldestSecond(): number {
    return this.keepMs === 0 ? Infinity : this.nowSecond - this.keepMs / SECOND_MS;
  }

  get keepMs(): number {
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
    const from = firstSecondOf(files, increments);
    if (from === null) return null;
    files.makeDirectory(this.folder);
    const id = this.spared.nextId(Math.max(this.nowSecond, from - 1, (newest?.id ?? 0) + 1));
    return pathIn(this.folder, `${id}.`);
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
      for (const stream of streams) this.marks.add(`${this.nowSecond}.dropped.${stream}.${offset}`);
      for (const path of [this.folder, this.node.settings.values['dir']]) files.syncDirectory(path);
    });
    if (failure === null) return;
    log('warning', `The history is deleted, because its dropped writes cannot be marked: ${failure}`);
    failureOf(() => this.removeNow(this.readSets()));
  }

  /** Adds to the record of what the restore of a second has changed. @throws CacheError FILE_FAILED */
  noteRestored(second: number, hashes: Uint8Array): void {
    if (this.isKept) this.marks.add(`${second}.${RESTORED_FILE}`, hashes);
  }

  /** @throws CacheError FILE_FAILED */
  list(): HistoryListing {
    const { keepMs, oldestSecond } = this;
    failureOf(() => this.writeDueMarks());
    const sets = keepMs > 0 ? [...this.readSets(), ...this.liveSet()] : [];
    return {
      nowMs: this.node.clock.wallMs(),
      sets: sets.map((set) => ({ ...set, from: Math.max(set.from, oldestSecond) })),
      ...this.marks.listing,
    };
  }

  /** Returns the path of a file of a listing, also if its set was replaced since; null if it is gone. That set is then spared. */
  pathOf(id: number, name: string): string | null {
    if (name === RESTORED_FILE) return pathIn(this.folder, `${id}.${name}`);
    const { appendOnly } = this.node.persistence;
    const parts = id === LIVE && appendOnly.state !== 'off' ? appendOnly.directory.parts : [];
    const live = parts.find(({ path }) => fileNameOf(path) === name);
    const sets = live === undefined ? this.readSets().filter((set) => id === LIVE || set.id === id) : [];
    const set = sets.findLast(({ files }) => files.some((file) => file.name === name));
    if (live === undefined && set === undefined) return null;
    this.spared.noteRead(set?.files[0].name ?? fileNameOf(parts[0].path));
    return live?.path ?? pathIn(this.folder, `${set!.id}.${name}`);
  }

  /**
   * Deletes sets at once, because the disk is full. Returns whether there were any.
   * @param isForWrite whether the writes of clients need the room. Only then a spared set goes, if no other is left.
   */
  giveWay(isForWrite: boolean): boolean {
    let early: HistorySet[] = [];
    failureOf(() => {
      const sets = this.readSets();
      this.node.diskSpace.noteFull();
      failureOf(() => this.writeDueMarks());
      early = sets.filter((set) => !this.spared.has(set, sets));
      if (early.length === 0 && isForWrite) early = sets.slice(0, 1);
      this.removeNow(early);
    });
    if (early.length > 0) this.logLoss(early, 'the disk is full');
    return early.length > 0;
  }

  private removeNow(sets: readonly HistorySet[]): void {
    this.changed();
    for (const path of sets.flatMap((set) => this.pathsOf(set))) this.node.world.files.remove(path);
  }

  /** Must be called regularly. */
  tick(): void {
    const { persistence, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    if (nowMs < this.reviewAtMs || !persistence.directoryLock.isHeld) return;
    this.reviewAtMs = nowMs + REVIEW_EVERY_MS;
    try {
      const isChanged = this.sets === null;
      this.sets ??= this.readSets();
      if (isChanged) this.spared.review(this.marks, this.sets, this.liveSet().at(0)?.from ?? 0);
      failureOf(() => this.writeDueMarks());
      const surplus = this.surplusOf(this.sets);
      if (!isChanged && surplus.length === 0) return;
      for (const set of surplus) world.files.rename(this.pathsOf(set)[0], pathIn(this.folder, `${set.id}.deleted`));
      const sets = (this.sets = this.readSets());
      const live = this.liveSet().at(0);
      const oldest = this.keepMs === 0 ? undefined : (sets.at(0) ?? live);
      this.firstSecond = oldest?.from ?? 0;
      this.liveSecond = live?.from ?? 0;
      // The files of a single server have their times in comments, which its load does not read.
      if (live !== undefined && this.times.lastSecond === 0 && persistence.times === null)
        this.times.note(
          Math.floor((world.files.modifiedMs(persistence.appendOnly.directory.parts.at(-1)!.path) ?? 0) / SECOND_MS),
        );
      this.hasFirstFiles = oldest?.files[0].name.includes('.1.base.') === true;
      this.removeUnused(sets);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      world.log('verbose', `The history cannot be reviewed: ${error.message}`);
      this.sets = null;
    }
  }

  private writeDueMarks(): void {
    const { dueMarks, isKept, spared } = this;
    if (dueMarks.size === 0 && !spared.hasDueMarks) return;
    // During the load of its files, a node does not append to them yet.
    if (!isKept && this.keepMs > 0 && this.node.settings.values['appendonly']) return;
    const marks = isKept && !this.node.world.files.isInMemory(this.node.settings.values['dir']) ? this.marks : null;
    const names = [...dueMarks];
    dueMarks.clear();
    spared.writeDueMarks(marks);
    for (const name of names) marks?.add(name);
  }

  private surplusOf(sets: readonly HistorySet[]): HistorySet[] {
    if (sets.length === 0 || this.keepMs === 0) return [...sets];
    const expired = sets.filter((set) => set.to < this.oldestSecond && !this.spared.isBeingRead(set));
    if (expired.length > 0) return expired;
    const kept = sets.map((set) => ({ set, bytes: bytesOf(set), isSpared: this.spared.has(set, sets) }));
    const early = earlySetsOf(kept, this.node.diskSpace.divide());
    const nowMs = this.node.world.clock.monotonicMs();
    const hasSpared = early.some(({ isSpared }) => isSpared);
    const lost = early.map(({ set }) => set);
    if (hasSpared) this.logLoss(lost, 'writes need its room');
    else if (lost.length > 0 && nowMs >= this.logAtMs) {
      this.logAtMs = nowMs + LOG_EVERY_MS;
      this.logLoss(lost, 'it exceeds its share of the disk', 'notice');
    }
    return lost;
  }

  private logLoss(sets: readonly HistorySet[], cause: string, level: 'notice' | 'warning' = 'warning'): void {
    const until = timeText(Math.max(...sets.map(({ to }) => to)) * SECOND_MS);
    this.node.world.log(level, `History from before ${until} is deleted early, because ${cause}`);
  }

  /** Another thread removes the files that belong to no set, because that can take seconds. */
  private removeUnused(sets: readonly HistorySet[]): void {
    const { files } = this.node.world;
    const ids = new Set(sets.map(({ id }) => id));
    // While a full sync runs, the set with the dropped writes is neither live nor here.
    const marksUntil =
      this.keepMs === 0 ? Infinity : this.node.persistence.appendOnly.state === 'on' ? this.firstSecond : 0;
    for (const name of namesIn(files, this.folder)) {
      const second = parseInt(name, 10);
      const isUnused = HistoryMarks.isMark(name)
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

function bytesOf({ files }: HistorySet): number {
  return sum(files, ({ size }) => size);
}
