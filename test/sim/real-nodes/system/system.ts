/**
 * The stage `system`: all kinds of nodes, faults and operations in one run.
 *
 * plan.ts draws the episodes, and workload.ts has the clients. ledger.ts and takeovers.ts check the data, and
 * availability.ts the errors and failovers, and honesty.ts the verdict. modes.ts has the modes of databases, and common.ts
 * what is set for all servers. This file runs the episodes, and checks what must hold after them:
 *
 * - liveness: the cluster becomes well by itself, and all operations end.
 * - identity: no server ever has the data of another group.
 * - M4, M5: DBSIZE counts each key once, and no server keeps keys of slots that have left.
 * - pending: a stream has all its pending entries, also deleted ones.
 * - equal: replicas, and the other side of a dual write, have the data of the primary.
 */
import { Random } from '../../../../src/base';
import type { ConfigState } from '../../../../src/nodes/config';
import type { Reply } from '../../../../src/resp';
import type { DataNode } from '../../../../src/nodes/server';
import { demand } from '../../models/violation';
import { routesOutside } from '../../../../src/slots';
import type { VirtualConnection } from '../../virtual-network';
import { Cluster, GROUPS, type Print, type RealVerdict } from '../cluster';
import { listAt, valueAt, type Process } from '../process';
import { send, type Words } from '../script';
import { Availability } from './availability';
import { startClusterClients } from './cluster-clients';
import { Common } from './common';
import { Honesty } from './honesty';
import { Ledger } from './ledger';
import { checkPlaces, setModes, wholeLedger } from './modes';
import { ACTIONS, drawPlan, MOMENTS, type Plan, type Step } from './plan';
import { Scene, type Action } from './scene';
import { Takeovers } from './takeovers';
import { Workload } from './workload';

export const SYSTEM_PROBES = [
  ...Object.keys(ACTIONS),
  ...Object.keys(MOMENTS).map((moment) => `at ${moment}`),
  ...['acknowledged', 'refused', 'unknown', 'lost', 'resent', 'without config servers'].map((kind) => `writes ${kind}`),
  ...['moves', 'switches', 'failovers', 'changes of sides'].map((kind) => `${kind} done`),
  'master returned',
  'failover in time',
  'WAIT confirmed',
  'WAIT repeated',
  'jobs',
  'transactions split',
  'modes changed',
  'whole database moved',
  'sides compared',
];

/** Each group owns several of these. */
const TAGS = Array.from({ length: 100 }, (_, i) => `t${i}`);
const MOMENT_MS_MAX = 4000;
const RECOVERY_MS_MAX = 40_000;
const CATCH_UP_MS_MAX = 10_000;
/** The cluster must stay well for so long, because what a fault has set in motion may still be on its way. */
const STEADY_MS = 300;
/** The keys of this database are written once, before the first fault. */
const COLD = 1;
const ARCHIVE_ENTRIES = 270;
const ARCHIVE_PENDING = 5;

/** @param aim what a test decides instead of the seed */
export function simulateSystem(
  seed: number,
  aim: Partial<Plan> = {},
  print: Print | null = null,
): Promise<RealVerdict> {
  const random = new Random(seed);
  const { episodes, hasModes, ...layout } = { ...drawPlan(random), ...aim };
  const cluster = new Cluster(random, layout, print);
  cluster.trace(`LAYOUT ${JSON.stringify(layout)}`);
  return cluster.simulate(seed, async () => {
    if (hasModes) await setModes(cluster);
    await new System(cluster).run(episodes);
  });
}

/** The stage `direct`. A run ends after its first episode with faults, because it has many more clients. */
export function simulateDirect(seed: number, print: Print | null = null): Promise<RealVerdict> {
  const { episodes, hasMirror } = drawPlan(new Random(seed));
  return simulateSystem(seed, { hasClusterClients: true, episodes: episodes.slice(0, hasMirror ? 2 : 1) }, print);
}

