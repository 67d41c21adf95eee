/**
 * Quotas: keeps the keys of each tenant within the bytes that gateways allow it on this node.
 *
 * Gateways name their tenants with SLOTCACHE TENANTS, and ask for the usage in the same call. quota.ts says when a tenant lacks
 * room. Then its own keys are evicted, or else its writes are refused. No key goes for memory that is about to come back, or
 * for a command that may only replace what is there.
 */
import { Bytes, HOUR_MS, LimitReached, MIB, MINUTE_MS, SECOND_MS } from '../../../base';
import { findKeys, FLAG_DENYOOM, FLAG_RUNS_SCRIPT, KeyPositions, replyBulk, type CommandSpec } from '../../../commands';
import { IDLE, ONLY_COUNTED, REMOVED } from '../../../parts/tenants';
import type { ReceivedCommand, ReplyWriter } from '../../../resp';
import { Accounts, Ledger, type Database } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { Quota, TIGHT_BYTES } from './quota';
import { storeTenants } from './tenant-file';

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
/** A gateway asks once a second. One that is silent for so long may be frozen, and does not keep an excess from counting. */
const SILENT_MS = 5 * SECOND_MS;
/** The size of a large collection that a command may replace is estimated from so many elements. */
const REPLACED_SAMPLES = 64;
const ONE_STEP = (): boolean => true;

