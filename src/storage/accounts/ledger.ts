/**
 * Ledger: keeps the totals of accounts up to date while keys change. A keyspace has one only if somebody has keys of their own.
 *
 * The database reports each record that it links or unlinks, so strings and packed collections are counted exactly as
 * MEMORY USAGE counts them. A large collection allocates in too many places for that. So when one is touched, its accounts
 * are *open*, and get the growth of the arena that records do not explain, until `settle` is called. That must
 * happen before and after each command, and after other work that changes keys.
 *
 * A compressed value or part counts with its plain size. Its stored size depends on the node, the moment and the values of others.
 *
 * Keys that were there before their account are added by a census.
 */
import { Bytes, KIB, LimitReached, storeAsDoubles } from '../../base';
import { SLOT_COUNT } from '../../slots';
import { INTERNAL_DATABASE, type Database } from '../database';
import type { Keyspace } from '../keyspace';
import { memoryUsage, plainMemoryUsage, TABLE_ENTRY_BYTES } from '../memory-usage';
import { blockBytes, type Address } from '../memory/arena';
import type { ReclaimJob } from '../memory/reclaimer';
import { TYPE_STRING } from '../memory/record-kinds';
import type { Account } from './account';
import { Accounts } from './accounts';
import { Census } from './census';

/** A HyperLogLog grows to 12 KiB in the middle of a command, which must not be interrupted. */
const UNCHECKED_BYTES_MAX = 16 * KIB;
const MOVED_SAMPLES = 64;

export class Ledger {
  /** Whether the key that is being removed counts as evicted. */
  isEvicting = false;
  readonly accounts: Accounts;
  readonly census: Census;
  /** Its user increases this, and can then tell which accounts have changed since. */
  round = 1;
  /** False if keys of served slots may count as hidden. That lasts until no hidden slot has keys. */
  isExact = true;

  /** So many accounts at the start of `open` are open. */
  private openCount = 0;
  private readonly open: Account[] = [];
  /** The slot of the key that has opened them, and whether the census has passed that key. */
  private openSlot = 0;
  private isOpenCounted = false;
  /** What the arena would use if no large collection had changed since `settle`. */
  private explainedBytes = 0;
  private readonly key = new Bytes();

  /** @param refusalOf returns an error reply if the running command may not add so many bytes */
  constructor(
    private readonly keyspace: Keyspace,
    readonly refusalOf: (addedBytes: number) => string | null,
  ) {
    storeAsDoubles(this, 'explainedBytes');
    this.accounts = new Accounts(keyspace.random.uint32() | 0);
    this.census = new Census(keyspace, this);
  }

  /** The table of all keys of an account, if its prefix has a hash tag. Else it is null. */
  tableOf({ tagged }: Account): number | null {
    return tagged && this.keyspace.slots.of(tagged, 0, tagged.length);
  }

  /** Returns the number of its accounts, which are then in `accounts.found`. */
  findAccounts(record: Address): number {
    return this.accounts.find(this.keyspace.records.key(record, this.key));
  }

  /** Whether the key is of this account, and no other account keeps it. */
  mayLose(account: Account, record: Address): boolean {
    const { found } = this.accounts;
    if (account.givesWay && this.keyspace.records.type(record) !== TYPE_STRING) return false;
    let isOwn = false;
    for (let i = this.findAccounts(record) - 1; i >= 0; i--) {
      if (found[i].keepsKeys && !account.givesWay) return false;
      isOwn ||= found[i] === account;
    }
    return isOwn;
  }

  /** The bytes with which a key counts. At most `samples` elements of a large collection are read. */
  usageOf(database: Database, record: Address, samples: number): number {
    const { keyspace } = this;
    if (keyspace.records.isCompressed(record)) return plainMemoryUsage(keyspace, record);
    return memoryUsage({ keyspace }, database, record, samples);
  }

  /** By how much a record counts for more than it takes. */
  savedBytesOf(record: Address): number {
    const { keyspace } = this;
    if (!keyspace.records.isCompressed(record)) return 0;
    return plainMemoryUsage(keyspace, record) - TABLE_ENTRY_BYTES - this.bytesOf(record);
  }

  /** What the running command has allocated for large collections and for drafts. */
  get unsettledBytes(): number {
    return this.arenaBytes - this.explainedBytes;
  }

