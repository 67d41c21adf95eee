/**
 * Caller sends a command to the config servers of a list until one of them answers.
 *
 * Any config server will do, because each passes on to the leader what only the leader can decide. If one is
 * down, or cut off from the majority, the next one is tried. A change carries a request id (ONCE), which is the
 * same each time it is sent. It can therefore be sent again when its outcome is unknown, and is still applied
 * only once. A command without a request id is not sent again if a server may have received it.
 */
import { randomUUID } from 'node:crypto';
import { CacheError, realTimers, Settings, sleep, within } from '../../base';
import {
  addressText,
  Client,
  clientTls,
  listenerSettings,
  type Address,
  type ClientEvents,
  type TlsContext,
} from '../../net';
import type { Reply } from '../../resp';
import { EXIT, Failure } from './failure';

export interface TlsFlags {
  readonly tls?: boolean;
  readonly cacert?: string;
  readonly cert?: string;
  readonly key?: string;
}

export interface CallerOptions {
  readonly servers: readonly Address[];
  /** '' if there is none. */
  readonly password: string;
  readonly tls: TlsContext | null;
  /** Time limit for a whole call, retries included. */
  readonly timeoutMs: number;
}

/**
 * Whether a call may be sent again after its outcome is unknown. `with-id` adds a request id, so that a server
 * applies it once.
 */
export type Retry = 'always' | 'with-id' | 'never';

const GREETING_MS_MAX = 2000;
const LATE = { message: 'no reply in time' };
const PAUSE_MS = 100;
/** Prefixes of the error replies of a config server that cannot decide at the moment. */
const CANNOT_DECIDE = ['NOQUORUM', 'UNKNOWNOUTCOME'];

export class Caller {
  private client: Client | null = null;
  private isOpen = false;
  private next = 0;

  constructor(
    private readonly options: CallerOptions,
    private readonly events: ClientEvents = {},
  ) {}

  /** The server of the present connection, or the one that is tried next. */
  private get server(): string {
    return addressText(this.options.servers[this.next]);
  }

  /** Resolves with the reply. Rejects with a Failure: `refused` or `unreachable`. */
  call(words: readonly string[], retry: Retry): Promise<Reply> {
    const sent = retry === 'with-id' ? ['ONCE', randomUUID(), ...words] : words;
    return this.attempt((client) => client.command(...sent), retry);
  }

  /**
   * Subscribes to pushed messages. Resolves when a server has accepted the command, even if it sends no reply
   * to it. After this, the caller cannot be used for calls.
   */
  async subscribe(...words: string[]): Promise<void> {
    await this.attempt((client) => Promise.race([client.command(...words), client.command('PING')]), 'always');
  }

  /** Closes the connection. The next call opens another. */
  close(): void {
    this.isOpen = false;
    void this.client?.close();
    this.client = null;
  }

  private async attempt(send: (client: Client) => Promise<Reply>, retry: Retry): Promise<Reply> {
    const deadlineMs = performance.now() + this.options.timeoutMs;
    const reasons = new Map<string, string>();
    let mayBeDone = false;
    for (;;) {
      const leftMs = deadlineMs - performance.now();
      if (leftMs <= 0) throw unanswered(reasons, mayBeDone);
      let isSent = false;
      try {
        const client = await this.connected(Math.min(leftMs, GREETING_MS_MAX));
        isSent = true;
        return await within(realTimers, deadlineMs - performance.now(), LATE, send(client));
      } catch (error) {
        if (!(error instanceof CacheError)) throw error;
        const prefix = error.message.split(' ', 1)[0];
        if (error.code === 'REPLY' && !(CANNOT_DECIDE.includes(prefix) && retry !== 'never')) {
          // Of all nodes, only config servers know STATUS.
          const isStranger = isUnknownCommand(error) && (!isSent || (await this.lacksStatus()));
          const stranger = `${this.server} is not a config server; --servers takes those, usually on port 6390`;
          throw new Failure(EXIT.refused, isStranger ? stranger : error.message, { cause: error });
        }
        if (isSent && retry === 'never') {
          const unknown = `the outcome is unknown: ${this.server}: ${error.message}`;
          throw new Failure(EXIT.refused, unknown, { cause: error });
        }
        mayBeDone ||= isSent && retry === 'with-id' && prefix !== 'NOQUORUM';
        // For a failed connection the cause is enough, because the output names the server anyway.
        reasons.set(this.server, error.cause instanceof Error ? error.cause.message : error.message);
        this.turnToNext();
        // Every server was tried. Waits a little, because the reason (an election, for example) may pass.
        if (this.next === 0) await sleep(realTimers, Math.min(PAUSE_MS, Math.max(0, deadlineMs - performance.now())));
      }
    }
  }

  private lacksStatus(): Promise<boolean> {
    return within(realTimers, GREETING_MS_MAX, LATE, this.client!.command('STATUS')).then(
      () => false,
      isUnknownCommand,
    );
  }

  /** Drops the connection and continues with the next server of the list. */
  private turnToNext(): void {
    this.close();
    this.next = (this.next + 1) % this.options.servers.length;
  }

  private async connected(withinMs: number): Promise<Client> {
    if (this.client !== null && this.isOpen) return this.client;
    const { servers, password, tls } = this.options;
    let client: Client | null = null;
    const closed = (error: Error | null): void => {
      // A connection that this side has abandoned does not count as lost.
      if (client === null || this.client !== client) return;
      this.isOpen = false;
      this.events.closed?.(error);
    };
    const connecting = Client.connect(servers[this.next], realTimers, { ...this.events, closed }, {}, tls);
    client = await within(realTimers, withinMs, LATE, connecting);
    this.client = client;
    const greeting = client.command('HELLO', 3, ...(password === '' ? [] : ['AUTH', 'default', password]));
    await within(realTimers, withinMs, LATE, greeting);
    this.isOpen = true;
    return client;
  }
}

function isUnknownCommand({ message }: Error): boolean {
  return message.startsWith('ERR unknown command');
}

function unanswered(reasons: ReadonlyMap<string, string>, mayBeDone: boolean): Failure {
  const lines = Array.from(reasons, ([server, reason]) => `  ${server}: ${reason}`);
  const outcome = mayBeDone ? 'the outcome is unknown' : 'no config server could reply in time';
  return new Failure(mayBeDone ? EXIT.refused : EXIT.unreachable, [`${outcome}:`, ...lines].join('\n'));
}

/** @throws CacheError BAD_SETTING: a file is missing or invalid */
export function tlsOf({ tls, cacert = '', cert = '', key = '' }: TlsFlags): TlsContext | null {
  if (tls !== true) return null;
  const settings = new Settings(listenerSettings(0));
  settings.assign({ 'tls-ca-cert-file': cacert, 'tls-client-cert-file': cert, 'tls-client-key-file': key });
  return clientTls(settings.values);
}
