/**
 * WriteGuard: makes room for a write within the quotas of its keys, or refuses it.
 *
 * The size of a result is not known in advance, and a script or a transaction must not end halfway. So there are two checks.
 * A write may *begin* only while its quotas are near or below their limits. A single command may *go on* up to the hard bound
 * (quota.ts). A script that has written goes on beyond that too, unless its gateway has asked to end such scripts.
 */
import { Bytes, LimitReached, MIB } from '../../../base';
import { commands, findKeys, FLAG_DENYOOM, KeyPositions, type CommandSpec } from '../../../commands';
import type { ReceivedCommand } from '../../../resp';
import type { Database } from '../../../storage';
import type { DataNode } from '../data-node';
import type { Transaction } from '../transaction';
import { TIGHT_BYTES, type Quota } from './quota';
import { ONE_STEP } from './quota-eviction';
import type { Quotas } from './quotas';

/** A reply may be longer than the stored values, which are packed or compressed. */
const REPLY_FACTOR = 4;
const REPLY_BYTES_MIN = 16 * MIB;
/** The number of elements from which the size of a large collection is estimated, if a command may replace it. */
const REPLACED_SAMPLES = 64;
/** A backup may have a little more than the limit, because the groups learn of each other late. */
const UPKEEP = /^(?:B?RPOPLPUSH|B?LMOVE|SMOVE|RESTORE)$/;
/** These are upkeep if their key exists, as that of a lock or a session does. */
const RENEWAL = /^(?:SET|P?SETEX)$/;
/** By command and key spec. A full user must not keep another one from copying its keys. */
const IS_ONLY_READ = commands.all.map(({ keyLayout }) => keyLayout.specs.map(({ flags }) => flags[0] === 'RO'));

/**
 * What a refusal would interrupt: nothing, a script that has written and may be ended, one that must not be, or a transaction.
 * Only the transaction of a tenant is interrupted, because nobody trusts a tenant not to fill the memory with one.
 */
export type Stage = 'first' | 'endable' | 'script' | 'transaction';

export class WriteGuard {
  private stage: Stage = 'first';
  /** The result of `findQuotas` is at the start of this list. */
  private readonly found: Quota[] = [];
  private readonly positions = new KeyPositions();
  private readonly key = new Bytes();

  constructor(
    private readonly node: DataNode,
    private readonly quotas: Quotas,
  ) {}

  /** Evicts keys if necessary. Returns the error reply to a write that needs memory, or null if it may run or be queued. */
  refusal(
    database: Database,
    spec: CommandSpec,
    args: ReceivedCommand,
    transaction: Transaction | null,
  ): string | null {
    // Each command of a transaction comes here, but a full user may read and delete.
    if ((spec.flags & FLAG_DENYOOM) === 0) return null;
    this.stage = 'first';
    const ownBytes = args.commandEnd - args.commandStart;
    const queuedBytes = transaction?.growthBytes ?? 0;
    let addedBytes = ownBytes;
    for (let i = this.findLacking(spec, args, ownBytes + queuedBytes) - 1; i >= 0; i--) {
      const quota = this.found[i];
      if (ownBytes > quota.limit) return this.refuse(quota);
      addedBytes = this.makeRoom(quota, database, spec, args, queuedBytes);
      if (!this.mayGoOn(quota, queuedBytes + addedBytes) || !this.mayBegin(quota, database, spec, args))
        return this.refuse(quota);
    }
    if (transaction !== null) transaction.growthBytes += addedBytes;
    return null;
  }

  /** No key is evicted during a script, so this runs before one, and before a transaction that has one. */
  beforeScript(database: Database, spec: CommandSpec, args: ReceivedCommand): void {
    const { eviction } = this.quotas;
    const bytes = args.commandEnd - args.commandStart;
    for (let i = this.findLacking(spec, args, bytes) - 1; i >= 0; i--)
      if (bytes <= this.found[i].limit) this.makeRoom(this.found[i], database, spec, args, 0);
    // The last script may have written keys that it has not declared.
    if (eviction.lastWritten !== null) eviction.beforeWrite(eviction.lastWritten, 0);
    eviction.lastWritten = null;
  }

  /** Like `refusal`, for a command in a script or a transaction. */
  refusalWithin(spec: CommandSpec, args: ReceivedCommand, stage: Stage): string | null {
    if ((spec.flags & FLAG_DENYOOM) === 0) return null;
    const { dispatch, keyspace } = this.node;
    this.stage = stage;
    for (let i = this.findLacking(spec, args, args.commandEnd - args.commandStart) - 1; i >= 0; i--) {
      const quota = this.found[i];
      const { database } = dispatch.lastSession!;
      const growthBytes = this.growthOf(quota, database, spec, args, 0);
      this.quotas.eviction.lastWritten = quota;
      // An earlier command may have deleted a large value to make room for this one.
      while (quota.pendingFrees > 0 && keyspace.lazyFrees.pending > 0 && growthBytes > quota.hardRoomBytes)
        keyspace.reclaim(ONE_STEP);
      if (!this.mayGoOn(quota, growthBytes) || (stage === 'first' && !this.mayBegin(quota, database, spec, args)))
        return this.refuse(quota);
    }
    return null;
  }

  /** Whether this command may run although the node is full; see FairEviction. */
  mayOverdraw(spec: CommandSpec, args: ReceivedCommand): boolean {
    const count = this.findQuotas(spec, args);
    return this.quotas.fair.mayOverdraw(this.found.slice(0, count));
  }

