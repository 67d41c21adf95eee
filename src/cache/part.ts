/** Part: the methods of a cache or of one of its parts. It checks their arguments, and adds its prefix and its options. */
import { types } from 'node:util';
import { CacheError, demand, nextTurn, NO_STORE_OF_KEYV_6, realClock, realTimers } from '../base';
import type { Entries } from './entries';
import { encodedWith, type Load } from './loads';
import {
  checkedTags,
  policyOfFetch,
  policyOfPart,
  policyOfSet,
  type FetchOptions,
  type PartOptions,
  type Policy,
  type SetOptions,
} from './options';
import { isOfTags, markOf } from './tags';

/** A number is the same key as its text. */
type Key = string | number;
type Eventually<Value> = Value | Promise<Value>;
type LoadMany<Given, Loaded> = (keys: Given[], signal?: AbortSignal) => Eventually<ReadonlyMap<Given, Loaded>>;

const BATCH_KEYS_MAX = 1_000_000;
/** The keys of a batch are under way in portions, so that its memory does not grow with them. */
const PORTION_KEYS = 1000;

/** Values of one type. When a write has resolved, no process returns what it has replaced. Without the server, reads miss and writes reject. */
export interface CachePart<Value> {
  get(key: Key): Promise<Value | undefined>;
  getMany(keys: readonly Key[]): Promise<(Value | undefined)[]>;
  has(key: Key): Promise<boolean>;
  /** Returns the value, or loads and stores it. Only one process loads it. An error or `undefined` of the loader is not stored, and neither is a value that `set` would refuse. */
  fetch<Loaded extends Value | undefined>(
    key: Key,
    load: (signal?: AbortSignal) => Loaded | Promise<Loaded>,
    options?: number | FetchOptions<Exclude<Loaded, undefined>>,
  ): Promise<Loaded>;
  /** Fetches each key, with one call of the loader for those that are missing among each 1,000. That returns a Map from keys to values, which may lack some. */
  fetchMany<Given extends Key, Loaded extends Value | undefined>(
    keys: readonly Given[],
    load: LoadMany<Given, Loaded>,
    options?: number | FetchOptions<Exclude<Loaded, undefined>>,
  ): Promise<(Loaded | undefined)[]>;
  /** A number as `options` is `ttlMs`. */
  set(key: Key, value: Value, options?: number | SetOptions): Promise<void>;
  /** Takes pairs or a Map. It writes nothing if one of them is refused, but is no transaction. */
  setMany(entries: Iterable<readonly [Key, Value]>, options?: number | SetOptions): Promise<void>;
  /** Resolves with whether the key has existed, in any version. */
  delete(key: Key): Promise<boolean>;
  /** Resolves with the number of keys that have existed. */
  deleteMany(keys: readonly Key[]): Promise<number>;
  /** Ends all values that have one of these tags, in all parts and versions. The time does not depend on their number. */
  invalidate(tags: string | readonly string[]): Promise<void>;
  /** Deletes all keys, or those that begin with a prefix. */
  clear(prefix?: string): Promise<void>;
  /** Lists all keys, or those that begin with a prefix. A key may come twice. It rejects without the server. */
  keys(prefix?: string): AsyncIterable<string>;
  /** The keys that begin with this name and a colon, with a type and options of their own. It needs no connection or memory. */
  part<Inner = Value>(name: string, options?: PartOptions): CachePart<Inner>;
}

export class Part<Value> implements CachePart<Value> {
  constructor(
    protected readonly entries: Entries,
    private readonly prefix: string,
    private readonly policy: Policy,
    /** Whether the program has chosen the expiry in the policy. */
    readonly isTtlGiven: boolean,
  ) {}

  /** Keyv 6 would neither list nor clear a namespace. */
  get capabilities(): object {
    return NO_STORE_OF_KEYV_6;
  }

