/**
 * ConfigConnection: one connection to a config server, or to a member that grants leases, with requests and replies by callbacks.
 *
 * Each command leaves at once, not at the end of the turn. After `close()`, pending requests get the error CLOSED, and no
 * event follows.
 */
import { CacheError } from '../../base';
import {
  addressText,
  closedError,
  DecodedRequests,
  type Address,
  type Connection,
  type ConnectionHandler,
  type ReplyHandler,
} from '../../net';
import type { PushReply } from '../../resp';

/** Opens a connection: `connect` of net, or a replacement in simulations and tests. */
export type Connect = (address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void) => void;

/** The words of a command. */
export type Words = readonly (string | number)[];

/** Events for the user of the connection. */
export interface ConfigConnectionEvents {
  /** The connection is open, and nothing has been sent yet. */
  opened(): void;
  /** The config server sent a message that is not a reply (RESP3 push). */
  pushed(message: PushReply): void;
  /** The connection could not be opened, or was lost. Not called after `close()`. */
  lost(error: Error): void;
}

export class ConfigConnection extends DecodedRequests implements ConnectionHandler {
  constructor(
    readonly address: Address,
    private readonly events: ConfigConnectionEvents,
  ) {
    super((message) => events.pushed(message));
  }

  /** Connects. `opened` or `lost` follows, possibly before this method returns. */
  begin(connect: Connect): void {
    connect(this.address, this, (connection) => {
      if (this.attach(connection)) this.events.opened();
    });
  }

  /** The local address, as "10.0.0.1:51234"; '' until the connection is open. */
  get localAddress(): string {
    return this.connection?.localAddress ?? '';
  }

  /** Handlers are called in the order of their commands. A command that gets no reply has none. */
  send(words: Words, handler?: ReplyHandler): void {
    if (this.connection === null || this.isClosed) return handler?.(closedError(null));
    this.append(words, handler);
    this.flush();
  }

  closed(error: Error | null): void {
    this.lose(closedError(error));
  }

  protected override protocolBroken(reason: string): void {
    this.lose(new CacheError('PROTOCOL', `${addressText(this.address)} sends what is no reply: ${reason}`));
  }

  private lose(error: CacheError): void {
    if (this.isClosed) return;
    this.close(error);
    this.events.lost(error);
  }
}
