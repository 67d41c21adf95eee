/**
 * Loads: calls the loaders of one open cache. Calls of this process share a load here, and processes agree through Miss.
 */
import { CacheError, realClock, realTimers } from '../base';
import { Miss } from '../parts/loading';
import type { CommandArgument, Reply } from '../resp';
import { STALE_MS_MAX } from './link';
import { checkedTags, checkedTtl, type Policy } from './options';
import type { Tagging, Tags } from './tags';
import { encode, Stored, taggingOf, withTags } from './values';

export type Load = (signal?: AbortSignal) => unknown;

/** A loader has returned a value that is not stored. */
export class NotStored extends Error {}

/** A tag of a value may have been invalidated during its load. Only those who asked before the load began may have the value. */
export class Overlapped extends NotStored {
  constructor(
    readonly beganMs: number,
    readonly bytes: Buffer,
  ) {
    super();
  }
}

/** A loader that takes longer may hang, so its lease is no longer renewed, and another one begins beside it. */
const LOAD_MS_MAX = 60_000;
/** After a reload has failed, the expired value is served for so long without a new attempt. */
const RELOAD_PAUSE_MS = 1000;

interface LoadHost {
  /** The expiry for a value whose function gives none. */
  readonly ttlMs: number | undefined;
  nameOf(key: string): string;
  /** Whether the server can be asked about this key. */
  isUsable(key: string): boolean;
  send(...words: CommandArgument[]): Promise<Reply>;
  readonly tags: Tags;
  /** Whether a value with this tagging may be served under this policy. */
  isValid(tagging: Tagging | null, policy: Policy): boolean | Promise<boolean>;
  report(error: Error): void;
}

export class Loads {
  /** Calls of a loader. */
  count = 0;
  private readonly byToken = new Map<string, Promise<Reply | undefined>>();
  /** The fetches that others may join, by their keys. */
  private readonly flights = new Map<string, { readonly sinceMs: number; readonly value: Promise<Reply> }>();
  private readonly reloading = new Set<string>();

  constructor(private readonly host: LoadHost) {}

  /**
   * A later fetch asks for the lease itself, which tells whether the running load is still of use.
   * @throws NotStored, and what the loader throws (rejects)
   */
  join(key: string, load: Load, policy: Policy): Promise<Reply> {
    const { flights } = this;
    const sinceMs = realClock.monotonicMs();
    const running = flights.get(key);
    if (running !== undefined && sinceMs - running.sinceMs < STALE_MS_MAX) return running.value;
    const value: Promise<Reply> = this.run(key, load, policy, false).finally(
      () => flights.get(key)?.value === value && flights.delete(key),
    );
    flights.set(key, { sinceMs, value });
    return value;
  }

  /** Loads an expired value in the background, unless some process does so already. */
  reload(key: string, load: Load, policy: Policy): void {
    if (this.reloading.has(key)) return;
    const endAfter = (ms: number): void => void realTimers.after(ms, () => this.reloading.delete(key));
    this.reloading.add(key);
    this.run(key, load, policy, true).then(
      (bytes) => (bytes === null ? endAfter(STALE_MS_MAX) : this.reloading.delete(key)),
      (error: Error) => {
        if (!(error instanceof NotStored)) this.host.report(error);
        endAfter(RELOAD_PAUSE_MS);
      },
    );
  }

  /** After a write of this process, no fetch may join an earlier one. Null stands for all keys. */
  forget(key: string | null): void {
    if (key === null) this.flights.clear();
    else this.flights.delete(key);
  }

  private async run(key: string, load: Load, policy: Policy, neverWaits: boolean): Promise<Reply> {
    const { host } = this;
    const hasExpired = async (bytes: Buffer): Promise<boolean> =>
      Stored.hasExpired(bytes, realClock.wallMs()) || !(await host.isValid(taggingOf(bytes), policy));
    const isUsable = host.isUsable(key);
    let endMs = Infinity;
    const isOverdue = (): boolean => realClock.monotonicMs() > endMs;
    const options = { ttlMs: undefined as number | undefined, isOneSlot: true, hasExpired, isOverdue, neverWaits };
    const loader = {
      load: async () => {
        this.count++;
        const beganMs = realClock.monotonicMs();
        endMs = beganMs + Math.max(LOAD_MS_MAX, policy.loadTimeoutMs);
        const since = hasTags(policy) && isUsable ? await host.tags.begin(policy.tags) : null;
        const value = await callWithin(policy.loadTimeoutMs, load);
        if (value === undefined) return null;
        const { bytes, keptMs, tags } = this.encoded(value, policy);
        options.ttlMs = keptMs;
        if (!hasTags(policy) || !isUsable) return bytes;
        if (since === null || !(await host.tags.end({ since, tags }, keptMs))) throw new Overlapped(beganMs, bytes);
        return withTags(bytes, { since, tags });
      },
    };
    const send = (...words: CommandArgument[]): Promise<Reply> =>
      host.send(...words).catch((error: Error) => {
        host.report(error);
        throw new CacheError('REPLY', 'the cache cannot be used');
      });
    if (!isUsable) return loader.load();
    return new Miss(options, this.byToken, loader, Buffer.from(host.nameOf(key)), send).value();
  }

  /** @throws NotStored */
  private encoded(value: unknown, policy: Policy) {
    const ttlMs = typeof policy.ttlMs === 'function' ? (policy.ttlMs(value) ?? this.host.ttlMs) : policy.ttlMs;
    // An expiry that is computed from a date may have passed.
    if (ttlMs !== undefined && ttlMs <= 0) throw new NotStored();
    const tags = policy.tagsOf === null ? policy.tags : policy.tagsOf(value);
    try {
      return { ...encodedWith(value, checkedTtl(ttlMs), policy), tags: checkedTags(tags) };
    } catch (error) {
      this.host.report(error as Error);
      throw new NotStored();
    }
  }
}

export function hasTags({ tags, tagsOf }: Policy): boolean {
  return tags.length > 0 || tagsOf !== null;
}

/** Returns the bytes of a value, and how long the server must keep them. @throws CacheError BAD_VALUE */
export function encodedWith(value: unknown, ttlMs: number | undefined, { staleIfErrorMs, staleMs }: Policy) {
  if (ttlMs === undefined || ttlMs === Infinity) return { bytes: encode(value, ''), keptMs: undefined };
  const graceMs = Math.max(staleMs, staleIfErrorMs);
  return { bytes: encode(value, Math.floor(realClock.wallMs()) + ttlMs, graceMs > 0), keptMs: ttlMs + graceMs };
}

/** A loader that has optional parameters of its own must not get a signal unasked. */
export async function callWithin(timeoutMs: number, load: Load): Promise<unknown> {
  if (timeoutMs === 0) return load();
  const controller = new AbortController();
  let cancel = (): void => undefined;
  const timeout = new Promise((_, reject) => {
    const end = (): void => {
      const error = new CacheError('TIMEOUT', `the loader has not answered within ${timeoutMs} ms`);
      reject(error);
      controller.abort(error);
    };
    cancel = realTimers.after(timeoutMs, end, true);
  });
  try {
    return await Promise.race([load(controller.signal), timeout]);
  } finally {
    cancel();
  }
}
