/**
 * The `Connector` of ioredis: it gives the client a stream that leads through a Passage, without a second socket in between.
 */
import { Duplex } from 'node:stream';
import { copyBytes, nextTurn, realTimers } from '../../base';
import { COMMAND, CommandParser, NO_LIMITS } from '../../resp';
import { keepingAlive } from '../remote';
import { renewTime } from '../test-time';
import type { Destination } from './destination';
import { Passage } from './passage';
import { Repeatable } from './repeatable';

/** The base class that ioredis declares has private members, so no other type can be assigned to it. */
export type ConnectorClass = new (options: unknown) => never;

/** After so long, a connection is closed even if the server has not closed its side. */
const END_MS_MAX = 2000;
/** ioredis has this text for the commands that its `disconnect` cuts off, and BullMQ looks for it. */
const CLOSED_BY_CLIENT = '-Connection is closed.\r\n';

class PassageStream extends Duplex {
  connecting = true;
  private readonly parser = new CommandParser(NO_LIMITS);
  /** They are passed on after the read, because a listener of the application may throw. */
  private replies: Buffer[] = [];
  private readonly repeatable = new Repeatable();
  private isRefd = true;
  private readonly passage = new Passage({
    deliver: (buffer, start, end) => {
      const copy = Buffer.allocUnsafe(end - start);
      copyBytes(buffer, start, end, copy, 0);
      this.replies.push(copy);
    },
    delivered: () => this.passReplies(),
    errorsOf: (tally) => tally.errors(this.repeatable.count, this.writableEnded ? CLOSED_BY_CLIENT : undefined),
    ended: (cause) => {
      // A command that an error causes must wait for the next connection.
      this.writable = false;
      this.passReplies();
      this.destroy(cause ?? undefined);
    },
  });

  constructor(destination: Destination) {
    super({ allowHalfOpen: false });
    // The client listens only after it has got this stream.
    keepingAlive(nextTurn(realTimers).then(() => destination.connect(this.passage))).then(
      () => this.opened(),
      (error: Error) => this.destroy(error),
    );
  }

  get remoteAddress(): string | undefined {
    return this.passage.connection?.remoteAddress.replace(/:\d+$/, '');
  }

  get remotePort(): number | undefined {
    return this.passage.socket?.remotePort;
  }

  /** The buffers of a Writable would only add their cost to those of the socket. */
  override write(chunk: string | Buffer): boolean {
    const { parser, passage } = this;
    const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk;
    parser.feed(bytes, 0, bytes.length);
    while (parser.next() === COMMAND) {
      passage.tally.add(parser);
      this.repeatable.add(parser);
    }
    renewTime();
    passage.writes++;
    passage.connection!.write(bytes);
    return true;
  }

  override _read(): void {}

  override _final(done: () => void): void {
    if (this.passage.connection === null) this.destroy();
    else this.passage.connection.finish();
    this.once(
      'close',
      realTimers.after(END_MS_MAX, () => this.destroy()),
    );
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.passage.closed(null);
    done(error);
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}
  setTimeout(): void {}

  ref(): void {
    this.isRefd = true;
    this.passage.socket?.ref();
  }

  unref(): void {
    this.isRefd = false;
    this.passage.socket?.unref();
  }

  private opened(): void {
    if (this.destroyed) return;
    if (!this.isRefd) this.unref();
    this.connecting = false;
    this.emit('connect');
    // A client with the option `tls` waits for this one.
    this.emit('secureConnect');
  }

  private passReplies(): void {
    const { replies } = this;
    if (replies.length === 1) this.emit('data', replies.pop());
    else if (replies.length > 1) this.emit('data', Buffer.concat(replies.splice(0)));
  }
}

export function connectorTo(destination: Destination): ConnectorClass {
  return class PassageConnector {
    private stream: PassageStream | null = null;

    check(): boolean {
      return true;
    }

    /** After a rejection, ioredis would never try again. So it gets the stream at once, which then fails as a socket does. */
    connect(): Promise<Duplex> {
      return Promise.resolve((this.stream = new PassageStream(destination)));
    }

    disconnect(): void {
      this.stream?.end();
    }
  } as unknown as ConnectorClass;
}
