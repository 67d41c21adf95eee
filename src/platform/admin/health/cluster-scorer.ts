/**
 * ClusterScorer: measures and scores one cluster in each round, and adds the results to the history.
 */
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../../base';
import type { AlertView } from '../alerts/alert-book';
import type { Reading } from '../alerts/series';
import { nodesOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import { ClusterMeter, type ClusterMeasurement } from '../history/cluster-meter';
import type { History } from '../history/history';
import type { HostMeasurement } from '../history/host-meter';
import type { Figures } from '../history/metrics';
import type { Scraped } from '../history/scraped';
import type { Plan } from '../plans/plan';
import type { Platform } from '../platform';
import { PLANS } from '../tasks/engine';
import type { Task } from '../tasks/machine';
import { Faults } from './faults';
import { NodeScorer } from './node-scorer';
import { CAPS, type Cap } from './parts';
import { Probe, probedNodesOf } from './probe';
import { ProbeTraffic } from './probe-traffic';
import type { ClusterHealthDetail, Loss, NodeHealth, Score } from './records';
import { clusterScoreOf, groupsText, RiskTracker, shown, UNKNOWN } from './scoring';
import { Structure, type Changes } from './structure';

export type ScoredCluster = Omit<ClusterHealthDetail, 'exam' | 'weaknesses'>;

const FAILOVER_TOLD_MS = 5 * MINUTE_MS;

/** What a round has found about one cluster. */
export interface Findings {
  /** The start of the round, on the monotonic clock and on the wall clock. */
  readonly startMs: number;
  readonly wallMs: number;
  readonly hosts: ReadonlyMap<string, HostMeasurement>;
  /** The tasks of the cluster that ran during the round. */
  readonly tasks: readonly Task[];
  readonly alerts: readonly AlertView[];
  readonly violations: readonly Reading[];
  scrapedOf(this: void, node: string): Scraped;
}

export class ClusterScorer {
  latest: ScoredCluster | undefined;
  /** The version of each node that answers; '' for a release that reports none. */
  versions = new Map<string, string>();
  /** Says for which groups automatic failover is paused; null for none. */
  pause: string | null = null;
  /** Whether a task is creating or deleting the cluster. */
  isUnfinished = false;
  readonly probe: Probe;
  /** The nodes through which clients should be able to write now. */
  probedNodes: readonly NodeRecord[] = [];
  private probeTraffic = new Map<string, ProbeTraffic>();
  private readonly meter = new ClusterMeter();
  private readonly risk = new RiskTracker();
  private scorers = new Map<string, NodeScorer>();

  constructor(
    private readonly platform: Pick<Platform, 'store' | 'agents' | 'world'>,
    private readonly history: History,
    readonly createdAtMs: number,
  ) {
    this.probe = new Probe(platform.world);
  }

  score(cluster: ClusterRecord, findings: Findings): void {
    const { scrapedOf, startMs, tasks, wallMs } = findings;
    const { name } = cluster.spec;
    const measured = this.measure(cluster, findings);
    const plans = tasks.map(({ id }) => this.platform.store.get(PLANS, id)!);
    const isUnfinished = plans.some(({ kind }) => kind === 'create' || kind === 'delete');
    const changes = changesOf(tasks, plans, wallMs);
    const structure = new Structure(measured, changes, new Faults(findings.alerts));
    this.isUnfinished = isUnfinished;
    this.pause = structure.pause();
    this.probedNodes = isUnfinished
      ? []
      : probedNodesOf(cluster, scrapedOf).filter(({ id }) => !changes.changing.has(id));
    const { score, scores } = isUnfinished
      ? { score: UNKNOWN, scores: measured.nodes.map(() => UNKNOWN) }
      : this.scoresOf(measured, structure, findings);
    // A restart in turn lowers the score on purpose.
    if (tasks.length === 0 || score.band === 'critical') this.risk.step(score.score, startMs, wallMs);

    const nodes = measured.nodes.map(({ figures, node: { id, kind } }, i): NodeHealth => {
      return { id, kind, ...shown(scores[i]), now: withScore(figures, scores[i]) };
    });
    const groups = measured.groups.map(({ figures, id }) => ({ id, now: figures }));
    const now = withScore(measured.figures, score);
    const lost = score.lost.map((loss) => ({ ...loss, sinceMs: this.sinceMsOf(loss) ?? wallMs }));
    const recovery = [...this.recoveryOf(measured, structure, wallMs)];
    this.latest = { name, ...shown({ ...score, lost }), riskySinceMs: this.risk.sinceMs, recovery, now, nodes, groups };
    this.noteVersions(measured);

    this.history.addCluster(cluster, this.latest, startMs);
  }

  private measure(cluster: ClusterRecord, { scrapedOf, startMs }: Findings): ClusterMeasurement {
    const proxies = nodesOf(cluster, 'proxy');
    this.probeTraffic = new Map(proxies.map(({ id }) => [id, this.probeTraffic.get(id) ?? new ProbeTraffic()]));
    const ofClients = (id: string): Scraped =>
      this.probeTraffic.get(id)?.removeFrom(scrapedOf(id), cluster) ?? scrapedOf(id);
    return this.meter.measure(cluster, ofClients, startMs);
  }

  /** The first two words of a detail name its node or group. A loss of another one is a new loss. */
  private sinceMsOf(loss: Loss): number | undefined {
    const keyOf = ({ detail, title }: Loss): string => [title, ...detail.split(' ', 2)].join();
    return this.latest?.lost.find((each) => keyOf(each) === keyOf(loss))?.sinceMs;
  }

  private *recoveryOf({ nodes }: ClusterMeasurement, structure: Structure, wallMs: number): Iterable<string> {
    const groups = structure.failedOverSince(wallMs - FAILOVER_TOLD_MS);
    if (groups.length > 0) yield `a failover has succeeded: ${groupsText(groups)} a new master`;
    for (const { node, presence, scraped } of nodes.filter((each) => !structure.isAnyChanging([each]))) {
      const isStarting = ['restarting', 'starting'].includes(this.platform.agents.stateOf(node));
      if (scraped.sum('redis_loading_dump_file') === 1) yield `${node.id} is loading its data`;
      else if (presence === 'down' && isStarting) yield `the agent of ${node.host} is restarting ${node.id}`;
    }
  }

  private scoresOf(
    { groups, nodes }: ClusterMeasurement,
    structure: Structure,
    findings: Findings,
  ): { score: Score; scores: Score[] } {
    const { hosts, startMs, wallMs } = findings;
    this.scorers = new Map(nodes.map(({ node: { id } }) => [id, this.scorers.get(id) ?? new NodeScorer()]));
    const scores = nodes.map((each) => {
      const { node } = each;
      return this.scorers.get(node.id)!.score(each, {
        nowMs: startMs,
        wallMs,
        host: hosts.get(node.host),
        master: groups.find(({ id }) => id === node.group)?.master,
        failedOverAtMs: structure.failedOverAtMs(node.group),
        faults: structure.faults.capsOf(node),
        isChanging: structure.isAnyChanging([each]),
        isInCrashloop: this.platform.agents.stateOf(node) === 'crashloop',
        isReached: each.presence === 'silent' && structure.isReached(node),
        peakRequests: () => this.peakRequestsOf(node, wallMs),
      });
    });
    // Config servers and load balancers count only by the caps.
    const counted = scores.filter((_, i) => ['server', 'proxy'].includes(nodes[i].node.kind));
    const caps = [...structure.caps(), ...this.probe.caps(), ...capsOf(findings)];
    return { score: clusterScoreOf(counted, structure.redundancy(), caps), scores };
  }

  private peakRequestsOf({ id }: NodeRecord, wallMs: number): number {
    const period = { fromMs: wallMs - 7 * DAY_MS, toMs: wallMs - HOUR_MS, pointsMax: 1 };
    return this.history.read([{ kind: 'node', name: id }], ['requests'], period, 'peak').lines[0].values[0] ?? 0;
  }

  /** Load balancers are left out, because an upgrade does not restart them. */
  private noteVersions({ nodes }: ClusterMeasurement): void {
    const answering = nodes.filter(({ node, presence }) => presence === 'up' && node.kind !== 'balancer');
    this.versions = new Map(
      answering.map(({ node, scraped }) => [node.id, scraped.label('slotcache_build_info', 'version') ?? '']),
    );
  }
}

export function withScore(figures: Figures, { score }: Score): Figures {
  return score === null ? figures : { ...figures, score };
}

function changesOf(tasks: readonly Task[], plans: readonly Plan[], wallMs: number): Changes {
  const passing = plans.flatMap(({ added, leaving }) => [...added.map(({ node }) => node.id), ...leaving]);
  const restarting = plans.flatMap(({ steps }, i) =>
    steps.flatMap((step, j) => {
      const { endedAtMs, state } = tasks[i].steps[j];
      const isRecent = state === 'running' || state === 'undoing' || endedAtMs >= wallMs;
      return isRecent && 'node' in step ? [step.node] : [];
    }),
  );
  return { passing: new Set(passing), changing: new Set([...passing, ...restarting]) };
}

function* capsOf({ alerts, tasks, violations }: Findings): Iterable<Cap> {
  // A silence stops the messages, but does not make the cluster healthy.
  for (const { labels, mutedBy, state, summary } of alerts) {
    if (state === 'firing' && labels['severity'] === 'critical' && mutedBy !== 'running task')
      yield CAPS.criticalAlert(summary.replace(/\.$/, ''));
  }
  // A task has old and new nodes side by side. A host that is cordoned or does not answer is no fault of the placement.
  for (const { labels } of tasks.length > 0 ? [] : violations)
    if (labels['rule'] !== 'host-state') yield CAPS.placement(`it breaks the rule ${labels['rule']}`);
}
