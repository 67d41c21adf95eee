/**
 * A cluster of real config servers, data nodes, proxies and a mirror on virtual time, with simulated disks and network.
 */
import { promiseHooks } from 'node:v8';
import type { Random } from '../../../src/base';
import { ConfigNode, configSettings, ConfigState, type ControlAnswer } from '../../../src/nodes/config';
import { MirrorNode, mirrorSettings } from '../../../src/nodes/mirror';
import { ProxyNode, proxySettings } from '../../../src/nodes/proxy';
import { SimulatedTime } from '../models/simulated-time';
import { Violation } from '../models/violation';
import { type Verdict } from '../models/simulation';
import { faultOf } from '../models/simulation';
import { Probes } from '../models/violation';
import type { ClusterView, SlotId } from '../../../src/slots';
import { VirtualNetwork, type Host } from '../virtual-network';
import { EXTERNAL, HOST, Process, Server, type GroupLayout } from './process';
import type { Words } from './script';

/** What a seed decides before the start. */
export interface Layout {
  readonly latencyMs: number;
  /** The fraction by which the rates of two clocks may differ. */
  readonly clockSpread: number;
  readonly groups: readonly GroupLayout[];
  /** The groups that get the slots. */
  readonly owners: readonly number[];
  readonly settings: Partial<ConfigState['settings']>;
  /** Whether a mirror and an external server run. */
  readonly hasMirror: boolean;
  readonly hasClusterClients?: boolean;
}

export type RealVerdict = Omit<Verdict, 'stage'>;
export type Print = (line: string) => void;

export const GROUPS = [1, 2, 3];
const CONFIGS = [1, 2, 3];
const CONFIG_PORT = 6390;
const PROXY_PORT = 6380;
/** The mirror does not listen, but the network knows each machine by a port. */
const MIRROR_PORT = 6399;
const POLL_MS = 20;

export class Cluster<Swarm extends Layout = Layout> {
  readonly time = new SimulatedTime();
  readonly probes = new Probes();
  /** The groups that are formed. */
  groups = GROUPS;
  readonly network: VirtualNetwork;
  readonly configs: Process<ConfigNode>[];
  /** The data nodes that are meant to be members. */
  servers: Server[];
  readonly proxies: Process<ProxyNode>[];
  readonly mirror: Process<MirrorNode>;
  readonly external: Server;
  /** Runs the clients. */
  readonly outside: Host;
  /** The newest state of this cluster that any config server has applied. */
  state = ConfigState.empty;
  /** Further settings for the next run of each config server. */
  configSettings: Parameters<ConfigNode['settings']['assign']>[0] = {};
  /** The same for each mirror. */
  mirrorSettings: Parameters<MirrorNode['settings']['assign']>[0] = {};
  failure: Error | null = null;
  afterEvent: () => void = () => undefined;
  onState: (before: ConfigState) => void = () => undefined;
  private readonly applied: ConfigState[] = [];
  private hasPromiseWork = true;

  constructor(
    readonly random: Random,
    readonly layout: Swarm,
    readonly print: Print | null,
  ) {
    const peers = CONFIGS.map((id) => `${id}@${HOST}:${id}`);
    this.network = new VirtualNetwork(this.time, random, layout.latencyMs);
    // A proxy tells its connections apart by their addresses.
    let ports = 0;
    this.network.nextPort = () => ++ports;
    this.outside = this.network.newHost(0);
    this.configs = CONFIGS.map(
      (id) =>
        new Process(this, `config ${id}`, CONFIG_PORT + id, (world, port) => {
          const settings = configSettings();
          settings.assign({
            ...this.configSettings,
            id,
            peers,
            bind: [HOST],
            port,
            'cluster-clients': layout.hasClusterClients === true,
          });
          const node = new ConfigNode(world, settings);
          node.on('view', () => this.applied.push(node.plane.state));
          return node;
        }),
    );
    const follower = { 'config-servers': this.configs.map(({ address }) => address) };
    this.servers = layout.groups.flatMap((group, i) =>
      group.priorities.map((_, k) => new Server(this, i + 1, k + 1, group)),
    );
    this.proxies = [1, 2].map(
      (number) =>
        new Process(this, `proxy ${number}`, PROXY_PORT + number, (world, port) => {
          const settings = proxySettings();
          settings.assign({ ...follower, bind: [HOST], port, 'drain-timeout': 1000 });
          return new ProxyNode(world, settings);
        }),
    );
    this.external = new Server(this, EXTERNAL, 1, { priorities: [], files: 'none', hasQuorum: false });
    this.mirror = this.newMirror(1);
  }

