/**
 * NameMap and NameSet: a Map and a Set for strings that a client chooses.
 *
 * V8 hashes a string of more than 16,383 characters by its length alone, so a plain Map compares each such key with
 * all others of that length. Here an object stands in for a long key, and is found by the key's digest. Other keys are
 * stored as they are, and the order of insertion is kept.
 */
import { createHash } from 'node:crypto';

const HASHED_LENGTH_MAX = 16_383;
/** Node copies a string to digest it, so it gets one piece at a time. */
const PIECE_LENGTH = 256 * 1024;

class StandIn {
  constructor(readonly name: string) {}
}

/**
 * This stands in for an unknown long name. On Node 26, a lookup in code that is not optimized yet would copy the name into
 * the old generation of the heap, even if it finds nothing (measured).
 */
const ABSENT = new StandIn('');

/** The stand-ins of one collection. Each method returns what that collection has as the key. */
class StandIns<Key> {
  private readonly byDigest = new Map<string, StandIn>();

  find(name: string): Key {
    return ((this.byDigest.size > 0 && this.byDigest.get(digestOf(name))) || ABSENT) as Key;
  }

  add(name: string): Key {
    const digest = digestOf(name);
    if (!this.byDigest.has(digest)) this.byDigest.set(digest, new StandIn(name));
    return this.byDigest.get(digest) as Key;
  }

  remove(name: string): Key {
    if (this.byDigest.size === 0) return ABSENT as Key;
    const digest = digestOf(name);
    const standIn = this.byDigest.get(digest);
    this.byDigest.delete(digest);
    return (standIn ?? ABSENT) as Key;
  }
}

export class NameMap<Key, Value> extends Map<Key, Value> {
  #standIns: StandIns<Key> | null = null;

  constructor(entries?: Iterable<readonly [Key, Value]>) {
    super();
    if (entries !== undefined) for (const [key, value] of entries) this.set(key, value);
  }

  override get(key: Key): Value | undefined {
    return super.get(isLong(key) ? (this.#standIns ??= new StandIns()).find(key) : key);
  }

  override has(key: Key): boolean {
    return super.has(isLong(key) ? (this.#standIns ??= new StandIns()).find(key) : key);
  }

  override set(key: Key, value: Value): this {
    return super.set(isLong(key) ? (this.#standIns ??= new StandIns()).add(key) : key, value);
  }

  override delete(key: Key): boolean {
    return super.delete(isLong(key) ? (this.#standIns ??= new StandIns()).remove(key) : key);
  }

  override clear(): void {
    this.#standIns = null;
    super.clear();
  }

  override *keys(): MapIterator<Key> {
    for (const key of super.keys()) yield nameOf(key);
  }

  override *entries(): MapIterator<[Key, Value]> {
    for (const [key, value] of super.entries()) yield [nameOf(key), value];
  }

  override [Symbol.iterator](): MapIterator<[Key, Value]> {
    return this.entries();
  }

  override forEach(visit: (value: Value, key: Key, map: Map<Key, Value>) => void): void {
    super.forEach((value, key) => visit(value, nameOf(key), this));
  }
}

export class NameSet extends Set<string> {
  #standIns: StandIns<string> | null = null;

  constructor(names?: Iterable<string>) {
    super();
    if (names !== undefined) for (const name of names) this.add(name);
  }

  override has(name: string): boolean {
    return super.has(isLong(name) ? (this.#standIns ??= new StandIns()).find(name) : name);
  }

  override add(name: string): this {
    return super.add(isLong(name) ? (this.#standIns ??= new StandIns()).add(name) : name);
  }

  override delete(name: string): boolean {
    return super.delete(isLong(name) ? (this.#standIns ??= new StandIns()).remove(name) : name);
  }

  override clear(): void {
    this.#standIns = null;
    super.clear();
  }

  override *values(): SetIterator<string> {
    for (const name of super.values()) yield nameOf(name);
  }

  override keys(): SetIterator<string> {
    return this.values();
  }

  override *entries(): SetIterator<[string, string]> {
    for (const name of this) yield [name, name];
  }

  override [Symbol.iterator](): SetIterator<string> {
    return this.values();
  }

  override forEach(visit: (name: string, same: string, set: Set<string>) => void): void {
    for (const name of this) visit(name, name, this);
  }
}

function isLong(key: unknown): key is string {
  return typeof key === 'string' && key.length > HASHED_LENGTH_MAX;
}

function nameOf<Key>(key: Key): Key {
  return key instanceof StandIn ? (key.name as Key) : key;
}

function digestOf(name: string): string {
  const hash = createHash('sha256');
  for (let at = 0; at < name.length; at += PIECE_LENGTH) hash.update(name.slice(at, at + PIECE_LENGTH), 'utf16le');
  return hash.digest('base64');
}
