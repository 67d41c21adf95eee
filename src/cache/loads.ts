/**
 * Loads: calls the loaders of one open cache. Calls of this process share a *flight*, and processes agree through Miss.
 *
 * A load may have read its source before a write that has resolved since. So a caller that came after the load had begun gets
 * its result only if the lease of the load has outlasted that call, and its tags are unchanged. Otherwise it must begin again.
 */
import { CacheError, ignore, pause, realClock, realTimers } from '../base';
import { Miss } from '../parts/loading';
import type { CommandArgument, Reply } from '../resp';
import type { Events } from './events';
import type { CacheClock, Link } from './link';
import { checkedTags, checkedTtl, type Checked, type Policy } from './options';
import { MARK_MS_MIN, type Tagging, type Tags } from './tags';
import { encode, Stored, withTags } from './values';

export type Load = (signal?: AbortSignal) => unknown;

/** One call of `fetch`. */
export interface Fetch {
  readonly key: string;
  readonly load: Load;
  readonly policy: Policy;
  /** On the monotonic clock. */
  readonly askedMs: number;
  /** Is called when it waits for a load of somebody else. */
  readonly onWait?: (() => void) | undefined;
  /** Whether the server had the value after all. */
  isFound?: boolean;
}

/** The result of a load is of no use for this caller. */
export const AGAIN = Symbol('again');

/** A loader has returned a value that is not stored. */
class NotStored extends Error {}

interface Flight {
  readonly starter: Fetch;
  readonly sinceMs: number;
  bytes: Promise<Reply>;
  /** When the loader of the starter was called, and what it has returned. */
  beganMs: number;
  loaded: unknown;
  tagging: Tagging | null;
  miss: Miss | null;
  /** Resolves with whether it has not ended within SLOW_MS. */
  isSlow: Promise<boolean> | null;
}

/** A slow fetch, which the loaders with these frames await. */
interface Wait {
  readonly key: string;
  readonly callers: readonly string[];
}

/** A later fetch asks for the lease itself, which tells whether the running load is still of use. */
const JOIN_MS = 100;
const SLOW_MS = 200;
/** A loader that takes longer may hang, so its lease is no longer renewed, and another one begins beside it. */
const LOAD_MS_MAX = 60_000;
/** After a reload has failed, the expired value is served for so long without a new attempt. */
const RELOAD_PAUSE_MS = 1000;
const FRAMES_MAX = 200;
const FREE_FRAMES_MAX = 1000;

interface LoadHost {
  readonly options: Checked;
  readonly link: Link;
  readonly tags: Tags;
  readonly events: Events;
  nameOf(key: string): string;
  isInDoubt(key: string): boolean;
  send(...words: CommandArgument[]): Promise<Reply>;
  /** Whether a value with this tagging may be served under this policy. */
  areTagsValid(stored: Pick<Stored, 'tagging' | 'expiresAtMs'>, policy: Policy): Promise<boolean>;
  /** The value, or undefined if it cannot be read. */
  valueOf(key: string, stored: Stored): unknown;
  report(error: Error): void;
}

/** A function that awaits a loader. Its name shows in an async stack which loader that is. */
type Frame = (load: Load, ...signal: [AbortSignal?]) => Promise<unknown>;

let frameCount = 0;

function newFrame(): Frame {
  const name = `slotcacheLoad${++frameCount}_`;
  return { [name]: async (load: Load, ...signal: [AbortSignal?]) => await load(...signal) }[name];
}

export class Loads {
  private readonly byToken = new Map<string, Promise<Reply | undefined>>();
  /** The flights that others may join, by their keys. */
  private readonly flights = new Map<string, Flight>();
  /** For each key whose loader runs, the function that awaits it. */
  private readonly frames = new Map<string, Frame>();
  /** Making a function with a new name costs about 5 % of a miss (measured), so those whose loader has ended are used again. */
  private readonly freeFrames: Frame[] = [];
  private readonly waits = new Set<Wait>();
  private readonly reloading = new Set<string>();

  constructor(private readonly host: LoadHost) {}

  /** Resolves with the value, or with AGAIN. @throws what the loader throws (rejects) */
  async fetch(fetch: Fetch): Promise<unknown> {
    const { host } = this;
    const { askedMs, key, policy } = fetch;
    let flight = this.flightOf(fetch);
    let wait: Wait | null = null;
    if ((flight.starter !== fetch || this.frames.has(key)) && (await isSlow(flight))) {
      wait = this.beginWait(key);
      if (flight.beganMs <= askedMs) flight = this.flightOf(fetch);
    }
    let bytes: Reply;
    try {
      bytes = await flight.bytes;
    } catch (error) {
      if (!(error instanceof NotStored)) throw error;
      // Without the bytes there is no copy, so each caller needs a load of its own.
      return flight.starter === fetch && flight.loaded !== undefined ? flight.loaded : this.call(fetch);
    } finally {
      if (wait !== null) this.waits.delete(wait);
    }
    const isEarly = askedMs <= flight.beganMs;
    // The caller whose loader has run needs no copy.
    if (flight.starter === fetch && isEarly && host.options.frozen !== true) return flight.loaded;
    const stored = Stored.of(bytes, host.options.frozen, host.options.codecs);
    if (!isEarly && !(await this.isCurrent(flight, stored, fetch))) return AGAIN;
    fetch.isFound = flight.miss?.wasStored === true;
    if (stored === null) return undefined;
    const value = stored.version === policy.version ? host.valueOf(key, stored) : AGAIN;
    return value === undefined ? this.call(fetch) : value;
  }

