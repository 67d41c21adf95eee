/**
 * Database: one of a keyspace's numbered sets of keys.
 *
 * Every lookup, insertion, change and removal of a key goes through this class. So this is the only place that
 * keeps counts and expiry bounds correct and notifies the keyspace's observer of each change (`changing`). The
 * class does not know what the bytes of a value mean: see strings.ts and collection.ts.
 *
 * Lookups return a *record*: an address, or 0 if the key does not exist. A record is valid until the next call
 * that writes, because a write may move it. As a rule, a lookup does not return an expired key but removes it
 * (lazy expiry); `Keyspace.expiredKeyPolicy` can change this. The keyspace's `removals` listener is notified of
 * removals that no command asked for.
 */
import { Bytes, copyBytes, storeAsDoubles } from '../base';
import type { Compression } from './compression/compression';
import { memoryUsage } from './memory-usage';
import type { Address } from './memory/arena';
import { KeyIndex } from './tables/key-index';
import type { KeyProbe } from './key-probe';
import type { Keyspace } from './keyspace';
import { FORM_PLAIN, TYPE_FIRST_MODULE, TYPE_STRING } from './memory/record-kinds';
import { NO_EXPIRY, type Records } from './memory/records';

/** How many expired keys that may not be deleted `randomRecord` draws before it returns one of them. */
const EXPIRED_DRAWS_MAX = 100;
/** The size of a value that is copied is estimated from so many elements. */
const COPY_SAMPLES = 64;
/** A deleted value that a snapshot still needs gets more, because other keys are evicted for what the estimate misses. */
const RETAINED_SAMPLES = 512;

/**
 * The index of an internal database. Clients cannot select it, and observers are not notified of its changes. See
 * draft.ts.
 */
export const INTERNAL_DATABASE = -1;

/** One numbered set of keys. Get it from `keyspace.database(index)`. */
export class Database {
  /** The number of keys, including expired ones that are not removed yet (as DBSIZE). */
  size = 0;
  /** Number of keys with an expiry. */
  expiring = 0;
  /** Number of hashes with a field that has an expiry. */
  expiringHashes = 0;
  /** @internal Sum of (expiry − `keyspace.bornMs`) over the keys with an expiry, for the average TTL. */
  expirySumMs = 0;

  /** The index of all keys. Replaced when the database is flushed or exchanges its contents. */
  keys: KeyIndex;
  private readonly records: Records;
  private readonly compression: Compression;
  private readonly scratch = new Bytes();
  private readonly foundKey = new Bytes();

  /**
   * The number of lookups so far. A caller that remembers it can check whether `…Found` and `putMissing` still
   * refer to its own lookup.
   */
  lookups = 0;
  /** Slot and hash of the last key that was looked up. Only this class changes them. */
  slot = 0;
  /** @internal */
  hash = 0;
  /** @internal The key that the draft of an internal database will have. Without it, a draft is not compressed. */
  heir: { readonly database: Database; readonly key: Bytes } | null = null;

  constructor(
    private readonly keyspace: Keyspace,
    /** The index for SELECT, or INTERNAL_DATABASE. Changed by SWAPDB. */
    public index: number,
  ) {
    this.records = keyspace.records;
    this.compression = keyspace.compression;
    this.keys = new KeyIndex(keyspace.arena, this.records);
    storeAsDoubles(this, 'expirySumMs');
  }

  /** `size` without the keys of hidden slots. */
  get visibleSize(): number {
    const { hidden, hiddenSlots, placement } = this.keyspace;
    return hidden === null ? this.size : this.size - placement.countKeys(this, hiddenSlots);
  }

  /** @internal The probe of the keyspace, if the last key that was looked up is in its sample. */
  get probe(): KeyProbe | null {
    return this.hash < this.keyspace.probedHashEnd ? this.keyspace.probe : null;
  }

  /** Returns the record of a key, or 0. Counts as an access. */
  find(key: Bytes): Address {
    const record = this.peek(key);
    if (record !== 0) this.records.setAccess(record, this.keyspace.usedStamp(record));
    else this.keyspace.eviction.s3fifo?.missed(this);
    if (this.compression.isListening) this.compression.used(this, record);
    return record;
  }

