/**
 * LoadRoom: keeps the load of the files at a start within `memory-limit`, if the final data fit.
 *
 * The periodic work does not run before the data are loaded. So the load pauses for each of these, in this order:
 *
 *   1. The memory of deleted values is freed.
 *   2. If memory is tight, a *search* reads the rest of the files, and deletes now what they delete later (early-deletions.ts).
 *   3. The memory is compacted.
 *
 * A search is slow. So after one that has freed little, the data must grow before the next begins, and twice as much each time.
 */
import type { DataNode } from '../data-node';
import type { Loading } from './loading';

// These two are shares of the margin that the process keeps free below `memory-limit`.
/** A search cannot begin within a transaction. It is tried again when the data have grown by this. */
const RETRY_SHARE = 1 / 256;
/** A search must free more than this to be worth its time. */
const WORTHWHILE_SHARE = 1 / 4;

export class LoadRoom {
  /** The steps of the search that runs. */
  private search: Iterator<void, void> | null = null;
  private usedBytesBeforeSearch = 0;
  /** The next search begins only when the data have this size. */
  private nextSearchAtBytes = 0;
  /** The growth that was demanded after the last search. */
  private backOffBytes = 0;

  constructor(
    private readonly node: DataNode,
    private readonly loading: Loading,
  ) {}

  /** Makes room until the time is up. Returns true if the load may go on. @throws what `Loading.step` throws */
  make(isTimeUp: () => boolean): boolean {
    const { keyspace, memory, persistence, world } = this.node;
    persistence.loadPeak.note();
    keyspace.reclaim(isTimeUp);
    if (keyspace.needsReclaim) return false;
    if (this.search !== null) {
      const { done } = this.search.next();
      // The gain of a search is known only when the values that it has deleted are freed.
      if (done === true && !keyspace.needsReclaim) this.endSearch();
      return false;
    }
    memory.account.check(world.clock.monotonicMs());
    if (this.isSearchDue) this.beginSearch(isTimeUp);
    if (this.search !== null) return false;
    if (!keyspace.compactor.isRunning) return true;
    keyspace.compactor.run(isTimeUp);
    return false;
  }

  get isSearchDue(): boolean {
    const { memory } = this.node;
    return memory.account.isTight && memory.usedBytes() >= this.nextSearchAtBytes;
  }

  /** Closes the file that a search has open. */
  close(): void {
    this.search?.return?.();
  }

  private beginSearch(isTimeUp: () => boolean): void {
    const { memory } = this.node;
    this.usedBytesBeforeSearch = memory.usedBytes();
    this.search = this.loading.deleteEarly(isTimeUp);
    if (this.search === null)
      this.nextSearchAtBytes = this.usedBytesBeforeSearch + RETRY_SHARE * memory.account.marginBytes;
  }

  private endSearch(): void {
    const { memory, world } = this.node;
    this.search = null;
    const freedBytes = this.usedBytesBeforeSearch - memory.usedBytes();
    const worthwhileBytes = WORTHWHILE_SHARE * memory.account.marginBytes;
    this.backOffBytes = freedBytes > worthwhileBytes ? 0 : Math.max(worthwhileBytes, 2 * this.backOffBytes);
    this.nextSearchAtBytes = this.usedBytesBeforeSearch + this.backOffBytes;
    if (freedBytes <= 0) return;
    world.log(
      'notice',
      `To stay within 'memory-limit', ${freedBytes} bytes that the files delete later are deleted now`,
    );
  }
}