  /** Loads an expired value in the background, unless some process does so already. */
  reload(fetch: Fetch): void {
    const { key } = fetch;
    if (this.reloading.has(key)) return;
    const endAfter = (ms: number): void => void realTimers.after(ms, () => this.reloading.delete(key));
    this.reloading.add(key);
    this.start(fetch, true).bytes.then(
      (bytes) => (bytes === null ? endAfter(JOIN_MS) : this.reloading.delete(key)),
      (error: Error) => {
        if (!(error instanceof NotStored)) this.host.report(error);
        endAfter(RELOAD_PAUSE_MS);
      },
    );
  }

  /** After a write of this process, no fetch needs to wait for an earlier one. Null stands for all keys. */
  forget(key: string | null): void {
    if (key === null) this.flights.clear();
    else this.flights.delete(key);
  }

  private flightOf(fetch: Fetch): Flight {
    const { flights } = this;
    const { key, policy } = fetch;
    const running = flights.get(key);
    if (running?.starter.policy.version === policy.version && realClock.monotonicMs() - running.sinceMs < JOIN_MS) {
      fetch.onWait?.();
      return running;
    }
    const flight = this.start(fetch, false);
    const end = (): unknown => flights.get(key) === flight && flights.delete(key);
    flights.set(key, flight);
    flight.bytes.then(end, end);
    return flight;
  }

  private async isCurrent(flight: Flight, stored: Stored | null, { askedMs, policy }: Fetch): Promise<boolean> {
    const { miss, sinceMs, starter, tagging } = flight;
    if (miss === null || askedMs > miss.currentAtMs) return false;
    if (stored !== null || tagging !== null)
      return this.host.areTagsValid(stored ?? { tagging, expiresAtMs: 0 }, policy);
    // This absence has no stamp. Under tags it counts only if its load began after the flight, and the flight after this call.
    return policy.tags.length === 0 || (starter.policy.tags.length > 0 && askedMs <= sinceMs);
  }

  private start(starter: Fetch, neverWaits: boolean): Flight {
    const sinceMs = realClock.monotonicMs();
    const flight = { starter, sinceMs, beganMs: -Infinity, loaded: undefined, tagging: null, miss: null, isSlow: null };
    return Object.assign(flight, { bytes: this.run(flight as Flight, neverWaits) });
  }

  private async run(flight: Flight, neverWaits: boolean): Promise<Reply> {
    const { host } = this;
    const { key, onWait, policy } = flight.starter;
    const name = Buffer.from(host.nameOf(key));
    const isUsable = !host.isInDoubt(key) && host.link.isConnected;
    const marksMs = policy.ttlMsOf === null ? keptMsOf(policy) : MARK_MS_MIN;
    const begin = () => (hasTags(policy) && isUsable ? host.tags.begin(policy.tags, marksMs) : null);
    // The stamp shares its round trip with the lease. After a wait it would be too old.
    let stamping = begin();
    let endMs = Infinity;
    const options = {
      ttlMs: undefined as number | undefined,
      isOneSlot: true,
      isOwnServer: host.link.local !== null,
      hasExpired: (bytes: Buffer) => this.isUseless(bytes, policy),
      isOverdue: () => realClock.monotonicMs() > endMs,
      neverWaits,
      needsLaterAbsence: policy.tags.length > 0,
    };
    const load = async (): Promise<Buffer | null> => {
      const since = await (stamping ?? begin());
      flight.beganMs = realClock.monotonicMs();
      flight.tagging = since === null ? null : { since, tags: policy.tags };
      endMs = flight.beganMs + Math.max(LOAD_MS_MAX, policy.loadTimeoutMs);
      flight.loaded = await this.call(flight.starter);
      if (flight.loaded === undefined) return null;
      const { bytes, keptMs, tags } = this.encoded(flight.loaded, policy);
      options.ttlMs = keptMs;
      if (!hasTags(policy) || !isUsable) return bytes;
      if (since === null) throw new NotStored();
      // A load that has overlapped an invalidation needs no check here, because its stamp makes the value invalid.
      if (tags !== policy.tags || keptMs !== marksMs) void host.tags.begin(tags, keptMs);
      return withTags(bytes, { since, tags });
    };
    const goOnWithout = (): void => {
      stamping = null;
      onWait?.();
    };
    if (!isUsable) return load();
    flight.miss = new Miss(options, this.byToken, { load, goOnWithout }, name, this.send);
    return flight.miss.value();
  }

