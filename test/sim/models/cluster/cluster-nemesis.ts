/**
 * ClusterNemesis: injects faults into a simulated cluster, like those that machines, networks and operators cause.
 *
 * Faults come at random times. If the swarm has an `aimRate`, they also come when a change of master starts, a server
 * is promoted, or a config server is elected. The nemesis reports every fault to the checks, which then do not blame
 * a server for effects of that fault.
 */
import { HOUR_MS, type Random } from '../../../../src/base';
import { HEALED_SYNC_MS, Nemesis, PAUSE_MS_MAX, type Direction, type Side } from '../nemesis';
import type { SimulatedNetwork } from '../simulated-network';
import type { ClusterChecks } from './cluster-checks';
import type { ClusterFault, ClusterSwarm } from './cluster-swarm';
import type { ConfigMember } from './config-member';
import type { ModelProxy } from './model-proxy';
import type { ModelServer } from './model-server';

/** Minimum time between two servers of a group that lose all their data. */
const DATA_LOSS_INTERVAL_MS = 15_000;

/** Faults for a config server that waits for its disk. */
const FAULTS_DURING_SAVE: readonly ClusterFault[] = ['kill-config', 'power-config', 'bad-disk-config', 'pause-config'];

/** A fault no longer matters when this time has passed after it and after the configured times. */
const FAULT_AFTEREFFECT_MS = 2200;

export interface ClusterActors {
  readonly swarm: ClusterSwarm;
  readonly network: SimulatedNetwork;
  readonly checks: ClusterChecks;
  readonly configs: readonly ConfigMember[];
  readonly servers: readonly ModelServer[];
  readonly proxies: readonly ModelProxy[];
  /** An operator sends a command to a random config server. */
  ask(words: readonly string[]): void;
  /** Ends the process or the machine of a config server. It is restarted after a while. */
  killConfig(config: ConfigMember, kill: 'process' | 'power'): void;
  /** An operator adds a config server that has never been a member. */
  joinConfig(): void;
  leaveConfig(config: ConfigMember): void;
}

export class ClusterNemesis extends Nemesis {
  /** The process of a server has ended, and its machine still runs. */
  onProcessEnded: (server: ModelServer, runId: string) => void = () => undefined;
  private requests = 0;
  private readonly emptied = new Map<number, number>();

  constructor(
    private readonly actors: ClusterActors,
    random: Random,
  ) {
    super(actors.network, random);
  }

  start(): void {
    this.time.after(this.drawMs(this.actors.swarm.faultEveryMs), () => {
      if (this.isOver) return;
      const { faults } = this.actors.swarm;
      this.inject(this.oneOf(faults), null);
      // An operator who is not sure that a request arrived repeats it with the same name.
      if (this.random.below(3) === 0) this.requestOnce();
      this.start();
    });
  }

  /** A machine is at a critical moment, such as its promotion. Injects a fault there with some probability. */
  criticalMoment(target: ModelServer | ConfigMember): void {
    const { aimRate, faults } = this.actors.swarm;
    if (this.isOver || this.random.fraction() >= aimRate) return;
    this.time.after(this.drawMs(20), () => {
      if (!this.isOver) this.inject(this.oneOf(faults), target);
    });
  }

  /** A config server waits for its disk. Injects a fault there with some probability. */
  saveStarted(config: ConfigMember): void {
    const { aimRate, faults } = this.actors.swarm;
    const possible = faults.filter((fault) => FAULTS_DURING_SAVE.includes(fault));
    if (this.isOver || possible.length === 0 || this.random.fraction() >= aimRate / 10) return;
    const { life } = config.machine;
    this.time.after(this.drawMs(config.disk.syncMeanMs / 2), () => {
      if (!this.isOver && life === config.machine.life) this.inject(this.oneOf(possible), config);
    });
  }

  override end(): void {
    const { configs, servers, proxies } = this.actors;
    super.end();
    for (const config of configs) {
      config.disk.syncMeanMs = HEALED_SYNC_MS;
      if (config.plane === null && config.isWanted) config.boot();
    }
    for (const server of servers) if (server.runId === '') server.boot();
    for (const proxy of proxies) if (proxy.runId === '') proxy.boot();
    for (const { machine } of this.all) machine.resume();
  }

