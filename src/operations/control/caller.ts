/**
 * Caller sends a command to the config servers of a list until one of them answers.
 *
 * Any config server will do, because each passes on to the leader what only the leader can decide. If one is
 * down, or cut off from the majority, the next one is tried. A change carries a request id (ONCE), which is the
 * same each time it is sent. It can therefore be sent again when its outcome is unknown, and is still applied
 * only once. A command without a request id is not sent again if a server may have received it.
 */
import { randomUUID } from 'node:crypto';
import { CacheError, pause, sleep, within, type Timers } from '../../base';
import { diagnose, type Client, type ClientEvents, type LoginNames } from '../../net';
import type { Reply } from '../../resp';
import { logIn, type NodeLogin } from '../login';
import { ConfigClient, plainOf, type Plain, type Retry } from './client';
import { isRefusal, Refusal, refusalOf } from './refusal';

export interface CallerOptions {
  readonly timers: Timers;
  readonly servers: readonly (NodeLogin & { readonly name: string })[];
  /** Time limit for a whole call, retries included. */
  readonly timeoutMs: number;
  /** Each server is asked only once, and has the whole time limit. This suits callers that try again by themselves. */
  readonly asksOnce?: boolean;
  /** With these names of its options, an error says what to do about a password or TLS. */
  readonly loginNames?: LoginNames;
}

const LATE = { message: 'no reply in time' };
const STATUS_MS_MAX = 2000;
const PAUSE_MS = 100;

export class Caller {
  readonly control = new ConfigClient((words, retry) => {
    const sent = retry === 'with-id' ? ['ONCE', randomUUID(), ...words] : words;
    return this.attempt((client) => client.command(...sent), retry).then(plainOf);
  });
  private connection: Promise<Client> | null = null;
  /** How many servers were given up. Calls that fail together give up only one. */
  private switches = 0;

  constructor(
    private readonly options: CallerOptions,
    private readonly events: ClientEvents = {},
  ) {}

  get isConnected(): boolean {
    return this.connection !== null;
  }

  /** Sends one request over a connection of its own. */
  static send(options: CallerOptions, words: readonly string[], retry: Retry): Promise<Plain> {
    const caller = new Caller(options);
    return caller.control.send(words, retry).finally(() => caller.close());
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
    this.connection?.then((client) => client.close()).catch(() => undefined);
    this.connection = null;
  }

  private async attempt(send: (client: Client) => Promise<Reply>, retry: Retry): Promise<Reply> {
    const { asksOnce = false, servers, timeoutMs, timers } = this.options;
    const ended = new AbortController();
    const deadline = pause(timers, timeoutMs, ended.signal).then(() => {
      ended.abort();
      throw new CacheError('TIMEOUT', LATE.message);
    });
    deadline.catch(() => undefined);
    const inTime = <Value>(promise: Promise<Value>): Promise<Value> =>
      asksOnce ? within(timers, timeoutMs, LATE, promise) : Promise.race([promise, deadline]);
    const reasons = new Map<string, string>();
    let mayBeDone = false;
    try {
      for (let tries = 0; asksOnce ? tries < servers.length : !ended.signal.aborted; tries++) {
        // Every server was tried. Waits a little, because the reason (an election, for example) may pass.
        if (tries > 0 && tries % servers.length === 0) await sleep(timers, PAUSE_MS);
        const { switches } = this;
        const { name } = this.server;
        let client: Client | null = null;
        try {
          client = await inTime(this.connected());
          return await inTime(send(client));
        } catch (thrown) {
          const error = await this.passing(refusalOf(thrown), name, client, retry);
          mayBeDone ||= client !== null && retry === 'with-id' && !isRefusal(error, 'no-quorum');
          // For a failed connection the cause is enough, because the output names the server anyway.
          if (!(ended.signal.aborted && reasons.has(name)))
            reasons.set(name, error.cause instanceof Error ? error.cause.message : error.message);
          if (this.switches !== switches) continue;
          this.close();
          this.switches++;
        }
      }
    } finally {
      // Without a reason, each call would make an error with a stack.
      ended.abort(null);
    }
    const lines = Array.from(reasons, ([server, reason]) => `${server}: ${this.explained(reason)}`);
    const outcome = mayBeDone ? 'the outcome is unknown' : 'no config server could reply in time';
    const text = asksOnce ? `${outcome}: ${lines.join('; ')}` : [`${outcome}:`, ...lines].join('\n  ');
    throw new Refusal(text, mayBeDone ? 'unknown-outcome' : 'unreachable');
  }

  private get server(): CallerOptions['servers'][number] {
    const { servers } = this.options;
    return servers[this.switches % servers.length];
  }

  private explained(reason: string): string {
    const { loginNames } = this.options;
    const found =
      loginNames === undefined || /^NOQUORUM|^UNKNOWNOUTCOME/.test(reason) ? null : diagnose(reason, loginNames);
    return found?.isRejection === true ? `${found.cause} (${reason}). ${found.remedy}` : reason;
  }

  /** Returns an error after which the next server is asked, and throws any other. `client` is null if nothing was sent. */
  private async passing(error: unknown, name: string, client: Client | null, retry: Retry): Promise<CacheError> {
    if (!(error instanceof CacheError)) throw error;
    if (isRefusal(error, 'unknown-command') && (client === null || (await this.lacksStatus(client))))
      throw new Refusal(`${name} is not a config server; --servers takes those, usually on port 6390`);
    if (error.code === 'REPLY' && (retry === 'never' || !isUndecided(error))) throw error;
    if (client !== null && retry === 'never')
      throw new Refusal(`the outcome is unknown: ${name}: ${error.message}`, 'unknown-outcome');
    return error;
  }

  /** Of all nodes, only config servers know STATUS. */
  private lacksStatus(client: Client): Promise<boolean> {
    return within(this.options.timers, STATUS_MS_MAX, LATE, client.command('STATUS')).then(
      () => false,
      (error: unknown) => isRefusal(refusalOf(error), 'unknown-command'),
    );
  }

  private connected(): Promise<Client> {
    if (this.connection !== null) return this.connection;
    const closed = (error: Error | null): void => {
      // A connection that this side has abandoned does not count as lost.
      if (this.connection !== connection) return;
      this.connection = null;
      this.events.closed?.(error);
    };
    const connection = logIn(this.options.timers, this.server, { events: { ...this.events, closed } });
    this.connection = connection;
    return connection;
  }
}

function isUndecided(error: unknown): boolean {
  return isRefusal(error, 'no-quorum', 'unknown-outcome');
}

/**
 * The client for a program that starts a cluster. On a slow machine, leaders change and nodes answer late although nothing
 * is broken, so a request is repeated.
 * @param patience gives each request a function that waits before the next attempt, or rejects to give up
 */
export function patientClient(
  send: (...words: string[]) => Promise<Plain>,
  patience: () => (reason: string) => Promise<void>,
): ConfigClient {
  return new ConfigClient(async (words, retry) => {
    const id = retry === 'with-id' ? ['ONCE', randomUUID()] : [];
    const wait = patience();
    for (;;) {
      try {
        return await send(...id, ...words);
      } catch (thrown) {
        const error = refusalOf(thrown);
        if (!isUndecided(error) && !isRefusal(error, 'late-node')) throw error;
        await wait((error as Refusal).message);
      }
    }
  });
}