  /** Returns the record of a key, or 0. Does not count as an access (TYPE, TTL, OBJECT …). */
  peek(key: Bytes): Address {
    this.lookups++;
    const record = this.keyspace.lookahead.isNext(key) ? this.searchNext(key) : this.search(key);
    if (record === 0) return 0;
    const expiry = this.records.expiry(record);
    return expiry === NO_EXPIRY || this.keyspace.nowMs <= expiry ? record : this.expire(key, record, expiry);
  }

  private search(key: Bytes): Address {
    const { buffer, start, end } = key;
    this.slot = this.keyspace.slots.of(buffer, start, end);
    this.hash = this.keyspace.hash.of(buffer, start, end);
    return this.keys.find(this.slot, this.hash, key);
  }

  /** The same for the next key of the lookahead. */
  private searchNext(key: Bytes): Address {
    const { lookahead } = this.keyspace;
    this.slot = lookahead.nextSlot;
    this.hash = lookahead.nextHash;
    const record = lookahead.selectNext(this.keys);
    return record !== 0 || lookahead.lacksNext(this.keys) ? record : this.keys.find(this.slot, this.hash, key);
  }

  /** The result of a lookup that has found an expired key. */
  private expire(key: Bytes, record: Address, expiry: number): Address {
    const slot = this.keyspace.placement.slotOfTable(this.index, this.slot);
    // Keys that clients do not see yet are not removed here.
    const policy = this.index === INTERNAL_DATABASE ? 'keep' : this.keyspace.expiredKeyPolicyOf(slot);
    if (policy !== 'delete') return policy === 'keep' ? record : 0;
    this.keyspace.removals?.keyRemoved(this, key);
    this.removeFound(record, expiry);
    this.keyspace.expiredKeys++;
    return 0;
  }

  /** Removes a key. Returns whether it existed. */
  delete(key: Bytes): boolean {
    const record = this.peek(key);
    this.probe?.deleted(this);
    if (record === 0) return false;
    this.removeFound(record, this.records.expiry(record));
    return true;
  }

  /**
   * Creates a record for a key that was just looked up and not found. The caller must write the `valueLength`
   * bytes of the value next.
   */
  putMissing(key: Bytes, type: number, encoding: number, valueLength: number, expiryAtMs: number): Address {
    const { ledger, observer, onKeyAdded } = this.keyspace;
    if (type === TYPE_STRING) ledger?.requireRoom(valueLength);
    if (observer !== null && this.index !== INTERNAL_DATABASE) observer.keyChanging(this, key);
    if (onKeyAdded !== null && this.index !== INTERNAL_DATABASE) onKeyAdded(this, key);
    const record = this.records.create(key, type, encoding, valueLength, expiryAtMs, this.keyspace.newStamp());
    this.keys.insert(this.slot, this.hash, record);
    this.size++;
    this.countType(type, 1);
    if (expiryAtMs !== NO_EXPIRY) this.noteExpiry(NO_EXPIRY, expiryAtMs);
    this.keyspace.eviction.s3fifo?.added(this, record);
    if (this.compression.isListening) this.compression.added(this, record);
    this.probe?.written(this, record);
    ledger?.added(this, record);
    return record;
  }

  /**
   * Like `putMissing`, for a key whose record was just found. Changes the record in place if possible. With
   * `keepValue`, the first bytes of the old value are kept, as many as fit. Returns the record, which may be a new one.
   * `start` and `end` are the kept bytes that the caller may overwrite.
   */
  putFound(
    record: Address,
    type: number,
    encoding: number,
    valueLength: number,
    expiryAtMs: number,
    keepValue: boolean,
    start = 0,
    end = keepValue ? Infinity : 0,
  ): Address {
    this.changing(record, start, end);
    const stamp = this.keyspace.writtenStamp(record);
    const { isListening } = this.compression;
    const isPlain =
      type === TYPE_STRING && expiryAtMs === NO_EXPIRY && (!isListening || this.records.form(record) === FORM_PLAIN);
    const isDone = isPlain && this.records.restampString(record, encoding, valueLength, stamp);
    const result = isDone ? record : this.rewrite(record, type, encoding, valueLength, expiryAtMs, keepValue, stamp);
    if (isDone && isListening) this.compression.added(this, record);
    this.probe?.written(this, result);
    return result;
  }

