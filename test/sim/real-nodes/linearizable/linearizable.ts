/**
 * The stage `linearizable`: what clients see on default settings, with one replica and with two.
 *
 * A run has a few episodes, whose steps overlap; faults.ts has their kinds. After each episode the cluster must become
 * well. At the end all keys are read, and history.ts judges what the clients were told.
 */
import { Random } from '../../../../src/base';
import type { Reply } from '../../../../src/resp';
import { demand } from '../../models/violation';
import { anyOf, Cluster, type Print, type RealVerdict } from '../cluster';
import type { GroupLayout, Process } from '../process';
import { send } from '../script';
import { Clients, type Way } from './clients';
import {
  FAULTS,
  leavesCopy,
  machineWith,
  MOMENTARY,
  revive,
  VICTIMS,
  type FaultName,
  type Strike,
  type Victim,
} from './faults';
import { History } from './history';

export const LINEARIZABLE_PROBES = [
  ...Object.keys(FAULTS),
  ...['acknowledged', 'refused', 'unknown'].flatMap((outcome) => [`writes ${outcome}`, `reads ${outcome}`]),
  ...['of proxies', 'by direct name', 'by cluster'].map((way) => `replies ${way}`),
  'jobs',
  'orders heard',
  'zones lost',
  'restarts beside a lost machine',
  'moves done',
  'masters changed',
];

/** The next step begins `thenMs` after the start of this one. */
export type Step = readonly [fault: FaultName, victim: Victim, forMs: number, thenMs?: number];

export interface Plan {
  readonly replicas: number;
  readonly files: GroupLayout['files'];
  readonly latencyMs: number;
  /** Half of the clients take this way, and the others use proxies. */
  readonly way: Way;
  /** Whether the first proxy gets only reads. Otherwise they soon wait behind a write to a master that is cut off. */
  readonly hasReadingProxy: boolean;
  /** The zone of each member of a group. If there are any, the run begins with the loss of a master's zone. */
  readonly zones: readonly string[];
  /** Whether the run begins with the loss of a machine, and a crash of this member of another one. */
  readonly crashes: 'master' | 'replica' | null;
  readonly episodes: readonly (readonly Step[])[];
}

const GROUPS = [1, 2];
const EPISODES = 2;
const DIRECT_PORT_OFFSET = 50;
/** These lie on both sides of a lease, of a client's patience, and of `down-after-ms`. */
const DURATIONS_MS = [20, 300, 700, 1200, 2300, 4300, 4300, 6000, 6000, 9500];
const LOST_MASTERS: readonly Step[] = [
  ['isolate', 'master', 6000],
  ['isolate', "master's machine", 6000],
  ['isolate', 'master and proxy', 6000],
  ['freeze', 'master', 6000],
  ['kill', 'master', 2300],
];
const GAPS_MS_MAX = [1, 30, 300, 1000, 2500, 5000];
/**
 * The longest pause of the writers of each tag. A read of a key with an unconfirmed write waits, so only a key that is
 * seldom written can show that a replaced master still answers.
 */
const WRITER_PAUSES_MS = [200, 200, 4000];
const READER_PAUSE_MS = 200;
const RECOVERY_MS_MAX = 60_000;
/** The cluster must stay well for so long. By then each master waits for its replicas again. */
const STEADY_MS = 1500;
/** After the loss of a zone, a group may pause for `down-after-ms` and this much. */
const FAILOVER_MS_MAX = 2000;

/** @param aim what a test decides instead of the seed */
export function simulateLinearizable(
  seed: number,
  aim: Partial<Plan> = {},
  print: Print | null = null,
): Promise<RealVerdict> {
  const random = new Random(seed);
  const plan = { ...drawPlan(random), ...aim };
  const priorities = Array<number>(1 + plan.replicas).fill(100);
  const group = { priorities, files: plan.files, hasQuorum: false, zones: plan.zones };
  const layout = {
    latencyMs: plan.latencyMs,
    clockSpread: anyOf(random, [0, 0.048]),
    groups: GROUPS.map(() => group),
    // The direct name leads to a data node only while one group has all slots.
    owners: [1],
    settings: {},
    hasMirror: false,
    hasClusterClients: plan.way === 'cluster',
  };
  const cluster = new Cluster(random, layout, print);
  cluster.groups = GROUPS;
  if (plan.way === 'direct name')
    for (const { port, settings } of cluster.servers)
      Object.assign(settings, { 'direct-port': port + DIRECT_PORT_OFFSET });
  cluster.trace(`PLAN ${JSON.stringify(plan)}`);
  return cluster.simulate(seed, () => new Run(cluster, plan).play());
}

