/**
 * Link: one attempt to connect to a server, the greeting, and then the open connection.
 *
 * An attempt cannot be cancelled. So a backend that gives one up, or loses the connection, forgets its link, and
 * later events of that link are ignored. The backend learns of the connection when all commands of the greeting are
 * answered without an error. No client's command is sent before that.
 */
import type { Address, Connection, ConnectionHandler } from '../../net';
import { encodeCommand, NEED_MORE, REPLY, ReplyParser, replyTypes, type CommandArgument } from '../../resp';
import type { Group } from '../../slots';
import type { Backend } from './backend';
import type { ProxySettings } from '../settings';

/** Opens a connection: `connect` of net, or a replacement in simulations and tests. */
export type Dial = (address: Address, handler: ConnectionHandler, opened: (connection: Connection) => void) => void;

/** Commands, each of which must be answered without an error. */
export type Greeting = readonly (readonly CommandArgument[])[];

/** A link whose `backend` is null was forgotten. */
export class Link implements ConnectionHandler {
  connection: Connection | null = null;
  private readonly parser = new ReplyParser();
  private owed: number;

  constructor(
    public backend: Backend | null,
    private readonly greeting: Greeting,
  ) {
    this.owed = greeting.length;
  }

  opened(connection: Connection): void {
    if (this.backend === null) {
      connection.destroy();
      return;
    }
    this.connection = connection;
    for (const command of this.greeting) connection.write(encodeCommand(command));
    if (this.owed === 0) this.backend.opened();
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    if (this.backend === null) return;
    if (this.owed === 0) this.backend.received(buffer, start, end);
    else this.readGreeting(this.backend, buffer, start, end);
  }

  private readGreeting(backend: Backend, buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    parser.feed(buffer, start, end);
    let answer = parser.next();
    for (; answer === REPLY; answer = parser.next()) {
      if (parser.kind === replyTypes.PUSH) continue;
      if (parser.kind === replyTypes.ERROR) {
        const text = errorOf(parser);
        backend.giveUp(text.includes('DB index') ? "it has fewer databases than the setting 'databases' says" : text);
        return;
      }
      if (--this.owed === 0) {
        backend.opened();
        return;
      }
    }
    if (answer !== NEED_MORE) backend.giveUp(`it broke the protocol: ${parser.errorText}`);
  }

  /** Closes the connection and ignores everything that still comes. */
  forget(): void {
    this.backend = null;
    this.connection?.destroy();
  }

  closed(error: Error | null): void {
    const { backend } = this;
    this.backend = null;
    backend?.lost(error === null ? 'it closed the connection' : error.message);
  }
}

/** Returns the first commands on a new connection to the master of `group`. */
export function greetingOf({ values }: ProxySettings, protocol: 2 | 3, group: Group): Greeting {
  const user = values['server-username'];
  const password = values['server-password'];
  const greeting: CommandArgument[][] = [];
  if (password !== '') greeting.push(user === '' ? ['AUTH', password] : ['AUTH', user, password]);
  if (protocol === 3) greeting.push(['HELLO', 3]);
  if (group.engine === 'slotcache') greeting.push(epochOf(group));
  const databases = values['databases'];
  if (databases > 1) greeting.push(['SELECT', databases - 1], ['SELECT', 0]);
  return greeting;
}

/** Tells a cache-server the epoch by which commands are sent to it. It answers STALEEPOCH if it knows a higher one. */
export function epochOf({ id, epoch }: Group): CommandArgument[] {
  return ['SLOTCACHE', 'EPOCH', id, epoch];
}

/** Returns the text of the error reply that `parser` has found. */
export function errorOf({ buffer, start, end }: ReplyParser): string {
  return Buffer.from(buffer.subarray(start + 1, end - 2)).toString();
}
