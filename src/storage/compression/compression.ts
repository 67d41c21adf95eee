/**
 * Compression: decides which strings and small hashes are compressed, and when.
 *
 * A command always writes a plain value, and its key joins a queue. It is compressed after a rest. If it would cause an
 * eviction, or the queue exceeds its budget, the writer does the work at once. So plain values take only a small
 * share of the memory, however fast they arrive, whether from clients, a master, a move or a file.
 *
 * Hot values (hot-values.ts) stay plain, and so do those that do not shrink. A hash that was changed may rest for longer.
 * A *sweep* over all keys does what the queue cannot: it finds the values that were there before their dictionary, renews
 * dictionaries, and makes all values plain once compression is off and they fit.
 *
 * With `auto`, all this begins when memory is no longer ample, and ends when the plain data would fill only half of it.
 * It *pauses* while the node lacks time, so that a busy cache evicts. It *insists* for some seconds if a pause would lose
 * data: when nothing can be evicted, or when keys arrive that have fitted elsewhere. Those may also use the reserve (reserve.ts).
 *
 * Keys are remembered by database, slot and hash, which may find nothing later. Records are replaced only between two
 * commands, except that `editable` replaces the one that a command is about to change.
 */
import Denque from 'denque';
import { Bytes, CacheError, MIB, MINUTE_MS } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { FORM_COMPRESSED, FORM_EDITED, FORM_PLAIN, FORM_WAITING, TYPE_STRING } from '../memory/records';
import { HASH_LIMIT } from '../tables/tables';
import { Converter } from './converter';
import { DensityProbe } from './density-probe';
import { HotValues, type HotValueOwner } from './hot-values';
import { AMPLE_SHARE, Reserve } from './reserve';

/** An RDB has this auxiliary field if its node compressed values, so that they may not fit otherwise. It is a note too. */
export const COMPRESSED_FIELD = 'slotcache-compressed';

/** The queue and the hot values may each have this share of the data, but no more than that share of the limit. */
const PLAIN_SHARE = 1 / 16;
const PLAIN_SHARE_OF_LIMIT = 1 / 32;
const PLAIN_BYTES_MIN = 2 * MIB;
const PLAIN_BYTES_MAX = 16 * MIB;
/** From this share of the limit on, `auto` estimates its gain. Less hardly decides whether the data of several nodes fit one. */
const ESTIMATING_SHARE = 1 / 8;
/** `auto` ends below this share of the limit. */
const ENDING_SHARE = 0.5;
/** Where `auto` must not compress, the values become plain even if they then fill this share. */
const FORBIDDEN_SHARE = 0.9;
/** The data may exceed their limit by this factor while a sweep looks for gains. A replica may stay there. */
const EXCESS_FACTOR = 1 + 1 / 64;
const INSISTING_TICKS = 5;
/** After so many values in a row that did not shrink, only one in so many is tried. */
const FAILURES_MAX = 1024;
const TRIED_EVERY = 251;
/** If `auto` has left out more than so many in one round of `decide`, it ignores all writes in the next rounds. */
const UNTRIED_MAX = 256;
const DEAF_ROUNDS = 15;
/** Dictionaries contain parts of values that may have been deleted since. The page on security states this time. */
const RENEWAL_MS = 12 * 60 * MINUTE_MS;
/** A closed dictionary is not worth its memory if it holds less than this multiple of that. */
const SPARSE_FACTOR = 4;
/** A sweep that can wait follows the last one after this multiple of that one's work. */
const SWEEP_PAUSE_FACTOR = 50;
/** A write that needs room stops helping a sweep after so many steps without gain. */
const FRUITLESS_STEPS_MAX = 64;
const STEPS_PER_TIDY = 16_384;

export interface CompressionHost {
  /** The bytes that the data may have. */
  limitBytes(): number;
  /** The most that `auto` may save. With 0, it keeps the values plain. */
  savedBytesMax(): number;
  readonly clockMs: () => number;
}