function drawPlan(random: Random): Plan {
  const names = (Object.keys(FAULTS) as FaultName[]).flatMap((name) =>
    Array<FaultName>(FAULTS[name].weight).fill(name),
  );
  const drawStep = (): Step => {
    const name = anyOf(random, names);
    const victim = anyOf<Victim>(random, FAULTS[name].victims);
    return [name, victim, anyOf(random, DURATIONS_MS), random.below(anyOf(random, GAPS_MS_MAX))];
  };
  // Only a failover shows whether a write was safe, so half of the episodes end with one.
  const drawEpisode = (): Step[] => [
    ...Array.from({ length: random.below(4) }, drawStep),
    random.below(2) === 0 ? drawStep() : anyOf(random, LOST_MASTERS),
  ];
  return {
    replicas: 1 + random.below(2),
    files: anyOf(random, ['everysec', 'everysec', 'everysec', 'always', 'rdb', 'none'] as const),
    latencyMs: anyOf(random, [0.5, 3, 10, 30]),
    way: anyOf(random, ['proxy', 'direct name', 'direct name', 'cluster', 'cluster'] as const),
    episodes: Array.from({ length: EPISODES }, drawEpisode),
    hasReadingProxy: random.below(4) === 0,
    zones: anyOf(random, [[], [], [], ['a', 'b', 'a'], ['a', 'b', 'b'], ['a', 'b', 'c']]),
    crashes: anyOf(random, [null, null, 'master', 'replica'] as const),
  };
}

class Run {
  private readonly histories: History[];
  private readonly clients: Clients;
  /** By link, how many steps keep it cut. */
  private readonly cuts = new Map<string, number>();
  private faultsEndMs = 0;

  constructor(
    private readonly cluster: Cluster,
    private readonly plan: Plan,
  ) {
    let ids = 0;
    this.histories = WRITER_PAUSES_MS.map((_, i) => new History(`t${i}`, () => ++ids));
    this.clients = new Clients(cluster, plan.hasReadingProxy);
    cluster.onState = ({ view }) => {
      const changed = GROUPS.filter((group) => view.group(group)!.master?.id !== cluster.view.group(group)!.master?.id);
      cluster.probes.saw('masters changed', changed.length);
      this.clients.hurry();
    };
  }

  async play(): Promise<void> {
    const { clients, cluster, histories, plan } = this;
    await this.recover();
    for (const [i, history] of histories.entries()) {
      for (const way of ['proxy', plan.way] as const) {
        clients.add(history, way, 'writer', WRITER_PAUSES_MS[i]);
        clients.add(history, way, 'reader', READER_PAUSE_MS);
      }
      clients.add(history, i === 0 ? 'proxy' : plan.way, 'consumer', READER_PAUSE_MS);
    }
    for (const { port } of cluster.proxies) clients.listen(histories[0], () => port);
    if (plan.way === 'direct name') clients.listen(histories[0], () => cluster.masterOf(1).port + DIRECT_PORT_OFFSET);
    if (plan.zones.length > 0) await this.loseZone();
    if (plan.crashes !== null && ['everysec', 'always'].includes(plan.files)) await this.crashBesideLoss(plan.crashes);
    for (const steps of plan.episodes) {
      await cluster.runFor(300);
      clients.hurry();
      await cluster.runFor(50);
      for (const [i, step] of steps.entries()) await this.take(step, i === 0);
      await this.recover();
    }
    clients.isStopped = true;
    await cluster.runUntil(() => clients.waitingSince(Infinity) === undefined);
    for (const history of histories) await this.judge(history);
  }

  /** The zone has the master, its neighbours and a config server. The group must go on without it, and without an operator. */
  private async loseZone(): Promise<void> {
    const { cluster, plan } = this;
    const zoneOf = ({ port }: Process): string => plan.zones[(port % 10) - 1];
    await cluster.runFor(300);
    const master = cluster.masterOf(1);
    const lost = [cluster.configs[0], ...cluster.servers.filter((each) => zoneOf(each) === zoneOf(master))];
    cluster.trace(`STEP lose a zone: ${lost.map(({ name }) => name).join(', ')}`);
    cluster.probes.saw('zones lost');
    this.clients.disturbedMs = Math.min(this.clients.disturbedMs, cluster.time.nowMs);
    for (const each of lost) each.kill('power');
    await this.awaitService('the group does not go on without a zone');
  }

