/**
 * CommonStore: where a proxy keeps the settings and libraries that its clients give to all servers (slots/common.ts).
 *
 * A change goes to the servers first, so only what a server has accepted is kept. The client gets its reply after that.
 */
import type { Member } from '../../../slots';
import type { CommonName, CommonValue, Connect } from '../../../parts/views';
import type { ProxyNode } from '../proxy-node';
import { ClusterStore } from './cluster-store';
import { MemoryStore } from './memory-store';

export interface CommonStore {
  /** It is false while some config servers are too old to keep anything. */
  readonly isActive: boolean;
  readonly names: readonly CommonName[];
  /** Returns the error for a change that could not be kept; else null. */
  refusalOf(values: readonly CommonValue[]): string | null;
  /** Resolves with an error for the client, or null. @param holders the servers that have accepted the values */
  keep(values: readonly CommonValue[], holders: readonly Member[]): Promise<string | null>;
  /** Resolves soon, if possible when a master that may have restarted has what is kept. Null if no wait is needed. */
  supply(master: Member): Promise<unknown> | null;
  stop(): void;
}

export function commonStoreOf(node: ProxyNode, connect: Connect | null): CommonStore {
  return node.isFollower ? new ClusterStore(node, connect) : new MemoryStore(node);
}
