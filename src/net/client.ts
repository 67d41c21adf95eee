/**
 * Client: sends commands over one connection, pipelined, and returns a promise for each reply.
 *
 * It serves the package's own programs, tools and tests; applications have ioredis and node-redis. All commands sent
 * in one turn leave in one write. An error reply rejects its promise with `CacheError` REPLY. When the connection is
 * lost, all pending promises reject with CLOSED: the client cannot know whether those commands were executed.
 */
import { CacheError, type Timers } from '../base';
import type { CommandArgument, DecodeOptions, PushReply, Reply } from '../resp';
import { addressText, type Address, type Connection, type ConnectionHandler } from './connection';
import { closedError, DecodedRequests, type RawHandler } from './requests';
import type { TlsContext } from './tls-context';
import { systemNetwork, type Network } from './transport';
import { Turn } from './turn';

export interface ClientEvents {
  /** A published message, the confirmation of a subscription, or another push of RESP3. */
  push?: (message: PushReply) => void;
  /** The connection is closed. `error` is null after `close()`. */
  closed?: (error: Error | null) => void;
}

export class Client implements ConnectionHandler {
  inTurn = false;
  private readonly requests: DecodedRequests;
  private readonly turn: Turn;
  private settleEnd: (() => void)[] = [];

  private constructor(
    timers: Timers,
    private readonly events: ClientEvents,
    options: DecodeOptions,
  ) {
    this.requests = new DecodedRequests((message) => events.push?.(message), options);
    this.turn = new Turn(timers);
  }

  /** Resolves when the connection is open, including the handshake if `tls` is given. Rejects with CONNECT_FAILED. */
  static connect(
    address: Address,
    timers: Timers,
    events: ClientEvents = {},
    options: DecodeOptions = {},
    tls: TlsContext | null = null,
    network: Network = systemNetwork,
  ): Promise<Client> {
    return new Promise((resolve, reject) => {
      const client = new Client(timers, events, options);
      const handler: ConnectionHandler = {
        received: (buffer, start, end) => client.received(buffer, start, end),
        closed: (cause) => {
          if (client.requests.connection !== null) return client.closed(cause);
          const reason = cause === null ? 'closed' : cause.message;
          reject(new CacheError('CONNECT_FAILED', `cannot connect to ${addressText(address)}: ${reason}`, { cause }));
        },
      };
      const established = (connection: Connection): void => {
        client.requests.connection = connection;
        resolve(client);
      };
      network.connect(address, handler, established, tls);
    });
  }

  /** A client over a connection that is already open, e.g. one end of a `memoryPair`. */
  static over(connection: Connection, timers: Timers, events: ClientEvents = {}, options: DecodeOptions = {}): Client {
    const client = new Client(timers, events, options);
    client.requests.connection = connection;
    return client;
  }

  /**
   * Sends a command and resolves with its reply. Rejects with REPLY for an error reply, with CLOSED if
   * the connection is lost. SUBSCRIBE and its relatives resolve with the confirmation of their last channel.
   */
  command(...args: CommandArgument[]): Promise<Reply> {
    if (this.requests.isClosed) return Promise.reject(closedError(null));
    return new Promise((resolve, reject) => {
      this.requests.append(args, (answer) => (answer instanceof CacheError ? reject(answer) : resolve(answer)));
      this.turn.join(this);
    });
  }

  /** Sends commands and resolves with all replies, with a CacheError for each error reply. Rejects only with CLOSED. */
  pipeline(commands: readonly (readonly CommandArgument[])[]): Promise<(Reply | CacheError)[]> {
    if (this.requests.isClosed) return Promise.reject(closedError(null));
    return new Promise((resolve, reject) => {
      const replies: (Reply | CacheError)[] = [];
      const take = (answer: Reply | CacheError): void => {
        if (answer instanceof CacheError && answer.code !== 'REPLY') reject(answer);
        else if (replies.push(answer) === commands.length) resolve(replies);
      };
      for (const args of commands) this.requests.append(args, take);
      if (commands.length === 0) resolve(replies);
      else this.flush();
    });
  }

  /** Sends `count` encoded commands, and passes the bytes of each reply to `take`. Rejects only with CLOSED. @internal */
  exchange(commands: Uint8Array, count: number, take: RawHandler): Promise<void> {
    if (this.requests.isClosed) return Promise.reject(closedError(null));
    return new Promise((resolve, reject) => {
      this.requests.appendRaw(commands, count, take, (answer) =>
        answer instanceof CacheError ? reject(answer) : resolve(),
      );
      this.flush();
    });
  }

  /** Sends a command that gets no reply. */
  tell(...args: CommandArgument[]): void {
    if (this.requests.isClosed) return;
    this.requests.append(args);
    this.turn.join(this);
  }

  /** Closes the connection and rejects pending commands. Resolves when the connection is closed. */
  close(): Promise<void> {
    if (this.requests.isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      this.settleEnd.push(resolve);
      this.requests.connection!.destroy();
    });
  }

  flush(): void {
    this.requests.flush();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    this.requests.received(buffer, start, end);
  }

  closed(error: Error | null): void {
    this.requests.close(closedError(error));
    this.events.closed?.(this.settleEnd.length > 0 ? null : error);
    for (const settle of this.settleEnd) settle();
  }
}
