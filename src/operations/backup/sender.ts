/**
 * Sender: sends the commands of a restore, and repeats them after a failure that may pass. It keeps one batch on its way
 * while the next is prepared.
 *
 * A collection that was sent in parts is measured at the end, and sent again if its length is wrong: a command of unknown
 * outcome may have run late, or a full cache may have evicted it halfway. If a cache evicts it again, it is left out,
 * because a cache may lack a key, but must not have half of its value.
 */
import { backOffMs, CacheError, MINUTE_MS, quote, within, type World } from '../../base';
import { infoField } from '../../parts/metrics';
import type { Client } from '../../net';
import { decodeReply, replyEnd, type CommandArgument, type Reply } from '../../resp';
import { rest } from '../context';

/** A connection, or a function that opens a new one after each failure. */
export type Target = Client | (() => Promise<Client>);

interface SplitValue {
  readonly database: string;
  readonly key: Buffer;
  lengthCommand: string | null;
  elements: number;
  /** How many of its elements may have expired. */
  expiring: number;
  hasExpiry: boolean;
}

/** For each command that adds elements: the command that counts them, and how many its arguments add. */
const PARTS: Readonly<Record<string, readonly [string, (argumentCount: number) => number]>> = {
  RPUSH: ['LLEN', (count) => count],
  SADD: ['SCARD', (count) => count],
  HMSET: ['HLEN', (count) => count / 2],
  ZADD: ['ZCARD', (count) => count / 2],
  ZREM: ['ZCARD', (count) => -count],
  XADD: ['XLEN', () => 1],
};
const PASSING_REPLY = /^(UNKNOWNOUTCOME|CLUSTERDOWN|TRYAGAIN|LOADING|BUSY|NOREPLICAS|MASTERDOWN|READONLY)\b/;
const LOST_CONNECTION = ['CLOSED', 'CONNECT_FAILED', 'TIMEOUT'];
/** The pauses between these tries add up to half a minute. */
const TRIES = 12;
const ANSWER_MS_MAX = 5 * MINUTE_MS;
const KEY_BYTES_SHOWN = 64;

export class Sender {
  private client: Client | null = null;
  private database: string | null = null;
  private split: SplitValue[] = [];
  private unanswered: Promise<Reply[]> = Promise.resolve([]);

  constructor(
    private readonly world: World,
    private readonly target: Target,
    private readonly signal: AbortSignal,
  ) {}

  /** Resolves when all that one run of `send` has sent is confirmed. `restore` and `command` are only for `send`. */
  async repeating(send: () => Promise<void>): Promise<void> {
    const { signal, target, world } = this;
    for (let failures = 0; ; failures++) {
      try {
        this.split = [];
        this.client ??= typeof target === 'function' ? await target() : target;
        await send();
        await this.answered();
        for (const value of this.split) await this.measure(value, failures > 0);
        return;
      } catch (error) {
        if (!(error instanceof CacheError) || failures + 1 === TRIES) throw error;
        const mayReconnect = typeof target === 'function' && LOST_CONNECTION.includes(error.code);
        if (error.code !== 'UNKNOWN_OUTCOME' && !mayReconnect) throw error;
        world.log('notice', `A restore sends some keys again, because ${error.message}`);
        this.close();
        await rest({ signal, world }, backOffMs(100, 5000, failures));
      }
    }
  }

  /** Sends whole commands in RESP. */
  async restore(bytes: Buffer): Promise<void> {
    const batch: Buffer[][] = [];
    for (let start = 0, end; start < bytes.length; start = end) {
      end = replyEnd(bytes, start, bytes.length);
      const command = decodeReply(bytes, start, end, { binary: true }) as Buffer[];
      const name = String(command[0]);
      if (name === 'SELECT') {
        await this.sendBatch(batch.splice(0));
        await this.select(String(command[1]));
      } else {
        this.count(name, command);
        batch.push(command);
      }
    }
    await this.sendBatch(batch);
  }

  async command(what: string, ...command: CommandArgument[]): Promise<Reply> {
    await this.answered();
    this.start([command], () => what);
    return (await this.answered())[0];
  }

  /** Sends commands that may be repeated, and returns their replies or errors. The database must exist, also if there are none. */
  async ask(database: number, commands: readonly (readonly CommandArgument[])[]): Promise<(Reply | CacheError)[]> {
    let replies: (Reply | CacheError)[] = [];
    await this.repeating(async () => {
      await this.select(String(database));
      if (commands.length === 0) return;
      replies = await within(this.world.timers, ANSWER_MS_MAX, 'the cluster', this.client!.pipeline(commands));
      const passing = replies.find((reply) => reply instanceof CacheError && errorCodeOf(reply) === 'UNKNOWN_OUTCOME');
      if (passing instanceof CacheError) throw new CacheError('UNKNOWN_OUTCOME', passing.message);
    });
    return replies;
  }

