/**
 * SetAside: the files in which a node keeps data that it has given up, until an operator has looked at them.
 *
 *   lost-<epoch>.aof, lost-<epoch>.rdb     what the node had and its master lacked (control/rollback.ts)
 *   former-<id or time>.rdb                the keys of a group that it has left, or an RDB file that it was about to replace
 *   former-files-<time>/                   append-only files that it was about to replace without having loaded them
 *
 * They stay until the operator deletes them, or until they crowd the disk (`surplusOf`).
 */
import { resolve } from 'node:path';
import { CacheError, sum, surplusOf, type Files, type SetAsideData } from '../../../base';
import { shellWord } from '../../../parts/documents';
import type { DataNode } from '../data-node';
import { namesIn, pathIn, reasonOf } from './paths';

const NAME = /^(lost-\d+(-\d+)?\.(aof|rdb)|former-([0-9a-f]{40}|\d{13})\.rdb|former-files-\d{13})$/;
/** A full cache can load a little more than it had, because its tables have other sizes. */
const CUT_FACTOR_MIN = 1.5;
const REVIEW_EVERY_MS = 5000;
const TIME_DIGITS = 13;

interface Entry extends Omit<SetAsideData, 'ageMs'> {
  readonly path: string;
  /** The monotonic time at which this process has first seen it. */
  readonly seenMs: number;
}

export class SetAside {
  /** The oldest comes first. */
  private entries: readonly Entry[] = [];
  private reviewAtMs = 0;

  constructor(private readonly node: DataNode) {}

  /** For INFO: how many there are, their bytes, and the path of the newest; '' if there are none. */
  get summary(): string {
    const { entries } = this;
    if (entries.length === 0) return '';
    return `${entries.length} ${sum(entries, ({ bytes }) => bytes)} ${resolve(entries.at(-1)!.path)}`;
  }

  /** Must be called regularly. */
  tick(): void {
    const { controlPlane, persistence, world } = this.node;
    const isDue = world.clock.monotonicMs() >= this.reviewAtMs;
    if (isDue && (controlPlane !== null || persistence.directoryLock.isHeld)) this.review();
  }

  /** Finds the files, and removes those beyond the bounds. Must be called after a new one was written. */
  review(): void {
    const { memory, settings, world } = this.node;
    const { dir } = settings.values;
    this.reviewAtMs = world.clock.monotonicMs() + REVIEW_EVERY_MS;
    try {
      const paths = namesIn(world.files, dir).flatMap((name) => (NAME.test(name) ? pathIn(dir, name) : []));
      const known = new Map(this.entries.map((entry) => [entry.path, entry]));
      this.entries = paths
        .map((path) => known.get(path) ?? this.entryOf(path))
        .sort((a, b) => a.seenMs - b.seenMs || a.timeMs - b.timeMs);
      const aged = this.entries.map((entry) => ({ ...entry, ageMs: world.clock.monotonicMs() - entry.seenMs }));
      for (const entry of surplusOf(aged, world.files, dir, memory.plainBytes)) this.remove(entry);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      world.log('verbose', `The files that were set aside cannot be reviewed: ${error.message}`);
    }
  }

  /** Gives an RDB file a name under which no save replaces it. @throws CacheError FILE_FAILED */
  takeSave(path: string): void {
    const target = this.freePath((time) => `former-${time}.rdb`);
    this.node.world.files.rename(path, target);
    this.noteMoved(path, target);
  }

  /** Moves append-only files into a folder that looks like a `dir`. @throws CacheError FILE_FAILED */
  takeLog(names: readonly string[]): void {
    const { files } = this.node.world;
    const { appenddirname, dir } = this.node.settings.values;
    const folder = this.freePath((time) => `former-files-${time}`);
    const [from, to] = [pathIn(dir, appenddirname), pathIn(folder, appenddirname)];
    files.makeDirectory(folder);
    files.makeDirectory(to);
    for (const path of [dir, folder]) files.syncDirectory(path);
    for (const name of names) files.rename(pathIn(from, name), pathIn(to, name));
    for (const path of [to, from]) files.syncDirectory(path);
    this.noteMoved(from, folder);
  }

  /** Must be called after the load. A mistyped `maxmemory` would evict most keys at once, and from the files too. */
  copyIfCut(): void {
    const { memory, persistence, settings, world } = this.node;
    const { maxmemory, 'maxmemory-policy': policy } = settings.values;
    const isCut = maxmemory > 0 && policy !== 'noeviction' && memory.usedBytes() > CUT_FACTOR_MIN * maxmemory;
    if (!isCut || !persistence.keepsFiles || persistence.lastKeysLoaded + this.node.changes === 0) return;
    const path = this.freePath((time) => `former-${time}.rdb`);
    const failure = persistence.saves.saveCopy(path);
    const cause = 'The loaded data are far above maxmemory, so keys will be evicted';
    if (failure === null) this.noteKept(cause, path);
    else world.log('warning', `${cause}. They cannot be set aside: ${failure}`);
  }

  private noteMoved(from: string, to: string): void {
    this.noteKept(`${from} has data that this node has not loaded`, to);
  }

  private noteKept(cause: string, path: string): void {
    const target = this.node.controlPlane === null ? ' --standalone HOST:PORT' : '';
    const remedy = `'slotcache backups restore --replace${target} ${shellWord(resolve(path))}' loads them`;
    this.node.world.log('warning', `${cause}. They are set aside, and ${remedy}`);
    this.review();
  }

  private freePath(nameOf: (time: string) => string): string {
    const { settings, world } = this.node;
    const names = namesIn(world.files, settings.values['dir']);
    for (let timeMs = Math.floor(world.clock.wallMs()); ; timeMs++) {
      const name = nameOf(String(timeMs).padStart(TIME_DIGITS, '0'));
      if (!names.includes(name)) return pathIn(settings.values['dir'], name);
    }
  }

  private entryOf(path: string): Entry {
    const { clock, files } = this.node.world;
    const timeMs = files.modifiedMs(path) ?? clock.wallMs();
    return {
      node: 'this',
      path,
      bytes: bytesIn(files, path),
      hasData: true,
      timeMs,
      seenMs: this.reviewAtMs - REVIEW_EVERY_MS,
    };
  }

  private remove(entry: Entry): void {
    const { files, log } = this.node.world;
    log('warning', `Removing ${entry.path}: the disk is short`);
    this.entries = this.entries.filter(({ path }) => path !== entry.path);
    const removed = (error: Error | null): void => {
      if (error !== null) log('warning', `${entry.path} cannot be removed: ${reasonOf(error)}`);
    };
    if (files.size(entry.path) === null) files.removeFolderLater(entry.path, removed);
    else files.removeLater(entry.path, removed);
  }
}

function bytesIn(files: Files, path: string): number {
  return files.size(path) ?? sum(namesIn(files, path), (name) => bytesIn(files, pathIn(path, name)));
}
