/**
 * Endpoint: one end of a connection in a TestProcess. Its events wait in order while the process is frozen, slow, or cut
 * off from the peer. As with TCP, nothing is lost when that ends.
 */
import Denque from 'denque';
import { realClock, realTimers } from '../../base';
import { addressText, type Connection, type ConnectionHandler } from '../../net';
import type { TestProcess } from './test-process';

export const HOST = '127.0.0.1';

/** Returns a URL with all that a client needs to reach a node with these settings. */
export function urlOf(
  address: { host: string; port: number },
  settings: { getText(name: string): string | null },
): string {
  const password = settings.getText('requirepass');
  const scheme = settings.getText('tls-port') === String(address.port) ? 'rediss' : 'redis';
  return `${scheme}://${password ? `default:${encodeURIComponent(password)}@` : ''}${addressText(address)}`;
}

export class Endpoint implements Connection, ConnectionHandler {
  handler: ConnectionHandler | null = null;
  private readonly events = new Denque<{ readonly atMs: number; readonly run: () => void }>();
  private cancelDelay: (() => void) | null = null;
  private isPaused = false;
  /** Whether this side has closed the connection. It learns of that even in a partition. */
  private isClosing = false;

  /** @param peer null for a client */
  constructor(
    private readonly owner: TestProcess,
    private readonly inner: Connection,
    private readonly peer: TestProcess | null = null,
  ) {
    owner.endpoints.add(this);
    owner.network.clientEvents += Number(this.isForClients);
  }

  /** Nodes take their host from the addresses of a connection, so those in memory need a real one. */
  get remoteAddress(): string {
    return this.peer === null ? this.inner.remoteAddress : `${HOST}:0`;
  }

  get localAddress(): string {
    return this.peer === null ? this.inner.localAddress : `${HOST}:0`;
  }

  get isLocal(): boolean {
    return this.inner.isLocal;
  }

  get unsentBytes(): number {
    return this.inner.unsentBytes;
  }

  write(bytes: Uint8Array, sent?: (bytes: Uint8Array) => void): boolean {
    return this.inner.write(bytes, sent);
  }

  pauseReading(): void {
    this.isPaused = true;
    this.inner.pauseReading();
  }

  resumeReading(): void {
    this.isPaused = false;
    this.inner.resumeReading();
    realTimers.endOfTurn(() => this.deliver());
  }

  finish(): void {
    this.inner.finish();
  }

  end(): void {
    this.beginClosing();
    this.inner.end();
  }

  destroy(): void {
    this.beginClosing();
    this.inner.destroy();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const bytes = Buffer.from(buffer.subarray(start, end));
    this.owner.network.clientEvents += Number(this.isForClients);
    this.arrive(() => this.isClosing || this.handler?.received(bytes, 0, bytes.length));
  }

  drained(): void {
    this.owner.run(() => this.handler?.drained?.());
  }

  inputEnded(): boolean {
    this.arrive(() => this.handler?.inputEnded?.() === true || this.inner.destroy());
    return true;
  }

  closed(error: Error | null): void {
    this.arrive(() => {
      this.owner.endpoints.delete(this);
      this.handler?.closed(error);
    });
  }

  arrive(run: () => void): void {
    this.events.push({ atMs: realClock.monotonicMs(), run });
    this.deliver();
  }

  deliver(): void {
    const { events, owner, peer } = this;
    this.cancelDelay?.();
    while (!events.isEmpty() && owner.state === 'running') {
      if (!this.isClosing) {
        if (this.isPaused || (peer !== null && owner.network.isCut(owner, peer))) return;
        const waitMs = this.isForClients ? events.peekFront()!.atMs + owner.delayMs - realClock.monotonicMs() : 0;
        if (waitMs > 0)
          return void (this.cancelDelay = owner.world.timers.after(Math.ceil(waitMs), () => this.deliver()));
      }
      events.shift()!.run();
    }
  }

  private get isForClients(): boolean {
    return this.peer === null || (this.peer.name.startsWith('proxy') && this.owner.name.startsWith('server'));
  }

  private beginClosing(): void {
    this.isClosing = true;
    realTimers.endOfTurn(() => this.deliver());
  }
}
