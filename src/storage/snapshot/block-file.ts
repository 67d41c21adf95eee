/**
 * BlockFile: a file whose blocks are written by other threads while its content is still being produced.
 *
 * The content is copied into blocks of 256 KiB. `advance` starts to
 * write the next full block if the disk is idle. The file is synced every 32 MiB, so that the last sync is
 * short. After the last byte, the file is synced and closed, and `ended` is called. The file is created with
 * its first block.
 *
 * Memory is limited: the producer checks `isBehind` and pauses. Data that cannot wait is accepted up to a
 * limit; beyond it the file fails.
 */
import { assert, buffers, CacheError, copyBytes, type ByteSink, type Files, type WritableFile } from '../../base';

const BLOCK_BYTES = 256 * 1024;
/** Number of full blocks from which the file counts as behind: 4 MiB. */
const BLOCKS_BEHIND = 16;
/** The file fails when more full blocks than this are waiting: 128 MiB. */
const BLOCKS_MAX = 512;
const SYNC_EVERY_BYTES = 32 * 1024 * 1024;

interface Block {
  readonly bytes: Uint8Array;
  length: number;
}

export class BlockFile implements ByteSink {
  /** Number of bytes accepted so far. */
  takenBytes = 0;
  /** Whether far too much data has waited. The disk has then reported no error. */
  hasOverflowed = false;

  private file: WritableFile | null = null;
  private block: Block | null = null;
  private readonly full: Block[] = [];
  private readonly spare: Block[] = [];
  private isWriting = false;
  private isSyncing = false;
  private syncedBytes = 0;
  private isComplete = false;
  private isOver = false;
  /** The error that is reported when the running write has returned. */
  private failure: Error | null = null;

  constructor(
    private readonly files: Files,
    private readonly path: string,
    /**
     * Called once: with null when the file is complete, durable and closed, or with the error. Not called
     * after `abandon`.
     */
    private readonly ended: (error: Error | null) => void,
  ) {}

  /** Whether so much data is waiting for the disk that the producer should pause. */
  get isBehind(): boolean {
    return this.full.length >= BLOCKS_BEHIND;
  }

  /** The accepted bytes that are not on their way to the disk yet. */
  get waitingBytes(): number {
    return this.full.length * BLOCK_BYTES + (this.block?.length ?? 0);
  }

  /** Throws FILE_FAILED if far too much data is waiting. */
  write(bytes: Uint8Array): boolean {
    if (this.full.length > BLOCKS_MAX) {
      this.hasOverflowed = true;
      throw new CacheError('FILE_FAILED', `${this.path} cannot be written as fast as keys change`);
    }
    this.takenBytes += bytes.length;
    for (let at = 0; at < bytes.length;) {
      const block = (this.block ??= this.spare.pop() ?? makeBlock());
      const end = Math.min(bytes.length, at + BLOCK_BYTES - block.length);
      block.length = copyBytes(bytes, at, end, block.bytes, block.length);
      at = end;
      if (block.length < BLOCK_BYTES) continue;
      this.full.push(block);
      this.block = null;
    }
    return true;
  }

  /** Marks the content as complete; `advance` will then finish the file. */
  complete(): void {
    if (this.block !== null) this.full.push(this.block);
    this.block = null;
    this.isComplete = true;
  }

  /** Starts the next write or sync on another thread, if none is running. */
  advance(): void {
    if (this.isOver || this.isWriting) return;
    try {
      const block = this.full.shift();
      if (block !== undefined) this.writeLater(block);
      else if (this.isComplete && !this.isSyncing) this.syncLater();
    } catch (error) {
      this.fail(error as Error);
    }
  }

  /**
   * Writes all waiting blocks synchronously. After `complete` it also syncs and closes the file. Throws
   * FILE_FAILED. Does not call `ended`.
   */
  writeNow(): void {
    const file = this.opened();
    for (const block of this.full.splice(0)) {
      file.write(block.bytes, 0, block.length);
      this.reuse(block);
    }
    if (!this.isComplete) return;
    file.sync();
    this.end();
    file.close();
  }

  /** Cancels the file. It is removed as soon as no other thread uses it. */
  abandon(): void {
    this.failure = null;
    this.end();
    // The process may end before the write does. The final save of a shutdown may also need the room.
    if (this.isWriting || this.isSyncing) this.files.removeLater(this.path, () => undefined);
    this.removeIfFree();
  }

  /**
   * Cancels the file, and frees its memory at once. `ended` waits for a write that hangs, because each new attempt would
   * take one more of the few threads that do all work on files.
   */
  fail(error: Error): void {
    this.abandon();
    this.failure = this.isWriting ? error : null;
    if (!this.isWriting) this.ended(error);
  }

  /** Releases all blocks except the one that another thread is writing; `reuse` will release that one. */
  private end(): void {
    this.isOver = true;
    const { block, full, spare } = this;
    for (const { bytes } of [...full.splice(0), ...spare.splice(0)]) buffers.release(bytes);
    if (block !== null) buffers.release(block.bytes);
    this.block = null;
  }

  private writeLater(block: Block): void {
    const file = this.opened();
    this.isWriting = true;
    file.writeLater(block.bytes.subarray(0, block.length), (error) => {
      this.isWriting = false;
      this.reuse(block);
      if (!this.isOver && error === null && file.size - this.syncedBytes >= SYNC_EVERY_BYTES && !this.isSyncing) {
        this.syncLater();
      }
      this.goOn(error);
    });
  }

  private syncLater(): void {
    const file = this.opened();
    const isLast = this.isComplete && this.full.length === 0 && !this.isWriting;
    const { size } = file;
    this.isSyncing = true;
    file.syncLater((error) => {
      this.isSyncing = false;
      this.syncedBytes = size;
      if (isLast && error === null && !this.isOver) this.finish(file);
      else this.goOn(error);
    });
  }

  private finish(file: WritableFile): void {
    assert(file.size === this.takenBytes, 'a snapshot is written completely');
    try {
      file.close();
    } catch (error) {
      this.fail(error as Error);
      return;
    }
    this.end();
    this.ended(null);
  }

  private goOn(error: Error | null): void {
    const { failure } = this;
    if (failure !== null) this.fail(failure);
    else if (this.isOver) this.removeIfFree();
    else if (error !== null) this.fail(error);
    else this.advance();
  }

  private opened(): WritableFile {
    return (this.file ??= this.files.create(this.path));
  }

  private reuse(block: Block): void {
    block.length = 0;
    if (!this.isOver && this.spare.length < BLOCKS_BEHIND) this.spare.push(block);
    else buffers.release(block.bytes);
  }

  private removeIfFree(): void {
    if (this.file === null || this.isWriting || this.isSyncing) return;
    // Errors are ignored: at worst a file name remains, and the next start cleans the directory.
    try {
      this.file.close();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
    }
    this.file = null;
    this.files.removeLater(this.path, () => undefined);
  }
}

function makeBlock(): Block {
  return { bytes: buffers.take(BLOCK_BYTES), length: 0 };
}
