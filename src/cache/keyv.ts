/**
 * Both caches are stores for Keyv 5 as they are, but Keyv 6 needs this adapter. It adds what Keyv's own have: namespaces that are
 * cleared one by one, and iteration.
 */
import { demand } from '../base';
import { Part } from './part';

type Eventually<Value> = Value | Promise<Value>;

interface AnyCache {
  get(key: string): unknown;
  getMany(keys: string[]): Eventually<unknown[]>;
  has(key: string): Eventually<boolean>;
  set(key: string, value: never, ttlMs?: number): unknown;
  delete(key: string): Eventually<boolean>;
  clear(prefix: string): unknown;
  keys(prefix: string): Iterable<string> | AsyncIterable<string>;
}

/** The versions of Keyv declare different results for these, so `KeyvStore` fits both only without them. */
interface ManyKeys {
  hasMany(keys: string[]): Promise<boolean[]>;
  setMany(entries: { key: string; value: unknown; ttl?: number }[]): Promise<boolean[]>;
  deleteMany(keys: string[]): Promise<boolean | boolean[]>;
}

/** A storage adapter of Keyv 5 and 6. */
export interface KeyvStore {
  readonly opts: object;
  namespace?: string | undefined;
  get<Value>(key: string): Promise<Value | undefined>;
  getMany<Value>(keys: string[]): Promise<(Value | undefined)[]>;
  has(key: string): Promise<boolean>;
  set(key: string, value: unknown, ttlMs?: number): Promise<void>;
  delete(key: string): Promise<boolean>;
  clear(): Promise<void>;
  iterator<Value>(): AsyncGenerator<(string | Awaited<Value> | undefined)[], void>;
  on(): KeyvStore;
}

/**
 * Makes a store for one Keyv from a cache of `openCache` or `createCache`. Several may share a cache, which stays yours to close.
 * @example
 * const store = keyvStore(await openCache({ project: 'shop', name: 'pages' }));
 */
export function keyvStore(cache: AnyCache): KeyvStore {
  // Keyv would hide the errors of each later call.
  demand(typeof cache?.getMany === 'function', 'keyvStore() takes a cache; is an await missing before openCache()?');
  // Keyv may leave its own prefix out, and a namespace may have a colon.
  const prefix = (): string => `${encodeURIComponent(store.namespace ?? '')}/`;
  // Keyv promises to keep a value that has no expiry, so the default of a shared cache must not end it.
  const defaultTtlMs = cache instanceof Part && !cache.isTtlGiven ? Infinity : undefined;
  let isKeyv5 = false;
  const store: KeyvStore & ManyKeys = {
    // Keyv 6 gives its namespace only to a store that has this property, and the methods for many keys.
    namespace: undefined,
    // Only Keyv 5 reads this. It iterates only over the dialects that it knows.
    get opts() {
      isKeyv5 = true;
      return { dialect: 'redis' };
    },
    get: async (key) => cache.get(prefix() + key) as never,
    getMany: async (keys) => cache.getMany(keys.map((key) => prefix() + key)) as never,
    has: async (key) => cache.has(prefix() + key),
    set: async (key, value, ttlMs) =>
      void (await cache.set(prefix() + key, value as never, ttlMs === undefined ? defaultTtlMs : Math.max(1, ttlMs))),
    delete: async (key) => cache.delete(prefix() + key),
    hasMany: (keys) => Promise.all(keys.map((key) => store.has(key))),
    setMany: (entries) =>
      Promise.all(entries.map(({ key, ttl, value }) => store.set(key, value, ttl).then(() => true))),
    async deleteMany(keys) {
      const existed = await Promise.all(keys.map((key) => store.delete(key)));
      return isKeyv5 ? existed.every(Boolean) : existed;
    },
    clear: async () => void (await cache.clear(prefix())),
    async *iterator() {
      for await (const key of cache.keys(prefix())) {
        const value = await cache.get(key);
        if (value !== undefined) yield [key.slice(prefix().length), value as string];
      }
    },
    on: () => store,
  };
  return store;
}
