/**
 * Ledger: keeps the totals of accounts up to date while keys change. A keyspace has one only if it has tenants.
 *
 * The database reports each record that it links or unlinks, so strings and packed collections are counted exactly as
 * MEMORY USAGE counts them. A large collection allocates in too many places for that. So when one is touched, its account
 * becomes the *open* one, and gets the growth of the arena that records do not explain, until `settle` is called. That must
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
import { Accounts, Totals, type Account } from './account';
import { Census } from './census';

/** A HyperLogLog grows to 12 KiB in the middle of a command, which must not be interrupted. */
const UNCHECKED_BYTES_MAX = 16 * KIB;
const NOTHING = new Totals();

export class Ledger {
  readonly accounts: Accounts;
  readonly census: Census;
  /** Its user increases this, and can then tell which accounts have changed since. */
  round = 1;
  /** False if keys of served slots may count as hidden. That lasts until no hidden slot has keys. */
  isExact = true;

  private open: Account | null = null;
  /** Whether the census has passed the key that has opened the account, and whether its slot is hidden. */
  private isOpenCounted = false;
  private isOpenHidden = false;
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

  accountOf(record: Address): Account | null {
    return this.accounts.of(this.keyspace.records.key(record, this.key));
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
    if (this.open !== null) this.charge(this.open, 0, this.unsettledBytes, this.isOpenCounted, this.isOpenHidden);
    this.open = null;
    this.explainedBytes = this.arenaBytes;
  }

  // ── reports of a database, about the key that it has looked up last ──────────────────────────────────────────

  added(database: Database, record: Address): void {
    const account = this.noteRecord(database, record, 1, this.bytesOf(record), this.savedBytesOf(record));
    account?.positions?.add(database.index, database.slot, database.hash);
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
    if (this.open !== null) this.settle();
    const account = this.noteRecord(database, record, -1, -this.bytesOf(record), -this.savedBytesOf(record));
    account?.positions?.remove(database.index, database.slot, database.hash);
    // A census takes average sizes for the tables of collections, so a small rest may be left.
    if (account?.hasKeys === false && account.isComplete && account.bytes + account.hiddenBytes !== 0)
      account.set(NOTHING);
  }

  changing(database: Database, record: Address): void {
    if (!this.keyspace.records.hasRoot(record) || database.index === INTERNAL_DATABASE) return;
    const account = this.accountOf(record);
    if (this.open !== null && this.open !== account) this.settle();
    this.open = account;
    this.isOpenCounted = this.census.hasPassed(database);
    this.isOpenHidden = this.keyspace.isTableHidden(database, database.slot);
  }

  /**
   * Returns a job that frees the value of the open account, and subtracts what it frees.
   * @param retainedBytes of a value that waits for a snapshot. They are subtracted now, or eviction would gain nothing.
   */
  crediting(job: ReclaimJob, retainedBytes: number): ReclaimJob {
    const { isOpenCounted, isOpenHidden, open } = this;
    if (open === null) return job;
    const { generation } = open;
    // A census that has counted the value must lose it too, also after its result has become the totals.
    const recount = isOpenCounted ? open.recount : null;
    const isPending = retainedBytes === 0;
    let advanceBytes = retainedBytes;
    this.charge(open, 0, -advanceBytes, isOpenCounted, isOpenHidden);
    if (isPending) open.pendingFrees++;
    return (isTimeUp) => {
      const before = this.arenaBytes;
      const isDone = job(isTimeUp);
      const freedBytes = before - this.arenaBytes;
      const coveredBytes = isDone ? advanceBytes : Math.min(advanceBytes, freedBytes);
      advanceBytes -= coveredBytes;
      this.explainedBytes -= freedBytes;
      recount?.add(0, coveredBytes - freedBytes, isOpenHidden);
      if (open.generation === generation || (recount !== null && open.source === recount))
        this.charge(open, 0, coveredBytes - freedBytes, false, isOpenHidden);
      if (isDone && isPending) open.pendingFrees = Math.max(0, open.pendingFrees - 1);
      return isDone;
    };
  }

  /** Must be called when other slots are hidden. No account knows its bytes by slot, so all of them are hidden or revealed. */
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
        if (mayBeIn(newlyHidden)) totals?.hideAll();
        else if (!mayBeIn(hidden)) totals?.revealAll();
      }
      if (account.bytes !== bytes || account.keys !== keys) account.changedIn = this.round;
      if (account.bytes > account.watchedBytes) account.nearsLimit();
    }
  }

  /** A database has lost all its keys, or has got others. Too low a count does no harm meanwhile, but too high a one would. */
  contentsReplaced(): void {
    this.open = null;
    this.census.cancel();
    for (const account of this.accounts.all) {
      account.set(NOTHING);
      account.pendingFrees = 0;
      account.isComplete = account.isListed = false;
      account.positions = null;
      account.changedIn = this.round;
      this.census.request(account);
    }
  }

  private get arenaBytes(): number {
    const { arena } = this.keyspace;
    return arena.usedBytes + arena.compressed.partSavedBytes;
  }

  private bytesOf(record: Address): number {
    return blockBytes(this.keyspace.records.sizeOf(record));
  }

  private noteRecord(
    database: Database,
    record: Address,
    keys: number,
    bytes: number,
    savedBytes: number,
  ): Account | null {
    this.explainedBytes += bytes;
    const account = database.index === INTERNAL_DATABASE ? null : this.accountOf(record);
    if (account === null) return null;
    const isHidden = this.keyspace.isTableHidden(database, database.slot);
    this.charge(
      account,
      keys,
      bytes + savedBytes + keys * TABLE_ENTRY_BYTES,
      this.census.hasPassed(database),
      isHidden,
    );
    return account;
  }

  private charge(account: Account, keys: number, bytes: number, isCounted: boolean, isHidden: boolean): void {
    account.add(keys, bytes, isHidden);
    account.changedIn = this.round;
    if (account.bytes > account.watchedBytes) account.nearsLimit();
    if (isCounted) account.recount?.add(keys, bytes, isHidden);
  }
}
