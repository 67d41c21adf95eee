/**
 * NativeListener: accepts the connections of a TCP port over the addon.
 */
import { realTimers } from '../../base';
import type { Address, Connection, ConnectionHandler, Listener } from '../connection';
import type { ListenOptions } from '../sockets';
import { READ, WOULD_BLOCK } from './addon';
import { NativeConnection } from './connection';
import type { Polled, Poller } from './poller';

/** About a millisecond of accepting. The rest of a burst follows in the next turn. */
const ACCEPTS_MAX = 64;
/** The errno of a connection that was reset while it waited. */
const ABORTED = -103;
/** After any other error, such as a lack of descriptors. Without a pause, it would repeat in every turn. */
const PAUSE_MS = 50;

export class NativeListener implements Listener, Polled {
  readonly kind = 'tcp';
  addedInTurn = 0;
  private isOpen = true;
  private keepAliveSeconds: number | null = null;
  /** False while connections may be waiting that have inherited other options. */
  private areOptionsInherited = false;

  constructor(
    private readonly poller: Poller,
    private readonly fd: number,
    readonly address: Address,
    private readonly options: ListenOptions,
    private readonly accept: (connection: Connection) => ConnectionHandler,
  ) {
    poller.add(fd, this);
  }

  ready(): void {
    const { addon } = this.poller;
    const { keepAliveSeconds = 0 } = this.options;
    if (keepAliveSeconds !== this.keepAliveSeconds) {
      addon.tune(this.fd, keepAliveSeconds);
      this.keepAliveSeconds = keepAliveSeconds;
      this.areOptionsInherited = false;
    }
    for (let i = 0; i < ACCEPTS_MAX && this.isOpen; i++) {
      const fd = addon.accept(this.fd);
      if (fd < 0) {
        if (fd === WOULD_BLOCK) this.areOptionsInherited = true;
        else if (fd !== ABORTED) this.pause();
        return;
      }
      if (!this.areOptionsInherited) addon.tune(fd, keepAliveSeconds);
      const connection = new NativeConnection(this.poller, fd, null);
      connection.handler = this.accept(connection);
    }
  }

  private pause(): void {
    const { addon } = this.poller;
    addon.watch(this.fd, 0);
    const resume = (): void => {
      if (this.isOpen && addon.watch(this.fd, READ) < 0) this.pause();
    };
    realTimers.after(PAUSE_MS, resume, true);
  }

  close(): Promise<void> {
    if (this.isOpen) this.poller.close(this.fd);
    this.isOpen = false;
    return Promise.resolve();
  }
}
