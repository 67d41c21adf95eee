/**
 * Entries: reads, loads and writes the keys of one open cache, for all its parts.
 *
 * The key `k` of the cache `n` is the string `{n:k}`, or `{p/n:k}` for the project `p` at a URL. The braces keep it in one slot
 * with its lease (parts/loading).
 *
 * A read never fails because of the server: it misses. A write that fails rejects, and leaves its key *in doubt*, because the
 * server may return with the former value. Such a key misses in this process until it has been deleted there.
 */
import { CacheError, escapeGlob, HOUR_MS, ignore } from '../base';
import { LEASE_SUFFIX } from '../parts/loading';
import type { CommandArgument, Reply } from '../resp';
import { Copies } from './copies';
import { Declaration } from './declaration';
import { Doubts } from './doubts';
import { Events } from './events';
import { Link } from './link';
import { AGAIN, hasTags, keptMsOf, Loads, type Fetch } from './loads';
import type { Checked, Policy } from './options';
import { COUNTER, isOfTags, Tags, type Tagging } from './tags';
import { HEAD_BYTES_MAX, isText, Stored, withTags } from './values';

const SCAN_COUNT = 1000;
/** After so many misses in a row, as in an empty cache, a fetch asks for the lease together with the value. */
const COLD_MISSES = 4;

/** A write that waits for its stamp. A later write of the key takes its place, and so cannot be overtaken. */
interface Stamping {
  readonly stamps: Promise<string[]>;
  successor?: Promise<unknown>;
}

export class Entries {
  readonly head: string;
  readonly link: Link;
  readonly copies: Copies;
  readonly tags: Tags;
  readonly events: Events;
  /** Null for a local server, which has only this cache. */
  readonly declaration: Declaration | null;
  isClosed = false;
  private readonly loads: Loads;
  private readonly stamping = new Map<string, Stamping>();
  private readonly doubts = new Doubts({
    keys: (key) => this.remove(key),
    prefixes: (prefix) => this.removeAll(prefix),
  });
  private missesInRow = 0;

  constructor(readonly options: Checked) {
    const { name, project, url } = options;
    // A local server has only one project.
    this.head = url === undefined || project === undefined ? `{${name}:` : `{${encodeURIComponent(project)}/${name}:`;
    this.events = new Events(name);
    this.link = new Link(options, {
      invalidated: (names) => (names ?? [null]).forEach((each) => this.copies.invalidated(each && String(each))),
      lost: () => this.declaration?.forget(),
      failed: this.report,
    });
    this.declaration =
      this.link.local !== null ? null : new Declaration(this.head, options, (...words) => this.link.send(...words));
    this.copies = new Copies(this);
    this.tags = new Tags(this);
    this.loads = new Loads(this);
  }

  /** Returns null unless this process can answer by itself. */
  nearAnswerOf(key: string, policy: Policy): Promise<unknown> | null {
    const nowMs = this.link.clock.wallMs();
    const stored = this.copies.get(key, nowMs);
    if (stored === null || stored.version !== policy.version) return null;
    const tagging = taggingUnder(policy, stored.tagging);
    if (tagging === null ? hasTags(policy) : !this.tags.areKnownUnchanged(tagging, nowMs)) return null;
    const answer = stored.answer();
    if (answer !== null) this.events.hit(key, true);
    return answer;
  }

  /** With `fetch`, it also returns a value within `staleMs`, and reloads it. */
  async read(key: string, policy: Policy, fetch: Fetch | null): Promise<unknown> {
    let stored = await this.copies.find(key);
    if (stored?.version !== policy.version) stored = null;
    // Most values have no tags, and each `await` costs time.
    else if (stored.tagging !== null || hasTags(policy)) stored = await this.validOf(stored, policy);
    const overdueMs = stored?.overdueMs(this.link.clock.wallMs()) ?? Infinity;
    const value = overdueMs < (fetch === null ? 0 : policy.staleMs) ? this.valueOf(key, stored!) : undefined;
    if (fetch !== null) this.missesInRow = value === undefined ? this.missesInRow + 1 : 0;
    if (value === undefined) this.events.miss(key);
    else if (overdueMs < 0) this.events.hit(key, false);
    else {
      this.events.stale(key);
      this.loads.reload(fetch!);
    }
    return value;
  }