export class Quotas {
  readonly ledger: Ledger;
  /** By prefix, with one character per byte. */
  private readonly byPrefix = new Map<string, Quota>();
  private readonly tight: Accounts;
  private readonly gateways = new Set<Session>();
  /** The tenants that may lack room. */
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
    quota.setClaim(gateway, limit < 0 ? null : { limit, ceiling });
    quota.namedMs = this.nowMs;
    if (quota.shortageFor(0) > 0) {
      this.over.add(quota);
      this.node.periodicWork.hurry();
    }
    return true;
  }

  /** Writes the next round, whether a move makes the counts doubtful, and six words for each tenant that has changed since a round. */
  report(since: number, reply: ReplyWriter): void {
    const { ledger, node } = this;
    const changed: Quota[] = [];
    for (const quota of this.byPrefix.values()) {
      // Nobody knows how much is about to come back. Bytes that count as just added are not certain to a gateway.
      if (quota.pendingFrees > 0) quota.addedBytes += Math.max(0, quota.bytes);
      if (quota.pendingFrees > 0 || quota.changedIn >= since) changed.push(quota);
    }
    reply.array(2 + 6 * changed.length);
    reply.integer(++ledger.round);
    // The keys of a closed slot may already count in another group.
    reply.integer(Number(!ledger.isExact || node.slotGate?.hasClosedSlots === true));
    for (const { addedBytes, bytes, evictedKeys, keys, prefix, removals } of changed) {
      replyBulk(reply, prefix);
      for (const number of [Math.max(0, keys), Math.max(0, bytes), addedBytes, evictedKeys, removals])
        reply.integer(number);
    }
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Evicts keys if necessary. Returns the error reply to a write that needs memory, or null if it may run. */
  refusal(database: Database, spec: CommandSpec, args: ReceivedCommand): string | null {
    const bytes = args.commandEnd - args.commandStart;
    // Each command of a transaction comes here, but a full tenant may read and delete.
    const quota = (spec.flags & (FLAG_DENYOOM | FLAG_RUNS_SCRIPT)) === 0 ? null : this.quotaOf(spec, args, bytes);
    if (quota === null || quota.shortageFor(bytes) <= 0) return null;
    if (bytes > quota.limit) return quota.refusal;
    const growthBytes = this.growthOf(quota, database, spec, args);
    // The command may store less than it has. So keys go in advance only if it could pass the hard bound.
    const neededBytes = Math.max(0, growthBytes - quota.slackBytes / 2);
    if (quota.shortageFor(neededBytes) > 0) this.evictNow(quota, neededBytes);
    const refusal = this.reasonAgainst(quota, growthBytes, true);
    if (refusal === null) quota.admittedBytes = bytes;
    return refusal;
  }

  /** Must be called before a script or a transaction of a tenant, because no key is evicted during one. */
  makeRoomFor(owner: string): void {
    const quota = this.over.size === 0 ? undefined : this.byPrefix.get(Buffer.from(owner, 'hex').toString('latin1'));
    if (quota !== undefined && quota.shortageFor(0) > 0) this.evictNow(quota, 0);
  }

  /** The same as `refusal` within a script or a transaction. @param isFirst nothing is written so far */
  refusalWithin(spec: CommandSpec, args: ReceivedCommand, isFirst: boolean): string | null {
    const bytes = args.commandEnd - args.commandStart;
    const quota = (spec.flags & FLAG_DENYOOM) === 0 ? null : this.quotaOf(spec, args, bytes);
    if (quota === null || quota.shortageFor(bytes) <= 0) return null;
    const { dispatch, keyspace } = this.node;
    const growthBytes = this.growthOf(quota, dispatch.lastSession!.database, spec, args);
    // An earlier command may have deleted a large value to make room for this one.
    while (quota.pendingFrees > 0 && keyspace.lazyFrees.pending > 0 && growthBytes > quota.roomBytes + quota.slackBytes)
      keyspace.reclaim(ONE_STEP);
    return this.reasonAgainst(quota, growthBytes, isFirst);
  }

  /** Stops a command whose result is larger than all that its tenant may store. @throws LimitReached */
  checkResult(bytes: number): void {
    const call = this.node.dispatch.runningCall;
    const quota = call && this.quotaOf(call.spec, call.args);
    if (quota !== null && bytes > Math.max(REPLY_BYTES_MIN, REPLY_FACTOR * quota.limit))
      throw new LimitReached(quota.refusal);
  }

  private refusalOfGrowth(bytes: number): string | null {
    const call = this.node.dispatch.runningCall;
    if (call === null || (call.spec.flags & FLAG_DENYOOM) === 0) return null;
    // These bytes were admitted with the command, and MSET must not end halfway.
    if (bytes <= call.args.commandEnd - call.args.commandStart) return null;
    const quota = this.quotaOf(call.spec, call.args);
    return quota && this.reasonAgainst(quota, bytes, false);
  }

  /** What a write adds at least: its own size, less that of the keys that it may replace. That matters only for a large one. */
  private growthOf(quota: Quota, database: Database, spec: CommandSpec, args: ReceivedCommand): number {
    const { key, ledger, positions } = this;
    let bytes = args.commandEnd - args.commandStart;
    const count = bytes > quota.slackBytes / 2 ? findKeys(spec, args, positions) : 0;
    for (let i = 0; i < count && bytes > 0; i++) {
      const at = positions.positions[i];
      const old = database.peek(key.set(args.buffer, args.starts[at], args.ends[at]));
      if (old !== 0) bytes -= ledger.usageOf(database, old, REPLACED_SAMPLES);
    }
    return Math.max(0, bytes);
  }

  /** @param isFirst the command does not continue a script or a transaction, which should not end halfway */
  private reasonAgainst(quota: Quota, bytes: number, isFirst: boolean): string | null {
    const { roomBytes, slackBytes } = quota;
    // The command may take the tenant beyond its limit.
    this.over.add(quota);
    if (bytes > roomBytes + slackBytes) return quota.refusal;
    if (!isFirst) return null;
    const evicts = this.node.settings.values['maxmemory-policy'] !== 'noeviction';
    // A script must find room for its later writes.
    if (roomBytes < (evicts ? -slackBytes / 2 : 0)) return quota.refusal;
    const isStuck = quota.excessBytes > 0 && (!evicts || quota.lacksVictims);
    return isStuck && quota.isExcessAgreed(this.nowMs - SILENT_MS) ? quota.refusal : null;
  }

  /** Returns null unless the first key belongs to a tenant with a limit, which may lack room for so many bytes. */
  private quotaOf(spec: CommandSpec, args: ReceivedCommand, bytes = Infinity): Quota | null {
    const { key, positions } = this;
    const accounts = bytes > TIGHT_BYTES ? this.ledger.accounts : this.tight;
    if (accounts.all.size === 0) return null;
    const at = spec.movableKeys ? (findKeys(spec, args, positions) > 0 ? positions.positions[0] : 0) : spec.firstKey;
    if (at === 0) return null;
    const quota = accounts.of(key.set(args.buffer, args.starts[at], args.ends[at])) as Quota | null;
    return quota === null || quota.limit === Infinity ? null : quota;
  }

  // ── eviction, and other work between commands ────────────────────────────────────────────────────────────────

  private evictNow(quota: Quota, bytes: number): void {
    this.evictionEndMs = this.nowMs + EVICTION_MS_MAX;
    this.evict(quota, bytes, this.isEvictionOver);
  }

  /** Evicts until so many bytes fit. Returns false if the time was too short. */
  private evict(quota: Quota, bytes: number, isTimeUp: () => boolean): boolean {
    const { isKeyspaceFrozen, isReplica, keyspace } = this.node;
    const { admittedBytes, slackBytes } = quota;
    while (quota.shortageFor(bytes) > 0 && !isKeyspaceFrozen && !isReplica) {
      // No key must go for memory that is about to come back.
      if (keyspace.lazyFrees.pending > 0) keyspace.reclaim(ONE_STEP);
      else if (!this.evictOne(quota, quota.shortageFor(bytes) > slackBytes / 4)) break;
      // A write that would be refused may take longer, unless its tenant is far beyond a limit that was just lowered.
      const mayGoOn = bytes > quota.roomBytes + slackBytes / 2 && quota.roomBytes > -slackBytes - admittedBytes;
      if (!mayGoOn && isTimeUp()) return false;
    }
    return true;
  }

  private evictOne(quota: Quota, isUrgent: boolean): boolean {
    const isFound = this.node.keyspace.eviction.evictFrom(quota, isUrgent);
    quota.lacksVictims = isUrgent && !isFound;
    return isFound;
  }

  /** A slice of the periodic work. */
  run(isTimeUp: () => boolean, mayEvict: boolean): void {
    const { census } = this.ledger;
    this.ledger.settle();
    for (const quota of mayEvict ? this.over : []) {
      this.over.delete(quota);
      if (this.evict(quota, 0, isTimeUp) && !isTimeUp()) continue;
      // It goes to the end of the line.
      if (quota.shortageFor(0) > 0) this.over.add(quota);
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
    // The hidden slots may have lost their last keys.
    if (!ledger.isExact) ledger.hiddenChanged(node.keyspace.hidden);
    for (const [prefix, quota] of this.byPrefix) {
      for (const gateway of lost) quota.setClaim(gateway, null);
      if (quota.shortageFor(0) > 0) this.over.add(quota);
      if (isRecountDue && quota.changedIn > recount.round && quota.roomBytes < quota.bytes)
        ledger.census.request(quota);
      if (quota.claims.size > 0) quota.namedMs = nowMs;
      if (quota.hasKeys || !quota.isComplete || nowMs - quota.namedMs < KEPT_MS) continue;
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
