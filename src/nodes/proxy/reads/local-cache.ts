/**
 * LocalCache: answers GET of hot keys in the proxy. Tracking keeps it coherent (CacheLink), also with stock servers
 * and with writers that bypass the proxies.
 *
 * A client has a *floor*: it gets a cached value only if the link is confirmed up to there.
 *
 *   bounded   The floor rises when the client may have seen a newer value, by a forwarded command for a hot key. So it never
 *             reads backwards, and reads its own writes. A link that was not confirmed within 100 ms gives no hits.
 *   strict    The floor rises with each command that arrives. So a read is as current as at the master. It waits for a
 *             PING, which all reads of a turn share.
 */
import { appendTo, ascii, sameBytes, sum } from '../../../base';
import { commands, FLAG_READONLY, FLAG_RUNS_SCRIPT, FLAG_WRITE, type CommandSpec } from '../../../commands';
import { replyTypes } from '../../../resp';
import type { Group } from '../../../slots';
import type { Session } from '../clients/session';
import { BAD_PART } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { invalidatedKeysOf } from '../pushes/tracking';
import { FORWARD } from '../routing/route';
import { epochOf, loginOf } from '../servers/link';
import { elementsOf, errorLine, integerOf, isError } from '../servers/replies';
import { SideLink, type Answered } from '../servers/side-link';
import { HOT_KEY_BYTES_MAX, HOT_SAMPLES_MIN } from '../../../parts/sessions';

export const CHOOSE_EVERY_MS = 200;
/** A key is hot by its requests in this time. With 2 % of those of a busy proxy, it has about 10 samples in it. */
export const HOT_WITHIN_MS = 500;
export const SAMPLES_PER_SECOND_MAX = 1250;

const GET = commands.byName('GET')!;
const KEYS_MAX = 64;
/** A key that is written more often would be fetched too often. */
const WRITE_SHARE_MAX = 0.25;
/** The promise is 100 ms; the rest is for the turn. */
const STALE_MS_MAX = 90;
const CONFIRM_EVERY_MS = 40;
/** Values are fetched again, because the server would evict a key that it never sees read. */
const VALUE_MS_MAX = 1000;
/** A client that always has commands in flight is stopped at a barrier so often, to get hits again. */
const BARRIER_EVERY_MS = 50;
const TOUCHES_KEYS = FLAG_READONLY | FLAG_WRITE | FLAG_RUNS_SCRIPT;

/** What the cache knows about one client. */
export class CacheReader {
  floor = 0;
  /** The `generation` for which the floor is valid; -1 after a forwarded command for a hot key. */
  generation = -1;
  barrierMs = -Infinity;
  /** The current command has waited for the link once. */
  hasWaited = false;
}

class Entry {
  readonly key: Uint8Array;
  /** The reply to GET; null if there is no valid one. */
  value: Uint8Array | null = null;
  /** Until when the value is valid. Without a value: until when it is not fetched. */
  untilMs = -Infinity;
  isFetching = false;

  constructor(
    readonly name: string,
    readonly database: number,
  ) {
    this.key = ascii(name);
  }
}

export class LocalCache {
  mode: 'off' | 'bounded' | 'strict' = 'off';
  entries: readonly Entry[] = [];
  readonly counts = { hits: 0, misses: 0, evictions: 0, invalidations: 0 };
  /** Reads that found a value which was not confirmed recently enough to be served. */
  staleReads = 0;
  /** The number of the last request over any link. */
  requests = 0;
  /** Grows when keys become hot, because commands for them that are in flight were not noticed. */
  private generation = 0;
  private readonly bySlot = new Map<number, Entry[]>();
  private readonly links = new Map<string, CacheLink>();

  constructor(private readonly node: ProxyNode) {}

  get bytes(): number {
    return sum(this.entries, ({ value }) => value?.length ?? 0);
  }

  /** Must be called when the view, the lease or a setting has changed. */
  clear(): void {
    this.mode = this.node.settings.values['local-cache'];
    for (const { link } of this.links.values()) link.close();
    this.links.clear();
    this.keep([]);
  }

