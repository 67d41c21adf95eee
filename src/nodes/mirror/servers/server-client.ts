/**
 * ServerClient: a connection of the mirror to one server. It reconnects when it is used, and sends one batch after the
 * other. Nothing is sent without the lease.
 *
 * A write on a connection that was given up could run after a newer one. So each connection first closes the earlier
 * ones of its name at the server, also those of a former mirror. Not every server allows that. A connection with
 * unanswered writes therefore stays open, and at such a server no other is used until they are answered. If no answer
 * can come any more, because the connection broke or was that of a former mirror, the writes get some time to arrive.
 */
import { CacheError, pause, type World } from '../../../base';
import { commands as commandTable, FLAG_WRITE } from '../../../commands';
import { infoCounts, parseInfo } from '../../../parts/metrics';
import { addressText, Client, networkOf, type ClientEvents, type TlsContext } from '../../../net';
import type { CommandArgument, Reply } from '../../../resp';
import type { Member } from '../../../slots';
import type { ServerCredentials } from '../../../parts/views';

export type CommandWords = readonly CommandArgument[];
/** A reply with its strings as Buffers, or the error reply. */
export type Outcome = Reply | Error;
export type InfoFields = ReadonlyMap<string, string>;
export type ServerIdentity = Pick<Member, 'id' | 'host' | 'port' | 'node'>;
type Exchange = (client: Client) => Promise<Outcome[]>;

export interface ClientHost {
  readonly world: World;
  /** It is read for each connection. Reading may throw a CacheError. */
  readonly access: {
    readonly credentials: ServerCredentials;
    readonly tls: TlsContext | null;
    withoutSecrets?(text: string): string;
  };
  readonly timeoutMs: number;
  /** Whether another mirror may have written to the server. */
  readonly hasPredecessor?: boolean;
  hasLease(): boolean;
  /** Whether the server is one of the secondary. */
  isWrittenTo(): boolean;
}

/** A batch whose error ends with this was not sent. */
export const NO_LEASE = 'the mirror has no lease';
const LATE_WRITES_MS = 5000;
/** A peer that has vanished never answers. */
const UNANSWERED_MS_MAX = 120_000;
const FAREWELL_MS_MAX = 1000;
const IGNORED_AFTER_PINGS = 30;
const PING_EVERY_MS = 100;
const DATABASES_MAX = 1024;
const NOT_OFFERED = /unknown|unsupported|not (?:allowed|support)|disabled|out of range|invalid (?:DB|section)/i;
/** The replies of a database that a server does not have. */
const WHEN_EMPTY: Readonly<Record<string, Reply>> = {
  SCAN: [Buffer.from('0'), []],
  DUMP: null,
  MEMORY: null,
  PTTL: -2,
  TYPE: 'none',
  EXISTS: 0,
  DEL: 0,
  UNLINK: 0,
};

export class ServerClient {
  /** The server's clock minus ours. */
  clockOffsetMs = 0;
  knowsClock = false;
  /** Whether INFO has shown that the server is a data node or a proxy of this package. */
  isSlotcache = false;
  /** The number of connections that have been opened. */
  connections = 0;
  private client: Client | null = null;
  private database = 0;
  /** The databases in which the server has had keys. */
  private readonly usedDatabases = new Set([0]);
  private databaseCount: number | null = null;
  private isClosed = false;
  private lastBatch: Promise<unknown> = Promise.resolve();
  /** Ends the batch in flight. */
  private abort: ((error: Error) => void) | null = null;
  private inFlight: Promise<Outcome[]> | null = null;
  /** Until when earlier writes may still run, and their connection if it is open. */
  private earlier: { untilMs: number; readonly client: Client | null } | null = null;
  private readonly farewell: CommandWords[] = [];

  /** @param events with them, the connection uses RESP3 */
  constructor(
    readonly host: ClientHost,
    readonly member: ServerIdentity,
    /** The commands that check the identity of the server. */
    readonly expectation: readonly string[][],
    readonly name: string,
    private readonly events: ClientEvents | null = null,
  ) {
    if (host.hasPredecessor === true && host.isWrittenTo() && events === null)
      this.earlier = { untilMs: this.nowMs + LATE_WRITES_MS, client: null };
  }

  get credentials(): ServerCredentials {
    return this.host.access.credentials;
  }

  /** @throws CacheError BAD_SETTING */
  get tls(): TlsContext | null {
    return this.host.access.tls;
  }

  /**
   * Rejects if the connection fails, but not for error replies. The batches that wait behind this one then fail too.
   * @param exchange sends the batch in another form; `commands` then only tells what kind it is
   */
  send(commands: readonly CommandWords[], database?: number, exchange?: Exchange): Promise<Outcome[]> {
    const batch = this.lastBatch.then(() => this.sendNow(commands, database, exchange));
    this.lastBatch = batch;
    const forget = (): void => {
      if (this.lastBatch === batch) this.lastBatch = Promise.resolve();
    };
    batch.then(forget, forget);
    return batch;
  }

