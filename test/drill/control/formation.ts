/**
 * Formation: a whole cluster of real processes. Each of three zones has a data node and a proxy. The config
 * servers are in the same zones, or in five more if only the links between config servers are to break.
 *
 *   zone 1   config 1   server 1   proxy 1          zones 1–3   a server and a proxy each
 *   zone 2   config 2   server 2   proxy 2    or    zones 4–8   a config server each
 *   zone 3   config 3   server 3   proxy 3
 *
 * One group owns all slots, and server 1 is its first master. The data nodes are ours, which follow the config
 * servers, or stock redis-servers. The drill itself runs outside of the zones and can reach all processes.
 */
import { writeFileSync } from 'node:fs';
import { realTimers, within as withinOn } from '../../../src/base';
import { NEW_CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import type { Client } from '../../../src/net';
import type { CommandArgument, Reply } from '../../../src/resp';
import { ClusterView } from '../../../src/slots';
import type { Folder } from '../folder';
import { sleep } from '../load';
import { Daemon, type Place } from './daemon';
import { Zones, type Zone } from './zones';

/** A fault must last longer than this to be taken for the loss of a node. */
export const DOWN_AFTER_MS = NEW_CLUSTER_SETTINGS['down-after-ms'];

export const ENGINES = ['slotcache', 'redis'] as const;
export type EngineName = (typeof ENGINES)[number];

/** Whether the config servers are in the zones of the data nodes, or in zones of their own. */
export type Layout = 'together' | 'apart';

const DATA_ZONES = 3;
/** For each layout, the number of zones and the index of the first one with a config server. */
const ZONES: Readonly<Record<Layout, { readonly count: number; readonly firstConfig: number }>> = {
  together: { count: DATA_ZONES, firstConfig: 0 },
  apart: { count: DATA_ZONES + 5, firstConfig: DATA_ZONES },
};

export interface Plan {
  readonly engine: EngineName;
  readonly layout: Layout;
  /** Contains the data directories of all processes. */
  readonly folder: Folder;
  /** The directory of our programs. */
  readonly dist: string;
}

const CONFIG_PORT = 6390;
const PEER_PORT = 16_390;
const SERVER_PORT = 6379;
const PROXY_PORT = 6380;
const GROUP = 1;
const POLL_MS = 10;
/** A guard against hanging processes, not an assertion about speed. */
const PATIENCE_MS = 30_000;

export class Formation {
  /** The config server that replied last. */
  private lastResponder: Daemon;

  private constructor(
    readonly zones: Zones,
    readonly engine: EngineName,
    readonly configs: readonly Daemon[],
    readonly servers: readonly Daemon[],
    readonly proxies: readonly Daemon[],
  ) {
    this.lastResponder = configs[0];
  }

  /** Makes the zones that a layout needs. */
  static zonesFor(layout: Layout): Zones {
    return Zones.make(ZONES[layout].count);
  }

  /** Starts all processes. Resolves when the replicas are in sync and the proxies serve. */
  static async start(zones: Zones, { engine, layout, folder, dist }: Plan): Promise<Formation> {
    const ours = (name: string): string[] => [process.execPath, `${dist}/${name}.js`];
    const dataZones = zones.all.slice(0, DATA_ZONES);
    const configZones = zones.all.slice(ZONES[layout].firstConfig);
    const configServers = configZones.map(({ host }) => `${host}:${CONFIG_PORT}`);
    const peers = configZones.map(({ host, number }) => `${number}@${host}:${PEER_PORT}`);
    const configs = configZones.map((zone) => {
      const dir = folder.at(`config-${zone.number}`);
      const words = ['--port', CONFIG_PORT, '--peer-port', PEER_PORT, '--bind', zone.host, '--id', zone.number];
      const place = [
        '--zone',
        `z${zone.number}`,
        '--dir',
        dir,
        '--cluster-secret',
        'drill',
        '--protected-mode',
        'no',
        '--peers',
        ...peers,
      ];
      return daemon('config', zone, CONFIG_PORT, [...ours('cache-config'), ...words, ...place], dir);
    });
    const servers = dataZones.map((zone) => {
      const dir = folder.at(`server-${zone.number}`);
      const words = ['--port', SERVER_PORT, '--bind', zone.host, '--dir', dir, '--repl-diskless-sync-delay', 0];
      const common = [...words, '--protected-mode', 'no', '--appendonly', 'yes', '--save', ''];
      const command =
        engine === 'redis'
          ? ['redis-server', ...common]
          : [...ours('cache-server'), ...common, '--config-servers', ...configServers];
      return daemon('server', zone, SERVER_PORT, command, dir);
    });
    const proxies = dataZones.map((zone) => {
      const dir = folder.at(`proxy-${zone.number}`);
      const words = ['--port', PROXY_PORT, '--bind', zone.host, '--zone', `z${zone.number}`, '--dir', dir];
      const rest = ['--protected-mode', 'no', '--config-servers', ...configServers];
      return daemon('proxy', zone, PROXY_PORT, [...ours('cache-proxy'), ...words, ...rest], dir);
    });
    const formation = new Formation(zones, engine, configs, servers, proxies);
    await Promise.all([...configs, ...servers].map((each) => each.start()));
    await formation.setUp();
    return formation;
  }

  get dataZones(): readonly Zone[] {
    return this.servers.map(({ zone }) => zone);
  }

  get configZones(): readonly Zone[] {
    return this.configs.map(({ zone }) => zone);
  }

  /** Returns the proxy in this zone. */
  proxyIn(zone: Zone): Daemon {
    return this.proxies.find((proxy) => proxy.zone === zone)!;
  }

  private async setUp(): Promise<void> {
    await this.until('the config servers have a leader', async () => (await this.tryAsk('GROUP', 'LIST')) !== null);
    await this.ask('GROUP', 'CREATE', GROUP);
    for (const { zone } of this.servers) {
      await this.ask('GROUP', 'ADD', GROUP, zone.host, SERVER_PORT, 'ZONE', `z${zone.number}`);
    }
    await this.ask('SLOTS', 'SPREAD', GROUP);
    await Promise.all(this.proxies.map((each) => each.start()));
    await this.untilHealthy();
  }

  // ── the control plane ────────────────────────────────────────────────────────────────────────────────────────

  /** Sends a command to the config servers until one replies. The one that replied last is tried first. */
  ask(...words: CommandArgument[]): Promise<Reply> {
    return this.askWithin(REPLY_TIMEOUT_MS, words);
  }

  private async askWithin(ms: number, words: readonly CommandArgument[]): Promise<Reply> {
    let failure: unknown = new Error('no config server is alive');
    for (const config of [this.lastResponder, ...this.configs.filter((each) => each !== this.lastResponder)]) {
      if (!config.isAlive) continue;
      try {
        const answer = await askOf(config, words, ms);
        this.lastResponder = config;
        return answer;
      } catch (error) {
        failure = error;
      }
    }
    throw failure;
  }

  private tryAsk(...words: CommandArgument[]): Promise<Reply | null> {
    return this.ask(...words).catch(() => null);
  }

  async view(): Promise<ClusterView> {
    return ClusterView.parse(await this.askWithin(SHORT_TIMEOUT_MS, ['VIEW', 'GET']));
  }

  /** Returns the master of the group, according to the view. */
  async master(): Promise<Daemon> {
    const id = (await this.view()).group(GROUP)!.master!.id;
    return this.servers.find(({ address }) => address === id)!;
  }

  /** Returns the leader of the config servers. */
  async leader(): Promise<Daemon> {
    const id = await this.status('leader');
    return this.configs.find(({ zone }) => zone.number === id)!;
  }

  /** Returns the leader's term, which grows with each election. */
  term(): Promise<number> {
    return this.status('term');
  }

  /**
   * Counts the leaders of later terms in the logs of the config servers. That is the number of changes of
   * leader since `term`.
   */
  leadersSince(term: number): number {
    const terms = this.configs.flatMap(({ log }) => [...log.matchAll(/This config server leads, in term (\d+)/g)]);
    return new Set(terms.map(([, text]) => Number(text)).filter((each) => each > term)).size;
  }

  private async status(field: 'leader' | 'term'): Promise<number> {
    const status = (await this.askWithin(SHORT_TIMEOUT_MS, ['STATUS'])) as Map<Reply, Reply>;
    return Number(status.get(field));
  }

  /** Returns the groups, their members and the slot assignment as text. */
  async configuration(): Promise<string> {
    const answers = [await this.ask('GROUP', 'LIST'), await this.ask('SLOTS', 'LIST')];
    return JSON.stringify(answers, (_key, part: unknown) => (part instanceof Map ? [...part] : part));
  }

  /** Returns the epoch of the group, which grows with each change of master. */
  async epoch(): Promise<number> {
    return (await this.view()).group(GROUP)!.epoch;
  }

  // ── waiting ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Waits until all servers are up, the replicas are in sync with the master, and all proxies serve. */
  async untilHealthy(): Promise<void> {
    await this.until('all replicas are in sync', async () => {
      const view = await this.view();
      const group = view.group(GROUP)!;
      if (group.state !== 'serving') return false;
      const master = await infoOf(this.servers.find(({ address }) => address === group.master!.id)!);
      if (master?.role !== 'master' || master.connected_slaves !== String(this.servers.length - 1)) return false;
      return [...Array(this.servers.length - 1).keys()].every((i) => master[`slave${i}`]?.includes('state=online'));
    });
    for (const proxy of this.proxies) {
      await this.until(
        `${proxy.name} serves`,
        async () => (await askOf(proxy, ['SET', 'whole', '1']).catch(() => null)) === 'OK',
      );
    }
  }

  async until(what: string, isTrue: () => Promise<boolean>): Promise<void> {
    const untilMs = performance.now() + PATIENCE_MS;
    while (!(await isTrue().catch(() => false))) {
      if (performance.now() > untilMs) throw new Error(`timeout while waiting until ${what}\n${this.logTails()}`);
      await sleep(POLL_MS);
    }
  }

  private logTails(): string {
    return [...this.configs, ...this.servers, ...this.proxies]
      .map(({ name, log }) => `── ${name}\n${log.trimEnd().split('\n').slice(-6).join('\n')}`)
      .join('\n');
  }

  /** Writes the output of each process to `log` in its directory. */
  saveLogs(): void {
    for (const { dir, log } of [...this.configs, ...this.servers, ...this.proxies]) writeFileSync(`${dir}/log`, log);
  }

  async stop(): Promise<void> {
    for (const each of [...this.proxies, ...this.servers, ...this.configs]) {
      if (each.isAlive) each.thaw();
      await each.kill();
    }
  }
}

function daemon(kind: string, zone: Zone, port: number, command: readonly (string | number)[], dir: string): Daemon {
  return new Daemon(`${kind} ${zone.number}`, zone, port, command.map(String), dir);
}

/** Timeouts for one process: for any command, and for short ones, which a reachable process answers at once. */
const REPLY_TIMEOUT_MS = 5000;
const SHORT_TIMEOUT_MS = 1000;

/** Sends one command over a new RESP3 connection. Rejects after a timeout. */
export async function askOf(
  daemon: Daemon<Place>,
  words: readonly CommandArgument[],
  withinMs = REPLY_TIMEOUT_MS,
): Promise<Reply> {
  const client = await connectResp3(daemon, withinMs);
  try {
    return await within(client.command(...words), withinMs);
  } finally {
    await client.close();
  }
}

/** Opens a RESP3 connection. Rejects after a timeout. */
export async function connectResp3(daemon: Daemon<Place>, ms: number): Promise<Client> {
  const connecting = daemon.connect().then(async (client) => {
    await client.command('HELLO', 3);
    return client;
  });
  return within(connecting, ms).catch((error: unknown) => {
    // Closes a connection that is established after the timeout.
    connecting.then((client) => client.close()).catch(() => undefined);
    throw error;
  });
}

/** Rejects if the promise takes longer than `ms`. */
export function within<T>(promise: Promise<T>, ms: number): Promise<T> {
  return withinOn(realTimers, ms, { message: `no reply within ${ms} ms` }, promise);
}

/** Returns the fields of INFO, or null if the process does not reply. */
export async function infoOf(daemon: Daemon<Place>): Promise<Readonly<Record<string, string>> | null> {
  const text = await askOf(daemon, ['INFO']).catch(() => null);
  if (text === null) return null;
  return Object.fromEntries([...String(text).matchAll(/^(\w+):(.*)\r$/gm)].map(([, name, value]) => [name, value]));
}