  newMirror(number: number): Process<MirrorNode> {
    return new Process(this, `mirror ${number}`, MIRROR_PORT + number, (world) => {
      const settings = mirrorSettings();
      const servers = this.configs.map(({ address }) => address);
      settings.assign({ ...this.mirrorSettings, 'config-servers': servers, 'mirror-watch-writers': false });
      return new MirrorNode(world, settings);
    });
  }

  get all(): Process[] {
    const dualWriters = this.layout.hasMirror ? [this.mirror, this.external] : [];
    return [...this.configs, ...this.servers, ...this.proxies, ...dualWriters];
  }

  get view(): ClusterView {
    return this.state.view;
  }

  get leader(): Process<ConfigNode> | undefined {
    return this.configs.find(({ isReady, machine, node }) => isReady && machine.isWell && node.plane.isLeader);
  }

  /** The processes at the addresses of these members. */
  membersOf(group: number, role: 'master' | 'replica'): Server[] {
    const { members } = this.view.group(group)!;
    return this.servers.filter(({ port }) => members.some((member) => member.port === port && member.role === role));
  }

  masterOf(group: number): Server {
    return this.membersOf(group, 'master')[0];
  }

  slotOf(key: string): SlotId {
    return this.view.rules.slotOf(Buffer.from(key), 0, key.length);
  }

  ownerOf(key: string): number {
    return this.view.ownerOf(this.slotOf(key))!.id;
  }

  trace(line: string): void {
    this.print?.(`${this.time.nowMs.toFixed(1).padStart(9)} ${line}`);
  }

  /** Forms the cluster, and runs a scenario until its end or its first violation. */
  async simulate(seed: number, scenario: () => Promise<void>): Promise<RealVerdict> {
    const { probes, time } = this;
    const notePromise = (): void => void (this.hasPromiseWork = true);
    const stopHooks = promiseHooks.createHook({ init: notePromise, settled: notePromise }) as () => void;
    let fault: Verdict['fault'] = null;
    try {
      // `runUntil` relies on running in a microtask.
      await Promise.resolve();
      await this.form();
      await scenario();
    } catch (error) {
      fault = faultOf(error);
    } finally {
      stopHooks();
    }
    probes.saw('moves done', this.state.moves?.reports.filter(({ outcome }) => outcome === 'done').length ?? 0);
    return { seed, fault, events: time.events, virtualMs: time.nowMs, hash: time.hash, probes: probes.counts };
  }

  /** What keeps the cluster from being well; null if all processes run and all groups serve. */
  get ailment(): string | null {
    const stopped = this.all.find(({ isReady, machine }) => !isReady || !machine.isWell);
    if (stopped !== undefined) return `${stopped.name} does not run`;
    if (this.leader?.node.plane.state.view.version !== this.view.version) return 'no leader has the newest state';
    const behind = this.proxies.find(({ node }) => !node.mayServe || node.knownVersion !== this.view.version);
    if (behind !== undefined) return `${behind.name} lacks its lease or the newest view`;
    const unsettled = this.proxies.find(({ node }) => !isSettled(node));
    if (unsettled !== undefined) return `${unsettled.name} waits for a former master, or to connect again`;
    return this.groups.map((group) => this.ailmentOf(group)).find((each) => each !== null) ?? null;
  }

  /** Null if the group has a master that takes writes, and all its replicas follow it. */
  ailmentOf(group: number): string | null {
    const { members, state } = this.view.group(group)!;
    if (state !== 'serving') return `group ${group} is ${state}`;
    if (members.some(({ node }) => node === undefined)) return `a member of group ${group} has no identity`;
    const master = this.masterOf(group);
    const replicas = this.membersOf(group, 'replica');
    for (const { address, name, node } of [master, ...replicas]) {
      const { runId, unconfirmedSince } = this.state.members.get(address)!;
      if (runId !== node.runId || unconfirmedSince !== undefined) return `${name} is not accepted`;
      if (node !== master.node && !node.replication.replicaRole.isConnected) return `${name} does not replicate`;
    }
    if (master.node.gate !== null || master.node.areWritesPaused) return `${master.name} takes no writes`;
    return master.node.replication.feeds.countAcknowledged(0) < replicas.length
      ? `${master.name} lacks a replica`
      : null;
  }