  private rewrite(
    record: Address,
    type: number,
    encoding: number,
    valueLength: number,
    expiryAtMs: number,
    keepValue: boolean,
    stamp: number,
  ): Address {
    const { ledger } = this.keyspace;
    const { isListening } = this.compression;
    if (type === TYPE_STRING) ledger?.requireRoom(valueLength - this.records.valueLength(record));
    const form = isListening ? this.records.form(record) : FORM_PLAIN;
    const bytes = isListening ? this.records.sizeOf(record) : 0;
    const result = this.reshape(record, type, encoding, valueLength, expiryAtMs, keepValue, stamp);
    if (isListening) this.compression.replaced(this, result, form, bytes, keepValue);
    ledger?.changing(this, result);
    return result;
  }

  /** @internal Gives a key another record with the same value, and frees the old one. It counts as a lookup of the key. */
  substitute(slot: number, hash: number, record: Address, made: Address): void {
    this.findAt(slot, hash, record);
    this.keys.replaceFound(made);
    this.keyspace.ledger?.replaced(this, record, made);
    this.free(record);
    this.probe?.resized(this, made);
  }

  private reshape(
    record: Address,
    type: number,
    encoding: number,
    valueLength: number,
    expiryAtMs: number,
    keepValue: boolean,
    stamp: number,
  ): Address {
    const records = this.records;
    const oldExpiry = records.expiry(record);
    // What the old value owns is given up only when the new record exists, because there may be no memory for that.
    const discards = !keepValue && (records.root(record) !== 0 || records.hasFieldExpiries(record));
    const isShared = !keepValue && this.keyspace.walks.isFrozen(record);
    if (
      !discards &&
      !isShared &&
      !records.isCompressed(record) &&
      records.type(record) === type &&
      records.resizeInPlace(record, valueLength, expiryAtMs)
    ) {
      records.stamp(record, encoding, expiryAtMs, stamp);
      if (oldExpiry !== expiryAtMs) this.changeExpiry(record, oldExpiry, expiryAtMs);
      return record;
    }
    const key = records.key(record, this.scratch);
    const fresh = records.create(key, type, encoding, valueLength, expiryAtMs, stamp);
    if (discards) this.discardValue(record);
    if (keepValue) {
      const from = records.value(record, this.scratch);
      const { buffer, start } = from;
      const end = Math.min(from.end, start + valueLength);
      const to = records.value(fresh, this.scratch);
      copyBytes(buffer, start, end, to.buffer, to.start);
    }
    this.keys.replaceFound(fresh);
    this.keyspace.ledger?.replaced(this, record, fresh);
    this.countType(records.type(record), -1);
    this.countType(type, 1);
    if (oldExpiry !== expiryAtMs) this.changeExpiry(fresh, oldExpiry, expiryAtMs);
    this.free(record);
    return fresh;
  }

  /**
   * Adds several keys whose records already exist. Their pages are fetched together, which overlaps the waits for
   * memory. `slots` and `hashes` belong to the keys. Stops at the first key that already exists; returns how many
   * were added.
   */
  insertMade(made: readonly Address[], slots: Int32Array, hashes: Uint32Array, count: number): number {
    const { observer } = this.keyspace;
    this.lookups++;
    this.keys.fetchPages(slots, hashes, count);
    for (let i = 0; i < count; i++) {
      const key = this.records.key(made[i], this.scratch);
      if (this.keys.find(slots[i], hashes[i], key) !== 0) return i;
      if (observer !== null && this.index !== INTERNAL_DATABASE) observer.keyChanging(this, key);
      this.slot = slots[i];
      this.hash = hashes[i];
      this.keys.insert(this.slot, this.hash, made[i]);
      this.size++;
      const expiry = this.records.expiry(made[i]);
      if (expiry !== NO_EXPIRY) this.noteExpiry(NO_EXPIRY, expiry);
      if (this.compression.isListening) this.compression.added(this, made[i]);
      this.probe?.written(this, made[i]);
      this.keyspace.ledger?.added(this, made[i]);
      this.keys.anticipate(slots[i]);
    }
    return count;
  }

