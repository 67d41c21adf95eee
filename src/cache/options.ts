/** The options of `openCache`, and their checks. */
import type { SecureContextOptions } from 'node:tls';
import { checkOptions, demand, HOUR_MS, MIB, MINUTE_MS, parseMemory } from '../base';
import { checkedCodecs, type CacheCodec } from './codecs';
import { placeOf } from './place';
import { isText } from './values';

/** The options of a part. It takes those that it lacks from its cache. */
export interface PartOptions {
  /** The expiry of values that are stored without one. The default is an hour. With `Infinity`, they stay until they are evicted. */
  readonly ttlMs?: number | undefined;
  /** For so long after its expiry, `fetch` returns a value at once, while one process reloads it. */
  readonly staleMs?: number | undefined;
  /** For so long after its expiry, `fetch` returns a value if the loader throws. */
  readonly staleIfErrorMs?: number | undefined;
  /** Whether `staleIfErrorMs` applies to this error. By default it does, unless the error has a `status` or `statusCode` from 400 to 499, other than 408 and 429. */
  readonly staleIf?: ((error: unknown) => boolean) | undefined;
  /** After this time a load fails with TIMEOUT. Only with this option does the loader get an AbortSignal. */
  readonly loadTimeoutMs?: number | undefined;
  /** Change it with the form of your values: one of another version is a miss. A number, or up to 64 characters. */
  readonly version?: number | string | undefined;
}

export interface SharedCacheOptions extends PartOptions {
  /** Processes that open the same project and name share one cache. It has up to 64 letters, digits, '.', '_' and '-'. */
  readonly name: string;
  /** The size of the cache, in bytes or such as `'64mb'`. It follows each open that names one. Without any, a local cache has 256 MiB, and one at a slotcache has what other keys leave free. */
  readonly maxmemory?: number | string | undefined;
  /** Whether a local cache compresses its values always or never. It follows each open that says so. By default it does when it is nearly full. */
  readonly compression?: boolean | undefined;
  /** A cluster or a Redis in place of the local server. The default comes from SLOTCACHE_URL, the variables of `slotcache url --sentinel`, or REDIS_URL. With `false`, those are ignored. */
  readonly url?: string | false | undefined;
  /** Options such as `ca`, with the contents of the files, for the TLS of that connection. Its certificate is always checked. */
  readonly tls?: (SecureContextOptions & { readonly servername?: string }) | undefined;
  /** How many bytes of hot values this process keeps for itself; 0 for none. The default is 16 MiB. */
  readonly nearMemory?: number | string | undefined;
  /** Whether readers share one deeply frozen object, which is faster than a copy. Its Dates cannot be changed either. A value with a Map, a Set or a Buffer is still copied. */
  readonly frozen?: boolean | undefined;
  /** The name of your application, in up to 1,000 characters. A local cache needs it. At a `url`, it is part of each key. */
  readonly project?: string | undefined;
  /** With `true`, a local cache that only this process sees, and that ends with it; `url` and `lingerMs` have no effect then. With `false`, a test does not get a cache of its own. */
  readonly private?: boolean | undefined;
  /** How long a local server that this process starts outlives its last user. The default is two minutes. */
  readonly lingerMs?: number | undefined;
  /** After so long without an answer, the server counts as lost. The default is 2 s. */
  readonly timeoutMs?: number | undefined;
  /** How the instances of your classes are stored, such as those of decimal.js. The name of a codec is stored with each instance. */
  readonly codecs?: Readonly<Record<string, CacheCodec>> | undefined;
  /** Gets the errors that reads hide. By default one of them each minute becomes a warning of the process. */
  readonly onError?: ((error: Error) => void) | undefined;
}

export type Checked = Awaited<ReturnType<typeof checked>>;

const NAMES =
  'name maxmemory ttlMs staleMs staleIfErrorMs staleIf loadTimeoutMs version compression url tls nearMemory frozen private project lingerMs timeoutMs codecs onError'.split(
    ' ',
  );
const PROJECT_LENGTH_MAX = 1000;
const TYPES = {
  compression: 'boolean',
  frozen: 'boolean',
  private: 'boolean',
  tls: 'object',
  project: 'string',
  onError: 'function',
} as const;

/** A value with so many tags takes some milliseconds to check. */
const TAGS_MAX = 10_000;