  private readonly send = (...words: CommandArgument[]): Promise<Reply> =>
    this.host.send(...words).catch((error: Error) => {
      this.host.report(error);
      throw new CacheError('REPLY', 'the cache cannot be used');
    });

  /** Such bytes are replaced by the result of a load. */
  private async isUseless(bytes: Buffer, policy: Policy): Promise<boolean> {
    const { host } = this;
    const stored = Stored.of(bytes, false, host.options.codecs)!;
    if (stored.version !== policy.version || stored.overdueMs(host.link.clock.wallMs()) >= 0) return true;
    return stored.read() === undefined || !(await host.areTagsValid(stored, policy));
  }

  private async call({ key, load, policy }: Fetch): Promise<unknown> {
    const { frames, freeFrames, host } = this;
    const frame = freeFrames.pop() ?? newFrame();
    const named = (...signal: [AbortSignal?]) => frame(load, ...signal);
    frames.set(key, frame);
    try {
      const value = await host.events.load(key, () => callWithin(host.link.clock, policy.loadTimeoutMs, named));
      // A loader that has failed may have timed out, and still run. And a wait may have noted the name.
      if (this.waits.size === 0 && freeFrames.length < FREE_FRAMES_MAX) freeFrames.push(frame);
      return value;
    } finally {
      if (frames.get(key) === frame) frames.delete(key);
    }
  }

  /**
   * The async stack shows who awaits this call. AsyncLocalStorage would also include work that the loader starts and does
   * not await. If the stack is broken, or the circle leads through another process, the fetch waits until the load counts as hung.
   * @throws CacheError BAD_VALUE if the loader of this key waits for a loader that awaits this call
   */
  private beginWait(key: string): Wait | null {
    const limit = Error.stackTraceLimit;
    Reflect.set(Error, 'stackTraceLimit', FRAMES_MAX);
    const message = `the loader of '${key}' fetches that key, perhaps through other loaders, and would wait for itself`;
    const error = new CacheError('BAD_VALUE', message);
    Reflect.set(Error, 'stackTraceLimit', limit);
    const callers: string[] | null = String(error.stack).match(/slotcacheLoad\d+_/g);
    if (callers === null) return null;
    const awaited = new Set([key]);
    for (const each of awaited) {
      const frame = this.frames.get(each)?.name;
      if (frame === undefined) continue;
      if (callers.includes(frame)) throw error;
      for (const other of this.waits) if (other.callers.includes(frame)) awaited.add(other.key);
    }
    const wait = { key, callers };
    this.waits.add(wait);
    return wait;
  }

  /** @throws NotStored */
  private encoded(value: unknown, policy: Policy) {
    const ttlMs = policy.ttlMsOf?.(value) ?? policy.ttlMs;
    // An expiry that is computed from a date may have passed.
    if (ttlMs <= 0) throw new NotStored();
    const tags = policy.tagsOf === null ? policy.tags : policy.tagsOf(value);
    try {
      const timed = ttlMs === policy.ttlMs ? policy : { ...policy, ttlMs: checkedTtl(ttlMs)! };
      return {
        bytes: encodedWith(value, timed, this.host),
        keptMs: keptMsOf(timed),
        tags: checkedTags(tags),
      };
    } catch (error) {
      this.host.report(error as Error);
      throw new NotStored();
    }
  }
}

export function hasTags({ tags, tagsOf }: Policy): boolean {
  return tags.length > 0 || tagsOf !== null;
}

/** How long the server must keep a value; undefined for ever. */
export function keptMsOf({ staleIfErrorMs, staleMs, ttlMs }: Policy): number | undefined {
  return ttlMs === Infinity ? undefined : ttlMs + Math.max(staleMs, staleIfErrorMs);
}

/** @throws CacheError BAD_VALUE */
export function encodedWith(
  value: unknown,
  policy: Policy,
  { link, options }: Pick<LoadHost, 'link' | 'options'>,
): Buffer {
  const { ttlMs, version } = policy;
  if (ttlMs === Infinity) return encode(value, '', false, version, options.codecs);
  return encode(value, Math.floor(link.clock.wallMs()) + ttlMs, keptMsOf(policy) !== ttlMs, version, options.codecs);
}

function isSlow(flight: Flight): Promise<boolean> {
  const ended = () => flight.bytes.catch(ignore).then(() => false);
  return (flight.isSlow ??= Promise.race([ended(), pause(realTimers, SLOW_MS).then(() => true)]));
}

/** A loader that has optional parameters of its own must not get a signal unasked. */
function callWithin(clock: CacheClock, timeoutMs: number, load: (signal?: AbortSignal) => Promise<unknown>) {
  if (timeoutMs === 0) return load();
  return new Promise((resolve, reject) => {
    const controller = new AbortController();
    const cancel = clock.after(timeoutMs, () => {
      const error = new CacheError('TIMEOUT', `the loader has not answered within ${timeoutMs} ms`);
      reject(error);
      controller.abort(error);
    });
    load(controller.signal).then(resolve, reject).finally(cancel);
  });
}