  /**
   * Sets the expiry of a key whose record was just found; `NO_EXPIRY` removes it. Returns the record, which may be
   * a new one.
   */
  setExpiry(record: Address, expiryAtMs: number): Address {
    const records = this.records;
    const { length } = records.stored(record, this.scratch);
    const form = records.form(record);
    this.changing(record, 0, 0);
    const stamp = this.keyspace.writtenStamp(record);
    const savedBytes = this.keyspace.ledger?.savedBytesOf(record) ?? 0;
    // A compressed value is copied as it is stored.
    if (form !== FORM_PLAIN) records.setForm(record, FORM_PLAIN);
    try {
      record = this.reshape(record, records.type(record), records.encoding(record), length, expiryAtMs, true, stamp);
    } finally {
      if (form !== FORM_PLAIN) records.setForm(record, form);
    }
    if (form !== FORM_PLAIN) this.keyspace.ledger?.changedAsStored(this, record, savedBytes);
    this.probe?.written(this, record);
    return record;
  }

  /**
   * Stores a copy of a record, of this database or another, under `key`, with its expiry. Replaces an existing
   * value. O(size of the value).
   */
  putCopy(key: Bytes, record: Address): void {
    const { keyspace, records } = this;
    const type = records.type(record);
    if (records.root(record) === 0) return void this.putShallowCopy(key, record);
    // A copy that fails halfway would not be freed.
    const bytes = memoryUsage({ keyspace }, this, record, COPY_SAMPLES);
    keyspace.ledger?.requireRoom(bytes);
    keyspace.arena.requireRoom(bytes);
    this.compression.expanding(record);
    // The contents are copied first. Otherwise a lack of memory would leave two keys with one root.
    const root = keyspace.types.cursor(type).duplicate(records.root(record));
    try {
      records.setRoot(this.putShallowCopy(key, record), root);
    } catch (error) {
      keyspace.discardRoot(type, root);
      throw error;
    }
  }

  /**
   * Moves the value of a key that was just found in `source` to `key` of this database, with its expiry. Replaces
   * an existing value and removes the old key. Copies only values that are stored in their record.
   */
  putMoved(key: Bytes, source: Database, sourceKey: Bytes, record: Address): void {
    const { ledger } = this.keyspace;
    if (source.index === INTERNAL_DATABASE) ledger?.requireRoom(this.growthBy(key, source, record));
    const movedBytes = ledger?.movedBytesOf(source, record, key) ?? 0;
    const made = this.putShallowCopy(key, record);
    ledger?.moved(this, made, movedBytes);
    const old = source.peek(sourceKey);
    ledger?.moved(source, old, -movedBytes);
    // Observers must be notified while the old key still has its value.
    source.changing(old, 0, 0);
    if (this.records.root(old) !== 0) {
      source.forgetFieldExpiries(old);
      this.records.forgetRoot(old);
    }
    source.delete(sourceKey);
  }

  /** Estimates how many more bytes `key` would have with the value of this record. */
  private growthBy(key: Bytes, source: Database, record: Address): number {
    const { keyspace } = this;
    const old = this.peek(key);
    const oldBytes = old === 0 ? 0 : memoryUsage({ keyspace }, this, old, COPY_SAMPLES);
    return memoryUsage({ keyspace }, source, record, COPY_SAMPLES) - oldBytes;
  }

  /**
   * Creates a record under `key` with the same value bytes. For a large collection, these are the address of the
   * same root.
   */
  private putShallowCopy(key: Bytes, record: Address): Address {
    const records = this.records;
    if (records.isCompressed(record)) this.compression.expanding(record);
    const value = records.value(record, new Bytes());
    const type = records.type(record);
    const encoding = records.encoding(record);
    const expiry = records.expiry(record);
    const old = this.peek(key);
    const copy =
      old === 0
        ? this.putMissing(key, type, encoding, value.length, expiry)
        : this.putFound(old, type, encoding, value.length, expiry, false);
    const to = records.value(copy, this.scratch);
    copyBytes(value.buffer, value.start, value.end, to.buffer, to.start);
    if (records.hasFieldExpiries(copy)) this.noteFieldExpiry(Infinity, this.keyspace.soonestFieldExpiry(copy));
    return copy;
  }