  /** Chooses the keys to cache. A key stays until it has half of the necessary rate. */
  choose(): void {
    if (this.mode === 'off') return;
    const rateMin = this.node.settings.values['hot-key-rate'];
    const chosen: Entry[] = [];
    const busiest = this.node.load.keys(HOT_WITHIN_MS).slice(0, KEYS_MAX);
    for (const { database, name: key, requests, samples, writes } of busiest) {
      const known = this.entries.find((entry) => entry.name === key && entry.database === database);
      const isHot = known === undefined ? requests >= rateMin && samples >= HOT_SAMPLES_MIN : requests >= rateMin / 2;
      if (!isHot || writes > requests * WRITE_SHARE_MAX || key.length >= HOT_KEY_BYTES_MAX) continue;
      if (known === undefined) this.generation++;
      chosen.push(known ?? new Entry(key, database));
    }
    this.keep(chosen);
    for (const [id, { link }] of this.links) if (link.isClosed) this.links.delete(id);
  }

  /** @param names null for all */
  invalidate(names: readonly string[] | null): void {
    for (const entry of this.entries) {
      if (entry.value === null || names?.includes(entry.name) === false) continue;
      [entry.value, entry.untilMs] = [null, -Infinity];
      this.counts.invalidations++;
    }
  }

  /** Drops the values, which stay away while memory is tight. Returns whether it had any. */
  giveWay(): boolean {
    if (this.bytes === 0) return false;
    this.invalidate(null);
    return true;
  }

  /** Commands of this client have arrived. */
  received(reader: CacheReader): void {
    if (this.mode === 'strict') reader.floor = this.requests + 1;
  }

  /** Must be called for each command. Returns true if it was answered or parked. */
  intercepts(session: Session, spec: CommandSpec, decision: number): boolean {
    const reader = session.ensureCacheReader();
    const hasOneKey = decision === FORWARD && spec.firstKey === spec.lastKey && !spec.movableKeys;
    const entry = hasOneKey ? this.find(session, spec.firstKey) : null;
    if (entry !== null && spec === GET && session.tracker === null && session.watch === null) {
      if (this.serves(session, reader, entry)) return true;
      this.counts.misses++;
    }
    // MOVE also changes the key in another database.
    if (hasOneKey ? entry !== null || spec.name === 'MOVE' : (spec.flags & TOUCHES_KEYS) !== 0) reader.generation = -1;
    reader.hasWaited = false;
    return false;
  }

  private find({ command: { buffer, starts, ends }, database }: Session, at: number): Entry | null {
    const entries = this.bySlot.get(this.node.route.slot);
    for (let i = 0; entries !== undefined && i < entries.length; i++) {
      const { key } = entries[i];
      if (
        entries[i].database === database &&
        key.length === ends[at] - starts[at] &&
        sameBytes(key, 0, buffer, starts[at], key.length)
      )
        return entries[i];
    }
    return null;
  }

  private serves(session: Session, reader: CacheReader, entry: Entry): boolean {
    const nowMs = this.node.beginTurn();
    const link = entry.value === null && nowMs < entry.untilMs ? null : this.linkFor(session);
    if (link === null) return false;
    if (reader.generation !== this.generation && !this.raiseFloor(session, reader, nowMs)) return session.isWaiting;
    const isValid = nowMs < entry.untilMs;
    if (isValid && link.confirmed >= reader.floor && nowMs - link.confirmedMs < STALE_MS_MAX) {
      reader.hasWaited = false;
      this.hit(session, entry.value!);
      if (nowMs - link.askedMs > CONFIRM_EVERY_MS) link.confirm();
      return true;
    }
    if (isValid && nowMs - link.confirmedMs >= STALE_MS_MAX) this.staleReads++;
    if (reader.hasWaited || link.link.silentMs > STALE_MS_MAX) return false;
    if (!isValid && !entry.isFetching) this.fetch(link, entry, nowMs);
    link.park(session);
    reader.floor = link.asked;
    return (reader.hasWaited = true);
  }

  /** Returns false if commands of the client are in flight. Then it may have been parked. */
  private raiseFloor(session: Session, reader: CacheReader, nowMs: number): boolean {
    if (session.head !== null) {
      if (nowMs - reader.barrierMs < BARRIER_EVERY_MS) return false;
      reader.barrierMs = nowMs;
      return session.passesBarrier();
    }
    reader.generation = this.generation;
    reader.floor = this.requests + 1;
    return true;
  }

