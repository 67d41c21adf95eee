/**
 * ClusterSimulation: a whole cluster on virtual time, with faults that the seed decides. The config servers run the
 * real control plane. Data nodes, proxies and writers are models.
 *
 * In the first phase faults occur, and all promises are checked. Then all faults end. Within a bounded virtual time,
 * every group must accept writes from every proxy, the voters must be the config servers of the cluster state, and
 * all nodes must have the same view.
 */
import { CacheError, Random, sum } from '../../../../src/base';
import {
  ConfigState,
  DEFAULT_CLUSTER_SETTINGS,
  type ConfigMember as ConfigRecord,
  type LinkReply,
  type ServerDialer,
} from '../../../../src/nodes/config';
import { LEVEL } from '../../../../src/nodes/config/state/levels';
import { addressOf } from '../../../../src/net';
import { isJoint, membersOf, votersOf, type NodeId } from '../../../../src/raft';
import { ClusterView } from '../../../../src/slots';
import { RaftChecks } from '../raft/raft-checks';
import { SimulatedTcp } from '../simulated-tcp';
import { SimulatedMachine } from '../simulated-machine';
import { SimulatedNetwork } from '../simulated-network';
import { SimulatedTime } from '../simulated-time';
import { demand, Violation } from '../violation';
import { ClusterChecks } from './cluster-checks';
import { ClusterNemesis, type ClusterActors } from './cluster-nemesis';
import { drawClusterSwarm, type ClusterSwarm } from './cluster-swarm';
import { ConfigMember, type ConfigEnvironment } from './config-member';
import { ModelAgents } from './model-agents';
import { ModelProxy } from './model-proxy';
import { ModelServer, type ServerAnswer, type ServerRequest } from './model-server';

const CHAOS_SHARE = 0.7;
const HEALING_MS_MAX = 40_000;
const HEALING_EVENTS_MAX = 200_000;
const WRITER_PATIENCE_MS = 4000;
/** Operators do not remove config servers if so few are left. */
const CONFIGS_LEFT_MIN = 2;
const FIRST_SERVER = 20;
const FIRST_PROXY = 60;
const WRITER = 100;
/** Leases require that the rates of any two clocks differ by less than 5 %. */
const CLOCK_RATE_SPREAD = 0.048;

export class ClusterSimulation implements ConfigEnvironment, ClusterActors {
  readonly time = new SimulatedTime();
  readonly swarm: ClusterSwarm;
  readonly network: SimulatedNetwork;
  readonly tcp: SimulatedTcp;
  readonly raftChecks = new RaftChecks();
  readonly checks: ClusterChecks;
  readonly configs: ConfigMember[];
  readonly servers: ModelServer[];
  readonly proxies: ModelProxy[];
  readonly founders: readonly ConfigRecord[];
  readonly initialState: ConfigState;
  private readonly nemesis: ClusterNemesis;
  private readonly agents: ModelAgents;
  private readonly random: Random;
  private readonly operator: SimulatedMachine;
  /** When a config server was last started. */
  private bootedAtMs = 0;
  private tokens = 0;
  /** Proxies and groups with an acknowledged write since the end of the faults. Null before that. */
  private healed: Set<string> | null = null;

