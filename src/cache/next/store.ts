/**
 * Store: the pages and data of a Next.js application in a shared cache, which is one for each process.
 *
 * Next.js names the tags of an entry only after it has made it, and names further tags when it reads: those of the path. So an
 * entry has the stamp from before it was made (../tags.ts), and is checked against all these tags at each read.
 *
 * `revalidateTag` with a profile lets entries be served while they are made anew. It invalidates the tag too, and then stores a
 * *grace*: the stamp from which on the entries of that tag were valid. The grace has the tag itself, so the next invalidation
 * ends it. If it is evicted, the entries are only missed.
 *
 * What the cache lacks is taken from the build (build.ts). No method rejects because of the cache: while that is lost, or cannot
 * be opened, the build is served and all else is made for each request.
 */
import { AsyncLocalStorage } from 'node:async_hooks';
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { demand, realTimers, within } from '../../base';
import { OpenCache } from '../open-cache';
import { checked, warningsOf, type SharedCacheOptions } from '../options';
import { serverOfEnvironment } from '../place';
import { isAtOrBefore, type Stamp, type Tagging } from '../tags';
import { Build, ownCache, plainTag, replacementTagOf, tagsIn } from './build';
import type { Context, Page, ServerOptions, Value } from './handler';

/** Entries of former builds must leave a server that does not evict. */
const KEPT_MS_MAX = 7 * 24 * 3_600_000;
const REMEMBERED_MAX = 1000;
const MARKS_PER_REQUEST = 500;
/** The first requests wait so long for the cache, and it is tried again after this time. */
const OPENING_MS = 5000;
/**
 * Next.js takes a miss of some pages for the answer of the build: for its 404, or for the shell of the route. With this date it
 * makes the page before it answers.
 */
const LOST: Page = { value: { kind: 'LOST' }, lastModified: -1 };
/** If Next.js fails to make a page, it stores the former value again. One of the build must not count as its own replacement. */
const valuesOfBuild = new WeakSet<Value>();

interface Entry extends Tagging {
  readonly data: unknown;
}

interface Found<Data> {
  readonly data: Data;
  readonly isStale: boolean;
}

interface Made {
  readonly data: unknown;
  readonly tags: readonly string[];
  /** By the clock of Next.js. */
  readonly beganMs: number;
}

/** Next.js fails a prerendering in whose context the clock is read, and a socket would keep the context of a request alive. */
const outsideOfRequests = AsyncLocalStorage.snapshot();
const stores = new Map<string, Promise<Store>>();

export function withStore<Result>(server: ServerOptions, work: (store: Store) => Promise<Result>): Promise<Result> {
  return outsideOfRequests(async () => {
    const folder = resolve(server.serverDistDir);
    if (!stores.has(folder)) stores.set(folder, Store.open(folder));
    return work(await stores.get(folder)!);
  });
}

export class Store {
  /** When this process first saw each of the latest stamps, by the clock of Next.js. The newest is first, and the oldest always stays. */
  private readonly readings: { readonly atMs: number; readonly stamp: Stamp }[] = [];
  /** The latest runs of cached functions. */
  private readonly runs: (Omit<Made, 'data'> & { readonly endedMs: number })[] = [];
  private cache: OpenCache<unknown> | null = null;
  /** The tags that were revalidated before the cache could be opened. */
  private readonly unsent = new Set<string>();
  private builtAt: Stamp | null = null;
  private readonly warn = warningsOf('Next.js goes on without its shared cache');

  /** @param build null during the build itself */
  private constructor(private readonly build: Build | null) {}

  static async open(folder: string): Promise<Store> {
    const store = new Store(process.env['NEXT_PHASE'] === 'phase-production-build' ? null : new Build(folder));
    await within(realTimers, OPENING_MS, 'its server', store.connect()).catch(store.warn);
    return store;
  }

