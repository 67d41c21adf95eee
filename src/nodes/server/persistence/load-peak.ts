/**
 * LoadPeak: the most data that a load of the present files would pass through, in plain bytes, and whether new files are due because of that.
 *
 * Files do not shrink with the data, so their growth says nothing after a move or a mass deletion. A start can skip keys
 * that were deleted (load-room.ts), but not the elements that a collection has lost.
 */
import { dataBytesIn } from '../../../base';
import type { DataNode } from '../data-node';

/** Files are due if the data have shrunk by this factor, or by the smaller one if the files do not fit into memory. */
const SHRUNK_FACTOR = 1.5;
const UNFIT_FACTOR = 1.05;

export class LoadPeak {
  private bytes = 0;
  /** The same for the files that are being written. */
  private nextBytes = 0;

  constructor(private readonly node: DataNode) {}

  /** Must be called regularly. */
  note(bytes = this.node.memory.plainBytes): void {
    this.bytes = Math.max(this.bytes, bytes);
    this.nextBytes = Math.max(this.nextBytes, bytes);
  }

  /** The snapshot for the files that a start would load has begun. */
  began(): void {
    this.nextBytes = this.node.memory.plainBytes;
  }

  replaced(): void {
    this.bytes = this.nextBytes;
  }

  get hasShrunk(): boolean {
    return this.bytes > SHRUNK_FACTOR * this.node.memory.plainBytes;
  }

  /** Whether a start could exceed the memory limit, and new files would help. */
  get isUnfit(): boolean {
    const { memory, settings } = this.node;
    const { limitBytes } = memory.account;
    if (limitBytes === Infinity || this.bytes <= UNFIT_FACTOR * memory.plainBytes) return false;
    const density = memory.usedBytes() / memory.plainBytes || 1;
    return this.bytes * density > UNFIT_FACTOR * dataBytesIn(limitBytes, settings.values);
  }
}