  async has(key: string, policy: Policy): Promise<boolean> {
    const { link } = this;
    const name = this.nameOf(key);
    if (this.doubts.has(key)) return false;
    const head = await link
      .send('GETRANGE', name, 0, HEAD_BYTES_MAX)
      // A user whose commands are listed one by one may lack this one.
      .catch((error: Error) => (error.message.startsWith('NOPERM') ? link.send('GET', name) : Promise.reject(error)))
      .catch(this.report);
    if (!Buffer.isBuffer(head) || head.length === 0 || Stored.hasExpired(head, link.clock.wallMs())) return false;
    if (Stored.isPlain(head)) return policy.version === '';
    return (await this.validOf(await this.copies.find(key), policy)) !== null;
  }

  async fetch(fetch: Fetch): Promise<unknown> {
    const { key, policy } = fetch;
    const { near } = this.copies;
    const isCold = this.missesInRow >= COLD_MISSES && policy.staleMs === 0 && !near.has(key, this.link.clock.wallMs());
    let value = isCold ? undefined : await this.read(key, policy, fetch);
    if (value !== undefined) return value;
    try {
      do value = await this.loads.fetch(fetch);
      while (value === AGAIN);
      // The invalidation of the copy that this load has replaced may still be on its way.
      near.drop(key);
      return value;
    } catch (error) {
      return await this.standInFor(error, fetch);
    } finally {
      if (fetch.isFound === true) this.missesInRow = 0;
      if (isCold && fetch.isFound === true) this.events.hit(key, false);
      else if (isCold) this.events.miss(key);
    }
  }

  set(key: string, bytes: Buffer, policy: Policy): Promise<unknown> {
    const { tags } = policy;
    const name = this.nameOf(key);
    const keptMs = keptMsOf(policy);
    const expiry = keptMs === undefined ? [] : ['PX', keptMs];
    const store = (stored: Buffer) => this.write(key, 'SET', name, stored, ...expiry);
    if (tags.length === 0) return this.change(key, () => store(bytes));
    return this.change(key, async () => {
      const own: Stamping = { stamps: this.tags.keep(tags, keptMs) };
      this.stamping.set(key, own);
      const [since] = await own.stamps.finally(() => this.stamping.get(key) === own && this.stamping.delete(key));
      return own.successor ?? store(withTags(bytes, { since, tags }));
    });
  }

  /** The key may be the mark of a tag. */
  delete(key: string): Promise<boolean> {
    this.nameOf(key);
    return this.change(key, () => this.remove(key));
  }

  async clear(prefix: string): Promise<void> {
    await this.link
      .insist(() => this.removeAll(prefix))
      .catch((error: Error) => {
        this.doubts.add('prefixes', prefix);
        throw error;
      });
  }

  async *keys(prefix: string): AsyncIterable<string> {
    for await (const names of this.scan(prefix, '}'))
      yield* names.map((name) => String(name).slice(this.head.length, -1)).filter((key) => !isOfTags(key));
  }

  async close(): Promise<void> {
    const { link } = this;
    this.isClosed = true;
    this.doubts.stop();
    await Promise.allSettled(Array.from(this.stamping.values(), ({ stamps }) => stamps));
    await link.insist(() => link.send('PING')).catch(ignore);
    // The writes have their replies by now, so this comes after their requests to the registry.
    await this.copies.leave();
    await link.close();
  }

  /** A value that was stored without tags would escape their invalidation, so it is missing for a fetch that has some. */
  async areTagsValid(stored: Pick<Stored, 'tagging' | 'expiresAtMs'>, policy: Policy): Promise<boolean> {
    const tagging = taggingUnder(policy, stored.tagging);
    const leftMs = Math.min(stored.expiresAtMs - this.link.clock.wallMs(), HOUR_MS);
    return tagging === null ? !hasTags(policy) : (await this.tags.changed(tagging, leftMs)).length === 0;
  }

  valueOf(key: string, stored: Stored): unknown {
    const value = stored.read();
    const cause = 'it needs another codec, or comes from another program or from a runtime with another serialisation';
    if (value === undefined) this.report(new CacheError('BAD_VALUE', `the value of '${key}' cannot be read: ${cause}`));
    return value;
  }

  isInDoubt(key: string): boolean {
    return this.doubts.has(key);
  }