  /** Reads the stamp for what is made from now on, and returns the time. */
  async begin(): Promise<number> {
    const { readings } = this;
    const stamp = (await this.cache?.tags.stamp()) ?? null;
    if (stamp !== null && stamp !== readings[0]?.stamp) readings.unshift({ atMs: nextClockMs(), stamp });
    if (readings.length > REMEMBERED_MAX) readings.splice(-2, 1);
    return nextClockMs();
  }

  /** Next.js lets a request join a cached function that runs already. What the request makes is then as old as that run. */
  noteRun(tags: readonly string[], beganMs: number): void {
    this.runs.unshift({ tags: tags.map(plainTag), beganMs, endedMs: nextClockMs() });
    this.runs.splice(REMEMBERED_MAX);
  }

  /** Returns undefined if the cache has no such entry, and null if that was revalidated. */
  async read<Data>(key: string, otherTags: readonly string[]): Promise<Found<Data> | null | undefined> {
    const { cache } = this;
    const entry = (await cache?.get(this.keyOf(key))) as Entry | undefined;
    if (entry === undefined) return undefined;
    const changed = await cache!.tags.changed({
      since: entry.since,
      tags: [...entry.tags, ...otherTags.map(plainTag)],
    });
    return this.underGrace(entry.data as Data, entry.since, changed);
  }

  /** Reads a page, an image or the result of a `fetch`. */
  async readPage(server: ServerOptions, key: string, context: Context): Promise<Found<Page> | null> {
    const { build } = this;
    if (build === null) {
      const data = context.kind === 'FETCH' ? await ownCache(server, true).get(key, context) : null;
      return data && { data, isStale: false };
    }
    const otherTags = [...(context.tags ?? []), ...(context.softTags ?? [])];
    const stored = await this.read<Page>(key, otherTags);
    if (stored !== undefined) {
      if (stored?.data.isOfBuild) valuesOfBuild.add(stored.data.value!);
      else if (stored !== null) build.spend(replacementTagOf(key));
      return stored;
    }
    const built = await build.find(server, key, context);
    if (built === null) return null;
    if (built.data.value !== null) valuesOfBuild.add(built.data.value);
    const tags = [...built.tags, ...otherTags.map(plainTag)];
    const since = await this.stampOfBuild();
    const marks = await Promise.all(tags.map(async (tag) => since && this.cache!.tags.markOf(tag)));
    // A mark that is missing, or of another epoch, proves nothing.
    const changed = tags.filter((_, i) => marks[i] !== null && marks[i] !== since && isAtOrBefore(since, marks[i]));
    for (const tag of changed) build.spend(tag);
    const spent = tags.filter((tag) => changed.includes(tag) || build.isSpent(tag));
    if (context.kind !== 'FETCH' && spent.includes(replacementTagOf(key))) return { data: LOST, isStale: false };
    return this.underGrace(built.data, since, spent);
  }

  async writePage(
    server: ServerOptions,
    key: string,
    { beganMs, value: given }: { readonly value: Value | null; readonly beganMs: number },
    context: Context,
  ): Promise<void> {
    const { build } = this;
    if (build === null) return given?.kind === 'FETCH' ? ownCache(server, true).set(key, given, context) : undefined;
    if (given === LOST.value) return;
    const isOfBuild = valuesOfBuild.has(given!);
    // The props of a page reach the browser as JSON, whatever classes they have.
    const value = given?.pageData ? { ...given, pageData: JSON.parse(JSON.stringify(given.pageData)) } : given;
    const { cacheControl, tags = tagsIn(value) } = context;
    const data: Page = { value, lastModified: nextClockMs(), cacheControl, isOfBuild };
    await this.write(key, { data, tags, beganMs }, cacheControl?.expire);
    const tag = replacementTagOf(key);
    if (isOfBuild || !build.tags.has(tag)) return;
    build.spend(tag);
    // This tells instances with another disk, in case the entry is evicted. The answer to the request does not wait for it.
    if ((await this.stampOfBuild()) !== null) void this.revalidate(tag, 0);
  }

