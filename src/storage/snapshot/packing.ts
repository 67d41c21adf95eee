/**
 * Packing: runs a walk, and takes its output through a packer to a sink. With a thread, the main thread only copies:
 *
 *   walk → queue → packer, on the thread → queue → sink
 *
 * If the thread does not start, the packer runs in line. If it fails later, so does the snapshot.
 *
 * The walk pauses while the sink or the thread is behind. Pre-images cannot wait, and still go to the sink.
 */
import { CacheError, KIB, Output, type ByteSink } from '../../base';
import { BLOCK_BYTES, copyShared, type BlockQueue } from '../jobs/block-queue';
import { LAST_BLOCK, type JobThread, type JobThreads } from '../jobs/job';
import type { Keyspace } from '../keyspace';
import { itemLayouts } from '../rdb/layouts';
import { CommandFormat } from './command-format';
import { packerOf, type Packer, type PackPlan } from './packers';
import { RdbFormat, type RdbFormatOptions } from './rdb-format';
import { SnapshotWalk } from './walk';

/** So many bytes are packed in line between two looks at the clock. They take about 0.1 ms. */
const PORTION_BYTES = 32 * KIB;
/** Up to so many bytes of pre-images are taken although the time is up. Otherwise they would pile up under long turns. */
const CATCH_UP_BYTES = 256 * KIB;

/** The tags of blocks that are not the last: whether one ends with a whole command. */
const CUT = 0;
const WHOLE = 1;

export interface SnapshotOptions extends RdbFormatOptions {
  /** The format of the file. */
  readonly kind: 'rdb' | 'commands';
  /** Whether an RDB file ends with its CRC (`rdbchecksum`) or with zeros. */
  readonly checksum: boolean;
}

export interface SnapshotSink extends ByteSink {
  /** Whether so much data is waiting that the walk should pause. */
  readonly isBehind: boolean;
  /** @internal */
  readonly waitingBytes?: number;
}

export class Packing {
  /** Whether the sink has received everything. */
  isDone = false;
  /** Whether its thread has failed in the middle. */
  hasLostThread = false;
  /** Null if the snapshot has no keys. */
  readonly walk: SnapshotWalk | null;
  private readonly out: Output;
  private readonly plan: PackPlan;
  private isWalking: boolean;
  /** They are asked at the first `run`, so that the command which begins a snapshot is quick. */
  private threads: JobThreads | undefined;
  private thread: JobThread | null = null;
  /** Null while there is a thread. */
  private packer: Packer | null = null;
  private isInputComplete = false;
  private takenBytes = 0;
  private readonly received = new Output();
  private readonly queued: ByteSink = {
    write: (bytes) => {
      this.thread!.input.append(bytes);
      return true;
    },
  };

  /** Begins the walk, in O(1). */
  constructor(
    private readonly keyspace: Keyspace,
    options: SnapshotOptions & { readonly isWithoutKeys?: boolean },
    private readonly sink: SnapshotSink,
  ) {
    const { aux, checksum, compresses, functions, isWithoutKeys = false, kind, threads } = options;
    const rdb = kind === 'rdb' ? new RdbFormat(keyspace, { ...options, compresses: false }) : null;
    const format = rdb ?? new CommandFormat(keyspace, functions, aux);
    this.isWalking = !isWithoutKeys;
    this.walk = isWithoutKeys ? null : new SnapshotWalk(keyspace, format);
    this.out = this.walk?.out ?? new Output();
    if (isWithoutKeys) {
      format.begin(this.out);
      format.end(this.out);
    }
    const layouts = rdb !== null && compresses ? itemLayouts(keyspace.types.all, rdb.fileVersion) : null;
    this.plan = { kind, layouts, checksum };
    this.threads = isWithoutKeys ? undefined : threads;
  }

