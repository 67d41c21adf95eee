/**
 * The slots of Redis Cluster: CRC-16/XMODEM of the key or its hash tag, modulo 16,384. With `cluster-clients`, each of our
 * slots is a range of 16 of them.
 *
 * The package cluster-key-slot is not used, because it differs from Redis for a key with an empty tag, such as `a{}{b}`.
 */
import { CLOSING_BRACE, OPENING_BRACE, SLOT_COUNT, type SlotId } from './slot-of';

export const CLUSTER_SLOT_COUNT = 16_384;
export const CLUSTER_SLOTS_PER_SLOT = CLUSTER_SLOT_COUNT / SLOT_COUNT;

const POLYNOMIAL = 0x1021;
/** The second half has the CRC of a byte that is followed by another, so that two bytes take one step. */
const CRC_TABLE = Uint16Array.from({ length: 512 }, (_, i) => {
  let crc = (i & 255) << 8;
  for (let bits = i < 256 ? 8 : 16; bits > 0; bits--) crc = (crc << 1) ^ (crc & 0x8000 ? POLYNOMIAL : 0);
  return crc;
});

export function clusterSlotOf(buffer: Uint8Array, start = 0, end = buffer.length): number {
  let opening = start;
  while (opening < end && buffer[opening] !== OPENING_BRACE) opening++;
  let closing = opening + 1;
  while (closing < end && buffer[closing] !== CLOSING_BRACE) closing++;
  const isTagged = closing < end && closing > opening + 1;
  return crc16(buffer, isTagged ? opening + 1 : start, isTagged ? closing : end) & (CLUSTER_SLOT_COUNT - 1);
}

export function slotContaining(clusterSlot: number): SlotId {
  return (clusterSlot >> 4) as SlotId;
}

function crc16(buffer: Uint8Array, start: number, end: number): number {
  let crc = 0;
  let at = start;
  for (; at + 2 <= end; at += 2)
    crc = CRC_TABLE[256 + ((crc >> 8) ^ buffer[at])] ^ CRC_TABLE[(crc & 255) ^ buffer[at + 1]];
  return at === end ? crc : ((crc & 255) << 8) ^ CRC_TABLE[(crc >> 8) ^ buffer[at]];
}
