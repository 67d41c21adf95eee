/**
 * BacklogFiles: a range of the replication stream in temporary files, for replicas that lack more than memory can keep.
 *
 * Another thread appends to the last file, and whole files are removed from the front. Their loss costs only a full
 * synchronisation, so they are never synced. A failed write-back would then go unnoticed, and a replica would apply whatever the disk returns.
 * So the bytes are written and read in *frames* of a fixed size, whose checksums stay in memory, or in the `state` for the next process.
 */
import Denque from 'denque';
import { assert, CacheError, fileFailed, KIB, MIB, type Files, type WritableFile } from '../../base';
import { crc64 } from '../../storage';

export const FRAME_BYTES = 16 * KIB;
export const BACKLOG_FILE_BYTES = 16 * MIB;

interface Segment {
  readonly name: string;
  readonly path: string;
  readonly checksums: Uint32Array;
}

export interface BacklogFilesState {
  readonly start: number;
  readonly end: number;
  readonly segments: readonly { readonly name: string; readonly checksums: readonly number[] }[];
}

export class BacklogFiles {
  /** The offset after the last byte that can be read. */
  end: number;
  isWriting = false;
  /** Each of them but the last has BACKLOG_FILE_BYTES. */
  private readonly segments = new Denque<Segment>();
  /** The last file, unless it is full. */
  private file: WritableFile | null = null;
  private readonly unwanted: string[] = [];

  /** @param start the offset of the first byte */
  constructor(
    private readonly files: Files,
    private readonly pathOf: (name: string) => string,
    private readonly newName: () => string,
    public start: number,
  ) {
    this.end = start;
  }

  get state(): BacklogFilesState {
    const segments = this.segments.toArray().map(({ checksums, name }) => ({ name, checksums: [...checksums] }));
    // A file that has just been begun has nothing that can be read.
    return {
      start: this.start,
      end: this.end,
      segments: segments.slice(0, Math.ceil(this.bytes / BACKLOG_FILE_BYTES)),
    };
  }

  /** Takes over the files of an earlier process. @throws CacheError FILE_FAILED */
  resume({ end, segments }: BacklogFilesState): void {
    for (const { checksums, name } of segments)
      this.segments.push({ name, path: this.pathOf(name), checksums: Uint32Array.from(checksums) });
    this.end = end;
    const lastBytes = this.bytes % BACKLOG_FILE_BYTES;
    if (lastBytes === 0) return;
    this.file = this.files.append(this.segments.peekBack()!.path);
    this.file.truncate(lastBytes);
  }

  uses(name: string): boolean {
    return this.segments.toArray().some((segment) => segment.name === name);
  }

  get bytes(): number {
    return this.end - this.start;
  }

  /** The most that one `append` can take. */
  get appendBytesMax(): number {
    return BACKLOG_FILE_BYTES - (this.bytes % BACKLOG_FILE_BYTES);
  }

  has(offset: number): boolean {
    return offset >= this.start && offset < this.end;
  }

  /** Appends whole frames, which must stay unchanged until `done` is called. Nothing may be appended after an error. */
  append(frames: Uint8Array, done: (error: Error | null) => void): void {
    assert(frames.length % FRAME_BYTES === 0 && frames.length <= this.appendBytesMax, 'frames fit into their file');
    try {
      this.file ??= this.addSegment();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return done(error);
    }
    const { checksums } = this.segments.peekBack()!;
    const first = this.file.size / FRAME_BYTES;
    for (let i = 0; i < frames.length / FRAME_BYTES; i++) checksums[first + i] = checksumOf(frames, i);
    this.isWriting = true;
    this.file.writeLater(frames, (error) => {
      this.isWriting = false;
      if (error === null) this.end += frames.length;
      if (this.file?.size === BACKLOG_FILE_BYTES) this.closeFile();
      done(error);
    });
  }

  /**
   * Reads as many frames as fit into `buffer`. Returns the part of it with the bytes from `offset` on.
   * @throws CacheError FILE_FAILED
   */
  read(offset: number, buffer: Uint8Array): Uint8Array {
    const { checksums, path } = this.segments.peekAt(Math.floor((offset - this.start) / BACKLOG_FILE_BYTES))!;
    const skipped = (offset - this.start) % FRAME_BYTES;
    const position = ((offset - this.start) % BACKLOG_FILE_BYTES) - skipped;
    const length = Math.min(buffer.length, BACKLOG_FILE_BYTES - position, this.end - offset + skipped);
    const file = this.files.open(path);
    try {
      file.read(buffer, 0, length, position);
    } finally {
      file.close();
    }
    for (let i = 0; i < length / FRAME_BYTES; i++) {
      if (checksumOf(buffer, i) !== checksums[position / FRAME_BYTES + i])
        throw fileFailed('read', path, new Error('it has changed since it was written'));
    }
    return buffer.subarray(skipped, length);
  }

  /** Removes the files that have nothing from `offset` on. */
  removeBefore(offset: number): void {
    while (this.start + BACKLOG_FILE_BYTES <= Math.min(offset, this.end)) {
      this.start += BACKLOG_FILE_BYTES;
      this.removeLater(this.segments.shift()!.path);
    }
  }

  /** Removes all files. Nothing can be read or appended afterwards. */
  close(): void {
    this.closeFile();
    while (!this.segments.isEmpty()) this.removeLater(this.segments.shift()!.path);
  }

  private addSegment(): WritableFile {
    const name = this.newName();
    const path = this.pathOf(name);
    const file = this.files.create(path);
    this.segments.push({ name, path, checksums: new Uint32Array(BACKLOG_FILE_BYTES / FRAME_BYTES) });
    return file;
  }

  /** Leaves the files for the next process. */
  closeFile(): void {
    try {
      this.file?.close();
    } catch (error) {
      // If bytes were lost, their checksums will show it.
      if (!(error instanceof CacheError)) throw error;
    }
    this.file = null;
  }

  /** Files are removed one at a time, because hundreds of them would occupy the threads that sync the append-only file. */
  private removeLater(path: string): void {
    const { files, unwanted } = this;
    const removed = (): void => {
      unwanted.shift();
      if (unwanted.length > 0) files.removeLater(unwanted[0], removed);
    };
    unwanted.push(path);
    if (unwanted.length === 1) files.removeLater(path, removed);
  }
}

const crc = new Uint32Array(2);

function checksumOf(frames: Uint8Array, index: number): number {
  crc64(frames, index * FRAME_BYTES, (index + 1) * FRAME_BYTES, crc.fill(0));
  return crc[0];
}