  /** Works until `isTimeUp`, or until it would have to wait. After an error, the caller must abandon it. */
  run(isTimeUp: () => boolean): void {
    const { out } = this;
    const caughtUpAt = this.takenBytes + CATCH_UP_BYTES;
    let isLate = false;
    const isPortionOver = (): boolean => (isLate = isTimeUp()) || out.length >= PORTION_BYTES;
    if (!this.isReady()) return;
    do {
      const mayWalk = this.isWalking && !isLate && !this.sink.isBehind && out.length < PORTION_BYTES;
      if (mayWalk) this.isWalking = !this.walk!.run(isPortionOver);
      const hasMoved = this.thread === null ? this.packInLine() : this.exchange(this.thread);
      if (!mayWalk && !hasMoved) return;
      if (!mayWalk) isLate ||= isTimeUp();
    } while (!this.isDone && (!isLate || ((out.length > 0 || !this.isWalking) && this.takenBytes < caughtUpAt)));
  }

  /** Makes it work in line. It must not have run yet. */
  dropThread(): void {
    this.threads = undefined;
    this.thread?.stop();
    this.thread = null;
  }

  abandon(): void {
    if (this.isWalking) this.walk!.abandon();
    this.isWalking = false;
    this.out.clear();
    this.dropThread();
  }

  private isReady(): boolean {
    this.thread ??= this.threads?.start({ kind: 'pack', plan: this.plan }, this.keyspace.arena.usedBytes) ?? null;
    this.threads = undefined;
    const state = this.thread?.state;
    if (state !== 'failed') return state !== 'starting';
    this.hasLostThread = this.takenBytes > 0;
    if (this.hasLostThread) throw new CacheError('FILE_FAILED', 'the thread that packs the snapshot has failed');
    this.dropThread();
    return true;
  }

  /** Returns whether there was anything to do. */
  private packInLine(): boolean {
    const packer = (this.packer ??= packerOf(this.plan, this.sink));
    const count = this.take(packer, PORTION_BYTES);
    if (this.out.length > 0) return true;
    this.isDone = !this.isWalking;
    packer.pause(this.isDone);
    return count > 0;
  }

  /** Moves at most one block in each direction. Returns whether there was anything to do. */
  private exchange({ input, output }: JobThread): boolean {
    const hasSent = !this.isInputComplete && this.send(input);
    if (!output.hasBlock) return hasSent;
    const { received } = this;
    const { block } = output;
    // A sink may keep the memory that it gets.
    received.reserve(block.length);
    received.position = copyShared(block, received.buffer, 0);
    this.isDone = output.tag === LAST_BLOCK;
    this.takenBytes += block.length;
    output.release();
    received.flush(this.sink);
    if (this.isDone) this.dropThread();
    return true;
  }

  private send(input: BlockQueue): boolean {
    const { room } = input;
    if (room === 0) return false;
    const count = this.take(this.queued, room);
    const isWhole = this.out.length === 0;
    this.isInputComplete = isWhole && !this.isWalking;
    if (this.isInputComplete) input.publish(LAST_BLOCK);
    else if (input.filled > BLOCK_BYTES - PORTION_BYTES) input.publish(isWhole ? WHOLE : CUT);
    return count > 0;
  }

  private take(sink: ByteSink, bytesMax: number): number {
    const count = Math.min(this.out.length, bytesMax);
    this.out.flushFirst(sink, count);
    this.takenBytes += count;
    return count;
  }
}

/** The job. */
export function packBlocks(plan: PackPlan, input: BlockQueue, output: BlockQueue): void {
  const packer = packerOf(plan, {
    write(bytes) {
      for (let at = 0; at < bytes.length;) {
        output.waitForRoom();
        const part = bytes.subarray(at, at + output.room);
        output.append(part);
        at += part.length;
        if (output.filled === BLOCK_BYTES) output.publish(CUT);
      }
      return true;
    },
  });
  const piece = Buffer.allocUnsafeSlow(BLOCK_BYTES);
  for (let tag = CUT; tag !== LAST_BLOCK;) {
    if (!input.waitForBlock(Infinity)) continue;
    const length = copyShared(input.block, piece, 0);
    ({ tag } = input);
    input.release();
    if (length > 0) packer.write(piece.subarray(0, length));
    if (tag !== CUT) packer.pause(tag === LAST_BLOCK);
  }
  output.waitForRoom();
  output.publish(LAST_BLOCK);
}
