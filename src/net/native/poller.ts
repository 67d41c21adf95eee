/**
 * Poller: passes the events of the addon's epoll instance to the sockets, in one call into JavaScript for all of them.
 *
 * Events are level-triggered. So if a handler throws, the sockets after it lose nothing: they are reported again.
 */
import type * as net from 'node:net';
import { loadAddon, type Addon } from './addon';

const EVENTS_MAX = 1024;
/** The errno for a socket without a descriptor. */
const BAD_DESCRIPTOR = -9;

export interface Polled {
  /** `events` may be out of date, because the handler of another socket has run since they were collected. */
  ready(events: number): void;
}

export class Poller {
  readonly addon: Addon;
  /** By descriptor. A new socket may get an event of the closed one that had its number; it then finds nothing to do. */
  private readonly sockets: (Polled | null)[] = [];
  private readonly events = new Int32Array(2 * EVENTS_MAX);

  /** @throws Error if the addon does not run here */
  constructor(file?: string) {
    this.addon = loadAddon(() => this.dispatch(), file);
  }

  /** Copies the descriptor of a socket or a server, which the caller must close next. Returns the copy, or an errno. */
  adopt(from: net.Socket | net.Server): number {
    const fd = (from as { _handle?: { fd?: unknown } | null })._handle?.fd;
    return typeof fd === 'number' ? this.addon.adopt(fd) : BAD_DESCRIPTOR;
  }

  add(fd: number, socket: Polled): void {
    while (this.sockets.length <= fd) this.sockets.push(null);
    this.sockets[fd] = socket;
  }

  close(fd: number): void {
    this.sockets[fd] = null;
    this.addon.close(fd);
  }

  private dispatch(): void {
    const { events, sockets } = this;
    const count = this.addon.collect(events);
    for (let i = 0; i < count; i++) sockets[events[2 * i]]?.ready(events[2 * i + 1]);
  }
}
