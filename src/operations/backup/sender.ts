/**
 * Sender: sends the commands of a restore, and repeats those that meet a failure which may pass.
 */
import { backOffMs, CacheError, MINUTE_MS, quote, within, type World } from '../../base';
import type { Client } from '../../net';
import type { CommandArgument, Reply } from '../../resp';
import { rest } from '../context';

/** A connection, or a function that opens a new one after each failure. Replies must be binary. */
export type Target = Client | ((options: { binary: true }) => Promise<Client>);
export type Command = readonly CommandArgument[];
export type Answer = Reply | CacheError;

const PASSING_REPLY = /^(UNKNOWNOUTCOME|CLUSTERDOWN|TRYAGAIN|LOADING|BUSY|NOREPLICAS|MASTERDOWN|READONLY)\b/;
const LOST_CONNECTION = ['CLOSED', 'CONNECT_FAILED', 'TIMEOUT'];
/** The pauses between these tries add up to half a minute. */
const TRIES = 12;
const ANSWER_MS_MAX = 5 * MINUTE_MS;
const KEY_BYTES_SHOWN = 60;

export class Sender {
  /** How often commands were sent again. */
  repetitions = 0;
  private client: Client | null = null;
  private database: number | null = null;

  constructor(
    readonly world: World,
    private readonly target: Target,
    readonly signal: AbortSignal,
  ) {}

  /** Returns the replies or errors of commands that may run twice. The database must exist, also if there are none. */
  async ask(database: number, commands: readonly Command[]): Promise<Answer[]> {
    const answers: Answer[] = [];
    let open = [...commands.keys()];
    for (let failures = 0; ; failures++) {
      const sent = failures === 0 ? commands : open.map((at) => commands[at]);
      const replies = await this.askOnce(database, sent);
      if (Array.isArray(replies)) {
        for (const [i, at] of open.entries()) answers[at] = replies[i];
        open = open.filter((at) => isPassing(answers[at]));
        if (open.length === 0) return answers;
      }
      const { message } = Array.isArray(replies) ? (answers[open[0]] as CacheError) : replies;
      if (failures + 1 === TRIES) throw new CacheError('UNKNOWN_OUTCOME', message);
      this.repetitions++;
      this.world.log('notice', `A restore sends some keys again, because ${message}`);
      await rest(this, backOffMs(100, 5000, failures));
    }
  }

  /** Rejects for an error reply too. */
  async command(database: number, ...command: CommandArgument[]): Promise<Reply> {
    const [answer] = await this.ask(database, [command]);
    if (answer instanceof CacheError) throw answer;
    return answer;
  }

  /** Repeats nothing. If the connection is lost, it returns that error in place of the replies. */
  async askOnce(database: number, commands: readonly Command[]): Promise<Answer[] | CacheError> {
    const { target } = this;
    try {
      if (this.client === null) {
        this.client = typeof target === 'function' ? await target({ binary: true }) : target;
        // A replica may be late. A single server refuses this command, which does no harm.
        await this.send([['READWRITE']]);
      }
      if (database !== this.database) {
        // The reply is awaited, because after a refused SELECT the keys would replace those of another database.
        const [reply] = await this.send([['SELECT', database]]);
        if (reply instanceof CacheError && isPassing(reply)) return reply;
        if (reply instanceof CacheError)
          throw new CacheError('REPLY', `the cluster refused database ${database}: ${reply.message}`);
        this.database = database;
      }
      return await this.send(commands);
    } catch (error) {
      if (!(error instanceof CacheError && LOST_CONNECTION.includes(error.code)) || typeof target !== 'function')
        throw error;
      this.close();
      return error;
    }
  }

  /** Closes only a connection that it has opened. */
  close(): void {
    if (this.client !== this.target) void this.client?.close();
    this.client = null;
    this.database = null;
  }

  private send(commands: readonly Command[]): Promise<Answer[]> {
    const { signal, world } = this;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', abort, { once: true });
      within(world.timers, ANSWER_MS_MAX, 'the cluster', this.client!.pipeline(commands))
        .then(resolve, reject)
        .finally(() => signal.removeEventListener('abort', abort));
    });
  }
}

export function isPassing(answer: Answer): boolean {
  return answer instanceof CacheError && PASSING_REPLY.test(answer.message);
}

export function isOutOfMemory(answer: Answer): boolean {
  return answer instanceof CacheError && /\bOOM\b/.test(answer.message);
}

export function keyText(database: number, key: Uint8Array): string {
  return quote(key.subarray(0, KEY_BYTES_SHOWN)) + (database === 0 ? '' : ` in database ${database}`);
}
