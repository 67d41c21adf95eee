/**
 * Passage: the connection of one client to its server. The commands and replies pass unchanged. When it ends, each command without
 * a reply gets an error (tally.ts).
 */
import type { Socket } from 'node:net';
import { CacheError } from '../../base';
import { systemNetwork, type Client, type Connection, type ConnectionHandler, type Network } from '../../net';
import { Tally, type Deliver } from './tally';
import type { Watch, Watched } from './watch';

/** The client's side. */
export interface PassageEvents {
  /** Gets whole replies. */
  readonly deliver: Deliver;
  /** Follows the calls of `deliver` for one read. */
  delivered(): void;
  drained?(): void;
  /** Returns other errors than the usual ones for the commands without a reply. */
  errorsOf?(tally: Tally): Buffer;
  /** Follows the errors for the commands without a reply. */
  ended(cause: Error | null): void;
}

/** TCP finds a silent machine after 5 s, also while a connection only waits. */
const KEEP_ALIVE = [true, 2000, 1000, 3] as const;

export class Passage implements ConnectionHandler, Watched {
  readonly tally = new Tally();
  connection: Connection | null = null;
  socket: Socket | null = null;
  localPort = 0;
  reads = 0;
  /** The sender counts them. */
  writes = 0;
  isEnded = false;
  /** The client that logs in gets the events at first. */
  private greeter: ConnectionHandler | null = null;
  private unwatch: (() => void) | null = null;

  constructor(private readonly events: PassageEvents) {}

  get awaitedWrites(): number {
    return this.tally.awaited > 0 ? this.writes : 0;
  }

  /** Opens a connection for `greet`, which may log in, and takes it over when that resolves. A failed attempt can be repeated. */
  async dial(greet: (network: Network) => Promise<Client>, watch: Watch): Promise<void> {
    if (this.isEnded) throw new CacheError('BAD_SETTING', 'the client has left');
    let opened: Connection | null = null;
    let isClosed = false;
    const connect: Network['connect'] = (address, greeter, established, tls) => {
      this.greeter = greeter;
      const handler: ConnectionHandler = {
        dialing: (socket) => this.prepare(socket),
        received: (buffer, start, end) => (this.greeter ?? this).received(buffer, start, end),
        drained: () => this.events.drained?.(),
        closed: (cause) => {
          isClosed = true;
          (this.connection !== null && this.connection === opened ? this : greeter).closed(cause);
        },
      };
      systemNetwork.connect(address, handler, (connection) => established((opened = connection)), tls);
    };
    try {
      await greet({ ...systemNetwork, connect });
      if (isClosed || this.isEnded) throw new CacheError('CLOSED', 'the connection is closed');
    } catch (error) {
      (opened ?? this.socket)?.destroy();
      throw error;
    }
    this.greeter = null;
    this.connection = opened;
    this.unwatch = watch.add(this);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.isEnded) return;
    this.reads++;
    const isValid = this.tally.take(buffer, start, end, this.events.deliver);
    this.events.delivered();
    if (!isValid) this.lose('it has sent something else than RESP');
  }

  closed(cause: Error | null): void {
    if (this.isEnded) return;
    this.isEnded = true;
    this.unwatch?.();
    (this.connection ?? this.socket)?.destroy();
    const errors = this.events.errorsOf?.(this.tally) ?? this.tally.errors();
    if (errors.length > 0) this.events.deliver(errors, 0, errors.length);
    this.events.ended(cause);
  }

  lose(reason: string): void {
    // After a plain close, the system would go on sending. A write could then run long after its error, and after newer ones.
    this.connection?.kernel?.reset();
    this.closed(new CacheError('CLOSED', `the connection to the server is lost: ${reason}`));
  }

  private prepare(socket: Socket): void {
    this.socket = socket;
    const tune = (): void => {
      this.localPort = socket.localPort ?? 0;
      if (this.localPort !== 0) socket.setKeepAlive(...KEEP_ALIVE);
    };
    // The native transport takes the socket away when it opens.
    socket.prependListener('connect', tune);
  }
}