  /** Must be called before a command stores what may be far longer than the command itself. @throws LimitReached */
  requireRoom(addedBytes: number): void {
    const refusal = addedBytes > UNCHECKED_BYTES_MAX ? this.refusalOf(addedBytes) : null;
    if (refusal !== null) throw new LimitReached(refusal);
  }

  settle(): void {
    for (let i = 0; i < this.openCount; i++)
      this.charge(this.open[i], 0, this.unsettledBytes, this.openSlot, this.isOpenCounted);
    this.openCount = 0;
    this.explainedBytes = this.arenaBytes;
  }

  // ── reports of a database, about the key that it has looked up last ──────────────────────────────────────────

  added(database: Database, record: Address): void {
    const count = this.noteRecord(database, record, 1, this.bytesOf(record), this.savedBytesOf(record));
    for (let i = 0; i < count; i++) this.accounts.found[i].positions?.add(database.index, database.slot, database.hash);
    this.changing(database, record);
  }

  /** Both records must still exist. */
  replaced(database: Database, old: Address, fresh: Address): void {
    const savedBytes = this.savedBytesOf(fresh) - this.savedBytesOf(old);
    this.noteRecord(database, fresh, 0, this.bytesOf(fresh) - this.bytesOf(old), savedBytes);
  }

  /** A compressed record was changed while it was marked as plain. @param savedBytes its `savedBytesOf` before that */
  changedAsStored(database: Database, record: Address, savedBytes: number): void {
    this.noteRecord(database, record, 0, 0, this.savedBytesOf(record) - savedBytes);
  }

  /** The record must still exist. */
  removed(database: Database, record: Address): void {
    if (this.openCount > 0) this.settle();
    const count = this.noteRecord(database, record, -1, -this.bytesOf(record), -this.savedBytesOf(record));
    for (let i = 0; i < count; i++) {
      const account = this.accounts.found[i];
      if (this.isEvicting) account.evictedKeys++;
      account.positions?.remove(database.index, database.slot, database.hash);
      // A census takes average sizes for the tables of collections, so a small rest may be left.
      if (!account.hasKeys && account.isComplete && account.bytes + account.hiddenBytes !== 0) account.set(null);
    }
  }

  /**
   * The bytes that a large value takes along if it gets this key. An estimate is enough while they stay in the same accounts,
   * because then it only divides them among the slots.
   */
  movedBytesOf(source: Database, record: Address, key: Bytes): number {
    const { accounts, keyspace } = this;
    if (!keyspace.records.hasRoot(record) || source.index === INTERNAL_DATABASE) return 0;
    const count = this.findAccounts(record);
    const before = accounts.found.slice(0, count);
    const isSame = accounts.find(key) === count && before.every((account, i) => account === accounts.found[i]);
    const bytes = this.usageOf(source, record, isSame ? MOVED_SAMPLES : Infinity);
    return bytes - this.bytesOf(record) - TABLE_ENTRY_BYTES;
  }

  /** The key of this record has got such bytes, or has lost them if they are negative. */
  moved(database: Database, record: Address, bytes: number): void {
    if (bytes !== 0) this.noteRecord(database, record, 0, 0, bytes);
  }

  changing(database: Database, record: Address): void {
    if (!this.keyspace.records.hasRoot(record) || database.index === INTERNAL_DATABASE) return;
    const { open } = this;
    const { found } = this.accounts;
    const count = this.findAccounts(record);
    const slot = this.slotOf(database);
    let isSame = count === this.openCount && slot === this.openSlot;
    for (let i = 0; isSame && i < count; i++) isSame = open[i] === found[i];
    if (this.openCount > 0 && !isSame) this.settle();
    for (let i = 0; i < count; i++) open[i] = found[i];
    this.openCount = count;
    this.openSlot = slot;
    this.isOpenCounted = this.census.hasPassed(database);
  }

