/**
 * Health: listens to the rounds of the monitor, scores every host and cluster, and adds their figures to the history.
 * Its only requests are those of probe.ts. It pauses every few milliseconds, because the same event loop serves the agents.
 *
 * The meters of history/ turn samples into figures. NodeScorer compares them with the good and bad values of parts.ts,
 * and ClusterScorer combines the nodes with the redundancy that structure.ts finds. A grave state limits a score
 * whatever else is good (a cap). scoring.ts has the arithmetic. The Checklist is shown beside the score, and does not
 * change it.
 */
import { groupBy, nextTurn } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { Round, RoundListener } from '../alerts/monitor';
import type { Handlers } from '../api/routes';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import { ratioOf, rounded } from '../history/arithmetic';
import type { History } from '../history/history';
import { HostMeter, type HostMeasurement } from '../history/host-meter';
import type { Figures } from '../history/metrics';
import { Scraped, WANTED_SAMPLES } from '../history/scraped';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { TASKS } from '../tasks/engine';
import { Checklist } from './checklist';
import { ClusterScorer, withScore, type ScoredCluster } from './cluster-scorer';
import { CAPS, HOST_PARTS } from './parts';
import { RecentMeans } from './recent';
import type { ClusterHealthDetail, HealthOverview, HealthReader, HostHealth, Score } from './records';
import { scoreOf, shown, UNKNOWN } from './scoring';

const TURN_MS_MAX = 10;
const OVERVIEW_LOSSES_MAX = 3;

interface HostState {
  readonly meter: HostMeter;
  readonly means: RecentMeans;
  readonly latest: HostHealth;
}

export class Health implements HealthReader, RoundListener {
  private readonly clusters = new Map<string, ClusterScorer>();
  private readonly hosts = new Map<string, HostState>();
  private readonly checklist: Checklist;
  private atMs = 0;

  constructor(
    private readonly platform: Platform,
    private readonly history: History,
  ) {
    this.checklist = new Checklist(platform);
  }

  wants(name: string): boolean {
    return WANTED_SAMPLES.has(name);
  }

  async onRound({ alerts, readings, startMs }: Round): Promise<void> {
    const { store, world } = this.platform;
    const wallMs = Math.round(world.clock.wallMs() - (world.clock.monotonicMs() - startMs));
    let turnBeganMs = -Infinity;
    const yieldIfDue = async (): Promise<void> => {
      if (world.clock.monotonicMs() - turnBeganMs < TURN_MS_MAX) return;
      await nextTurn(world.timers);
      turnBeganMs = world.clock.monotonicMs();
    };
    // A failed task waits for an operator, so what it has left broken counts.
    const tasks = store
      .all(TASKS)
      .filter(({ endedAtMs, state }) => state === 'running' || state === 'rolling-back' || endedAtMs >= wallMs);
    await yieldIfDue();
    const ofNodes = groupBy(readings, ({ labels }) => labels['pod']);
    const ofAgents = groupBy(readings, ({ labels }) => (labels['component'] === 'agent' ? labels['host'] : undefined));
    const violations = readings.filter(({ name }) => name === 'slotcache_admin_placement_violations');

    const hosts = new Map<string, HostMeasurement>();
    for (const { name } of store.all(HOSTS)) {
      await yieldIfDue();
      hosts.set(name, this.scoreHost(name, new Scraped(ofAgents.get(name)), startMs));
    }
    for (const cluster of store.all(CLUSTERS)) {
      await yieldIfDue();
      const { name } = cluster.spec;
      const scorer = this.scorerOf(cluster) ?? new ClusterScorer(this.platform, this.history, cluster.createdAtMs);
      this.clusters.set(name, scorer);
      scorer.score(cluster, {
        startMs,
        wallMs,
        hosts,
        tasks: tasks.filter((task) => task.cluster === name),
        alerts: alerts.filter(({ labels }) => labels['cluster'] === name),
        violations: violations.filter(({ labels }) => labels['cluster'] === name),
        scrapedOf: (node) => new Scraped(ofNodes.get(node)),
      });
    }
    for (const name of this.hosts.keys()) if (!hosts.has(name)) this.hosts.delete(name);
    for (const name of this.clusters.keys()) if (store.get(CLUSTERS, name) === undefined) this.clusters.delete(name);
    this.history.endRound(startMs);
    this.atMs = wallMs;
  }

  /** Tries each cluster as a client. It is called after a round, so that no scrape counts its connections. */
  async probe(): Promise<void> {
    const { stopping, store, world } = this.platform;
    for (const [name, { probe, probedNodes }] of this.clusters) {
      await nextTurn(world.timers);
      const cluster = store.get(CLUSTERS, name);
      // A cluster that hangs must not delay the next round.
      if (cluster !== undefined && !stopping.aborted) void probe.run(cluster, probedNodes);
    }
  }

  ofCluster(name: string): ClusterHealthDetail | undefined {
    const cluster = this.platform.store.get(CLUSTERS, name);
    return cluster && this.scorerOf(cluster)?.latest && this.detailOf(cluster);
  }

