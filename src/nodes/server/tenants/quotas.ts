/**
 * Quotas: keeps the keys of each tenant within the bytes that gateways allow it on this node.
 *
 * Gateways name their tenants with SLOTCACHE TENANTS, and ask for the usage in the same call. What a gateway has said holds as
 * long as its connection. If several disagree, the highest limit counts, so that one with an old plan evicts nothing.
 *
 * A tenant may have keys in several groups. So besides its *limit*, a gateway gives each master a *ceiling*: the part of the
 * limit that is left for this node. It counts from `movedBytes`, so keys that arrive or leave with their slots do not use it up.
 *
 * Above the ceiling, keys of the tenant are evicted, or else its writes are refused. A command that has begun may go on until
 * the *hard* bound, which is higher by a share of the limit.
 */
import { Bytes, HOUR_MS, KIB, LimitReached, MIB, MINUTE_MS } from '../../../base';
import { findKeys, FLAG_DENYOOM, KeyPositions, replyBulk, type CommandSpec } from '../../../commands';
import { IDLE, ONLY_COUNTED, overLimit, REMOVED } from '../../../parts/tenants';
import type { ReceivedCommand, ReplyWriter } from '../../../resp';
import { Account, Accounts, Ledger, memoryUsage, type Database } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { storeTenants } from './tenant-file';

const HARD_SHARE = 1 / 8;
/** A write that is no longer than this need not find its tenant, unless that has less room. */
const TIGHT_BYTES = 16 * KIB;
/** How long one write may evict keys. The periodic work continues. */
const EVICTION_MS_MAX = 0.5;
/** A reply may be longer than the stored values, which are packed or compressed. */
const REPLY_FACTOR = 4;
const REPLY_BYTES_MIN = 16 * MIB;
const TENANTS_MAX = 100_000;
const PREFIX_BYTES_MAX = 1024;
/** A tenant without keys is forgotten when no gateway has named it for so long. */
const KEPT_MS = MINUTE_MS;
/** The bytes of large collections can drift, so tenants that write and are half full are counted again from time to time. */
const RECOUNT_EVERY_MS = HOUR_MS;
/** After a census, the next one waits so many times as long, in case new tenants keep coming. */
const CENSUS_PAUSE_FACTOR = 2;
const REPLACES = /^(?:SET|P?SETEX|GETSET|MSET|RESTORE)$/;
const ONE_STEP = (): boolean => true;

interface Claim {
  readonly limit: number;
  readonly ceiling: number;
}

const NO_CLAIM: Claim = { limit: Infinity, ceiling: Infinity };

class Quota extends Account {
  /** The one of `claims` that counts. */
  claim = NO_CLAIM;
  readonly claims = new Map<Session, Claim>();
  /** How often an operator has removed the tenant. Gateways close its clients when this grows. */
  removals = 0;
  namedMs = 0;

  /** @param tight has all tenants with less than TIGHT_BYTES of room, and perhaps others */
  constructor(
    prefix: string,
    private readonly tight: Accounts,
  ) {
    super(prefix);
  }

  /** Must be called when its room may have changed. */
  nearsLimit(): void {
    const isTight = this.roomBytes < TIGHT_BYTES;
    this.watchedBytes = isTight ? Infinity : this.bytes + this.roomBytes - TIGHT_BYTES;
    if (isTight) this.tight.add(this);
    else this.tight.delete(this);
  }

  /** It is negative above the ceiling. */
  get roomBytes(): number {
    return this.claim.ceiling + this.movedBytes - this.bytes;
  }

  get slackBytes(): number {
    return this.claim.limit * HARD_SHARE;
  }

  chooseClaim(): void {
    const given = [...this.claims.values()].filter(({ limit }) => limit !== ONLY_COUNTED);
    this.claim = given.sort((a, b) => b.limit - a.limit || b.ceiling - a.ceiling).at(0) ?? NO_CLAIM;
    this.nearsLimit();
  }
}

export class Quotas {
  readonly ledger: Ledger;
  /** By prefix, with one character per byte. */
  private readonly byPrefix = new Map<string, Quota>();
  private readonly tight: Accounts;
  private readonly gateways = new Set<Session>();
  /** The tenants that may be above their ceilings. */
  private readonly over = new Set<Quota>();
  private isFileDue = false;
  private censusStartMs = 0;
  private nextCensusMs = 0;
  private recount: { readonly atMs: number; readonly round: number };
  private readonly positions = new KeyPositions();
  private readonly key = new Bytes();
  private evictionEndMs = 0;
  private readonly isEvictionOver = (): boolean => this.nowMs >= this.evictionEndMs;

