/**
 * Asks one master of the external server what it has and what it permits. Nothing is changed there.
 *
 * A cloud's proxy may refuse any command, omit any field of INFO, and close the connection at a command that it does not
 * know. So only the login must succeed. Whatever else stays unknown is null or missing.
 */
import { CacheError, sum, within, type World } from '../../../base';
import { OWN_CLIENT_PREFIX, type Endpoint } from '../../../parts/external';
import { infoCounts, infoEntries, parseInfo } from '../../../parts/metrics';
import { addressText, type Client, type TcpAddress } from '../../../net';
import type { CommandArgument, Reply } from '../../../resp';
import { clientsIn, type ListedClient } from '../servers/other-writers';
import { estimateServer, type CompressionEstimate } from './compression-estimate';

const ANSWER_MS_MAX = 10_000;
const DATABASES_PER_STEP = 16;
const DATABASES_TRIED_MAX = 1024;
const PAGE_KEYS = 1000;
/** A small key takes so much more at the target than the source counts as data (measured with Redis 8.8). */
const KEY_BYTES = 20;
const KEY = '__slotcache:check';
/** A harmless call of each command and module that matters. The key is missing and the payload invalid, so nothing is written. */
const TRIALS = {
  SCAN: ['SCAN', 0, 'COUNT', 1],
  DUMP: ['DUMP', KEY],
  PTTL: ['PTTL', KEY],
  EXISTS: ['EXISTS', KEY],
  TYPE: ['TYPE', KEY],
  GETRANGE: ['GETRANGE', KEY, 0, 0],
  SET: ['SET', KEY, '', 'XX'],
  RESTORE: ['RESTORE', KEY, 0, 'invalid'],
  HPTTL: ['HPTTL', KEY, 'FIELDS', 1, 'field'],
  FUNCTION: ['FUNCTION', 'LIST', 'LIBRARYNAME', KEY],
  'ReJSON-RL': ['JSON.TYPE', KEY],
  'MBbloom--': ['BF.SCANDUMP', KEY, 0],
} as const;
/** These errors come only for a command that is known and permitted. */
const PERMITTED = /^(MOVED|ASK|TRYAGAIN|OOM|NOREPLICAS|WRONGTYPE|BUSYKEY)\b|payload|data format|^ERR not found$/i;

const USUAL_SETTINGS = {
  'notify-keyspace-events': '',
  'maxmemory-policy': 'noeviction',
  appendonly: 'no',
  'min-replicas-to-write': '0',
  timeout: '0',
  'proto-max-bulk-len': '536870912',
};

export type Trial = keyof typeof TRIALS;

/** What is known of a master on either side. */
export interface ServerFacts {
  readonly id: string;
  readonly info: ReadonlyMap<string, string>;
  /** The number of keys in each database that has some. */
  readonly keys: ReadonlyMap<number, number> | null;
}

export interface ExternalFacts extends ServerFacts {
  readonly modules: readonly string[];
  /** The error for each trial that it has refused. */
  readonly refusals: ReadonlyMap<Trial, string>;
  /** The databases and commands that it lacks, among those in question. */
  readonly missingDatabases: readonly number[];
  readonly missingCommands: readonly string[] | null;
  /** Each of these is null if the server does not tell. `users` has lines of ACL LIST. `settings` has those that applications may rely on, unless they are as usual. */
  readonly clients: readonly ListedClient[] | null;
  readonly users: readonly string[] | null;
  readonly settings: readonly string[] | null;
  readonly sample: Sample;
  readonly compression: CompressionEstimate | null;
}

interface Sample {
  /** The number of keys of each type. */
  readonly types: ReadonlyMap<string, number>;
  readonly isComplete: boolean;
}

export interface Questions {
  readonly databases: readonly number[];
  readonly commands: readonly string[];
  /** The types of modules that it should have. */
  readonly types: readonly string[];
  /** How long the types of keys may be read at a server with this INFO. */
  readonly sampleMsOf: (info: ServerFacts['info']) => number;
  /** Its part of the sample for an estimate of compression; 0 if none is wanted. */
  readonly compressedShare: number;
}

export function keysIn(info: ServerFacts['info']): Map<number, number> {
  const lines = [...info].filter(([name]) => /^db\d+$/.test(name));
  const counts = lines.map(([name, value]) => [Number(name.slice(2)), infoCounts(value).get('keys') ?? 0] as const);
  return new Map(counts.filter(([, count]) => count > 0));
}

/** The size of the data without compression; NaN if the server does not tell. */
export function dataBytesOf({ info, keys }: Omit<ServerFacts, 'id'>): number {
  if (keys?.size === 0) return 0;
  // Upstash can report a used_memory of 0.
  const total = Number(info.get('used_memory')) || Number(info.get('total_data_size')) || NaN;
  // Some versions of Redis let the size of a small data set underflow.
  const dataset = Number(info.get('used_memory_dataset')) || total;
  return Math.min(total, dataset + KEY_BYTES * sum([...(keys?.values() ?? [])])) + savedBytesOf({ info });
}

export function savedBytesOf({ info }: Pick<ServerFacts, 'info'>): number {
  return Number(info.get('slotcache_compression_saved_bytes')) || 0;
}

export class Inspection {
  private client: Client | null = null;

  constructor(
    private readonly world: World,
    private readonly endpoint: Endpoint,
    private readonly address: TcpAddress,
  ) {}