  constructor(seed: number) {
    const random = new Random(seed ^ 0x5eed);
    const draw = (): Random => new Random(random.uint32());
    const { time } = this;
    this.random = draw();
    this.swarm = drawClusterSwarm(draw());
    const { swarm } = this;
    this.network = new SimulatedNetwork(time, draw());
    this.network.weather = swarm.weather;
    this.tcp = new SimulatedTcp(this.network);
    this.checks = new ClusterChecks(time, swarm);
    const drawRate = (): number =>
      1 + ((swarm.hasExtremeClocks ? random.below(2) : random.fraction()) - 0.5) * CLOCK_RATE_SPREAD;
    const newMachine = (index: number): SimulatedMachine => new SimulatedMachine(time, index, draw(), drawRate());
    this.operator = newMachine(WRITER);
    this.configs = Array.from(
      { length: swarm.configs + swarm.spareConfigs },
      (_, i) => new ConfigMember(i + 1, newMachine(i + 1), this, draw(), i < swarm.configs),
    );
    this.founders = this.configs
      .slice(0, swarm.configs)
      .map(({ id, peerAddress }) => ({ id, peerAddress, address: '', zone: '', incarnation: '' }));
    const plans = swarm.groups.flatMap(({ engine, members, replicasToAck }, group) =>
      Array.from({ length: members }, (_, position) => ({ group, position, engine, replicasToAck })),
    );
    this.servers = plans.map(({ group, position, engine, replicasToAck }, i) => {
      const first = i - position;
      const plan = { group, engine, replicasToAck, host: hostOf(i), port: 6379 };
      const firstMaster = position === 0 ? '' : `${hostOf(first)}:6379`;
      return new ModelServer(plan, newMachine(FIRST_SERVER + i), this, draw(), firstMaster);
    });
    this.proxies = Array.from(
      { length: swarm.proxies },
      (_, i) => new ModelProxy(newMachine(FIRST_PROXY + i), this, draw()),
    );
    this.checks.servers = this.servers;
    this.checks.proxies = this.proxies;
    const runs = this.servers.map(() => random.identifier());
    this.initialState = this.drawInitialState(runs);
    this.servers.forEach((server, i) => server.boot(runs[i]));
    this.nemesis = new ClusterNemesis(this, draw());
    this.agents = new ModelAgents(this, this.nemesis, draw());
  }

  /** How often rare events occurred, by name. */
  get probes(): ReadonlyMap<string, number> {
    return new Map<string, number>([
      ...this.nemesis.injected.counts,
      ...this.checks.probes.counts,
      ...this.raftChecks.probes.counts,
      ['messages cut', this.network.messagesCut],
      ['writes', this.tokens],
      ['torn tail opened', sum(this.configs, ({ disk }) => disk.tornTails)],
    ]);
  }

  /** Runs about `events` events. @throws Violation */
  run(events: number): void {
    for (const { id } of this.founders) this.bootConfig(this.config(id));
    for (const proxy of this.proxies) proxy.boot();
    for (const [i] of this.proxies.entries()) {
      for (let writers = this.swarm.writersPerProxy; writers > 0; writers--) this.writeLater(i);
    }
    this.nemesis.start();
    if (this.swarm.hasAgents) this.agents.start();
    while (this.time.events < events * CHAOS_SHARE) this.step();
    this.agents.end();
    this.nemesis.end();
    this.heal();
    this.checks.checkTokens();
  }

  // ── what the members see ─────────────────────────────────────────────────────────────────────────────────────

  config(id: NodeId): ConfigMember {
    return this.configs[id - 1];
  }

  server(host: string, port: number): ModelServer {
    return this.servers.find(({ plan }) => plan.host === host && plan.port === port)!;
  }

  /** Connects a config server to data nodes. */
  dialer(member: ConfigMember): ServerDialer {
    return ({ host, port }, events) => {
      const waiting = new Map<number, (reply: LinkReply | Error) => void>();
      let number = 0;
      const giveUp = (): void => {
        for (const done of waiting.values()) done(new CacheError('CLOSED', 'the conversation has ended'));
        waiting.clear();
      };
      const end = this.tcp.dial(member, this.server(host, port).firewall, {
        opened: () => events.opened(),
        arrived: (payload) => {
          const { number: position, reply } = payload as ServerAnswer;
          const done = waiting.get(position);
          waiting.delete(position);
          const isError = typeof reply === 'string' && reply.startsWith('-');
          done?.(isError ? new CacheError('REPLY', reply.slice(1)) : reply);
        },
        closed: (isRefused) => {
          giveUp();
          events.closed(isRefused, 'closed');
        },
      });
      return {
        command: (words, done) => {
          waiting.set(number, done);
          end.send({ number: number++, words } satisfies ServerRequest);
        },
        close: () => {
          end.close();
          giveUp();
        },
      };
    };
  }

