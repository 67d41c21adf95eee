/**
 * The module that Next.js loads as its cache handler. It has two interfaces: the instances of the class are the `cacheHandler`
 * for pages, `fetch` and images, and the class itself is one of the `cacheHandlers` for 'use cache'.
 *
 * Next.js also bundles this file for the edge runtime, which has no sockets. So it imports the store only in Node.
 */
import type { Store } from './store';

export interface ServerOptions {
  readonly serverDistDir: string;
}

export interface Context {
  readonly kind?: string;
  readonly revalidate?: number | false;
  readonly tags?: readonly string[];
  readonly softTags?: readonly string[];
  readonly cacheControl?: { readonly revalidate: number | false; readonly expire?: number | undefined };
}

export interface Value {
  readonly kind: string;
  readonly headers?: { readonly 'x-next-cache-tags'?: string };
  readonly tags?: readonly string[];
  readonly pageData?: unknown;
  readonly revalidate?: number;
}

export interface Page {
  readonly value: Value | null;
  readonly lastModified: number;
  readonly isOfBuild?: boolean;
  readonly cacheControl?: Context['cacheControl'];
}

/** The result of a function with 'use cache'. Its times are in seconds, except for `timestamp`. */
interface Result<Bytes> {
  readonly value: Bytes;
  readonly tags: readonly string[];
  readonly timestamp: number;
  readonly expire: number;
  readonly revalidate: number;
}

const storeModule = process.env['NEXT_RUNTIME'] === 'edge' ? null : import('./store');
const pendingResults = new Map<string, Promise<unknown>>();
/** The methods for 'use cache' get no options. Next.js makes an instance before it calls them. */
let firstServer: ServerOptions;

async function withStore<Answer>(
  work: (store: Store) => Promise<Answer>,
  server = firstServer,
): Promise<Answer | undefined> {
  return (await storeModule)?.withStore(server, work);
}

/** Next.js makes an instance for each request. */
export default class SlotcacheHandler {
  /** When this request may have begun to make each entry. */
  private readonly begunMs = new Map<string, number>();

  constructor(private readonly server: ServerOptions) {
    firstServer ??= server;
  }

  async get(key: string, context: Context): Promise<Page | null> {
    const found = await withStore(async (store) => {
      const page = await store.readPage(this.server, key, context);
      const isMissing = page === null || page.data.lastModified === -1;
      // Images have no tags, and their instance lives as long as the process.
      if (context.kind !== 'IMAGE' && (isMissing || !this.begunMs.has(key))) this.begunMs.set(key, await store.begin());
      return page;
    }, this.server);
    return found?.isStale ? overdue(found.data, context.revalidate || 1) : (found?.data ?? null);
  }

  async set(key: string, value: Value | null, context: Context): Promise<void> {
    await withStore(async (store) => {
      const beganMs = this.begunMs.get(key) ?? (await store.begin());
      this.begunMs.delete(key);
      await store.writePage(this.server, key, { value, beganMs }, context);
    }, this.server);
  }

  async revalidateTag(tags: string | readonly string[], durations?: { readonly expire?: number }): Promise<void> {
    const graceSeconds = durations === undefined ? 0 : durations.expire;
    const revalidate = (store: Store) => Promise.all([tags].flat().map((tag) => store.revalidate(tag, graceSeconds)));
    await withStore(revalidate, this.server);
  }

  resetRequestCache(): void {}

  static async get(key: string, softTags: readonly string[]): Promise<Result<ReadableStream> | undefined> {
    await pendingResults.get(key);
    const found = await withStore(async (store) => {
      const result = await store.read<Result<Uint8Array>>(key, softTags);
      await store.begin();
      return result;
    });
    if (!found) return undefined;
    const { data, isStale } = found;
    return { ...data, value: new Response(data.value).body!, revalidate: isStale ? -1 : data.revalidate };
  }

  static async set(key: string, pending: Promise<Result<ReadableStream>>): Promise<void> {
    const storing = storeResult(key, pending).catch(() => undefined);
    pendingResults.set(key, storing);
    await storing;
    if (pendingResults.get(key) === storing) pendingResults.delete(key);
  }

  /** Infinity says that `get` checks the tags of the path. */
  static async getExpiration(): Promise<number> {
    return Infinity;
  }

  static async refreshTags(): Promise<void> {}

  /** Next.js gives the same tags to `revalidateTag`. */
  static async updateTags(): Promise<void> {}
}

/** It rejects if the function has thrown, which Next.js reports itself. */
async function storeResult(key: string, pending: Promise<Result<ReadableStream>>): Promise<void> {
  const result = await pending;
  const { expire, tags, timestamp: beganMs } = result;
  await withStore(async (store) => store.noteRun(tags, beganMs));
  const data = { ...result, value: new Uint8Array(await new Response(result.value).arrayBuffer()) };
  await withStore((store) => store.write(key, { data, tags, beganMs }, expire));
}

/**
 * This interface has no word for a stale entry. Next.js serves one whose time is up, and makes it anew in the background. It waits
 * instead if the entry now seems older than an expiry of its tags in this process, so the date moves no further than it must.
 * @param seconds the lifetime that a `fetch` names, which counts before that of its entry
 */
function overdue(page: Page, seconds: number): Page {
  const lastModified = Math.min(page.lastModified, performance.timeOrigin + performance.now() - 1000 * seconds - 1);
  if (page.value?.kind === 'FETCH') return { ...page, lastModified, value: { ...page.value, revalidate: seconds } };
  return { ...page, lastModified, cacheControl: { revalidate: seconds, expire: page.cacheControl?.expire } };
}
