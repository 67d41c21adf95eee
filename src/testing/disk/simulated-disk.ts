/**
 * SimulatedDisk: a disk in memory that guarantees only what `Files` promises, and breaks everything else.
 *
 * Written data survive a crash of the process. After a power loss the synced data are still there, and the seed
 * decides what is left of the rest (see simulated-file.ts and simulated-namespace.ts). The same seed always leaves
 * the same bytes. `crash` does not change this disk. It returns the disk that the machine finds after the restart, so
 * a test can check many outcomes of the same crash.
 *
 * Operations with names that end in `Later` wait until the test calls `runPending()`. A crash drops them. A failed
 * sync loses the data that it should have made durable, and the next sync succeeds, as on Linux.
 *
 * Model: reliability reference §3a; Rebello et al., "Can Applications Recover from fsync Failures?", USENIX ATC 2020.
 */
import { posix } from 'node:path';
import { assert, CacheError, type Files, Random, type ReadableFile, type WritableFile } from '../../base';
import { DiskFaults, systemError, type DiskOperation, type FailureEffects } from './disk-faults';
import { SimulatedFile } from './simulated-file';
import { nameOf, SimulatedNamespace, type NamespaceOperation } from './simulated-namespace';

export interface DiskOptions {
  /** Directories that exist at the beginning. The root and the current directory always exist. */
  readonly directories?: readonly string[];
  /**
   * If set, a power loss keeps any subset of the unsynced changes to directories. Otherwise it keeps the first ones
   * of them. Default: false.
   */
  readonly isHarsh?: boolean;
  /** Capacity for the bytes of all files. Default: unlimited. */
  readonly capacityBytes?: number;
}

export class SimulatedDisk implements Files {
  private boots = 1;
  /** Capacity for the bytes of all files. A write that needs more writes as much as fits and fails with ENOSPC. */
  capacityBytes: number;
  /** Called when an operation begins to wait for `runPending`. */
  onPending: () => void = () => undefined;
  private readonly faults: DiskFaults;
  /** By directory, a symbol for the owner of the lock. */
  private readonly locks = new Map<string, symbol>();
  private readonly pending: (() => void)[] = [];

  /** `random` decides how operations fail. Only `crash` passes `names`. */
  constructor(
    private readonly random: Random,
    private readonly options: DiskOptions = {},
    private readonly names = SimulatedNamespace.empty(options.directories ?? []),
  ) {
    this.capacityBytes = options.capacityBytes ?? Infinity;
    this.faults = new DiskFaults(random);
  }

  /** How many operations that change the disk have started. */
  get operationCount(): number {
    return this.faults.operationCount;
  }

  /** How many operations wait for `runPending`. */
  get pendingOperations(): number {
    return this.pending.length;
  }

  /** Makes the next operation of this kind fail with this system error (for example "EIO"). */
  failNext(operation: DiskOperation, errno: string): void {
    this.faults.failNext(operation, errno);
  }

  /** From now on every operation fails with EIO with this probability, from 0 to 1. */
  failAtRate(rate: number): void {
    this.faults.errorRate = rate;
  }

  /**
   * Crashes the machine in the `count`-th operation from now that changes the disk. That operation and all later ones
   * throw DiskCrash.
   */
  crashAfter(count: number): void {
    this.faults.crashAfter(count);
  }

  /** Returns the disk as it is after a crash of the process or a power loss. This disk does not change. */
  crash(random: Random, kill: 'process' | 'power'): SimulatedDisk {
    const isHarsh = this.options.isHarsh ?? false;
    const names = kill === 'process' ? this.names.clone() : this.names.survivor(random, isHarsh);
    const disk = new SimulatedDisk(
      new Random(random.uint32()),
      { ...this.options, capacityBytes: this.capacityBytes },
      names,
    );
    disk.boots = this.boots + Number(kill === 'power');
    return disk;
  }

  /** @internal */
  bootId(): string {
    return `boot-${this.boots}`;
  }

  /**
   * Performs pending operations, at most `limit`, and returns their number. Their callbacks may add new ones. They
   * run in the order in which they started, or in a random order if `order` is given.
   */
  runPending(limit = Infinity, order: Random | null = null): number {
    let done = 0;
    for (; done < limit && this.pending.length > 0; done++) {
      const index = order === null ? 0 : order.below(this.pending.length);
      const [task] = this.pending.splice(index, 1);
      task();
    }
    return done;
  }