  /** Stops a command whose result is larger than all that the owner of its first key may store. @throws LimitReached */
  checkResult(bytes: number): void {
    const call = this.node.dispatch.runningCall;
    if (call === null || bytes <= REPLY_BYTES_MIN || findKeys(call.spec, call.args, this.positions) <= 0) return;
    const owners = this.quotas.of(this.keyAt(call.args, this.positions.positions[0]));
    const quota = owners.find(({ limit }) => bytes > REPLY_FACTOR * limit);
    if (quota !== undefined) throw new LimitReached(this.refuse(quota));
  }

  /** The ledger asks this before a running command allocates `bytes`. */
  refusalOfGrowth(bytes: number): string | null {
    const call = this.node.dispatch.runningCall;
    if (call === null || (call.spec.flags & FLAG_DENYOOM) === 0) return null;
    // These bytes were admitted with the command, and MSET must not end halfway.
    if (bytes <= call.args.commandEnd - call.args.commandStart) return null;
    for (let i = this.findLacking(call.spec, call.args, bytes) - 1; i >= 0; i--)
      if (!this.mayGoOn(this.found[i], bytes)) return this.refuse(this.found[i]);
    return null;
  }

  private mayBegin(quota: Quota, database: Database, { name }: CommandSpec, args: ReceivedCommand): boolean {
    if (quota.admitsWrites || !quota.admitsUpkeep) return quota.admitsWrites;
    return UPKEEP.test(name) || (RENEWAL.test(name) && database.peek(this.keyAt(args, 1)) !== 0);
  }

  private refuse(quota: Quota): string {
    quota.refusals++;
    return quota.refusal;
  }

  /** Returns what the command is thought to add. */
  private makeRoom(
    quota: Quota,
    database: Database,
    spec: CommandSpec,
    args: ReceivedCommand,
    queuedBytes: number,
  ): number {
    const growthBytes = this.growthOf(quota, database, spec, args, queuedBytes);
    const neededBytes = queuedBytes + growthBytes;
    // A command may store less than its own size. So no key goes in advance for what fits into a quarter of the slack.
    if (neededBytes <= quota.limit)
      this.quotas.eviction.beforeWrite(quota, Math.max(0, neededBytes - quota.slackBytes / 4));
    return growthBytes;
  }

  /** The growth may still pass the limit, so the quota is queued for eviction. */
  private mayGoOn(quota: Quota, growthBytes: number): boolean {
    const { stage } = this;
    const mustGoOn = stage === 'script' || (stage === 'transaction' && quota.kind !== 'tenant');
    this.quotas.eviction.queue.add(quota);
    return growthBytes <= (mustGoOn ? Math.max(quota.limit, quota.hardRoomBytes) : quota.hardRoomBytes);
  }

  /** Estimates what a write adds: its own size, less that of the keys that it may replace. */
  private growthOf(
    quota: Quota,
    database: Database,
    spec: CommandSpec,
    args: ReceivedCommand,
    queuedBytes: number,
  ): number {
    const { positions } = this;
    let bytes = args.commandEnd - args.commandStart;
    // No key is evicted in advance for a write of this size, so the look-ups are saved.
    if (queuedBytes + bytes <= quota.slackBytes / 4) return bytes;
    const keyCount = findKeys(spec, args, positions);
    for (let i = 0; i < keyCount && bytes > 0; i++) {
      const record = database.peek(this.keyAt(args, positions.positions[i]));
      if (record !== 0) bytes -= this.quotas.ledger.usageOf(database, record, REPLACED_SAMPLES);
    }
    return Math.max(0, bytes);
  }

  /** Like `findQuotas`, but only those into which `bytes` do not fit. */
  private findLacking(spec: CommandSpec, args: ReceivedCommand, bytes: number): number {
    if (bytes <= TIGHT_BYTES && this.quotas.tight.size === 0) return 0;
    const { found } = this;
    const all = this.findQuotas(spec, args);
    let count = 0;
    for (let i = 0; i < all; i++) if (bytes > found[i].roomBytes) found[count++] = found[i];
    return count;
  }

  /** Returns the number of quotas of the keys that the command may write, and puts them into `found`. */
  private findQuotas(spec: CommandSpec, args: ReceivedCommand): number {
    const { positions } = this;
    if (spec.firstKey > 0 && spec.firstKey === spec.lastKey && !spec.movableKeys)
      return this.addQuotasOf(this.keyAt(args, spec.firstKey), 0);
    const keyCount = findKeys(spec, args, positions);
    let count = 0;
    for (let i = 0; i < keyCount; i++)
      if (!IS_ONLY_READ[spec.id][positions.specs[i]])
        count = this.addQuotasOf(this.keyAt(args, positions.positions[i]), count);
    return count;
  }

  private addQuotasOf(key: Bytes, count: number): number {
    const { found } = this;
    const { accounts } = this.quotas.ledger;
    for (let i = accounts.find(key) - 1; i >= 0; i--) {
      let at = 0;
      while (at < count && found[at] !== accounts.found[i]) at++;
      if (at === count) found[count++] = accounts.found[i] as Quota;
    }
    return count;
  }

  private keyAt({ buffer, ends, starts }: ReceivedCommand, at: number): Bytes {
    this.key.set(buffer, starts[at], ends[at]);
    return this.key;
  }
}
