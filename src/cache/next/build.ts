/**
 * Build: the pages and `fetch` results that `next build` has made. They stay in their files, which Next's own cache reads for us.
 *
 * Such an entry is served until one of its tags is *spent*, that is, revalidated since the build began. Besides the tags that
 * Next.js gives it, each has one that is spent when a newer entry replaces it. The shared cache tells which tags are spent, but it
 * can be lost, and a local one is at most restarts. So each spent tag is also noted as an empty file in the folder of the build.
 */
import { createHash } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { join, relative, resolve } from 'node:path';
import type { BuildLabel } from './config';
import type { Context, Page, ServerOptions, Value } from './handler';

interface OwnCache {
  get(key: string, context: Context): Promise<Page | null>;
  set(key: string, value: Value | null, context: Context): Promise<void>;
}

interface ServerFiles {
  readonly appDir: string;
  readonly config: { readonly distDir: string; readonly env?: { readonly SLOTCACHE_BUILD?: string } };
}

interface Manifest {
  readonly routes: object;
  readonly dynamicRoutes: object;
  readonly notFoundRoutes: readonly string[];
}

/** In keys and names of files, the root is `/index`, and a path that begins so has that twice. */
const INDEX = /^\/index(?=\/|$)/;

export class Build {
  /** Null if the site was built without `withSharedCache`. */
  readonly label: BuildLabel | null;
  /** The folder of the application. A standalone build that is still inside it has the same. */
  readonly folder: string;
  readonly packageName: string;
  /** The tags of all entries, as soon as `listing` has resolved. Only these are noted, so the files are limited. */
  readonly tags: Set<string>;
  readonly listing: Promise<void>;
  private isListed = false;
  private readonly notFound: Set<string>;
  private readonly spent = new Set<string>();
  private readonly notes: string;

  constructor(serverFolder: string) {
    const dist = join(serverFolder, '..');
    const files = jsonOf<ServerFiles>(join(dist, 'required-server-files.json'));
    const { distDir = '.next', env } = files.config ?? {};
    const root = resolve(dist, relative(distDir, '.'));
    this.label = JSON.parse(env?.SLOTCACHE_BUILD ?? 'null') as BuildLabel | null;
    this.folder = root.split(join('/', distDir, 'standalone'))[0];
    this.packageName = jsonOf<{ name: string }>(join(root, 'package.json')).name ?? files.appDir ?? root;
    this.notes = join(serverFolder, 'slotcache', 'spent');
    const { dynamicRoutes, notFoundRoutes, routes } = jsonOf<Manifest>(join(dist, 'prerender-manifest.json'));
    const paths = Object.keys({ ...routes, ...dynamicRoutes });
    const fetches = join(serverFolder, 'slotcache', 'cache', 'fetch-cache');
    const keys = paths.concat(existsSync(fetches) ? readdirSync(fetches) : []);
    this.notFound = new Set(notFoundRoutes?.map(replacementTag));
    this.tags = new Set([...this.notFound, ...keys.map(replacementTag)]);
    this.listing = this.list(join(serverFolder, 'app'), paths);
  }

  /** Returns the entry of this key and its tags, whether they are spent or not. */
  async find(server: ServerOptions, key: string, context: Context): Promise<{ data: Page; tags: string[] } | null> {
    const tag = replacementTagOf(key);
    if (context.kind === 'IMAGE' || (context.kind === 'FETCH' && !this.tags.has(tag))) return null;
    // Next's own cache would rewrite the file of a `fetch` that is read with further tags.
    const found = await ownCache(server, context.kind === 'FETCH').get(key, { ...context, tags: [] });
    const isNotFound = context.kind === 'PAGES' && this.notFound.has(tag);
    const data = found ?? (isNotFound ? { value: null, lastModified: this.label?.beganMs ?? 0 } : null);
    if (data === null) return null;
    const tags = [tag, ...tagsIn(data.value), ...(data.value?.tags ?? []).map(plainTag)];
    for (const each of tags) this.tags.add(each);
    return { data, tags };
  }

  spend(tag: string): void {
    if ((this.isListed && !this.tags.has(tag)) || this.spent.has(tag)) return;
    this.spent.add(tag);
    try {
      mkdirSync(this.notes, { recursive: true });
      writeFileSync(this.noteOf(tag), '');
    } catch {
      // On a read-only disk, only this process remembers it.
    }
  }

  isSpent(tag: string): boolean {
    return this.spent.has(tag) || existsSync(this.noteOf(tag));
  }

  /** A site may have so many pages that no request should wait for this. Those of the pages router have no such file, and no tags. */
  private async list(appFolder: string, paths: readonly string[]): Promise<void> {
    for (const path of paths) {
      const file = join(appFolder, `${path === '/' ? '/index' : path.replace(INDEX, '/index/index')}.meta`);
      const meta = await readFile(file, 'utf8')
        .then(JSON.parse)
        .catch(() => null);
      for (const tag of tagsIn(meta as Value | null)) this.tags.add(tag);
    }
    this.isListed = true;
  }

  private noteOf(tag: string): string {
    return join(this.notes, createHash('sha256').update(`${this.label?.id} ${tag}`).digest('hex'));
  }
}

/**
 * Next.js would keep `fetch` results in a folder that outlives the build. No revalidation reaches it, so the next build would
 * prerender outdated data. Ours are below `server`, which each build empties. Pages are only read.
 */
export function ownCache(server: ServerOptions, isForFetch: boolean): OwnCache {
  const { serverDistDir } = server;
  const load = createRequire(resolve(serverDistDir, 'index.js'));
  const { default: FileSystemCache } = load('next/dist/server/lib/incremental-cache/file-system-cache.js') as {
    default: new (options: object) => OwnCache;
  };
  return new FileSystemCache({
    ...server,
    flushToDisk: isForFetch,
    serverDistDir: isForFetch ? join(serverDistDir, 'slotcache', 'server') : serverDistDir,
  });
}

/** The key of a page may begin with a hash of its route and `/$`. */
export function replacementTagOf(key: string): string {
  return replacementTag(key.replace(/^\/route-cache\/.*?\/\$/, '').replace(INDEX, '') || '/');
}

function replacementTag(path: string): string {
  return `slotcache-replaced:${path}`;
}

export function tagsIn(page: Pick<Value, 'headers'> | null): string[] {
  return page?.headers?.['x-next-cache-tags']?.split(',').map(plainTag) ?? [];
}

/** Next.js percent-encodes what is not ASCII. Another program invalidates a tag as the application has written it. */
export function plainTag(tag: string): string {
  return tag.replace(/(%[89A-F][\dA-F])+/g, (run) => Buffer.from(run.replaceAll('%', ''), 'hex').toString());
}

function jsonOf<Content>(path: string): Partial<Content> {
  return existsSync(path) ? (JSON.parse(readFileSync(path, 'utf8')) as Content) : {};
}
