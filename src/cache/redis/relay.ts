/**
 * Relay: a port of this machine that leads to the server of a project, for clients that take only an address.
 *
 * Each client gets a Passage of its own, and reconnects as usual when that ends. The relay has a password of its own, and logs in
 * at the server by itself, also under TLS. So a client needs no setting besides the URL.
 */
import { randomBytes, timingSafeEqual } from 'node:crypto';
import { MIB, Output, realTimers, stringOfBytes } from '../../base';
import { listen, type Address, type Connection, type ConnectionHandler, type Listener } from '../../net';
import { COMMAND, CommandParser, encodeCommand, NEED_MORE, NO_LIMITS, type ReceivedCommand } from '../../resp';
import type { Destination } from './destination';
import { Passage } from './passage';
import { nameOf } from './tally';

/** One side is not read while the other has so many bytes to send. */
const UNSENT_BYTES_MAX = MIB;
/** For so long, a client may stay without a login, and a server may answer a client that has left. */
const LINGER_MS = 10_000;
const NO_AUTH = '-NOAUTH Authentication required.\r\n';
const WRONG_PASSWORD = '-WRONGPASS invalid username-password pair or user is disabled.\r\n';
const [LETTER_A, LETTER_H, LOWER_CASE] = [97, 104, 32];

export interface RelayOptions {
  readonly address: Address;
  readonly password: string;
  /** Gets the reason why a client was not connected. */
  readonly report: (error: Error) => void;
  /** The listener does not keep the process alive. */
  readonly isQuiet?: boolean;
}

export function newPassword(): string {
  return randomBytes(16).toString('hex');
}

/** Each client that takes a URL understands this one. redis-cli needs the name of the user. */
export function urlOfRelay(port: number, password: string, database: number): string {
  return `redis://default:${password}@127.0.0.1:${port}${database === 0 ? '' : `/${database}`}`;
}

/** @throws CacheError LISTEN_FAILED (rejects) */
export function startRelay(destination: Destination, options: RelayOptions): Promise<Listener> {
  // Without `isExclusive`, the primary of node:cluster would listen in place of this worker.
  const how = { isExclusive: true, isQuiet: options.isQuiet === true };
  return listen(options.address, how, (client) => new Visitor(client, destination, options));
}

class Visitor implements ConnectionHandler {
  private readonly parser = Object.assign(new CommandParser(NO_LIMITS), { authenticated: false });
  private readonly toClient = new Output();
  private readonly toServer = new Output();
  private state: 'unknown' | 'connecting' | 'open' | 'ended' = 'unknown';
  /** Whether the client has closed its connection. */
  private isGone = false;
  private cancelTimer = realTimers.after(LINGER_MS, () => this.client.destroy());
  private readonly passage = new Passage({
    deliver: (buffer, start, end) => this.toClient.bytes(buffer, start, end),
    delivered: () => this.flushReplies(),
    drained: () => this.client.resumeReading(),
    ended: () => this.end(),
  });

  constructor(
    private readonly client: Connection,
    private readonly destination: Destination,
    private readonly options: RelayOptions,
  ) {}

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    if (this.state === 'ended') return;
    parser.feed(buffer, start, end);
    let result = NEED_MORE;
    while ((result = parser.next()) === COMMAND) {
      const letter = parser.buffer[parser.starts[0]] | LOWER_CASE;
      const length = parser.ends[0] - parser.starts[0];
      const mayLogIn = (letter === LETTER_A && length === 4) || (letter === LETTER_H && length === 5);
      if (mayLogIn && this.takeLogin()) continue;
      if (this.state === 'unknown') this.say(NO_AUTH);
      else this.pass(parser, parser.buffer, parser.commandStart, parser.commandEnd);
    }
    if (this.state === 'unknown' || this.state === 'connecting') this.flushReplies();
    else this.flushCommands();
    if (this.toServer.length > UNSENT_BYTES_MAX) this.client.pauseReading();
    if (result === NEED_MORE) return;
    if (this.passage.tally.awaited === 0) this.say(`-ERR ${parser.errorText}\r\n`);
    this.passage.closed(null);
  }

  drained(): void {
    this.passage.connection?.resumeReading();
  }

  /** An open server gets all that the client has sent. Nothing is sent later, because the client may have repeated it. */
  closed(): void {
    const { passage } = this;
    this.isGone = true;
    this.cancelTimer();
    this.toClient.clear();
    if (this.state !== 'open') return passage.closed(null);
    passage.connection!.resumeReading();
    passage.connection!.finish();
    this.cancelTimer = realTimers.after(LINGER_MS, () => passage.lose('its client has left'));
  }

  private pass(command: ReceivedCommand, buffer: Uint8Array, start: number, end: number): void {
    this.passage.tally.add(command);
    this.toServer.bytes(buffer, start, end);
  }

  /** Returns false unless the command has the relay's password, or is the attempt of a client that is not logged in. */
  private takeLogin(): boolean {
    const { parser } = this;
    const { argc, buffer, ends, starts } = parser;
    const name = nameOf(parser);
    if (name !== 'auth' && name !== 'hello') return false;
    const words = Array.from({ length: argc }, (_, i) => buffer.subarray(starts[i], ends[i]));
    const option = words.findIndex((word, i) => i > 1 && stringOfBytes(word).toLowerCase() === 'auth');
    const given = name === 'auth' ? words.at(-1) : option < 0 ? undefined : words.at(option + 2);
    const password = Buffer.from(this.options.password);
    if (given?.length !== password.length || !timingSafeEqual(given, password)) {
      if (this.state === 'unknown') this.say(given === undefined ? NO_AUTH : WRONG_PASSWORD);
      return this.state === 'unknown';
    }
    if (this.state === 'unknown') this.connect();
    // The server answers in its turn, so that the replies keep their order. Without a password, it takes any for the user default.
    const login = ['AUTH', ...(this.destination.login ?? ['default', 'none'])];
    const bytes = encodeCommand(
      name === 'auth' ? login : [...words.slice(0, option), ...login, ...words.slice(option + 3)],
    );
    this.pass(parser, bytes, 0, bytes.length);
    return true;
  }

  private connect(): void {
    this.state = 'connecting';
    this.parser.authenticated = true;
    this.cancelTimer();
    this.destination.connect(this.passage).then(
      () => {
        if (this.state !== 'connecting') return;
        this.state = 'open';
        this.client.resumeReading();
        this.flushCommands();
      },
      (error: Error) => {
        if (this.state === 'ended') return;
        this.options.report(error);
        // Nothing has run. A client takes a closed connection for an outage, but an error for a wrong login, and would give up.
        this.end();
      },
    );
  }

  private say(reply: string): void {
    this.toClient.constant(Buffer.from(reply));
  }

  private flushCommands(): void {
    const { passage } = this;
    passage.writes++;
    this.toServer.flush(passage.connection!);
    if (passage.connection!.unsentBytes > UNSENT_BYTES_MAX) this.client.pauseReading();
  }

  private flushReplies(): void {
    const { client } = this;
    if (this.isGone) return this.toClient.clear();
    this.toClient.flush(client);
    if (client.unsentBytes <= UNSENT_BYTES_MAX) return;
    if (this.passage.connection === null) client.destroy();
    else this.passage.connection.pauseReading();
  }

  /** After a plain close, bytes that the client still sends would reset the connection, and it could miss its errors. */
  private end(): void {
    const { client } = this;
    this.state = 'ended';
    this.cancelTimer();
    this.toServer.clear();
    if (this.isGone) return this.toClient.clear();
    this.toClient.flush(client);
    client.resumeReading();
    client.finish();
  }
}
