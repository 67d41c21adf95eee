/**
 * KeyQueue: the names of changed keys, oldest first, each with the time of its first change (monotonic ms).
 *
 * Its head and its tail are in memory, and have each name once. A full tail becomes a *segment*, a file of the spool.
 * Segments are not synced, because no later process reads them. Names that do not fit on the disk, or that the disk does
 * not return intact, are reported as dropped.
 */
import { join } from 'node:path';
import { assert, CacheError, NameMap, type Files } from '../../base';
import { crc32 } from '../../slots';
import type { KeyName } from './key-name';

/** What a name costs in a Map besides its characters. */
const ENTRY_BYTES = 96;
const SEGMENT_NAME = /^keys-\d+\.spool$/;

export type QueuedKey = [name: KeyName, sinceMs: number];

export interface QueueOptions {
  readonly files: Files;
  readonly directory: string;
  readonly memoryBytesMax: number;
  readonly diskBytesMax: number;
  readonly dropped: (count: number, reason: string) => void;
}

interface Segment {
  readonly path: string;
  readonly count: number;
  readonly bytes: number;
  readonly crc: number;
  readonly oldestMs: number;
}

export class KeyQueue {
  length = 0;
  spooledBytes = 0;
  private head = new NameMap<KeyName, number>();
  /** A new iterator for each batch would have to pass all deleted entries. */
  private reader = this.head.entries();
  private tail = new NameMap<KeyName, number>();
  private tailBytes = 0;
  private readonly segments: Segment[] = [];
  private segmentsWritten = 0;
  private isClosed = false;

  constructor(private readonly options: QueueOptions) {}

  /** Since when the oldest name waits; Infinity if the queue is empty. */
  get oldestMs(): number {
    return Math.min(firstTimeOf(this.head), this.segments.at(0)?.oldestMs ?? Infinity, firstTimeOf(this.tail));
  }

  /** Does not see names on the disk. */
  has(name: KeyName): boolean {
    return this.head.has(name) || this.tail.has(name);
  }

  add(name: KeyName, sinceMs: number): void {
    if (this.isClosed || this.has(name)) return;
    this.tail.set(name, sinceMs);
    this.length++;
    this.tailBytes += name.length + ENTRY_BYTES;
    if (this.tailBytes > this.options.memoryBytesMax / 2) this.spool(this.takeTail());
  }

  /** Removes up to so many names, all different. */
  take(count: number): QueuedKey[] {
    if (this.head.size === 0) {
      const segment = this.segments.shift();
      this.head = segment === undefined ? this.takeTail() : this.load(segment);
      this.reader = this.head.entries();
    }
    const taken = Array.from({ length: Math.min(count, this.head.size) }, () => this.reader.next().value!);
    for (const [name] of taken) this.head.delete(name);
    this.length -= taken.length;
    assert(this.length >= this.head.size + this.tail.size, 'each queued name is counted');
    return taken;
  }

  close(): void {
    this.isClosed = true;
    for (const { path } of this.segments.splice(0)) this.remove(path);
  }

  private takeTail(): NameMap<KeyName, number> {
    const { tail } = this;
    this.tail = new NameMap();
    this.tailBytes = 0;
    return tail;
  }

  private spool(names: Map<KeyName, number>): void {
    const { directory, diskBytesMax, files } = this.options;
    const path = join(directory, `keys-${this.segmentsWritten++}.spool`);
    try {
      const data = Buffer.from(JSON.stringify([...names.keys()]), 'latin1');
      if (this.spooledBytes + data.length > diskBytesMax)
        return this.drop(names.size, 'the spool has reached mirror-spool-bytes');
      withFile(files.create(path), (file) => file.write(data, 0, data.length));
      this.segments.push({
        path,
        count: names.size,
        bytes: data.length,
        crc: crc32(data, 0, data.length),
        oldestMs: firstTimeOf(names),
      });
      this.spooledBytes += data.length;
    } catch (error) {
      this.remove(path);
      this.drop(names.size, (error as Error).message);
    }
  }

  private load({ bytes, count, crc, oldestMs, path }: Segment): NameMap<KeyName, number> {
    const data = Buffer.alloc(bytes);
    try {
      withFile(this.options.files.open(path), (file) => file.read(data, 0, bytes, 0));
      if (crc32(data, 0, bytes) !== crc) throw new CacheError('FILE_FAILED', `'${path}' is damaged`);
      return new NameMap((JSON.parse(data.toString('latin1')) as KeyName[]).map((name) => [name, oldestMs]));
    } catch (error) {
      this.drop(count, (error as Error).message);
      return new NameMap();
    } finally {
      this.spooledBytes -= bytes;
      this.remove(path);
    }
  }

  private drop(count: number, reason: string): void {
    this.length -= count;
    this.options.dropped(count, reason);
  }

  private remove(path: string): void {
    try {
      this.options.files.remove(path);
    } catch {
      // The next start removes it.
    }
  }
}

/** Removes what an earlier process has left. */
export function removeSegments(files: Files, directory: string): void {
  for (const name of files.list(directory)) if (SEGMENT_NAME.test(name)) files.remove(join(directory, name));
}

function firstTimeOf(names: ReadonlyMap<KeyName, number>): number {
  return names.values().next().value ?? Infinity;
}

function withFile<File extends { close(): void }>(file: File, use: (file: File) => void): void {
  try {
    use(file);
  } finally {
    file.close();
  }
}