  /** Rejects for an error reply too. */
  async ask(...words: CommandWords): Promise<Reply> {
    const [outcome] = await this.send([words]);
    if (outcome instanceof Error) throw this.failure(outcome.message);
    return outcome;
  }

  /** It has no fields if the server does not offer them. */
  async info(...sections: string[]): Promise<InfoFields> {
    const [text] = await this.send([['INFO', ...sections]]);
    if (text instanceof Error) {
      if (NOT_OFFERED.test(text.message) || (sections.length > 0 && text.message.startsWith('ERR'))) return new Map();
      throw this.failure(text.message);
    }
    const fields = parseInfo(String(text));
    if (fields.has('slotcache_missing_groups') || fields.get('loading') === '1')
      throw this.failure('some of its keys are not available');
    this.isSlotcache ||= fields.has('slotcache_version');
    for (const database of databasesIn(fields)) this.usedDatabases.add(database);
    return fields;
  }

  /** Asks each database for its size. The INFO of a cloud's proxy may have no sizes, or those of one shard. */
  async countKeys(): Promise<Map<number, number>> {
    const counts = new Map<number, number>();
    for (let first = 0; first < (this.databaseCount ?? DATABASES_MAX);) {
      const databases = Array.from({ length: this.databaseCount ?? 17 }, (_, i) => first + i);
      const asked = databases.flatMap((database) => [database === 0 ? ['PING'] : ['SELECT', database], ['DBSIZE']]);
      const outcomes = await this.send(databases.length > 1 ? [...asked, ['SELECT', 0]] : asked, 0);
      const end = outcomes.findIndex((outcome, i) => i % 2 === 0 && outcome instanceof Error);
      // The connection must not stay in another database than it is believed to be in.
      if (outcomes.at(-1) instanceof Error && databases.length > 1) this.disconnect();
      if (end >= 0) {
        const { message } = outcomes[end] as Error;
        if (first + end === 0 || !(NOT_OFFERED.test(message) || /^(?:ERR|NOPERM)/.test(message)))
          throw this.failure(message);
        this.databaseCount ??= first + end / 2;
      }
      for (const [i, database] of databases.slice(0, end < 0 ? undefined : end / 2).entries())
        if (Number(outcomes[2 * i + 1]) > 0) counts.set(database, Number(outcomes[2 * i + 1]));
      first += databases.length;
    }
    for (const database of counts.keys()) this.usedDatabases.add(database);
    return counts;
  }

  /** Waits for an answer on another connection, and rejects if the server keeps answering only on this one. */
  async unlessIgnored(what: string, answer: Promise<unknown>): Promise<void> {
    const answered = answer.then(() => true);
    for (let pings = 0; pings < IGNORED_AFTER_PINGS; pings++) {
      if (await Promise.race([answered, pause(this.host.world.timers, PING_EVERY_MS)])) return;
      await this.send([['PING']]);
    }
    throw this.failure(`it does not answer ${what}`);
  }

  failure(reason: string): CacheError {
    return new CacheError('REPLY', `${this.member.id}: ${this.host.access.withoutSecrets?.(reason) ?? reason}`);
  }

  /** The key must be one that only this mirror uses, because it is deleted without the lease. */
  deleteAtClose(database: number, key: string): void {
    this.farewell.push(['SELECT', database], ['DEL', key]);
  }

  close(): void {
    const { client, farewell } = this;
    this.isClosed = true;
    this.abort?.(new CacheError('CLOSED', 'it is not used any more'));
    this.forgetEarlier();
    if (client === null || farewell.length === 0) return this.disconnect();
    this.client = null;
    const end = () => client.close();
    void Promise.race([client.pipeline(farewell), pause(this.host.world.timers, FAREWELL_MS_MAX)]).then(end, end);
  }

  /** The next batch opens a new connection. */
  disconnect(): void {
    const { client } = this;
    this.client = null;
    if (client === null) return;
    void client.close();
    this.events?.closed?.(null);
  }

  private get nowMs(): number {
    return this.host.world.clock.monotonicMs();
  }

  private async sendNow(commands: readonly CommandWords[], database?: number, exchange?: Exchange): Promise<Outcome[]> {
    const { timeoutMs, world } = this.host;
    const aborted = new Promise<never>((_, reject) => (this.abort = reject));
    aborted.catch(() => undefined);
    const cancel = world.timers.after(timeoutMs, () =>
      this.abort?.(new CacheError('TIMEOUT', `no answer within ${timeoutMs} ms`)),
    );
    try {
      const client = this.client ?? (await this.connect(aborted));
      if (database !== undefined && database !== this.database) {
        const [selected] = await Promise.race([aborted, client.pipeline([['SELECT', database]])]);
        if (selected instanceof Error) return this.withoutDatabase(commands, database, selected);
        this.database = database;
      }
      this.requireLease();
      this.inFlight = exchange?.(client) ?? client.pipeline(commands);
      return await Promise.race([aborted, this.inFlight]);
    } catch (error) {
      const mayLinger = !this.isClosed && !this.isSlotcache && this.host.isWrittenTo();
      if (this.inFlight !== null && mayLinger && commands.some(isWrite)) this.keepUntilAnswered(this.inFlight);
      this.disconnect();
      throw this.failure((error as Error).message);
    } finally {
      cancel();
      this.abort = this.inFlight = null;
    }
  }

