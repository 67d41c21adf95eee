/**
 * DrillRun: one drill, from the first probe to the verdict.
 *
 * The fault begins when the prober writes steadily. It ends when it has been proven and the prober writes steadily again,
 * or at the deadline. The agents hold that deadline too, so nothing here has to survive the admin.
 */
import { pause, sum } from '../../../base';
import { infoField } from '../../../parts/metrics';
import { Control } from '../clusters/control';
import { endpointOf, type ClusterRecord } from '../clusters/records';
import type { Platform } from '../platform';
import { hasDiskError, readClusterState, whyNotWhole, type NodeState, type ClusterState } from './cluster-state';
import type { DrillPlan } from './kinds';
import { Prober } from './prober';
import type { DrillRecord, DrillReport, ProbeReport, Verdict } from './records';

export type Outcome = Pick<DrillRecord, 'verdict' | 'reason' | 'report'>;
type Findings = { -readonly [Name in keyof Omit<DrillReport, keyof ProbeReport | 'recoveryMs'>]: DrillReport[Name] };

const STEADY_MS = 1500;
const START_MS_MAX = 10_000;
const WHOLE_MS_MAX = 300_000;
const LOOK_EVERY_MS = 200;
const SILENT_AFTER_MS = 1000;

export class DrillRun {
  private readonly control: Control;
  /** Asks only config servers that the fault spares. */
  private readonly spared: Control;
  private readonly findings: Findings = {
    hasTakenEffect: false,
    hasRecovered: false,
    newLeaderAfterMs: null,
    faultEndedAfterMs: 0,
    wholeAfterMs: null,
    evictedKeys: 0,
    failovers: [],
  };
  private beganMs = 0;
  /** The time to a new config leader, without the time in which the admin was late. */
  private punctualElectionMs = 0;
  private notReady = 'the prober cannot write';
  private isAborted = false;
  private isWaitCancelled = false;

  constructor(
    private readonly platform: Platform,
    private readonly cluster: ClusterRecord,
    private readonly before: ClusterState,
    private readonly plan: DrillPlan,
    private readonly record: DrillRecord,
  ) {
    const nodes = cluster.nodes.filter(({ id }) => !record.nodes.includes(id));
    this.control = new Control(platform.world.timers, cluster);
    this.spared = new Control(platform.world.timers, { ...cluster, nodes });
  }

  /** Ends the fault. If that has ended already, ends the wait for the cluster to be whole. */
  abort(): void {
    this.isAborted = this.isWaitCancelled = true;
  }

  async run(): Promise<Outcome> {
    const prober = new Prober(this.platform.world, this.cluster, this.before.view, this.record.id);
    if (!(await this.until(START_MS_MAX, () => this.isReady(prober)))) {
      await prober.stop();
      if (this.isAborted) return { verdict: 'aborted', reason: '', report: null };
      const errors = prober.errorKinds.join(', ') || 'none';
      const reason = `no fault was begun, because ${this.notReady} (errors: ${errors})`;
      return { verdict: 'inconclusive', reason, report: null };
    }
    prober.beginMeasuring();
    this.beganMs = this.nowMs;
    const failure = await this.holdFault(prober).then(
      () => null,
      (error: Error) => error.message,
    );
    this.isWaitCancelled = false;
    await endFaults(this.platform, this.record);
    this.findings.faultEndedAfterMs = this.elapsedMs;
    const notWhole = await this.awaitWhole(prober);
    const probed = await prober.stop();
    // A full disk has room again before `unwritable-after-ms`, so its recovery begins at the end of the fault.
    const excusedMs = this.plan.fault === 'disk-full' ? this.findings.faultEndedAfterMs : 0;
    const gaps = probed.groups.map(({ gapMs }) => gapMs - excusedMs);
    const recoveryMs = Math.max(this.findings.newLeaderAfterMs ?? 0, ...gaps);
    const punctualMs = Math.max(this.punctualElectionMs, prober.punctualGapMs - excusedMs);
    const adminLateMs = Math.max(0, Math.floor(recoveryMs - punctualMs));
    const report = { recoveryMs, adminLateMs, ...this.findings, ...probed };
    if (this.isAborted) return { verdict: 'aborted', reason: notWhole ?? '', report };
    if (failure !== null) return { verdict: 'inconclusive', reason: `the fault could not begin: ${failure}`, report };
    const acceptsLoss = this.cluster.spec.settings['write-quorum'] === '0';
    const [verdict, reason] = verdictOf(report, this.record.targetMs, notWhole, acceptsLoss);
    return { verdict, reason, report };
  }

