/**
 * Miss: gets the value of a missing key, which only one of all processes loads.
 *
 * Whoever loads a key holds a *lease*: a second key with a random token and a short expiry. The others wait until the value is
 * there or the lease is gone.
 *
 * A loaded value may be older than a write that came during the load. SET NX keeps a newer value. A DEL of the missing key
 * leaves no trace, so every write must also delete the lease, and a value is stored only while its lease exists.
 * A remembered absence is a lease with the token ABSENT, so each write ends that too.
 *
 * A waiter never deletes a lease. It loads under the same token if the holder seems dead or hung, and the first result is stored.
 * A load without a value leaves its *outcome* in a key that those who wait have made. Otherwise they would load one after another.
 */
import { randomUUID } from 'node:crypto';
import { CacheError, realClock, realTimers } from '../../base';
import type { CommandArgument, Reply } from '../../resp';
import { leaseOf } from './leases';

/** Strings come as Buffers. An outage rejects with the code REPLY, and any other error ends the request. */
type Send = (...words: CommandArgument[]) => Promise<Reply>;

interface Options {
  /** It is read after the load. */
  readonly ttlMs?: number | undefined;
  readonly missingTtlMs?: number;
  /** Whether the key has a hash tag, and scripts may run. Commands on key and lease then keep their order, and need fewer round trips. */
  readonly isOneSlot?: boolean;
  /** Whether the server has GETEX and DELEX. With those it need not track the keys of a miss, and then send their invalidations. */
  readonly isOwnServer?: boolean;
  /** Such a stored value counts as missing, and is replaced. It needs `isOneSlot`. */
  readonly hasExpired?: (value: Buffer) => boolean | Promise<boolean>;
  /** Whether this miss has taken too long. It then stops waiting. Its load may hang, so one waiter begins another beside it. */
  readonly isOverdue: () => boolean;
  /** Whether the result is null at once if another load is running. */
  readonly neverWaits?: boolean;
  /** Whether an absence counts only if its load began after this miss. That is needed where a change leaves the lease in place. */
  readonly needsLaterAbsence?: boolean;
}

export interface Loader {
  /** Resolves with null if the key has no value. */
  load(miss: Miss, key: Buffer): Promise<Buffer | null>;
  /** Is called when a miss needs no load for now. */
  goOnWithout?(miss: Miss): void;
}

const ABSENT = 'absent';
const LEASE_MS = 3000;
/**
 * With scripts, a lease stays for this time, and one waiter joins it when it was not renewed for LEASE_MS. So a loader that
 * blocks its process can still store its value.
 */
const KEPT_LEASE_MS = 60_000;
const JOIN_SCRIPT =
  `if redis.call('GET', KEYS[1]) == ARGV[1] and redis.call('PTTL', KEYS[1]) < ${KEPT_LEASE_MS - LEASE_MS} then ` +
  `return redis.call('PEXPIRE', KEYS[1], ${KEPT_LEASE_MS}) end`;
const FAILED = 'failed';
const OUTCOME_MS = 2000;
const RENEW_EVERY_MS = 500;
const POLL_MS = 20;
const POLLS_PER_EXPIRY = 10;
/** An expired value is known by its beginning, which has the time of its expiry and the stamp of its tags. */
const HEAD_BYTES = 40;
const REMOVE_EXPIRED = `if ARGV[2] ~= '' and redis.call('GETRANGE', KEYS[1], 0, ${HEAD_BYTES - 1}) == ARGV[2] then redis.call('DEL', KEYS[1]) end`;
const STORE = `${REMOVE_EXPIRED} redis.call('SET', KEYS[1], unpack(ARGV, 3))`;
/** As bytes, they need not be encoded for each miss. */
const STORE_SCRIPT = Buffer.from(
  `if redis.call('GET', KEYS[2]) == ARGV[1] then ${STORE} return redis.call('DEL', KEYS[2]) end`,
);
const OWN_STORE_SCRIPT = Buffer.from(
  `if redis.call('DELEX', KEYS[2], 'IFEQ', ARGV[1]) == 1 then ${STORE} return 1 end`,
);
const GONE_SCRIPT = `if redis.call('GET', KEYS[2]) == ARGV[1] then ${REMOVE_EXPIRED} end`;

export class Miss {
  /** No write that had ended before this monotonic time is newer than the result. */
  currentAtMs = -Infinity;
  /** Whether the first request has found the value. */
  wasStored = false;
  private token: string = randomUUID();
  private readonly lease: Buffer;
  private readonly leaseMs: number;
  private outcome: typeof ABSENT | typeof FAILED | null = null;
  /** Whether the lease is that of another process, whose load goes on. */
  private isGuest = false;
  private isLeaseEnded = false;
  private hasInvited = false;
  private expiredHead: Buffer | '' = '';

  /** @param loads those that run in this process, by the tokens of their leases. One that hangs resolves with undefined. */
  constructor(
    private readonly options: Options,
    private readonly loads: Map<string, Promise<Reply | undefined>>,
    private readonly loader: Loader,
    private readonly key: Buffer,
    private readonly send: Send,
  ) {
    this.lease = leaseOf(key);
    this.leaseMs = options.isOneSlot ? KEPT_LEASE_MS : LEASE_MS;
  }

