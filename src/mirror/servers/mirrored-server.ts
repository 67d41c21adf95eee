/**
 * MirroredServer: one server of a side, with a connection for commands and a feed of its changes.
 */
import type { Member } from '../../slots';
import { credentialsOf } from '../../views';
import type { Mirror } from '../mirror';
import { ReplicationFeed } from '../feeds/replication-feed';
import { databasesIn, ServerClient } from './server-client';
import type { Side } from './side';
import { TrackingFeed } from '../feeds/tracking-feed';

/**
 * Reports the keys that change at a server. If it may have missed some, it calls `copyAll` before it is connected
 * again.
 */
export interface ChangeFeed {
  readonly isConnected: boolean;
  /** Begins to connect if necessary. */
  open(): Promise<void>;
  /** Resolves when it has reported all changes that were made before this call. */
  sync(): Promise<void>;
  close(): void;
}

export class MirroredServer {
  readonly client: ServerClient;
  feed: ChangeFeed;
  private evictions: string | undefined;
  private isClosed = false;

  constructor(
    readonly mirror: Mirror,
    readonly side: Side,
    member: Member,
    expectation: readonly string[][],
  ) {
    const { values } = mirror.node.settings;
    const isExternal = side === mirror.external;
    this.client = new ServerClient(
      mirror.node,
      member,
      credentialsOf(values, isExternal),
      expectation,
      `slotcache-mirror-${mirror.dualWrite.id}`,
    );
    this.feed = isExternal && values['mirror-feed'] === 'tracking' ? new TrackingFeed(this) : new ReplicationFeed(this);
  }

  async refresh(): Promise<void> {
    const { client, mirror, side } = this;
    const info = await client.info();
    if (this.isClosed) return;
    for (const database of databasesIn(info)) {
      if (!mirror.databases.has(database) && mirror.primary.isTracked)
        this.missed(`database ${database} is in use now`);
      mirror.databases.add(database);
    }
    const hasEvicted = Number(info.get('evicted_keys')) > Number(this.evictions);
    this.evictions = info.get('evicted_keys');
    if (hasEvicted && side === mirror.secondary) {
      this.missed('it has evicted keys');
      throw client.failure('it evicts keys; raise its maxmemory');
    }
    await this.feed.open();
  }

  /** Whether a key that was found at this server belongs to the data of its side. */
  holds(database: number, key: Uint8Array): boolean {
    return this.side.ownerOf(database, key) === this;
  }

  /** The server has refused PSYNC. */
  useTracking(): void {
    this.feed.close();
    this.feed = new TrackingFeed(this);
  }

  missed(reason: string): void {
    this.mirror.copyAll(`${this.client.member.id}: ${reason}`);
  }

  close(): void {
    this.isClosed = true;
    this.feed.close();
    this.client.close();
  }
}
