/**
 * ModelCache: which of the sampled keys a node with another `maxmemory` would hold. It has no values, only their sizes.
 *
 * Each model has its own expiries, because a key that is missed and stored again starts a new time to live.
 */
import type { ModelPolicy } from './model-policies';
import { ENTRIES, NEVER, type SampledKeys } from './sampled-keys';

/** A model may have to drop many keys. Each event goes on with that, so that no command waits long for it. */
const VICTIMS_AT_ONCE_MAX = 8;

export class ModelCache {
  count = 0;
  bytes = 0;
  bytesMax = Infinity;
  /** The bytes that it must still take in before what it held at its start no longer matters. */
  coldBytes = 0;
  /** Whether it is full of keys that may not be evicted. Such a node would refuse writes. */
  isStuck = false;
  readonly expiries = new Uint32Array(ENTRIES);
  private readonly policy: ModelPolicy;

  constructor(
    private readonly keys: SampledKeys,
    /** Its bit in `SampledKeys.holders`. */
    readonly bit: number,
    private readonly isVolatile: boolean,
    policyOf: (model: ModelCache) => ModelPolicy,
  ) {
    this.policy = policyOf(this);
  }

  has(entry: number): boolean {
    return (this.keys.holders[entry] & this.bit) !== 0;
  }

  add(entry: number, expiry: number): void {
    this.keys.holders[entry] |= this.bit;
    this.count++;
    this.bytes += this.keys.bytes[entry];
    this.coldBytes -= this.keys.bytes[entry];
    this.expiries[entry] = expiry;
    if (this.mayEvict(entry)) this.policy.add(entry);
  }

  use(entry: number): void {
    this.policy.use(entry);
  }

  overwrite(entry: number): void {
    this.policy.overwrite(entry);
  }

  setExpiry(entry: number, expiry: number): void {
    const wasCandidate = this.mayEvict(entry);
    this.expiries[entry] = expiry;
    if (wasCandidate === this.mayEvict(entry)) return;
    if (wasCandidate) this.policy.remove(entry);
    else this.policy.add(entry);
  }

  /** Must be called when the size of a key that it holds changes. */
  grow(entry: number, bytes: number): void {
    this.bytes += bytes;
    this.coldBytes -= bytes;
    if (this.mayEvict(entry)) this.policy.grow?.(entry, bytes);
  }

  remove(entry: number): void {
    if (this.mayEvict(entry)) this.policy.remove(entry);
    this.count--;
    this.bytes -= this.keys.bytes[entry];
    this.keys.release(entry, this.bit);
  }

  makeRoom(): void {
    this.isStuck = false;
    for (let i = 0; i < VICTIMS_AT_ONCE_MAX && this.bytes > this.bytesMax && !this.isStuck; i++) {
      const victim = this.policy.victim();
      if (victim === 0) this.isStuck = true;
      else this.remove(victim);
    }
  }

  private mayEvict(entry: number): boolean {
    return !this.isVolatile || this.expiries[entry] !== NEVER;
  }
}
