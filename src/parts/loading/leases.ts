/** The names of the keys that mark a load or an absence. Neither clients nor the scripts of tenants see them. */
import type { Reply } from '../../resp';

export const LEASE_SUFFIX = ':slotcache-loading';
const SUFFIX = Buffer.from(LEASE_SUFFIX);

export function leaseOf(key: Buffer): Buffer {
  return Buffer.concat([key, SUFFIX]);
}

export function isLease(key: Reply): boolean {
  return Buffer.isBuffer(key) && key.at(-1) === SUFFIX.at(-1) && SUFFIX.equals(key.subarray(-SUFFIX.length));
}

/** Takes the leases out of a reply to KEYS or SCAN. */
export function withoutLeases(reply: Reply): Reply {
  return Array.isArray(reply) ? reply.filter((each) => !isLease(each)).map(withoutLeases) : reply;
}
