/**
 * LoadRoom: keeps the load at a start within `memory-limit`, if the final data fit.
 *
 * No periodic work runs before the data are loaded. So the load pauses while deleted values are freed, and while memory is
 * compacted. If memory is tight all the same, it reads ahead, and deletes what the files are going to delete (early-deletions.ts).
 * Each such search reads the rest of the files, so those that gain little become rarer.
 */
import type { DataNode } from '../data-node';
import type { Loading } from './loading';

/** A search cannot begin within a transaction, and is tried again after a little growth. */
const RETRIES_PER_MARGIN = 256;

export class LoadRoom {
  private search: Iterator<void, void> | null = null;
  /** The size of the data when the search began, and that from which the next one may begin. */
  private bytesBefore = 0;
  private nextSearchBytes = 0;
  private pauseBytes = 0;

  constructor(
    private readonly node: DataNode,
    private readonly loading: Loading,
  ) {}

  /** Works until the time is up, if that is needed. Returns whether the load may go on. @throws what `Loading.step` throws */
  make(isTimeUp: () => boolean): boolean {
    const { keyspace, memory, persistence, world } = this.node;
    persistence.loadPeak.note();
    keyspace.reclaim(isTimeUp);
    if (keyspace.needsReclaim) return false;
    if (this.search !== null) return this.goOn(this.search);
    memory.account.check(world.clock.monotonicMs());
    if (this.isSearchDue) {
      this.bytesBefore = memory.usedBytes();
      this.search = this.loading.deleteEarly(isTimeUp);
      if (this.search !== null) return false;
      this.nextSearchBytes = this.bytesBefore + memory.account.marginBytes / RETRIES_PER_MARGIN;
    }
    if (!keyspace.compactor.isRunning) return true;
    keyspace.compactor.run(isTimeUp);
    return false;
  }

  get isSearchDue(): boolean {
    const { memory } = this.node;
    return memory.account.isTight && memory.usedBytes() >= this.nextSearchBytes;
  }

  close(): void {
    this.search?.return?.();
  }

  private goOn(search: Iterator<void, void>): false {
    const { keyspace, memory, world } = this.node;
    if (search.next().done !== true || keyspace.needsReclaim) return false;
    this.search = null;
    const freedBytes = this.bytesBefore - memory.usedBytes();
    const pauseBytesMin = memory.account.marginBytes / 4;
    this.pauseBytes = freedBytes > pauseBytesMin ? 0 : Math.max(pauseBytesMin, 2 * this.pauseBytes);
    this.nextSearchBytes = this.bytesBefore + this.pauseBytes;
    if (freedBytes > 0)
      world.log(
        'notice',
        `To stay within 'memory-limit', ${freedBytes} bytes that the files delete later are deleted now`,
      );
    return false;
  }
}