  value(): Promise<Reply> {
    return this.find().finally(() => this.loader.goOnWithout?.(this));
  }

  private async find(): Promise<Reply> {
    const { key, lease, send, token } = this;
    let awaited = '';
    let distrusted: string | null = null;
    for (let polls = 0; ; polls++) {
      if (this.options.isOverdue()) throw new CacheError('TIMEOUT', 'another load of this key takes too long');
      const askedMs = realClock.monotonicMs();
      const taking = send('SET', lease, token, 'NX', 'PX', this.leaseMs).catch(ignoreOutage);
      const early = this.options.isOneSlot ? this.readAgain() : null;
      const [taken, found] = await Promise.all([taking, early]);
      if (Buffer.isBuffer(found)) {
        this.wasStored = polls === 0;
        this.currentAtMs = askedMs;
        // A lease that was taken must be ended first.
        if (taken == null) return found;
      }
      // A full or unreachable group cannot store anything, but the client can still have its value.
      if (taken === undefined) return this.load();
      if (taken === null && this.options.neverWaits) return null;
      const holder = taken === null ? await this.holder() : token;
      if (holder === ABSENT) return null;
      if (polls === 0 && holder !== token && this.options.needsLaterAbsence) distrusted = holder;
      const outcome = awaited === '' || holder === awaited ? null : await this.outcomeOf(awaited);
      if (outcome === ABSENT && awaited !== distrusted) {
        if (holder === token) await send('DEL', lease).catch(ignoreOutage);
        return null;
      }
      if (holder !== '') this.currentAtMs = askedMs;
      // An error cannot be passed on as it is, so each process that has waited now gets its own.
      if (outcome === FAILED && holder !== token && holder !== '' && !this.loads.has(holder))
        return this.loadBeside(holder, true);
      const isNews = holder !== awaited;
      awaited = holder || awaited;
      // Two batches could otherwise wait for each other.
      if (holder !== token) this.loader.goOnWithout?.(this);
      const value = await (holder === token ? this.loadUnderLease(early) : this.loads.get(holder));
      // Middleware may change its reply in place, so each client gets a copy.
      if (Buffer.isBuffer(value)) return Buffer.from(value);
      if (value !== undefined && holder !== distrusted) return value;
      if (holder !== '' && (isNews || polls % POLLS_PER_EXPIRY === 0))
        await send('SET', this.outcomeKeyOf(awaited), '', 'NX', 'PX', OUTCOME_MS).catch(ignoreOutage);
      await new Promise<void>((resolve) => realTimers.after(POLL_MS, resolve, true));
      const polledMs = realClock.monotonicMs();
      const stored = await this.unlessExpired(await send('GET', key).catch(ignoreOutage));
      if (stored != null) {
        this.currentAtMs = polledMs;
        await send('DEL', this.outcomeKeyOf(awaited)).catch(ignore);
        return stored;
      }
      if (polls % POLLS_PER_EXPIRY === 0 && (await this.join(holder))) return this.loadBeside(holder, false);
    }
  }

  /** Of all who wait for a load that seems dead or hung, one gets true. */
  private async join(holder: string): Promise<boolean> {
    if (holder === '' || this.options.isOverdue()) return false;
    const words = this.options.isOneSlot
      ? ['EVAL', JOIN_SCRIPT, 1, this.lease, holder]
      : ['DEL', this.vacancyOf(holder)];
    return (await this.send(...words).catch(ignoreOutage)) === 1;
  }

  /** Without scripts, a lease that nobody renews would end, and void its load. So it is prolonged, and a key invites one waiter. */
  private async invite(): Promise<void> {
    const { lease, send, token } = this;
    if (this.options.isOneSlot || (await this.holder()) !== token) return;
    this.hasInvited = true;
    await Promise.all([
      send('PEXPIRE', lease, KEPT_LEASE_MS),
      send('SET', this.vacancyOf(token), '', 'PX', KEPT_LEASE_MS),
    ]);
  }

  private vacancyOf(token: string): Buffer {
    return this.outcomeKeyOf(`${token}:vacancy`);
  }

  private loadBeside(holder: string, isAlive: boolean): Promise<Reply> {
    this.token = holder;
    this.isGuest = isAlive;
    return this.loadUnderLease(null);
  }

  /** Its name ends like that of a lease, so that it is hidden too. */
  private outcomeKeyOf(token: string): Buffer {
    return leaseOf(Buffer.concat([this.key, Buffer.from(`:${token}`)]));
  }

  private async outcomeOf(token: string): Promise<string | undefined> {
    return (
      (await this.send('GET', this.outcomeKeyOf(token)).catch(ignoreOutage)) as Buffer | null | undefined
    )?.toString();
  }

