/**
 * The `Connector` of ioredis: it gives the client a stream that leads through a Passage, without a second socket in between.
 */
import { Duplex } from 'node:stream';
import { copyBytes, nextTurn, realTimers } from '../../base';
import { keepingAlive } from '../remote';
import { CommandSender } from './command-sender';
import type { Destination } from './destination';
import { Passage } from './passage';

/** The base class that ioredis declares has private members, so no other type can be assigned to it. */
export type ConnectorClass = new (options: unknown) => never;

/** After so long, a connection is closed even if the server has not closed its side. */
const END_MS_MAX = 2000;
/** ioredis has this text for the commands that its `disconnect` cuts off, and BullMQ looks for it. */
const CLOSED_BY_CLIENT = '-Connection is closed.\r\n';

class PassageStream extends Duplex {
  connecting = true;
  /** They are passed on after the read, because a listener of the application may throw. */
  private readonly replies: Buffer[] = [];
  private isRefd = true;
  private readonly passage = new Passage({
    deliver: (buffer, start, end) => {
      const copy = Buffer.allocUnsafe(end - start);
      copyBytes(buffer, start, end, copy, 0);
      this.replies.push(copy);
    },
    delivered: () => this.passReplies(),
    errorsOf: (tally) => tally.errors(this.sender.repeatable.count, this.writableEnded ? CLOSED_BY_CLIENT : undefined),
    ended: (cause) => {
      // A command that an error causes must wait for the next connection.
      this.writable = false;
      this.passReplies();
      this.destroy(cause ?? undefined);
    },
  });
  private readonly sender: CommandSender = new CommandSender(this.passage);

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
    this.sender.write(chunk);
    return true;
  }

  override _read(): void {}

  override _final(done: () => void): void {
    this.sender.flush();
    if (this.passage.connection === null) this.destroy();
    else this.passage.connection.finish();
    this.once(
      'close',
      realTimers.after(END_MS_MAX, () => this.destroy()),
    );
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    this.sender.flush();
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
    while (this.replies.length > 0) this.emit('data', this.replies.shift());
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