export class System {
  /** The first three stay in groups 1 to 3. The others begin in groups 1 and 2, and move. */
  readonly ledgers: Ledger[];
  readonly availability: Availability;
  readonly honesty: Honesty;
  readonly takeovers: Takeovers;
  readonly workload: Workload;
  readonly common: Common;
  /** What the operator has begun and not achieved yet. */
  readonly goals: string[] = [];
  readonly cutsEndMs = new Map<string, number>();
  /** The members whose removal was requested. It may still be under way. */
  readonly removed = new Set<Process>();
  faultsEndMs = 0;
  addedServers = 0;
  changedDatabases = 0;
  /** A forced recovery has kept the copy of an unfinished move, because it could have been the only one. */
  mayHaveStrays = false;
  private readonly archive: { readonly ledger: Ledger; readonly key: string };

  constructor(readonly cluster: Cluster) {
    const free = TAGS.filter((tag) => cluster.view.databases.entries.every(({ home }) => home !== cluster.slotOf(tag)));
    const tags = GROUPS.map((group) => free.filter((tag) => cluster.ownerOf(tag) === group));
    this.ledgers = [...tags.map(([tag]) => tag), tags[0][1]].map((tag) => new Ledger(tag));
    this.ledgers.push(wholeLedger(cluster) ?? new Ledger(tags[1][1]));
    this.archive = { ledger: this.ledgers[GROUPS.length], key: `{${tags[0][1]}}archive` };
    this.availability = new Availability(cluster);
    this.honesty = new Honesty(cluster);
    this.takeovers = new Takeovers(cluster, this.ledgers, this.availability);
    this.workload = new Workload(this);
    this.common = new Common(cluster);
    cluster.onState = (before) => this.stateChanged(before);
  }

  async run(episodes: Plan['episodes']): Promise<void> {
    const { cluster } = this;
    await this.seed();
    this.workload.start();
    if (cluster.layout.hasClusterClients) startClusterClients(this);
    this.honesty.start();
    cluster.outside.machine.timers.every(200, () => this.checkIdentities());
    await cluster.runFor(100);
    for (const steps of episodes) {
      await this.save();
      for (const step of steps) await this.take(step);
      await this.recover();
      await this.audit();
    }
    await this.finish();
  }

  /** Starts a process again, unless it runs or is no longer wanted. */
  revive(process: Process): void {
    if (!process.machine.isUp && this.cluster.all.includes(process)) process.start();
  }

  noteResent(ledger: Ledger): void {
    this.cluster.probes.saw('writes resent', ledger.noteResent(this.takeovers.primaryOf(ledger)).length);
  }

  private stateChanged(before: ConfigState): void {
    const { probes, view } = this.cluster;
    for (const ledger of this.ledgers) {
      this.noteResent(ledger);
      if (
        ledger.isWhole &&
        before.view.ownerOf(this.cluster.slotOf(ledger.tag))!.id !== this.cluster.ownerOf(ledger.tag)
      )
        probes.saw('whole database moved');
    }
    if (before.view.databases.signature !== view.databases.signature) probes.saw('modes changed');
    this.takeovers.stateChanged(before);
    this.availability.stateChanged(before);
    this.workload.hurry();
    if (routesOutside(before.view.dualWrite) !== routesOutside(view.dualWrite)) probes.saw('changes of sides done');
  }

  private async seed(): Promise<void> {
    const { key } = this.archive;
    await this.query(this.cluster.proxies[0], [
      ...this.ledgers.flatMap(({ database, stream }) => [
        ['SELECT', database],
        ['XGROUP', 'CREATE', stream.key, 'workers', 0, 'MKSTREAM'],
      ]),
      ['SELECT', 0],
      ...Array.from({ length: ARCHIVE_ENTRIES }, (_, i) => ['XADD', key, i + 1, 'job', i]),
      ['XGROUP', 'CREATE', key, 'workers', 0],
      ['XREADGROUP', 'GROUP', 'workers', 'worker', 'COUNT', ARCHIVE_PENDING, 'STREAMS', key, '>'],
      ['XDEL', key, 1, 3],
      ['SELECT', COLD],
      ...this.ledgers.map(({ tag }) => ['SET', tag, 'cold']),
    ]);
    // A loss takes the latest writes, so the keys above exist as long as these values do.
    await this.query(
      this.cluster.proxies[0],
      this.ledgers.flatMap(({ database, list }) => [
        ['SELECT', database],
        ['RPUSH', list, 0],
      ]),
    );
    for (const ledger of this.ledgers) ledger.begin(this, 0).outcome = 'acknowledged';
  }

