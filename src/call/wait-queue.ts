/**
 * WaitQueue: the blocked commands that wait for one key, in the order in which they came.
 *
 * It is a doubly linked list, because a hundred thousand commands may wait for one key and leave from any position: a
 * command that is served through another key, times out or loses its client is removed in O(1). A command has a
 * QueueEntry in the queue of each of its keys.
 */
import type { Parked } from './blocking';

export class QueueEntry {
  previous: QueueEntry | null = null;
  next: QueueEntry | null = null;

  constructor(
    readonly parked: Parked,
    readonly queue: WaitQueue,
  ) {}
}

export class WaitQueue {
  first: QueueEntry | null = null;
  last: QueueEntry | null = null;
  /** How many of the commands also run again when the key is deleted. */
  wakingOnDeletion = 0;
  /** The queue is in the list of queues to be served. */
  isReady = false;
  readonly key: Buffer;

  constructor(
    readonly databaseIndex: number,
    /** The key, one character per byte. */
    readonly name: string,
  ) {
    this.key = Buffer.from(name, 'latin1');
  }

  /** Adds a command at the end. */
  append(parked: Parked): QueueEntry {
    const entry = new QueueEntry(parked, this);
    entry.previous = this.last;
    if (this.last === null) this.first = entry;
    else this.last.next = entry;
    this.last = entry;
    if (parked.wakesOnDeletion) this.wakingOnDeletion++;
    return entry;
  }

  /** Removes an entry of this queue. The entry keeps its `next`, so that a loop over the queue can continue. */
  remove(entry: QueueEntry): void {
    const { previous, next, parked } = entry;
    if (previous === null) this.first = next;
    else previous.next = next;
    if (next === null) this.last = previous;
    else next.previous = previous;
    if (parked.wakesOnDeletion) this.wakingOnDeletion--;
  }
}
