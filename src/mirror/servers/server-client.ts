/**
 * ServerClient: a connection of the mirror to one server. It reconnects when it is used, and has one batch in flight.
 *
 * A command on a connection that was given up could run after a newer one. So each connection first closes the earlier
 * ones of its name at the server, also those of a former mirror. Nothing is sent without the lease.
 */
import { assert, CacheError } from '../../base';
import { parseInfo } from '../../metrics';
import { Client, clientTls, networkOf, type ClientEvents, type TlsContext } from '../../net';
import type { CommandArgument, Reply } from '../../resp';
import type { Member } from '../../slots';
import type { ServerCredentials } from '../../views';
import type { MirrorNode } from '../mirror-node';

export type CommandWords = readonly CommandArgument[];
/** A reply with its strings as Buffers, or the error reply. */
export type Outcome = Reply | Error;
export type InfoFields = ReadonlyMap<string, string>;

export class ServerClient {
  /** The server's clock minus ours. */
  clockOffsetMs = 0;
  knowsClock = false;
  private client: Client | null = null;
  private database = 0;
  private isClosed = false;
  /** Ends the batch in flight. */
  private abort: ((error: Error) => void) | null = null;

  /** @param events with them, the connection uses RESP3 */
  constructor(
    private readonly node: MirrorNode,
    readonly member: Member,
    readonly credentials: ServerCredentials,
    /** The commands that check the identity of the server. */
    readonly expectation: readonly string[][],
    readonly name: string,
    private readonly events: ClientEvents | null = null,
  ) {}

  /** @throws CacheError BAD_SETTING */
  get tls(): TlsContext | null {
    return this.credentials.usesTls ? clientTls(this.node.settings.values) : null;
  }

  /** Rejects if the connection fails, but not for error replies. */
  async send(commands: readonly CommandWords[], database = this.database): Promise<Outcome[]> {
    assert(this.abort === null, 'a connection of the mirror has one batch in flight');
    const timeoutMs = this.node.settings.values['server-timeout'];
    const aborted = new Promise<never>((_, reject) => (this.abort = reject));
    const cancel = this.node.world.timers.after(timeoutMs, () =>
      this.abort?.(new CacheError('TIMEOUT', `no answer within ${timeoutMs} ms`)),
    );
    try {
      if (this.client === null) await this.connect(aborted);
      return await Promise.race([aborted, this.exchange(this.client!, commands, database)]);
    } catch (error) {
      this.disconnect();
      throw this.failure((error as Error).message);
    } finally {
      cancel();
      this.abort = null;
    }
  }

  /** Rejects for an error reply too. */
  async ask(...words: CommandWords): Promise<Reply> {
    const [outcome] = await this.send([words]);
    if (outcome instanceof Error) throw this.failure(outcome.message);
    return outcome;
  }

  async info(...sections: string[]): Promise<InfoFields> {
    const fields = parseInfo(String(await this.ask('INFO', ...sections)));
    if (fields.has('slotcache_missing_groups') || fields.get('loading') === '1')
      throw this.failure('some of its keys are not available');
    return fields;
  }

  failure(reason: string): CacheError {
    return new CacheError('REPLY', `${this.member.id}: ${reason}`);
  }

  close(): void {
    this.isClosed = true;
    this.abort?.(new CacheError('CLOSED', 'it is not used any more'));
    this.disconnect();
  }

  private disconnect(): void {
    const { client } = this;
    this.client = null;
    if (client === null) return;
    void client.close();
    this.events?.closed?.(null);
  }

  private async exchange(client: Client, commands: readonly CommandWords[], database: number): Promise<Outcome[]> {
    // If SELECT fails, the commands must not run in another database.
    if (database !== this.database) await client.command('SELECT', database);
    this.database = database;
    this.requireLease();
    return client.pipeline(commands);
  }

  private requireLease(): void {
    if (this.isClosed || !this.node.hasLease) throw new CacheError('CLOSED', 'the mirror has no lease');
  }

  private async connect(aborted: Promise<never>): Promise<void> {
    this.requireLease();
    const { world } = this.node;
    let client: Client | undefined;
    const events = { ...this.events, closed: () => this.client === client && this.disconnect() };
    const connecting = Client.connect(this.member, world.timers, events, { binary: true }, this.tls, networkOf(world));
    aborted.catch(async () => (await connecting).close()).catch(() => undefined);
    this.client = client = await Promise.race([aborted, connecting]);
    this.database = 0;
    await Promise.race([aborted, this.greet(client)]);
  }

  private async greet(client: Client): Promise<void> {
    for (const words of [...this.credentials.login, ...this.expectation]) await client.command(...words);
    if (this.events !== null) await client.command('HELLO', 3);
    // A managed service may refuse any of these. READWRITE keeps a proxy from reading replicas.
    const [list] = await client.pipeline([['CLIENT', 'LIST'], ['CLIENT', 'SETNAME', this.name], ['READWRITE']]);
    const earlier = String(list)
      .split('\n')
      .filter((line) => line.includes(` name=${this.name} `));
    this.requireLease();
    const outcomes = await client.pipeline([
      ...earlier.map((line) => ['CLIENT', 'KILL', 'ID', /\d+/.exec(line)?.[0] ?? 0]),
      ['TIME'],
    ]);
    const time = outcomes.at(-1);
    const serverMs = Array.isArray(time) ? Number(time[0]) * 1000 + Number(time[1]) / 1000 : NaN;
    this.knowsClock = !Number.isNaN(serverMs);
    this.clockOffsetMs = Math.round(serverMs - this.node.world.clock.wallMs()) || 0;
  }
}

export function databasesIn(info: InfoFields): number[] {
  return [...info.keys()].filter((name) => /^db\d+$/.test(name)).map((name) => Number(name.slice(2)));
}

/** Like `Promise.all`, but rejects only when all have ended, so that the next step finds no batch in flight. */
export async function allEnded<Value>(promises: readonly Promise<Value>[]): Promise<Value[]> {
  await Promise.allSettled(promises);
  return Promise.all(promises);
}
