/**
 * Quotas: keeps the keys of each tenant within the bytes that gateways allow it on this node.
 *
 * Gateways name their tenants with SLOTCACHE TENANTS, and get the usage in the reply. The ledger counts the bytes under each
 * prefix, and quota.ts says when a tenant lacks room. Then its own keys are evicted (quota-eviction.ts), or its writes refused.
 *
 * The size of a result is not known in advance, and a script or a transaction should not end halfway. So there are two checks.
 * A write may *begin* only while its tenant is near or below the limit. What has begun may *go on* up to the hard bound, which
 * is above the limit by the slack.
 */
import { Bytes, HOUR_MS, LimitReached, MIB, MINUTE_MS, SECOND_MS } from '../../../base';
import { findKeys, FLAG_DENYOOM, FLAG_RUNS_SCRIPT, KeyPositions, replyBulk, type CommandSpec } from '../../../commands';
import { IDLE, ONLY_COUNTED, REMOVED } from '../../../parts/tenants';
import type { ReceivedCommand, ReplyWriter } from '../../../resp';
import { Accounts, Ledger, type Database } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { Quota, TIGHT_BYTES } from './quota';
import { ONE_STEP, QuotaEviction } from './quota-eviction';
import { storeTenants } from './tenant-file';

/** A reply may be longer than the stored values, which are packed or compressed. */
const REPLY_FACTOR = 4;
const REPLY_BYTES_MIN = 16 * MIB;
const TENANTS_MAX = 100_000;
const PREFIX_BYTES_MAX = 1024;
/** A tenant without keys is forgotten when no gateway has named it for this time. */
const FORGET_AFTER_MS = MINUTE_MS;
/** The bytes of large collections can drift, so tenants that write and are half full are counted again from time to time. */
const RECOUNT_EVERY_MS = HOUR_MS;
/** The pause after a census is this multiple of its duration, so that a stream of new tenants cannot keep the node busy. */
const CENSUS_PAUSE_FACTOR = 2;
/** A gateway asks once a second. After this silence it may be frozen, so the others decide alone whether there is an excess. */
const GATEWAY_SILENT_MS = 5 * SECOND_MS;
/** The number of elements from which the size of a large collection is estimated, if a command may replace it. */
const REPLACED_SAMPLES = 64;

export class Quotas {
  readonly ledger: Ledger;
  /** The prefixes have one character per byte. */
  private readonly byPrefix = new Map<string, Quota>();
  /** The tenants with less than TIGHT_BYTES of room. While there is none, a small write needs no look-up. */
  private readonly tight: Accounts;
  private readonly gateways = new Set<Session>();
  private readonly eviction: QuotaEviction;
  /** Whether the prefixes differ from those in the file of tenants. */
  private isFileDue = false;
  private censusStartMs = 0;
  private nextCensusMs = 0;
  private nextRecountMs: number;
  private lastRecountRound = 0;
  private readonly positions = new KeyPositions();
  private readonly key = new Bytes();

  constructor(private readonly node: DataNode) {
    this.ledger = new Ledger(node.keyspace, (bytes) => this.refusalOfGrowth(bytes));
    node.keyspace.ledger = this.ledger;
    node.dispatch.surroundHandlers(() => this.ledger.settle());
    this.tight = new Accounts(node.world.random.uint32() | 0);
    this.eviction = new QuotaEviction(node);
    this.nextRecountMs = this.nowMs + RECOUNT_EVERY_MS;
  }

  private get nowMs(): number {
    return this.node.world.clock.monotonicMs();
  }

  // ── what gateways say and ask ────────────────────────────────────────────────────────────────────────────────

  /** Begins to count the keys with this prefix. Returns null if it is empty or too long, or if there are too many tenants. */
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

  /**
   * Takes one tenant of SLOTCACHE TENANTS. Returns false if its keys cannot be counted.
   * @param limit in bytes, or ONLY_COUNTED. With IDLE or REMOVED, the gateway withdraws its claim.
   */
  claim(gateway: Session, prefix: string, limit: number, ceiling: number): boolean {
    if (limit === IDLE && !this.byPrefix.has(prefix)) return true;
    const quota = this.count(prefix);
    if (quota === null) return false;
    this.gateways.add(gateway);
    if (limit === REMOVED) quota.removals++;
    // The next report must have this tenant, although its keys have not changed.
    const isNewObserver = limit === ONLY_COUNTED && !quota.claims.has(gateway);
    if (limit === REMOVED || isNewObserver) quota.changedIn = this.ledger.round;
    quota.setClaim(gateway, limit < 0 ? null : { limit, ceiling });
    quota.namedMs = this.nowMs;
    if (quota.shortageFor(0) > 0) {
      this.eviction.queue.add(quota);
      this.node.periodicWork.hurry();
    }
    return true;
  }