  private hit(session: Session, value: Uint8Array): void {
    session.beginReply();
    if (value[0] === replyTypes.BULK) session.reply.raw(value);
    else session.reply.null();
    session.endReply();
    this.counts.hits++;
    this.node.dispatch.replySource = value.length;
  }

  private fetch(link: CacheLink, entry: Entry, nowMs: number): void {
    entry.isFetching = true;
    link.fetch(entry.key, entry.database, (value, ttlMs) => {
      entry.isFetching = false;
      entry.value = null;
      const { memory, settings } = this.node;
      const bytesMax = settings.values['local-cache-bytes'];
      if (!isError(value) && !memory.account.isTight && this.bytes + value.length <= bytesMax) entry.value = value;
      // A server reports an expiry only when it notices it.
      entry.untilMs = nowMs + (entry.value === null || ttlMs < 0 ? VALUE_MS_MAX : Math.min(VALUE_MS_MAX, ttlMs));
    });
  }

  private linkFor({ reply }: Session): CacheLink | null {
    const { backends, route } = this.node;
    const master = backends.of(route.slot, reply.protocol);
    // Without a lease the keys may change at another server, which sends no invalidations.
    if (master === null || !master.isAllowed || !this.node.mayServe) return null;
    // A reply of one master of a Redis Cluster confirms nothing about the invalidations of the others.
    if (this.node.external.isCluster) return null;
    if (!this.links.has(master.id)) this.links.set(master.id, new CacheLink(this.node, this, master.group));
    const found = this.links.get(master.id)!;
    return found.link.isClosed ? null : found;
  }

  private keep(entries: readonly Entry[]): void {
    this.counts.evictions += this.entries.filter((entry) => !entries.includes(entry)).length;
    this.entries = entries;
    this.bySlot.clear();
    for (const entry of entries) {
      const { databases, rules } = this.node.route;
      const slot = databases.slotOf(entry.database, rules.slotOf(entry.key, 0, entry.key.length));
      appendTo(this.bySlot, slot, entry);
    }
  }
}

/**
 * The connection over which the local cache fetches the values of one master and gets their invalidations.
 *
 * Both come in the order in which they happened at the server. So when a request is answered, every invalidation for a
 * write before its sending has arrived: the link is *confirmed* up to that request.
 */
export class CacheLink {
  /** Requests are numbered over all links. The last one that was answered, and when it was made (monotonic ms). */
  confirmed = 0;
  confirmedMs = -Infinity;
  /** The number of the last request that was made, and when it was made. */
  asked = 0;
  askedMs = -Infinity;
  readonly link: SideLink;
  /** The sessions that wait for the last request. */
  private waiting: Session[] = [];

  constructor(
    private readonly node: ProxyNode,
    private readonly cache: LocalCache,
    group: Group,
  ) {
    this.link = new SideLink(node, group.master!, {
      greeting: [...loginOf(node, 3, group.master!), ...epochOf(group), ['CLIENT', 'TRACKING', 'ON']],
      pushed: (parser) => {
        for (const key of invalidatedKeysOf(parser) ?? [null]) cache.invalidate(key === null ? null : [key]);
        return false;
      },
      closed: () => cache.invalidate(null),
    });
  }

  /** @param done gets the reply to GET, or an error, and the reply to PTTL */
  fetch(key: Uint8Array, database: number, done: (value: Uint8Array, ttlMs: number) => void): void {
    this.link.select(database);
    for (const words of [['MULTI'], ['GET', key], ['PTTL', key]]) this.link.request(words);
    this.confirm('EXEC', (reply) => {
      const [value = errorLine(BAD_PART), ttl] = elementsOf(reply);
      done(value, integerOf(ttl) ?? 0);
    });
  }

  confirm(command = 'PING', done?: Answered): void {
    const number = (this.asked = ++this.cache.requests);
    const askedMs = (this.askedMs = this.node.beginTurn());
    const waiting: Session[] = (this.waiting = []);
    this.link.request([command], (reply) => {
      if (!isError(reply)) [this.confirmed, this.confirmedMs] = [number, askedMs];
      done?.(reply);
      for (const session of waiting) session.wake();
    });
  }

  /**
   * Parks the command until a request is answered that has not left yet, so that it is later than all that the client
   * has seen.
   */
  park(session: Session): void {
    if (!this.link.inTurn) this.confirm();
    session.park();
    this.waiting.push(session);
  }
}
