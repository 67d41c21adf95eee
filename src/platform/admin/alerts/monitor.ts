/**
 * Monitor: scrapes all hosts in rounds, evaluates the rules, and delivers the alerts. Listeners get each round too.
 *
 * In a round, targets.ts asks each agent for the metrics of its nodes, and exposition.ts parses them. The Evaluator
 * keeps recent values (series.ts) and computes the rules of rules.ts, with promql.ts as the parser and query.ts as the
 * interpreter. The AlertBook stores what fires and decides what is muted, and Delivery sends the rest. The rules are
 * PromQL so that a real Prometheus can run the same ones (rule-file.ts).
 */
import { nextTurn, pause } from '../../../base';
import type { Sample } from '../../../parts/prometheus';
import type { Platform } from '../platform';
import { AlertBook, type AlertView } from './alert-book';
import { Delivery } from './delivery';
import { Evaluator } from './evaluator';
import { alertHandlers, exportHandlers, silenceHandlers } from './handlers';
import { receiverHandlers } from './receiver-handlers';
import { SEVERITIES } from './rules';
import type { Reading } from './series';
import { scrape } from './targets';
import { busyClustersOf, taskSamples } from './task-watch';

/** What the monitor needs from the other parts of the admin. */
export interface OwnFacts {
  /** Their metrics, without those of the monitor. */
  samples(): Iterable<Sample>;
}

export interface Round {
  /** The start of the round, on the monotonic clock. */
  readonly startMs: number;
  /** The samples of all targets, and those of the admin itself. */
  readonly readings: readonly Reading[];
  /** The alerts after these readings were evaluated. */
  readonly alerts: readonly AlertView[];
}

export interface RoundListener {
  /** Whether it needs the samples of this name. */
  wants(name: string): boolean;
  /** The next round waits for it. */
  onRound(round: Round): Promise<void>;
}

export class Monitor {
  private readonly listeners: RoundListener[] = [];
  private readonly book: AlertBook;
  private readonly evaluator: Evaluator;
  private readonly delivery: Delivery;

  constructor(
    private readonly platform: Platform,
    private readonly own: OwnFacts,
  ) {
    this.book = new AlertBook(platform);
    this.delivery = new Delivery(platform, (record) => this.book.mutedBy(record) !== '');
    const restored = this.book.firing().map(({ labels, value }) => ({ labels, value: value ?? NaN }));
    this.evaluator = new Evaluator(restored, platform.world.clock.monotonicMs());
  }

  listen(listener: RoundListener): void {
    this.listeners.push(listener);
  }

  /** The rounds go on until the admin stops. */
  start(): void {
    void this.run();
  }

  *samples(): Iterable<Sample> {
    const { failures, series } = this.evaluator;
    const alerts = this.book.current();
    for (const severity of SEVERITIES) {
      for (const state of ['pending', 'firing']) {
        const found = alerts.filter((alert) => alert.state === state && alert.labels['severity'] === severity);
        yield ['slotcache_admin_alerts', found.length, { severity, state }];
      }
    }
    yield* this.delivery.samples();
    yield* taskSamples(this.platform.store);
    yield ['slotcache_admin_series', series.size];
    yield ['slotcache_admin_evaluation_omissions', series.dropped, { reason: 'too many series' }];
    yield ['slotcache_admin_evaluation_omissions', failures.size, { reason: 'a rule fails' }];
  }

  handlers() {
    return {
      ...alertHandlers(this.platform, this.book),
      ...silenceHandlers(this.platform),
      ...receiverHandlers(this.platform, this.delivery),
      ...exportHandlers(this.platform, () => this.ownReadings()),
    };
  }

  private async run(): Promise<void> {
    const { settings, stopping, world } = this.platform;
    while (!stopping.aborted) {
      const startMs = world.clock.monotonicMs();
      await this.round(startMs).catch((error: Error) =>
        world.log('warning', `The alerts cannot be evaluated: ${error.message}`),
      );
      const leftMs = startMs + settings['scrape-interval-ms'] - world.clock.monotonicMs();
      await pause(world.timers, Math.max(1, leftMs), stopping).catch(() => undefined);
    }
  }

  private async round(startMs: number): Promise<void> {
    const { stopping, store, world } = this.platform;
    const { evaluator, listeners } = this;
    // A task that ends during the scrape may still have caused what the scrape shows.
    const busyBefore = busyClustersOf(store);
    const wants = (name: string): boolean => evaluator.series.wants(name) || listeners.some((each) => each.wants(name));
    const scraped = await scrape(this.platform, wants);
    const readings = [...scraped, ...this.ownReadings()];
    await nextTurn(world.timers);
    if (stopping.aborted) return;
    const failedBefore = new Set(evaluator.failures.keys());
    const alerts = evaluator.step(readings, startMs, world.clock.wallMs());
    for (const [rule, reason] of evaluator.failures)
      if (!failedBefore.has(rule)) world.log('warning', `The rule ${rule} fails: ${reason}`);
    this.book.update(alerts, new Set([...busyBefore, ...busyClustersOf(store)]));
    const round = { startMs, readings, alerts: this.book.current() };
    const report = (error: Error): void => world.log('warning', `A round cannot be recorded: ${error.message}`);
    await Promise.all([this.delivery.deliver(), ...listeners.map((each) => each.onRound(round).catch(report))]);
  }

  private ownReadings(): Reading[] {
    return [...this.own.samples(), ...this.samples()].map(([name, value, labels = {}]) => ({
      name,
      value: Number(value),
      labels: Object.fromEntries(Object.entries(labels).map(([label, text]) => [label, String(text)])),
    }));
  }
}
