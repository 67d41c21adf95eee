/**
 * Reserve: lets the daemons of a cluster and cachectl into a node whose `maxclients` is reached.
 *
 * These *insiders* begin each connection with an empty line, which every version and every Redis ignores. A full node waits for
 * the first byte of a new connection, and refuses all others then. The line is no password: an insider logs in as usual.
 */
import { openFilesMax, type Timers } from '../base';
import { rejectConnection, TOO_MANY_CLIENTS } from './admission';
import type { Connection, ConnectionHandler } from './connection';
import { RESERVED_FILES } from './open-files';
import type { Network } from './transport';

export const INSIDER_MARK = Buffer.from('\n');
const MARK_MS_MAX = 1000;
/** The oldest silent connection gives way to a new one. */
const SILENT_MAX = RESERVED_FILES / 4;
const ADMITTED_MAX = 1024;

/** The network for connections to the nodes of one's own cluster. */
export function asInsider(network: Network): Network {
  return {
    ...network,
    listen: (...args) => network.listen(...args),
    connect(address, handler, opened, tls) {
      const greet = (connection: Connection): void => {
        connection.write(INSIDER_MARK);
        opened(connection);
      };
      network.connect(address, handler, greet, tls);
    },
  };
}

export interface ReserveHost {
  /** How many connections the node has. */
  count(): number;
  rejected(): void;
}

export class Reserve {
  /** The open connections that it has let in. */
  admitted = 0;
  /** How to refuse each connection that has said nothing yet, oldest first. */
  private readonly silent = new Set<() => void>();

  constructor(
    private readonly timers: Timers,
    private readonly host: ReserveHost,
  ) {}

  /** Takes a connection for which `maxclients` has no room. @param admit treats it as if the node had room */
  take(connection: Connection, admit: () => ConnectionHandler): ConnectionHandler {
    const { host, silent } = this;
    let handler: ConnectionHandler | null = null;
    let isAdmitted = false;
    const endWait = (): void => {
      cancel();
      silent.delete(refuse);
    };
    const refuse = (): void => {
      endWait();
      host.rejected();
      handler = rejectConnection(connection, TOO_MANY_CLIENTS);
    };
    const cancel = this.timers.after(MARK_MS_MAX, refuse);
    if (silent.size >= SILENT_MAX) [...silent][0]();
    silent.add(refuse);
    return {
      received: (buffer, start, end) => {
        if (handler === null) {
          if (buffer[start] !== INSIDER_MARK[0] || !this.hasRoom) return refuse();
          endWait();
          isAdmitted = true;
          this.admitted++;
          handler = admit();
        }
        handler.received(buffer, start, end);
      },
      drained: () => handler?.drained?.(),
      inputEnded: () => handler?.inputEnded?.() === true,
      closed: (error) => {
        endWait();
        if (isAdmitted) this.admitted--;
        handler?.closed(error);
      },
    };
  }

  /** Half of the reserved files stay free for saves. */
  private get hasRoom(): boolean {
    return this.admitted < ADMITTED_MAX && this.host.count() < openFilesMax() - RESERVED_FILES / 2;
  }
}
