import type { HostIdentity } from '../../agent';
import { Table } from '../store';

export interface HostRecord extends HostIdentity {
  /** '' until its agent has polled. It never changes afterwards, because the clusters know their nodes by it. */
  readonly address: string;
  /** The HTTP port of its agent; 0 until it has polled. */
  readonly port: number;
  /** It gets no new nodes. */
  readonly isCordoned: boolean;
  /** The account that has asked for a drain in the background, until the nodes have moved. */
  readonly drainedBy?: string;
  /** Hashes of the token by which its agent joins, and of the agent's key ('' before that). */
  readonly tokenHash: string;
  readonly keyHash: string;
  readonly tokenExpiresAtMs: number;
}

export const HOSTS = new Table<HostRecord>('hosts');
