/**
 * FormerFolders: the folders `former-<node>-<time>`, in which a machine or an agent sets the files of a removed node aside.
 *
 * Such a folder may have the only copy of writes that a failover or a split has lost, so it stays for a month. Its age is the time
 * for which this program has run since, and is kept in `former.json`. So no wrong clock, and no long outage, ends it early.
 * If the disk is short, the oldest folders go sooner, but never those that were last set aside with data.
 * A folder with another name is the operator's, and is left alone.
 */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { DAY_MS, HOUR_MS, MINUTE_MS, sum, type World } from '../../base';
import { bytesText, shellWord } from '../../parts/documents';
import { readState, writeState } from './state-files';

export interface FormerFolder {
  readonly node: string;
  readonly path: string;
  readonly bytes: number;
  readonly ageMs: number;
}

const NAME = /^former-(.+)-(\d{13,})$/;
const DATA_FILE = /\.(rdb|aof)$/;
const FILE = 'former.json';
const KEPT_DAYS = 30;
const DISK_SHARE_MAX = 1 / 4;
const LOOK_EVERY_MS = MINUTE_MS;

export class FormerFolders {
  /** Those that have data, oldest first, as of the last `tidy`. */
  withData: readonly FormerFolder[] = [];
  private agesMs: Record<string, number> | null = null;
  private lookedMs: number;
  private storedMs: number;
  private isChanged = true;

  constructor(
    private readonly world: World,
    private readonly directory: string,
  ) {
    this.lookedMs = this.storedMs = world.clock.monotonicMs();
  }

  /** Renames the folder of a node that has ended. Returns its new path, or null if it has no files. */
  add(node: string, folder: string): string | null {
    const { clock, files } = this.world;
    if (files.list(folder).length === 0) return null;
    const path = join(this.directory, `former-${node}-${String(Math.floor(clock.wallMs())).padStart(13, '0')}`);
    files.rename(folder, path);
    files.syncDirectory(this.directory);
    this.isChanged = true;
    return path;
  }

  /** It may be called at any rate, and only logs its failures. */
  async tidy(): Promise<void> {
    const nowMs = this.world.clock.monotonicMs();
    const elapsedMs = nowMs - this.lookedMs;
    if (!this.isChanged && elapsedMs < LOOK_EVERY_MS) return;
    this.lookedMs = nowMs;
    this.isChanged = false;
    try {
      const hasNew = this.age(elapsedMs);
      await this.deleteSurplus();
      if (!hasNew && (nowMs - this.storedMs < HOUR_MS || Object.keys(this.agesMs!).length === 0)) return;
      this.storedMs = nowMs;
      writeState(this.world.files, join(this.directory, FILE), this.agesMs!);
    } catch (error) {
      this.world.log('warning', `Cannot tidy the folders that were set aside: ${(error as Error).message}`);
    }
  }

  /** The ages keep the order in which the folders were found. Returns whether one is new. */
  private age(elapsedMs: number): boolean {
    const known = (this.agesMs ??= this.storedAges());
    const { directory } = this;
    const { files } = this.world;
    const present = files
      .list(directory)
      .filter((name) => NAME.test(name) && files.size(join(directory, name)) === null);
    const timeOf = (name: string): number => Number(NAME.exec(name)![2]);
    const added = present.filter((name) => !(name in known)).sort((a, b) => timeOf(a) - timeOf(b));
    const older = Object.entries(known).filter(([name]) => present.includes(name));
    this.agesMs = Object.fromEntries([
      ...older.map(([name, ageMs]) => [name, Math.floor(ageMs + elapsedMs)]),
      ...added.map((name) => [name, 0]),
    ]);
    return added.length > 0;
  }

  /** If the file is damaged, all folders count as new. */
  private storedAges(): Record<string, number> {
    try {
      return readState<Record<string, number>>(this.world.files, join(this.directory, FILE)) ?? {};
    } catch {
      return {};
    }
  }

  private async deleteSurplus(): Promise<void> {
    const all = Object.entries(this.agesMs!).map(([name, ageMs]) => {
      const path = join(this.directory, name);
      const sizes = this.sizesIn(path);
      const hasData = sizes.some(([file, bytes]) => DATA_FILE.test(file) && bytes > 0);
      return { node: NAME.exec(name)![1], path, ageMs, hasData, bytes: sum(sizes, ([, bytes]) => bytes) };
    });
    const lastAgeMs = Math.min(...all.filter(({ hasData }) => hasData).map(({ ageMs }) => ageMs));
    let left = all;
    for (const [i, folder] of all.entries()) {
      const isOld = folder.ageMs >= KEPT_DAYS * DAY_MS;
      // A machine gives up the nodes of all its groups at about the same time.
      const isAmongLast =
        folder.hasData &&
        folder.ageMs < lastAgeMs + HOUR_MS &&
        !all.slice(i + 1).some(({ hasData, node }) => hasData && node === folder.node);
      if (!isOld && (isAmongLast || !this.isDiskShort(sum(left, ({ bytes }) => bytes)))) continue;
      this.world.log(
        'warning',
        `Deleting ${folder.path}: ${isOld ? `it is ${KEPT_DAYS} days old` : 'the disk is short'}`,
      );
      await rm(folder.path, { recursive: true, force: true });
      left = left.filter((each) => each !== folder);
    }
    this.withData = left.filter(({ hasData }) => hasData);
  }

  /** The nodes that run need the room to write their files once more. */
  private isDiskShort(formerBytes: number): boolean {
    const { directory, world } = this;
    const liveBytes = sum(this.sizesIn(join(directory, 'nodes')), ([, bytes]) => bytes);
    const totalBytes = world.files.totalBytes?.(directory) || Infinity;
    return formerBytes > DISK_SHARE_MAX * totalBytes || (world.files.freeBytes?.(directory) ?? Infinity) < liveBytes;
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
  const days = Math.ceil(KEPT_DAYS - ageMs / DAY_MS);
  return `set-aside: ${host} has ${bytesText(bytes)} of the former ${node} in ${path}, for at most ${days} more ${days === 1 ? 'day' : 'days'}. There, 'slotcache backups restore --replace ${shellWord(path)}' loads them, also over newer keys of the same names.`;
}
