/**
 * FrozenPending: the groups of a stream as they were when a walk began (see storage/snapshot/frozen.ts).
 *
 * A format writes the groups and consumers to `text` at once. It *defers* each long list of pending entries, which is then
 * written from the arena when its turn comes. Every format takes the entries of such a list in any order. So an entry that
 * is about to change is written early, to the lists of its group and of its consumer, and its address is marked. New
 * entries are marked too, and a marked address is never written again.
 *
 * A list is complete when it has as many entries as at the beginning. So its tree is not read after its owner was deleted.
 */
import Denque from 'denque';
import { assert, Output } from '../../base';
import type { Address } from '../../storage/memory/arena';
import { Marks, SPREAD } from '../../storage/snapshot/marks';
import type { StreamGroups } from './stream-groups';
import { StreamId } from './stream-id';
import type { PendingEntries, PendingWalk } from './stream-pending';

/** A shorter list is written at once, because that costs less than deferring it. */
const DEFERRED_ENTRIES_MIN = 16;
const ENTRIES_PER_CLOCK_CHECK = 16;
const SMALLEST = new StreamId();

/** The pending entries of a group or of a consumer. */
export interface PendingList {
  readonly owner: Address;
  readonly count: number;
  from(id: StreamId): PendingWalk;
  write(out: Output, entry: Address, id: StreamId): void;
}

interface DeferredList {
  readonly list: PendingList;
  /** The text before the list, and then the entries that were written early. */
  readonly early: Output;
  /** The entries with lower IDs are written. */
  readonly position: StreamId;
  left: number;
}

export function listOfGroup(groups: StreamGroups, owner: Address, write: PendingList['write']): PendingList {
  return { owner, count: groups.pendingOfGroup(owner), from: (id) => groups.pendingFrom(owner, id), write };
}

export function listOfConsumer(groups: StreamGroups, owner: Address, write: PendingList['write']): PendingList {
  return {
    owner,
    count: groups.pendingOfConsumer(owner),
    from: (id) => groups.pendingOfConsumerFrom(owner, id),
    write,
  };
}

/** Writes a list, or defers it if `out` is the text of `frozen`. */
export function writePendingList(out: Output, list: PendingList, frozen: FrozenPending | null): void {
  if (frozen?.text === out && list.count >= DEFERRED_ENTRIES_MIN) return frozen.defer(list);
  for (const walk = list.from(SMALLEST); walk.next();) list.write(out, walk.entry, walk.id);
}

export class FrozenPending {
  /** What follows the last deferred list. */
  readonly text = Output.small();
  private readonly lists = new Denque<DeferredList>();
  private readonly listsByOwner = new Map<Address, DeferredList>();
  private marks: Marks | null = null;
  private earlyBytes = 0;
  private readonly id = new StreamId();

  constructor(private readonly pending: PendingEntries) {}

  get bytes(): number {
    return this.text.length + this.earlyBytes;
  }

  defer(list: PendingList): void {
    const deferred = { list, early: Output.small(), position: new StreamId(), left: list.count };
    this.earlyBytes += this.text.length;
    deferred.early.append(this.text);
    this.lists.push(deferred);
    this.listsByOwner.set(list.owner, deferred);
  }

  /** Must be called before an entry is changed or removed, and for a new one before it has a group or a consumer. */
  entryChanging(entry: Address): void {
    if (this.lists.isEmpty()) return;
    this.marks ??= new Marks();
    if (!this.marks.add(markOf(entry))) return;
    this.writeEarly(this.pending.group(entry), entry);
    this.writeEarly(this.pending.consumer(entry), entry);
  }

  /** Writes until `isTimeUp` returns true. Returns whether everything is written. */
  writeTo(out: Output, isTimeUp: () => boolean): boolean {
    for (let first; (first = this.lists.peekFront()) !== undefined;) {
      if (!this.writeList(out, first, isTimeUp)) return false;
      first.early.clear();
      this.lists.shift();
      this.listsByOwner.delete(first.list.owner);
      if (isTimeUp()) return false;
    }
    out.append(this.text);
    return true;
  }

  release(): void {
    this.text.clear();
    for (const { early } of this.listsByOwner.values()) early.clear();
  }

  private writeEarly(owner: Address, entry: Address): void {
    const deferred = this.listsByOwner.get(owner);
    const id = this.pending.id(entry, this.id);
    if (deferred === undefined || id.compare(deferred.position) < 0) return;
    const bytesBefore = deferred.early.length;
    deferred.list.write(deferred.early, entry, id);
    deferred.left--;
    this.earlyBytes += deferred.early.length - bytesBefore;
  }

  private writeList(out: Output, deferred: DeferredList, isTimeUp: () => boolean): boolean {
    const { early, list, position } = deferred;
    this.earlyBytes -= early.length;
    out.append(early);
    if (deferred.left === 0) return true;
    const walk = list.from(position);
    for (let seen = 1; deferred.left > 0; seen++) {
      const hasNext = walk.next();
      assert(hasNext, 'a snapshot finds all pending entries that it has counted');
      if (seen % ENTRIES_PER_CLOCK_CHECK === 0 && isTimeUp()) {
        position.set(walk.id);
        return false;
      }
      if (this.marks?.has(markOf(walk.entry)) === true) continue;
      list.write(out, walk.entry, walk.id);
      deferred.left--;
    }
    return true;
  }
}

/** Marks must differ in their upper bits. The factor is odd, so no two addresses get the same mark. */
function markOf(entry: Address): number {
  return Math.imul(entry, SPREAD) >>> 0;
}