  inject(fault: ClusterFault, target: ModelServer | ConfigMember | null): void {
    const { actors, random } = this;
    this.injected.saw(fault);
    const server = target !== null && 'data' in target ? target : this.anyServer();
    const config = target !== null && 'plane' in target ? target : this.anyConfig();
    const proxy = this.oneOf(actors.proxies);
    const pauseMs = Math.min(PAUSE_MS_MAX, this.drawMs(random.below(4) === 0 ? 6000 : 800));
    const faults: Record<ClusterFault, () => void> = {
      'kill-server': () => this.kill(server, server.data.tokens.length, false),
      'power-server': () =>
        this.kill(server, Math.max(1, server.data.tokens.length - random.below(this.oneOf([5, 5, 60]))), true),
      'empty-server': () => this.empty(server),
      'pause-server': () => {
        this.noteFault(server, pauseMs);
        this.watchLease(server, pauseMs);
        server.machine.pause(pauseMs);
      },
      'freeze-server': () => {
        this.noteFault(server, pauseMs);
        this.watchLease(server, pauseMs);
        server.machine.freezeNextTurnMs = pauseMs;
      },
      'cut-server': () => this.isolate(server, this.all, 'both'),
      'cut-server-from-configs': () => this.isolate(server, actors.configs, 'both'),
      'clog-server': () => this.clog(server, pauseMs),
      'lag-and-kill': () => this.lagAndKill(server),
      'kill-config': () => actors.killConfig(config, 'process'),
      'power-config': () => actors.killConfig(config, 'power'),
      'bad-disk-config': () => config.disk.failNextSync(),
      'slow-disk-config': () => this.slowDisk(config.disk, 60),
      'join-config': () => actors.joinConfig(),
      'leave-config': () => actors.leaveConfig(config),
      'pause-config': () => config.machine.pause(pauseMs),
      'stall-configs': () => this.stallConfigs(),
      'stale-voices': () => this.staleVoices(server),
      'cut-config': () => this.isolate(config, this.all, 'both'),
      'one-way-config': () => this.isolate(config, this.all, random.below(2) === 0 ? 'in' : 'out'),
      'pause-proxy': () => proxy.machine.pause(pauseMs),
      'freeze-proxy': () => (proxy.machine.freezeNextTurnMs = pauseMs),
      'kill-proxy': () => {
        if (proxy.runId === '') return;
        proxy.die();
        this.time.after(this.drawMs(300), () => {
          if (proxy.runId === '') proxy.boot();
        });
      },
      'cut-proxy': () => this.isolate(proxy, actors.configs, 'both'),
      'cut-side': () => this.cutSide(server, config, proxy),
      'wall-jump': () => {
        const { machine } = random.below(2) === 0 ? config : this.oneOf(this.all);
        machine.jumpWall((random.fraction() * 2 - 1) * HOUR_MS);
      },
      switch: () => actors.ask(['GROUP', 'SWITCH', String(server.plan.group)]),
      forced: () => actors.ask(['GROUP', 'FAILOVER', String(server.plan.group)]),
    };
    faults[fault]();
  }

  private requestOnce(): void {
    const words = ['ONCE', `order-${++this.requests}`, 'SET', 'switch-timeout-ms', String(2000 + this.requests)];
    this.actors.ask(words);
    this.time.after(this.drawMs(100), () => this.actors.ask(words));
  }

  /** Counts the case that a lease ends while its holder is paused. */
  private watchLease({ link, machine }: ModelServer, pauseMs: number): void {
    if (link?.hasLease !== true) return;
    const { life } = machine;
    this.time.after(pauseMs, () => {
      if (life === machine.life && !link.hasLease) this.actors.checks.probes.saw('lease lapsed under a paused master');
    });
  }

  /**
   * Pauses all config servers and wakes them at the same moment. None of them has received anything, but no server is
   * down.
   */
  private stallConfigs(): void {
    const pauseMs = this.actors.swarm.downAfterMs * (0.6 + 2 * this.random.fraction());
    for (const { machine, isWanted } of this.actors.configs) if (isWanted) machine.pause(pauseMs);
  }