  /** Returns what these keys take in the target, with 0 for a missing one. */
  async sizesOf(database: number, keys: readonly Uint8Array[], samples: number): Promise<number[]> {
    const replies = await this.ask(
      database,
      keys.map((key) => ['MEMORY', 'USAGE', key, 'SAMPLES', samples]),
    );
    // If the command is denied, all present keys are taken to stay.
    return replies.map((reply) => (typeof reply === 'number' ? reply : 0));
  }

  /** Closes only a connection that it has opened. */
  close(): void {
    if (this.client !== this.target) void this.client?.close();
    this.client = null;
    this.database = null;
    this.unanswered = Promise.resolve([]);
  }

  /** The parts of a value follow its DEL, with no other key between them. */
  private count(name: string, command: readonly Buffer[]): void {
    if (name === 'DEL') {
      const key = Buffer.from(command[1]);
      this.split.push({
        database: this.database!,
        key,
        lengthCommand: null,
        elements: 0,
        expiring: 0,
        hasExpiry: false,
      });
    }
    const value = this.split.at(-1);
    if (value === undefined) return;
    if (name === 'HPEXPIREAT') value.expiring++;
    if (name === 'PEXPIREAT' && value.key.equals(command[1])) value.hasExpiry = true;
    if (!Object.hasOwn(PARTS, name)) return;
    const [lengthCommand, added] = PARTS[name];
    value.lengthCommand = lengthCommand;
    value.elements += added(command.length - 2);
  }

  private async measure(value: SplitValue, isRepeated: boolean): Promise<void> {
    const { database, elements, expiring, hasExpiry, key, lengthCommand } = value;
    if (lengthCommand === null) return;
    await this.select(database);
    // A replica may not have all parts yet. A single server refuses this command, which does no harm.
    await within(this.world.timers, ANSWER_MS_MAX, 'the cluster', this.client!.pipeline([['READWRITE']]));
    const length = Number(await this.command(keyText(key), lengthCommand, key));
    if ((length === 0 && hasExpiry) || (length <= elements && length >= elements - expiring)) return;
    if (!isRepeated || length > elements || !(await this.hasEvicted()))
      throw new CacheError('UNKNOWN_OUTCOME', `${keyText(key)} has ${length} elements instead of ${elements}`);
    await this.command(keyText(key), 'DEL', key);
    this.world.log('warning', `A restore leaves out ${keyText(key)}, because the cluster has evicted it`);
  }

  private async hasEvicted(): Promise<boolean> {
    return Number(infoField(String(await this.command('INFO', 'INFO', 'stats')), 'evicted_keys')) > 0;
  }

  /** The reply is awaited, because after a refused SELECT the keys would replace those of another database. */
  private async select(database: string): Promise<void> {
    if (database !== this.database) await this.command(`database ${database}`, 'SELECT', database);
    this.database = database;
  }

  private async sendBatch(commands: readonly Buffer[][]): Promise<void> {
    if (commands.length === 0) return;
    await this.answered();
    this.start(commands, (i) => keyText(commands[i][1]));
  }

  private start(commands: readonly (readonly CommandArgument[])[], describe: (index: number) => string): void {
    const answer = within(this.world.timers, ANSWER_MS_MAX, 'the cluster', this.client!.pipeline(commands));
    this.unanswered = answer.then((replies) =>
      replies.map((reply, i) => {
        if (!(reply instanceof CacheError)) return reply;
        throw new CacheError(errorCodeOf(reply), `the cluster refused ${describe(i)}: ${reply.message}`);
      }),
    );
    // `answered` reports the failure.
    this.unanswered.catch(() => {});
  }

  private answered(): Promise<Reply[]> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      signal.throwIfAborted();
      const abort = (): void => reject(signal.reason as Error);
      signal.addEventListener('abort', abort, { once: true });
      this.unanswered.then(resolve, reject).finally(() => signal.removeEventListener('abort', abort));
    });
  }
}

/** Tells the error replies of a proxy apart. UNKNOWN_OUTCOME stands for all that may pass. */
export function errorCodeOf({ message }: Error): CacheError['code'] {
  if (message.startsWith('OOM ')) return 'OUT_OF_MEMORY';
  return PASSING_REPLY.test(message) ? 'UNKNOWN_OUTCOME' : 'REPLY';
}

function keyText(key: Buffer): string {
  return `the key ${quote(key.subarray(0, KEY_BYTES_SHOWN))}`;
}
