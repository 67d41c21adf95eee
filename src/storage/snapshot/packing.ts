/**
 * Packing: runs a walk, and takes its output through a packer to a sink. With a thread, the main thread only copies:
 *
 *   walk → queue → packer, on the thread → queue → sink
 *
 * Without a thread, the walk compresses the strings itself, and a packer in line only adds the checksums. That is so if
 * the thread does not start, and after it has handed its work over (`freeCore`). If it fails midway, so does the snapshot.
 *
 * The walk pauses while the sink or the thread is behind. Pre-images cannot wait, and still go to the sink.
 */
import { CacheError, KIB, MIB, Output, type ByteSink } from '../../base';
import { BLOCK_BYTES, copyShared, type BlockQueue } from '../jobs/block-queue';
import { LAST_BLOCK, resultIn, sendResult, type JobThread, type JobThreads } from '../jobs/job';
import type { Keyspace } from '../keyspace';
import { itemLayouts } from '../rdb/layouts';
import { CommandFormat } from './command-format';
import { LARGE_LIMITS } from './frozen';
import { packerOf, type Packer, type PackerState, type PackPlan } from './packers';
import { RdbFormat, type RdbFormatOptions } from './rdb-format';
import { SnapshotWalk } from './walk';

/** So many bytes are packed in line between two looks at the clock. They take about 10 µs. */
const PORTION_BYTES = 16 * KIB;
/** While more than `aboveBytes` of pre-images wait, a slice takes `bytes` of them although its time is up. */
const CATCH_UP = { aboveBytes: 4 * MIB, bytes: 256 * KIB };
/** Compressing a collection of this size takes about 50 µs. As commands, its parts would make the file larger. */
const RDB_LIMITS = { ...LARGE_LIMITS, collectionBytes: 16 * KIB };

/** The tags of blocks that are not the last: whether one ends with a whole command. */
const CUT = 0;
const WHOLE = 1;
/** After a block with this tag, the thread ends with the state of its packer. */
const HAND_OVER = 2;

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
  private readonly rdb: RdbFormat | null;
  private isWalking: boolean;
  /** They are asked at the first `run`, so that the command which begins a snapshot is quick. */
  private threads: JobThreads | undefined;
  private thread: JobThread | null = null;
  /** Null while there is a thread. */
  private packer: Packer | null = null;
  /** The tag with which the input of the thread has ended; null until then. */
  private lastTag: number | null = null;
  private needsCore = false;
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
    const rdb = kind === 'rdb' ? new RdbFormat(keyspace, options) : null;
    const format = rdb ?? new CommandFormat(keyspace, functions, aux);
    this.rdb = rdb;
    this.isWalking = !isWithoutKeys;
    this.walk = isWithoutKeys ? null : new SnapshotWalk(keyspace, format, rdb === null ? LARGE_LIMITS : RDB_LIMITS);
    this.out = this.walk?.out ?? new Output();
    if (isWithoutKeys) {
      format.begin(this.out);
      format.end(this.out);
    }
    const layouts = rdb !== null && compresses ? itemLayouts(keyspace.types.all, rdb.fileVersion) : null;
    this.plan = { kind, layouts, checksum };
    this.threads = isWithoutKeys ? undefined : threads;
  }

  /** The memory that the snapshot takes now: old values, marks, output that waits, and the thread. */
  get memoryBytes(): number {
    const { keyspace, sink, thread, walk } = this;
    return (
      (walk?.earlyBytes ?? 0) + keyspace.walks.retainedBytes + (sink.waitingBytes ?? 0) + (thread?.memoryBytes ?? 0)
    );
  }

  /** Works until `isTimeUp`, or until it would have to wait. After an error, the caller must abandon it. */
  run(isTimeUp: () => boolean): void {
    const { out } = this;
    const caughtUpAt = this.takenBytes + CATCH_UP.bytes;
    let isLate = false;
    const isPortionOver = (): boolean => (isLate = isTimeUp()) || out.length >= PORTION_BYTES;
    if (!this.isReady()) return;
    do {
      const mayWalk = this.isWalking && !isLate && !this.sink.isBehind && out.length < PORTION_BYTES;
      if (mayWalk) this.isWalking = !this.walk!.run(isPortionOver);
      const hasMoved = this.thread === null ? this.packInLine() : this.exchange(this.thread);
      if (!mayWalk && !hasMoved) return;
      isLate ||= isTimeUp();
    } while (!this.isDone && (!isLate || (out.length > CATCH_UP.aboveBytes && this.takenBytes < caughtUpAt)));
  }

  /** Continues without the thread as soon as possible, if that takes the last core. */
  freeCore(): void {
    this.needsCore = this.thread?.takesLastCore === true;
    if (this.needsCore && this.takenBytes === 0) this.dropThread();
  }

  /** Makes it work in line. The thread must not have any of its bytes. */
  dropThread(): void {
    this.threads = undefined;
    this.thread?.stop();
    this.thread = null;
    this.rdb?.setCompressing(this.plan.layouts !== null);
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
    if (this.thread !== null) this.rdb?.setCompressing(false);
    const state = this.thread?.state;
    if (state !== 'failed') return state !== 'starting';
    this.hasLostThread = this.takenBytes > 0;
    if (this.hasLostThread) throw new CacheError('FILE_FAILED', 'the thread that packs the snapshot has failed');
    this.dropThread();
    return true;
  }

  /** Returns whether there was anything to do. */
  private packInLine(): boolean {
    const packer = (this.packer ??= this.packerInLine());
    const count = this.take(packer, PORTION_BYTES);
    if (this.out.length > 0) return true;
    this.isDone = !this.isWalking;
    packer.pause(this.isDone);
    return count > 0;
  }

  private packerInLine(state?: PackerState): Packer {
    return packerOf({ ...this.plan, layouts: null }, this.sink, state);
  }

  /** Moves at most one block in each direction. Returns whether there was anything to do. */
  private exchange({ input, output }: JobThread): boolean {
    const hasSent = this.lastTag === null && this.send(input);
    if (!output.hasBlock) return hasSent;
    if (output.tag === LAST_BLOCK && this.lastTag === HAND_OVER) {
      this.packer = this.packerInLine(resultIn(output) as PackerState);
      this.dropThread();
      return true;
    }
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
    if (isWhole && !this.isWalking) this.lastTag = LAST_BLOCK;
    else if (this.needsCore) this.lastTag = HAND_OVER;
    if (this.lastTag !== null) input.publish(this.lastTag);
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
  let tag = CUT;
  while (tag === CUT || tag === WHOLE) {
    if (!input.waitForBlock(Infinity)) continue;
    const length = copyShared(input.block, piece, 0);
    ({ tag } = input);
    input.release();
    if (length > 0) packer.write(piece.subarray(0, length));
    if (tag === WHOLE || tag === LAST_BLOCK) packer.pause(tag === LAST_BLOCK);
  }
  const state = tag === HAND_OVER ? packer.handOver() : null;
  output.waitForRoom();
  output.publish(state === null ? LAST_BLOCK : CUT);
  if (state !== null) sendResult(output, state);
}