  private async save(): Promise<void> {
    this.takeovers.settle();
    for (const server of this.cluster.servers) if (server.layout.files === 'rdb') await this.query(server, [['SAVE']]);
  }

  private async take(step: Step): Promise<void> {
    const { cluster } = this;
    const { afterMs = 0, moment } = step;
    if (moment !== undefined) {
      const untilMs = Math.min(
        cluster.time.nowMs + MOMENT_MS_MAX,
        Math.max(cluster.time.nowMs + 500, this.faultsEndMs),
      );
      await cluster.runUntil(() => MOMENTS[moment](cluster) || cluster.time.nowMs > untilMs);
      if (MOMENTS[moment](cluster)) cluster.probes.saw(`at ${moment}`);
    }
    cluster.time.after(afterMs - 50, () => this.workload.hurry());
    await cluster.runFor(afterMs);
    const action: Action = ACTIONS[step.action];
    const scene = Scene.of(this, step);
    if (scene === null || action.isPossible?.(scene) === false) return;
    cluster.trace(
      `STEP ${step.action}: ${scene.victim.name}, groups ${scene.group} and ${scene.other}, ${scene.forMs} ms`,
    );
    cluster.probes.saw(step.action);
    action.begin(scene);
  }

  private async recover(): Promise<void> {
    const { cluster, workload } = this;
    const { time } = cluster;
    await cluster.runFor(this.faultsEndMs - time.nowMs);
    cluster.trace('FAULTS ARE OVER');
    workload.dropDeadConnections();
    let last = { obstacle: '', atMs: time.nowMs };
    await cluster.waitOut(() => {
      for (const each of cluster.all) this.revive(each);
      const obstacle = this.goals.at(0) ?? cluster.ailment ?? this.runningOperation ?? this.halfOpenConnection;
      if (obstacle !== null) last = { obstacle, atMs: time.nowMs };
      return time.nowMs < last.atMs + STEADY_MS ? last.obstacle : workload.waitingSince(last.atMs + STEADY_MS);
    }, RECOVERY_MS_MAX);
    for (const each of cluster.servers) if (!cluster.state.members.has(each.address)) each.kill();
    cluster.servers = cluster.servers.filter(({ machine }) => machine.isUp);
    workload.endEpisode();
    this.availability.clear();
    this.honesty.clear();
    cluster.trace('WELL');
  }

  /** A proxy notices only at its next heartbeat that a server has lost its connections. */
  private get halfOpenConnection(): string | null {
    const { proxies, servers } = this.cluster;
    const isDead = ({ peer }: VirtualConnection): boolean =>
      !peer.host.machine.isUp && servers.some(({ port }) => port === peer.host.machine.index);
    const proxy = proxies.find(({ host }) => host.connections.some(isDead));
    return proxy === undefined ? null : `${proxy.name} keeps a connection to a process that has ended`;
  }

  private get runningOperation(): string | null {
    const { leader, state, view } = this.cluster;
    const { status } = leader!.node.plane;
    if ((state.moves?.queue.length ?? 0) + view.leftovers.length > 0)
      return `moves do not end: ${JSON.stringify(status.moves?.())}`;
    if (MOMENTS['change of mode'](this.cluster)) return 'a change of mode does not end';
    if (view.dualWrite === null) return null;
    const report = status.mirror?.();
    const isFollowing = view.dualWrite.phase === 'running' && report?.state === 'following' && report.problem === '';
    return isFollowing ? null : `the mirror does not follow: ${JSON.stringify(report)}`;
  }

