/**
 * The slots of a Redis Cluster, which are not ours: CRC-16/XMODEM of the key or its hash tag, modulo 16,384.
 *
 * The package cluster-key-slot is not used, because it differs from Redis for a key with an empty tag, such as `a{}{b}`.
 */
import { ascii } from '../../base';
import { addressOf, addressText, type TcpAddress } from '../../net';
import { isAddress } from '../views';

export const CLUSTER_SLOT_COUNT = 16_384;

const OPENING_BRACE = 123;
const CLOSING_BRACE = 125;
const POLYNOMIAL = 0x1021;
const CRC_TABLE = Uint16Array.from({ length: 256 }, (_, byte) => {
  let crc = byte << 8;
  for (let bit = 0; bit < 8; bit++) crc = (crc << 1) ^ (crc & 0x8000 ? POLYNOMIAL : 0);
  return crc;
});

export function clusterSlotOf(buffer: Uint8Array, start = 0, end = buffer.length): number {
  let opening = start;
  while (opening < end && buffer[opening] !== OPENING_BRACE) opening++;
  let closing = opening + 1;
  while (closing < end && buffer[closing] !== CLOSING_BRACE) closing++;
  const isTagged = closing < end && closing > opening + 1;
  return (isTagged ? crc16(buffer, opening + 1, closing) : crc16(buffer, start, end)) % CLUSTER_SLOT_COUNT;
}

function crc16(buffer: Uint8Array, start: number, end: number): number {
  let crc = 0;
  for (let at = start; at < end; at++) crc = ((crc << 8) & 0xffff) ^ CRC_TABLE[(crc >> 8) ^ buffer[at]];
  return crc;
}

const tags = new Map<number, string>();
let tagsTried = 0;

/** Returns a hash tag that puts a key into this slot. */
export function tagOfSlot(slot: number): string {
  while (!tags.has(slot)) {
    const tag = (tagsTried++).toString(36);
    const found = clusterSlotOf(ascii(tag), 0, tag.length);
    if (!tags.has(found)) tags.set(found, tag);
  }
  return tags.get(slot)!;
}

export interface Redirection {
  readonly kind: 'MOVED' | 'ASK';
  readonly slot: number;
  readonly address: TcpAddress;
}

/** Reads the text of an error reply of the node `from`. Returns null if it is no valid redirection. */
export function redirectionIn(errorText: string, from: TcpAddress): Redirection | null {
  const found = /^(MOVED|ASK) (\d{1,5}) (\S{0,255}:\d{1,5})$/.exec(errorText);
  if (found === null || Number(found[2]) >= CLUSTER_SLOT_COUNT) return null;
  const { host, port } = addressOf(found[3]);
  const address = announcedAddress(host, port, from);
  return address && { kind: found[1] as Redirection['kind'], slot: Number(found[2]), address };
}

/** An empty host means that of the node that was asked, and `?` that it is unknown. Returns null if it cannot be used. */
export function announcedAddress(host: string, port: number, from: TcpAddress): TcpAddress | null {
  const address = { host: host === '' ? from.host : host, port };
  return /^[\w.:%-]{1,255}$/.test(address.host) && isAddress(addressText(address)) ? address : null;
}