  /** The process restarts with its files. The group must go on without the machine, which has the master or a replica. */
  private async crashBesideLoss(role: 'master' | 'replica'): Promise<void> {
    const { clients, cluster } = this;
    await cluster.runFor(300);
    const [master, replica] = [cluster.masterOf(1), anyOf(cluster.random, cluster.membersOf(1, 'replica'))];
    const [victim, neighbour] = role === 'master' ? [master, replica] : [replica, master];
    cluster.trace(`STEP lose the machine of ${neighbour.name}, and kill ${victim.name}`);
    cluster.probes.saw('restarts beside a lost machine');
    clients.disturbedMs = Math.min(clients.disturbedMs, cluster.time.nowMs);
    for (const each of machineWith(cluster, neighbour)) each.kill('power');
    await cluster.runFor(cluster.random.below(1000));
    victim.kill('process');
    await cluster.runFor(cluster.random.below(300));
    victim.start();
    await cluster.runUntil(() => victim.isReady);
    await this.awaitService('the group waits for a machine, although its restarted member has all writes');
  }

  /** Group 1 must acknowledge a write within the time of a failover. Then all are started again. */
  private async awaitService(complaint: string): Promise<void> {
    const { cluster } = this;
    const writtenOffsets = new Map<object, number>();
    const isServing = (): boolean => {
      const { isReady, node } = cluster.masterOf(1);
      if (!isReady || node.gate !== null || node.areWritesPaused) return false;
      const offset = writtenOffsets.getOrInsert(node, node.quorum?.keys.lastOffset ?? 0);
      return (node.quorum?.confirmedOffset ?? Infinity) > offset;
    };
    await cluster.runUntil(isServing, cluster.state.settings['down-after-ms'] + FAILOVER_MS_MAX, complaint);
    await this.recover();
  }

  private async take([name, victim, forMs, thenMs = 0]: Step, isFirst: boolean): Promise<void> {
    const { cluster } = this;
    const tags = this.histories.map(({ tag }) => tag);
    const group = cluster.ownerOf(anyOf(cluster.random, tags));
    const endMs = cluster.time.nowMs + forMs;
    const atEnd = (task: () => void): void => void cluster.time.at(endMs, task);
    const cut: Strike['cut'] = (senders, receivers) => {
      this.changeCuts(senders, receivers, 1);
      atEnd(() => this.changeCuts(senders, receivers, -1));
    };
    const strike = { cluster, victims: VICTIMS[victim](cluster, group), group, tags, forMs, isFirst, atEnd, cut };
    if (!leavesCopy(name, strike)) return;
    cluster.trace(`STEP ${name} for ${forMs} ms: ${strike.victims.map((each) => each.name).join(', ')}`);
    cluster.probes.saw(name);
    if (!/replicas?$/.test(victim)) this.clients.disturbedMs = Math.min(this.clients.disturbedMs, cluster.time.nowMs);
    if (!MOMENTARY.includes(name)) this.faultsEndMs = Math.max(this.faultsEndMs, endMs);
    FAULTS[name].begin(strike);
    this.clients.hurry();
    await cluster.runFor(thenMs);
  }

  private changeCuts(senders: readonly Process[], receivers: readonly Process[], change: number): void {
    const { network } = this.cluster;
    for (const { port: from } of senders) {
      for (const { port: to } of receivers) {
        const count = (this.cuts.get(`${from} ${to}`) ?? 0) + change;
        this.cuts.set(`${from} ${to}`, count);
        if (count > 0) network.cut(from, to);
        else network.mend(from, to);
      }
    }
  }

  private async recover(): Promise<void> {
    const { cluster } = this;
    const { time } = cluster;
    await cluster.runFor(Math.max(0, this.faultsEndMs - time.nowMs));
    cluster.trace('FAULTS ARE OVER');
    let last = { obstacle: 'the cluster does not stay well', atMs: time.nowMs };
    await cluster.waitOut(() => {
      revive(cluster.all);
      const isMoving = (cluster.state.moves?.queue.length ?? 0) + cluster.view.leftovers.length > 0;
      const obstacle = cluster.ailment ?? (isMoving ? 'moves do not end' : null);
      if (obstacle !== null) last = { obstacle, atMs: time.nowMs };
      return time.nowMs < last.atMs + STEADY_MS ? last.obstacle : null;
    }, RECOVERY_MS_MAX);
    cluster.trace('WELL');
  }

  private async judge(history: History): Promise<void> {
    const { clients, cluster } = this;
    let replies: Reply[] = [];
    send(cluster.outside, cluster.proxies[0].port, history.finalReads, (all) => (replies = all));
    await cluster.runUntil(() => replies.length > 0, RECOVERY_MS_MAX, 'the final reads get no reply');
    const error = replies.find((reply) => reply instanceof Error);
    demand(error === undefined, 'liveness', () => `a final read gets ${String(error)}`);
    const wasDelayed = clients.wasDelayed.bind(clients);
    const [violation] = history.judge(replies, cluster.time.nowMs, wasDelayed, clients.unexplainedJobs);
    if (violation !== undefined) throw violation;
  }
}