  stateChanged(member: ConfigMember): void {
    const before = this.checks.state;
    this.checks.stateChanged(member, this.bootedAtMs, this.currentConfigs());
    const { state } = this.checks;
    if (state === before) return;
    for (const { master, state: phase, id } of state!.view.groups) {
      const server = this.checks.serverOf(master!.id);
      this.checks.wasMaster.add(server);
      if (before !== null && before.view.group(id)!.state !== phase) this.nemesis.criticalMoment(server);
    }
  }

  elected(member: ConfigMember): void {
    this.nemesis.criticalMoment(member);
  }

  saveStarted(member: ConfigMember): void {
    this.nemesis.saveStarted(member);
  }

  failed(member: ConfigMember): void {
    this.killConfig(member, 'process');
  }

  killConfig(config: ConfigMember, kill: 'process' | 'power'): void {
    if (config.plane === null) return;
    config.die(kill);
    this.tcp.died(config.machine);
    for (const other of this.configs) {
      if (kill === 'power' || other.plane === null || this.network.isCut(config.id, other.id)) continue;
      this.network.send(config.machine, other.machine, () => other.noticeGone(config.id));
    }
    this.restartLater(config);
  }

  ask(words: readonly string[]): void {
    const configs = this.currentConfigs();
    const config = configs[this.random.below(configs.length)];
    this.network.send(this.operator, config.machine, () =>
      config.plane?.request(words, 'an operator', () => undefined),
    );
  }

  joinConfig(): void {
    const config = this.configs.find(({ isWanted }) => !isWanted);
    if (config === undefined) return;
    config.isWanted = true;
    const { id, peerAddress, address } = config;
    // The config server starts before or after it is added.
    this.time.after(this.random.below(200), () => this.bootConfig(config));
    this.time.after(this.random.below(200), () =>
      this.askTwice(['ONCE', `join-${id}`, 'CONFIG', 'ADD', String(id), peerAddress, address]),
    );
  }

  leaveConfig({ id }: ConfigMember): void {
    const named = this.currentConfigs();
    const mayLeave = named.length > CONFIGS_LEFT_MIN && named.some((config) => config.id === id);
    if (!mayLeave) return;
    this.askTwice(['ONCE', `leave-${id}`, 'CONFIG', 'REMOVE', String(id)]);
  }

  // ── how it goes ──────────────────────────────────────────────────────────────────────────────────────────────

  private step(): void {
    demand(this.time.step(), 'liveness', () => 'no events are left');
  }

  /** Starts a config server, unless it was started in the meantime. */
  private bootConfig(config: ConfigMember): void {
    if (config.plane !== null) return;
    this.bootedAtMs = this.time.nowMs;
    config.boot();
  }

  private restartLater(config: ConfigMember): void {
    this.time.after(20 - 500 * Math.log(1 - this.random.fraction()), () => this.bootConfig(config));
  }

  /** Repeats a command, like an operator who does not trust the network. */
  private askTwice(words: readonly string[]): void {
    this.ask(words);
    this.time.after(100 + this.random.below(400), () => this.ask(words));
  }

  /** The config servers in the newest known state. */
  private currentConfigs(): readonly ConfigMember[] {
    const { state } = this.checks;
    return (state?.configs ?? this.founders).map(({ id }) => this.config(id));
  }

  private writeLater(position: number): void {
    const thinkMs = -this.swarm.thinkMeanMs * Math.log(1 - this.random.fraction());
    this.time.after(thinkMs, () => this.write(position));
  }

  private write(position: number): void {
    const proxy = this.proxies[position];
    const group = this.random.below(this.swarm.groups.length);
    const token = ++this.tokens;
    let isOver = false;
    const end = (isAcknowledged: boolean): void => {
      if (isAcknowledged) this.healed?.add(`${position} ${group}`);
      if (isOver) return;
      isOver = true;
      this.writeLater(position);
    };
    this.time.after(WRITER_PATIENCE_MS, () => end(false));
    if (!proxy.machine.isUp) return;
    proxy.machine.run(() => proxy.write(group, token, (outcome) => end(outcome === 'acknowledged')));
  }

