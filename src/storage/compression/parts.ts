/**
 * What the structures of large collections need to keep their parts compressed.
 *
 * A structure offers a part to a `Recoder`, and stores what that returns in a new block. It decides nothing itself, except
 * that the ends of a long queue stay plain. Before it changes a compressed part, it makes that plain.
 */
import type { Bytes } from '../../base';
import { blockBytes, type Address, type Arena } from '../memory/arena';

/** A shorter value could save only a few bytes. */
export const VALUE_BYTES_MIN = 48;
export const STORED_SHARE_MAX = 0.85;
/** The ends of a list or stream with so many nodes cost little, and stay plain even while it is not used. */
export const LONG_QUEUE_NODES = 16;

/** Another form of a value. It is valid until the next call of the recoder. */
export interface Recoded {
  readonly bytes: Bytes;
  readonly isCompressed: boolean;
}

export interface Recoder {
  /** A shorter plain part is not worth a call. */
  readonly lengthMin: number;
  /** Whether this step has done enough work. */
  readonly isSpent: boolean;
  /**
   * Returns the form that a part should have, or null if it stays as it is. It may point `stored` elsewhere.
   * @param part its number for `Collection.recodePart`
   * @param isNode whether it has many elements, which resemble each other enough to need no dictionary
   */
  recode(part: number, block: Address, stored: Bytes, isCompressed: boolean, isNode: boolean): Recoded | null;
  /** Leaves the rest of the collection to a later sweep. Returns the position of its end. */
  postpone(): number;
}

/** Learns of the plain parts that a structure makes. */
export interface PartListener {
  partWritten(part: number, bytes: number): void;
  /** The numbers of some parts have changed, so that a part of about this size may be overlooked. */
  partMissed(bytes: number): void;
}

/** Counts a compressed part that is written or freed. @param otherBytes what its block has besides `stored` */
export function countPart(
  { compressed }: Arena,
  block: Address,
  stored: Bytes,
  otherBytes: number,
  change: 1 | -1,
): void {
  const savedBytes = blockBytes(otherBytes + compressed.plainLength(stored)) - blockBytes(otherBytes + stored.length);
  compressed.countPart(block, stored, change, savedBytes);
}