  constructor(private readonly node: DataNode) {
    this.ledger = node.keyspace.ledger = new Ledger(node.keyspace, (bytes) => this.refusalOfGrowth(bytes));
    node.dispatch.surroundHandlers(() => this.ledger.settle());
    this.tight = new Accounts(node.world.random.uint32() | 0);
    this.recount = { atMs: this.nowMs + RECOUNT_EVERY_MS, round: 0 };
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  // ── what gateways say and ask ────────────────────────────────────────────────────────────────────────────────

  /** Begins to count the keys with this prefix. Returns null if it is too long, or one too many. */
  count(prefix: string): Quota | null {
    const known = this.byPrefix.get(prefix);
    if (known !== undefined) return known;
    if (prefix === '' || prefix.length > PREFIX_BYTES_MAX || this.byPrefix.size >= TENANTS_MAX) return null;
    const quota = new Quota(prefix, this.tight);
    quota.namedMs = this.nowMs;
    this.byPrefix.set(quota.prefix, quota);
    this.ledger.accounts.add(quota);
    this.ledger.census.request(quota);
    this.isFileDue = true;
    this.node.periodicWork.hurry();
    return quota;
  }

  /** Takes one tenant of SLOTCACHE TENANTS. Returns false if its keys cannot be counted. */
  claim(gateway: Session, prefix: string, limit: number, ceiling: number): boolean {
    const quota = limit === IDLE ? this.byPrefix.get(prefix) : this.count(prefix);
    if (quota == null) return limit === IDLE;
    this.gateways.add(gateway);
    if (limit === REMOVED) quota.removals++;
    if (limit === REMOVED || (limit === ONLY_COUNTED && !quota.claims.has(gateway)))
      quota.changedIn = this.ledger.round;
    if (limit < 0) quota.claims.delete(gateway);
    else quota.claims.set(gateway, { limit, ceiling });
    quota.namedMs = this.nowMs;
    quota.chooseClaim();
    return true;
  }

  /** Writes the next round, whether slots are moving, and six words for each tenant that has changed since a round. */
  report(since: number, reply: ReplyWriter): void {
    const changed = [...this.byPrefix.values()].filter(({ changedIn }) => changedIn >= since);
    reply.array(2 + 6 * changed.length);
    reply.integer(++this.ledger.round);
    reply.integer(Number(this.node.keyspace.hidden !== null));
    for (const { bytes, evictedKeys, keys, movedBytes, prefix, removals } of changed) {
      replyBulk(reply, prefix);
      for (const number of [Math.max(0, keys), Math.max(0, bytes), movedBytes, evictedKeys, removals])
        reply.integer(number);
    }
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Evicts keys if necessary. Returns the error reply to a write that needs memory, or null if it may run. */
  refusal(database: Database, spec: CommandSpec, args: ReceivedCommand): string | null {
    const bytes = args.commandEnd - args.commandStart;
    const quota = this.quotaOf(spec, args, bytes);
    if (quota === null) return null;
    if (bytes > quota.claim.limit) return noRoomIn(quota);
    if (bytes <= quota.roomBytes) return null;
    // The command may only replace what is there. So keys go in advance only if it could pass the hard bound.
    const old = REPLACES.test(spec.name) ? database.peek(this.key) : 0;
    const addedBytes = bytes - (old === 0 ? 0 : memoryUsage(this.node, database, old, 1));
    const neededBytes = Math.max(0, addedBytes - quota.slackBytes / 2);
    if (neededBytes > quota.roomBytes) this.evictNow(quota, neededBytes);
    return this.reasonAgainst(quota, addedBytes, true);
  }

  /** Must be called before a script or a transaction of a tenant, because no key is evicted during one. */
  makeRoomFor(owner: string): void {
    const quota = this.over.size === 0 ? undefined : this.byPrefix.get(Buffer.from(owner, 'hex').toString('latin1'));
    if (quota !== undefined && quota.roomBytes < 0) this.evictNow(quota, 0);
  }

  /** The same as `refusal` within a script or a transaction. @param isFirst nothing is written so far */
  refusalWithin(spec: CommandSpec, args: ReceivedCommand, isFirst: boolean): string | null {
    const bytes = args.commandEnd - args.commandStart;
    const quota = (spec.flags & FLAG_DENYOOM) === 0 ? null : this.quotaOf(spec, args, bytes);
    return quota && this.reasonAgainst(quota, bytes, isFirst);
  }

  /** Stops a command whose result is larger than all that its tenant may store. @throws LimitReached */
  checkResult(bytes: number): void {
    const call = this.node.dispatch.runningCall;
    const quota = call && this.quotaOf(call.spec, call.args);
    if (quota !== null && bytes > Math.max(REPLY_BYTES_MIN, REPLY_FACTOR * quota.claim.limit))
      throw new LimitReached(noRoomIn(quota));
  }

  private refusalOfGrowth(bytes: number): string | null {
    const call = this.node.dispatch.runningCall;
    if (call === null || (call.spec.flags & FLAG_DENYOOM) === 0) return null;
    // These bytes were admitted with the command, and MSET must not end halfway.
    if (bytes <= call.args.commandEnd - call.args.commandStart) return null;
    const quota = this.quotaOf(call.spec, call.args);
    return quota && this.reasonAgainst(quota, bytes, false);
  }

  private reasonAgainst(quota: Quota, bytes: number, isFirst: boolean): string | null {
    const { roomBytes, slackBytes } = quota;
    if (Math.max(0, bytes) <= roomBytes) return null;
    this.over.add(quota);
    const evicts = this.node.settings.values['maxmemory-policy'] !== 'noeviction';
    // A script must find room for its later writes.
    const isFull = isFirst && roomBytes < (evicts ? -slackBytes / 2 : 0);
    return isFull || bytes > roomBytes + slackBytes ? noRoomIn(quota) : null;
  }

  /** Returns null unless the first key belongs to a tenant with a limit, which may lack room for so many bytes. It sets `key`. */
  private quotaOf(spec: CommandSpec, args: ReceivedCommand, bytes = Infinity): Quota | null {
    const { key, positions } = this;
    const accounts = bytes > TIGHT_BYTES ? this.ledger.accounts : this.tight;
    if (accounts.all.size === 0) return null;
    const at = spec.movableKeys ? (findKeys(spec, args, positions) > 0 ? positions.positions[0] : 0) : spec.firstKey;
    if (at === 0) return null;
    const quota = accounts.of(key.set(args.buffer, args.starts[at], args.ends[at])) as Quota | null;
    return quota === null || quota.claim === NO_CLAIM ? null : quota;
  }

  // ── eviction, and other work between commands ────────────────────────────────────────────────────────────────

  private evictNow(quota: Quota, bytes: number): void {
    this.evictionEndMs = this.nowMs + EVICTION_MS_MAX;
    this.evict(quota, bytes, this.isEvictionOver);
  }

  /** Evicts until so many bytes fit. Returns false if the time was too short. */
  private evict(quota: Quota, bytes: number, isTimeUp: () => boolean): boolean {
    const { isKeyspaceFrozen, isReplica, keyspace } = this.node;
    while (quota.roomBytes < bytes && quota.keys > 0 && !isKeyspaceFrozen && !isReplica) {
      const isUrgent = bytes > quota.roomBytes + quota.slackBytes / 4;
      // No key must go for memory that is about to come back.
      if (keyspace.lazyFrees.pending > 0) keyspace.reclaim(ONE_STEP);
      else if (!keyspace.eviction.evictFrom(quota, isUrgent)) break;
      // A write that would be refused may take longer, unless its tenant is far beyond a limit that was just lowered.
      const mayGoOn = bytes > quota.roomBytes + quota.slackBytes / 2 && quota.roomBytes > -quota.slackBytes;
      if (!mayGoOn && isTimeUp()) return false;
    }
    return true;
  }

  /** A slice of the periodic work. */
  run(isTimeUp: () => boolean, mayEvict: boolean): void {
    const { census } = this.ledger;
    this.ledger.settle();
    for (const quota of mayEvict ? this.over : []) {
      this.over.delete(quota);
      if (this.evict(quota, 0, isTimeUp) && !isTimeUp()) continue;
      // It goes to the end of the line.
      if (quota.roomBytes < 0) this.over.add(quota);
      break;
    }
    if (!census.isRunning) {
      this.censusStartMs = this.nowMs;
      if (this.censusStartMs >= this.nextCensusMs) census.begin();
    }
    if (!census.isRunning) return;
    census.run(isTimeUp);
    this.nextCensusMs = this.nowMs + CENSUS_PAUSE_FACTOR * (this.nowMs - this.censusStartMs);
  }

  /** Must be called about once a second. */
  review(): void {
    const { ledger, node, nowMs, recount } = this;
    const lost = [...this.gateways].filter(({ id }) => !node.sessions.has(id));
    const isRecountDue = nowMs >= recount.atMs;
    for (const [prefix, quota] of this.byPrefix) {
      for (const gateway of lost) quota.claims.delete(gateway);
      if (lost.length > 0) quota.chooseClaim();
      if (quota.roomBytes < 0) this.over.add(quota);
      if (isRecountDue && quota.changedIn > recount.round && quota.roomBytes < quota.bytes)
        ledger.census.request(quota);
      if (quota.claims.size > 0) quota.namedMs = nowMs;
      if (quota.keys > 0 || !quota.isComplete || nowMs - quota.namedMs < KEPT_MS) continue;
      this.byPrefix.delete(prefix);
      ledger.accounts.delete(quota);
      this.isFileDue = true;
    }
    for (const quota of this.tight.all) quota.nearsLimit();
    for (const gateway of lost) this.gateways.delete(gateway);
    if (isRecountDue) this.recount = { atMs: nowMs + RECOUNT_EVERY_MS, round: ledger.round++ };
    if (this.isFileDue) this.isFileDue = !storeTenants(node, this.byPrefix.keys());
  }
}

function noRoomIn({ claim }: Quota): string {
  return overLimit('bytes', `is ${claim.limit}, and leaves no room for this command`);
}
