/**
 * FormerFolders: the folders `former-<node>-<time>`, in which a machine or an agent sets the files of a removed node aside.
 *
 * Such a folder may have the only copy of writes that a failover or a split has lost. So it stays until the operator deletes it, or
 * until the folders crowd the disk (`surplusOf`). The times in the names always grow, so a wrong clock cannot change their order.
 * Its age is the time for which this program has run since, and is kept in `former.json`.
 * A folder with another name is the operator's, and is left alone.
 */
import { rm } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { DAY_MS, HOUR_MS, MINUTE_MS, SPARED_MS, sum, surplusOf, type World } from '../../base';
import { bytesText, shellWord } from '../../parts/documents';
import { readState, writeState } from './state-files';
import type { HostReport } from './protocol';

export type FormerFolder = HostReport['former'][number];

const NAME = /^former-(.+)-(\d{13,})$/;
const DATA_FILE = /\.(rdb|aof)$/;
const HISTORY_FILE = /^\d+\..*\.(aof|rdb)$/;
const FILE = 'former.json';
const LOOK_EVERY_MS = MINUTE_MS;

export class FormerFolders {
  /** Those that have data, oldest first, as of the last `tidy`. */
  withData: readonly FormerFolder[] = [];
  private lookAtMs = -Infinity;
  private storeAtMs = -Infinity;
  /** By name, the monotonic time at which each folder had the age 0. */
  private bornMs: Map<string, number> | null = null;

  constructor(
    private readonly world: World,
    private readonly directory: string,
  ) {}

  /** Renames the folder of a node that has ended. Returns its new path, or null if it has no files. */
  add(node: string, folder: string): string | null {
    const { clock, files } = this.world;
    if (files.list(folder).length === 0) return null;
    const timeMs = Math.max(Math.floor(clock.wallMs()), ...this.list().map((each) => each.timeMs + 1));
    const path = join(this.directory, `former-${node}-${String(timeMs).padStart(13, '0')}`);
    files.rename(folder, path);
    files.syncDirectory(this.directory);
    this.lookAtMs = -Infinity;
    return path;
  }

  /** It may be called at any rate, and only logs its failures. */
  async tidy(): Promise<void> {
    const nowMs = this.world.clock.monotonicMs();
    if (nowMs < this.lookAtMs) return;
    this.lookAtMs = nowMs + LOOK_EVERY_MS;
    try {
      await this.deleteSurplus(nowMs);
    } catch (error) {
      this.world.log('warning', `Cannot tidy the folders that were set aside: ${(error as Error).message}`);
    }
  }

  /** The oldest comes first. */
  private list(): { node: string; path: string; timeMs: number }[] {
    const { files } = this.world;
    const folders = files.list(this.directory).flatMap((name) => {
      const [match, path] = [NAME.exec(name), join(this.directory, name)];
      return match === null || files.size(path) !== null ? [] : { node: match[1], path, timeMs: Number(match[2]) };
    });
    return folders.sort((a, b) => a.timeMs - b.timeMs);
  }

  /** If the file is damaged, all folders count as new. */
  private storedBirths(nowMs: number): Map<string, number> {
    try {
      const agesMs = readState<Record<string, number>>(this.world.files, join(this.directory, FILE)) ?? {};
      return new Map(Object.entries(agesMs).map(([name, ageMs]) => [name, nowMs - ageMs]));
    } catch {
      return new Map();
    }
  }

  private async deleteSurplus(nowMs: number): Promise<void> {
    const { directory, world } = this;
    const bornMs = (this.bornMs ??= this.storedBirths(nowMs));
    const all = this.list().map((folder) => {
      const sizes = this.sizesIn(folder.path);
      const hasData = sizes.some(([file, bytes]) => DATA_FILE.test(file) && bytes > 0);
      const ageMs = Math.floor(nowMs - bornMs.getOrInsert(basename(folder.path), nowMs));
      return { ...folder, hasData, ageMs, bytes: sum(sizes, ([, bytes]) => bytes) };
    });
    const liveBytes = all.length === 0 ? 0 : this.liveBytesIn(join(directory, 'nodes'));
    const surplus = surplusOf(all, world.files, directory, liveBytes);
    for (const { path } of surplus) {
      world.log('warning', `Deleting ${path}: the disk is short`);
      await rm(path, { recursive: true, force: true });
    }
    this.withData = all
      .filter((folder) => folder.hasData && !surplus.includes(folder))
      .map(({ ageMs, bytes, node, path }) => ({ node, path, bytes, ageMs }));
    if (all.length === 0 || nowMs < this.storeAtMs) return;
    this.storeAtMs = nowMs + HOUR_MS;
    const agesMs = Object.fromEntries(all.map(({ ageMs, path }) => [basename(path), ageMs]));
    writeState(world.files, join(directory, FILE), agesMs);
  }

  /** The history of a node gives way to its other files, so it needs no room. */
  private liveBytesIn(folder: string): number {
    return sum(this.sizesIn(folder), ([name, bytes]) => (HISTORY_FILE.test(name) ? 0 : bytes));
  }

  private sizesIn(folder: string): [name: string, bytes: number][] {
    const { files } = this.world;
    return files.list(folder).flatMap((name): [string, number][] => {
      const bytes = files.size(join(folder, name));
      return bytes === null ? this.sizesIn(join(folder, name)) : [[name, bytes]];
    });
  }
}

/** The note of `cachectl status` about a folder. */
export function setAsideNote(host: string, { ageMs, bytes, node, path }: FormerFolder): string {
  const days = Math.ceil((SPARED_MS - ageMs) / DAY_MS);
  const young = days > 0 ? `, and for ${days} more ${days === 1 ? 'day' : 'days'} only if the nodes need its room` : '';
  return `set-aside: ${host} has ${bytesText(bytes)} of the former ${node} in ${path}. There, 'slotcache backups restore --replace ${shellWord(path)}' loads them, also over newer keys of the same names. Delete the folder when you do not need it. It goes by itself only from a crowded disk${young}.`;
}
