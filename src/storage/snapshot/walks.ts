/**
 * Walks: the running snapshot walks, as the rest of the keyspace sees them.
 *
 * Observers of the keyspace are notified about keys. In addition, this class receives notifications about the
 * elements of large values, and about deleted data that a walk still needs. Deleted values and flushed tables
 * are kept here until no walk needs them, and are then freed in pieces. While no walk is running, the only
 * cost is a check of `isAny`.
 */
import type { Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Reclaimer, ReclaimJob } from '../memory/reclaimer';
import { STRING_PAGE_BYTES, type Frozen } from './frozen';

/** The methods of a walk that this class calls. */
export interface Walk {
  /** Called before a key is changed. */
  keyChanging(database: Database, key: Bytes): void;
  /** The frozen value with this root, if the walk has one that is not completely written. */
  frozenOf(root: Address): Frozen | undefined;
  /** @internal A frozen value has saved so many more bytes. */
  frozenGrew?(bytes: number): void;
  /** Ends the walk because it could not save the old state. The change itself continues. */
  failed(error: Error): void;
}

/** Deleted data, and the job that frees them. */
interface Retained {
  readonly job: ReclaimJob;
  readonly values: number;
  readonly bytes: number;
}

export class Walks {
  isAny = false;
  /** What changes have made the walks write early or copy, since the start. */
  preImageBytes = 0;
  /** An estimate of the deleted data that are kept for the walks. */
  retainedBytes = 0;
  private walks: readonly Walk[] = [];
  /** Deleted values that are still frozen, by root. */
  private readonly retained = new Map<Address, Retained>();
  /** What was flushed since the oldest walk began. */
  private readonly postponed: Retained[] = [];

  constructor(private readonly reclaimer: Reclaimer) {}

  add(walk: Walk): void {
    this.walks = [...this.walks, walk];
    this.isAny = true;
  }

  /** Removes a walk, which must have written or released its frozen values. */
  remove(walk: Walk): void {
    this.walks = this.walks.filter((each) => each !== walk);
    this.isAny = this.walks.length > 0;
    if (this.isAny) return;
    for (const data of this.postponed.splice(0)) this.free(data);
  }

  /**
   * Called before a key is changed in a way that is not reported to observers of the keyspace, such as a
   * change of stream groups.
   */
  keyChanging(database: Database, key: Bytes): void {
    for (const walk of this.walks) walk.keyChanging(database, key);
  }

  /**
   * Called before members with this hash are added, changed or removed in the hash, set or sorted set with
   * this root.
   */
  memberChanging(root: Address, hash: number): void {
    this.notify(root, (frozen) => frozen.memberChanging(hash));
  }

  /** Called before a node of the list or stream with this root is changed or freed. */
  nodeChanging(root: Address, node: Address): void {
    this.notify(root, (frozen) => frozen.nodeChanging(node));
  }

  /** Called before these bytes of the string in this record are overwritten. */
  bytesChanging(record: Address, start: number, end: number): void {
    this.notify(record, (frozen) => {
      const endPage = Math.min(frozen.length, end / STRING_PAGE_BYTES);
      for (let page = Math.floor(start / STRING_PAGE_BYTES); page < endPage; page++) frozen.nodeChanging(page);
    });
  }

  /** @internal Does what `nodeChanging` does if the value may have been deleted, so that one of another type may have its root. */
  formerNodeChanging(type: number, root: Address, node: Address): void {
    this.notify(root, (frozen) => {
      if (frozen.type === type) frozen.nodeChanging(node);
    });
  }

  /** Keeps a deleted value if a walk needs it; `job` frees it afterwards. Returns false if no walk needs it. */
  retain(root: Address, job: ReclaimJob, bytes = 0): boolean {
    if (!this.isFrozen(root)) return false;
    this.retained.set(root, { job, values: 1, bytes });
    this.retainedBytes += bytes;
    return true;
  }

  /** Called when a walk has finished with a frozen value and removed it. */
  released(root: Address): void {
    const data = this.retained.get(root);
    if (data === undefined || this.isFrozen(root)) return;
    this.retained.delete(root);
    this.free(data);
  }

  /** Keeps flushed tables until all current walks have ended; `job` then frees them. */
  postpone(job: ReclaimJob, values = 1, bytes = 0): void {
    this.postponed.push({ job, values, bytes });
    this.retainedBytes += bytes;
  }

  private free({ bytes, job, values }: Retained): void {
    this.retainedBytes -= bytes;
    this.reclaimer.addValues(job, values);
  }

  private notify(root: Address, action: (frozen: Frozen) => void): void {
    for (const walk of this.walks) {
      const frozen = walk.frozenOf(root);
      if (frozen === undefined) continue;
      try {
        const bytesBefore = frozen.asideBytes;
        action(frozen);
        const bytes = frozen.asideBytes - bytesBefore;
        this.preImageBytes += bytes;
        walk.frozenGrew?.(bytes);
      } catch (error) {
        walk.failed(error as Error);
      }
    }
  }

  isFrozen(root: Address): boolean {
    if (!this.isAny) return false;
    for (let i = 0; i < this.walks.length; i++) if (this.walks[i].frozenOf(root) !== undefined) return true;
    return false;
  }
}