  private heal(): void {
    const healed = new Set<string>();
    this.healed = healed;
    const deadlineMs = this.time.nowMs + HEALING_MS_MAX;
    const eventsMax = this.time.events + HEALING_EVENTS_MAX;
    const needed = this.proxies.length * this.swarm.groups.length;
    while (healed.size < needed || !this.agrees()) {
      for (let i = 0; i < 100; i++) this.step();
      const isLate = this.time.nowMs > deadlineMs || this.time.events > eventsMax;
      if (isLate) throw new Violation('liveness', this.describe(healed));
    }
  }

  /**
   * Whether no change is in progress, the voters are the config servers of the state, and all nodes have the same
   * view.
   */
  private agrees(): boolean {
    const leader = this.configs.find(({ plane }) => plane?.isLeader === true);
    if (leader === undefined) return false;
    const { state, raft } = leader.plane!;
    const { view, configs } = state;
    const { membership } = raft;
    const voters = votersOf(membership);
    const isMember = configs.every(({ id }) => voters.includes(id)) && membersOf(membership).length === configs.length;
    if (!isMember || isJoint(membership)) return false;
    const versions = [
      ...voters.map((id) => this.config(id).plane?.state.view.version),
      ...this.proxies.map(({ link }) => link.versionInForce),
    ];
    return (
      view.groups.every(({ state: phase }) => phase === 'serving') && versions.every((one) => one === view.version)
    );
  }

  private describe(healed: ReadonlySet<string>): string {
    const named = this.currentConfigs().map(({ id }) => id);
    const configs = this.configs.map(({ id, plane, isRunning }) =>
      isRunning ? `${id} ${plane!.raft.role} ${plane!.state.view.version} [${plane!.voters.join()}]` : `${id} down`,
    );
    const servers = this.servers.map(
      ({ id, isMaster, duty, data, replication }) =>
        `${id} ${isMaster ? 'master' : `of ${replication.master}`} ${duty} ${data.offset} ${data.stream.slice(0, 4)}`,
    );
    const view = JSON.stringify(
      this.checks.state?.view.groups.map(({ id, state, epoch, master }) => [id, state, epoch, master!.id]),
    );
    const proxies = this.proxies.map(({ link }) => `${link.versionInForce} ${link.hasLease}`);
    return `not recovered after the end of all faults (${[...healed].join()}): ${configs.join(', ')}; config servers in the state: ${named.join(' ')}; ${view}; ${servers.join(', ')}; ${proxies.join(', ')}`;
  }

  private drawInitialState(runs: readonly string[]): ConfigState {
    const { groups, downAfterMs, failoverIntervalMs } = this.swarm;
    let view = ClusterView.empty;
    for (const [group, { engine }] of groups.entries()) {
      view = view.withGroup(group, engine);
      for (const server of this.servers.filter(({ plan }) => plan.group === group)) {
        const role = view.group(group)!.members.length === 0 ? 'master' : 'replica';
        view = view.withMember(group, { ...addressOf(server.id), zone: '', role });
      }
    }
    return ConfigState.empty.with({
      // The raise from a lower level would replace the short times of the swarm with the defaults.
      level: LEVEL,
      view,
      members: new Map(this.servers.map(({ id }, i) => [id, { id, runId: runs[i] }])),
      settings: {
        ...DEFAULT_CLUSTER_SETTINGS,
        'down-after-ms': downAfterMs,
        'lease-ms': downAfterMs * 0.8,
        'failover-interval-ms': failoverIntervalMs,
        'failovers-at-once-percent': 100,
      },
    });
  }
}

function hostOf(position: number): string {
  return `10.0.0.${position + 1}`;
}
