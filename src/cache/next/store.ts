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
const REMEMBERED_MAX = 1000;

interface Entry extends Tagging {
  readonly data: unknown;
}

interface Made {
  readonly data: unknown;
  readonly tags: readonly string[];
  /** By the clock of Next.js. */
  readonly beganMs: number;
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
  /** The latest runs of cached functions. */
  private readonly runs: (Omit<Made, 'data'> & { readonly endedMs: number })[] = [];
  private readonly builds = new Map<string, string>();

  private constructor(
    private readonly cache: OpenCache<unknown>,
    private readonly isBuilding: boolean,
  ) {}

  /** The workers of a build share a cache that ends with them. A build must not need or change the cache of production. */
  static async open(): Promise<Store> {
    const isBuilding = process.env['NEXT_PHASE'] === 'phase-production-build';
    const place = isBuilding
      ? { project: `the build ${process.ppid} in ${process.cwd()}`, lingerMs: 1, url: false as const }
      : process.env['SLOTCACHE_URL']
        ? { url: process.env['SLOTCACHE_URL'] }
        : { project: process.cwd().replace(/\/\.next\/standalone(\/.*)?$/, '') };
    const cache = new OpenCache(checked({ name: 'next', private: false, ...place }));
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

  /** Reads the stamp for what is made from now on, and returns the time. */
  async begin(): Promise<number> {
    const { readings } = this;
    const stamp = await this.cache.tags.stamp();
    if (stamp !== null && stamp !== readings[0]?.stamp) readings.unshift({ atMs: nextClockMs(), stamp });
    if (readings.length > REMEMBERED_MAX) readings.splice(-2, 1);
    return nextClockMs();
  }

  /** Next.js lets a request join a cached function that runs already. What the request makes is then as old as that run. */
  noteRun(tags: readonly string[], beganMs: number): void {
    this.runs.unshift({ tags, beganMs, endedMs: nextClockMs() });
    this.runs.splice(REMEMBERED_MAX);
  }

  async read<Data>(key: string, otherTags: readonly string[]): Promise<{ data: Data; isStale: boolean } | null> {
    const { cache } = this;
    const entry = (await cache.get(keyOf(key))) as Entry | undefined;
    if (entry === undefined) return null;
    const changed = await cache.tags.changed({ since: entry.since, tags: [...entry.tags, ...otherTags] });
    const graces = await cache.getMany(changed.map(graceOf));
    const mayBeServed = graces.every((from) => isAtOrBefore(from, entry.since));
    return mayBeServed ? { data: entry.data as Data, isStale: changed.length > 0 } : null;
  }

  /** It never rejects, because a page can be served without being stored. */
  async write(key: string, made: Made, expireSeconds: number | undefined): Promise<void> {
    const { cache } = this;
    const { data, tags } = made;
    const joinable = this.runs.filter(
      (run) => run.endedMs >= made.beganMs && run.tags.some((tag) => tags.includes(tag)),
    );
    const beganMs = Math.min(made.beganMs, ...joinable.map((run) => run.beganMs));
    const since = this.readings.find(({ atMs }) => atMs <= beganMs)?.stamp;
    const ttlMs = keptMsOf(expireSeconds);
    if (since === undefined || ttlMs <= 0 || !(await cache.tags.end({ since, tags }, ttlMs))) return;
    await cache.set(keyOf(key), { since, tags, data }, ttlMs).catch(cache.report);
  }

  /**
   * It never rejects: the cache repeats a failed invalidation, and an action that has changed its database must get its answer.
   */
  async revalidate(tag: string, graceSeconds: number | undefined): Promise<void> {
    const { cache } = this;
    const ttlMs = keptMsOf(graceSeconds);
    const from = ttlMs > 0 ? ((await cache.get(graceOf(tag))) ?? (await cache.tags.markOf(tag))) : null;
    try {
      await cache.invalidate(tag);
      if (from !== null) await cache.set(graceOf(tag), from, { ttlMs, tags: [tag] });
    } catch (cause) {
      process.emitWarning(
        `The revalidation of '${tag}' waits for the cache: ${(cause as Error).message}`,
        'SlotcacheWarning',
      );
    }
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
