/**
 * Watches: the keys that clients WATCH, so that EXEC fails if one was changed.
 *
 * A watched key is identified by the number of its database and its name. SWAPDB exchanges the contents of two
 * databases, and a client goes on watching the number that it selected. The maps contain watched keys only. This class
 * observes the keyspace only while a key is watched; otherwise writes cost nothing more.
 *
 * Redis remembers for each watched key whether it had already expired. Here, WATCH looks the key up, and a lookup
 * removes an expired key. So a watched key either exists or is missing, and a later expiry is a removal like any
 * other. `checkExpired` looks the keys up again before EXEC, so that an expiry which no command has noticed yet counts
 * too.
 */
import { Bytes } from '../base';
import type { Database, Keyspace, KeyspaceObserver } from '../storage';

interface WatchedKey {
  readonly databaseIndex: number;
  /** One character per byte. */
  readonly name: string;
}

/** The keys that one client watches since its last EXEC, DISCARD or UNWATCH. */
export class Watcher {
  /** One of the keys was changed, so EXEC must fail. No key is watched any more. */
  isTouched = false;
  keys: WatchedKey[] = [];
}

export class Watches implements KeyspaceObserver {
  /** The watchers of each key, by database number and name. */
  private readonly watchersOf: Map<string, Set<Watcher>>[];
  /** Pairs of a key and a client. */
  private count = 0;
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.watchersOf = Array.from({ length: keyspace.databaseCount }, () => new Map<string, Set<Watcher>>());
  }

  /** Watches one more key. Does nothing if a watched key was already changed. */
  watch(watcher: Watcher, database: Database, key: Bytes): void {
    if (watcher.isTouched) return;
    database.peek(key);
    const names = this.watchersOf[database.index];
    const name = key.toLatin1();
    let watchers = names.get(name);
    if (watchers === undefined) names.set(name, (watchers = new Set()));
    if (watchers.has(watcher)) return;
    watchers.add(watcher);
    watcher.keys.push({ databaseIndex: database.index, name });
    if (this.count++ === 0) this.keyspace.observe(this);
  }

  /** Stops watching all keys of `watcher`. */
  forget(watcher: Watcher): void {
    const { keys } = watcher;
    watcher.keys = [];
    for (const { databaseIndex, name } of keys) {
      const names = this.watchersOf[databaseIndex];
      const watchers = names.get(name)!;
      watchers.delete(watcher);
      if (watchers.size === 0) names.delete(name);
    }
    this.count -= keys.length;
    if (this.count === 0) this.keyspace.unobserve(this);
  }

  /** Removes watched keys that have expired. Returns whether a watched key was changed in any way. */
  checkExpired(watcher: Watcher): boolean {
    for (const { databaseIndex, name } of watcher.keys) this.exists(this.keyspace.database(databaseIndex), name);
    return watcher.isTouched;
  }

  /** Counts the watched keys that pass the test as changed. */
  touchWhere(test: (key: Uint8Array, database: number) => boolean): void {
    for (const [database, names] of this.watchersOf.entries())
      for (const [name, watchers] of names) if (test(Buffer.from(name, 'latin1'), database)) this.touch(watchers);
  }

  keyChanging(database: Database, key: Bytes): void {
    const names = this.watchersOf[database.index];
    if (names.size > 0) this.touch(names.get(key.toLatin1()));
  }

  emptying(database: Database): void {
    for (const [name, watchers] of this.watchersOf[database.index])
      if (this.exists(database, name)) this.touch(watchers);
  }

  /** A watched key counts as changed if it exists in one of the two databases. */
  swapping(a: Database, b: Database): void {
    for (const { index } of [a, b]) {
      for (const [name, watchers] of this.watchersOf[index]) {
        if (this.exists(a, name) || this.exists(b, name)) this.touch(watchers);
      }
    }
  }

  private exists(database: Database, name: string): boolean {
    const bytes = Buffer.from(name, 'latin1');
    return database.peek(this.key.set(bytes, 0, bytes.length)) !== 0;
  }

  private touch(watchers: ReadonlySet<Watcher> | undefined): void {
    if (watchers === undefined) return;
    for (const watcher of watchers) {
      watcher.isTouched = true;
      this.forget(watcher);
    }
  }
}
