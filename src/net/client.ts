/**
 * Client: sends commands over one connection, pipelined, and returns a promise for each reply.
 *
 * It serves the package's own programs, tools and tests; applications have ioredis and node-redis. All commands sent
 * in one turn leave in one write. An error reply rejects its promise with `CacheError` REPLY. When the connection is
 * lost, all pending promises reject with CLOSED: the client cannot know whether those commands were executed.
 */
import Denque from 'denque';
import { CacheError, Output, type Timers } from '../base';
import {
  decodeReply,
  NEED_MORE,
  PushReply,
  REPLY,
  ReplyError,
  ReplyParser,
  writeCommand,
  type CommandArgument,
  type DecodeOptions,
  type Reply,
} from '../resp';
import { addressText, type Address, type Connection, type ConnectionHandler } from './connection';
import { systemNetwork, type Network } from './network';
import type { TlsContext } from './tls-context';
import { Turn } from './turn';

interface Waiting {
  resolve(reply: Reply): void;
  reject(error: CacheError): void;
}

export interface ClientEvents {
  /** A RESP3 push message, which is not the reply to a command. */
  push?: (message: PushReply) => void;
  /** The connection is closed. `error` is null after `close()`. */
  closed?: (error: Error | null) => void;
}

export class Client implements ConnectionHandler {
  inTurn = false;
  private readonly out = new Output();
  private readonly parser = new ReplyParser();
  private readonly waiting = new Denque<Waiting>();
  private readonly turn: Turn;
  private isClosed = false;
  private settleEnd: (() => void)[] = [];
  private connection!: Connection;

  private constructor(
    timers: Timers,
    private readonly events: ClientEvents,
    private readonly options: DecodeOptions,
  ) {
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
      let opened = false;
      const handler: ConnectionHandler = {
        received: (buffer, start, end) => client.received(buffer, start, end),
        closed: (cause) => {
          if (opened) {
            client.closed(cause);
            return;
          }
          const reason = cause === null ? 'closed' : cause.message;
          reject(new CacheError('CONNECT_FAILED', `cannot connect to ${addressText(address)}: ${reason}`, { cause }));
        },
      };
      const established = (connection: Connection): void => {
        opened = true;
        client.connection = connection;
        resolve(client);
      };
      network.connect(address, handler, established, tls);
    });
  }

  /** A client over a connection that is already open, e.g. one end of a `memoryPair`. */
  static over(connection: Connection, timers: Timers, events: ClientEvents = {}, options: DecodeOptions = {}): Client {
    const client = new Client(timers, events, options);
    client.connection = connection;
    return client;
  }

  /**
   * Sends a command and resolves with its reply. Rejects with REPLY for an error reply, with CLOSED if
   * the connection is lost.
   */
  command(...args: CommandArgument[]): Promise<Reply> {
    if (this.isClosed) return Promise.reject(closedError(null));
    return new Promise((resolve, reject) => {
      this.waiting.push({ resolve, reject });
      writeCommand(this.out, args);
      this.turn.join(this);
    });
  }

  /** Sends commands and resolves with all replies, with a CacheError for each error reply. Rejects only with CLOSED. */
  pipeline(commands: readonly (readonly CommandArgument[])[]): Promise<(Reply | CacheError)[]> {
    if (this.isClosed) return Promise.reject(closedError(null));
    return new Promise((resolve, reject) => {
      const replies: (Reply | CacheError)[] = [];
      const take = (reply: Reply | CacheError): void => {
        if (replies.push(reply) === commands.length) resolve(replies);
      };
      const waiting: Waiting = {
        resolve: take,
        reject: (error) => (error.code === 'REPLY' ? take(error) : reject(error)),
      };
      for (const args of commands) {
        this.waiting.push(waiting);
        writeCommand(this.out, args);
      }
      if (commands.length === 0) resolve(replies);
      else this.flush();
    });
  }

  /** Sends a command that gets no reply. */
  tell(...args: CommandArgument[]): void {
    if (this.isClosed) return;
    writeCommand(this.out, args);
    this.turn.join(this);
  }

  /** Closes the connection and rejects pending commands. Resolves when the connection is closed. */
  close(): Promise<void> {
    if (this.isClosed) return Promise.resolve();
    return new Promise((resolve) => {
      this.settleEnd.push(resolve);
      this.connection.destroy();
    });
  }

  flush(): void {
    if (!this.isClosed) this.out.flush(this.connection);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    parser.feed(buffer, start, end);
    for (;;) {
      const answer = parser.next();
      if (answer === NEED_MORE) return;
      if (answer !== REPLY) {
        this.connection.destroy();
        return;
      }
      const reply = decodeReply(parser.buffer, parser.start, parser.end, this.options);
      if (reply instanceof PushReply) {
        this.events.push?.(reply);
        continue;
      }
      const waiting = this.waiting.shift();
      if (waiting === undefined) continue;
      if (reply instanceof ReplyError) waiting.reject(new CacheError('REPLY', reply.message));
      else waiting.resolve(reply);
    }
  }

  closed(error: Error | null): void {
    this.isClosed = true;
    this.parser.stop();
    this.out.clear();
    for (let waiting = this.waiting.shift(); waiting !== undefined; waiting = this.waiting.shift()) {
      waiting.reject(closedError(error));
    }
    this.events.closed?.(this.settleEnd.length > 0 ? null : error);
    for (const settle of this.settleEnd) settle();
  }
}

function closedError(cause: Error | null): CacheError {
  return new CacheError('CLOSED', `the connection is closed${cause === null ? '' : `: ${cause.message}`}`, { cause });
}