  /**
   * Must be called before the value of a record is changed in place. All other methods notify the observer themselves.
   * If only the bytes from `start` to `end` of a long string change, a snapshot need not copy the others.
   */
  changing(record: Address, start = 0, end = Infinity): void {
    this.noteChange(record);
    const { observer } = this.keyspace;
    if (observer === null || this.index === INTERNAL_DATABASE) return;
    observer.keyChanging(this, this.records.key(record, this.scratch));
    if (this.keyspace.walks.isFrozen(record)) this.keyspace.walks.bytesChanging(record, start, end);
  }

  /** Like `changing`, but notifies only snapshot walks. */
  changingSilently(record: Address): void {
    this.noteChange(record);
    const { walks } = this.keyspace;
    if (walks.isAny && this.index !== INTERNAL_DATABASE)
      walks.keyChanging(this, this.records.key(record, this.scratch));
  }

  private noteChange(record: Address): void {
    this.keyspace.ledger?.changing(this, record);
    this.records.compressed.changing(record);
    // Under other policies than LRM, the lookup has stamped the key.
    if (this.keyspace.eviction.timesChanges) this.records.setAccess(record, this.keyspace.accessClock);
  }

  /** Returns the record of a random key, or 0 if the database is empty. All keys are about equally likely. */
  randomRecord(): Address {
    const { random } = this.keyspace;
    let expiredDraws = 0;
    for (let visible = this.visibleSize; visible > 0; visible = this.visibleSize) {
      const record = this.keys.random(this.slotOfVisible(random.below(visible)), random);
      // On a replica, all remaining keys may be expired ones that must stay. Then one of them is returned, as in Redis.
      const { size } = this;
      if (!this.removeIfExpired(record) || (this.size === size && ++expiredDraws === EXPIRED_DRAWS_MAX)) return record;
    }
    return 0;
  }

  /** `KeyIndex.slotOfRank` without the keys of hidden slots. */
  private slotOfVisible(rank: number): number {
    const { keyspace } = this;
    if (keyspace.hidden === null) return this.keys.slotOfRank(rank);
    let slot = -1;
    while (rank >= 0) if (!keyspace.isTableHidden(this, ++slot)) rank -= this.keys.count(slot);
    return slot;
  }

  /** Whether the key of a record has expired and is not found any more. Deletes the key if the policy allows it. */
  removeIfExpired(record: Address): boolean {
    const expiry = this.records.expiry(record);
    if (expiry === NO_EXPIRY || this.keyspace.nowMs <= expiry) return false;
    // Looks the key up again, because only a lookup finds its entry in the index.
    const key = this.records.key(record, new Bytes());
    return this.peek(key) === 0;
  }

  /** Removes the key of a record to free memory. Returns whether the key still existed. */
  evict(record: Address): boolean {
    const key = this.records.key(record, new Bytes());
    // If the key has expired, the lookup removes it, and it counts as expired.
    if (this.peek(key) === 0) return false;
    this.evictFound(key, record);
    return true;
  }

  /** @internal The same for a key that has not expired, and whose slot and hash are known. */
  evictAt(slot: number, hash: number, record: Address): void {
    this.evictFound(this.findAt(slot, hash, record), record);
  }

  /** @internal Looks up the key of a record, and returns it. */
  findAt(slot: number, hash: number, record: Address): Bytes {
    const key = this.records.key(record, this.foundKey);
    this.lookups++;
    this.slot = slot;
    this.hash = hash >>> 0;
    this.keys.find(slot, this.hash, key);
    return key;
  }

  private evictFound(key: Bytes, record: Address): void {
    this.keyspace.removals?.keyRemoved(this, key, true);
    this.removeFound(record, this.records.expiry(record));
  }

  /** Mean time to live of the keys with an expiry, in ms; 0 if there are none. */
  averageTtlMs(): number {
    if (this.expiring === 0) return 0;
    const meanExpiry = this.expirySumMs / this.expiring + this.keyspace.bornMs;
    return Math.max(0, Math.floor(meanExpiry - this.keyspace.nowMs));
  }