  private loadUnderLease(early: Promise<Reply | undefined> | null): Promise<Reply> {
    const { lease, loads, send, token } = this;
    const { promise: shared, resolve, reject } = Promise.withResolvers<Reply | undefined>();
    const end = (): void => {
      stopRenewing();
      if (loads.get(token) === shared) loads.delete(token);
    };
    const giveWay = (): void => {
      end();
      resolve(undefined);
      this.invite().catch(ignore);
    };
    const stopRenewing = realTimers.every(RENEW_EVERY_MS, () => {
      if (this.options.isOverdue()) giveWay();
      else send('PEXPIRE', lease, this.leaseMs).catch(ignoreOutage).catch(giveWay);
    });
    const loading = this.loadAndStore(early).finally(async () => {
      stopRenewing();
      const mayEnd = !this.isLeaseEnded && !(this.isGuest && this.outcome === FAILED);
      const askedMs = realClock.monotonicMs();
      if (mayEnd && (await this.holder().catch(ignore)) === token) {
        if (this.outcome === ABSENT) this.currentAtMs = askedMs;
        await this.endLease().catch(ignore);
      }
      if (this.hasInvited) await send('DEL', this.vacancyOf(token)).catch(ignore);
      end();
    });
    loading.then(resolve, reject);
    // There may be no waiter who takes the error.
    shared.catch(ignore);
    loads.set(token, shared);
    return loading;
  }

  private async endLease(): Promise<void> {
    const { lease, options, outcome, send, token } = this;
    if (outcome === ABSENT && options.missingTtlMs !== undefined) {
      // A write may have ended this lease since the check, and another miss may have taken a new one.
      const before = await send('SET', lease, ABSENT, 'XX', 'GET', 'PX', options.missingTtlMs).catch(ignore);
      if (Buffer.isBuffer(before) && before.toString() === token) return;
    }
    if (outcome !== null) await send('SET', this.outcomeKeyOf(token), outcome, 'XX', 'PX', OUTCOME_MS).catch(ignore);
    await send('DEL', lease);
  }

  /** The last holder may have stored the value just now. A key of another type is missing only for MGET. */
  private readAgain(): Promise<Reply | undefined> {
    return this.send(this.options.isOwnServer ? 'GETEX' : 'GET', this.key).then(
      (stored) => this.unlessExpired(stored),
      (error: Error) => (error.message.startsWith('WRONGTYPE') ? false : ignoreOutage(error)),
    );
  }

  private async unlessExpired(stored: Reply | undefined): Promise<Reply | undefined> {
    if (!Buffer.isBuffer(stored) || (await this.options.hasExpired?.(stored)) !== true) return stored;
    this.expiredHead = Buffer.from(stored.subarray(0, HEAD_BYTES));
    return null;
  }

  private async loadAndStore(early: Promise<Reply | undefined> | null): Promise<Reply> {
    const { key, options, send, token } = this;
    const stored = await (early ?? this.readAgain());
    if (stored != null) return stored || null;
    const value = await this.load();
    // The source no longer has the value, so the expired one must not be served any longer.
    if (value === null && this.expiredHead !== '')
      await send('EVAL', GONE_SCRIPT, 2, key, this.lease, token, this.expiredHead).catch(ignoreOutage);
    if (value === null) return null;
    const expiry = options.ttlMs === undefined ? [] : ['PX', options.ttlMs];
    if (options.isOneSlot) {
      const sentMs = realClock.monotonicMs();
      const script = options.isOwnServer ? OWN_STORE_SCRIPT : STORE_SCRIPT;
      const storing = send('EVAL', script, 2, key, this.lease, token, this.expiredHead, value, 'NX', ...expiry);
      const wasHeld = await storing.catch(ignoreOutage);
      this.isLeaseEnded = wasHeld !== undefined;
      if (wasHeld === 1) this.currentAtMs = sentMs;
      return value;
    }
    if ((await this.holder()) !== token) return value;
    const answer = await send('SET', key, value, 'NX', ...expiry).catch(ignoreOutage);
    // The two keys may be in different groups, so a DEL can come between the check and the SET.
    if (answer !== null && (await this.holder()) !== token) await this.takeBack(value);
    return value;
  }

  /** Servers before Redis 8.4 cannot compare and delete in one step. */
  private async takeBack(value: Buffer): Promise<void> {
    const { key, send } = this;
    if ((await send('DELEX', key, 'IFEQ', value).catch(ignore)) !== undefined) return;
    const stored = await send('GET', key).catch(ignore);
    if (Buffer.isBuffer(stored) && stored.equals(value)) await send('DEL', key);
  }

  private async load(): Promise<Buffer | null> {
    this.outcome = FAILED;
    const value = await this.loader.load(this, this.key);
    this.outcome = value === null ? ABSENT : null;
    return value;
  }

  private async holder(): Promise<string> {
    const token = await this.send('GET', this.lease).catch(ignoreOutage);
    return (token as Buffer | null | undefined)?.toString() ?? '';
  }
}

/** A missing right is reported, because nothing would otherwise ever be stored, and nobody would notice. */
function ignoreOutage(error: Error): undefined {
  if ((error as CacheError).code !== 'REPLY' || error.message.startsWith('NOPERM')) throw error;
}

function ignore(): undefined {}