  /** Inverts one bit of a file on the disk. Bit 0 is the highest bit of the first byte. */
  flip(path: string, bit: number): void {
    const file = this.names.file(nameOf(path));
    assert(file !== undefined && bit < 8 * file.size, `there is a bit ${bit} in '${path}'`);
    file.flip(bit);
  }

  open(path: string): ReadableFile {
    const file = this.run('open', path, (name) => this.fileAt(name));
    const { size } = file;
    return {
      size,
      read: (into, start, end, position) => this.run('read', path, () => file.read(into, start, end, position)),
      close: () => {},
    };
  }

  create(path: string): WritableFile {
    return this.run('create', path, (name) => {
      const present = this.names.file(name);
      present?.truncate(0);
      return this.writable(path, present ?? this.newFile(name));
    });
  }

  append(path: string): WritableFile {
    return this.run('append', path, (name) => this.writable(path, this.names.file(name) ?? this.newFile(name)));
  }

  size(path: string): number | null {
    return this.run('size', path, (name) => this.names.file(name)?.size ?? null);
  }

  freeBytes(): number {
    return this.capacityBytes === Infinity ? Infinity : Math.max(0, this.capacityBytes - this.names.bytesUsed);
  }

  totalBytes(): number {
    return 0;
  }

  /** It stands for a real disk. */
  isInMemory(): boolean {
    return false;
  }

  modifiedMs(): null {
    return null;
  }

  touchedMs(): null {
    return null;
  }

  /** Removes the files in a directory. The directories stay, because this disk cannot remove one. */
  removeFolderLater(path: string, done: (error: Error | null) => void): void {
    const empty = (directory: string): void => {
      for (const inner of this.list(directory).map((name) => posix.join(directory, name))) {
        if (this.size(inner) === null) empty(inner);
        else this.remove(inner);
      }
    };
    this.later(() => empty(path), done);
  }

  /** This disk has no rights of users. */
  makePrivate(): void {}

  list(directory: string): string[] {
    return this.run('list', directory, (name) => {
      if (this.names.file(name) !== undefined) throw systemError('ENOTDIR');
      return this.names.list(name);
    });
  }

  makeDirectory(path: string): void {
    this.run('makeDirectory', path, (name) => {
      if (this.names.hasDirectory(name)) return;
      if (this.names.file(name) !== undefined) throw systemError('EEXIST');
      this.assertInDirectory(name);
      this.names.makeDirectory(name);
    });
  }

  rename(from: string, to: string): void {
    this.run('rename', from, (name) => {
      const target = nameOf(to);
      const file = this.fileAt(name);
      this.assertInDirectory(target);
      if (this.names.hasDirectory(target)) throw systemError('EISDIR');
      if (name !== target) this.names.rename(name, target, file);
    });
  }

  renameLater(from: string, to: string, done: (error: Error | null) => void): void {
    this.later(() => this.rename(from, to), done);
  }

  remove(path: string): void {
    this.run('remove', path, (name) => {
      if (this.names.hasDirectory(name)) throw systemError('EISDIR');
      if (this.names.file(name) !== undefined) this.names.unlink(name);
    });
  }

  removeLater(path: string, done: (error: Error | null) => void): void {
    this.later(() => this.remove(path), done);
  }

  syncDirectory(path: string, begun?: ReadonlySet<NamespaceOperation>): void {
    this.run('syncDirectory', path, (name) => {
      if (this.names.file(name) !== undefined) throw systemError('ENOTDIR');
      if (!this.names.hasDirectory(name)) throw systemError('ENOENT');
      this.names.syncDirectory(name, begun);
    });
  }

  syncDirectoryLater(path: string, done: (error: Error | null) => void): void {
    const begun = this.names.unsynced();
    this.later(() => this.syncDirectory(path, begun), done);
  }