  async write(key: string, made: Made, expireSeconds: number | undefined): Promise<void> {
    const { cache } = this;
    const { data } = made;
    const tags = made.tags.map(plainTag);
    const joinable = this.runs.filter(
      (run) => run.endedMs >= made.beganMs && run.tags.some((tag) => tags.includes(tag)),
    );
    const beganMs = Math.min(made.beganMs, ...joinable.map((run) => run.beganMs));
    const since = this.readings.find(({ atMs }) => atMs <= beganMs)?.stamp;
    const ttlMs = keptMsOf(expireSeconds);
    if (cache === null || since === undefined || ttlMs <= 0 || !(await cache.tags.end({ since, tags }, ttlMs))) return;
    await cache.set(this.keyOf(key), { since, tags, data }, ttlMs).catch(cache.report);
  }

  /** The cache repeats a failed invalidation, and an action that has changed its database must get its answer. */
  async revalidate(given: string, graceSeconds: number | undefined): Promise<void> {
    const { cache, unsent } = this;
    const tag = plainTag(given);
    const ttlMs = keptMsOf(graceSeconds);
    this.build?.spend(tag);
    if (cache === null) return void (unsent.size <= REMEMBERED_MAX && unsent.add(tag));
    // A cache that has no stamp yet would not record the invalidation.
    await this.stampOfBuild();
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

  private async connect(): Promise<void> {
    const { unsent } = this;
    try {
      const cache = new OpenCache(await checked({ name: 'next', private: false, ...placeOf(this.build) }));
      await cache.open();
      this.cache = cache;
    } catch (error) {
      this.warn(error as Error);
      realTimers.after(OPENING_MS, () => void this.connect());
      return;
    }
    if (unsent.size > REMEMBERED_MAX) await this.cache.clear().catch(this.warn);
    await Promise.all(Array.from(unsent, (tag) => this.revalidate(tag, 0)));
  }

  /** Null without the cache. An empty cache gives the build a new stamp. */
  private async stampOfBuild(): Promise<Stamp | null> {
    const { build, cache } = this;
    const now = await cache?.tags.stamp();
    if (!now || build === null) return null;
    if (isAtOrBefore(this.builtAt, now)) return this.builtAt;
    const builtAt = await cache!.tags.stampAt(build.label!.beganMs);
    if (builtAt !== null && builtAt !== this.builtAt) void this.keepMarks(build);
    this.builtAt = builtAt;
    return builtAt;
  }

  /** Without a mark, a tag would seem revalidated as soon as another one of its cell is. */
  private async keepMarks(build: Build): Promise<void> {
    await build.listing;
    const tags = [...build.tags];
    for (let i = 0; i < tags.length; i += MARKS_PER_REQUEST)
      await this.cache!.tags.keep(tags.slice(i, i + MARKS_PER_REQUEST), undefined).catch(this.warn);
  }

  private async underGrace<Data>(data: Data, since: Stamp | null, changed: string[]): Promise<Found<Data> | null> {
    if (changed.length === 0) return { data, isStale: false };
    if (since === null) return null;
    const graces = await this.cache!.getMany(changed.map(graceOf));
    return graces.every((from) => isAtOrBefore(from, since)) ? { data, isStale: true } : null;
  }

  /**
   * A page refers to the scripts of its build, so no other build may serve it. The key of a cached function has all its
   * arguments, which may be long, and need not be text.
   */
  private keyOf(key: string): string {
    return `entry:${createHash('sha256').update(`${this.build?.label?.id} ${key}`, 'utf16le').digest('base64url')}`;
  }
}

/** The workers of a build share a cache that ends with them. A build must not need or change the cache of production. */
function placeOf(build: Build | null): Omit<SharedCacheOptions, 'name'> {
  if (build === null) return { project: `the build ${process.ppid} in ${process.cwd()}`, lingerMs: 1, url: false };
  demand(build.label !== null, 'the application was built without withSharedCache(); build it again');
  const url = serverOfEnvironment()?.url;
  const given = process.env['SLOTCACHE_PROJECT'] || build.label.project;
  return { url: url ?? false, project: given ?? (url === undefined ? build.folder : build.packageName) };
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
