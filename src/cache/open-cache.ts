/** openCache: one cache for all processes of an application, in a local server or at a URL. */
import { ASYNC_DISPOSE, CacheError } from '../base';
import { Entries } from './entries';
import { checked, type Checked, type SharedCacheOptions } from './options';
import { Part, type CachePart } from './part';

/** The counts are those of this process, since it has opened the cache. */
export interface SharedCacheStats {
  readonly hits: number;
  /** The hits that needed no request. */
  readonly nearHits: number;
  /** The expired values that `fetch` has returned. They are no hits. One that stands in for a failed load follows a miss. */
  readonly staleHits: number;
  readonly misses: number;
  /** Calls of a loader. With `fetchMany`, each key counts. */
  readonly loads: number;
  /** The loads that have thrown or timed out. */
  readonly loadErrors: number;
  /** The time of all loads together. */
  readonly loadMs: number;
  /** The errors that were passed to `onError`. */
  readonly errors: number;
  readonly nearBytes: number;
  /** The address of the server: the path of its socket, or `host:port`. */
  readonly address: string;
  /** The memory of the whole server, where 0 is no limit, and the keys that it has evicted; null while it does not answer. */
  readonly server: { readonly usedBytes: number; readonly maxBytes: number; readonly evictions: number } | null;
}

/** A cache that processes share. A reader cannot change what others get. */
export interface SharedCache<Value> extends CachePart<Value>, AsyncDisposable {
  stats(): Promise<SharedCacheStats>;
  /** Waits for the writes that were sent, and disconnects this process. A program need not call it before it ends. */
  close(): Promise<void>;
}

/** Some of so many keys belong to another node, if the server is one of a Redis Cluster. */
const PROBES = 8;

/**
 * Opens the cache of this name, and starts its local server if there is no `url` and it does not run yet.
 * @throws CacheError BAD_SETTING, CONNECT_FAILED, FILE_FAILED; REPLY if the login is refused (rejects)
 * @example
 * const users = await openCache({ project: 'shop', name: 'users', maxmemory: '256mb', ttlMs: 60_000 });
 * const user = await users.fetch(7, () => ({ name: 'Ada' }));
 */
export async function openCache<Value = unknown>(options: SharedCacheOptions): Promise<SharedCache<Value>> {
  const cache = new OpenCache<Value>(await checked(options));
  await cache.open();
  return cache;
}

export class OpenCache<Value> extends Part<Value> implements SharedCache<Value> {
  readonly tags = this.entries.tags;
  readonly report = this.entries.report;

  constructor(options: Checked) {
    super(new Entries(options), '', options.policy, options.ttlMs !== undefined);
  }

  /** Reads would hide a missing right for ever, so it is tried here. */
  async open(): Promise<void> {
    const { copies, declaration, head, link, options } = this.entries;
    await link.open();
    if (link.local !== null || !link.isConnected) return;
    const probe = (i: number) => link.send('EVAL', "redis.call('UNLINK', KEYS[1])", 1, `${head}${i}}:probe`);
    await Promise.all(Array.from({ length: PROBES }, (_, i) => probe(i))).catch((cause: CacheError) => {
      if (!/^(ERR|MOVED|NOAUTH|NOPERM|READONLY|DENIED) /.test(cause.message)) return this.report(cause);
      void link.close();
      if (cause.message.startsWith('NOAUTH')) throw cause;
      const needs = `a master or a proxy that has all keys, and the right to run scripts on ${head}*`;
      throw new CacheError('BAD_SETTING', `url must name ${needs}: ${cause.message}`, { cause });
    });
    await declaration!.renew();
    if (options.nearBytes > 0) await copies.leave();
  }

  async stats(): Promise<SharedCacheStats> {
    const { copies, events, link } = this.entries;
    const sections = ['memory', 'stats'].map((section) => link.send('INFO', section));
    const info = await Promise.all(sections).then(
      (texts) => texts.join('\n'),
      () => null,
    );
    const field = (name: string): number => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info!)?.[1] ?? 0);
    const server =
      info === null
        ? null
        : { usedBytes: field('used_memory_dataset'), maxBytes: field('maxmemory'), evictions: field('evicted_keys') };
    return { ...events.counts, nearBytes: copies.near.bytes, address: link.address, server };
  }

  close(): Promise<void> {
    return this.entries.close();
  }

  [ASYNC_DISPOSE](): Promise<void> {
    return this.close();
  }
}
