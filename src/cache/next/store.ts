/**
 * Store: the pages and data of a Next.js application in a shared cache, which is one for each process.
 *
 * Next.js names the tags of an entry only after it has made it, and names further tags when it reads: those of the path. So an
 * entry has the stamp from before it was made (../tags.ts), and is checked against all these tags at each read.
 *
 * `revalidateTag` with a profile lets entries be served while they are made anew. It invalidates the tag too, and then stores a
 * *grace*: the stamp from which on the entries of that tag were valid. The grace has the tag itself, so the next invalidation
 * ends it. If it is evicted, the entries are only missed.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { OpenCache } from '../open-cache';
import { checked } from '../options';
import { isAtOrBefore, type Stamp, type Tagging } from '../tags';

/** Entries of former builds must leave a server that does not evict. */
const KEPT_MS_MAX = 7 * 24 * 3_600_000;
const READINGS_MAX = 1000;

interface Entry extends Tagging {
  readonly data: unknown;
}

/** Next.js fails a prerendering in whose context the clock is read, and a socket would keep the context of a request alive. */
const outsideOfRequests = AsyncLocalStorage.snapshot();
let opening: Promise<Store> | null = null;

/** @throws CacheError as `openCache` does (rejects) */
export function withStore<Result>(work: (store: Store) => Promise<Result>): Promise<Result> {
  return outsideOfRequests(async () => {
    opening ??= Store.open().catch((error: unknown) => {
      opening = null;
      throw error;
    });
    return work(await opening);
  });
}

export class Store {
  /** When this process first saw each of the latest stamps, by the clock of Next.js. The newest is first, and the oldest always stays. */
  private readonly readings: { readonly atMs: number; readonly stamp: Stamp }[] = [];
  private readonly builds = new Map<string, string>();

  private constructor(
    private readonly cache: OpenCache<unknown>,
    private readonly isBuilding: boolean,
  ) {}

  /** The workers of a build share a cache that ends with them. A build must not need or change the cache of production. */
  static async open(): Promise<Store> {
    const isBuilding = process.env['NEXT_PHASE'] === 'phase-production-build';
    const place = isBuilding
      ? { project: `the build ${process.ppid} in ${process.cwd()}`, lingerMs: 1 }
      : { url: process.env['SLOTCACHE_URL'] || undefined };
    const cache = new OpenCache(checked({ name: 'next', ...place }), KEPT_MS_MAX);
    await cache.open();
    return new Store(cache, isBuilding);
  }

  /** A page refers to the scripts of its build, so no other build may serve it. With a deployment id, all builds have one id. */
  buildOf(serverFolder: string): string {
    let build = this.isBuilding ? '' : this.builds.get(serverFolder);
    if (build === undefined) {
      const read = (name: string): string => readFileSync(join(serverFolder, '..', name), 'utf8');
      const { config } = JSON.parse(read('required-server-files.json')) as { config: { deploymentId?: string } };
      const ids = [read('BUILD_ID'), config.deploymentId, process.env['NEXT_DEPLOYMENT_ID']];
      build = createHash('sha256').update(ids.join()).digest('hex').slice(0, 16);
      this.builds.set(serverFolder, build);
    }
    return build;
  }

  /** The stamp for what is made from now on. Null if the server does not answer. */
  async stamp(): Promise<Stamp | null> {
    const { readings } = this;
    const stamp = await this.cache.tags.stamp();
    if (stamp !== null && stamp !== readings[0]?.stamp) readings.unshift({ atMs: nextClockMs(), stamp });
    if (readings.length > READINGS_MAX) readings.splice(-2, 1);
    return stamp;
  }

  /** The stamp for what began to be made at this time. */
  async stampAt(ms: number): Promise<Stamp | null> {
    return (this.readings.find(({ atMs }) => atMs <= ms) ?? this.readings.at(-1))?.stamp ?? this.stamp();
  }

  async read<Data>(key: string, otherTags: readonly string[]): Promise<{ data: Data; isStale: boolean } | null> {
    const { cache } = this;
    // The marks must be older than the entry that is made after a miss.
    const marking = otherTags.map((tag) => cache.tags.markOf(tag));
    const [entry] = await Promise.all([cache.get(keyOf(key)) as Promise<Entry | undefined>, ...marking]);
    if (entry === undefined) return null;
    const changed = await cache.tags.changed({ since: entry.since, tags: [...entry.tags, ...otherTags] });
    const graces = await cache.getMany(changed.map(graceOf));
    const mayBeServed = graces.every((from) => isAtOrBefore(from, entry.since));
    return mayBeServed ? { data: entry.data as Data, isStale: changed.length > 0 } : null;
  }

  /** It never rejects, because a page can be served without being stored. */
  async write(key: string, entry: Entry, expireSeconds: number | undefined): Promise<void> {
    const { cache } = this;
    const ttlMs = keptMsOf(expireSeconds);
    if (ttlMs > 0 && (await cache.tags.end(entry, ttlMs)))
      await cache.set(keyOf(key), entry, ttlMs).catch(cache.report);
  }

  async revalidate(tag: string, graceSeconds: number | undefined): Promise<void> {
    const { cache } = this;
    const ttlMs = keptMsOf(graceSeconds);
    const from = ttlMs > 0 ? ((await cache.get(graceOf(tag))) ?? (await cache.tags.markOf(tag))) : null;
    await cache.invalidate(tag);
    if (from !== null) await cache.set(graceOf(tag), from, { ttlMs, tags: [tag] }).catch(cache.report);
  }
}

/** The key of a cached function has all its arguments, which may be long, and need not be text. */
function keyOf(key: string): string {
  return `entry:${createHash('sha256').update(key, 'utf16le').digest('base64url')}`;
}

function graceOf(tag: string): string {
  return `grace:${tag}`;
}

function keptMsOf(seconds = Infinity): number {
  return Math.min(seconds * 1000, KEPT_MS_MAX);
}

function nextClockMs(): number {
  return performance.timeOrigin + performance.now();
}