  /** This and `fetch` are not `async`, which would make a new promise for each hot read. */
  get(given: Key): Promise<Value | undefined> {
    const { entries, policy } = this;
    try {
      const key = this.keyOf(given);
      return (entries.nearAnswerOf(key, policy) ?? entries.read(key, policy, null)) as Promise<Value | undefined>;
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }

  async getMany(keys: readonly Key[]): Promise<(Value | undefined)[]> {
    this.keysOf('getMany', keys);
    return inPortions(keys, (portion) => portion.map((key) => this.get(key)));
  }

  async has(key: Key): Promise<boolean> {
    return this.entries.has(this.keyOf(key), this.policy);
  }

  fetch<Loaded>(given: Key, load: Load, options?: number | FetchOptions<never>): Promise<Loaded> {
    const { entries } = this;
    try {
      const key = this.keyOf(given);
      const policy = policyOfFetch(options, this.policy);
      demand(typeof load === 'function', 'fetch() takes a key, and a function that loads its value');
      const answer = entries.nearAnswerOf(key, policy);
      return (answer ?? entries.fetch({ key, load, policy, askedMs: realClock.monotonicMs() })) as Promise<Loaded>;
    } catch (error) {
      return Promise.reject(error as Error);
    }
  }

  async fetchMany<Given extends Key, Loaded>(
    given: readonly Given[],
    load: LoadMany<Given, Loaded>,
    options?: number | FetchOptions<never>,
  ): Promise<(Loaded | undefined)[]> {
    const { entries } = this;
    const keys = this.keysOf('fetchMany', given);
    const policy = policyOfFetch(options, this.policy);
    demand(typeof load === 'function', 'fetchMany() takes keys, and a function that loads the values of some');
    const values = await inPortions(given, (portion, first) => {
      const batch = new Batch(portion, load);
      const askedMs = realClock.monotonicMs();
      return keys.slice(first, first + portion.length).map((key, i) => {
        const answer = entries.nearAnswerOf(key, policy);
        if (answer !== null) return answer;
        const onWait = batch.expect(i);
        return entries.fetch({ key, load: (signal) => batch.load(i, signal), policy, askedMs, onWait }).finally(onWait);
      });
    });
    return values as Loaded[];
  }

  set(key: Key, value: Value, options?: number | SetOptions): Promise<void> {
    return this.setMany([[key, value]], options);
  }

  async setMany(pairs: Iterable<readonly [Key, Value]>, options?: number | SetOptions): Promise<void> {
    const { entries } = this;
    // Keyv 5 takes this method for that of its own adapters, and would hide a refusal.
    if (areOfKeyv(pairs))
      return Promise.all(
        pairs.map(({ key, ttl, value }) => this.set(key, value as Value, ttl).then(() => true)),
      ) as never;
    const policy = policyOfSet(options, this.policy);
    const mistake = 'setMany() takes pairs of a key and a value, or a Map';
    demand(typeof pairs?.[Symbol.iterator] === 'function', mistake);
    const writes = Array.from(pairs, (pair, i) => {
      checkBatch('setMany', i + 1);
      demand(Array.isArray(pair as unknown), mistake);
      const key = this.keyOf(pair[0]);
      entries.nameOf(key);
      return { key, bytes: encodedWith(pair[1], policy, entries) };
    });
    await writeEach(writes, ({ bytes, key }) => entries.set(key, bytes, policy));
  }

  async delete(key: Key): Promise<boolean> {
    return this.entries.delete(this.keyOf(key));
  }

  async deleteMany(keys: readonly Key[]): Promise<number> {
    const existed = await writeEach(this.keysOf('deleteMany', keys), (key) => this.entries.delete(key));
    return existed.filter(Boolean).length;
  }

  async invalidate(given: string | readonly string[]): Promise<void> {
    this.keyOf('');
    const tags = checkedTags(typeof given === 'string' ? [given] : (given ?? null));
    await writeEach(tags, (tag) => this.entries.delete(markOf(tag)));
  }

  async clear(prefix = ''): Promise<void> {
    await this.entries.clear(this.keyOf(prefix));
  }

  async *keys(prefix = ''): AsyncIterable<string> {
    for await (const key of this.entries.keys(this.keyOf(prefix))) yield key.slice(this.prefix.length);
  }

  part<Inner>(name: string, options: PartOptions = {}): CachePart<Inner> {
    const policy = policyOfPart(name, options, this.policy);
    return new Part(this.entries, `${this.prefix}${name}:`, policy, this.isTtlGiven || options.ttlMs !== undefined);
  }

  private keysOf(method: string, keys: readonly Key[]): string[] {
    demand(Array.isArray(keys as unknown), `${method}() takes an array of keys`);
    checkBatch(method, keys.length);
    const all = Array.from(keys, (key) => this.keyOf(key));
    for (const key of all) this.entries.nameOf(key);
    return all;
  }

  private keyOf(given: Key): string {
    if (this.entries.isClosed) throw new CacheError('CLOSED', 'the cache is closed');
    if (typeof given !== 'string' && !Number.isFinite(given)) {
      const kind = typeof given === 'number' ? given : typeof given;
      throw new CacheError('BAD_VALUE', `a key is a string or a number, not ${kind}`);
    }
    const key = this.prefix + given;
    if (isOfTags(key)) throw new CacheError('BAD_VALUE', "keys that begin with '}slotcache-tags' are reserved");
    return key;
  }
}

function checkBatch(method: string, count: number): void {
  if (count > BATCH_KEYS_MAX) throw new CacheError('BAD_VALUE', `${method}() takes at most ${BATCH_KEYS_MAX} keys`);
}

/** The first portion begins at once. */
async function inPortions<Item, Result>(
  items: readonly Item[],
  work: (portion: readonly Item[], first: number) => Promise<Result>[],
): Promise<Result[]> {
  const all = items.slice();
  const results: Result[] = [];
  for (let first = 0; first < all.length; first += PORTION_KEYS)
    results.push(...(await Promise.all(work(all.slice(first, first + PORTION_KEYS), first))));
  return results;
}

/** It goes on after a failure, because only a write that has been tried leaves its key in doubt. */
async function writeEach<Item, Result>(items: readonly Item[], write: (item: Item) => Promise<Result>) {
  let failure: { error: unknown } | undefined;
  const note = (error: unknown): void => void (failure ??= { error });
  const results = await inPortions(items, (portion) => portion.map((item) => write(item).catch(note)));
  if (failure !== undefined) throw failure.error;
  return results;
}

function areOfKeyv(entries: unknown): entries is { key: Key; value: unknown; ttl?: number }[] {
  return Array.isArray(entries) && ['key', 'value', 'ttl'].every((name) => name in Object(entries[0]));
}

/** Collects the loads of one `fetchMany`. It calls the loader when each key is answered, needs a load, or waits for somebody else. */
class Batch<Given> {
  private readonly undecided = new Set<number>();
  private next: { readonly keys: Given[]; readonly values: Promise<readonly unknown[]>; begin(): void } | null = null;

