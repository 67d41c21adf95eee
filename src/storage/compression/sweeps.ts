/**
 * Sweeps: walks over all keys, or over one large collection, in short steps.
 *
 * A sweep over all keys does what the queue cannot. It finds the values that were there before their dictionary, renews
 * dictionaries, and makes all values plain once compression is off and they fit. Only positions are kept between two
 * steps, because commands run meanwhile.
 */
import Denque from 'denque';
import { MINUTE_MS } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { HASH_LIMIT } from '../tables/tables';
import type { Steps } from '../value-type';
import { WHOLE, type Place } from './queue';

/** A sweep that can wait follows the last one after this multiple of that one's work, but after an hour at most. */
const PAUSE_FACTOR = 50;
const PAUSE_MS_MAX = 60 * MINUTE_MS;
const COLLECTIONS_MAX = 4096;

export interface Sweeper {
  readonly workMs: number;
  databases(): Iterable<Database>;
  /** Returns which of the records of a page need `convert`. */
  chooser(database: Database): (record: Address) => boolean;
  /** Returns the next position in a large collection, or Infinity. */
  convert(place: Place, position: number): number;
}

export class Sweeps {
  /** The steps since the last one that has gained memory. */
  fruitlessSteps = 0;
  private all: Steps | null = null;
  private readonly collections = new Denque<Steps>();
  private wantedAtMs = Infinity;
  private allowedAtMs = 0;
  private readonly found: Address[] = [];

  constructor(
    private readonly keyspace: Keyspace,
    private readonly sweeper: Sweeper,
  ) {}

  get isRunning(): boolean {
    return this.all !== null || this.collections.length > 0;
  }

  get isSweepingAll(): boolean {
    return this.all !== null;
  }

  get isDue(): boolean {
    return this.keyspace.nowMs >= Math.max(this.wantedAtMs, this.allowedAtMs);
  }

  want(delayMs: number): void {
    this.wantedAtMs = Math.min(this.wantedAtMs, this.keyspace.nowMs + delayMs);
  }

  /** The keyspace has only the time of day. If that is set back, the waits must not grow. */
  setBack(ms: number): void {
    this.wantedAtMs -= ms;
    this.allowedAtMs -= ms;
  }

  begin(): void {
    this.stop();
    this.all = this.sweepAll();
    this.wantedAtMs = Infinity;
    this.fruitlessSteps = 0;
  }

  /** Goes on with a collection that has needed more than one step. Returns false if too many are waiting. */
  continueWith({ database, hash, slot }: Place, position: number): boolean {
    if (this.collections.length >= COLLECTIONS_MAX) return false;
    this.collections.push(this.sweepKey({ database, slot, hash, part: WHOLE }, position));
    this.fruitlessSteps = 0;
    return true;
  }

  stop(): void {
    this.all = null;
  }

  clear(): void {
    this.collections.clear();
  }

  /** Returns the memory that the step has gained. */
  step(): number {
    const { arena } = this.keyspace;
    const { usedBytes } = arena;
    if (this.collections.length > 0) {
      if (this.collections.peekFront()!.next().done === true) this.collections.shift();
    } else if (this.all!.next().done === true) {
      this.all = null;
    }
    this.fruitlessSteps = arena.usedBytes < usedBytes ? 0 : this.fruitlessSteps + 1;
    return Math.max(0, usedBytes - arena.usedBytes);
  }

  private *sweepAll(): Steps {
    const { keyspace, sweeper } = this;
    const { workMs } = sweeper;
    for (const database of sweeper.databases()) {
      for (let slot = 0; slot < SLOT_COUNT; slot++) {
        for (let from = 0; from < HASH_LIMIT && database.keys.count(slot) > 0;) {
          const page = database.keys.pageOf(slot, from);
          from = database.keys.pageEnd(page, from);
          for (const hash of this.chosenHashes(database, page))
            yield* this.sweepKey({ database, slot, hash: hash | 0, part: WHOLE }, 0);
          yield;
        }
      }
    }
    this.allowedAtMs = keyspace.nowMs + Math.min(PAUSE_MS_MAX, PAUSE_FACTOR * (sweeper.workMs - workMs));
  }

  private *sweepKey(place: Place, position: number): Steps {
    while (position !== Infinity) {
      position = this.sweeper.convert(place, position);
      yield;
    }
  }

  private chosenHashes(database: Database, page: Address): number[] {
    const { found } = this;
    const hashes: number[] = [];
    const isChosen = this.sweeper.chooser(database);
    this.keyspace.records.fetchHeaders(found, database.keys.pages.read(page, hashes, found));
    return hashes.filter((_, i) => isChosen(found[i]));
  }
}
