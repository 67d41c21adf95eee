/**
 * InstantSocket: a socket for ioredis whose server runs a command within the `write` that sends it.
 *
 * Replies and the end of the connection arrive later, so no code of a client runs inside the server. This is no stream of
 * Node, because those stand still while `process.nextTick` is faked.
 */
import { EventEmitter } from 'node:events';
import { addressText, type Connection, type ConnectionHandler } from '../../net';
import { HOST } from '../runtime/endpoint';

export interface SocketHost {
  accept(connection: Connection): ConnectionHandler;
  /** Lets the server handle an event of this socket, and write its replies. */
  serve(socket: InstantSocket, event: () => void): void;
  later(task: () => void): void;
}

const ADDRESS = addressText({ host: HOST, port: 0 });

export class InstantSocket extends EventEmitter {
  /** This makes ioredis wait with its own handshake for an event that never comes. */
  readonly connecting = true;
  writable = true;
  destroyed = false;
  private readonly server: ConnectionHandler;
  private readonly replies: Buffer[] = [];
  private isDelivering = false;
  private hasToldServer = false;

  /** @param awaitsReply says whether the client has an unanswered command */
  constructor(
    private readonly host: SocketHost,
    readonly awaitsReply: () => boolean,
  ) {
    super();
    const close = (): void => this.closeLater();
    this.server = host.accept({
      remoteAddress: ADDRESS,
      localAddress: ADDRESS,
      isLocal: true,
      unsentBytes: 0,
      write: (bytes) => {
        if (this.writable && this.replies.push(Buffer.from(bytes)) === 1) host.later(() => this.deliver());
        return true;
      },
      pauseReading() {},
      resumeReading() {},
      end: close,
      finish: close,
      destroy: close,
    });
  }

  write(data: string | Uint8Array): boolean {
    const bytes = typeof data === 'string' ? Buffer.from(data) : data;
    if (this.writable) this.host.serve(this, () => this.server.received(bytes, 0, bytes.length));
    return true;
  }

  end(): void {
    this.closeLater();
    this.tellServer();
  }

  destroy(error?: Error): void {
    if (error !== undefined && this.writable) this.host.later(() => this.emit('error', error));
    this.end();
  }

  /** Passes the replies to the client, and then the end of the connection. */
  deliver(): void {
    if (this.isDelivering || this.destroyed) return;
    this.isDelivering = true;
    try {
      if (this.replies.length > 0) this.emit('data', Buffer.concat(this.replies.splice(0)));
    } finally {
      this.isDelivering = false;
    }
    if (this.writable || this.replies.length > 0) return;
    this.destroyed = true;
    this.tellServer();
    this.emit('close');
  }

  setNoDelay(): void {}
  setKeepAlive(): void {}
  readonly setTimeout: () => void = () => undefined;
  resume(): void {}
  ref(): void {}
  unref(): void {}

  private closeLater(): void {
    this.writable = false;
    this.host.later(() => this.deliver());
  }

  private tellServer(): void {
    if (this.hasToldServer) return;
    this.hasToldServer = true;
    this.host.serve(this, () => this.server.closed(null));
  }
}