  /** A load balancer may not yet use a proxy that has just started, and the drill would then miss it. */
  private async isReady(prober: Prober): Promise<boolean> {
    if (prober.steadyMs < STEADY_MS / 2) return false;
    for (const proxy of this.plan.targets.filter(({ kind }) => kind === 'proxy')) {
      this.notReady = `${proxy.id} gets no client of the prober`;
      if ((await this.control.ask<string>(proxy, ['CLIENT', 'LIST'])).includes(`name=${prober.name} `)) continue;
      prober.reconnect();
      return false;
    }
    return true;
  }

  private async holdFault(prober: Prober): Promise<void> {
    const { findings, plan, platform } = this;
    const beganMs = prober.lateness.punctualMs();
    const punctualMs = (): number => prober.lateness.punctualMs() - beganMs;
    const durationMs = this.record.seconds * 1000;
    const whileFaulty = (isDone: () => boolean | Promise<boolean>, everyMs?: number): Promise<boolean> =>
      this.until(durationMs - this.elapsedMs, isDone, everyMs);
    const options = { limitMs: Math.min(durationMs, START_MS_MAX), signal: platform.stopping };
    await Promise.all(
      plan.orders.map(({ host, ...order }) =>
        platform.agents.send(host, { does: 'begin-fault', drill: this.record.id, durationMs, ...order }, options),
      ),
    );
    const leader = plan.targets.find(({ role }) => role === 'leader');
    const hasLeader = leader === undefined || whileFaulty(() => this.hasNewLeader(leader, punctualMs), 20);
    findings.hasTakenEffect = await whileFaulty(() => this.hasTakenEffect(prober));
    const provenMs = this.nowMs;
    const steadyMs = (): number => (plan.fault === 'disk-full' ? Infinity : prober.steadyMs);
    const isSteady = (): boolean => Math.min(steadyMs(), this.nowMs - provenMs) >= STEADY_MS;
    findings.hasRecovered = (await hasLeader) && findings.hasTakenEffect && (await whileFaulty(isSteady));
  }

  private async hasNewLeader(former: NodeState, punctualMs: () => number): Promise<boolean> {
    const { leader } = await this.spared.read('STATUS');
    if (leader === 0 || leader === former.number) return false;
    this.findings.newLeaderAfterMs = this.elapsedMs;
    this.punctualElectionMs = punctualMs();
    return true;
  }

  private async hasTakenEffect(prober: Prober): Promise<boolean> {
    const { fault, targets } = this.plan;
    const [first] = targets;
    // The gap says nothing about a proxy or load balancer that carried no client of the prober.
    if (targets.every(({ kind }) => kind === 'proxy' || kind === 'balancer') && prober.errorKinds.length === 0)
      return false;
    if (fault === 'disk-full') return this.hasWritten(first, 'failed');
    if (fault === 'crash') {
      const status = this.platform.agents.statusOf(first);
      return status !== undefined && status.pid !== first.pid;
    }
    const pings = await Promise.allSettled(targets.map((node) => this.control.ask(node, ['PING'], SILENT_AFTER_MS)));
    if (fault !== 'partition') return pings.every(({ status }) => status === 'rejected');
    // The data nodes answer the admin, and are down for the config servers of the other side.
    const members = await this.spared.read('NODE LIST');
    const isDown = (node: NodeState): boolean => members.find(({ id }) => id === endpointOf(node))?.health === 'down';
    return targets.every((node, at) => node.kind !== 'server' || (pings[at].status === 'fulfilled' && isDown(node)));
  }

  /** Whether the node's last write to its disk had that result. If not, has it save, unless it writes anyway. */
  private async hasWritten(node: NodeState, result: 'failed' | 'succeeded'): Promise<boolean> {
    const info = await this.control.ask<string>(node, ['INFO', 'persistence']);
    if (hasDiskError(info) === (result === 'failed')) return true;
    if (infoField(info, 'aof_enabled') === '0' && infoField(info, 'rdb_bgsave_in_progress') === '0')
      await this.control.ask(node, ['BGSAVE']);
    return false;
  }

