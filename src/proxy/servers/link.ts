/**
 * Link: one attempt to connect to a server, the greeting, and then the open connection.
 *
 * An attempt cannot be cancelled. So an owner that gives one up, or loses the connection, forgets its link, and
 * later events of that link are ignored. The owner learns of the connection when all commands of the greeting are
 * answered without an error. No client's command is sent before that.
 */
import { asBuffer } from '../../base';
import type { Address, Connection, ConnectionHandler } from '../../net';
import { encodeCommand, NEED_MORE, REPLY, ReplyParser, replyTypes, type CommandArgument } from '../../resp';
import type { Group, Member } from '../../slots';
import { credentialsOf } from '../../views';
import type { ProxyNode } from '../proxy-node';

const ERROR_BYTES_MAX = 1024;
const HEARTBEAT_MS = 1000;

/** Opens a connection: `connect` of net, or a replacement in simulations and tests. */
export type Dial = (address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void) => void;

/** Commands, each of which must be answered without an error. */
export type Greeting = readonly (readonly CommandArgument[])[];

export interface LinkOwner {
  opened(): void;
  received(buffer: Uint8Array, start: number, end: number): void;
  giveUp(reason: string): void;
}

/** A link whose `owner` is null was forgotten. */
export class Link implements ConnectionHandler {
  connection: Connection | null = null;
  private readonly parser = new ReplyParser();
  private owed: number;

  constructor(
    public owner: LinkOwner | null,
    private readonly greeting: Greeting,
  ) {
    this.owed = greeting.length;
  }

  open(dial: Dial, { host, port }: Member): void {
    dial({ host, port }, this, (connection) => this.opened(connection));
  }

  private opened(connection: Connection): void {
    if (this.owner === null) {
      connection.destroy();
      return;
    }
    this.connection = connection;
    for (const command of this.greeting) connection.write(encodeCommand(command));
    if (this.owed === 0) this.owner.opened();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.owner === null) return;
    if (this.owed === 0) this.owner.received(buffer, start, end);
    else this.readGreeting(this.owner, buffer, start, end);
  }

  private readGreeting(owner: LinkOwner, buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    parser.feed(buffer, start, end);
    let answer = parser.next();
    for (; answer === REPLY; answer = parser.next()) {
      if (parser.kind === replyTypes.PUSH) continue;
      if (parser.kind === replyTypes.ERROR) {
        const text = errorOf(parser);
        owner.giveUp(text.includes('DB index') ? "it has fewer databases than the setting 'databases' says" : text);
        return;
      }
      if (--this.owed === 0) {
        owner.opened();
        return;
      }
    }
    if (answer !== NEED_MORE) owner.giveUp(`it broke the protocol: ${parser.errorText}`);
  }

  /** Closes the connection and ignores everything that still comes. */
  forget(): void {
    this.owner = null;
    this.connection?.destroy();
  }

  closed(error: Error | null): void {
    const { owner } = this;
    this.owner = null;
    owner?.giveUp(error === null ? 'it closed the connection' : error.message);
  }
}

/**
 * What the silence of a server means; null while it is normal. A `dead` server is given up, a `stalled` one gets no more
 * commands from the shared connection, and an `idle` one is due for a heartbeat.
 */
export function silenceOf({ settings }: ProxyNode, silentMs: number, owed: number): 'dead' | 'stalled' | 'idle' | null {
  if (owed === 0) return silentMs > HEARTBEAT_MS ? 'idle' : null;
  if (silentMs > (settings.values['server-timeout'] || Infinity)) return 'dead';
  return silentMs > (settings.values['breaker-timeout'] || Infinity) ? 'stalled' : null;
}

/** The first commands on each connection to a server. */
export function loginOf({ external, settings }: ProxyNode, protocol: 2 | 3, server: Member): Greeting {
  const { login } = credentialsOf(settings.values, external.isAt(server));
  return protocol === 3 ? [...login, ['HELLO', 3]] : login;
}

/** The first commands on a shared connection. */
export function greetingOf(node: ProxyNode, protocol: 2 | 3, group: Group): Greeting {
  const { databases } = node.settings.values;
  const selects = databases > 1 ? [databases - 1, 0].map((index) => ['SELECT', index]) : [];
  return [...loginOf(node, protocol, group.master!), ...epochOf(group), ...selects];
}

/** Tells a cache-server the epoch by which commands are sent to it. It answers STALEEPOCH if it knows a higher one. */
export function epochOf({ engine, epoch, id }: Group): Greeting {
  return engine === 'slotcache' ? [['SLOTCACHE', 'EPOCH', id, epoch]] : [];
}

/** Returns the text of the error reply that `parser` has found. */
export function errorOf({ buffer, start, end }: ReplyParser): string {
  return asBuffer(buffer).toString('utf8', start + 1, Math.min(end - 2, start + ERROR_BYTES_MAX));
}
