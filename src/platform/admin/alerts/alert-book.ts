/**
 * AlertBook: turns the results of the evaluator into records, and decides which alerts are muted.
 *
 * Only changes are written: an alert fires, is announced, or ends. Pending alerts are in memory only.
 */
import { randomBytes } from 'node:crypto';
import type { Platform } from '../platform';
import type { Change } from '../store';
import type { ActiveAlert } from './evaluator';
import type { Labels } from './promql';
import { ALERTS, isFiring, SILENCES, type AlertRecord } from './records';
import { summaryOf } from './rules';
import { keyOf } from './series';
import { businessOf } from './targets';

/** An alert as the API shows it. */
export interface AlertView extends Omit<AlertRecord, 'isAnnounced' | 'postedAtMs' | 'isEndPosted' | 'postings'> {
  readonly state: 'pending' | 'firing' | 'resolved';
  /** Why it is not announced now, or ended without an announcement, such as `silence 3fa9c1d2e4b5`; else ''. */
  readonly mutedBy: string;
}

export const HISTORY_MAX = 1000;

export class AlertBook {
  private active = new Map<string, ActiveAlert>();
  private busyClusters: ReadonlySet<string> = new Set();
  private downHosts: ReadonlySet<string> = new Set();

  constructor(private readonly platform: Pick<Platform, 'store' | 'world'>) {}

  firing(): AlertRecord[] {
    return this.platform.store.all(ALERTS).filter(isFiring);
  }

  /** The alerts that have ended, from the last one on. */
  private resolved(): AlertRecord[] {
    const records = this.platform.store.all(ALERTS).filter((record) => !isFiring(record));
    return records.sort((a, b) => b.resolvedAtMs - a.resolvedAtMs);
  }

  current(): AlertView[] {
    const pending = [...this.active.values()].filter((alert) => !alert.isFiring);
    const view = (record: AlertRecord, state: AlertView['state']): AlertView => {
      const value = this.active.get(keyOf(record.labels))?.value ?? record.value;
      return viewOf({ ...record, value }, state, this.mutedBy(record));
    };
    return [
      ...this.firing().map((record) => view(record, 'firing')),
      ...pending.map((alert) => view(this.recordOf(alert, '', 0), 'pending')),
    ];
  }

  history(): AlertView[] {
    return this.resolved().map((record) =>
      viewOf(record, 'resolved', record.isAnnounced ? '' : (record.mutedBy ?? 'task, host or silence')),
    );
  }

  /** @param busyClusters those in which a task ran during the scrape */
  update(alerts: readonly ActiveAlert[], busyClusters: ReadonlySet<string>): void {
    const { store, world } = this.platform;
    const nowMs = world.clock.wallMs();
    this.active = new Map(alerts.map((alert) => [keyOf(alert.labels), alert]));
    this.busyClusters = busyClusters;
    // A pending one counts too, so that the order in which the alerts fire does not matter.
    this.downHosts = new Set(alerts.filter(({ labels }) => isHostDown(labels)).map(({ labels }) => labels['host']));
    const before = new Map(this.firing().map((record) => [keyOf(record.labels), record]));
    const changed: AlertRecord[] = [];
    for (const [key, alert] of this.active) {
      if (!alert.isFiring) continue;
      const record = before.get(key) ?? this.recordOf(alert, newId(), nowMs);
      const mutedBy = record.isAnnounced ? '' : this.mutedBy(record);
      const isAnnounced = mutedBy === '';
      if (!before.delete(key) || isAnnounced !== record.isAnnounced) changed.push({ ...record, isAnnounced, mutedBy });
    }
    for (const record of before.values()) changed.push({ ...record, resolvedAtMs: nowMs });
    store.commit(...changed.map((record) => ALERTS.put(record.id, record)));
    store.commit(...this.expired(nowMs));
    for (const record of changed.filter(({ isAnnounced }) => isAnnounced)) {
      const text = `${record.labels['alertname']} (${record.id}): ${JSON.stringify(record.summary)}`;
      if (isFiring(record)) world.log('warning', `Alert firing: ${text}`);
      else world.log('notice', `Alert resolved: ${text}`);
    }
  }

  mutedBy({ labels, business }: AlertRecord): string {
    const { store, world } = this.platform;
    if (this.downHosts.has(labels['host']) && !isHostDown(labels)) return `host ${labels['host']} down`;
    const isCausedByTasks = this.active.get(keyOf(labels))?.rule.isCausedByTasks === true;
    if (isCausedByTasks && this.busyClusters.has(labels['cluster'])) return 'running task';
    const silence = store
      .all(SILENCES)
      .filter((each) => each.endsAtMs > world.clock.wallMs() && ['', business].includes(each.business))
      .find(({ matchers }) => Object.entries(matchers).every(([name, value]) => labels[name] === value));
    return silence === undefined ? '' : `silence ${silence.id}`;
  }

  private expired(nowMs: number): Change[] {
    const silences = this.platform.store.all(SILENCES).filter(({ endsAtMs }) => endsAtMs <= nowMs);
    const alerts = this.resolved().slice(HISTORY_MAX);
    return [...silences.map(({ id }) => SILENCES.delete(id)), ...alerts.map(({ id }) => ALERTS.delete(id))];
  }

  private recordOf({ labels, rule, value }: ActiveAlert, id: string, firedAtMs: number): AlertRecord {
    return {
      id,
      labels,
      business: businessOf(this.platform.store, labels),
      // The console turns words in backticks into buttons, which the name of a key must not become.
      summary: summaryOf(rule, (label) => labels[label]?.replaceAll('`', "'")),
      value: Number.isFinite(value) ? value : null,
      firedAtMs,
      resolvedAtMs: 0,
      isAnnounced: false,
      postedAtMs: 0,
      isEndPosted: false,
      acknowledged: null,
    };
  }
}

export function newId(): string {
  return randomBytes(6).toString('hex');
}

function isHostDown(labels: Labels): boolean {
  return labels['alertname'] === 'SlotcacheHostDown';
}

function viewOf(record: AlertRecord, state: AlertView['state'], mutedBy: string): AlertView {
  const { id, labels, business, summary, value, firedAtMs, resolvedAtMs, acknowledged } = record;
  return { id, state, labels, business, summary, value, firedAtMs, resolvedAtMs, acknowledged, mutedBy };
}
