/**
 * openCache: one cache for all processes of an application, in a local server or at a URL.
 *
 * The key `k` of the cache `n` is the string `{n:k}`. The braces keep it in one slot with its lease (parts/loading).
 *
 * A read never fails because of the server: it misses. A write that fails rejects, and leaves its key *in doubt*, because the
 * server may return with the former value. Such a key misses in this process until it has been deleted there.
 */
import { ASYNC_DISPOSE, CacheError, demand, escapeGlob, realClock } from '../base';
import { LEASE_SUFFIX } from '../parts/loading';
import type { CommandArgument, Reply } from '../resp';
import { Doubts } from './doubts';
import { isRecent, Link } from './link';
import { callWithin, encodedWith, hasTags, Loads, NotStored, Overlapped, type Load } from './loads';
import { Near } from './near';
import {
  checked,
  policyOfFetch,
  checkedTags,
  optionsOfSet,
  type Checked,
  type SetOptions,
  type FetchOptions,
  type SharedCacheOptions,
  type Policy,
} from './options';
import { isOfTags, markOf, Tags, type Tagging } from './tags';
import { HEAD_BYTES_MAX, isText, Stored, withTags } from './values';

/** A number is the same key as its text. */
type Key = string | number;

/** The counts are those of this process, since it has opened the cache. */
export interface SharedCacheStats {
  readonly hits: number;
  /** The hits that needed no request. */
  readonly nearHits: number;
  readonly misses: number;
  /** Calls of a loader. */
  readonly loads: number;
  /** The errors that were passed to `onError`. */
  readonly errors: number;
  readonly nearBytes: number;
  /** The address of the server: the path of its socket, or `host:port`. */
  readonly address: string;
  /** The memory of the whole server, where 0 is no limit; null while it does not answer. */
  readonly server: { readonly usedBytes: number; readonly maxBytes: number } | null;
}

/** A cache that processes share. A reader cannot change what others get. Without the server, reads miss and writes reject. */
export interface SharedCache<Value> extends AsyncDisposable {
  get(key: Key): Promise<Value | undefined>;
  getMany(keys: readonly Key[]): Promise<(Value | undefined)[]>;
  has(key: Key): Promise<boolean>;
  /** Returns the value, or loads and stores it. Only one process loads it. An error or `undefined` of the loader is not stored, and neither is a value that `set` would refuse. */
  fetch<Loaded extends Value | undefined>(
    key: Key,
    load: (signal?: AbortSignal) => Loaded | Promise<Loaded>,
    options?: number | FetchOptions<Exclude<Loaded, undefined>>,
  ): Promise<Value | Loaded>;
  /** Resolves when the server has the value. A number as `options` is `ttlMs`. */
  set(key: Key, value: Value, options?: number | SetOptions): Promise<void>;
  /** Resolves with whether the key has existed. */
  delete(key: Key): Promise<boolean>;
  /** Ends all values that have one of these tags, in all processes. The time does not depend on their number. */
  invalidate(tags: string | readonly string[]): Promise<void>;
  /** Deletes all keys of this cache, or those that begin with a prefix. */
  clear(prefix?: string): Promise<void>;
  /** Lists all keys, or those that begin with a prefix. A key may come twice. It rejects without the server. */
  keys(prefix?: string): AsyncIterable<string>;
  stats(): Promise<SharedCacheStats>;
  /** Waits for the writes that were sent, and disconnects this process. A program need not call it before it ends. */
  close(): Promise<void>;
}

const SCAN_COUNT = 1000;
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
  const cache = new OpenCache<Value>(checked(options));
  await cache.open();
  return cache;
}

export class OpenCache<Value> implements SharedCache<Value> {
  readonly tags: Tags;
  private readonly link: Link;
  private readonly near: Near;
  private readonly head: string;
  private readonly counts = { hits: 0, nearHits: 0, misses: 0, errors: 0 };
  private readonly loads: Loads;
  /** The writes that wait for their stamp. A later write of the key removes the entry, and so cannot be overtaken. */
  private readonly stamping = new Map<string, Promise<unknown>>();
  private readonly doubts = new Doubts({
    keys: (key) => (isOfTags(key) ? this.tags.removeMark(key) : this.remove(this.nameOf(key))),
    prefixes: (prefix) => this.removeAll(prefix),
  });
  private isClosed = false;

