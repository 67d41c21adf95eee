/**
 * Formation: the nodes of a test cluster, how they are started, and their present roles.
 */
import {
  AwakeClock,
  CacheError,
  demand,
  isPlainObject,
  realClock,
  realTimers,
  sleep,
  type SettingsInput,
  type World,
} from '../../base';
import { ConfigNode, configSettings, type ClusterSettings, type ControlAnswer } from '../../nodes/config';
import { addressText } from '../../net';
import { ProxyNode, proxySettings, type ProxySettings } from '../../nodes/proxy';
import { DataNode, serverSettings, type ServerSettings } from '../../nodes/server';
import { patientClient, type ChangeRequest, type Plain } from '../../operations';
import type { ClusterView, DatabaseMode, Role } from '../../slots';
import type { Faults } from '../faults';
import { checkSettings } from '../mistakes';
import { HOST } from '../runtime/endpoint';
import type { CommonOptions } from '../test-bed';
import { ClusterNode, type AnyNode, type NodeContext } from './cluster-node';

export interface ClusterOptions extends CommonOptions {
  /** The number of groups is 1 to 32, and 2 by default. */
  readonly groups?: number;
  /** The number of replicas in each group is 1 by default. */
  readonly replicas?: number;
  /** The number of proxies is 1 by default. */
  readonly proxies?: number;
  /** The number of config servers is 3 by default. */
  readonly configs?: number;
  /** Lets clients of Redis Cluster use the data nodes: see `seeds`. */
  readonly clusterClients?: boolean;
  /** Lets clients of Sentinel skip the proxy while one group has all slots: see `sentinelOptions`. */
  readonly directClients?: boolean;
  /** The modes of databases by their numbers, such as `{ 1: 'whole' }`. The others are spread. */
  readonly databases?: Readonly<Record<number, DatabaseMode>>;
  /** The settings of the whole cluster (`slotcache settings`), such as `down-after-ms`. */
  readonly settings?: Partial<ClusterSettings>;
  /** The settings of every data node. */
  readonly serverSettings?: SettingsInput<ServerSettings['table']>;
  /** The settings of every proxy. */
  readonly proxySettings?: SettingsInput<ProxySettings['table']>;
}

const ZONES = ['a', 'b', 'c'];
const COUNT_MAX = 32;
const POLL_MS = 2;
const WAIT_MS_MAX = 15_000;
/** Of a longer time between two polls only this much counts, because the nodes in this process have not run either. */
const POLL_GAP_MS_MAX = 20;
/** Each attempt may take seconds, so only a cluster that is broken needs more. */
const ATTEMPTS_MAX = 30;
/** The limits on failovers protect a production cluster from flapping. A test causes them on purpose. */
const SETTINGS = { 'down-after-ms': 1000, 'failover-interval-ms': 0, 'failovers-at-once-percent': 100 };

export class Formation {
  readonly configs: ClusterNode<ConfigNode>[] = [];
  readonly servers: ClusterNode<DataNode>[] = [];
  readonly proxies: ClusterNode<ProxyNode>[] = [];

  constructor(
    private readonly context: NodeContext,
    private readonly faults: Faults,
  ) {}

  get all(): ClusterNode[] {
    return [...this.configs, ...this.servers, ...this.proxies];
  }

  get leader(): ClusterNode<ConfigNode> | undefined {
    return this.configs.find((config) => config.node.plane.isLeader && this.hasQuorum(config));
  }

  /** The newest view that any config server has. */
  get view(): ClusterView {
    return this.configs.map(({ node }) => node.plane.state.view).reduce((a, b) => (b.version > a.version ? b : a));
  }

  hasQuorum(node: ClusterNode): boolean {
    return this.configs.filter((config) => node.reaches(config)).length > this.configs.length / 2;
  }

  membersOf(group: number, role: Role): ClusterNode<DataNode>[] {
    const members = this.view.group(group)?.members ?? [];
    return this.servers.filter(({ port }) => members.some((member) => member.port === port && member.role === role));
  }

  async start(options: ClusterOptions): Promise<void> {
    const {
      clusterClients = false,
      configs = 3,
      directClients = false,
      groups = 2,
      proxies = 1,
      replicas = 1,
    } = options;
    for (const [name, count] of Object.entries({ configs, groups, proxies, replicas })) {
      const least = name === 'replicas' ? 0 : 1;
      if (!Number.isInteger(count) || count < least || count > COUNT_MAX)
        throw new CacheError('BAD_SETTING', `${name} is ${least} to ${COUNT_MAX}`);
    }
    demand(isPlainObject(options.settings ?? {}), "'settings' is an object, such as { 'down-after-ms': 300 }");
    demand(typeof (options.databases ?? {}) === 'object', "'databases' is an object, such as { 1: 'whole' }");
    if (options.serverSettings !== undefined) checkSettings(serverSettings(), options.serverSettings);
    if (options.proxySettings !== undefined) checkSettings(proxySettings(), options.proxySettings);
    demand(
      (options.serverSettings?.port ?? options.proxySettings?.port) === undefined,
      'the nodes of a cluster choose their ports; read them from cluster.port and cluster.node(name).port',
    );
    demand(typeof clusterClients === 'boolean', "'clusterClients' is true or false");
    demand(typeof directClients === 'boolean', "'directClients' is true or false");
    demand(!(clusterClients && directClients), "choose either 'clusterClients' or 'directClients'");
    await this.startConfigs(configs, clusterClients);
    for (const [name, value] of Object.entries({ ...SETTINGS, ...options.settings }))
      await this.setUp('SET', name, value);
    for (const group of numbersUpTo(groups)) {
      await this.setUp('GROUP CREATE', group);
      for (const number of numbersUpTo(1 + replicas)) await this.addServer(group, number, options);
    }
    await this.setUp('SLOTS SPREAD', ...numbersUpTo(groups));
    for (const number of numbersUpTo(proxies)) {
      const ports = directClients && { 'replica-port': await this.context.network.reservePort() };
      await this.add(this.proxies, `proxy ${number}`, (world, common) => {
        const settings = proxySettings();
        settings.assign({ ...common, ...this.follower, ...ports, zone: zoneOf(number), ...options.proxySettings });
        return new ProxyNode(world, settings);
      });
    }
  }

