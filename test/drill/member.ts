/**
 * Member: a server of a replicated group, ours or a redis-server. It can be killed and restarted on the same
 * port with its persisted data, and it provides the server's INFO.
 */
import { mkdirSync, rmSync } from 'node:fs';
import { realTimers } from '../../src/base';
import { Client } from '../../src/net';
import { freePort } from '../harness/ports';
import { until } from '../harness/until';
import { ServerProcess, type Settings, type Target } from './server-process';

/** What a server persists, and so has after a restart. */
export type Persistence = 'nothing' | 'rdb' | 'append-only';

/** The number of full and of partial syncs that a master has served. */
export interface SyncCounts {
  readonly full: number;
  readonly partial: number;
}

export type InfoFields = Readonly<Record<string, string>>;

const HOST = '127.0.0.1';

const PERSISTENCE_SETTINGS: Readonly<Record<Persistence, { save: readonly string[]; appendonly: 'yes' | 'no' }>> = {
  nothing: { save: [''], appendonly: 'no' },
  // The server saves when it is shut down, and never automatically.
  rdb: { save: ['100000', '1'], appendonly: 'no' },
  'append-only': { save: [''], appendonly: 'yes' },
};

export class Member {
  persistence: Persistence = 'nothing';
  private process: ServerProcess | null = null;
  private connection: Client | null = null;

  private constructor(
    readonly name: string,
    readonly target: Target,
    readonly port: number,
    private readonly dir: string,
    private readonly settings: Settings,
  ) {}

  /** @param dir is created and used by this member only */
  static async start(name: string, target: Target, dir: string, settings: Settings = {}): Promise<Member> {
    mkdirSync(dir, { recursive: true });
    const member = new Member(name, target, freePort(), dir, settings);
    await member.begin();
    return member;
  }

  get client(): Client {
    if (this.connection === null) throw new Error(`${this.name} is down`);
    return this.connection;
  }

  get server(): ServerProcess {
    if (this.process === null) throw new Error(`${this.name} was never started`);
    return this.process;
  }

  connect(): Promise<Client> {
    return Client.connect({ host: HOST, port: this.port }, realTimers);
  }

  /** Starts the server on its persisted data, optionally as a replica of the server at `masterPort`. */
  async begin(masterPort: number | null = null): Promise<void> {
    const follows = masterPort === null ? {} : { replicaof: [HOST, String(masterPort)] };
    this.process = await ServerProcess.start(
      this.target,
      {
        'enable-debug-command': 'yes',
        'repl-diskless-sync-delay': '0',
        // Without pings the offset changes only when a client writes.
        'repl-ping-replica-period': '3600',
        // So a quiet link must not count as a dead one.
        'repl-timeout': '7200',
        ...this.settings,
        ...PERSISTENCE_SETTINGS[this.persistence],
        ...follows,
        dir: this.dir,
      },
      this.port,
    );
    this.connection = await this.connect();
  }

  /** Ends the server by a signal. Removes its data if it persists nothing. */
  async end(signal: 'SIGTERM' | 'SIGKILL'): Promise<void> {
    await this.server.kill(signal);
    await this.connection?.close();
    this.connection = null;
    if (this.persistence !== 'nothing') return;
    rmSync(this.dir, { recursive: true });
    mkdirSync(this.dir);
  }

  /** Changes what the server persists. When this resolves, its present data are on disk. */
  async setPersistence(persistence: Persistence): Promise<void> {
    const { client } = this;
    const { save, appendonly } = PERSISTENCE_SETTINGS[persistence];
    this.persistence = persistence;
    await client.command('CONFIG', 'SET', 'save', save.join(' '));
    await client.command('CONFIG', 'SET', 'appendonly', appendonly);
    if (persistence === 'append-only') {
      await this.until(
        'persistence',
        (info) => info.aof_rewrite_in_progress === '0' && info.aof_rewrite_scheduled === '0',
      );
    }
    if (persistence !== 'rdb') return;
    // A save for a replica counts as a running save, too.
    await this.until('persistence', (info) => info.rdb_bgsave_in_progress === '0');
    await client.command('SAVE');
  }

  /** Makes the server a replica of the server at `masterPort`, or a master if that is null. */
  async follow(masterPort: number | null): Promise<void> {
    const [host, port] = masterPort === null ? ['NO', 'ONE'] : [HOST, String(masterPort)];
    await this.client.command('REPLICAOF', host, port);
  }

  /** Returns the fields of a section of INFO. */
  async info(section: string): Promise<InfoFields> {
    const text = String(await this.client.command('INFO', section));
    return Object.fromEntries([...text.matchAll(/^(\w+):(.*)\r$/gm)].map(([, name, value]) => [name, value]));
  }

  /** Returns the server's offset in the replication stream. */
  async offset(): Promise<number> {
    return Number((await this.info('replication')).master_repl_offset);
  }

  async syncCounts(): Promise<SyncCounts> {
    const info = await this.info('stats');
    return { full: Number(info.sync_full), partial: Number(info.sync_partial_ok) };
  }

  /** Resolves with a section of INFO when `isTrue` accepts it. */
  until(section: string, isTrue: (info: InfoFields) => boolean): Promise<InfoFields> {
    return until(`${this.name}: ${String(isTrue)}`, () => this.info(section).then((info) => isTrue(info) && info));
  }

  /** Resolves, with the offset, when the replica is connected and has the same offset as the master. */
  untilInSync(master: Member): Promise<number> {
    return until(`${this.name} is in sync with ${master.name}`, async () => {
      const [mine, its] = await Promise.all([this.info('replication'), master.info('replication')]);
      const isInSync = mine.master_link_status === 'up' && mine.slave_repl_offset === its.master_repl_offset;
      return isInSync && Number(its.master_repl_offset);
    });
  }
}