  constructor(private readonly options: Checked) {
    const { name, project, url } = options;
    // A local server has only one project.
    this.head = url === undefined || project === undefined ? `{${name}:` : `{${encodeURIComponent(project)}/${name}:`;
    this.near = new Near(options.nearBytes);
    this.link = new Link(options, {
      invalidated: (keys) =>
        keys === null ? this.near.clear() : keys.forEach((name) => this.near.drop(this.keyOf(name))),
      failed: this.report,
    });
    const host = {
      nameOf: (key: string) => this.nameOf(key),
      send: (...words: CommandArgument[]) => this.send(...words),
      report: this.report,
    };
    this.tags = new Tags({
      ...host,
      copyOf: (key, nowMs) => this.near.get(key, nowMs),
      read: (key) => this.find(key),
      isInDoubt: (key) => this.doubts.has(key),
    });
    this.loads = new Loads({
      ...host,
      ttlMs: options.ttlMs,
      tags: this.tags,
      isUsable: (key) => !this.doubts.has(key) && this.link.isConnected,
      isValid: (tagging, policy) => this.isValid(tagging, policy),
    });
  }

  /** Reads would hide a missing right for ever, so it is tried here. */
  async open(): Promise<void> {
    const { link } = this;
    await link.open();
    if (link.local !== null || !link.isConnected) return;
    const probe = (i: number) =>
      link.send('EVAL', "redis.call('UNLINK', KEYS[1])", 1, `${this.nameOf(String(i))}:probe`);
    await Promise.all(Array.from({ length: PROBES }, (_, i) => probe(i))).catch((cause: CacheError) => {
      if (!/^(ERR|MOVED|NOAUTH|NOPERM|READONLY|DENIED) /.test(cause.message)) return this.report(cause);
      link.close();
      if (cause.message.startsWith('NOAUTH')) throw cause;
      const needs = `a master or a proxy that has all keys, and the right to run scripts on ${this.head}*`;
      throw new CacheError('BAD_SETTING', `url must name ${needs}: ${cause.message}`, { cause });
    });
  }

  async get(given: Key): Promise<Value | undefined> {
    const key = this.textOf(given);
    return (this.copyOf(key, this.options) ?? (await this.read(key, this.options, 0)))?.read() as Value | undefined;
  }

  async getMany(keys: readonly Key[]): Promise<(Value | undefined)[]> {
    demand(Array.isArray(keys as unknown), 'getMany() takes an array of keys');
    return Promise.all(keys.map((key) => this.get(key)));
  }

  async has(given: Key): Promise<boolean> {
    const key = this.textOf(given);
    const name = this.nameOf(key);
    if (this.doubts.has(key)) return false;
    const head = await this.link
      .send('GETRANGE', name, 0, HEAD_BYTES_MAX)
      // A user whose commands are listed one by one may lack this one.
      .catch((error: Error) =>
        error.message.startsWith('NOPERM') ? this.link.send('GET', name) : Promise.reject(error),
      )
      .catch(this.report);
    if (!Buffer.isBuffer(head) || head.length === 0 || Stored.hasExpired(head, realClock.wallMs())) return false;
    return !Stored.hasTags(head) || (await this.validOf(await this.find(key), this.options)) !== null;
  }

  async fetch<Loaded>(given: Key, load: Load, options?: number | FetchOptions<never>): Promise<Value | Loaded> {
    const key = this.textOf(given);
    const policy = policyOfFetch(options, this.options);
    demand(typeof load === 'function', 'fetch() takes a key, and a function that loads its value');
    // A function without `await` is faster.
    const value = this.copyOf(key, policy)?.read();
    return (value === undefined ? this.readOrLoad(key, load, policy) : value) as Value;
  }

  async set(given: Key, value: Value, options?: number | SetOptions): Promise<void> {
    const key = this.textOf(given);
    const name = this.nameOf(key);
    const { tags, ttlMs = this.options.ttlMs } = optionsOfSet(options);
    const { bytes, keptMs } = encodedWith(value, ttlMs, this.options);
    const expiry = keptMs === undefined ? [] : ['PX', keptMs];
    const store = (stored: Buffer) =>
      Promise.all([this.send('UNLINK', name + LEASE_SUFFIX), this.send('SET', name, stored, ...expiry)]);
    await this.change(key, async () => {
      if (tags.length === 0) return store(bytes);
      const stamps = this.tags.keep(tags, keptMs);
      this.stamping.set(key, stamps);
      try {
        const [since] = await stamps;
        return this.stamping.get(key) === stamps && store(withTags(bytes, { since, tags }));
      } finally {
        if (this.stamping.get(key) === stamps) this.stamping.delete(key);
      }
    });
  }

  async invalidate(tags: string | readonly string[]): Promise<void> {
    const keys = checkedTags(typeof tags === 'string' ? [tags] : (tags ?? null)).map((tag) => this.textOf(markOf(tag)));
    await Promise.all(keys.map((key) => this.change(key, () => this.tags.removeMark(key))));
  }

  async delete(given: Key): Promise<boolean> {
    const key = this.textOf(given);
    const name = this.nameOf(key);
    return this.change(key, () => this.remove(name));
  }