  /** Exchanges contents with another database. The keyspace has already notified the observers. */
  exchange(other: Database): void {
    const { keys, size, expiring, expiringHashes, expirySumMs } = this;
    this.setContents(other.keys, other.size, other.expiring, other.expiringHashes, other.expirySumMs);
    other.setContents(keys, size, expiring, expiringHashes, expirySumMs);
  }

  /** Starts with an empty index. The keyspace decides what happens to the old one. */
  reset(): void {
    this.setContents(new KeyIndex(this.keyspace.arena, this.records), 0, 0, 0, 0);
  }

  private setContents(
    keys: KeyIndex,
    size: number,
    expiring: number,
    expiringHashes: number,
    expirySumMs: number,
  ): void {
    this.keys = keys;
    this.size = size;
    this.expiring = expiring;
    this.expiringHashes = expiringHashes;
    this.expirySumMs = expirySumMs;
    this.lookups++;
    if (this.index !== INTERNAL_DATABASE) this.keyspace.eviction.expiringKeys = null;
    if (this.index !== INTERNAL_DATABASE) this.keyspace.ledger?.contentsReplaced();
    this.keyspace.probe?.replaced(this);
  }

  private removeFound(record: Address, expiry: number): void {
    this.probe?.removed(this);
    this.changing(record, 0, 0);
    this.keys.removeFound();
    this.size--;
    this.countType(this.records.type(record), -1);
    if (expiry !== NO_EXPIRY) this.noteExpiry(expiry, NO_EXPIRY);
    this.discardValue(record);
    this.keyspace.ledger?.removed(this, record);
    this.free(record);
  }

  private free(record: Address): void {
    if (this.keyspace.walks.isFrozen(record)) this.freeAfterWalks(record);
    else this.records.free(record);
  }

  private freeAfterWalks(record: Address): void {
    const job = (): boolean => {
      this.records.free(record);
      return true;
    };
    this.keyspace.walks.retain(record, job, this.records.sizeOf(record));
  }

  private countType(type: number, change: 1 | -1): void {
    if (type >= TYPE_FIRST_MODULE) this.keys.moduleKeys[type] += change;
  }

  private discardValue(record: Address): void {
    const { keyspace, records } = this;
    if (records.hasFieldExpiries(record)) this.forgetFieldExpiries(record);
    const isRetained = keyspace.walks.isAny && keyspace.walks.isFrozen(records.root(record));
    keyspace.discardValue(record, isRetained ? memoryUsage({ keyspace }, this, record, RETAINED_SAMPLES) : 0);
  }

  /** Must be called when a hash leaves its record. */
  private forgetFieldExpiries(record: Address): void {
    if (!this.records.hasFieldExpiries(record)) return;
    if (this.keyspace.soonestFieldExpiry(record) !== Infinity) this.expiringHashes--;
  }

  /**
   * Updates counts and bounds when the earliest expiry of the fields of a hash changes; ∞ stands for none. The last
   * lookup must have been for its key.
   */
  noteFieldExpiry(from: number, to: number): void {
    if (from !== Infinity) this.expiringHashes--;
    if (to === Infinity) return;
    this.expiringHashes++;
    this.keys.noteExpiry(this.slot, this.hash, to);
  }

  private changeExpiry(record: Address, from: number, to: number): void {
    this.noteExpiry(from, to);
    if (from === NO_EXPIRY) this.keyspace.eviction.s3fifo?.gotExpiry(this, record);
  }

  /** Updates counts and bounds when the expiry of the last key that was looked up changes. */
  private noteExpiry(from: number, to: number): void {
    if (from === NO_EXPIRY) this.keyspace.eviction.expiringKeys?.add(this.index, this.slot, this.hash);
    else if (to === NO_EXPIRY) this.keyspace.eviction.expiringKeys?.remove(this.index, this.slot, this.hash);
    if (from !== NO_EXPIRY) {
      this.expiring--;
      this.expirySumMs -= from - this.keyspace.bornMs;
    }
    if (to !== NO_EXPIRY) {
      this.expiring++;
      this.expirySumMs += to - this.keyspace.bornMs;
      // The bounds already cover a later time, and the header of the page is seldom in the processor's cache.
      if (from === NO_EXPIRY || to < from) this.keys.noteExpiry(this.slot, this.hash, to);
    }
  }
}
