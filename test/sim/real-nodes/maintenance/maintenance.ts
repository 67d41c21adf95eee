/**
 * The stage `maintenance`: all daemons of a cluster are stopped, started and mistreated in any order, while clients write.
 * Unlike the stage `system`, it never waits for the cluster to be well between two steps.
 *
 * judge.ts checks the data. This file checks the rule `way out`: when all machines are back, the group serves by itself.
 * If some were lost for good, it serves within 5 s of the one command that STATUS names. Every request gets a reply.
 */
import { Random } from '../../../../src/base';
import type { ControlAnswer, StatusReply } from '../../../../src/nodes/config';
import type { Reply } from '../../../../src/resp';
import { demand } from '../../models/violation';
import { anyOf, Cluster, type Print, type RealVerdict } from '../cluster';
import { Server, type Process } from '../process';
import { runScript, send, type Script, type Words } from '../script';
import { outcomeOf } from '../system/ledger';
import { Judge } from './judge';
import { DELAYS_MS, drawPlan, RANDOM_ACTIONS, type Action, type Plan, type Target } from './plan';

export const MAINTENANCE_PROBES = [
  ...RANDOM_ACTIONS,
  ...['acknowledged', 'refused', 'unknown'].map((outcome) => `writes ${outcome}`),
  ...['with all copies', 'by force', 'in replication', 'and saved'].map((how) => `lost ${how}`),
  'remedies',
];

const WRITE_EVERY_MS = 120;
/** The backlog holds about a second of such writes, so both kinds of synchronisation occur. */
const VALUE = 'v'.repeat(1000);
const BACKLOG_BYTES = 16_384;
const FREEZE_MS = 6000;
const STOP_MS_MAX = 30_000;
const REPLY_MS_MAX = 10_000;
const RECOVERY_MS_MAX = 20_000;
const REMEDY_MS_MAX = 5000;
const DROP_LINK = ['CLIENT', 'KILL', 'TYPE', 'master'];

/** @param aim what a test decides instead of the seed */
export function simulateMaintenance(
  seed: number,
  aim: Partial<Plan> = {},
  print: Print | null = null,
): Promise<RealVerdict> {
  const random = new Random(seed);
  const plan = { ...drawPlan(random), hasDiskBacklog: seed % 2 === 0, ...aim };
  const groups = [{ ...plan, priorities: Array<number>(plan.members).fill(100) }];
  const layout = {
    latencyMs: anyOf(random, [0.2, 2]),
    clockSpread: 0.02,
    groups,
    owners: [1],
    settings: {},
    hasMirror: false,
  };
  const cluster = new Cluster(random, layout, print);
  cluster.groups = [1];
  cluster.trace(`PLAN ${JSON.stringify(plan)}`);
  const maintenance = new Maintenance(cluster, plan);
  return cluster.simulate(seed, () => maintenance.run());
}

class Maintenance {
  private readonly judge: Judge;
  private readonly lost = new Set<Process>();
  private readonly stopping = new Set<Process>();
  private isWriting = true;