  /**
   * Returns a job that frees the value of the open accounts, and subtracts what it frees.
   * @param retainedBytes of a value that waits for a snapshot. They are subtracted now, or eviction would gain nothing.
   */
  crediting(job: ReclaimJob, retainedBytes: number): ReclaimJob {
    const { isOpenCounted, keyspace, openSlot } = this;
    const isPending = retainedBytes === 0;
    // A census that has counted the value must lose it too, also after its result has become the totals.
    const debtors = this.open
      .slice(0, this.openCount)
      .map((account) => ({ account, generation: account.generation, recount: isOpenCounted ? account.recount : null }));
    if (debtors.length === 0) return job;
    let advanceBytes = retainedBytes;
    for (const { account } of debtors) {
      this.charge(account, 0, -advanceBytes, openSlot, isOpenCounted);
      if (isPending) account.pendingFrees++;
    }
    return (isTimeUp) => {
      const before = this.arenaBytes;
      const isDone = job(isTimeUp);
      const freedBytes = before - this.arenaBytes;
      const coveredBytes = isDone ? advanceBytes : Math.min(advanceBytes, freedBytes);
      advanceBytes -= coveredBytes;
      this.explainedBytes -= freedBytes;
      for (const { account, generation, recount } of debtors) {
        recount?.add(0, coveredBytes - freedBytes, openSlot, keyspace.isHidden(openSlot));
        if (account.generation === generation || (recount !== null && account.source === recount))
          this.charge(account, 0, coveredBytes - freedBytes, openSlot, false);
        if (isDone && isPending) account.pendingFrees = Math.max(0, account.pendingFrees - 1);
      }
      return isDone;
    };
  }

  /** Must be called when other slots are hidden. An account that does not know its bytes by slot hides or reveals all of them. */
  hiddenChanged(before: Uint8Array | null): void {
    const { keyspace } = this;
    const hidden = new Set<number>();
    const newlyHidden = new Set<number>();
    this.settle();
    for (const database of keyspace.usedDatabases()) {
      for (let table = 0; table < SLOT_COUNT; table++) {
        if (!keyspace.isTableHidden(database, table) || database.keys.count(table) === 0) continue;
        hidden.add(table);
        if (before?.[keyspace.placement.slotOfTable(database.index, table)] !== 1) newlyHidden.add(table);
      }
    }
    this.isExact = hidden.size === 0;
    for (const account of this.accounts.all) {
      const { bytes, keys, recount } = account;
      const table = this.tableOf(account);
      const mayBeIn = (tables: Set<number>): boolean => (table === null ? tables.size > 0 : tables.has(table));
      for (const totals of [account, recount]) {
        if (account.bySlot !== null) totals?.hide(keyspace.hidden);
        else if (mayBeIn(newlyHidden)) totals?.hideAll();
        else if (!mayBeIn(hidden)) totals?.revealAll();
      }
      if (account.bytes !== bytes || account.keys !== keys) account.changedIn = this.round;
      account.checkRange();
    }
  }

  /** A database has lost all its keys, or has got others. */
  contentsReplaced(): void {
    this.openCount = 0;
    this.census.cancel();
    for (const account of this.accounts.all) this.countAnew(account);
  }

  /** The account may have lost keys. Too low a count does no harm meanwhile, but too high a one would. */
  countAnew(account: Account): void {
    account.set(null);
    account.pendingFrees = 0;
    account.isComplete = account.isListed = false;
    account.positions = null;
    account.changedIn = this.round;
    this.census.drop(account);
    this.census.request(account);
  }

  /** The slot of the key that the database has looked up last. */
  private slotOf({ index, slot }: Database): number {
    return this.keyspace.placement.slotOfTable(index, slot);
  }

  private get arenaBytes(): number {
    const { arena } = this.keyspace;
    return arena.usedBytes + arena.compressed.partSavedBytes;
  }

  private bytesOf(record: Address): number {
    return blockBytes(this.keyspace.records.sizeOf(record));
  }

  /** Returns the number of its accounts, which are then in `accounts.found`. */
  private noteRecord(database: Database, record: Address, keys: number, bytes: number, savedBytes: number): number {
    const countedBytes = bytes + savedBytes + keys * TABLE_ENTRY_BYTES;
    this.explainedBytes += bytes;
    if (database.index === INTERNAL_DATABASE || (keys === 0 && countedBytes === 0)) return 0;
    const count = this.findAccounts(record);
    const slot = this.slotOf(database);
    const isCounted = this.census.hasPassed(database);
    for (let i = 0; i < count; i++) this.charge(this.accounts.found[i], keys, countedBytes, slot, isCounted);
    return count;
  }

  private charge(account: Account, keys: number, bytes: number, slot: number, isCounted: boolean): void {
    const isHidden = this.keyspace.isHidden(slot);
    account.add(keys, bytes, slot, isHidden);
    account.changedIn = this.round;
    account.checkRange();
    if (isCounted) account.recount?.add(keys, bytes, slot, isHidden);
  }
}
