/**
 * A cluster of real config servers, data nodes and proxies on virtual time, with simulated disks and network.
 */
import { Random, type Timers, type World } from '../../../src/base';
import { ConfigNode, configSettings, type ConfigState, type ControlAnswer } from '../../../src/config';
import { SimulatedDisk } from '../../../src/disk';
import { ProxyNode, proxySettings } from '../../../src/proxy';
import { SimulatedTime, Violation, type SimulatedMachine } from '../../../src/public/sim';
import { DataNode, serverSettings } from '../../../src/server';
import { Probes } from '../../../src/sim/violation';
import type { ClusterView } from '../../../src/slots';
import { VirtualNetwork, type Host } from '../virtual-network';

/** What a seed decides before the start. */
export interface Swarm {
  readonly latencyMs: number;
  /** With `write-quorum 1` no failover may lose a write. Without it, one may lose those of the clients. */
  readonly hasQuorum: boolean;
  /** Only faults that clients must not notice. */
  readonly isCalm: boolean;
  readonly hasOldProxy: boolean;
}

export const HOST = '127.0.0.1';
export const GROUPS = [1, 2, 3];
/** The wall clocks of this group are ahead, so that it would expire arriving keys too early. */
export const EARLY_GROUP = 3;
const AHEAD_MS = 5000;
const CONFIGS = [1, 2, 3];
const CONFIG_PORT = 6390;
/** Real timers always let time pass. Otherwise a node that waits for a remainder of rounding would wait without end. */
const TIMER_MS_MIN = 0.001;

export function groupOf(serverPort: number): number {
  return Math.floor(serverPort / 10) % 10;
}

export class Process<Node extends ConfigNode | DataNode | ProxyNode> {
  node!: Node;
  host!: Host;
  private disk = new SimulatedDisk(new Random(1));

  constructor(
    private readonly cluster: Cluster,
    readonly name: string,
    readonly port: number,
    private readonly make: (world: World) => Node,
    private readonly aheadMs = 0,
  ) {}

  get machine(): SimulatedMachine {
    return this.host.machine;
  }

  start(): void {
    const { cluster, disk, name } = this;
    const { network, random, time } = cluster;
    this.host = network.newHost(this.port);
    const { machine } = this;
    const { clock, timers } = machine;
    machine.jumpWall(this.aheadMs + 1_700_000_000_000 + Math.floor(time.nowMs) - clock.wallMs());
    disk.onPending = () => void timers.after(0.1 + random.fraction(), () => disk.runPending(1));
    const log: World['log'] = (_level, message) => cluster.trace(`${name}: ${message}`);
    const after: Timers['after'] = (delayMs, task) => timers.after(Math.max(delayMs, TIMER_MS_MIN), task);
    const world = {
      clock,
      timers: { ...timers, after },
      random: new Random(random.uint32()),
      files: disk,
      log,
      network: this.host,
    };
    this.node = this.make(world);
    cluster.starting++;
    const started = this.node.start().finally(() => cluster.starting--);
    started.catch((error: Error) => (cluster.failure = error));
  }

  kill(): void {
    this.host.kill('process');
    this.disk = this.disk.crash(this.cluster.random, 'process');
  }

  loseDisk(): void {
    this.disk = new SimulatedDisk(new Random(1));
  }

  cutFrom(others: readonly { readonly port: number }[]): void {
    for (const { port } of others) this.cluster.network.separate(this.port, port);
  }
}

export class Cluster {
  readonly time = new SimulatedTime();
  readonly probes = new Probes();
  readonly network: VirtualNetwork;
  readonly configs: Process<ConfigNode>[];
  readonly servers: Process<DataNode>[];
  readonly proxies: Process<ProxyNode>[];
  /** Runs the clients. */
  readonly outside: Host;
  /** The newest state that any config server has applied. */
  state!: ConfigState;
  /** The second proxy does not know held slots, as one of an older version. */
  isProxyOld: boolean;
  starting = 0;
  failure: Error | null = null;
  afterEvent: () => void = () => undefined;

  constructor(
    readonly random: Random,
    readonly swarm: Swarm,
    private readonly print: ((line: string) => void) | null,
  ) {
    const follower = { bind: [HOST], 'config-servers': CONFIGS.map((id) => `${HOST}:${CONFIG_PORT + id}`) };
    const peers = CONFIGS.map((id) => `${id}@${HOST}:${id}`);
    this.isProxyOld = swarm.hasOldProxy;
    this.network = new VirtualNetwork(this.time, random, swarm.latencyMs);
    this.outside = this.network.newHost(0);
    this.configs = CONFIGS.map((id) => {
      const settings = configSettings();
      settings.assign({ id, peers, bind: [HOST], port: CONFIG_PORT + id });
      return new Process(this, `config ${id}`, CONFIG_PORT + id, (world) => new ConfigNode(world, settings));
    });
    this.servers = GROUPS.flatMap((group) =>
      [1, 2].map((number) => {
        const port = 7000 + 10 * group + number;
        const make = (world: World): DataNode => {
          const settings = serverSettings();
          settings.assign({
            ...follower,
            port,
            save: [],
            appendonly: true,
            'repl-diskless-sync-delay': 0,
            'write-quorum': Number(swarm.hasQuorum),
          });
          return new DataNode(world, settings);
        };
        return new Process(this, `server ${group}.${number}`, port, make, group === EARLY_GROUP ? AHEAD_MS : 0);
      }),
    );
    this.proxies = [1, 2].map((number) => {
      const settings = proxySettings();
      settings.assign({ ...follower, port: 6380 + number });
      return new Process(this, `proxy ${number}`, 6380 + number, (world) =>
        number === 2 ? this.aged(new ProxyNode(world, settings)) : new ProxyNode(world, settings),
      );
    });
  }