  private readonly actions: Record<Action, (process: Process) => unknown> = {
    stop: (process) => this.stop(process),
    start: (process) => this.start(process),
    restart: (process) => {
      this.stop(process);
      return this.start(process);
    },
    'wrong password': (server) => this.tell(server, ['CONFIG', 'SET', 'masterauth', 'wrong'], DROP_LINK),
    'right password': (server) => this.tell(server, ['CONFIG', 'SET', 'masterauth', '']),
    'drop link': (server) => this.tell(server, DROP_LINK),
    save: (server) => this.plan.files === 'rdb' && this.tell(server, ['SAVE']),
    'fail over': () => this.request(['GROUP', 'FAILOVER', 1]),
    kill: (process) => process.kill(),
    'power off': (process) => process.kill('power'),
    wipe: (server) => this.wipe(server as Server),
    'lose machine': (server) => {
      this.wipe(server as Server);
      this.lost.add(server);
    },
    freeze: (server) => this.partition(() => server.machine.isWell && server.pause(FREEZE_MS)),
    'cut links': (server) => this.partition(() => server.cutFrom(this.cluster.servers)),
    'cut off': (server) => this.partition(() => server.cutFrom(this.cluster.all)),
    heal: () => this.cluster.network.healAll(),
    force: () => this.followStatus((target) => this.judge.accept(target)),
    'expect writes': () => this.expectWrites(RECOVERY_MS_MAX),
  };

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: Plan,
  ) {
    this.judge = new Judge(cluster);
    for (const server of cluster.servers) this.configure(server);
  }

  async run(): Promise<void> {
    const { cluster, plan } = this;
    // The first synchronisation had no delay, which only saves time.
    for (const server of cluster.servers) {
      Object.assign(server.settings, { 'repl-diskless-sync-delay': plan.syncDelaySeconds });
      this.tell(server, ['CONFIG', 'SET', 'repl-diskless-sync-delay', plan.syncDelaySeconds]);
    }
    for (const { port } of cluster.proxies) this.connectWriter(port);
    await cluster.runFor(1000);
    for (const [action, target, thenMs] of plan.steps) {
      for (const process of this.processesOf(target)) await this.take(action, process);
      await cluster.runFor(thenMs);
    }
    await this.recover();
    await this.audit();
  }

  private configure({ settings }: Server): void {
    // The judge searches the saved snapshots for keys, so they must be plain and must all stay.
    Object.assign(settings, { 'repl-backlog-size': BACKLOG_BYTES, rdbcompression: false, 'lost-snapshots-max': 100 });
    if (this.plan.hasDiskBacklog !== true) Object.assign(settings, { 'repl-backlog-disk-size': 0 });
  }

  private async take(action: Action, process: Process): Promise<void> {
    if (this.lost.has(process)) return;
    this.cluster.trace(`STEP ${action}: ${process.name}`);
    this.cluster.probes.saw(action);
    await this.actions[action](process);
  }

  private processesOf(target: Target): Process[] {
    const { all, configs, leader, proxies, random, servers } = this.cluster;
    if (typeof target === 'number') return [servers[target]];
    const sets = {
      master: [this.cluster.masterOf(1)],
      members: servers,
      config: [leader ?? configs[0]],
      configs,
      proxies,
      all,
    };
    const left: Process[] = [...sets[target]];
    return sets[target].map(() => left.splice(random.below(left.length), 1)[0]);
  }

  private stop(process: Process): void {
    if (!process.isReady || this.stopping.has(process)) return;
    this.stopping.add(process);
    process.terminate();
  }

  /** Waits only until the process answers, as a careless rolling restart does. */
  private async start(process: Process): Promise<void> {
    const { cluster } = this;
    if (this.stopping.delete(process))
      await cluster.runUntil(() => !process.machine.isUp, STOP_MS_MAX, `${process.name} does not stop`);
    if (process.machine.isUp) return;
    process.start();
    await cluster.runUntil(
      () => process.isReady || !(process instanceof Server),
      STOP_MS_MAX,
      `${process.name} does not start`,
    );
  }

  private wipe(server: Server): void {
    server.kill();
    server.loseDisk();
    this.judge.destroyed(server);
  }

  private partition(cut: () => unknown): void {
    this.judge.partitioned();
    cut();
  }

  private tell({ port }: Process, ...commands: Words[]): void {
    send(this.cluster.outside, port, commands);
  }

  /** Returns null if no config server leads. */
  private async request(words: Words): Promise<ControlAnswer | null> {
    const { cluster } = this;
    const { leader } = cluster;
    let answer: ControlAnswer | null = null;
    cluster.request(words, (each) => (answer = each));
    const isOver = (): boolean => answer !== null || leader === undefined || cluster.leader !== leader;
    await cluster.waitOut(() => (isOver() ? null : `${words.join(' ')} gets no reply`), REPLY_MS_MAX, 'way out');
    return answer;
  }

  /** Runs the command that STATUS names, if it names one with a server. */
  private async followStatus(beforehand: (target: Server) => void): Promise<void> {
    const status = await this.request(['STATUS']);
    const problems = status?.kind === 'value' ? (status.value as StatusReply).problems! : [];
    const [, group, address] =
      /^slotcache groups failover (\d+) --to (\S+) --force$/.exec(problems.at(0)?.command ?? '') ?? [];
    const target = this.cluster.servers.find((server) => server.address === address);
    if (target === undefined) return;
    beforehand(target);
    await this.request(['GROUP', 'FAILOVER', group, 'TO', address, 'FORCE']);
  }

  private async recover(): Promise<void> {
    const { cluster, judge, lost, plan } = this;
    // Each command has its own connection, so a wrong password of the last step could overtake the right one.
    await cluster.runFor(50);
    cluster.trace('FAULTS ARE OVER');
    cluster.network.healAll();
    for (const process of this.processesOf('all')) {
      if (process instanceof Server) await this.take('right password', process);
      if (process.machine.isUp && !this.stopping.has(process)) continue;
      await this.take('start', process);
      if (process instanceof Server) await cluster.runFor(anyOf(cluster.random, DELAYS_MS));
    }
    for (let i = 0; i < lost.size; i++) {
      const server = new Server(cluster, 1, cluster.servers.length + 1, cluster.layout.groups[0]);
      Object.assign(server.settings, { group: 1 });
      this.configure(server);
      judge.watch(server);
      cluster.servers.push(server);
      server.start();
    }
    if (lost.size === 0) return this.expectWrites(RECOVERY_MS_MAX);
    if (await this.isServedWithin(RECOVERY_MS_MAX)) return;
    // All that is left has answered, so this force excuses no loss.
    let untilMs = 0;
    await this.followStatus(() => (untilMs = cluster.time.nowMs + REMEDY_MS_MAX));
    cluster.probes.saw('remedies');
    await this.expectWrites(untilMs - cluster.time.nowMs + (plan.hasQuorum ? 1000 * plan.syncDelaySeconds : 0));
  }

  private async expectWrites(limitMs: number): Promise<void> {
    if (await this.isServedWithin(limitMs)) return;
    const status = await this.request(['STATUS']);
    demand(
      false,
      'way out',
      () =>
        `no write succeeds: ${JSON.stringify(status?.kind === 'value' ? (status.value as StatusReply).problems : status)}`,
    );
  }

  private async isServedWithin(limitMs: number): Promise<boolean> {
    const { cluster, judge } = this;
    const sinceMs = cluster.time.nowMs;
    const isServed = (): boolean =>
      judge.writes.some(({ outcome, sentMs }) => outcome === 'acknowledged' && sentMs > sinceMs);
    while (!isServed() && cluster.time.nowMs < sinceMs + limitMs) await cluster.runFor(50);
    return isServed();
  }

  /** Reads all keys through a proxy, once every server has given up what its master lacks. */
  private async audit(): Promise<void> {
    const { cluster, judge, lost } = this;
    const isBehind = (server: Server): boolean =>
      !lost.has(server) && server !== cluster.masterOf(1) && !server.node.replication.replicaRole.isConnected;
    this.isWriting = false;
    let values: Reply = null;
    await cluster.waitOut(
      () => {
        const behind = cluster.servers.find(isBehind);
        if (behind !== undefined) return `${behind.name} does not replicate`;
        if (Array.isArray(values)) return null;
        send(
          cluster.outside,
          cluster.proxies[0].port,
          [['MGET', ...judge.writes.map(({ key }) => key)]],
          ([reply]) => (values = reply),
        );
        return `the keys cannot be read: ${String(values)}`;
      },
      RECOVERY_MS_MAX,
      'way out',
    );
    judge.pass((values as unknown as Reply[]).map((value) => value !== null));
  }

  private connectWriter(port: number): void {
    const { outside } = this.cluster;
    const ended = (): unknown =>
      this.isWriting && outside.machine.timers.after(WRITE_EVERY_MS, () => this.connectWriter(port));
    runScript(outside, port, this.writer(), { ended, patienceMs: REPLY_MS_MAX });
  }

  /** A write with an unknown outcome is repeated once, as the guide advises for harmless ones. */
  private *writer(): Script {
    const { random, time } = this.cluster;
    while (this.isWriting) {
      const write = this.judge.begin();
      const words = ['SETNX', write.key, VALUE];
      let outcome = outcomeOf((yield [words])[0]);
      if (outcome === 'unknown' && outcomeOf((yield [words])[0]) === 'acknowledged') outcome = 'acknowledged';
      // The audit may have read the key before this reply.
      if (this.isWriting) Object.assign(write, { outcome, answeredMs: time.nowMs });
      yield random.below(2 * WRITE_EVERY_MS);
    }
  }
}
