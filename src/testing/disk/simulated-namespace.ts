/**
 * SimulatedNamespace: the directories and file names of a simulated disk, as processes see them and as the disk has
 * them.
 *
 * Changes to directories are kept in a log until a sync of a directory that they affect. The sync makes them durable,
 * together with the earlier changes on which they depend. A power loss keeps a prefix of the log, like a journaling
 * file system. If a rename that replaced another file survives, the bytes that the file had at that moment survive
 * too (ext4: `auto_da_alloc`).
 *
 * POSIX guarantees neither. In the harsh mode, a power loss keeps any subset of the changes, and file contents can be
 * lost even if the name survives.
 */
import { posix } from 'node:path';
import type { Random } from '../../base';
import type { SimulatedFile } from './simulated-file';

/** A change to directories, with the file that it affects. */
export type NamespaceOperation =
  | { readonly kind: 'link'; readonly path: string; readonly file: SimulatedFile }
  | { readonly kind: 'unlink'; readonly path: string }
  | { readonly kind: 'directory'; readonly path: string }
  | {
      readonly kind: 'rename';
      readonly from: string;
      readonly path: string;
      readonly file: SimulatedFile;
      /** Size of the file at the rename if it replaced another file, else 0. */
      readonly safeSize: number;
    };

/** All names and directories at one moment. */
class Tree {
  constructor(
    readonly files = new Map<string, SimulatedFile>(),
    readonly directories = new Set<string>(),
  ) {}

  apply(operation: NamespaceOperation): void {
    if (operation.kind === 'directory') this.directories.add(operation.path);
    else this.files.delete(operation.path);
    if (operation.kind === 'rename') this.files.delete(operation.from);
    if (operation.kind === 'rename' || operation.kind === 'link') this.files.set(operation.path, operation.file);
  }

  /** Returns a copy. `copyOf` maps each file to its copy. */
  clone(copyOf: (file: SimulatedFile) => SimulatedFile): Tree {
    return new Tree(new Map([...this.files].map(([path, file]) => [path, copyOf(file)])), new Set(this.directories));
  }

  /** Whether this directory and all its parents exist. */
  hasDirectory(path: string): boolean {
    return isRoot(path) || (this.directories.has(path) && this.hasDirectory(posix.dirname(path)));
  }

  /** Removes files and directories whose parent directory does not exist. */
  prune(): void {
    for (const path of this.directories) if (!this.hasDirectory(path)) this.directories.delete(path);
    for (const path of this.files.keys()) if (!this.hasDirectory(posix.dirname(path))) this.files.delete(path);
  }
}

export class SimulatedNamespace {
  private log: NamespaceOperation[] = [];

  private constructor(
    private readonly present: Tree,
    private readonly durable: Tree,
  ) {}

  /** An empty disk with some directories and their parents. */
  static empty(directories: readonly string[]): SimulatedNamespace {
    const tree = new Tree();
    for (let path of directories.map((directory) => nameOf(directory))) {
      for (; !isRoot(path); path = posix.dirname(path)) tree.directories.add(path);
    }
    const same = (file: SimulatedFile): SimulatedFile => file;
    return new SimulatedNamespace(tree, tree.clone(same));
  }

  /** Total size of all files that have a name. */
  get bytesUsed(): number {
    let bytes = 0;
    for (const file of this.present.files.values()) bytes += file.size;
    return bytes;
  }

  file(path: string): SimulatedFile | undefined {
    return this.present.files.get(path);
  }

  hasDirectory(path: string): boolean {
    return this.present.hasDirectory(path);
  }

  /** Sorted names of the files and directories in a directory. */
  list(directory: string): string[] {
    const paths = [...this.present.files.keys(), ...this.present.directories];
    const inside = paths.filter((path) => !isRoot(path) && posix.dirname(path) === directory);
    return inside.map((path) => posix.basename(path)).sort();
  }

  link(path: string, file: SimulatedFile): void {
    this.perform({ kind: 'link', path, file });
  }

  unlink(path: string): void {
    this.perform({ kind: 'unlink', path });
  }

  rename(from: string, path: string, file: SimulatedFile): void {
    const safeSize = this.present.files.has(path) ? file.size : 0;
    this.perform({ kind: 'rename', from, path, file, safeSize });
  }

  makeDirectory(path: string): void {
    this.perform({ kind: 'directory', path });
  }

  /** The changes that a power loss can undo. */
  unsynced(): ReadonlySet<NamespaceOperation> {
    return new Set(this.log);
  }

  /**
   * Makes the changes in a directory durable, and earlier changes to the same names in other directories. The sync
   * covers only the changes in `begun`, which were complete when it started.
   */
  syncDirectory(directory: string, begun = this.unsynced()): void {
    const names = new Set<string>();
    const isSynced = this.log.map(() => false);
    for (let i = this.log.length - 1; i >= 0; i--) {
      const paths = pathsOf(this.log[i]);
      isSynced[i] =
        begun.has(this.log[i]) && paths.some((path) => posix.dirname(path) === directory || names.has(path));
      if (isSynced[i]) for (const path of paths) names.add(path);
    }
    this.log.forEach((operation, i) => isSynced[i] && this.durable.apply(operation));
    this.log = this.log.filter((_, i) => !isSynced[i]);
  }

  /** A copy with its own files. This is the state after a crash of all processes. */
  clone(): SimulatedNamespace {
    const copyOf = oncePerFile((file) => file.clone());
    const copy = new SimulatedNamespace(this.present.clone(copyOf), this.durable.clone(copyOf));
    copy.log = this.log.map((operation) =>
      'file' in operation ? { ...operation, file: copyOf(operation.file) } : operation,
    );
    return copy;
  }

  /** The state after a power loss. */
  survivor(random: Random, isHarsh: boolean): SimulatedNamespace {
    const safeSizes = new Map<SimulatedFile, number>();
    const tree = this.durable.clone((file) => file);
    const kept = random.below(this.log.length + 1);
    const operations = isHarsh ? this.log.filter(() => random.below(2) === 0) : this.log.slice(0, kept);
    for (const operation of operations) {
      tree.apply(operation);
      if (operation.kind !== 'rename' || isHarsh) continue;
      safeSizes.set(operation.file, Math.max(operation.safeSize, safeSizes.get(operation.file) ?? 0));
    }
    tree.prune();
    const left = tree.clone(oncePerFile((file) => file.survivor(random, safeSizes.get(file) ?? 0)));
    return new SimulatedNamespace(
      left,
      left.clone((file) => file),
    );
  }

  private perform(operation: NamespaceOperation): void {
    this.present.apply(operation);
    this.log.push(operation);
  }
}

function pathsOf(operation: NamespaceOperation): string[] {
  return operation.kind === 'rename' ? [operation.from, operation.path] : [operation.path];
}

/** Normalizes a path: './a//b/' becomes 'a/b'. */
export function nameOf(path: string): string {
  const name = posix.normalize(path.replaceAll('\\', '/'));
  return name.length > 1 && name.endsWith('/') ? name.slice(0, -1) : name;
}

function isRoot(path: string): boolean {
  return path === '/' || path === '.';
}

function oncePerFile(make: (file: SimulatedFile) => SimulatedFile): (file: SimulatedFile) => SimulatedFile {
  const made = new Map<SimulatedFile, SimulatedFile>();
  return (file) => {
    const known = made.get(file);
    if (known !== undefined) return known;
    const copy = make(file);
    made.set(file, copy);
    return copy;
  };
}
