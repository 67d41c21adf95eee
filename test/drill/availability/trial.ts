/**
 * Trial: one run of a scenario. It owns the clusters and the traffic, collects figures and failures, and keeps the data
 * and logs if there is a failure.
 */
import { appendFileSync, writeFileSync } from 'node:fs';
import { appendTo, Random, sum } from '../../../src/base';
import { Folder } from '../../harness/folder';
import { milliseconds, quantile, skipped, type Report } from '../../harness/report';
import { Cluster, type Fields, type Shape } from '../../harness/cluster';
import { Ledger, timeOf } from '../../harness/ledger';
import { Workload } from '../../harness/workload';

const USUAL_SHAPE: Shape = { configs: 3, groups: [2, 2, 2], proxies: 2 };

export interface TrialOptions {
  readonly seed: number;
  /** Whether a time above its limit is a failure. In a test it is not. */
  readonly checksTimes: boolean;
}

/** A scenario takes its own default for a size that is not given. */
export interface Sizes {
  readonly rounds?: number | undefined;
  readonly seconds?: number | undefined;
  readonly loops?: number | undefined;
}

export type Scenario = (trial: Trial, sizes: Sizes) => Promise<void>;

export class Trial {
  readonly ledger = new Ledger();
  readonly random: Random;
  readonly figures: string[] = [];
  private readonly failures: string[] = [];
  private readonly folder = new Folder();
  private readonly clusters: Cluster[] = [];
  private workload: Workload | null = null;
  private readonly times = new Map<string, number[]>();
  private readonly limitsMs = new Map<string, number>();
  private readonly changes = { failovers: 0, switches: 0 };
  /** The sum of the epochs of all groups when the changes of master were last counted. */
  private epochs = 0;

  private constructor(
    private readonly programs: string,
    private readonly options: TrialOptions,
  ) {
    this.random = new Random(options.seed);
  }

  static async run(programs: string, options: TrialOptions & Sizes, scenario: Scenario): Promise<Report> {
    if (process.platform !== 'linux') return skipped('it reads /proc');
    const startMs = performance.now();
    const trial = new Trial(programs, options);
    try {
      await scenario(trial, options);
      await trial.finishTraffic();
    } catch (error) {
      trial.expect(false, `not completed: ${(error as Error).message}`);
      await trial.countChanges().catch(() => undefined);
    }
    trial.workload?.close();
    for (const cluster of trial.clusters) await cluster.stop();
    return trial.report(performance.now() - startMs);
  }

  async startCluster(shape: Partial<Shape> = {}): Promise<Cluster> {
    const directory = this.folder.at(`cluster-${this.clusters.length + 1}`);
    const cluster = new Cluster(this.programs, directory, { ...USUAL_SHAPE, ...shape });
    this.clusters.push(cluster);
    await cluster.start();
    return cluster;
  }

  /** Starts the only cluster of a scenario, with traffic that goes on until the scenario ends. */
  async startWithTraffic(): Promise<{ cluster: Cluster; workload: Workload }> {
    const cluster = await this.startCluster();
    this.epochs = await epochsOf(cluster);
    this.workload = new Workload(cluster, this.ledger);
    await this.workload.start();
    return { cluster, workload: this.workload };
  }

  expect(isTrue: boolean, otherwise: string): void {
    if (!isTrue) this.failures.push(`${otherwise} (at ${timeOf(performance.now())})`);
  }

  /** Adds a line to `steps.log`, which is kept with the logs of the processes. */
  note(step: string): void {
    appendFileSync(this.folder.at('steps.log'), `${timeOf(performance.now())} ${step}\n`);
  }

  /** Records a time. The limit applies to the p99 of all times with this name. */
  time(name: string, ms: number, limitMs = Infinity): void {
    this.note(`${name}: ${milliseconds(ms)}`);
    appendTo(this.times, name, ms);
    this.limitsMs.set(name, limitMs);
  }

  /** Waits until the cluster is healthy and all clients are served. Then checks the changes of master since the last call. */
  async settle({ failovers = 0, switches = 0 } = {}): Promise<void> {
    await Promise.all([this.clusters[0].untilHealthy(), this.workload!.untilServed()]);
    const found = await this.countChanges();
    this.expect(found.failovers === failovers, `${found.failovers} failovers instead of ${failovers}`);
    this.expect(found.switches === switches, `${found.switches} planned switches instead of ${switches}`);
  }

  private async countChanges(): Promise<Trial['changes']> {
    const [cluster] = this.clusters;
    // Config servers that have lost their disks know no epochs.
    const count = Math.max(0, (await epochsOf(cluster)) - this.epochs);
    const reports = count > 0 ? ((await cluster.ask('FAILOVER', 'REPORTS', count)) as Fields[]) : [];
    const planned = reports.filter((report) => report.get('kind') === 'planned').length;
    this.epochs += count;
    this.changes.failovers += count - planned;
    this.changes.switches += planned;
    return { failovers: count - planned, switches: planned };
  }

  private async finishTraffic(): Promise<void> {
    if (this.workload === null) return;
    await this.settle();
    await this.workload.finish();
  }

  private report(tookMs: number): Report {
    const { changes, folder, ledger, workload } = this;
    const failures = [...ledger.failures, ...this.failures];
    const lines = [`took ${(tookMs / 1000).toFixed(0)} s`, ...this.figures];
    if (workload !== null)
      lines.push(
        `${changes.failovers} failovers, ${changes.switches} planned switches; ${workload.figures}`,
        ...ledger.figures,
      );
    for (const [name, values] of this.times) {
      const p99 = quantile(values, 0.99);
      const limitMs = this.limitsMs.get(name)!;
      const spread = values.length > 1 ? `median of ${values.length} ${milliseconds(quantile(values, 0.5))}, p99 ` : '';
      lines.push(`${name}: ${spread}${milliseconds(p99)}`);
      if (this.options.checksTimes && p99 > limitMs)
        failures.push(`${name}: ${milliseconds(p99)} is above ${milliseconds(limitMs)}`);
    }
    if (failures.length > 0) {
      const incidents = ledger.incidents.map(
        ({ atMs, group, kind, text }) => `${timeOf(atMs)} group ${group} ${kind}: ${text}`,
      );
      writeFileSync(folder.at('failures.log'), [...failures, '', ...incidents, ''].join('\n'));
      folder.keep();
      lines.push(`data and logs are kept in ${folder.path}`);
    }
    folder.dispose();
    return {
      figures: lines.join('\n  '),
      values: { ...changes, ...ledger.counts, ...Object.fromEntries(this.times) },
      failures,
    };
  }
}

async function epochsOf(cluster: Cluster): Promise<number> {
  return sum((await cluster.view()).groups, ({ epoch }) => epoch);
}