  /** Returns why the cluster is not whole at the end, or null. */
  private async awaitWhole(prober: Prober): Promise<string | null> {
    const { before, findings, plan } = this;
    let notWhole: string | null = 'its nodes do not answer';
    await this.until(WHOLE_MS_MAX, async () => {
      // Only a write that succeeds clears the error.
      if (plan.fault === 'disk-full') await this.hasWritten(plan.targets[0], 'succeeded');
      const now = await readClusterState(this.platform, this.cluster);
      findings.failovers = now.failovers.filter(
        ({ group, epoch }) => epoch > (before.view.group(group)?.epoch ?? epoch),
      );
      findings.evictedKeys = sum(now.nodes, ({ evictedKeys }, at) =>
        Math.max(0, evictedKeys - before.nodes[at].evictedKeys),
      );
      notWhole = whyNotWhole(before, now) ?? (prober.steadyMs >= 0 ? null : 'writes still fail');
      return notWhole === null;
    });
    if (notWhole === null) findings.wholeAfterMs = this.elapsedMs;
    return notWhole;
  }

  /** A check that rejects counts as false. An answer that comes after the limit does not count. */
  private async until(
    limitMs: number,
    isDone: () => boolean | Promise<boolean>,
    everyMs = LOOK_EVERY_MS,
  ): Promise<boolean> {
    const endMs = this.nowMs + limitMs;
    while (this.nowMs < endMs && !this.isWaitCancelled && !this.platform.stopping.aborted) {
      if (await Promise.resolve(isDone()).catch(() => false)) return this.nowMs < endMs;
      await pause(this.platform.world.timers, everyMs);
    }
    return false;
  }

  private get nowMs(): number {
    return this.platform.world.clock.monotonicMs();
  }

  private get elapsedMs(): number {
    return Math.round(this.nowMs - this.beganMs);
  }
}

/** Never rejects: an agent that does not answer ends the fault by itself at the deadline. */
export async function endFaults({ agents, stopping, world }: Platform, { id, hosts }: DrillRecord): Promise<void> {
  const end = (host: string): Promise<unknown> =>
    agents.send(host, { does: 'end-fault', drill: id }, { signal: stopping }).catch((error: Error) => {
      world.log('warning', `The fault of drill ${id} on ${host} lasts until its deadline: ${error.message}`);
    });
  await Promise.all(hosts.map(end));
}

/**
 * Judges a drill that has run to its end.
 * @param notWhole why the cluster was not whole at the end, or null
 * @param acceptsLoss whether its settings let a failover lose acknowledged writes
 */
export function verdictOf(
  report: DrillReport,
  targetMs: number,
  notWhole: string | null,
  acceptsLoss = false,
): [Verdict, reason: string] {
  const { adminLateMs = 0, groups, failovers, evictedKeys, recoveryMs } = report;
  if (notWhole !== null) return ['failed', `the cluster is not whole again: ${notWhole}`];
  if (recoveryMs - adminLateMs > targetMs)
    return ['failed', `recovery took ${recoveryMs} ms, and the target is ${targetMs} ms`];
  const mayLose = (group: number): boolean => acceptsLoss && failovers.some((one) => one.group === group);
  if (groups.some(({ group, lostWrites }) => (lostWrites ?? 0) > 0 && !mayLose(group)))
    return evictedKeys === 0
      ? ['failed', 'a group has lost acknowledged writes']
      : ['inconclusive', 'acknowledged writes are missing, and may have been evicted'];
  if (recoveryMs > targetMs)
    return ['inconclusive', `cache-admin was too busy to measure for ${adminLateMs} ms of the ${recoveryMs} ms`];
  if (!report.hasTakenEffect) return ['inconclusive', 'there is no proof that the fault took effect'];
  if (!report.hasRecovered) return ['inconclusive', 'the fault ended before the service had recovered'];
  if (groups.some(({ lostWrites }) => lostWrites === null)) return ['inconclusive', 'the written keys cannot be read'];
  return ['passed', ''];
}