/** @throws CacheError BAD_SETTING (rejects) */
export async function checked(options: SharedCacheOptions) {
  checkOptions('openCache()', options, NAMES);
  const { maxmemory, name, nearMemory = 16 * MIB, timeoutMs = 2000 } = options;
  checkName('openCache()', name);
  return {
    ...options,
    policy: versionedPolicyOf(options, DEFAULT_POLICY),
    maxmemory: maxmemory === undefined ? undefined : bytesOf('maxmemory', maxmemory, MIB),
    nearBytes: bytesOf('nearMemory', nearMemory, 0),
    timeoutMs: checkedMs('timeoutMs', timeoutMs),
    codecs: checkedCodecs(options.codecs),
    onError: options.onError ?? warningsOf(`The cache '${name}' misses for now`),
    ...(await checkedPlaceOf(options, `openCache({ project: 'shop', name: '${name}' })`)),
  };
}

/**
 * Checks the options that `openCache` and `openRedis` have in common, and decides where the server is.
 * @param example a call with a project, for the error
 * @throws CacheError BAD_SETTING (rejects)
 */
export async function checkedPlaceOf(options: Partial<SharedCacheOptions>, example: string) {
  for (const [option, type] of Object.entries(TYPES))
    demand(
      [type, 'undefined'].includes(typeof options[option as keyof typeof TYPES]),
      `${option} must be of type ${type}`,
    );
  const { project, url } = options;
  demand(
    url === undefined || url === false || (typeof url === 'string' && url !== ''),
    'url must be a text that is not empty, or false for a local server',
  );
  if (project !== undefined) checkProject(project);
  const lingerMs = checkedMs('lingerMs', options.lingerMs ?? 2 * MINUTE_MS);
  const place = await placeOf({ ...options, lingerMs });
  demand(
    project !== undefined || place.url !== undefined || options.private === true,
    `a local server needs the name of your application, as in ${example}. All programs of this user that give the same project share it`,
  );
  return place;
}

/** @throws CacheError BAD_SETTING */
export function checkProject(project: string): void {
  demand(
    isText(project) && project !== '' && project.length <= PROJECT_LENGTH_MAX,
    `project must be a text of 1 to ${PROJECT_LENGTH_MAX} characters`,
  );
}

/** The options of one `set`. */
export interface SetOptions {
  readonly ttlMs?: number | undefined;
  /** `invalidate` with one of them ends the value. */
  readonly tags?: readonly string[] | undefined;
}

/** The options of one `fetch`. They replace those of the cache, and 0 turns `staleMs`, `staleIfErrorMs` or `loadTimeoutMs` off. */
export interface FetchOptions<Loaded = unknown> {
  /** A function gets the loaded value. If it returns 0, the value is not stored. */
  readonly ttlMs?: number | ((value: Loaded) => number | undefined) | undefined;
  readonly staleMs?: number | undefined;
  readonly staleIfErrorMs?: number | undefined;
  readonly staleIf?: ((error: unknown) => boolean) | undefined;
  readonly loadTimeoutMs?: number | undefined;
  /** `invalidate` with one of them ends the value. A function gets the loaded value. */
  readonly tags?: readonly string[] | ((value: Loaded) => readonly string[]) | undefined;
}

/** The options of the cache and of a call together. */
export interface Policy {
  readonly ttlMs: number;
  readonly ttlMsOf: ((value: unknown) => number | undefined) | null;
  readonly staleMs: number;
  readonly staleIfErrorMs: number;
  readonly staleIf: (error: unknown) => boolean;
  readonly loadTimeoutMs: number;
  /** It is empty for values without a version. */
  readonly version: string;
  /** The tags that are known before the load. */
  readonly tags: readonly string[];
  readonly tagsOf: ((value: unknown) => readonly string[]) | null;
}

const LOAD_NAMES = ['ttlMs', 'staleMs', 'staleIfErrorMs', 'staleIf', 'loadTimeoutMs'];
const FETCH_NAMES = [...LOAD_NAMES, 'tags'];
const NO_TAGS: readonly string[] = [];
const DEFAULT_POLICY: Policy = {
  ttlMs: HOUR_MS,
  ttlMsOf: null,
  staleMs: 0,
  staleIfErrorMs: 0,
  staleIf: (error) => !isRefusal(error),
  loadTimeoutMs: 0,
  version: '',
  tags: NO_TAGS,
  tagsOf: null,
};

/** A source that answers "forbidden" or "not found" is not down. Axios and got keep the status in `response`. */
function isRefusal(error: unknown): boolean {
  const { response } = Object(error) as Record<string, unknown>;
  return [error, response].some((each) => {
    const { statusCode, status = statusCode } = Object(each) as Record<string, number>;
    return status >= 400 && status < 500 && status !== 408 && status !== 429;
  });
}

