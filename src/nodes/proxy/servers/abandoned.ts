/**
 * AbandonedConnections: connections that the proxy has given up while commands were in flight.
 *
 * Their bytes may still be on their way, and a write in them must not overtake a later one of the same client. So each
 * other connection to that server asks it to close them, ahead of its next command, until the server has confirmed
 * that. A connection is named by id and address, because a server that restarts uses the same ids again.
 */
import { isFailpointOn } from '../../../base';
import type { CommandArgument } from '../../../resp';
import { isCacheServer, type ClusterView, type Member } from '../../../slots';
import type { ProxyNode } from '../proxy-node';
import { UNSUPPORTED, type ClientIdentity } from './link';
import { errorTextOf } from './replies';

interface Carrier {
  readonly member: Pick<Member, 'id' | 'node'>;
  request(words: readonly CommandArgument[], done: (reply: Buffer) => void): void;
}

export class AbandonedConnections {
  /** The server of each connection. */
  private readonly servers = new Map<ClientIdentity, string>();

  constructor(private readonly node: ProxyNode) {}

  /** @param client null if the server has not told it */
  add(server: string, client: ClientIdentity | null): void {
    if (client === null || isFailpointOn('late-write-runs')) return;
    this.servers.set(client, server);
    for (const backend of this.node.backends.all) if (backend.id === server) backend.isPreambleDue = true;
  }

  closeOver(carrier: Carrier): void {
    for (const [client, server] of this.servers) {
      if (server !== carrier.member.id) continue;
      const words = !isCacheServer(carrier.member)
        ? ['CLIENT', 'KILL', 'ID', client.id, 'ADDR', client.address]
        : ['SLOTCACHE', 'ABANDON', client.id, client.address];
      carrier.request(words, (reply) => this.answered(client, errorTextOf(reply)));
    }
  }

  follow({ groups }: ClusterView): void {
    for (const [client, server] of this.servers)
      if (!groups.some(({ members }) => members.some(({ id }) => id === server))) this.servers.delete(client);
  }

  private answered(client: ClientIdentity, error: string): void {
    const server = this.servers.get(client);
    if (server === undefined) return;
    if (error !== '' && !UNSUPPORTED.test(error)) return this.add(server, client);
    this.servers.delete(client);
    if (error !== '')
      this.node.world.log('warning', `Writes of a lost connection may run late, because ${server} keeps it: ${error}`);
  }
}