  constructor(
    private readonly keys: readonly Given[],
    private readonly loadMany: LoadMany<Given, unknown>,
  ) {}

  /** Returns the function by which this key says that it needs no load for now. */
  expect(index: number): () => void {
    this.undecided.add(index);
    return () => this.decide(index);
  }

  async load(index: number, signal?: AbortSignal): Promise<unknown> {
    const { keys, values } = (this.next ??= this.plan(signal));
    const place = keys.push(this.keys[index]) - 1;
    this.decide(index);
    return (await values)[place];
  }

  private decide(index: number): void {
    this.undecided.delete(index);
    if (this.undecided.size === 0) this.next?.begin();
  }

  /** Reloads in the background come after all keys are answered, so it also waits for the end of the turn. */
  private plan(signal: AbortSignal | undefined) {
    const keys: Given[] = [];
    const { promise: begun, resolve: begin } = Promise.withResolvers<void>();
    const values = begun.then(async () => {
      await nextTurn(realTimers);
      this.next = null;
      const loaded = await this.loadMany(keys.slice(), ...(signal ? [signal] : []));
      if (types.isMap(loaded)) return valuesIn(loaded, keys);
      // The rows of a database come in its own order, so an array could put each under the key of another.
      const example = 'new Map(rows.map((row) => [row.id, row]))';
      throw new CacheError(
        'BAD_VALUE',
        `the loader of fetchMany() must return a Map from keys to values, such as ${example}`,
      );
    });
    return { keys, values, begin };
  }
}

/** A number is the same key as its text: an id from a URL is a string, while the row of a database has a number. */
function valuesIn(loaded: ReadonlyMap<unknown, unknown>, keys: readonly unknown[]): unknown[] {
  const byText = new Map(Array.from(loaded, ([key, value]) => [String(key), value]));
  return keys.map((key) => byText.get(String(key)));
}