  /** Sends a command to the control plane. */
  async request(...words: readonly (string | number)[]): Promise<unknown> {
    const config = this.leader ?? this.configs.find((each) => this.hasQuorum(each));
    if (config === undefined) throw new CacheError('REPLY', 'NOQUORUM most config servers are down or cut off');
    const { name, node, runner } = config;
    const { promise, resolve } = Promise.withResolvers<ControlAnswer>();
    const cancel = realTimers.every(
      POLL_MS,
      () => runner.state === 'running' || resolve({ kind: 'error', text: `UNKNOWNOUTCOME ${name} is ${runner.state}` }),
    );
    node.plane.request(words.map(String), 'test', resolve);
    const answer = await promise;
    cancel();
    if (answer.kind === 'error') throw new CacheError('REPLY', answer.text);
    return answer.value;
  }

  /** Sends a change that is part of the start, and repeats it if the machine was too slow for it. */
  setUp(...change: ChangeRequest): Promise<unknown> {
    let attempts = 0;
    const pause = async (reason: string): Promise<void> => {
      attempts++;
      if (attempts === ATTEMPTS_MAX)
        throw new CacheError(
          'TIMEOUT',
          `the cluster did not start: ${reason}. If the machine is overloaded, run fewer tests at once`,
        );
      await waitFor(() => (this.leader === undefined ? 'the config servers have no leader' : ''));
    };
    return patientClient(
      (...words) => this.request(...words) as Promise<Plain>,
      () => pause,
    ).change(...change);
  }

  private get follower(): { 'config-servers': string[] } {
    return { 'config-servers': this.configs.map(addressText) };
  }

  private async startConfigs(count: number, clusterClients: boolean): Promise<void> {
    // Each config server has its number as its port for peers.
    const peers = numbersUpTo(count).map((id) => `${id}@${HOST}:${id}`);
    for (const id of numbersUpTo(count)) this.context.network.addInternalPort(id);
    for (const id of numbersUpTo(count)) {
      await this.add(this.configs, `config ${id}`, (world, common) => {
        const settings = configSettings();
        settings.assign({ ...common, id, peers, zone: zoneOf(id), 'cluster-clients': clusterClients });
        return new ConfigNode(world, settings);
      });
    }
    const { plane } = this.configs[0].node;
    await waitFor(() => {
      plane.raft.campaign();
      return this.leader === undefined ? 'the config servers have no leader' : '';
    });
  }

  private async addServer(group: number, number: number, options: ClusterOptions): Promise<void> {
    const direct = options.directClients === true && {
      'direct-port': await this.context.network.reservePort(),
      'client-password': options.proxySettings?.requirepass ?? '',
    };
    const { port } = await this.add(this.servers, `server ${group}.${number}`, (world, common) => {
      const settings = serverSettings();
      settings.assign({
        ...common,
        ...this.follower,
        save: [],
        appendonly: true,
        'repl-diskless-sync-delay': 0,
        'cluster-clients': this.view.rules.hasClusterClients,
        ...direct,
        ...options.serverSettings,
      });
      const node = new DataNode(world, settings);
      node.dispatch.interceptor = this.faults.intercept;
      return node;
    });
    await this.setUp('GROUP ADD', group, HOST, port, 'ZONE', zoneOf(group + number - 1));
  }

  private async add<Node extends AnyNode>(
    list: ClusterNode<Node>[],
    name: string,
    make: (world: World, common: { port: number; bind: string[] }) => Node,
  ): Promise<ClusterNode<Node>> {
    const port = await this.context.network.reservePort();
    const added = new ClusterNode(name, port, this.context, (world) => make(world, { port, bind: [HOST] }));
    list.push(added);
    await added.start();
    return added;
  }
}

/**
 * Waits until there is no obstacle. The default limit leaves out the time in which this process was stalled.
 * @throws CacheError TIMEOUT (rejects) with the last obstacle
 */
export async function waitFor(obstacle: () => string, givenMs?: number): Promise<void> {
  const clock = new AwakeClock(realClock, givenMs === undefined ? POLL_GAP_MS_MAX : Infinity);
  const timeoutMs = givenMs ?? WAIT_MS_MAX;
  const untilMs = clock.nowMs() + timeoutMs;
  for (let reason; (reason = obstacle()) !== ''; await sleep(realTimers, POLL_MS)) {
    if (clock.nowMs() > untilMs)
      throw new CacheError('TIMEOUT', `the cluster has not settled within ${timeoutMs} ms: ${reason}`);
  }
}

function numbersUpTo(count: number): number[] {
  return Array.from({ length: count }, (_, i) => i + 1);
}

function zoneOf(number: number): string {
  return ZONES[(number - 1) % ZONES.length];
}