  lock(directory: string): () => void {
    return this.run('lock', directory, (name) => {
      if (!this.names.hasDirectory(name)) throw systemError('ENOENT');
      if (this.locks.has(name)) throw new Error('another process uses it');
      const owner = Symbol(name);
      this.locks.set(name, owner);
      return () => {
        if (this.locks.get(name) === owner) this.locks.delete(name);
      };
    });
  }

  private writable(path: string, file: SimulatedFile): WritableFile {
    return new SimulatedWritableFile(file, {
      write: (buffer, start, end) => {
        const writeSome = (): void => this.write(file, buffer, start, start + this.random.below(end - start + 1));
        const effects = { whenInterrupted: writeSome, whenFailed: writeSome };
        this.run('write', path, () => this.write(file, buffer, start, end), effects);
      },
      sync: (size, cuts) =>
        this.run('sync', path, () => file.sync(size, cuts), { whenFailed: () => file.failSync(size) }),
      truncate: (size) => this.run('truncate', path, () => file.truncate(size)),
      later: (operation, done) => this.later(operation, done),
    });
  }

  private later(operation: () => void, done: (error: Error | null) => void): void {
    this.pending.push(() => done(errorOf(operation)));
    this.onPending();
  }

  /** Writes as many bytes as there is capacity for. */
  private write(file: SimulatedFile, buffer: Uint8Array, start: number, end: number): void {
    const room = this.freeBytes();
    file.append(buffer, start, Math.min(end, start + room));
    if (end - start > room) throw systemError('ENOSPC');
  }

  private run<T>(operation: DiskOperation, path: string, perform: (name: string) => T, effects?: FailureEffects): T {
    return this.faults.run(operation, path, () => perform(nameOf(path)), effects);
  }

  private fileAt(name: string): SimulatedFile {
    const file = this.names.file(name);
    if (file === undefined) throw systemError(this.names.hasDirectory(name) ? 'EISDIR' : 'ENOENT');
    return file;
  }

  private newFile(name: string): SimulatedFile {
    if (this.names.hasDirectory(name)) throw systemError('EISDIR');
    this.assertInDirectory(name);
    const file = new SimulatedFile();
    this.names.link(name, file);
    return file;
  }

  private assertInDirectory(name: string): void {
    if (!this.names.hasDirectory(posix.dirname(name))) throw systemError('ENOENT');
  }
}

/** The operations of the disk that an open file uses. */
interface FileOperations {
  write(buffer: Uint8Array, start: number, end: number): void;
  sync(size?: number, cuts?: number): void;
  truncate(size: number): void;
  later(operation: () => void, done: (error: Error | null) => void): void;
}

class SimulatedWritableFile implements WritableFile {
  private isWriting = false;
  private isClosed = false;

  constructor(
    private readonly file: SimulatedFile,
    private readonly disk: FileOperations,
  ) {}

  get size(): number {
    return this.file.size;
  }

  write(buffer: Uint8Array, start: number, end: number): void {
    this.assertIdle();
    this.disk.write(buffer, start, end);
  }

  writeLater(bytes: Uint8Array, done: (error: Error | null) => void): void {
    this.assertIdle();
    this.isWriting = true;
    this.disk.later(
      () => this.disk.write(bytes, 0, bytes.length),
      (error) => {
        this.isWriting = false;
        done(error);
      },
    );
  }

  sync(): void {
    assert(!this.isClosed, 'a closed file is not synced');
    this.disk.sync();
  }

  syncLater(done: (error: Error | null) => void): void {
    assert(!this.isClosed, 'a closed file is not synced');
    const { size, cuts } = this.file;
    this.disk.later(() => this.disk.sync(size, cuts), done);
  }

  truncate(size: number): void {
    this.assertIdle();
    assert(size <= this.file.size, 'a file is cut, not grown');
    this.disk.truncate(size);
  }

  close(): void {
    this.isClosed = true;
  }

  private assertIdle(): void {
    assert(!this.isClosed, 'a closed file is not written');
    assert(!this.isWriting, 'one write at a time');
  }
}

/**
 * The error of an operation, as its callback gets it. A DiskCrash is thrown instead: after a crash no callback runs.
 */
function errorOf(operation: () => void): Error | null {
  try {
    operation();
    return null;
  } catch (error) {
    if (error instanceof CacheError) return error;
    throw error;
  }
}
