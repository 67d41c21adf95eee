/**
 * RemoteDestination: the database of a project at a URL or behind Sentinels. It makes the project's claim before it connects any client.
 */
import type { Socket } from 'node:net';
import { CacheError, demand, pause, realTimers, testBeds } from '../../base';
import { addressText, systemNetwork, type Client, type Network } from '../../net';
import type { ServerUrl } from '../../parts/external/connect';
import { LocalServer } from '../local-server';
import { warningsOf } from '../options';
import { isOutage, quietNetwork, Remote, withinAwake } from '../remote';
import { claimDatabase, type Claim } from './claim';
import type { Destination, DestinationOptions } from './destination';
import type { Passage } from './passage';
import { followSwitches } from './switches';
import { Watch } from './watch';

/** Without this limit, a client waits for minutes for a machine that has lost its power or its network. */
const CONNECT_MS = 1000;
/** A server that has no Sentinels is waited for, because it may be running a script. */
const GREETING_MS_MAX = 10_000;
const CLAIM_MS_MAX = 30_000;
const RENEW_CLAIM_MS = 5000;
/** With these replies, a server says that it will serve later. */
const NOT_NOW = /^(BUSY|LOADING|CLUSTERDOWN|MASTERDOWN|TRYAGAIN) /;

export class RemoteDestination implements Destination {
  readonly remote: Remote;
  database: number;
  isClaimed = false;
  private readonly report = warningsOf('Redis cannot be reached');
  /** Whether the environment has named the database. */
  private readonly isDatabaseNamed: boolean;
  private readonly watches = new Map<string, Watch>();
  private claiming: Promise<void> | null = null;
  /** The connection that renews the claim. */
  private keeper: Socket | null = null;
  private stopFollowing: (() => void) | null = null;
  private isClosed = false;

  constructor(
    url: string,
    private readonly options: DestinationOptions,
  ) {
    this.remote = new Remote(url, { timeoutMs: CONNECT_MS, tls: options.tls });
    const named = options.variable === undefined ? '' : (process.env['SLOTCACHE_DATABASE'] ?? '');
    const { database } = this.remote.server;
    demand(/^\d{0,9}$/.test(named), 'SLOTCACHE_DATABASE must be the number of a database');
    demand(
      named === '' || [0, Number(named)].includes(database),
      `${options.variable} names database ${database}, but SLOTCACHE_DATABASE is ${named}. Remove one of them`,
    );
    this.isDatabaseNamed = named !== '' || database !== 0;
    this.database = options.claimed ?? (database || Number(named));
    if (options.claimed !== undefined) this.claiming = Promise.resolve();
    demand(
      options.variable !== 'REDIS_URL' || !LocalServer.hasDataOf(options.project),
      `REDIS_URL names a server, but the project '${options.project}' has data at a local one. ` +
        'Set SLOTCACHE_URL=local to go on with these, or SLOTCACHE_URL to that URL',
    );
  }

  get login(): Destination['login'] {
    const { password, user } = this.server;
    return user + password === '' ? null : [user || 'default', password];
  }

  /** An application must be able to start during an outage, but a wrong login would only show in the clients' endless attempts. */
  open(): Promise<void> {
    return this.claim().catch((error: CacheError) => (isOutage(error) ? this.report(error) : Promise.reject(error)));
  }

  async connect(passage: Passage): Promise<void> {
    await this.claim();
    if (this.remote.masterName !== null && !this.isClosed)
      this.stopFollowing ??= followSwitches(this.remote, (former) =>
        this.watches.get(former)?.loseAll('is no longer the master'),
      );
    await this.remote.reach(() => {
      const { server } = this;
      const watch = this.watches.getOrInsertComputed(addressText(server.address), () => this.watchOf(server));
      return passage.dial((network) => this.greet(server, network), watch);
    });
  }

