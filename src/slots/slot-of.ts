/**
 * Computes the slot of a key: `crc32(key) % 1024`, with the hash tags of Redis Cluster.
 *
 * A hash tag is the text between the first '{' and the first '}' after it. If there is one and it is
 * not empty, only the tag is hashed, so that users can keep related keys in one slot. `{}x` is hashed
 * as a whole, as in Redis Cluster and unlike in Codis. (Redis cluster specification, "Hash tags".)
 *
 * This file imports nothing of the library or of Node, so that it bundles alone, also for a browser.
 */
import crc from 'crc-32';

declare const brand: unique symbol;
/** The number of a slot, 0 … 1023. */
export type SlotId = number & { readonly [brand]: 'SlotId' };

/** The number of slots. It can never change, because it determines where keys are stored. */
export const SLOT_COUNT = 1024;

export const OPENING_BRACE = 123;
export const CLOSING_BRACE = 125;

/** Buffer is faster, where it exists. */
const utf8 = (text: string): Uint8Array =>
  typeof Buffer === 'function' ? Buffer.from(text) : new TextEncoder().encode(text);

/**
 * Returns the slot of a key: `crc32(key) % 1024`. If the key has a hash tag, as `{user:1}:basket` has, only the tag is
 * hashed. A string is encoded as UTF-8. `ClusterView.slotOf` also applies the slot rules and database modes of a
 * cluster.
 */
export function slotOf(key: string | Uint8Array): SlotId {
  return ((crc.buf(hashedPartOf(typeof key === 'string' ? utf8(key) : key)) >>> 0) % SLOT_COUNT) as SlotId;
}

export function hashedPartOf(bytes: Uint8Array): Uint8Array {
  const opening = bytes.indexOf(OPENING_BRACE);
  const closing = opening < 0 ? -1 : bytes.indexOf(CLOSING_BRACE, opening);
  return closing > opening + 1 ? bytes.subarray(opening + 1, closing) : bytes;
}
