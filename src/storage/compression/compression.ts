/**
 * Compression: decides which values and which parts of large collections are compressed, and when.
 *
 * A command always writes plain bytes, and they join a queue (queue.ts). They are compressed after a rest. If they would
 * cause an eviction, or the queue exceeds its budget, the writer does the work at once. So plain values take only a small
 * share of the memory, however fast they arrive, whether from clients, a master, a move or a file.
 *
 * Hot values (hot-values.ts) stay plain, and so do those that do not shrink. Sweeps (sweeps.ts) find whatever the queue has
 * missed. regime.ts has the state.
 *
 * Blocks are replaced only between two commands, except that a command makes plain what it is about to change.
 */
import { CacheError, KIB, MIB, MINUTE_MS, type Bytes } from '../../base';
import { INTERNAL_DATABASE, type Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { FORM_COMPRESSED, FORM_EDITED, FORM_PLAIN, FORM_WAITING, TYPE_STRING } from '../memory/record-kinds';
import { VALUE_BYTES_MAX } from './codec';
import { Converter, type Goal } from './converter';
import { DensityProbe } from './density-probe';
import { HotValues, type HotValueOwner } from './hot-values';
import { AMPLE_SHARE, type Facts } from './policy';
import { Queue, WHOLE, type Place } from './queue';
import { Regime } from './regime';
import { Renewal } from './renewal';
import { Reserve } from './reserve';
import { Sweeps, type Sweeper } from './sweeps';
import { Trials } from './trials';

/** An RDB has this auxiliary field if its node compressed values, so that they may not fit otherwise. It is a note too. */
export const COMPRESSED_FIELD = 'slotcache-compressed';

/** The queue and the hot values may each have this share of the data, but no more than that share of the limit. */
const PLAIN_SHARE = 1 / 16;
const PLAIN_SHARE_OF_LIMIT = 1 / 32;
const PLAIN_BYTES_MIN = 2 * MIB;
const PLAIN_BYTES_MAX = 16 * MIB;
/** A large collection counts with this size while it waits as a whole, or is hot. */
const COLLECTION_BYTES = 8 * KIB;
/** Making a longer value plain would take more than two milliseconds. */
const HELD_BYTES_MAX = MIB;
/** From this share of the limit on, `auto` estimates its gain. Less hardly decides whether the data of several nodes fit one. */
const ESTIMATING_SHARE = 1 / 8;
/** The data may exceed their limit by this factor while a sweep looks for gains. A replica may stay there. */
const EXCESS_FACTOR = 1 + 1 / 64;
/** A write that needs room stops helping a sweep after so many steps without gain. */
const FRUITLESS_STEPS_MAX = 64;
const STEPS_PER_TIDY = 16_384;

export interface CompressionHost {
  /** The bytes that the data may have. */
  limitBytes(): number;
  /** The most that `auto` may save. With 0, it compresses only if the data need that already. */
  savedBytesMax(): number;
  /** See `Learners.scopeOf`. */
  readonly scopeOf?: (key: Bytes) => string;
  readonly usesThreads?: boolean;
  readonly clockMs: () => number;
}

export class Compression implements HotValueOwner, Sweeper {
  /** While it is false, nothing is compressed. */
  isActive = false;
  /** Whether reads and writes must be reported here. That is true whenever something is compressed or queued. */
  isListening = false;
  /** Whether `catchUp` must be called after this command. */
  isBehind = false;
  /** The memory that a plain byte took when all values had last been tried, or else an estimate; null before both. */
  density: number | null = null;
  /** The time that was spent on anything but reads. */
  workMs = 0;
  readonly converter: Converter;
  readonly reserve: Reserve;
  readonly regime: Regime;
  /** The internal databases in which large values are being loaded. */
  readonly drafts = new Set<Database>();

  private readonly queue = new Queue();
  private readonly trials = new Trials();
  private readonly renewal = new Renewal();
  private readonly sweeps: Sweeps;
  private readonly probe: DensityProbe;
  private hot: HotValues | null = null;
  private host: CompressionHost | null = null;
  /** The least that the data have taken since the limit was last lowered. */
  private toleratedBytes = 0;
  private budgetBytes = PLAIN_BYTES_MIN;
  private steps = 0;
  private evictedKeys = 0;
  private isEvicting = false;
  private tickedAtMs = 0;
  private readonly found: Address[] = [];
  private readonly convertLong = (place: Place): void => void this.convert(place, 0);

  constructor(private readonly keyspace: Keyspace) {
    this.converter = new Converter(keyspace);
    this.reserve = new Reserve(keyspace);
    this.regime = new Regime(keyspace, this.reserve);
    this.sweeps = new Sweeps(keyspace, this);
    this.probe = new DensityProbe(keyspace);
  }

  /** Whether values are waiting in a queue or for a sweep that has begun. */
  get isBusy(): boolean {
    return this.sweeps.isRunning || this.queue.length > 0 || this.converter.long.count > 0;
  }

  /** The gain after the memory of the dictionaries and the reserve. */
  get savedBytes(): number {
    return Math.max(0, this.values.savedBytes - this.converter.learners.memoryBytes - this.reserve.bytes);
  }

  get plainBytes(): number {
    return this.usedBytes + this.savedBytes;
  }

  /** The memory that the data take for each plain byte. */
  get storedShare(): number {
    return this.usedBytes / this.plainBytes || 1;
  }

  /** Whether a load must call `catchUp` and `fit` before its value is complete. */
  get needsTurn(): boolean {
    return this.isBehind || ((this.isActive || this.regime.mayBegin) && this.isFarAbove);
  }

  /** Whether the data are far above their limit. One long value does not count, because it may be arriving or waiting. */
  get isFarAbove(): boolean {
    const { long } = this.converter;
    return this.usedBytes - (long.count === 1 ? long.bytes : 0) > this.limitBytes * EXCESS_FACTOR;
  }

  /** Whether a write must do more work first. After the limit was lowered, it does only as much as writes have added. */
  get holdsWrites(): boolean {
    return this.isFarAbove && this.usedBytes > this.toleratedBytes * EXCESS_FACTOR;
  }

  get spentMs(): number {
    return this.workMs + this.values.decompressionMs;
  }

  attach(host: CompressionHost): void {
    this.host = host;
    this.values.clockMs = host.clockMs;
    this.converter.long.usesThreads = host.usesThreads === true;
    if (host.scopeOf !== undefined) this.converter.learners.scopeOf = host.scopeOf;
  }

  // ── the state ────────────────────────────────────────────────────────────────────────────────────────────────

  turn(mode: boolean | 'auto'): void {
    this.regime.mode = mode;
    this.isListening = this.isActive;
    this.measure();
    this.review('review');
  }

  /** Compresses even if that is not wanted here. Only a keyspace with a limit does so. */
  inherit(isInherited: boolean): void {
    this.regime.isInherited = isInherited && this.host !== null;
    this.turn(this.regime.mode);
  }

  /** Must be called several times a second. A replica must not begin, because its master may know a reason against that. */
  decide(mayBegin: boolean): void {
    this.review(mayBegin ? 'decision' : 'review');
    const isDeaf = this.trials.endRound(this.regime.mode === 'auto' && !this.regime.insists);
    // Reports cost a write some percent (measured), so a node that gains nothing by them does without.
    const isUnused = this.values.count === 0 && this.queue.length === 0 && !this.hot?.heldBytes;
    this.isListening = this.isActive && !(isUnused && (this.regime.isPaused || isDeaf));
    this.trials.hasSkipped ||= this.regime.isPaused && !this.isListening;
  }

  /** Ends a pause, and prevents one for some seconds. Returns whether that may gain memory. */
  insist(isReceiving = false): boolean {
    const wasPaused = this.regime.isPaused;
    const wasDeaf = this.isListening !== this.isActive;
    this.regime.insist(isReceiving);
    this.trials.hasSkipped ||= wasDeaf;
    this.isListening = this.isActive;
    if (wasPaused) this.review('review');
    return wasPaused || wasDeaf;
  }

  /** Must be called while a move, a restore or an import brings keys. */
  receive(): void {
    this.insist(true);
  }

  /** Must be called several times a second, between commands. */
  estimate(): void {
    if (this.isActive || !this.regime.mayBegin || this.usedBytes <= this.limitBytes * ESTIMATING_SHARE)
      this.probe.cancel();
    else this.density = this.probe.step() ?? this.density;
  }

  /** Reads the limits, and the memory of the dictionaries. */
  measure(): void {
    if (this.isActive) this.converter.learners.tidy();
    this.regime.allowedBytes =
      this.regime.mode === 'auto' ? (this.host?.savedBytesMax() ?? 0) : this.regime.mode ? Infinity : 0;
    const formerBytes = this.limitBytes;
    this.reserve.limitBytes = this.host?.limitBytes() ?? Infinity;
    // Whoever lowers the limit has compared it with the used memory, which may have had no reserve yet.
    if (this.isActive && this.limitBytes < formerBytes) this.reserve.borrow();
    this.toleratedBytes = Math.min(this.usedBytes, this.limitBytes < formerBytes ? Infinity : this.toleratedBytes);
    const wantedBytes = Math.max(PLAIN_BYTES_MIN, this.usedBytes * PLAIN_SHARE);
    this.budgetBytes = Math.floor(Math.min(wantedBytes, PLAIN_BYTES_MAX, this.limitBytes * PLAIN_SHARE_OF_LIMIT));
  }

  private review(occasion: Facts['occasion']): void {
    const wasOn = this.regime.isOn;
    this.regime.review(occasion);
    if (this.regime.isOn === wasOn) return;
    if (wasOn) return this.sweeps.stop();
    if (!this.isActive) this.renewal.atMs = this.keyspace.nowMs;
    this.hot ??= new HotValues(this);
    this.isActive = this.isListening = true;
    this.measure();
    this.beginSweep();
  }

  private get limitBytes(): number {
    return this.reserve.limitBytes;
  }

  private get usedBytes(): number {
    return this.keyspace.eviction.usedBytes;
  }

  private get values(): Keyspace['records']['compressed'] {
    return this.keyspace.records.compressed;
  }

  // ── within a command: each is about the key that the database has looked up last ─────────────────────────────

  used(database: Database, record: Address): void {
    const { records } = this.keyspace;
    if (record !== 0 && (records.form(record) !== FORM_PLAIN || records.hasRoot(record))) this.hot?.use(database);
  }

  added(database: Database, record: Address): void {
    if (this.regime.mayGrow) this.enqueue(database, record);
    else this.trials.hasSkipped = true;
  }

  addedPart(database: Database, part: number, bytes: number): void {
    if (!this.regime.mayGrow) this.trials.hasSkipped = true;
    else if (this.admits(database, bytes)) this.push(database, part, bytes);
  }

  /** So many bytes may stay plain unless a sweep finds them. */
  missed(bytes: number): void {
    if (this.isActive) this.trials.untriedBytes += bytes;
  }

  /** The record has taken the place of one with this form and size. `isEdit` says whether it has kept its bytes. */
  replaced(database: Database, record: Address, form: number, bytes: number, isEdit: boolean): void {
    const { records } = this.keyspace;
    if (records.hasRoot(record)) return this.added(database, record);
    if (!records.hasForms(record)) return;
    if (!isEdit && form !== FORM_PLAIN) this.hot?.use(database);
    if (isEdit && form === FORM_EDITED) {
      records.setForm(record, FORM_EDITED);
    } else if (form === FORM_WAITING) {
      records.setForm(record, form);
      this.queue.grow(records.sizeOf(record) - bytes);
      this.noteBacklog();
    } else if (form === FORM_COMPRESSED) {
      this.enqueue(database, record);
    } else {
      this.added(database, record);
    }
  }

  /** The value of this record is about to be stored plain. If that is much, no pause may let other keys pay for it. */
  expanding(record: Address): void {
    const { records } = this.keyspace;
    const isLong = records.isCompressed(record) && records.valueLength(record) > VALUE_BYTES_MAX;
    if (isLong || (records.hasRoot(record) && this.values.partCount > 0)) this.insist();
  }

  /** Returns a record whose value may be changed in place. Throws OUT_OF_MEMORY. */
  editable(database: Database, record: Address): Address {
    const { records } = this.keyspace;
    if (!this.isListening || record === 0 || !records.hasForms(record)) return record;
    if (records.form(record) === FORM_PLAIN) this.added(database, record);
    if (!records.isCompressed(record)) return record;
    this.expanding(record);
    record = this.converter.convertRecord(database, database.slot, database.hash | 0, record, 'expand');
    // Every collection is changed in place. So it stays plain for a while, but only if the memory is not needed.
    const hasRoom = this.usedBytes < this.limitBytes * AMPLE_SHARE;
    const mayStay = hasRoom && this.trials.editedBytes < this.limitBytes * PLAIN_SHARE;
    if (mayStay && this.regime.isOn && records.type(record) !== TYPE_STRING) {
      records.setForm(record, FORM_EDITED);
      this.trials.editedBytes += records.sizeOf(record);
      this.sweeps.want(MINUTE_MS);
    } else {
      this.enqueue(database, record);
    }
    return record;
  }

  /** Must be called when the arena is reset. */
  clear(): void {
    this.queue.clear();
    this.sweeps.clear();
    this.trials.editedBytes = 0;
    this.converter.long.clear();
    this.converter.learners.forget();
    this.values.clear();
    this.converter.learners.tidy();
  }

  private enqueue(database: Database, record: Address): void {
    const { records } = this.keyspace;
    const hasRoot = records.hasRoot(record);
    if (!hasRoot && !this.converter.isEligible(record)) return;
    const bytes = hasRoot ? COLLECTION_BYTES : records.sizeOf(record);
    if (!this.admits(database, bytes)) return;
    if (!hasRoot) records.setForm(record, FORM_WAITING);
    this.push(database, WHOLE, bytes);
  }

  private admits(database: Database, bytes: number): boolean {
    if (database.index === INTERNAL_DATABASE && database.heir === null) return false;
    this.trials.hasSkipped ||= this.regime.isPaused;
    return !this.regime.isPaused && this.trials.isWorthTrying(database, bytes);
  }

  private push(database: Database, part: number, bytes: number): void {
    this.queue.push(database, part, bytes * this.trials.weightOf(database));
    this.noteBacklog();
  }

  private noteBacklog(): void {
    this.isBehind = this.queue.bytes > this.budgetBytes || this.usedBytes > this.limitBytes;
  }

  // ── between commands ─────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called after each command while `isListening`. */
  afterCommand(): void {
    this.values.copies.rewind();
    if (this.isBehind) this.catchUp();
  }

  /** Compresses queued values until at most so many bytes of them are left, and the data are within their limit. */
  catchUp(leftBytes = this.budgetBytes): void {
    const { queue } = this;
    const { long } = this.converter;
    this.isBehind = false;
    if (queue.length === 0) return;
    const startMs = this.values.clockMs();
    while (queue.length > 0 && (queue.bytes >= leftBytes || this.usedBytes - long.bytes > this.limitBytes))
      this.takeQueued();
    // One long value may wait, whatever its length. A writer of many must do the work, or they would fill the memory.
    while (long.count > 1 && long.bytes > leftBytes && this.usedBytes > this.limitBytes)
      if (!long.step(true, this.convertLong)) break;
    this.workMs += this.values.clockMs() - startMs;
  }

  /** Does one step that may spare an eviction or a refusal. Returns false if there is none. */
  relieve(): boolean {
    if (!this.regime.isOn && this.regime.mayBegin) {
      // A replica may have come since the last measurement.
      this.measure();
      this.review('shortage');
    }
    if (!this.isActive || this.regime.isPaused) return false;
    // The first eviction and each refusal are worth a longer search than one more eviction is.
    const isUrgent = !this.isEvicting || this.regime.insists;
    const isPatient = isUrgent && this.usedBytes < this.limitBytes * EXCESS_FACTOR;
    const startMs = this.values.clockMs();
    let hasWorked = true;
    if (this.queue.length > 0) this.takeQueued();
    else if (this.converter.long.step(true, this.convertLong)) this.sweeps.fruitlessSteps = 0;
    else if (this.hasSweep(isUrgent) && (isPatient || this.sweeps.fruitlessSteps < FRUITLESS_STEPS_MAX))
      this.continueSweep();
    else hasWorked = !this.isEvicting && this.hot?.releaseAny() === true;
    this.workMs += this.values.clockMs() - startMs;
    return hasWorked;
  }

  /** Must be called after each key or command from a file or a master. Those cause no eviction, and so no `relieve`. */
  fit(): void {
    const { sweeps } = this;
    if (this.isActive) this.reserve.borrow();
    if (!this.isFarAbove) return;
    this.insist();
    // A sweep that has gained nothing for a while must go on too, because no other work may run during a load.
    sweeps.fruitlessSteps = 0;
    // After the limit was lowered, the rest is left to `run`, because the node must go on answering.
    const goalBytes = Math.max(this.limitBytes, this.toleratedBytes);
    while (this.usedBytes > goalBytes && sweeps.fruitlessSteps < FRUITLESS_STEPS_MAX && this.relieve());
    this.reserve.borrow();
  }

  /** Works until `isTimeUp()` returns true, but does at least one step. Returns whether all is done. */
  run(isTimeUp: () => boolean): boolean {
    if (!this.isActive) return true;
    const { long } = this.converter;
    const startMs = this.values.clockMs();
    let isDone = false;
    do {
      this.values.copies.rewind();
      if (this.hot?.review(this.regime.isOn ? this.budgetBytes : 0) === true) continue;
      if (!this.regime.isPaused && long.step(false, this.convertLong)) continue;
      if (this.queue.hasRested) this.takeQueued();
      else if (this.sweeps.isRunning && (this.renewal.isRunning || !this.regime.isPaused)) this.continueSweep();
      else isDone = true;
    } while (!isDone && !isTimeUp());
    if (isDone && this.regime.state === 'expanding') this.review('review');
    this.workMs += this.values.clockMs() - startMs;
    return isDone && !long.isAside;
  }

  /** Must be called about once per second. It replaces no block. */
  tick(): void {
    this.regime.tick();
    if (this.isActive || this.regime.mode === 'auto') this.measure();
    if (!this.isActive) return;
    const { converter, sweeps, trials } = this;
    const { eviction, nowMs } = this.keyspace;
    const backMs = Math.max(0, this.tickedAtMs - nowMs);
    sweeps.setBack(backMs);
    this.renewal.atMs -= backMs;
    this.tickedAtMs = nowMs;
    this.review('review');
    if (this.regime.state === 'off' && !this.isBusy) return this.deactivate();
    this.queue.tick();
    converter.long.tick();
    this.values.copies.dropLong();
    this.isEvicting = eviction.evictedKeys > this.evictedKeys;
    this.reserve.review(Math.max(0, eviction.evictedKeys - this.evictedKeys));
    this.evictedKeys = eviction.evictedKeys;
    this.hot?.beginReview(this.budgetBytes);
    this.retireDictionaries();
    if (converter.learners.hasFounded || (trials.hasSkipped && this.regime.state === 'on')) sweeps.want(0);
    if (this.regime.isOn && !sweeps.isRunning && !trials.hasSkipped) this.density = this.storedShare;
    // A value that is compressed anew may grow a little, which must not evict a key when compression was just turned off.
    const isDue = (this.regime.isOn || this.renewal.isRunning) && sweeps.isDue;
    if ((isDue || this.regime.state === 'expanding') && !sweeps.isSweepingAll) this.beginSweep();
  }

  private deactivate(): void {
    this.isActive = this.isListening = false;
    this.hot = null;
    this.clear();
  }

  private takeQueued(): void {
    const { arena, eviction } = this.keyspace;
    const { usedBytes } = arena;
    const place = this.queue.take();
    const wasSampling = this.trials.isSampling(place.database);
    this.beginConverting(place);
    this.trials.hasSkipped ||= wasSampling && !this.trials.isSampling(place.database);
    if (place.part === WHOLE) eviction.s3fifo?.shrank(Math.max(0, usedBytes - arena.usedBytes));
    // No tick comes while a node loads its files.
    if (++this.steps % STEPS_PER_TIDY === 0) this.measure();
  }

  private beginConverting(place: Place): void {
    const position = this.convert(place, 0);
    if (position !== Infinity && !this.sweeps.continueWith(place, position)) this.trials.hasSkipped = true;
  }

  /** Gives the keys with this hash the form that they should have now. Returns the next position in a large collection. */
  convert({ database, hash, part, slot }: Place, position: number): number {
    this.isListening = true;
    const { converter, found } = this;
    const { records, types } = this.keyspace;
    const isHeld = this.hot?.isHeld(database, hash) === true;
    const goal: Goal = this.regime.state === 'expanding' || this.regime.state === 'off' ? 'expand' : 'compress';
    let next = Infinity;
    try {
      for (let i = database.keys.collectHash(slot, hash >>> 0, found) - 1; i >= 0; i--) {
        const record = found[i];
        if (records.hasRoot(record)) {
          // A part that is queued was counted against the cap already.
          const mayCompress = part !== WHOLE || (this.regime.mayGrow && !this.regime.isPaused);
          const staysPlain = isHeld && types.open(database, record).hasFewParts;
          const own = goal === 'compress' && (staysPlain || !mayCompress) ? 'renew' : goal;
          this.trials.hasSkipped ||= !mayCompress;
          next = Math.min(next, converter.convertParts(database, slot, hash, record, own, part, position));
        } else if (part === WHOLE && records.hasForms(record) && (!isHeld || records.isCompressed(record))) {
          converter.convertRecord(database, slot, hash, record, goal);
        }
      }
    } catch (error) {
      ignoreShortage(error);
      this.sweeps.want(0);
    }
    this.trials.hasSkipped ||= converter.hasPostponed;
    converter.hasPostponed = false;
    return next;
  }

  // ── hot values ───────────────────────────────────────────────────────────────────────────────────────────────

  hold(database: Database, slot: number, hash: number): number {
    const { records, types } = this.keyspace;
    if (database.keys.collectHash(slot, hash >>> 0, this.found) !== 1) return 0;
    let [record] = this.found;
    // The parts that are read have plain copies, and those that are changed become plain.
    if (records.hasRoot(record)) return types.open(database, record).hasFewParts ? COLLECTION_BYTES : 0;
    // A long value that has always been hot must not take the budget of all others.
    if (!records.isCompressed(record))
      return this.converter.isEligible(record) ? Math.min(HELD_BYTES_MAX, records.sizeOf(record)) : 0;
    if (records.valueLength(record) > Math.min(HELD_BYTES_MAX, this.limitBytes * PLAIN_SHARE)) return 0;
    // A full cache gives a few keys for this. A node that evicts nothing must not begin to.
    if (!this.isEvicting && this.usedBytes + Math.max(this.budgetBytes, records.valueLength(record)) > this.limitBytes)
      return 0;
    try {
      record = this.converter.convertRecord(database, slot, hash, record, 'expand');
    } catch (error) {
      ignoreShortage(error);
      return 0;
    }
    records.setForm(record, FORM_WAITING);
    return records.sizeOf(record);
  }

  release(database: Database, slot: number, hash: number): void {
    this.beginConverting({ database, slot, hash, part: WHOLE });
  }

  // ── sweeps ───────────────────────────────────────────────────────────────────────────────────────────────────

  databases(): Database[] {
    return [...this.drafts, ...this.keyspace.usedDatabases()];
  }

  chooser(database: Database): (record: Address) => boolean {
    const { converter, trials, values } = this;
    const { state } = this.regime;
    const { records } = this.keyspace;
    const takesPlain = this.regime.mayGrow && state !== 'paused';
    trials.hasSkipped ||= !takesPlain;
    return (record) => {
      if (records.hasRoot(record)) return takesPlain || values.partCount > 0;
      if (records.isCompressed(record)) return state === 'expanding' || converter.isOutdated(record);
      return takesPlain && converter.isEligible(record) && trials.isWorthTrying(database, 0);
    };
  }

  /** Begins a sweep for the values that are known to be plain. Returns whether one runs that may gain memory. */
  private hasSweep(isUrgent: boolean): boolean {
    const { trials } = this;
    if (!this.regime.mayGrow || this.sweeps.isRunning) return this.regime.mayGrow;
    const hasUntried = trials.hasSkipped || trials.untriedBytes > this.limitBytes * PLAIN_SHARE_OF_LIMIT;
    if (isUrgent && hasUntried) trials.tryAll(this.databases());
    const isDue = trials.editedBytes > 0 || (isUrgent && (hasUntried || this.converter.learners.hasFounded));
    if (isDue) this.beginSweep();
    return isDue;
  }

  private retireDictionaries(): void {
    const retired = this.renewal.retire(this.values.dictionaries, this.keyspace.nowMs);
    if (retired === 'some' && !this.sweeps.isSweepingAll) this.sweeps.want(0);
    if (retired !== 'all') return;
    this.converter.learners.forget();
    this.beginSweep();
  }

  private beginSweep(): void {
    this.sweeps.begin();
    this.trials.editedBytes = 0;
    this.converter.learners.hasFounded = this.trials.hasSkipped = false;
  }

  private continueSweep(): void {
    this.reserve.repay(this.sweeps.step());
  }
}

/** A value keeps its form if there is no memory for the other one. */
function ignoreShortage(error: unknown): void {
  if (!(error instanceof CacheError && error.code === 'OUT_OF_MEMORY')) throw error;
}