  /**
   * Creates outdated opinions that a master is down. One config server fewer than a majority loses contact with the
   * master and is then paused. Long after that, the leader loses contact too. A majority of opinions now says that
   * the master is down, but all except one are outdated.
   */
  private staleVoices(server: ModelServer): void {
    const { configs, swarm } = this.actors;
    const known = configs.filter(({ isWanted }) => isWanted);
    const silent = known.filter(({ plane }) => plane?.isLeader === false).slice(0, known.length >> 1);
    const hiddenMs = 1.5 * swarm.downAfterMs;
    for (const config of silent) {
      this.hide(server, config, hiddenMs);
      this.time.after(hiddenMs, () => config.machine.pause(PAUSE_MS_MAX));
    }
    this.time.after(hiddenMs + 3 * swarm.downAfterMs + FAULT_AFTEREFFECT_MS, () => {
      const leader = configs.find(({ plane }) => plane?.isLeader === true);
      // If there are fewer than three voters, the leader's own opinion can decide, and it would be right.
      const isMajority = (leader?.plane?.voters.length ?? 0) < 3;
      if (!this.isOver && leader !== undefined && !isMajority) this.hide(server, leader, hiddenMs);
    });
  }

  /** Cuts the links between a server and one config server. */
  private hide(server: ModelServer, config: ConfigMember, durationMs: number): void {
    this.noteFault(config, durationMs);
    this.cut([server], [config], 'both', durationMs);
  }

  private kill(server: ModelServer, tokensKept: number, isPowerLost: boolean): void {
    if (server.runId === '') return;
    const awayMs = 20 + this.drawMs(this.random.below(3) === 0 ? 4000 : 300);
    this.noteFault(server, awayMs);
    this.actors.checks.died(server, server.data.tokens.slice(tokensKept), isPowerLost);
    if (!isPowerLost) this.onProcessEnded(server, server.runId);
    server.die(tokensKept, isPowerLost);
    this.time.after(awayMs, () => {
      if (server.runId === '') server.boot();
    });
  }

  /** Delays the messages to one replica of a server, and then kills the server. */
  private lagAndKill(server: ModelServer): void {
    const { servers, network } = this.actors;
    const replicas = servers.filter((one) => one.plan.group === server.plan.group && one !== server);
    const replica = this.oneOf(replicas);
    const durationMs = 500 + this.drawMs(1000);
    this.noteFault(replica, durationMs);
    this.noteFault(server, durationMs);
    network.clog(server.machine.index, replica.machine.index, durationMs);
    this.time.after(this.drawMs(200), () => {
      if (!this.isOver) this.kill(server, server.data.tokens.length, false);
    });
  }

  private empty(server: ModelServer): void {
    const { group } = server.plan;
    const { checks, servers } = this.actors;
    const others = servers.filter((one) => one.plan.group === group && one !== server);
    const isTooSoon = this.time.nowMs - (this.emptied.get(group) ?? -Infinity) < DATA_LOSS_INTERVAL_MS;
    if (isTooSoon || !others.every((one) => one.machine.isWell && checks.isUndisturbed(one))) return;
    this.emptied.set(group, this.time.nowMs);
    this.kill(server, 0, false);
  }

  /** Separates a server, a config server and a proxy from all other machines. */
  private cutSide(server: ModelServer, config: ConfigMember, proxy: ModelProxy): void {
    const side: Side = [server, config, proxy];
    const others = this.all.filter((each) => !side.includes(each));
    const durationMs = 200 + this.drawMs(2500);
    this.noteFault(server, durationMs);
    this.noteFault(config, durationMs);
    this.cut(side, others, 'both', durationMs);
  }

  private isolate(target: Side[number], from: Side, way: Direction): void {
    const durationMs = 100 + this.drawMs(this.random.below(3) === 0 ? 4000 : 700);
    this.noteFault(target, durationMs);
    this.cut([target], from, way, durationMs);
  }

  private clog(server: ModelServer, durationMs: number): void {
    const other = this.oneOf(this.all);
    this.noteFault(server, durationMs);
    this.noteFault(other, durationMs);
    this.network.clog(server.machine.index, other.machine.index, durationMs);
  }

  private noteFault(target: object, durationMs: number): void {
    this.actors.checks.noteFault(target, this.time.nowMs + durationMs);
  }

  /** Chooses a random server. Masters are more likely than replicas. */
  anyServer(): ModelServer {
    const server = this.oneOf(this.actors.servers);
    const master = this.actors.checks.state?.view.group(server.plan.group)?.master;
    return this.random.below(2) === 0 || master === undefined || master === null
      ? server
      : this.actors.checks.serverOf(master.id);
  }

  private anyConfig(): ConfigMember {
    const configs = this.actors.configs.filter(({ isWanted }) => isWanted);
    const leader = configs.find(({ plane }) => plane?.isLeader === true);
    return leader !== undefined && this.random.below(2) === 0 ? leader : this.oneOf(configs);
  }

  private get all(): Side {
    return [...this.actors.configs, ...this.actors.servers, ...this.actors.proxies];
  }
}