  /**
   * Writes the reply to SLOTCACHE TENANTS, which begins a new *round*. It has the number of that round, whether a move makes the
   * counts doubtful, and six words for each tenant that has changed in `sinceRound` or later.
   */
  report(sinceRound: number, reply: ReplyWriter): void {
    const { ledger, node } = this;
    const changed: Quota[] = [];
    for (const quota of this.byPrefix.values()) {
      // The size of the values that are being freed is unknown. So all bytes are reported as just added, which a gateway
      // does not count towards an excess.
      const isUncertain = quota.pendingFrees > 0;
      if (isUncertain) quota.addedBytes += Math.max(0, quota.bytes);
      if (isUncertain || quota.changedIn >= sinceRound) changed.push(quota);
    }
    ledger.round++;
    // The keys of a closed slot may already count in another group.
    const isDoubtful = !ledger.isExact || node.slotGate?.hasClosedSlots === true;
    reply.array(2 + 6 * changed.length);
    reply.integer(ledger.round);
    reply.integer(Number(isDoubtful));
    for (const { addedBytes, bytes, evictedKeys, keys, prefix, removals } of changed) {
      replyBulk(reply, prefix);
      for (const number of [Math.max(0, keys), Math.max(0, bytes), addedBytes, evictedKeys, removals])
        reply.integer(number);
    }
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Evicts keys if necessary. Returns the error reply to a write that needs memory, or null if it may run. */
  refusal(database: Database, spec: CommandSpec, args: ReceivedCommand): string | null {
    // Each command of a transaction comes here, but a full tenant may read and delete.
    if ((spec.flags & (FLAG_DENYOOM | FLAG_RUNS_SCRIPT)) === 0) return null;
    const bytes = args.commandEnd - args.commandStart;
    const quota = this.quotaLackingRoom(spec, args, bytes);
    if (quota === null) return null;
    if (bytes > quota.limit) return quota.refusal;
    const growthBytes = this.growthOf(quota, database, spec, args);
    // A command may store less than its own size. So no key goes in advance for what fits into half of the slack.
    this.eviction.beforeWrite(quota, Math.max(0, growthBytes - quota.slackBytes / 2));
    if (!this.mayGoOn(quota, growthBytes) || !this.mayBegin(quota)) return quota.refusal;
    quota.admittedBytes = bytes;
    return null;
  }

  /** No key is evicted during a script or a transaction, so this runs before one. @param owner the tenant's prefix, in hex */
  makeRoomFor(owner: string): void {
    if (this.eviction.queue.size === 0) return;
    const quota = this.byPrefix.get(Buffer.from(owner, 'hex').toString('latin1'));
    if (quota !== undefined) this.eviction.beforeWrite(quota, 0);
  }

  /** Like `refusal`, for a command in a script or a transaction. @param isFirst whether that has written nothing so far */
  refusalWithin(spec: CommandSpec, args: ReceivedCommand, isFirst: boolean): string | null {
    if ((spec.flags & FLAG_DENYOOM) === 0) return null;
    const quota = this.quotaLackingRoom(spec, args, args.commandEnd - args.commandStart);
    if (quota === null) return null;
    const { dispatch, keyspace } = this.node;
    const growthBytes = this.growthOf(quota, dispatch.lastSession!.database, spec, args);
    // An earlier command may have deleted a large value to make room for this one.
    while (quota.pendingFrees > 0 && keyspace.lazyFrees.pending > 0 && growthBytes > quota.hardRoomBytes)
      keyspace.reclaim(ONE_STEP);
    if (!this.mayGoOn(quota, growthBytes)) return quota.refusal;
    return isFirst && !this.mayBegin(quota) ? quota.refusal : null;
  }

  /** Stops a command whose result is larger than all that its tenant may store. @throws LimitReached */
  checkResult(bytes: number): void {
    const call = this.node.dispatch.runningCall;
    if (call === null) return;
    const quota = this.quotaAmong(this.ledger.accounts, call.spec, call.args);
    if (quota !== null && bytes > Math.max(REPLY_BYTES_MIN, REPLY_FACTOR * quota.limit))
      throw new LimitReached(quota.refusal);
  }

  /** The ledger asks this before a running command allocates `bytes`. */
  private refusalOfGrowth(bytes: number): string | null {
    const call = this.node.dispatch.runningCall;
    if (call === null || (call.spec.flags & FLAG_DENYOOM) === 0) return null;
    // These bytes were admitted with the command, and MSET must not end halfway.
    if (bytes <= call.args.commandEnd - call.args.commandStart) return null;
    const quota = this.quotaAmong(this.ledger.accounts, call.spec, call.args);
    return quota === null || this.mayGoOn(quota, bytes) ? null : quota.refusal;
  }

  /** Whether this growth stays within the hard bound. It may still pass the limit, so the tenant is queued for eviction. */
  private mayGoOn(quota: Quota, growthBytes: number): boolean {
    this.eviction.queue.add(quota);
    return growthBytes <= quota.hardRoomBytes;
  }

  private mayBegin(quota: Quota): boolean {
    const evicts = this.node.settings.values['maxmemory-policy'] !== 'noeviction';
    // Eviction may lag by half of the slack. The other half is for the later writes of a script.
    const toleratedBytes = evicts ? quota.slackBytes / 2 : 0;
    if (quota.roomBytes < -toleratedBytes) return false;
    // An excess over all groups refuses writes only if eviction cannot remove it.
    if (quota.excessBytes <= 0 || (evicts && !quota.lacksVictims)) return true;
    return !quota.isExcessAgreed(this.nowMs - GATEWAY_SILENT_MS);
  }

  /** Estimates what a write adds: its own size, less that of the keys that it may replace. */
  private growthOf(quota: Quota, database: Database, spec: CommandSpec, args: ReceivedCommand): number {
    const { key, ledger, positions } = this;
    let bytes = args.commandEnd - args.commandStart;
    // No key is evicted in advance for a write of this size, so the look-ups are saved.
    if (bytes <= quota.slackBytes / 2) return bytes;
    const keyCount = findKeys(spec, args, positions);
    for (let i = 0; i < keyCount && bytes > 0; i++) {
      const at = positions.positions[i];
      key.set(args.buffer, args.starts[at], args.ends[at]);
      const record = database.peek(key);
      if (record !== 0) bytes -= ledger.usageOf(database, record, REPLACED_SAMPLES);
    }
    return Math.max(0, bytes);
  }

  /** Returns the quota of the command's tenant if `bytes` do not fit into it, and otherwise null. */
  private quotaLackingRoom(spec: CommandSpec, args: ReceivedCommand, bytes: number): Quota | null {
    const candidates = bytes > TIGHT_BYTES ? this.ledger.accounts : this.tight;
    const quota = this.quotaAmong(candidates, spec, args);
    return quota !== null && quota.shortageFor(bytes) > 0 ? quota : null;
  }

  /** The first key of a command tells its tenant. Returns null if that is not among the candidates, or has no limit. */
  private quotaAmong(candidates: Accounts, spec: CommandSpec, args: ReceivedCommand): Quota | null {
    const { key, positions } = this;
    if (candidates.all.size === 0) return null;
    let at = spec.firstKey;
    if (spec.movableKeys) at = findKeys(spec, args, positions) > 0 ? positions.positions[0] : 0;
    if (at === 0) return null;
    key.set(args.buffer, args.starts[at], args.ends[at]);
    const quota = candidates.of(key) as Quota | null;
    return quota === null || quota.limit === Infinity ? null : quota;
  }

  // ── work between commands ────────────────────────────────────────────────────────────────────────────────────

  /** A slice of the periodic work: it evicts, and goes on with the census, which counts the existing keys of tenants. */
  run(isTimeUp: () => boolean, mayEvict: boolean): void {
    const { census } = this.ledger;
    this.ledger.settle();
    if (mayEvict) this.eviction.run(isTimeUp);
    if (!census.isRunning) {
      this.censusStartMs = this.nowMs;
      if (this.censusStartMs >= this.nextCensusMs) census.begin();
    }
    if (!census.isRunning) return;
    census.run(isTimeUp);
    const durationMs = this.nowMs - this.censusStartMs;
    this.nextCensusMs = this.nowMs + CENSUS_PAUSE_FACTOR * durationMs;
  }

  /** The housekeeping, which runs about once a second. */
  review(): void {
    const { ledger, node, nowMs } = this;
    // The hidden slots may have lost their last keys.
    if (!ledger.isExact) ledger.hiddenChanged(node.keyspace.hidden);
    this.dropClosedGateways();
    if (nowMs >= this.nextRecountMs) this.requestRecounts(nowMs);
    for (const quota of this.byPrefix.values()) {
      if (quota.shortageFor(0) > 0) this.eviction.queue.add(quota);
      if (quota.claims.size > 0) quota.namedMs = nowMs;
      const isEmpty = quota.isComplete && !quota.hasKeys;
      if (isEmpty && nowMs - quota.namedMs >= FORGET_AFTER_MS) this.forget(quota);
    }
    // Those that have room again leave the set.
    for (const quota of this.tight.all) quota.nearsLimit();
    if (!this.isFileDue) return;
    const isStored = storeTenants(node, this.byPrefix.keys());
    this.isFileDue = !isStored;
  }

  /** A claim lasts as long as the connection of its gateway. */
  private dropClosedGateways(): void {
    for (const gateway of this.gateways) {
      if (this.node.sessions.has(gateway.id)) continue;
      this.gateways.delete(gateway);
      for (const quota of this.byPrefix.values()) quota.setClaim(gateway, null);
    }
  }

  private requestRecounts(nowMs: number): void {
    const { ledger } = this;
    for (const quota of this.byPrefix.values()) {
      const isHalfFull = quota.bytes > quota.roomBytes;
      if (isHalfFull && quota.changedIn > this.lastRecountRound) ledger.census.request(quota);
    }
    this.nextRecountMs = nowMs + RECOUNT_EVERY_MS;
    this.lastRecountRound = ledger.round;
    ledger.round++;
  }

  private forget(quota: Quota): void {
    this.byPrefix.delete(quota.prefix);
    this.ledger.accounts.delete(quota);
    this.isFileDue = true;
  }
}
