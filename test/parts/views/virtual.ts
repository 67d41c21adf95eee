/**
 * A virtual clock with timers, and fake config servers for a ViewLink. Time passes only when a test says so.
 */
import { Random, realWorld, type LogLevel, type Timers, type World } from '../../../src/base';
import { addressText, type Address, type Connection, type ConnectionHandler } from '../../../src/net';
import { COMMAND, CommandParser, defaultProtocolLimits } from '../../../src/resp';
import type { Connect } from '../../../src/parts/views';
import { OLDEST_LEVEL } from '../../../src/slots';
import { VirtualTime as PlainTime } from '../../sim/virtual-time';

/** Virtual time with a World whose log is kept. */
export class VirtualTime extends PlainTime {
  override nowMs = 1000;
  readonly log: [LogLevel, string][] = [];
  readonly world: World = realWorld({
    clock: this.clock,
    timers: this.timers,
    random: new Random(7),
    log: (level, message) => void this.log.push([level, message]),
  });

  pass(durationMs: number): void {
    this.run(durationMs);
  }
}

/** One connection to a fake server, whose method `answer` determines the replies. */
export class FakeSession {
  isOpen = true;
  readonly connection: Connection;
  private readonly parser = new CommandParser(defaultProtocolLimits());
  /** What has arrived during a silence. TCP loses nothing in the middle, so it is read with the next command. */
  private readonly unread: Buffer[] = [];
  /** Messages to the client. They arrive in order. */
  private readonly onTheWay: { readonly bytes: Buffer; isDue: boolean }[] = [];

  constructor(
    readonly server: FakeServer,
    private readonly client: ConnectionHandler,
  ) {
    const refuse = (): void => this.close();
    this.connection = {
      remoteAddress: addressText(server.address),
      localAddress: '10.0.0.9:50000',
      isLocal: false,
      unsentBytes: 0,
      write: (bytes) => {
        const copy = Buffer.from(bytes);
        server.time.timers.after(server.delayMs, () => this.received(copy));
        return true;
      },
      pauseReading: refuse,
      resumeReading: refuse,
      end: refuse,
      finish: refuse,
      destroy: refuse,
    };
  }

  close(): void {
    if (!this.isOpen) return;
    this.isOpen = false;
    this.server.time.timers.after(0, () => this.client.closed(null));
  }

  send(text: string, extraDelayMs = 0): void {
    if (!this.isOpen) return;
    const message = { bytes: Buffer.from(text), isDue: false };
    this.onTheWay.push(message);
    this.server.time.timers.after(this.server.delayMs + extraDelayMs, () => {
      message.isDue = true;
      while (this.isOpen && this.onTheWay[0]?.isDue) {
        const { bytes } = this.onTheWay.shift()!;
        this.client.received(bytes, 0, bytes.length);
      }
    });
  }

  push(version: number, parts: object = {}): void {
    const json = JSON.stringify({ version, level: OLDEST_LEVEL, groups: [], slots: [], ...parts });
    this.send(`>3\r\n$4\r\nview\r\n:${version}\r\n$${json.length}\r\n${json}\r\n`);
  }

  private received(bytes: Buffer): void {
    if (!this.isOpen) return;
    const { parser, server } = this;
    this.unread.push(bytes);
    if (server.state === 'silent') return;
    const all = Buffer.concat(this.unread.splice(0));
    parser.feed(all, 0, all.length);
    while (parser.next() === COMMAND) {
      const words = Array.from({ length: parser.argc }, (_, i) =>
        Buffer.from(parser.buffer.subarray(parser.starts[i], parser.ends[i])).toString(),
      );
      server.heard.push(words.join(' '));
      const answer = server.answer(words);
      if (answer !== null) this.send(answer, words[0] === 'LEASE' ? server.replyDelayMs : 0);
    }
  }
}

export class FakeServer {
  /** `silent`: accepts connections and never replies. `gone`: packets are lost. */
  state: 'up' | 'silent' | 'refusing' | 'gone' = 'up';
  /** The delay in each direction. */
  delayMs = 1;
  /** How much longer the reply to a renewal takes. Later replies wait for it. */
  replyDelayMs = 0;
  version = '0.6.0';
  readonly heard: string[] = [];
  readonly sessions: FakeSession[] = [];
  /** The reply to renewals. The replies to other commands are fixed. */
  renewal = '*2\r\n:800\r\n:1\r\n';

  constructor(
    readonly time: { readonly timers: Timers },
    readonly address: { readonly host: string; readonly port: number },
  ) {}

  answer(words: readonly string[]): string | null {
    const [name, verb] = words;
    if (name === 'HELLO') return `%2\r\n+proto\r\n:3\r\n+version\r\n+${this.version}\r\n`;
    if (name === 'VIEW') return verb === 'ACK' ? null : '+OK\r\n';
    if (name === 'LEASE') return this.renewal;
    return '+OK\r\n';
  }

  accept(client: ConnectionHandler, opened: (connection: Connection) => void): void {
    if (this.state === 'gone') return;
    this.time.timers.after(this.delayMs, () => {
      if (this.state === 'refusing') return client.closed(new Error('connection refused'));
      const session = new FakeSession(this, client);
      this.sessions.push(session);
      opened(session.connection);
    });
  }

  /** Simulates the death of the process. */
  die(): void {
    this.state = 'refusing';
    for (const session of this.sessions) session.close();
  }
}

/** Returns three fake config servers and a function that connects to them. */
export function fakeConfigServers(time: { readonly timers: Timers }): { servers: FakeServer[]; connect: Connect } {
  const servers = [1, 2, 3].map((i) => new FakeServer(time, { host: `config${i}`, port: 6390 }));
  const connect: Connect = (address: Address, handler, opened) => {
    servers.find((server) => addressText(server.address) === addressText(address))!.accept(handler, opened);
  };
  return { servers, connect };
}