/** @throws CacheError BAD_SETTING */
export function checkedTtl(ttlMs: number | undefined): number | undefined {
  return ttlMs === undefined || ttlMs === Infinity ? ttlMs : checkedMs('ttlMs', ttlMs);
}

/** @throws CacheError BAD_SETTING */
export function checkedTags(tags: readonly string[] = NO_TAGS): readonly string[] {
  demand(Array.isArray(tags as unknown) && tags.every(isText), "tags must be an array of strings, such as ['team:7']");
  demand(tags.length <= TAGS_MAX, `one call takes at most ${TAGS_MAX} tags, not ${tags.length}`);
  return tags;
}

/** A number is the form in which Keyv gives an expiry. @throws CacheError BAD_SETTING */
export function policyOfSet(given: number | SetOptions | undefined, defaults: Policy): Policy {
  if (given === undefined) return defaults;
  const options = typeof given === 'number' ? { ttlMs: given } : given;
  checkOptions('this method', options, ['ttlMs', 'tags']);
  return policyOf({ ttlMs: checkedTtl(options.ttlMs), tags: [...checkedTags(options.tags)] }, defaults);
}

/** @throws CacheError BAD_SETTING */
export function policyOfPart(name: string, options: PartOptions, defaults: Policy): Policy {
  checkName('part()', name);
  checkOptions('part()', options, [...LOAD_NAMES, 'version']);
  return versionedPolicyOf(options, defaults);
}

/** @throws CacheError BAD_SETTING */
export function policyOfFetch(given: number | FetchOptions<never> | undefined, defaults: Policy): Policy {
  if (given === undefined) return defaults;
  if (typeof given === 'number') return policyOf({ ttlMs: given }, defaults);
  checkOptions('this method', given, FETCH_NAMES);
  return policyOf(given as FetchOptions, defaults);
}

function versionedPolicyOf(options: PartOptions, defaults: Policy): Policy {
  const { ttlMs, version = defaults.version } = options;
  demand(
    Number.isFinite(version) || (isText(version) && /^.{0,64}$/.test(version)),
    'version must be a number, or one line of up to 64 characters',
  );
  return policyOf({ ...options, ttlMs: checkedTtl(ttlMs) }, { ...defaults, version: String(version) });
}

function policyOf(options: FetchOptions, defaults: Policy): Policy {
  const { loadTimeoutMs, staleIf = defaults.staleIf, staleIfErrorMs, staleMs, tags, ttlMs } = options;
  demand(typeof staleIf === 'function', 'staleIf must be a function that gets the error of a loader');
  return {
    ttlMs: typeof ttlMs === 'function' ? defaults.ttlMs : (checkedTtl(ttlMs) ?? defaults.ttlMs),
    ttlMsOf: typeof ttlMs === 'function' ? ttlMs : null,
    staleMs: spanMs('staleMs', staleMs, defaults.staleMs),
    staleIfErrorMs: spanMs('staleIfErrorMs', staleIfErrorMs, defaults.staleIfErrorMs),
    staleIf,
    loadTimeoutMs: spanMs('loadTimeoutMs', loadTimeoutMs, defaults.loadTimeoutMs),
    version: defaults.version,
    tags: typeof tags === 'function' ? NO_TAGS : checkedTags(tags),
    tagsOf: typeof tags === 'function' ? tags : null,
  };
}

function checkName(subject: string, name: string): void {
  demand(
    typeof name === 'string' && /^[\w.-]{1,64}$/.test(name),
    `${subject} needs a name of up to 64 letters, digits, '.', '_' and '-'`,
  );
}

function spanMs(option: string, ms: number | undefined, defaultMs: number): number {
  return ms === undefined ? defaultMs : ms === 0 ? 0 : checkedMs(option, ms);
}

function checkedMs(option: string, ms: number): number {
  demand(typeof ms === 'number' && ms > 0 && ms < 1e15, `${option} must be a number of milliseconds above 0`);
  return Math.ceil(ms);
}

function bytesOf(option: string, size: number | string, least: number): number {
  const bytes = Number(parseMemory(String(size)) ?? NaN);
  demand(bytes >= least, `${option} must be a size such as '64mb', of at least ${least} bytes`);
  return bytes;
}

export function warningsOf(subject: string): (error: Error) => void {
  let warnedMs = -Infinity;
  return ({ message }) => {
    if (performance.now() - warnedMs < MINUTE_MS) return;
    warnedMs = performance.now();
    process.emitWarning(`${subject}: ${message}`, 'SlotcacheWarning');
  };
}