  /** Rejects if the server cannot be reached, refuses the login, or is silent. */
  async run({ commands, compressedShare: share, databases, sampleMsOf, types }: Questions): Promise<ExternalFacts> {
    try {
      const sections = [await this.ask('INFO'), await this.ask('INFO', 'commandstats')];
      const text = sections.filter((each) => !(each instanceof Error)).join('\r\n');
      const info = parseInfo(text);
      const sampleMs = sampleMsOf(info);
      const refusals = await this.tryCommands(types);
      const keys = keysIn(info).size > 0 ? keysIn(info) : await this.countKeys();
      const selected = await this.send(databases.map((database) => ['SELECT', database]));
      const known = commands.length === 0 ? [] : await this.ask('COMMAND', 'INFO', ...commands);
      const modules = [...infoEntries(text)].filter(({ name }) => name === 'module');
      return {
        id: addressText(this.address),
        info,
        keys,
        refusals,
        modules: [...new Set(modules.flatMap(({ value }) => /name=([^,]+)/.exec(value)?.[1] ?? []))],
        missingDatabases: databases.filter((database, i) => database > 0 && selected[i] instanceof Error),
        missingCommands: Array.isArray(known) ? commands.filter((_, i) => known[i] === null) : null,
        ...(await this.readUse()),
        sample: await this.sampleTypes(sampleMs > 0 ? [...(keys?.keys() ?? [0])] : [], sampleMs),
        compression:
          share === 0 || keys === null
            ? null
            : await estimateServer(this.world, (each) => this.send(each), {
                keys,
                bytes: dataBytesOf({ info, keys }),
                share,
              }),
      };
    } finally {
      void this.client?.close();
    }
  }

  private async tryCommands(types: readonly string[]): Promise<Map<Trial, string>> {
    const refusals = new Map<Trial, string>();
    for (const [name, words] of Object.entries(TRIALS)) {
      if (name !== words[0] && !types.includes(name)) continue;
      const reply = await this.ask(...words);
      if (!(reply instanceof Error) || PERMITTED.test(reply.message)) continue;
      if (/^(NOAUTH|LOADING|BUSY|CLUSTERDOWN)\b/.test(reply.message)) throw reply;
      refusals.set(name as Trial, reply.message.replace(/, with args.*/s, ''));
    }
    return refusals;
  }

  private async readUse(): Promise<Pick<ExternalFacts, 'clients' | 'users' | 'settings'>> {
    const [, list] = await this.send([
      ['CLIENT', 'SETNAME', `${OWN_CLIENT_PREFIX}check`],
      ['CLIENT', 'LIST'],
    ]);
    const clients = clientsIn(String(list));
    const users = await this.ask('ACL', 'LIST');
    const pairs = await this.send(Object.keys(USUAL_SETTINGS).map((name) => ['CONFIG', 'GET', name]));
    const settings = Object.entries(USUAL_SETTINGS).flatMap(([name, usual], i) => {
      const pair = pairs[i];
      return Array.isArray(pair) && String(pair[1] ?? usual) !== usual ? `${name} ${String(pair[1])}` : [];
    });
    return {
      clients: clients.some(({ isOwn }) => isOwn) ? clients.filter(({ isOwn }) => !isOwn) : null,
      users: Array.isArray(users) ? users.map(String) : null,
      settings: pairs.some(Array.isArray) ? settings : null,
    };
  }

  private async countKeys(): Promise<Map<number, number> | null> {
    const first = await this.ask('DBSIZE');
    if (typeof first !== 'number') return null;
    const keys = new Map(first > 0 ? [[0, first]] : []);
    for (let from = 1; from < DATABASES_TRIED_MAX; from += DATABASES_PER_STEP) {
      const databases = Array.from({ length: DATABASES_PER_STEP }, (_, i) => from + i);
      const replies = await this.send(databases.flatMap((database) => [['SELECT', database], ['DBSIZE']]));
      for (const [i, database] of databases.entries()) {
        const count = replies[2 * i + 1];
        if (replies[2 * i] instanceof Error || typeof count !== 'number') return keys;
        if (count > 0) keys.set(database, count);
      }
    }
    return keys;
  }

  /** Each database gets an equal part of the time, and at least one page. */
  private async sampleTypes(databases: readonly number[], limitMs: number): Promise<Sample> {
    const { clock } = this.world;
    const types = new Map<string, number>();
    let isComplete = true;
    for (const database of databases) {
      const untilMs = clock.monotonicMs() + limitMs / databases.length;
      await this.ask('SELECT', database);
      let cursor = '0';
      do {
        const page = await this.ask('SCAN', cursor, 'COUNT', PAGE_KEYS);
        if (!Array.isArray(page) || !Array.isArray(page[1])) return { types, isComplete: false };
        const replies = await this.send(page[1].filter((key) => Buffer.isBuffer(key)).map((key) => ['TYPE', key]));
        for (const reply of replies) {
          const type = String(reply);
          if (reply instanceof Error) isComplete = false;
          else if (type !== 'none') types.set(type, (types.get(type) ?? 0) + 1);
        }
        cursor = String(page[0]);
      } while (cursor !== '0' && clock.monotonicMs() < untilMs);
      isComplete &&= cursor === '0';
    }
    return { types, isComplete };
  }

  private async ask(...words: readonly CommandArgument[]): Promise<Reply | Error> {
    return (await this.send([words]))[0];
  }

  private async send(commands: readonly (readonly CommandArgument[])[]): Promise<(Reply | Error)[]> {
    this.client ??= await this.endpoint.connect(this.address);
    try {
      return await within(this.world.timers, ANSWER_MS_MAX, addressText(this.address), this.client.pipeline(commands));
    } catch (error) {
      if (!(error instanceof CacheError) || error.code !== 'CLOSED') throw error;
      this.client = null;
      return commands.map(() => error);
    }
  }
}
