/**
 * Requests over one RESP connection: the commands that have not left, the queue of requests without a reply, and the loop
 * that finds the replies. Replies come in the order of the requests. None is passed on after `close`.
 *
 * It works with callbacks, because its users also run in the simulator on virtual time, where promises would be a second
 * scheduler. `Client` adds promises.
 */
import Denque from 'denque';
import { assert, CacheError, Output } from '../base';
import {
  decodeReply,
  NEED_MORE,
  PushReply,
  REPLY,
  ReplyError,
  ReplyParser,
  replyTypes,
  writeCommand,
  type CommandArgument,
  type DecodeOptions,
  type Reply,
} from '../resp';
import { Confirmations, isSubscription } from './confirmations';
import type { Connection } from './connection';

export abstract class Requests<Request> {
  /** It is null until the connection is open. */
  connection: Connection | null = null;
  isClosed = false;
  private readonly waiting = new Denque<Request>();
  private readonly out = new Output();
  private readonly parser = new ReplyParser();

  /** Handles one reply or push. Its bytes are valid until this returns. */
  protected abstract take(reply: ReplyParser): void;
  /** The peer has sent something that is not RESP. No reply follows. */
  protected abstract protocolBroken(reason: string): void;

  /** The number of requests without a reply. */
  get owed(): number {
    return this.waiting.length;
  }

  protected get oldest(): Request | undefined {
    return this.waiting.peekFront();
  }

  protected removeOldest(): Request | undefined {
    return this.waiting.shift();
  }

  /** An attempt to connect cannot be cancelled. So a connection that opens after `close` is closed, and this returns false. */
  protected attach(connection: Connection): boolean {
    if (this.isClosed) connection.destroy();
    else this.connection = connection;
    return !this.isClosed;
  }

  /** Adds a command, as words or as bytes, which leaves with the next `flush`. Without a request, nothing waits for it. */
  append(command: readonly CommandArgument[] | Uint8Array, request?: Request): void {
    if (request !== undefined) this.waiting.push(request);
    if (ArrayBuffer.isView(command)) this.out.constant(command);
    else writeCommand(this.out, command);
  }

  flush(): void {
    if (this.connection !== null && !this.isClosed) this.out.flush(this.connection);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    if (!this.isClosed) parser.feed(buffer, start, end);
    while (!this.isClosed) {
      const answer = parser.next();
      if (answer === NEED_MORE) return;
      if (answer !== REPLY) return this.protocolBroken(parser.errorText);
      this.take(parser);
    }
  }

  /** Closes the connection at once. The requests that still wait are left to the subclass. */
  close(): void {
    this.isClosed = true;
    this.connection?.destroy();
    this.out.clear();
    this.parser.stop();
  }
}

/** Gets the reply, or a CacheError: REPLY for an error reply, and another code if no reply can come any more. */
export type ReplyHandler = (answer: Reply | CacheError) => void;

/** Gets the bytes of a reply, which are valid until it returns. */
export type RawHandler = (buffer: Uint8Array, start: number, end: number) => void;

/** Requests whose replies are decoded. Each handler is called exactly once. */
export class DecodedRequests extends Requests<ReplyHandler> {
  /** The request that stands for many commands, whose replies are not decoded. */
  private raw: { readonly done: ReplyHandler; readonly take: RawHandler; left: number } | null = null;
  private confirmations: Confirmations | null = null;

  constructor(
    private readonly pushed: (message: PushReply) => void,
    private readonly options: DecodeOptions = {},
  ) {
    super();
  }

  override append(command: readonly CommandArgument[] | Uint8Array, request?: ReplyHandler): void {
    if (request === undefined || ArrayBuffer.isView(command) || !isSubscription(command))
      return super.append(command, request);
    // The commands of a pipeline share their handler, and this one must be told from the others.
    const own: ReplyHandler = (answer) => request(answer);
    this.confirmations ??= new Confirmations();
    this.confirmations.expect(own, command);
    super.append(command, own);
  }

  /** Adds `count` encoded commands. `done` gets null after the last reply. Only one such batch may wait at a time. */
  appendRaw(commands: Uint8Array, count: number, take: RawHandler, done: ReplyHandler): void {
    assert(this.raw === null && count > 0, 'one batch of encoded commands waits at a time');
    this.raw = { done, take, left: count };
    this.append(commands, done);
  }

  protected override take({ buffer, start, end, kind }: ReplyParser): void {
    const { raw } = this;
    if (raw !== null && raw.done === this.oldest && kind !== replyTypes.PUSH) {
      raw.take(buffer, start, end);
      raw.left--;
      if (raw.left > 0) return;
      this.raw = null;
      return this.removeOldest()!(null);
    }
    const decoded = decodeReply(buffer, start, end, this.options);
    const reply = this.confirmations === null ? decoded : this.confirmations.sort(decoded, this.oldest, this.pushed);
    if (reply === undefined) return;
    if (reply instanceof PushReply) this.pushed(reply);
    else this.removeOldest()?.(reply instanceof ReplyError ? new CacheError('REPLY', reply.message) : reply);
  }

  protected override protocolBroken(_reason: string): void {
    this.connection?.destroy();
  }

  override close(error = closedError(null)): void {
    if (this.isClosed) return;
    super.close();
    while (this.owed > 0) this.removeOldest()!(error);
  }
}

export function closedError(cause: Error | null): CacheError {
  return new CacheError('CLOSED', `the connection is closed${cause === null ? '' : `: ${cause.message}`}`, { cause });
}
