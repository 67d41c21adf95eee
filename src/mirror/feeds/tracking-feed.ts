/**
 * TrackingFeed: gets the names of changed keys by CLIENT TRACKING, from servers that refuse PSYNC: managed services, and
 * the proxies of another cluster.
 *
 * An invalidation has no database, so the key is queued in all that are in use. Servers send none when a consumer group
 * changes, so the Copier copies streams regularly.
 */
import type { Reply } from '../../resp';
import { keyNameOf } from '../key-name';
import type { ChangeFeed, MirroredServer } from '../servers/mirrored-server';
import { ServerClient } from '../servers/server-client';

export class TrackingFeed implements ChangeFeed {
  isConnected = false;
  private readonly client: ServerClient;

  constructor(private readonly server: MirroredServer) {
    const { credentials, expectation, member, name } = server.client;
    this.client = new ServerClient(server.mirror.node, member, credentials, expectation, `${name}-feed`, {
      push: ({ values: [type, keys] }) => String(type) === 'invalidate' && this.invalidated(keys),
      closed: () => (this.isConnected = false),
    });
  }

  /** It is called regularly, and so also notices a dead connection. */
  open(): Promise<void> {
    return this.sync();
  }

  /** Unlike PING, this command makes a cache-proxy wait for its servers. */
  async sync(): Promise<void> {
    await this.client.ask('CLIENT', 'TRACKING', 'ON', 'BCAST');
    // Redis sends the invalidations of a turn after its replies.
    await this.client.ask('PING');
    if (!this.isConnected) this.server.missed('its tracking has begun anew');
    this.isConnected = true;
  }

  close(): void {
    this.client.close();
  }

  private invalidated(keys: Reply): void {
    const { mirror, side } = this.server;
    if (!Array.isArray(keys)) return this.server.missed('it has invalidated all keys');
    if (!mirror.listensTo(side)) return;
    const { copier, databases, nowMs } = mirror;
    for (const key of keys.filter((each) => Buffer.isBuffer(each))) {
      for (const database of databases) copier.changed(keyNameOf(database, key), nowMs);
    }
  }
}
