/**
 * SparedSets: knows which sets of the history can undo a mass deletion, or are being read by an undo. Those go early only
 * when writes need their room. Deletions are marked on the disk (history-marks.ts), so a restart does not forget them.
 */
import { HOUR_MS, MINUTE_MS, SECOND_MS } from '../../../base';
import type { HistorySet } from '../../../storage';
import type { DataNode } from '../data-node';
import type { HistoryMarks, Spared } from './history-marks';

/** A set that was read is spared for so long, because a preview is followed by its restore. Its age counts again much sooner. */
const READ_MS = { spared: HOUR_MS, unexpired: MINUTE_MS };
const REPLACEMENTS_KNOWN = 64;
/** The sets of this last stretch of time stay while it is open whether a deletion is a mistake. */
const OPEN_MS = 3000;

export class SparedSets {
  /** Whether many keys are being deleted, which may be a mistake. */
  isDeletionOpen = false;
  private marked: readonly Spared[] = [];
  /** The deletions that have no mark yet, with one for each set. */
  private readonly due = new Map<number, Spared>();
  private newestId = 0;
  /** When each base was last read, by its name; monotonic. */
  private readonly readMs = new Map<string, number>();
  /** When the last sets were replaced, by their ids; monotonic. After a wrong clock, an id says nothing about that. */
  private readonly replacedMs = new Map<number, number>();
  /** No later set has a lower id. */
  private leastId = 0;

  constructor(private readonly node: Pick<DataNode, 'clock' | 'world'>) {}

  get hasDueMarks(): boolean {
    return this.due.size > 0;
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  /** Must be called when the sets have been read. @param liveFrom the first second of the live set */
  review(marks: HistoryMarks, sets: readonly HistorySet[], liveFrom: number): void {
    this.marked = marks.spared;
    this.newestId = Math.max(this.newestId, sets.at(-1)?.id ?? 0);
    this.leastId = liveFrom - 1;
    for (const [name, atMs] of this.readMs) if (this.nowMs - atMs > READ_MS.spared) this.readMs.delete(name);
  }

  /** Returns the id for the live set, which is being replaced. It is not below any mark for that set. */
  nextId(least: number): number {
    const { due, marked, replacedMs } = this;
    this.newestId = Math.max(least, this.newestId + 1, ...[...marked, ...due.values()].map(({ second }) => second));
    replacedMs.set(this.newestId, this.nowMs);
    if (replacedMs.size > REPLACEMENTS_KNOWN) replacedMs.delete(replacedMs.keys().next().value!);
    return this.newestId;
  }

  /** Spares the files that can undo a deletion of so many keys. They are those that were live so long ago. */
  noteDeletion(keys: number, agoMs = 0): void {
    const wallMs = this.node.clock.wallMs();
    const replaced = [...this.replacedMs].find(([, atMs]) => atMs >= this.nowMs - agoMs)?.[0];
    const second = replaced ?? Math.max(Math.floor(wallMs / SECOND_MS), this.newestId + 1, this.leastId);
    // The undo of a flush can begin within its second.
    const from = Math.floor((wallMs - agoMs + 1) / SECOND_MS) + Number(agoMs === 0);
    const set = replaced ?? -this.newestId;
    this.due.set(set, { second, from, keys: Math.max(keys, this.due.get(set)?.keys ?? 0) });
  }

  noteRead(base: string): void {
    this.readMs.set(base, this.nowMs);
  }

  /** @param marks null if no history is kept @throws CacheError FILE_FAILED */
  writeDueMarks(marks: HistoryMarks | null): void {
    const deletions = [...this.due.values()];
    this.due.clear();
    if (marks === null) return;
    // A full disk may refuse the marks.
    this.marked = [...this.marked, ...deletions];
    for (const deletion of deletions) marks.spare(deletion, this.newestId);
    this.marked = marks.spared;
  }

  isBeingRead(set: HistorySet): boolean {
    return this.readAgoMs(set) < READ_MS.unexpired;
  }

  has(set: HistorySet, sets: readonly HistorySet[]): boolean {
    const ageMs = this.nowMs - (this.replacedMs.get(set.id) ?? -Infinity);
    // The undo of a mistake in this second begins before the last rewrite.
    const isYoung = ageMs < (this.isDeletionOpen ? OPEN_MS : set === sets.at(-1) ? SECOND_MS : 0);
    if (isYoung || this.readAgoMs(set) < READ_MS.spared) return true;
    // A deletion that comes during a rewrite is in a set after the first one that is replaced later.
    return this.marked.some(({ from, second }) => {
      const [first, ...later] = sets.filter(({ id }) => id >= second);
      return set === first || (later.slice(0, 2).includes(set) && set.from <= from);
    });
  }

  private readAgoMs({ files }: HistorySet): number {
    return this.nowMs - (this.readMs.get(files[0].name) ?? -Infinity);
  }
}
