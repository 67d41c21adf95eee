/**
 * What all feeds have in common. They know nothing of a mirror, so cachectl can try the same code before a move.
 */
import type { CommandArguments, CommandSpec } from '../../../commands';
import type { FeedName } from '../../../slots';
import type { InfoFields, ServerClient } from '../servers/server-client';

/** Reports the keys that change at a server. If it may have missed some, it says so before it is connected again. */
export interface ChangeFeed {
  readonly name: FeedName;
  readonly isConnected: boolean;
  /** Whether the server is preparing the feed. A snapshot can take minutes. */
  readonly isPromised?: boolean;
  /** Begins to connect if necessary, and rejects if the feed does not work. It is called regularly, with a fresh INFO. */
  open(info: InfoFields): Promise<void>;
  /** Resolves when it has reported all changes that were made before this call. */
  sync(): Promise<void>;
  close(): void;
}

/** A change as the replication stream has it. It is valid only during the call that gets it. */
export interface StreamChange {
  readonly offset: number;
  /** It is null for an unknown command. */
  readonly spec: CommandSpec | null;
  readonly args: CommandArguments;
  /** The position of the changed key. */
  readonly at: number;
}

/** The server of a feed, and the receiver of its reports. */
export interface FeedSite {
  readonly client: ServerClient;
  /** Whether it is a member of this cluster. */
  readonly isOwn: boolean;
  readonly wantsChanges: boolean;
  readonly databases: ReadonlySet<number>;
  /** The slots in which a master of a Redis Cluster takes keys; null for any other server. */
  readonly clusterSlots: readonly number[] | null;
  /** Whether keys of this module's type were found. */
  hasMet?(type: string): boolean;
  /** @param database null if it is unknown */
  changed(database: number | null, buffer: Uint8Array, start: number, end: number, change?: StreamChange): void;
  /** A master of a Redis Cluster has deleted all its keys of these slots, without naming them. */
  emptied(from: number, to: number): void;
  missed(reason: string): void;
}
