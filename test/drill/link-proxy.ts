/**
 * LinkProxy: a TCP proxy between a replica and its master that can fail on demand. It forwards bytes until a
 * test tells it to cut the link, to cut it in the middle of a message, to delay everything, or to close one
 * direction.
 *
 * Its target can be changed. The replica then follows another master without noticing.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';
import { freePort } from '../harness/ports';

const HOST = '127.0.0.1';

interface Link {
  /** The side that opened the connection. */
  readonly replica: Socket;
  readonly master: Socket;
}

export class LinkProxy {
  /** Whether new connections of replicas are refused. */
  isDown = false;
  /** The speed towards replicas. */
  bytesPerMs = Infinity;
  /** The delay in each direction. A new connection first waits for one round trip, as for the handshake of TCP. */
  delayMs = 0;
  private freeAtMs = 0;
  private readonly links = new Set<Link>();
  private isHeld = false;
  /** How many more bytes go to replicas before the links are cut. */
  private bytesLeft = Infinity;

  private constructor(
    readonly port: number,
    public masterPort: number,
    private readonly server: Server,
  ) {
    server.on('connection', (replica) => this.join(replica));
  }

  static async open(masterPort: number): Promise<LinkProxy> {
    const port = freePort();
    const server = createServer({ allowHalfOpen: true });
    const proxy = new LinkProxy(port, masterPort, server);
    await new Promise<void>((resolve) => server.listen(port, HOST, resolve));
    server.unref();
    return proxy;
  }

  cut(): void {
    for (const { replica, master } of this.links) {
      replica.destroy();
      master.destroy();
    }
    this.links.clear();
    this.bytesLeft = Infinity;
  }

  /** Cuts the links after this many more bytes to replicas, even in the middle of a command. */
  cutWithin(bytes: number): void {
    this.bytesLeft = bytes;
  }

  /** Whether the bytes of `cutWithin` have not all passed yet. */
  get isCutPending(): boolean {
    return this.bytesLeft !== Infinity;
  }

  /** Forwards nothing until `release`. Both sides stay connected. */
  hold(): void {
    this.isHeld = true;
    for (const { replica, master } of this.links) {
      replica.pause();
      master.pause();
    }
  }

  release(): void {
    this.isHeld = false;
    for (const { replica, master } of this.links) {
      replica.resume();
      master.resume();
    }
  }

  /** Closes one direction: the given side gets the end of the stream, and may still send. */
  endTowards(side: keyof Link): void {
    for (const link of this.links) link[side].end();
  }

  close(): Promise<void> {
    this.cut();
    return new Promise((resolve) => this.server.close(() => resolve()));
  }

  private join(replica: Socket): void {
    replica.on('error', () => undefined);
    if (this.isDown) {
      replica.destroy();
      return;
    }
    const master = connect({ host: HOST, port: this.masterPort, allowHalfOpen: true });
    master.on('error', () => undefined);
    const link: Link = { replica, master };
    this.links.add(link);
    replica.setNoDelay(true);
    master.setNoDelay(true);
    this.later(() => replica.on('data', (bytes) => this.later(() => master.write(bytes))), 2);
    master.on('data', (bytes: Buffer) => this.later(() => this.handOn(bytes, replica)));
    master.on('data', ({ length }) => this.pace(master, length));
    for (const [from, to] of [
      [replica, master],
      [master, replica],
    ]) {
      from.on('end', () => this.later(() => to.end()));
      from.on('close', () => {
        this.later(() => to.destroy());
        this.links.delete(link);
      });
    }
    if (this.isHeld) this.hold();
  }

  private later(action: () => unknown, trips = 1): void {
    if (this.delayMs === 0) action();
    else setTimeout(action, trips * this.delayMs);
  }

  private pace(master: Socket, bytes: number): void {
    const nowMs = performance.now();
    this.freeAtMs = Math.max(this.freeAtMs, nowMs) + bytes / this.bytesPerMs;
    if (this.freeAtMs < nowMs + 10) return;
    master.pause();
    setTimeout(() => this.isHeld || master.resume(), this.freeAtMs - nowMs - 5);
  }

  private handOn(bytes: Buffer, replica: Socket): void {
    if (bytes.length <= this.bytesLeft) {
      this.bytesLeft -= bytes.length;
      replica.write(bytes);
      return;
    }
    const last = bytes.subarray(0, this.bytesLeft);
    this.bytesLeft = Infinity;
    // The replica gets the bytes up to the limit. The rest is lost.
    replica.write(last, () => this.cut());
  }
}