  /** `done` is not called if there is no leader. */
  request(words: Words, done: (answer: ControlAnswer) => void = () => undefined): void {
    const { leader } = this;
    const answered = (answer: ControlAnswer): void => {
      this.trace(`operator: ${words.join(' ')}: ${JSON.stringify(answer)}`);
      done(answer);
    };
    leader?.machine.run(() => leader.node.plane.request(words.map(String), 'operator', answered));
  }

  /** Makes a request that must succeed, and returns the reply. */
  async ask(...words: Words): Promise<unknown> {
    let answer = null as ControlAnswer | null;
    this.request(words, (each) => (answer = each));
    await this.runUntil(() => answer !== null, 15_000, `${words.join(' ')} gets no answer`);
    if (answer!.kind === 'error') throw new Violation('liveness', `${words.join(' ')}: ${answer!.text}`);
    return answer!.value;
  }

  /** Ends all cuts, starts the killed processes, and waits until all is well. */
  async recover(): Promise<void> {
    this.network.healAll();
    for (const each of this.all) if (!each.machine.isUp) each.start();
    await this.waitOut(() => this.ailment, 20_000);
  }

  /** Lets time pass until there is no obstacle. */
  async waitOut(obstacle: () => string | null, limitMs: number, rule = 'liveness'): Promise<void> {
    const untilMs = this.time.nowMs + limitMs;
    for (let present = obstacle(); present !== null; present = obstacle()) {
      if (this.time.nowMs > untilMs) throw new Violation(rule, present);
      await this.runFor(POLL_MS);
    }
  }

  async runFor(durationMs: number): Promise<void> {
    let isOver = false;
    this.time.after(durationMs, () => (isOver = true));
    await this.runUntil(() => isOver);
  }

  /** Checks the condition after each event. */
  async runUntil(isDone: () => boolean, limitMs = Infinity, complaint = ''): Promise<void> {
    const { time } = this;
    const untilMs = time.nowMs + limitMs;
    do {
      if (this.failure !== null) throw this.failure;
      if (time.nowMs > untilMs) throw new Violation('liveness', complaint);
      time.step();
      // All promises that the event has settled continue now, so their order is fixed too. Most events touch none.
      if (this.hasPromiseWork) await new Promise((resolve) => process.nextTick(resolve));
      this.hasPromiseWork = false;
      while (this.applied.length > 0) this.follow(this.applied.shift()!);
      this.afterEvent();
    } while (!isDone());
  }

  private follow(state: ConfigState): void {
    const before = this.state;
    if (state.view.version <= before.view.version || !['', state.clusterId].includes(before.clusterId)) return;
    this.state = state;
    this.trace(`version ${state.view.version}: ${state.events.at(-1)?.text}`);
    this.onState(before);
  }

  protected async form(): Promise<void> {
    const { configs, layout, servers } = this;
    for (const each of [...configs, ...servers]) each.start();
    await this.waitOut(() => (this.leader !== undefined && this.state.level > 0 ? null : 'no leader'), 5000);
    for (const [name, value] of Object.entries(layout.settings)) await this.ask('SET', name, value);
    for (const group of this.groups) await this.ask('GROUP', 'CREATE', group);
    for (const { group, layout, port } of servers) {
      const zone = layout.zones?.[(port % 10) - 1];
      await this.ask('GROUP', 'ADD', group, HOST, port, ...(zone === undefined ? [] : ['ZONE', zone]));
    }
    await this.ask('SLOTS', 'SPREAD', ...layout.owners);
    for (const each of this.all.slice(configs.length + servers.length)) each.start();
    await this.recover();
  }
}

function isSettled({ backends, pinned }: ProxyNode): boolean {
  const isBroken = ([2, 3] as const).some((protocol) =>
    backends.owners(protocol).some(({ state }) => state === 'broken'),
  );
  return pinned.isSettled && backends.isSettled && !isBroken;
}

export function anyOf<Item>(random: Random, items: readonly Item[]): Item {
  return items[random.below(items.length)];
}
