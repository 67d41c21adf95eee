/**
 * Regime: collects the facts for policy.ts, and has the state that follows from them.
 *
 * It *insists* for some seconds if a pause would lose data: when nothing can be evicted, or when keys arrive that have fitted
 * elsewhere. Those may also use the reserve (reserve.ts).
 */
import type { Keyspace } from '../keyspace';
import { fitsPlain, isCompressing, savedBytesMaxOf, stateOf, type CompressionState, type Facts } from './policy';
import type { Reserve } from './reserve';

const INSISTING_TICKS = 5;

export class Regime {
  state: CompressionState = 'off';
  /** These are explained with `Facts`. */
  mode: Facts['mode'] = false;
  isInherited = false;
  lacksTime = false;
  allowedBytes = 0;
  private reachedBytes = 0;
  private savedBytesMax = 0;
  private insistingTicks = 0;
  private receivingTicks = 0;

  constructor(
    private readonly keyspace: Keyspace,
    private readonly reserve: Reserve,
  ) {}

  get isOn(): boolean {
    return isCompressing(this.state);
  }

  get isPaused(): boolean {
    return this.state === 'paused';
  }

  /** Whether `auto` would begin if memory were short. */
  get mayBegin(): boolean {
    return this.mode === 'auto' && this.allowedBytes > 0;
  }

  /** The state says whether the cap is reached only as of the last review. */
  get mayGrow(): boolean {
    return this.isOn && (this.savedBytesMax === Infinity || this.savedBytes < this.savedBytesMax);
  }

  get insists(): boolean {
    return this.insistingTicks > 0;
  }

  /** Whether keys have lately arrived that had fitted elsewhere. */
  get isReceiving(): boolean {
    return this.receivingTicks > 0;
  }

  get fitsPlain(): boolean {
    return fitsPlain(this.facts('review'));
  }

  insist(isReceiving: boolean): void {
    this.insistingTicks = INSISTING_TICKS;
    if (isReceiving) this.receivingTicks = INSISTING_TICKS;
  }

  tick(): void {
    this.insistingTicks = Math.max(0, this.insistingTicks - 1);
    this.receivingTicks = Math.max(0, this.receivingTicks - 1);
  }

  review(occasion: Facts['occasion']): void {
    this.reachedBytes = Math.max(this.reachedBytes, this.savedBytes);
    const facts = this.facts(occasion);
    this.state = stateOf(facts);
    this.savedBytesMax = savedBytesMaxOf(facts);
    if (this.state === 'off' || this.state === 'expanding') this.reachedBytes = 0;
  }

  private get savedBytes(): number {
    return this.keyspace.records.compressed.savedBytes - this.reserve.bytes;
  }

  private facts(occasion: Facts['occasion']): Facts {
    const { allowedBytes, insists, isInherited, lacksTime, mode, reachedBytes, savedBytes } = this;
    const { eviction, records } = this.keyspace;
    return {
      mode,
      before: this.state,
      occasion,
      isInherited,
      plainShare: (eviction.takenBytes + records.compressed.savedBytes) / this.reserve.limitBytes,
      hasCompressed: records.compressed.count > 0,
      savedBytes,
      allowedBytes,
      reachedBytes,
      lacksTime,
      insists,
    };
  }
}