  /** A database that the server lacks is empty, and takes no keys. So it does not stop the copying of the others. */
  private withoutDatabase(commands: readonly CommandWords[], database: number, { message }: Error): Outcome[] {
    const reason = `it refuses database ${database}: ${message}`;
    if (this.usedDatabases.has(database) || !NOT_OFFERED.test(message)) throw new CacheError('REPLY', reason);
    const error = new CacheError('REPLY', `${this.member.id} has no database ${database}`);
    return commands.map(([name]) => (String(name) in WHEN_EMPTY ? WHEN_EMPTY[String(name)] : error));
  }

  private keepUntilAnswered(batch: Promise<unknown>): void {
    const earlier = { untilMs: this.nowMs + UNANSWERED_MS_MAX, client: this.client };
    this.earlier = earlier;
    this.client = null;
    batch.then(
      () => (earlier.untilMs = -Infinity),
      () => (earlier.untilMs = this.nowMs + LATE_WRITES_MS),
    );
  }

  private forgetEarlier(): void {
    void this.earlier?.client?.close();
    this.earlier = null;
  }

  private requireLease(): void {
    if (this.isClosed || !this.host.hasLease()) throw new CacheError('CLOSED', NO_LEASE);
  }

  private async connect(aborted: Promise<never>): Promise<Client> {
    this.requireLease();
    const { world } = this.host;
    let client: Client | undefined;
    const events = { ...this.events, closed: () => this.client === client && this.disconnect() };
    const connecting = Client.connect(this.member, world.timers, events, { binary: true }, this.tls, networkOf(world));
    try {
      this.client = client = await Promise.race([aborted, connecting]);
    } catch (error) {
      connecting.then((late) => late.close()).catch(() => undefined);
      throw error;
    }
    this.database = 0;
    this.connections++;
    await Promise.race([aborted, this.greet(client)]);
    return client;
  }

  private async greet(client: Client): Promise<void> {
    for (const words of [...this.credentials.login, ...this.expectation]) await client.command(...words);
    if (this.events !== null) await client.command('HELLO', 3);
    // A managed service may refuse any of these. READWRITE keeps a proxy from reading replicas.
    const [list, named] = await client.pipeline([['CLIENT', 'LIST'], ['CLIENT', 'SETNAME', this.name], ['READWRITE']]);
    const isFenced =
      !(list instanceof Error || named instanceof Error) && (await this.killEarlier(client, String(list)));
    if (!isFenced && this.nowMs < (this.earlier?.untilMs ?? -Infinity))
      throw new CacheError('TIMEOUT', 'no answer to the writes of an earlier connection, which may still run');
    this.forgetEarlier();
    const [time] = await client.pipeline([['TIME']]);
    const serverMs = Array.isArray(time) ? Number(time[0]) * 1000 + Number(time[1]) / 1000 : NaN;
    this.knowsClock = !Number.isNaN(serverMs);
    this.clockOffsetMs = Math.round(serverMs - this.host.world.clock.wallMs()) || 0;
  }

  /** Returns whether no earlier connection is left at the server. */
  private async killEarlier(client: Client, list: string): Promise<boolean> {
    const lines = list.split('\n').filter((line) => line.trim().split(' ').includes(`name=${this.name}`));
    for (const line of lines) {
      const id = /\bid=(\d+)/.exec(line)?.[1] ?? '';
      const address = /\baddr=(\S+)/.exec(line)?.[1] ?? '';
      const kills = async (...filter: string[]): Promise<boolean> => {
        this.requireLease();
        return !((await client.pipeline([['CLIENT', 'KILL', ...filter]]))[0] instanceof Error);
      };
      if (!((await kills('ID', id)) || (await kills(address)) || (await kills('ADDR', address)))) return false;
    }
    // An open connection that is not listed may lead to another of several proxies.
    return lines.length > 0 || (this.earlier?.client ?? null) === null;
  }
}

function isWrite([name]: CommandWords): boolean {
  const text = String(name).toLowerCase();
  return text === 'function' || ((commandTable.byName(text)?.flags ?? FLAG_WRITE) & FLAG_WRITE) !== 0;
}

export function serverAt({ host, port }: Pick<Member, 'host' | 'port'>): ServerIdentity {
  return { id: addressText({ host, port }), host, port };
}

export function databasesIn(info: InfoFields): number[] {
  return [...info.keys()].filter((name) => /^db\d+$/.test(name)).map((name) => Number(name.slice(2)));
}

export function keyCountsIn(info: InfoFields): Map<number, number> {
  return new Map(databasesIn(info).map((each) => [each, infoCounts(info.get(`db${each}`) ?? '').get('keys') || 0]));
}

/** Like `Promise.all`, but rejects only when all have ended, so that the next step finds no batch in flight. */
export async function allEnded<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
