/**
 * OwnSaves: knows which RDB files the node has loaded or written. Any other one is set aside before a save takes its name.
 *
 * A file is known by its *identity*, a hash of its name, its size and its two ends, which hold the time of the save and the checksum.
 * So a backup is recognised whenever it is put back, and whatever date it has.
 *
 * A start that loads the append-only files does not load the RDB file. So the identity of that file is also noted beside them, as
 * the name of an empty file, a *mark*: `slotcache-save-<identity>`, or `slotcache-save-none`. A copy of those files takes their marks along.
 * While a save replaces the file, both the old and the new one have a mark. If a mark is lost, a file is at worst set aside without need.
 */
import { createHash } from 'node:crypto';
import type { Files } from '../../../base';
import type { DataNode } from '../data-node';
import { failureOf, fileNameOf, namesIn, pathIn } from './paths';

const MARK_PREFIX = 'slotcache-save-';
export const NONE = 'none';
const END_BYTES = 512;
const IDENTITY_DIGITS = 24;

export class OwnSaves {
  /** By path. A path has two identities while it is not certain which file is there. */
  private readonly identities = new Map<string, readonly string[]>();

  constructor(private readonly node: DataNode) {}

  /** Whether the RDB file that the settings name may be replaced. @throws CacheError FILE_FAILED */
  get mayReplace(): boolean {
    const { present } = this;
    return present === NONE || this.identities.get(this.path)?.includes(present) === true;
  }

  /** Whether that file has a mark; null if there are no marks, as after Redis or version 0.5.0. @throws CacheError FILE_FAILED */
  get isMarked(): boolean | null {
    const { markNames } = this;
    return markNames.length === 0 ? null : markNames.includes(MARK_PREFIX + this.present);
  }

  /** The node has the data of that file, or a later state of them. @throws CacheError FILE_FAILED */
  adopt(): void {
    this.identities.set(this.path, [this.present]);
  }

  /** Must be called before a new file is renamed to that name. Returns its identity. @throws CacheError FILE_FAILED */
  makeWay(temporaryPath: string): string {
    const { persistence, world } = this.node;
    const identity = identityOf(world.files, temporaryPath, fileNameOf(this.path));
    if (!this.mayReplace) persistence.setAside.takeSave(this.path);
    this.identities.set(this.path, [this.present, identity]);
    return identity;
  }

  /** That new file is in place, and durable. */
  replaced(identity: string): void {
    this.identities.set(this.path, [identity]);
  }

  /** Gives exactly the node's own files a mark, with the present time. Returns whether one is new, and so not durable yet. */
  mark(): boolean {
    const { persistence, world } = this.node;
    const { logPath } = persistence.choice;
    const own = [...this.identities.values()].flat().filter((identity) => identity !== NONE);
    const wanted = (own.length > 0 ? own : [NONE]).map((identity) => MARK_PREFIX + identity);
    const { markNames } = this;
    failureOf(() => {
      for (const name of wanted) world.files.create(pathIn(logPath, name)).close();
      for (const name of markNames) if (!wanted.includes(name)) world.files.remove(pathIn(logPath, name));
    });
    return wanted.some((name) => !markNames.includes(name));
  }

  get markNames(): string[] {
    const { persistence, world } = this.node;
    return namesIn(world.files, persistence.choice.logPath).filter((name) => name.startsWith(MARK_PREFIX));
  }

  private get present(): string {
    return identityOf(this.node.world.files, this.path);
  }

  private get path(): string {
    return this.node.persistence.savePath;
  }
}

/** It is NONE if there is no such file. @throws CacheError FILE_FAILED */
export function identityOf(files: Files, path: string, name = fileNameOf(path)): string {
  if (files.size(path) === null) return NONE;
  const file = files.open(path);
  try {
    const ends = Buffer.alloc(2 * END_BYTES);
    file.read(ends, 0, END_BYTES, 0);
    file.read(ends, END_BYTES, ends.length, Math.max(0, file.size - END_BYTES));
    return createHash('sha256').update(`${name} ${file.size} `).update(ends).digest('hex').slice(0, IDENTITY_DIGITS);
  } finally {
    file.close();
  }
}
