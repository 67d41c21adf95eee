/**
 * Hash tags and redirections of an external Redis Cluster.
 */
import { ascii } from '../../base';
import { addressOf, addressText, type TcpAddress } from '../../net';
import { CLUSTER_SLOT_COUNT, clusterSlotOf } from '../../slots';
import { isAddress } from '../views';

export { CLUSTER_SLOT_COUNT, clusterSlotOf };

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
