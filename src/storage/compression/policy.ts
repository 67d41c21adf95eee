/** The state of compression, as a pure function of the facts. */

/** Memory is ample below this share of the limit. The rest is for the rounding of blocks, and for gaps. */
export const AMPLE_SHARE = 0.75;
/** `auto` ends below this share of the limit. */
const ENDING_SHARE = 0.5;
/** Where `auto` should not compress at all, the values become plain even if they then fill this share. */
const UNWANTED_SHARE = 0.9;

export type CompressionState =
  /** Nothing is compressed. */
  | 'off'
  /** Whatever is cold is compressed. */
  | 'on'
  /** The node lacks time, so a busy cache evicts instead. */
  | 'paused'
  /** As much is saved as may be. A value is compressed only in the place of another. */
  | 'capped'
  /** The values are being made plain. */
  | 'expanding'
  /** It is turned off, but the values would not fit if they were plain. */
  | 'kept';

export interface Facts {
  readonly mode: boolean | 'auto';
  readonly before: CompressionState;
  /** `auto` begins only at a master's `decision`, or at a `shortage` of memory. */
  readonly occasion: 'review' | 'decision' | 'shortage';
  /** Whether the data come from a node that compresses, or from its files. */
  readonly isInherited: boolean;
  /** The share of the limit that the data would fill if they were plain. */
  readonly plainShare: number;
  readonly hasCompressed: boolean;
  readonly savedBytes: number;
  /** What the disk and the replicas allow `auto` to save. */
  readonly allowedBytes: number;
  /** The most that has been saved since compression began. */
  readonly reachedBytes: number;
  /** Whether the node has no time to spare, and whether a pause would lose data. */
  readonly lacksTime: boolean;
  readonly insists: boolean;
}

const BEGINNING_SHARES = { review: Infinity, decision: AMPLE_SHARE, shortage: 0 };

export const isCompressing = (state: CompressionState): boolean =>
  state === 'on' || state === 'paused' || state === 'capped';

export function stateOf(facts: Facts): CompressionState {
  if (!isWanted(facts)) return !facts.hasCompressed ? 'off' : fitsPlain(facts) ? 'expanding' : 'kept';
  if (facts.mode === 'auto' && facts.lacksTime && !facts.insists) return 'paused';
  return facts.savedBytes < savedBytesMaxOf(facts) ? 'on' : 'capped';
}

/** What has fitted must go on fitting, here or at another node. So an obstacle only ends the growth. */
export function savedBytesMaxOf({ allowedBytes, isInherited, mode, reachedBytes }: Facts): number {
  return mode === 'auto' && !isInherited ? Math.max(allowedBytes, reachedBytes) : Infinity;
}

export function fitsPlain({ allowedBytes, mode, plainShare }: Facts): boolean {
  return plainShare <= (mode === 'auto' && allowedBytes === 0 ? UNWANTED_SHARE : AMPLE_SHARE);
}

function isWanted(facts: Facts): boolean {
  const { allowedBytes, before, hasCompressed, isInherited, mode, occasion, plainShare } = facts;
  if (mode !== 'auto' || isInherited) return mode === true || isInherited;
  if (allowedBytes === 0) return (hasCompressed || facts.reachedBytes > 0) && !fitsPlain(facts);
  return plainShare > (isCompressing(before) ? ENDING_SHARE : BEGINNING_SHARES[occasion]);
}