  async clear(given = ''): Promise<void> {
    const prefix = this.textOf(given);
    await this.link
      .insist(() => this.removeAll(prefix))
      .catch((error: Error) => {
        this.doubts.add('prefixes', prefix);
        throw error;
      });
  }

  async *keys(prefix = ''): AsyncIterable<string> {
    for await (const names of this.scan(this.textOf(prefix), '}'))
      yield* names.map((name) => this.keyOf(name)).filter((key) => !isOfTags(key));
  }

  async stats(): Promise<SharedCacheStats> {
    const info = await this.link.send('INFO', 'memory').then(String, () => null);
    const field = (name: string): number => Number(new RegExp(`^${name}:(\\d+)`, 'm').exec(info!)?.[1] ?? 0);
    const server = info === null ? null : { usedBytes: field('used_memory_dataset'), maxBytes: field('maxmemory') };
    return { ...this.counts, loads: this.loads.count, nearBytes: this.near.bytes, address: this.link.address, server };
  }

  async close(): Promise<void> {
    this.isClosed = true;
    this.doubts.stop();
    await Promise.allSettled(this.stamping.values());
    await this.link.insist(() => this.link.send('PING')).catch(() => undefined);
    this.link.close();
  }

  [ASYNC_DISPOSE](): Promise<void> {
    return this.close();
  }

  private copyOf(key: string, policy: Policy): Stored | null {
    const nowMs = realClock.wallMs();
    const stored = this.link.isCurrent(nowMs) ? this.near.get(key, nowMs) : null;
    if (stored === null) return null;
    const tagging = taggingUnder(policy, stored.tagging);
    if (tagging === null ? hasTags(policy) : !this.tags.areKnownUnchanged(tagging, nowMs)) return null;
    this.counts.hits++;
    this.counts.nearHits++;
    return stored;
  }

  /** @param staleMs a value that has expired less than so long ago counts too */
  private async read(key: string, policy: Policy, staleMs: number): Promise<Stored | null> {
    let found = await this.find(key);
    // Most values have no tags, and each `await` costs time.
    if (found !== null && (found.tagging !== null || hasTags(policy))) found = await this.validOf(found, policy);
    const stored = found !== null && found.overdueMs(realClock.wallMs()) < staleMs ? found : null;
    this.counts[stored === null ? 'misses' : 'hits']++;
    return stored;
  }

  private find(key: string): Promise<Stored | null> {
    const { link, near } = this;
    const nowMs = realClock.wallMs();
    if (!near.has(key, nowMs)) return this.ask(key);
    // A copy that nobody has invalidated needs only the proof of that.
    const proof = link.isCurrent(nowMs) ? Promise.resolve(true) : link.confirm(nowMs);
    return proof.then((isProven) => (isProven ? near.get(key, nowMs) : null) ?? this.ask(key));
  }

  private async validOf(stored: Stored | null, policy: Policy): Promise<Stored | null> {
    return stored !== null && (await this.isValid(stored.tagging, policy)) ? stored : null;
  }

  /** A value that was stored without tags would escape their invalidation, so it is missing for a fetch that has some. */
  private async isValid(stored: Tagging | null, policy: Policy): Promise<boolean> {
    const tagging = taggingUnder(policy, stored);
    return tagging === null ? !hasTags(policy) : (await this.tags.changed(tagging)).length === 0;
  }

  /** Reads of one key share a request. A write of this process removes the entry, so no later read joins an earlier one. */
  private ask(key: string): Promise<Stored | null> {
    const name = this.nameOf(key);
    const sentMs = realClock.wallMs();
    const entry = this.near.reserve(key);
    if (entry.request !== null && isRecent(entry.request.sentMs, sentMs) && this.options.nearBytes > 0)
      return entry.request.value;
    const reply = this.doubts.has(key) ? Promise.resolve(null) : this.link.send('GET', name).catch(this.report);
    const value = reply.then((bytes) => {
      const stored = this.storedOf(bytes);
      entry.request = null;
      this.near.fill(key, entry, stored, sentMs);
      return stored;
    });
    entry.request = { sentMs, value };
    return value;
  }

  private storedOf(reply: unknown): Stored | null {
    const stored = Stored.of(reply);
    if (this.options.frozen === true) stored?.keepDecoded(true, Infinity);
    return stored;
  }

  private async readOrLoad(key: string, load: Load, policy: Policy): Promise<unknown> {
    const found = await this.read(key, policy, policy.staleMs);
    if (found === null) return this.loadOrServeExpired(key, load, policy, realClock.monotonicMs());
    const value = found.read();
    if (value === undefined) return this.replaceUnreadable(key, load, policy);
    if (found.overdueMs(realClock.wallMs()) >= 0) this.loads.reload(key, load, policy);
    return value;
  }