  /** Does some work over one connection to the database of the project. */
  async use<Result>(work: (client: Client) => Promise<Result>): Promise<Result> {
    await this.claim();
    return work(await this.remote.reach(() => this.greet(this.server, systemNetwork)));
  }

  close(): void {
    this.isClosed = true;
    this.stopFollowing?.();
    this.keeper?.destroy();
  }

  private get server(): ServerUrl {
    return { ...this.remote.server, database: this.database };
  }

  private watchOf(server: ServerUrl): Watch {
    const { remote } = this;
    return new Watch({
      address: server.address,
      logIn: (network) => remote.logIn({ ...server, database: 0 }, network),
      ...(remote.masterName !== null && { findMaster: () => remote.findMaster() }),
    });
  }

  /** Sentinels may still name a master that has just become a replica. */
  private greet(server: ServerUrl, network: Network): Promise<Client> {
    const hasSentinels = this.remote.masterName !== null;
    const greeted = this.remote.logIn(server, network, { binary: true }).then(async (client) => {
      const [reply] = await client.pipeline([[hasSentinels ? 'HELLO' : 'PING']]);
      if (reply instanceof CacheError && /^(NOAUTH|DENIED|ERR max number)/.test(reply.message)) throw reply;
      if (/,role,(replica|slave),/.test(String(reply)))
        throw new CacheError('CONNECT_FAILED', 'the master has become a replica');
      return client;
    });
    return withinAwake(hasSentinels ? CONNECT_MS : GREETING_MS_MAX, addressText(server.address), greeted).catch(
      (cause: Error) => {
        throw NOT_NOW.test(cause.message) ? new CacheError('CONNECT_FAILED', cause.message, { cause }) : cause;
      },
    );
  }

  /** No client is connected before the project has its database. */
  private claim(): Promise<void> {
    this.claiming ??= this.remote
      .reach(() => this.visit((client) => this.claimAt(client)))
      .catch((error: Error) => {
        this.claiming = null;
        if (error.message.startsWith('ERR DB index'))
          error.message += `: the server has no database ${this.database}. Name another one in the URL or in SLOTCACHE_DATABASE`;
        throw error;
      });
    return this.claiming;
  }

  private async claimAt(client: Client): Promise<void> {
    const { project } = this.options;
    if (project === undefined) return;
    const warn = (message: string): void => process.emitWarning(message, 'SlotcacheWarning');
    const { database, user } = this.server;
    const claim = await claimDatabase(client, { project, user, database, mayMove: !this.isDatabaseNamed, warn });
    this.database = claim.database;
    this.isClaimed = true;
    // A test expects its server to stay empty after a flush.
    if (this.options.isOfTestKit !== true && !testBeds().has(this.remote.sentinels[0].port)) void this.keep(claim);
  }

  /** Renews the claim until this is closed, so that no other project takes the database after a flush. */
  private async keep(claim: Claim): Promise<void> {
    const warn = warningsOf('Another project uses the same keys');
    const network = quietNetwork((socket) => {
      this.keeper?.destroy();
      this.keeper = socket;
    });
    let client: Client | null = null;
    for (await pause(realTimers, RENEW_CLAIM_MS); !this.isClosed; await pause(realTimers, RENEW_CLAIM_MS)) {
      try {
        client ??= await this.remote.reach(() => this.greet(this.server, network));
        await withinAwake(GREETING_MS_MAX, '', claim.renew(client));
      } catch (error) {
        if ((error as CacheError).code === 'BAD_SETTING') warn(error as Error);
        else client = null;
      }
    }
    this.keeper?.destroy();
  }

  private async visit(work: (client: Client) => Promise<void>): Promise<void> {
    const { server } = this;
    let socket: Socket | undefined;
    const network = quietNetwork((opened) => (socket = opened));
    const done = this.greet(server, network).then(work);
    await withinAwake(CLAIM_MS_MAX, addressText(server.address), done).finally(() => socket?.destroy());
  }
}