  *samples(): Iterable<Sample> {
    for (const record of this.platform.store.all(CLUSTERS)) {
      const { name: cluster, riskySinceMs, score } = this.latestOf(record);
      if (score !== null) yield ['slotcache_admin_health_score', score, { cluster }];
      yield ['slotcache_admin_health_risky', riskySinceMs !== 0, { cluster }];
      yield ['slotcache_admin_backup_missing_seconds', this.checklist.backupMissingMs(record) / 1000, { cluster }];
      for (const { failure, node } of this.scorerOf(record)?.probe.results ?? [])
        yield ['slotcache_admin_probe_success', failure === null, { cluster, node }];
    }
    for (const [host, { latest }] of this.hosts)
      if (latest.score !== null) yield ['slotcache_admin_host_health_score', latest.score, { host }];
  }

  handlers() {
    return {
      'GET /health': (call) => this.overview((business) => call.sees(business)),
      'GET /clusters/{cluster}/health': (call) => this.detailOf(call.cluster(call.params.cluster)),
    } satisfies Partial<Handlers>;
  }

  private overview(sees: (business: string) => boolean): HealthOverview {
    const { settings, store } = this.platform;
    const clusters = store
      .all(CLUSTERS)
      .filter(({ spec }) => sees(spec.business))
      .map((cluster) => {
        const { groups: _groups, nodes: _nodes, ...health } = this.latestOf(cluster);
        return { ...health, weaknesses: this.checksOf(cluster).weaknesses };
      });
    const hosts = store
      .all(HOSTS)
      .filter(({ business }) => sees(business))
      .map(({ name }) => this.hosts.get(name)?.latest ?? { name, ...UNKNOWN, now: {} });
    return {
      atMs: this.atMs,
      intervalMs: settings['scrape-interval-ms'],
      clusters: ranked(clusters),
      hosts: ranked(hosts),
    };
  }

  private detailOf(cluster: ClusterRecord): ClusterHealthDetail {
    const latest = withRoundedFigures(this.latestOf(cluster));
    return {
      ...latest,
      nodes: latest.nodes.map(withRoundedFigures),
      groups: latest.groups.map(withRoundedFigures),
      ...this.checksOf(cluster),
    };
  }

  private checksOf(cluster: ClusterRecord): Pick<ClusterHealthDetail, 'exam' | 'weaknesses'> {
    const scorer = this.scorerOf(cluster);
    const exam = this.checklist.itemsOf(cluster, scorer?.versions ?? new Map(), scorer?.pause ?? null);
    return { exam, weaknesses: scorer?.isUnfinished === false ? exam.flatMap(({ weakness }) => weakness ?? []) : [] };
  }

  private latestOf(cluster: ClusterRecord): ScoredCluster {
    const { name } = cluster.spec;
    return (
      this.scorerOf(cluster)?.latest ?? {
        name,
        ...UNKNOWN,
        riskySinceMs: 0,
        recovery: [],
        now: {},
        nodes: [],
        groups: [],
      }
    );
  }

  /** Ignores the scorer of a deleted cluster that had the same name. */
  private scorerOf({ createdAtMs, spec }: ClusterRecord): ClusterScorer | undefined {
    const scorer = this.clusters.get(spec.name);
    return scorer?.createdAtMs === createdAtMs ? scorer : undefined;
  }

  private scoreHost(name: string, scraped: Scraped, startMs: number): HostMeasurement {
    const { meter, means } = this.hosts.get(name) ?? { meter: new HostMeter(), means: new RecentMeans() };
    const measured = meter.measure(scraped, startMs);
    const { figures, presence } = measured;
    const values = {
      cpu: figures.cpuShare,
      memory: ratioOf(figures.usedBytes, figures.limitBytes),
      disk: measured.diskShare,
      network: measured.networkShare,
      packetLoss: measured.resentShare,
      load: measured.loadPerCore,
    };
    const caps = presence === 'silent' ? [CAPS.hostSilent(`the agent of ${name} does not answer`)] : [];
    const score = scoreOf(name, HOST_PARTS, presence === 'up' ? means.step(values, startMs) : {}, caps);
    const now = withScore(figures, score);
    this.hosts.set(name, { meter, means, latest: { name, ...shown(score), now } });
    this.history.add({ kind: 'host', name }, null, now, startMs);
    return measured;
  }
}

function ranked<Entry extends Score & { readonly now: Figures }>(entries: readonly Entry[]): Entry[] {
  return entries
    .map((entry) => ({ ...withRoundedFigures(entry), lost: entry.lost.slice(0, OVERVIEW_LOSSES_MAX) }))
    .sort((a, b) => (a.score ?? 101) - (b.score ?? 101));
}

/** Whole numbers stay exact. */
function withRoundedFigures<Entry extends { readonly now: Figures }>(entry: Entry): Entry {
  const now = Object.entries(entry.now).map(([metric, value]) => [
    metric,
    Number.isInteger(value) ? value : rounded(value),
  ]);
  return { ...entry, now: Object.fromEntries(now) as Figures };
}