  /** A server would evict all other keys for a value that is too large, and then that one too. */
  send(...words: CommandArgument[]): Promise<Reply> {
    const bytesMax = (this.link.local?.maxBytes ?? this.options.maxmemory ?? Infinity) / 2;
    if (words.some((word) => typeof word === 'object' && word.length > bytesMax))
      return Promise.reject(new CacheError('BAD_VALUE', 'a value may take at most half of maxmemory'));
    if (this.link.isConnected) void this.declaration?.renew();
    return this.link.send(...words);
  }

  /** UTF-8 would give two such keys the same name. */
  nameOf(key: string): string {
    if (!isText(key)) throw new CacheError('BAD_VALUE', 'a key must not have half of a surrogate pair');
    return `${this.head}${key}}`;
  }

  readonly report = (error: Error): void => {
    if (this.isClosed) return;
    this.events.error(error);
    this.options.onError(error);
  };

  private async validOf(stored: Stored | null, policy: Policy): Promise<Stored | null> {
    return stored?.version === policy.version && (await this.areTagsValid(stored, policy)) ? stored : null;
  }

  /** The expired value is read only now, because it may have been deleted during the load. */
  private async standInFor(error: unknown, { key, policy }: Fetch): Promise<unknown> {
    if (policy.staleIfErrorMs === 0 || !policy.staleIf(error)) throw error;
    const stored = await this.validOf(await this.copies.ask(key), policy);
    const isRecent = stored !== null && stored.overdueMs(this.link.clock.wallMs()) < policy.staleIfErrorMs;
    const value = isRecent ? stored.read() : undefined;
    if (value === undefined) throw error;
    this.events.stale(key, error);
    this.report(error as Error);
    return value;
  }

  private async change<Result>(key: string, work: () => Promise<Result>): Promise<Result> {
    try {
      const result = await this.link.insist(() => {
        const earlier = this.stamping.get(key);
        this.stamping.delete(key);
        this.forget(key);
        const working = work();
        if (earlier !== undefined) earlier.successor = working;
        return working;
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
    this.copies.near.drop(key);
    if (isOfTags(key)) this.copies.near.drop(COUNTER);
    this.loads.forget(isOfTags(key) ? null : key);
  }

  /** Each write ends the lease of a load, which then cannot store an older value. */
  private async write(key: string, ...words: CommandArgument[]): Promise<Reply> {
    const writing = Promise.all([this.link.send('UNLINK', this.nameOf(key) + LEASE_SUFFIX), this.send(...words)]);
    return (await this.copies.endAfter(writing, [key]))[1];
  }

  private async remove(key: string): Promise<boolean> {
    if (!isOfTags(key)) return (await this.write(key, 'UNLINK', this.nameOf(key))) === 1;
    await this.copies.endAfter(this.tags.removeMark(key), [key, COUNTER]);
    return true;
  }

  /** The leases go first. A load could otherwise store its value where the search has been already. */
  private async removeAll(prefix: string): Promise<void> {
    try {
      if (prefix === '' && this.link.local !== null) await this.send('FLUSHDB', 'ASYNC');
      else
        for (const ending of [LEASE_SUFFIX, '}'])
          for await (const names of this.scan(prefix, ending))
            await Promise.all(names.map((name) => this.send('UNLINK', name)));
      await this.copies.endAfter(Promise.resolve(), null);
    } finally {
      this.copies.near.clear();
      this.loads.forget(null);
    }
  }

  private async *scan(prefix: string, ending: string): AsyncIterable<Buffer[]> {
    const pattern = `${escapeGlob(this.head + prefix)}*${ending}`;
    let cursor = '0';
    do {
      const reply = await this.send('SCAN', cursor, 'MATCH', pattern, 'COUNT', SCAN_COUNT);
      const [next, names] = reply as [Buffer, Buffer[]];
      cursor = String(next);
      yield names;
    } while (cursor !== '0');
  }
}

/** A fetch may name tags that the value was not stored with. They count too. */
function taggingUnder({ tags }: Policy, stored: Tagging | null): Tagging | null {
  // A fetch usually names the same tags as the one that has stored the value, and in the same order.
  if (stored === null || tags.every((tag, i) => stored.tags[i] === tag)) return stored;
  return { since: stored.since, tags: [...new Set([...stored.tags, ...tags])] };
}
