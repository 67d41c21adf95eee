/**
 * Partition: a Network whose outgoing connections to some addresses can go silent.
 *
 * During the partition neither side learns anything: no bytes, no refusal and no close, because config servers take
 * those as proof that a process has ended. Bytes are dropped, so at the end each such connection fails with ETIMEDOUT.
 */
import type { Timers } from '../../../base';
import { systemNetwork, type Connection, type ConnectionHandler, type Network } from '../../../net';

export class Partition implements Network {
  readonly listen = systemNetwork.listen;
  private readonly links = new Set<Link>();
  private unreachable: readonly string[] = [];

  constructor(private readonly timers: Timers) {}

  readonly connect: Network['connect'] = (address, handler, opened, tls) => {
    if ('path' in address) return systemNetwork.connect(address, handler, opened, tls);
    const link = new Link(address.host, handler, this.timers, this.links);
    if (this.unreachable.includes(address.host)) link.silence();
    else systemNetwork.connect(address, link, (socket) => link.open(socket, opened), tls);
  };

  /** An empty list ends the partition. */
  cutOff(addresses: readonly string[]): void {
    this.unreachable = addresses;
    // The set is copied, because the owner of a connection that is reset may connect again at once.
    for (const link of Array.from(this.links)) {
      if (addresses.includes(link.host)) link.silence();
      else link.resetIfSilent();
    }
  }
}

/** Stands between a socket and its owner, and passes everything on until `silence`. */
class Link implements Connection, ConnectionHandler {
  private socket: Connection | null = null;
  private isSilent = false;
  /** The owner closed it before the partition, and waits for `closed`. */
  private isClosing = false;
  /** The owner has been told that the connection is closed. */
  private isOver = false;

  constructor(
    readonly host: string,
    private readonly owner: ConnectionHandler,
    private readonly timers: Timers,
    private readonly links: Set<Link>,
  ) {
    links.add(this);
  }

  open(socket: Connection, opened: (connection: Connection) => void): void {
    this.socket = socket;
    if (this.isOver) socket.destroy();
    else if (!this.isSilent) opened(this);
  }

  silence(): void {
    if (!this.isClosing) this.isSilent = true;
  }

  resetIfSilent(): void {
    if (!this.isSilent) return;
    this.links.delete(this);
    this.socket?.destroy();
    this.tellClosed(Object.assign(new Error('ETIMEDOUT, by a drill'), { code: 'ETIMEDOUT' }));
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (!this.isSilent) this.owner.received(buffer, start, end);
  }

  drained(): void {
    if (!this.isSilent) this.owner.drained?.();
  }

  closed(error: Error | null): void {
    if (this.isSilent) return;
    this.links.delete(this);
    this.tellClosed(error);
  }

  get remoteAddress(): string {
    return this.socket!.remoteAddress;
  }

  get localAddress(): string {
    return this.socket!.localAddress;
  }

  get isLocal(): boolean {
    return this.socket!.isLocal;
  }

  get unsentBytes(): number {
    return this.socket!.unsentBytes;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    return this.isSilent || this.socket!.write(bytes, sent);
  }

  writeShort(buffer: Uint8Array, length: number): boolean {
    return this.isSilent || this.socket!.writeShort?.(buffer, length) === true;
  }

  pauseReading(): void {
    this.socket!.pauseReading();
  }

  resumeReading(): void {
    this.socket!.resumeReading();
  }

  end(): void {
    if (this.isSilent) return this.destroy();
    this.isClosing = true;
    this.socket!.end();
  }

  finish(): void {
    if (!this.isSilent) this.socket!.finish();
  }

  /** A silent socket stays open until the partition ends, so that the peer does not see the close. */
  destroy(): void {
    if (this.isSilent) return this.timers.endOfTurn(() => this.tellClosed(null));
    this.isClosing = true;
    this.socket!.destroy();
  }

  private tellClosed(error: Error | null): void {
    if (this.isOver) return;
    this.isOver = true;
    this.owner.closed(error);
  }
}