  private async loadOrServeExpired(key: string, load: Load, policy: Policy, askedMs: number): Promise<unknown> {
    let loaded: unknown;
    let bytes: Reply;
    try {
      bytes = await this.loads.join(key, async (...signal) => (loaded = await load(...signal)), policy);
    } catch (error) {
      if (error instanceof Overlapped)
        return askedMs <= error.beganMs
          ? this.storedOf(error.bytes)!.read()
          : this.loadOrServeExpired(key, load, policy, askedMs);
      // Without the bytes there is no copy, so each caller needs a load of its own.
      if (error instanceof NotStored) return loaded === undefined ? callWithin(policy.loadTimeoutMs, load) : loaded;
      // It is read only now, because it may have been deleted during the load.
      const expired = policy.staleIfErrorMs > 0 ? await this.validOf(await this.ask(key), policy) : null;
      const value =
        expired !== null && expired.overdueMs(realClock.wallMs()) < policy.staleIfErrorMs ? expired.read() : undefined;
      if (value === undefined) throw error;
      this.report(error as Error);
      return value;
    }
    // The invalidation of the copy that this load has replaced may still be on its way.
    this.near.drop(key);
    // The caller whose loader has run needs no copy.
    const value = loaded === undefined || this.options.frozen ? this.storedOf(bytes)?.read() : loaded;
    return value !== undefined || bytes === null ? value : this.replaceUnreadable(key, load, policy);
  }

  /** Bytes that cannot be read would keep every load from being stored. */
  private async replaceUnreadable(key: string, load: Load, { loadTimeoutMs }: Policy): Promise<unknown> {
    await this.delete(key).catch(this.report);
    return callWithin(loadTimeoutMs, load);
  }

  private async change<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    try {
      const result = await this.link.insist(() => {
        this.stamping.delete(key);
        this.forget(key);
        return work();
      });
      this.doubts.end(key);
      return result;
    } catch (error) {
      this.doubts.add('keys', key);
      throw error;
    } finally {
      this.forget(key);
    }
  }

  private forget(key: string): void {
    this.near.drop(key);
    this.loads.forget(isOfTags(key) ? null : key);
  }

  private async remove(name: string): Promise<boolean> {
    const [, count] = await Promise.all([this.send('UNLINK', name + LEASE_SUFFIX), this.send('UNLINK', name)]);
    return count === 1;
  }

  /** The leases go first. A load could otherwise store its value where the search has been already. */
  private async removeAll(prefix: string): Promise<void> {
    try {
      if (prefix === '' && this.link.local !== null) return void (await this.send('FLUSHDB', 'ASYNC'));
      for (const ending of [LEASE_SUFFIX, '}'])
        for await (const names of this.scan(prefix, ending))
          await Promise.all(names.map((name) => this.send('UNLINK', name)));
    } finally {
      this.near.clear();
      this.loads.forget(null);
    }
  }

  private async *scan(prefix: string, ending: string): AsyncIterable<Buffer[]> {
    const pattern = `${escapeGlob(this.head + prefix)}*${ending}`;
    let cursor = '0';
    do {
      const [next, names] = (await this.send('SCAN', cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT)) as [
        Buffer,
        Buffer[],
      ];
      cursor = String(next);
      yield names;
    } while (cursor !== '0');
  }

  /** A server would evict all other keys for a value that is too large, and then that one too. */
  private send(...words: CommandArgument[]): Promise<Reply> {
    const bytesMax = (this.link.local?.maxBytes ?? Infinity) / 2;
    if (words.some((word) => typeof word === 'object' && word.length > bytesMax))
      return Promise.reject(new CacheError('BAD_VALUE', 'a value may take at most half of maxmemory'));
    return this.link.send(...words);
  }

  private textOf(key: Key): string {
    if (this.isClosed) throw new CacheError('CLOSED', 'the cache is closed');
    if (typeof key === 'string') return key;
    if (Number.isFinite(key)) return String(key);
    throw new CacheError(
      'BAD_VALUE',
      `a key is a string or a number, not ${typeof key === 'number' ? key : typeof key}`,
    );
  }

  /** UTF-8 would give two such keys the same name. */
  private nameOf(key: string): string {
    if (!isText(key)) throw new CacheError('BAD_VALUE', 'a key must not have half of a surrogate pair');
    return `${this.head}${key}}`;
  }

  private keyOf(name: Buffer): string {
    return name.toString('utf8', this.head.length, name.length - 1);
  }

  readonly report = (error: Error): void => {
    if (this.isClosed) return;
    this.counts.errors++;
    this.options.onError(error);
  };
}

/** A fetch may name tags that the value was not stored with. They count too. */
function taggingUnder({ tags }: Policy, stored: Tagging | null): Tagging | null {
  if (stored === null || tags.every((tag) => stored.tags.includes(tag))) return stored;
  return { since: stored.since, tags: [...new Set([...stored.tags, ...tags])] };
}