  get all(): Process<ConfigNode | DataNode | ProxyNode>[] {
    return [...this.configs, ...this.servers, ...this.proxies];
  }

  get view(): ClusterView {
    return this.state.view;
  }

  get leader(): Process<ConfigNode> | undefined {
    return this.configs.find(({ machine, node }) => machine.isWell && node.plane.isLeader);
  }

  membersOf(group: number, role: 'master' | 'replica'): Process<DataNode>[] {
    const { members } = this.view.group(group)!;
    return this.servers.filter(({ port }) => members.some((member) => member.port === port && member.role === role));
  }

  masterOf(group: number): Process<DataNode> {
    return this.membersOf(group, 'master')[0];
  }

  trace(line: string): void {
    this.print?.(`${this.time.nowMs.toFixed(1).padStart(9)} ${line}`);
  }

  /** Groups 1 and 2 get the slots. */
  async start(): Promise<void> {
    for (const each of [...this.configs, ...this.servers]) each.start();
    await this.runUntil(
      () => this.starting === 0 && this.leader !== undefined,
      5000,
      () => 'no leader',
    );
    const change = async (...words: (string | number)[]): Promise<void> => {
      let answer: ControlAnswer | undefined;
      this.request(words, (each) => (answer = each));
      await this.runUntil(
        () => answer?.kind === 'value',
        5000,
        () => `${words.join(' ')}: ${JSON.stringify(answer)}`,
      );
    };
    await change('SET', 'failover-interval-ms', 0);
    for (const group of GROUPS) await change('GROUP', 'CREATE', group);
    for (const { port } of this.servers) await change('GROUP', 'ADD', groupOf(port), HOST, port);
    await change('SLOTS', 'SPREAD', 1, 2);
    for (const proxy of this.proxies) proxy.start();
    await this.runUntil(
      () => this.isWell,
      10_000,
      () => 'the cluster does not start',
    );
  }

  /** All processes run, and each group has a master with a lease and a replica. */
  get isWell(): boolean {
    const serves = (group: number): boolean => {
      const [master, [replica]] = [this.masterOf(group), this.membersOf(group, 'replica')];
      const isKnown = [master, replica].every(
        ({ node, port }) => this.state.members.get(`${HOST}:${port}`)!.runId === node.runId,
      );
      const isInSync =
        replica.node.replication.replicaRole.isConnected && master.node.replication.feeds.countAcknowledged(0) > 0;
      return this.view.group(group)!.state === 'serving' && master.node.gate === null && isKnown && isInSync;
    };
    const areUp = this.all.every(({ machine }) => machine.isWell);
    return (
      areUp &&
      this.starting === 0 &&
      this.leader !== undefined &&
      GROUPS.every(serves) &&
      this.proxies.every(({ node }) => node.mayServe)
    );
  }

  /** `done` is not called if there is no leader. */
  request(words: readonly (string | number)[], done: (answer: ControlAnswer) => void = () => undefined): void {
    const { leader } = this;
    leader?.machine.run(() => leader.node.plane.request(words.map(String), 'operator', done));
  }

  /** Ends all cuts, starts the killed processes, and waits until all is well. */
  async recover(fault: string): Promise<void> {
    this.network.healAll();
    for (const each of this.all) if (!each.machine.isUp) each.start();
    await this.runUntil(
      () => this.isWell,
      20_000,
      () => `the cluster does not recover from ${fault}`,
    );
  }

  async runFor(durationMs: number): Promise<void> {
    const untilMs = this.time.nowMs + durationMs;
    await this.runUntil(
      () => this.time.nowMs >= untilMs,
      Infinity,
      () => '',
    );
  }

  async runUntil(isDone: () => boolean, limitMs: number, obstacle: () => string, rule = 'liveness'): Promise<void> {
    const { time } = this;
    const untilMs = time.nowMs + limitMs;
    do {
      if (this.failure !== null) throw this.failure;
      if (time.nowMs > untilMs) throw new Violation(rule, obstacle());
      time.step();
      // All promises that the event has settled continue now, so their order is fixed too.
      await new Promise((resolve) => queueMicrotask(() => process.nextTick(resolve)));
      for (const { node } of this.configs) {
        if (node.addresses.length === 0 || node.plane.state.view.version <= (this.state?.view.version ?? -1)) continue;
        this.state = node.plane.state;
        this.trace(`version ${this.view.version}: ${this.state.events.at(-1)?.text}`);
      }
      this.afterEvent();
    } while (!isDone());
  }

  private aged(proxy: ProxyNode): ProxyNode {
    const accept = proxy.acceptView.bind(proxy);
    proxy.acceptView = (view) =>
      accept(this.isProxyOld ? view.with({ ...view.toJSON(), held: [], moves: [], leftovers: [] }) : view);
    return proxy;
  }
}
