/**
 * ServerLink over TCP or TLS: connections to data nodes, stock or ours.
 *
 * It implements the port `ServerLink` (control-host.ts) with the client of this library. A server that refuses the
 * password still counts as connected: its error replies are signs of life, and the log has the reason.
 */
import { CacheError, type World } from '../../../base';
import { addressText, asInsider, Client, networkOf, type Address, type TlsContext } from '../../../net';
import { PushReply, type Reply } from '../../../resp';
import { MONITOR_CLIENT_NAME } from '../../../parts/views';
import type { LinkReply, ServerDialer, ServerLink, ServerLinkEvents } from '../control-host';

/** Credentials for the data nodes. */
export interface ServerAccess {
  /** '' for the default user. */
  readonly username: string;
  /** '' for none. */
  readonly password: string;
  /** Null for plain TCP. */
  readonly tls: TlsContext | null;
}

/** The dialer for real data nodes. */
export function serverDialer(world: World, access: ServerAccess): ServerDialer {
  return (address, events, encoding) => new TcpServerLink(world, access, address, events, encoding === 'latin1');
}

class TcpServerLink implements ServerLink {
  private client: Client | null = null;
  private isClosed = false;

  constructor(
    private readonly world: World,
    private readonly access: ServerAccess,
    address: Address,
    private readonly events: ServerLinkEvents,
    private readonly isBinary: boolean,
  ) {
    const closed = (error: Error | null): void => this.lost(error);
    Client.connect(
      address,
      world.timers,
      { closed },
      { binary: isBinary },
      access.tls,
      asInsider(networkOf(world)),
    ).then(
      (client) => this.connected(client, address),
      (error: Error) => this.lost(error),
    );
  }

  command(words: readonly string[], done: (reply: LinkReply | Error) => void): void {
    if (this.client === null) {
      done(new CacheError('CLOSED', 'the connection is not open'));
      return;
    }
    const args = this.isBinary ? words.map((word) => Buffer.from(word, 'latin1')) : words;
    this.client.command(...args).then((reply) => done(plain(reply)), done);
  }

  close(): void {
    this.isClosed = true;
    void this.client?.close();
  }

  private connected(client: Client, address: Address): void {
    if (this.isClosed) {
      void client.close();
      return;
    }
    this.client = client;
    const { username, password } = this.access;
    if (password !== '') {
      const user = username === '' ? [] : [username];
      client.command('AUTH', ...user, password).catch((error: Error) => {
        if (error instanceof CacheError && error.code === 'REPLY') {
          this.world.log('warning', `Server ${addressText(address)} refuses the password: ${error.message}`);
        }
      });
    }
    // Unlike CLIENT SETNAME, HELLO runs on a busy node too. Redis 5 does not have it, and has no use for the name.
    client.command('HELLO', '2', 'SETNAME', MONITOR_CLIENT_NAME).catch(() => {});
    this.events.opened();
  }

  private lost(error: Error | null): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.client = null;
    const cause = error?.cause as NodeJS.ErrnoException | undefined;
    this.events.closed(cause?.code === 'ECONNREFUSED', error?.message ?? 'closed');
  }
}

/** Converts a reply to plain data. Types that only RESP3 has cannot occur on a RESP2 connection. */
function plain(reply: Reply): LinkReply | Error {
  if (reply === null || typeof reply === 'string' || reply instanceof Error) return reply;
  if (Buffer.isBuffer(reply)) return reply.toString('latin1');
  if (Array.isArray(reply)) return reply.map((item) => textOf(plain(item)));
  if (reply instanceof Map || reply instanceof Set || reply instanceof PushReply) {
    return new CacheError('PROTOCOL', 'a RESP3 reply on a RESP2 connection');
  }
  return String(reply);
}

function textOf(reply: LinkReply | Error): LinkReply {
  return reply instanceof Error ? reply.message : reply;
}