export class Compression implements HotValueOwner {
  /** While it is false, no record is compressed. */
  isActive = false;
  /** Whether reads and writes must be reported here. That is true whenever a record is compressed or queued. */
  isListening = false;
  /** Whether `catchUp` must be called after this command. */
  isBehind = false;
  /** Whether the data come from a node that compresses, or from its files. */
  isInherited = false;
  /** Whether the node has no time to spare. Only `auto` heeds that. */
  lacksTime = false;
  /** What the host has said last. */
  savedBytesMax = 0;
  /** The memory that a plain byte took when all values had last been tried, or else an estimate; null before both. */
  density: number | null = null;
  /** The time that was spent on anything but reads. */
  workMs = 0;
  readonly converter: Converter;
  readonly reserve: Reserve;

  private readonly probe: DensityProbe;
  private hot: HotValues | null = null;
  private host: CompressionHost | null = null;
  private mode: boolean | 'auto' = false;
  /** Whether it is wanted, needed or inherited. */
  private isOn = false;
  private insistingTicks = 0;
  private receivingTicks = 0;
  /** Whether values that may shrink were left out since the last sweep began. */
  private hasSkipped = false;
  private budgetBytes = PLAIN_BYTES_MIN;
  /** Three entries for each key: database, slot and hash. */
  private readonly queue = new Denque<Database | number>();
  private queuedBytes = 0;
  /** How many keys at the head of the queue were there at the last tick, and at the one before. */
  private resting = 0;
  private rested = 0;
  private untried = 0;
  private untriedAtDecision = 0;
  /** The written values that were not tried since a sweep last began to try all. */
  private untriedBytes = 0;
  private deafRounds = 0;
  private steps = 0;
  /** The hashes that a change has made plain since the last sweep began. */
  private editedBytes = 0;
  private evictedKeys = 0;
  private isEvicting = false;
  private sweep: Generator<void, void> | null = null;
  private sweepWantedAtMs = Infinity;
  private sweepAllowedAtMs = 0;
  private tickedAtMs = 0;
  private fruitlessSteps = 0;
  private renewedAtMs = 0;
  private isRenewing = false;
  private readonly found: Address[] = [];
  private readonly stored = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.converter = new Converter(keyspace);
    this.reserve = new Reserve(keyspace);
    this.probe = new DensityProbe(keyspace);
  }

  /** `kept` means that it is off, but that the values would not fit if they were plain. */
  get state(): 'on' | 'off' | 'expanding' | 'kept' {
    if (this.isOn) return this.mode !== false || this.fitsPlain ? 'on' : 'kept';
    if (this.keyspace.records.compressed.count === 0) return 'off';
    return this.fitsPlain ? 'expanding' : 'kept';
  }

  /** Whether values are waiting in the queue or for a sweep that has begun. */
  get isBusy(): boolean {
    return this.sweep !== null || this.queue.length > 0;
  }

  /** The gain after the memory of the dictionaries and the reserve. */
  get savedBytes(): number {
    return Math.max(0, this.keyspace.records.compressed.savedBytes - this.converter.memoryBytes - this.reserve.bytes);
  }

  get plainBytes(): number {
    return this.usedBytes + this.savedBytes;
  }

  get isPaused(): boolean {
    return this.lacksTime && this.insistingTicks === 0 && this.mode === 'auto' && this.isOn;
  }

  /** Whether keys have lately arrived that had fitted elsewhere. */
  get isReceiving(): boolean {
    return this.receivingTicks > 0;
  }

  /** Whether further values may be compressed. What another node has fitted must fit here too. */
  private get mayGrow(): boolean {
    if (this.mode !== 'auto' || this.isInherited) return this.isOn;
    return this.isOn && this.keyspace.records.compressed.savedBytes - this.reserve.bytes < this.savedBytesMax;
  }

  get spentMs(): number {
    return this.workMs + this.keyspace.records.compressed.decompressionMs;
  }

  attach(host: CompressionHost): void {
    this.host = host;
    this.keyspace.records.compressed.clockMs = host.clockMs;
  }

  turn(mode: boolean | 'auto'): void {
    this.mode = mode;
    this.isListening = this.isActive;
    this.measure();
    this.switchTo(mode === true || this.isInherited || (this.isOn && this.isNeededAbove(ENDING_SHARE)));
  }

  /** Begins or ends `auto`. A replica must not begin, because its master may know a reason against that. */
  decide(mayBegin: boolean): void {
    if (!this.isOn && mayBegin && this.isNeededAbove(AMPLE_SHARE)) this.begin();
    else if (this.isOn && this.mode === 'auto' && !this.isInherited) this.switchTo(this.isNeededAbove(ENDING_SHARE));
    const isFutile = this.mode === 'auto' && this.untried - this.untriedAtDecision > UNTRIED_MAX;
    this.untriedAtDecision = this.untried;
    this.deafRounds = isFutile && this.insistingTicks === 0 ? DEAF_ROUNDS : Math.max(0, this.deafRounds - 1);
    // Reports cost a write some percent (measured), so a node that gains nothing by them does without.
    const isUnused = this.keyspace.records.compressed.count === 0 && this.queue.length === 0 && !this.hot?.heldBytes;
    this.isListening = this.isActive && !(isUnused && (this.isPaused || this.deafRounds > 0));
    this.hasSkipped ||= this.isPaused && !this.isListening;
  }

  /** Ends a pause, and prevents one for some seconds. Returns whether that may gain memory. */
  insist(): boolean {
    const hasMissed = this.isPaused || this.isListening !== this.isActive;
    this.insistingTicks = INSISTING_TICKS;
    this.hasSkipped ||= this.isListening !== this.isActive;
    this.isListening = this.isActive;
    return hasMissed;
  }

  /** Must be called while a move, a restore or an import brings keys. */
  receive(): void {
    this.receivingTicks = INSISTING_TICKS;
    this.insist();
  }

  /** Must be called several times a second, between commands. */
  estimate(): void {
    if (this.isActive || !this.isNeededAbove(ESTIMATING_SHARE)) this.probe.cancel();
    else this.density = this.probe.step() ?? this.density;
  }

  private isNeededAbove(share: number): boolean {
    return this.mode === 'auto' && this.savedBytesMax > 0 && this.plainBytes > this.limitBytes * share;
  }

  private begin(): void {
    // A tenant may have come since the last measurement.
    this.measure();
    this.switchTo(this.isNeededAbove(0));
  }

  private switchTo(isOn: boolean): void {
    if (isOn === this.isOn) return;
    this.isOn = isOn;
    this.hot ??= new HotValues(this);
    this.activate();
    if (isOn) this.beginSweep();
    else this.sweep = null;
  }

  /** Compresses even if that is not wanted here. Only a keyspace with a limit does so. */
  inherit(isInherited: boolean): void {
    this.isInherited = isInherited && this.host !== null;
    this.turn(this.mode);
  }

  // ── within a command: each is about the key that the database has looked up last ─────────────────────────────

  used(database: Database, record: Address): void {
    if (record !== 0 && this.keyspace.records.form(record) !== FORM_PLAIN) this.hot?.use(database);
  }

  added(database: Database, record: Address): void {
    if (this.mayGrow) this.enqueue(database, record);
    else this.hasSkipped = true;
  }

  /** The record has taken the place of one with this form and size. `isEdit` says whether it has kept its bytes. */
  replaced(database: Database, record: Address, form: number, bytes: number, isEdit: boolean): void {
    const { records } = this.keyspace;
    if (!records.hasForms(record)) return;
    if (!isEdit && form !== FORM_PLAIN) this.hot?.use(database);
    if (isEdit && form === FORM_EDITED) {
      records.setForm(record, FORM_EDITED);
    } else if (form === FORM_WAITING) {
      records.setForm(record, form);
      this.countQueued(records.sizeOf(record) - bytes);
    } else if (form === FORM_COMPRESSED) {
      this.enqueue(database, record);
    } else {
      this.added(database, record);
    }
  }

  /** Returns a record whose value may be changed in place. Throws OUT_OF_MEMORY. */
  editable(database: Database, record: Address): Address {
    const { records } = this.keyspace;
    if (!this.isListening || record === 0 || !records.hasForms(record)) return record;
    if (records.form(record) === FORM_PLAIN) this.added(database, record);
    if (!records.isCompressed(record)) return record;
    record = this.converter.expand(database, database.slot, database.hash | 0, record);
    // Every hash is changed in place. So it stays plain for a while, but only if the memory is not needed.
    const mayStay = this.editedBytes < this.limitBytes * PLAIN_SHARE && this.usedBytes < this.limitBytes * AMPLE_SHARE;
    if (mayStay && this.isOn && records.type(record) !== TYPE_STRING) {
      records.setForm(record, FORM_EDITED);
      this.editedBytes += records.sizeOf(record);
      this.wantSweep(MINUTE_MS);
    } else {
      this.enqueue(database, record);
    }
    return record;
  }

  /** Must be called when the arena is reset. */
  clear(): void {
    this.queue.clear();
    this.queuedBytes = this.resting = this.rested = this.editedBytes = 0;
    this.converter.forget();
    this.keyspace.records.compressed.clear();
    this.converter.tidy();
  }

  // ── between commands ─────────────────────────────────────────────────────────────────────────────────────────

  /** Compresses queued values until at most so many bytes of them are left, and the data are within their limit. */
  catchUp(leftBytes = this.budgetBytes): void {
    this.isBehind = false;
    if (this.queue.length === 0) return;
    const startMs = this.clockMs();
    while (this.queue.length > 0 && (this.queuedBytes >= leftBytes || this.usedBytes > this.limitBytes))
      this.takeQueued();
    this.workMs += this.clockMs() - startMs;
  }

  /** Does one step that may spare an eviction or a refusal. Returns false if there is none. */
  relieve(): boolean {
    if (!this.isOn && this.isNeededAbove(0)) this.begin();
    if (!this.isActive || this.isPaused) return false;
    // The first eviction and each refusal are worth a longer search than one more eviction is.
    const isUrgent = !this.isEvicting || this.insistingTicks > 0;
    const isPatient = isUrgent && this.usedBytes < this.limitBytes * EXCESS_FACTOR;
    const sweeps = this.hasSweep(isUrgent) && (isPatient || this.fruitlessSteps < FRUITLESS_STEPS_MAX);
    if (this.queue.length === 0 && !sweeps) return !this.isEvicting && this.hot?.releaseAny() === true;
    const startMs = this.clockMs();
    if (this.queue.length > 0) this.takeQueued();
    else this.continueSweep();
    this.workMs += this.clockMs() - startMs;
    return true;
  }

  /** Must be called after each key or command from a file or a master. Those cause no eviction, and so no `relieve`. */
  fit(): void {
    if (this.isActive) this.reserve.borrow();
    if (this.usedBytes <= this.limitBytes * EXCESS_FACTOR) return;
    this.insist();
    // A sweep that has gained nothing for a while must go on too, because no other work may run during a load.
    this.fruitlessSteps = 0;
    while (this.usedBytes > this.limitBytes && this.fruitlessSteps < FRUITLESS_STEPS_MAX && this.relieve());
    this.reserve.borrow();
  }

  /** Begins a sweep for the values that are known to be plain. Returns whether one runs that may gain memory. */
  private hasSweep(isUrgent: boolean): boolean {
    if (!this.mayGrow || this.sweep !== null) return this.mayGrow;
    const hasUntried = this.hasSkipped || this.untriedBytes > this.limitBytes * PLAIN_SHARE_OF_LIMIT;
    if (isUrgent && hasUntried) {
      // Samples may be too few for a dictionary, and so miss that the data have changed.
      for (const { keys } of this.keyspace.usedDatabases()) keys.failedCompressions = 0;
      this.untriedBytes = 0;
    }
    const isDue = this.editedBytes > 0 || (isUrgent && (hasUntried || this.converter.hasFounded));
    if (isDue) this.beginSweep();
    return isDue;
  }

  /** Works until `isTimeUp()` returns true, but does at least one step. Returns whether all is done. */
  run(isTimeUp: () => boolean): boolean {
    if (!this.isActive) return true;
    const startMs = this.clockMs();
    let isDone = false;
    do {
      if (this.hot?.review(this.isOn ? this.budgetBytes : 0) === true) continue;
      if (this.rested > 0) this.takeQueued();
      else if (this.sweep !== null && (this.isRenewing || !this.isPaused)) this.continueSweep();
      else isDone = true;
    } while (!isDone && !isTimeUp());
    this.workMs += this.clockMs() - startMs;
    return isDone;
  }

  /** Must be called about once per second. It replaces no record. */
  tick(): void {
    this.insistingTicks = Math.max(0, this.insistingTicks - 1);
    this.receivingTicks = Math.max(0, this.receivingTicks - 1);
    if (this.isActive || this.mode === 'auto') this.measure();
    if (!this.isActive) return;
    const { eviction, nowMs } = this.keyspace;
    // The keyspace has only the time of day. If that is set back, the waits must not grow.
    const backMs = Math.max(0, this.tickedAtMs - nowMs);
    this.sweepWantedAtMs -= backMs;
    this.sweepAllowedAtMs -= backMs;
    this.renewedAtMs -= backMs;
    this.tickedAtMs = nowMs;
    if (this.state === 'off' && !this.isBusy) return this.deactivate();
    this.rested = this.resting;
    this.resting = this.queue.length / 3;
    this.isEvicting = eviction.evictedKeys > this.evictedKeys;
    this.reserve.review(Math.max(0, eviction.evictedKeys - this.evictedKeys));
    this.evictedKeys = eviction.evictedKeys;
    this.hot?.beginReview(this.budgetBytes);
    this.retireDictionaries();
    if (this.converter.hasFounded || (this.hasSkipped && this.mayGrow && !this.isPaused)) this.wantSweep(0);
    if (this.isOn && this.sweep === null && !this.hasSkipped) this.density = this.usedBytes / this.plainBytes || 1;
    // A value that is compressed anew may grow a little, which must not evict a key when compression was just turned off.
    const isDue = (this.isOn || this.isRenewing) && nowMs >= Math.max(this.sweepWantedAtMs, this.sweepAllowedAtMs);
    if ((isDue || this.state === 'expanding') && this.sweep === null) this.beginSweep();
  }

  hold(database: Database, slot: number, hash: number): number {
    const { records } = this.keyspace;
    if (database.keys.collectHash(slot, hash >>> 0, this.found) !== 1) return 0;
    let [record] = this.found;
    if (!records.isCompressed(record)) return this.converter.isEligible(record) ? records.sizeOf(record) : 0;
    // A full cache gives a few keys for this. A node that evicts nothing must not begin to.
    if (!this.isEvicting && this.usedBytes + this.budgetBytes > this.limitBytes) return 0;
    try {
      record = this.converter.expand(database, slot, hash, record);
    } catch (error) {
      ignoreShortage(error);
      return 0;
    }
    records.setForm(record, FORM_WAITING);
    return records.sizeOf(record);
  }

  release(database: Database, slot: number, hash: number): void {
    this.convert(database, slot, hash);
  }

  private activate(): void {
    if (!this.isActive) this.renewedAtMs = this.keyspace.nowMs;
    this.isActive = this.isListening = true;
    this.measure();
  }

  private deactivate(): void {
    this.isActive = this.isListening = false;
    this.hot = null;
    this.clear();
  }

  /** Reads the limits, and the memory of the dictionaries. */
  measure(): void {
    if (this.isActive) this.converter.tidy();
    this.savedBytesMax = this.mode === 'auto' ? (this.host?.savedBytesMax() ?? 0) : this.mode ? Infinity : 0;
    const formerBytes = this.limitBytes;
    this.reserve.limitBytes = this.host?.limitBytes() ?? Infinity;
    // Whoever lowers the limit has compared it with the used memory, which may have had no reserve yet.
    if (this.isActive && this.limitBytes < formerBytes) this.reserve.borrow();
    const wantedBytes = Math.max(PLAIN_BYTES_MIN, this.usedBytes * PLAIN_SHARE);
    this.budgetBytes = Math.floor(Math.min(wantedBytes, PLAIN_BYTES_MAX, this.limitBytes * PLAIN_SHARE_OF_LIMIT));
  }

  private get limitBytes(): number {
    return this.reserve.limitBytes;
  }

  private get usedBytes(): number {
    return this.keyspace.eviction.usedBytes;
  }

  get fitsPlain(): boolean {
    const share = this.mode === 'auto' && this.savedBytesMax === 0 ? FORBIDDEN_SHARE : AMPLE_SHARE;
    const { eviction, records } = this.keyspace;
    return eviction.takenBytes + records.compressed.savedBytes <= this.limitBytes * share;
  }

  private clockMs(): number {
    return this.keyspace.records.compressed.clockMs();
  }

  // ── the queue ────────────────────────────────────────────────────────────────────────────────────────────────

  private enqueue(database: Database, record: Address): void {
    const { records } = this.keyspace;
    this.hasSkipped ||= this.isPaused;
    if (this.isPaused) return;
    if (!this.isWorthTrying(database)) {
      this.untriedBytes += records.sizeOf(record);
      return;
    }
    if (!this.converter.isEligible(record)) return;
    records.setForm(record, FORM_WAITING);
    this.queue.push(database);
    this.queue.push(database.slot);
    this.queue.push(database.hash | 0);
    // A sample stands for the values that were left out. So a change of the data is noticed within the same budget.
    this.countQueued(records.sizeOf(record) * (database.keys.failedCompressions >= FAILURES_MAX ? TRIED_EVERY : 1));
  }

  private isWorthTrying({ keys }: Database): boolean {
    return keys.failedCompressions < FAILURES_MAX || ++this.untried % TRIED_EVERY === 0;
  }

  private countQueued(bytes: number): void {
    this.queuedBytes = this.queue.length === 0 ? 0 : Math.max(0, this.queuedBytes + bytes);
    this.isBehind = this.queuedBytes > this.budgetBytes || this.usedBytes > this.limitBytes;
  }

  private takeQueued(): void {
    const { queue } = this;
    const { arena } = this.keyspace;
    const { usedBytes } = arena;
    // Values change while they wait, so each is taken to have the mean size.
    this.queuedBytes -= Math.floor((3 * this.queuedBytes) / queue.length);
    this.resting = Math.max(0, this.resting - 1);
    this.rested = Math.max(0, this.rested - 1);
    const database = queue.shift() as Database;
    const wasSkipping = database.keys.failedCompressions >= FAILURES_MAX;
    this.convert(database, queue.shift() as number, queue.shift() as number);
    this.hasSkipped ||= wasSkipping && database.keys.failedCompressions === 0;
    this.keyspace.eviction.s3fifo?.shrank(Math.max(0, usedBytes - arena.usedBytes));
    // No tick comes while a node loads its files.
    if (++this.steps % STEPS_PER_TIDY === 0) this.measure();
  }

  /** Gives the keys with this hash the form that they should have now. */
  private convert(database: Database, slot: number, hash: number): void {
    this.isListening = true;
    const { converter, found } = this;
    const { records } = this.keyspace;
    const expands = !this.isOn && this.fitsPlain;
    const isHeld = this.hot?.isHeld(database, hash) === true;
    try {
      for (let i = database.keys.collectHash(slot, hash >>> 0, found) - 1; i >= 0; i--) {
        const record = found[i];
        if (records.isCompressed(record)) {
          if (expands) converter.expand(database, slot, hash, record);
          else if (this.isOutdated(record)) converter.compress(database, slot, hash, record);
        } else if (!isHeld) {
          if (records.form(record) === FORM_WAITING) records.setForm(record, FORM_PLAIN);
          if (!expands && this.converter.isEligible(record)) converter.compress(database, slot, hash, record);
        }
      }
    } catch (error) {
      ignoreShortage(error);
      this.wantSweep(0);
    }
  }

  private isOutdated(record: Address): boolean {
    const { records } = this.keyspace;
    const dictionary = records.compressed.dictionaryOf(records.stored(record, this.stored));
    return dictionary.isRetired || dictionary === records.compressed.empty;
  }

  // ── sweeps ───────────────────────────────────────────────────────────────────────────────────────────────────

  private retireDictionaries(): void {
    const { nowMs, records } = this.keyspace;
    const renews = Math.abs(nowMs - this.renewedAtMs) >= RENEWAL_MS;
    for (const dictionary of records.compressed.dictionaries) {
      const isSparse = dictionary.isClosed && dictionary.heldBytes < dictionary.memoryBytes * SPARSE_FACTOR;
      dictionary.isRetired ||= renews || isSparse;
      if (dictionary.isRetired && this.sweep === null) this.wantSweep(0);
    }
    this.isRenewing = (renews || this.isRenewing) && records.compressed.dictionaries.some(({ isRetired }) => isRetired);
    if (!renews) return;
    this.renewedAtMs = nowMs;
    this.converter.forget();
    this.beginSweep();
  }

  private wantSweep(delayMs: number): void {
    this.sweepWantedAtMs = Math.min(this.sweepWantedAtMs, this.keyspace.nowMs + delayMs);
  }

  private beginSweep(): void {
    this.sweep = this.sweepAll();
    this.sweepWantedAtMs = Infinity;
    this.editedBytes = this.fruitlessSteps = 0;
    this.converter.hasFounded = this.hasSkipped = false;
  }

  private continueSweep(): void {
    const { arena } = this.keyspace;
    const { usedBytes } = arena;
    if (this.sweep!.next().done === true) this.sweep = null;
    this.reserve.repay(Math.max(0, usedBytes - arena.usedBytes));
    this.fruitlessSteps = arena.usedBytes < usedBytes ? 0 : this.fruitlessSteps + 1;
  }

  /** Only positions are kept across a `yield`, because commands run meanwhile. */
  private *sweepAll(): Generator<void, void> {
    const { keyspace, workMs } = this;
    for (const database of keyspace.usedDatabases()) {
      for (let slot = 0; slot < SLOT_COUNT; slot++) {
        for (let from = 0; from < HASH_LIMIT && database.keys.count(slot) > 0;) {
          const page = database.keys.pageOf(slot, from);
          from = database.keys.pageEnd(page, from);
          for (const hash of this.hashesToConvert(database, page)) {
            this.convert(database, slot, hash | 0);
            yield;
          }
          yield;
        }
      }
    }
    this.sweepAllowedAtMs = keyspace.nowMs + Math.min(RENEWAL_MS / 12, SWEEP_PAUSE_FACTOR * (this.workMs - workMs));
  }

  private hashesToConvert(database: Database, page: Address): number[] {
    const { found, state } = this;
    const { records } = this.keyspace;
    const hashes: number[] = [];
    const takesPlain = this.mayGrow && !this.isPaused;
    this.hasSkipped ||= !takesPlain;
    records.fetchHeaders(found, database.keys.pages.read(page, hashes, found));
    return hashes.filter((_, i) =>
      records.isCompressed(found[i])
        ? state === 'expanding' || this.isOutdated(found[i])
        : takesPlain && this.isWorthTrying(database) && this.converter.isEligible(found[i]),
    );
  }
}

/** A value keeps its form if there is no memory for the other one. */
function ignoreShortage(error: unknown): void {
  if (!(error instanceof CacheError && error.code === 'OUT_OF_MEMORY')) throw error;
}