  private async audit(): Promise<void> {
    const { archive, cluster, ledgers, takeovers } = this;
    for (const ledger of ledgers) ledger.audit(takeovers.primaryOf(ledger));
    const [, size] = await this.query(cluster.proxies[0], [['SELECT', COLD], ['DBSIZE']]);
    const coldKeys = ledgers.filter((ledger) => valueAt(takeovers.primaryOf(ledger), COLD, ledger.tag) !== null);
    demand(size === coldKeys.length, 'M4', () => `DBSIZE is ${String(size)}, not ${coldKeys.length}`);
    for (const each of ledgers) demand(each.isWiped || coldKeys.includes(each), 'lost', () => `${each.tag} is missing`);
    checkPlaces(this);
    await cluster.waitOut(() => this.common.difference, CATCH_UP_MS_MAX, 'common');
    if (archive.ledger.isWiped) return;
    const pending = await this.pendingCount(0, archive.key);
    demand(pending === ARCHIVE_PENDING, 'pending', () => `${archive.key} has ${pending} pending entries`);
  }

  private async finish(): Promise<void> {
    const { cluster, ledgers, takeovers, workload } = this;
    workload.isWriting = false;
    await cluster.waitOut(() => workload.waitingSince(Infinity), CATCH_UP_MS_MAX);
    for (const ledger of ledgers) {
      const primary = takeovers.primaryOf(ledger);
      ledger.audit(primary);
      // Only TCP's keep-alive may show that the connection of a blocked consumer has ended.
      await cluster.waitOut(() => ledger.undelivered(primary), RECOVERY_MS_MAX, 'job');
      await this.compareCopies(ledger, primary);
      if (ledger.isWiped) continue;
      const jobs = ledger
        .writesAt(primary)
        .filter((job) => ledger.stream.jobs.has(job) && !ledger.stream.repeatable.has(job));
      const pending = await this.pendingCount(ledger.database, ledger.stream.key);
      demand(
        pending >= jobs.length,
        'pending',
        () => `${ledger.stream.key} has ${pending} of ${jobs.length} pending entries`,
      );
    }
  }

  private async compareCopies(ledger: Ledger, primary: DataNode): Promise<void> {
    const { cluster } = this;
    const { counter, database, list, queue } = ledger;
    const contentAt = (node: DataNode): string =>
      [...listAt(node, list, database), valueAt(node, database, counter), ...listAt(node, queue.key, database)].join();
    const otherSide = cluster.view.dualWrite === null ? [] : [cluster.external];
    cluster.probes.saw('sides compared', otherSide.length);
    for (const server of [...cluster.servers, ...otherSide]) {
      const isCopy = server === cluster.external || server.group === cluster.ownerOf(ledger.tag);
      if (!isCopy && this.mayHaveStrays) continue;
      const difference = (): string | null =>
        contentAt(server.node) === (isCopy ? contentAt(primary) : '')
          ? null
          : `{${ledger.tag}} is wrong at ${server.name}`;
      await cluster.waitOut(difference, CATCH_UP_MS_MAX, isCopy ? 'equal' : 'M5');
    }
  }

  private checkIdentities(): void {
    for (const { group, name, node } of this.cluster.servers) {
      const foreign = GROUPS.find((each) => each !== group && this.ledgers[each - 1].countAt(node) > 0);
      demand(foreign === undefined, 'identity', () => `${name} has the data of group ${foreign}`);
    }
  }

  private async pendingCount(database: number, key: string): Promise<number> {
    const [, summary] = await this.query(this.cluster.proxies[1], [
      ['SELECT', database],
      ['XPENDING', key, 'workers'],
    ]);
    return (summary as number[])[0];
  }

  /** Sends commands while the cluster is well, so they must succeed. */
  private async query({ name, port }: Process, commands: readonly Words[]): Promise<Reply[]> {
    let replies: Reply[] = [];
    send(this.cluster.outside, port, commands, (all) => (replies = all));
    await this.cluster.runUntil(() => replies.length > 0, CATCH_UP_MS_MAX, `${name} does not answer`);
    const error = replies.find((reply) => reply instanceof Error);
    demand(
      error === undefined,
      'available',
      () => `${name} answers ${commands.at(-1)!.join(' ')} with ${error?.message}`,
    );
    return replies;
  }
}
