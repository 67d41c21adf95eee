/**
 * Watches: the keys that clients WATCH, so that EXEC fails if one was changed.
 *
 * A watched key is identified by the number of its database and its name. SWAPDB exchanges the contents of two
 * databases, and a client goes on watching the number that it selected. The names are outside the V8 heap. This class
 * observes the keyspace only while a key is watched; otherwise writes cost nothing more.
 *
 * Redis remembers for each watched key whether it had already expired. Here, WATCH looks the key up, and a lookup
 * removes an expired key. So a watched key either exists or is missing, and a later expiry is a removal like any
 * other. `checkExpired` looks the keys up again before EXEC, so that an expiry which no command has noticed yet counts
 * too.
 */
import { copyBytes, EMPTY_BUFFER, type Bytes } from '../../base';
import { KeyQueues, type KeyOwner } from '../../parts/call';
import type { Database, Keyspace, KeyspaceObserver } from '../../storage';

/** The keys that one client watches since its last EXEC, DISCARD or UNWATCH. */
export class Watcher implements KeyOwner {
  /** One of the keys was changed, so EXEC must fail. No key is watched any more. */
  isTouched = false;
  lastEntry = 0;
  names: Uint8Array = EMPTY_BUFFER;
  namesEnd = 0;

  appendName({ buffer, start, end }: Bytes): void {
    const { names, namesEnd } = this;
    if (namesEnd + end - start > names.length) {
      this.names = Buffer.allocUnsafe(2 * namesEnd + end - start);
      copyBytes(names, 0, namesEnd, this.names, 0);
    }
    this.namesEnd = copyBytes(buffer, start, end, this.names, namesEnd);
  }
}

export class Watches implements KeyspaceObserver {
  private readonly queues: KeyQueues<Watcher>;

  constructor(private readonly keyspace: Keyspace) {
    this.queues = new KeyQueues(keyspace.hash);
  }

  get keyCount(): number {
    return this.queues.queueCount;
  }

  /** Watches one more key. Does nothing if a watched key was already changed. */
  watch(watcher: Watcher, database: Database, key: Bytes): void {
    const { queues } = this;
    if (watcher.isTouched) return;
    database.peek(key);
    const queue = queues.find(database.index, key);
    if (queue !== 0 && queues.has(queue, watcher)) return;
    watcher.appendName(key);
    if (queues.queueCount === 0) this.keyspace.observe(this);
    queues.add(watcher, database.index, watcher.namesEnd - key.length, watcher.namesEnd);
  }

  /** Stops watching all keys of `watcher`. */
  forget(watcher: Watcher): void {
    this.queues.remove(watcher);
    watcher.names = EMPTY_BUFFER;
    watcher.namesEnd = 0;
    if (this.queues.queueCount === 0) this.keyspace.unobserve(this);
  }

  /** Gives back the memory that wide commands have needed. Must be called between commands. */
  trim(): void {
    this.queues.trim();
  }

  /** Removes watched keys that have expired, until one is found. Returns whether a watched key was changed in any way. */
  checkExpired(watcher: Watcher): boolean {
    const { queues } = this;
    for (let entry = watcher.lastEntry; entry !== 0 && watcher.lastEntry !== 0; entry = queues.earlierOfOwner(entry)) {
      const queue = queues.queueOf(entry);
      this.keyspace.database(queues.databaseOf(queue)).peek(queues.keyOf(queue));
    }
    return watcher.isTouched;
  }

  /** Counts the watched keys that pass the test as changed. */
  touchWhere(test: (key: Uint8Array, database: number) => boolean): void {
    this.touchEach(({ buffer, start, end }, index) => test(buffer.subarray(start, end), index));
  }

  keyChanging(database: Database, key: Bytes): void {
    const queue = this.queues.find(database.index, key);
    if (queue !== 0) this.touch(queue);
  }

  emptying(database: Database): void {
    this.touchEach((key, index) => index === database.index && database.peek(key) !== 0);
  }

  /** A watched key counts as changed if it exists in one of the two databases. */
  swapping(a: Database, b: Database): void {
    this.touchEach(
      (key, index) => (index === a.index || index === b.index) && (a.peek(key) !== 0 || b.peek(key) !== 0),
    );
  }

  private touchEach(test: (key: Bytes, database: number) => boolean): void {
    const { queues } = this;
    for (const queue of queues.all()) if (test(queues.keyOf(queue), queues.databaseOf(queue))) this.touch(queue);
  }

  private touch(queue: number): void {
    const { queues } = this;
    while (queues.first(queue) !== 0) {
      const watcher = queues.ownerOf(queues.first(queue))!;
      watcher.isTouched = true;
      this.forget(watcher);
    }
  }
}
