/**
 * Census: counts the keys of accounts, a page of the index at a time, while commands go on.
 *
 * One pass serves all accounts that have asked before it began. It reads only their tables, if their prefixes have hash tags.
 * The ledger adds each change of a key that the pass has passed, so the result is that of the moment at which it ends.
 *
 * A large collection is read whole, in one step. An estimate from some elements can be twenty times too high, and the keys of an
 * account that is well within its limit would be evicted for it.
 */
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { HASH_LIMIT } from '../tables/tables';
import { Totals, type Account } from './account';
import type { Ledger } from './ledger';

export class Census {
  private readonly waiting = new Set<Account>();
  private counted: Account[] = [];
  /** Those of them that had `positions` when the pass began. */
  private listed: Account[] = [];
  /** Those that are not complete, and of which the present step has found keys. */
  private readonly risen = new Set<Account>();
  private readonly isWanted = new Uint8Array(SLOT_COUNT);
  /** The first position that is not read. */
  private database = 0;
  private slot = 0;
  private hash = 0;
  private readonly hashes: number[] = [];
  private readonly found: number[] = [];

  constructor(
    private readonly keyspace: Keyspace,
    private readonly ledger: Ledger,
  ) {}

  get isRunning(): boolean {
    return this.counted.length > 0;
  }

  request(account: Account): void {
    this.waiting.add(account);
  }

  /** Takes an account out of the running pass, and out of the next one. */
  drop(account: Account): void {
    this.waiting.delete(account);
    if (account.recount === null) return;
    account.recount = null;
    this.risen.delete(account);
    this.counted = this.counted.filter((each) => each !== account);
    this.listed = this.listed.filter((each) => each !== account);
  }

  /** Whether the running pass is beyond the key that the database has looked up last. */
  hasPassed({ hash, index, slot }: Database): boolean {
    if (index !== this.database) return index < this.database;
    return slot === this.slot ? hash < this.hash : slot < this.slot;
  }

  /** Begins a pass, unless one is running or no account waits. */
  begin(): void {
    if (this.isRunning || this.waiting.size === 0) return;
    this.counted = [...this.waiting];
    this.listed = this.counted.filter(({ positions }) => positions !== null);
    this.waiting.clear();
    this.database = this.slot = this.hash = 0;
    const tables = this.counted.map((account) => this.ledger.tableOf(account));
    this.isWanted.fill(Number(tables.includes(null)));
    for (const table of tables) if (table !== null) this.isWanted[table] = 1;
    for (const account of this.counted) account.recount = new Totals(account.bySlot !== null);
  }

  /** Continues the running pass. */
  run(isTimeUp: () => boolean): void {
    while (this.isRunning) {
      const database = this.nextTable();
      if (database === null) return this.finish();
      this.readPage(database, isTimeUp);
      if (!isTimeUp()) continue;
      // Otherwise a new account would have only what was written since it began, until the pass ends.
      for (const account of this.risen) this.raise(account);
      return this.risen.clear();
    }
  }

  cancel(): void {
    for (const account of this.counted) account.recount = null;
    this.counted = this.listed = [];
    this.risen.clear();
  }

  /** Goes to the next table that has keys of interest, unless it stands in one. Returns its database, or null at the end. */
  private nextTable(): Database | null {
    const { isWanted, keyspace } = this;
    for (; this.database < keyspace.databaseCount; this.database++) {
      const database = keyspace.hasDatabase(this.database) ? keyspace.database(this.database) : null;
      for (; database !== null && this.slot < SLOT_COUNT; this.slot++) {
        if (isWanted[this.slot] === 1 && database.keys.count(this.slot) > 0) return database;
        this.hash = 0;
      }
      this.slot = 0;
    }
    return null;
  }

  /** It may stop after a large collection. */
  private readPage(database: Database, isTimeUp: () => boolean): void {
    const { found, hashes } = this;
    const { records } = this.keyspace;
    const page = database.keys.pageOf(this.slot, this.hash);
    const count = database.keys.pages.read(page, hashes, found);
    // The page may have been merged with one that is read already.
    const unread = Array.from({ length: count }, (_, i) => i).filter((i) => hashes[i] >= this.hash);
    if (unread.some((i) => records.hasRoot(found[i]))) unread.sort((a, b) => hashes[a] - hashes[b]);
    for (const [at, i] of unread.entries()) {
      this.count(database, hashes[i], found[i]);
      const hasNext = at + 1 < unread.length && hashes[unread[at + 1]] > hashes[i];
      if (!hasNext || !records.hasRoot(found[i]) || !isTimeUp()) continue;
      this.hash = hashes[i] + 1;
      return;
    }
    this.hash = database.keys.pageEnd(page, this.hash) % HASH_LIMIT;
    if (this.hash === 0) this.slot++;
  }

  private count(database: Database, hash: number, record: Address): void {
    const { keyspace, ledger } = this;
    const slot = keyspace.placement.slotOfTable(database.index, this.slot);
    const count = ledger.findAccounts(record);
    let bytes = 0;
    for (let i = 0; i < count; i++) {
      const account = ledger.accounts.found[i];
      if (account.recount === null) continue;
      bytes ||= ledger.usageOf(database, record, Infinity);
      account.recount.add(1, bytes, slot, keyspace.isHidden(slot));
      account.positions?.add(database.index, this.slot, hash);
      if (!account.isComplete) this.risen.add(account);
    }
  }

  private raise(account: Account): void {
    if (account.recount!.bytes <= account.bytes) return;
    account.set(account.recount);
    account.changedIn = this.ledger.round;
  }

  private finish(): void {
    for (const account of this.counted) {
      const { bytes, keys } = account.recount!;
      if (keys !== account.keys || bytes !== account.bytes) account.changedIn = this.ledger.round;
      account.set(account.recount!);
      account.isComplete = true;
      account.onCounted?.();
      account.onCounted = null;
    }
    for (const account of this.listed) account.isListed = true;
    this.cancel();
  }
}
