/**
 * Delivery: sends the announced alerts to an Alertmanager, to a webhook, or to both.
 *
 * What is due follows from the records, so a delivery that fails, or is cut off by a restart, is repeated in the next round.
 * A webhook may therefore get a message twice.
 */
import { createHash } from 'node:crypto';
import { DAY_MS, HOUR_MS, MINUTE_MS } from '../../base';
import { timeText } from '../../documents';
import type { Platform } from '../platform';
import { postJson } from '../webhook';
import { ALERTS, isFiring, type AlertRecord } from './records';
import { keyOf } from './series';

/** Alertmanager ends an alert that is not sent again in this time. It is longer than a restart of the admin. */
const VALID_MS = 5 * MINUTE_MS;
const REMIND_EVERY_MS = 4 * HOUR_MS;
/** For how long the end of an alert is offered to a webhook that fails. */
const END_OFFERED_MS = DAY_MS;
/** The zero time of Go, which Alertmanager sends as the end of a firing alert. */
const NO_TIME = '0001-01-01T00:00:00Z';

export class Delivery {
  /** For each receiver that is set: whether its last delivery has failed. */
  readonly isFailing = new Map<string, boolean>();

  constructor(
    private readonly platform: Omit<Platform, 'agents'>,
    private readonly isMuted: (record: AlertRecord) => boolean,
  ) {}

  async deliver(): Promise<void> {
    const { settings, store, world } = this.platform;
    const nowMs = world.clock.wallMs();
    const records = store.all(ALERTS).filter(({ isAnnounced }) => isAnnounced);
    await Promise.all([
      settings.alertmanager !== '' && this.toAlertmanager(settings.alertmanager, records, nowMs),
      settings['alert-webhook'] !== '' && this.toWebhook(settings['alert-webhook'], records, nowMs),
    ]);
  }

  private async toAlertmanager(url: string, records: readonly AlertRecord[], nowMs: number): Promise<void> {
    const recent = records.filter((record) => isFiring(record) || nowMs - record.resolvedAtMs < VALID_MS);
    // Alertmanager knows an alert by its labels, so only the newest record of each is sent.
    const newest = new Map(recent.map((record) => [keyOf(record.labels), record]));
    const alerts = [...newest.values()].map((record) => wireOf(record, timeText(nowMs + VALID_MS)));
    await this.post('alertmanager', `${url.replace(/\/$/, '')}/api/v2/alerts`, alerts.length > 0 ? alerts : null);
  }

  private async toWebhook(url: string, records: readonly AlertRecord[], nowMs: number): Promise<void> {
    const { stopping, store } = this.platform;
    const due = records.filter((record) => {
      if (!isFiring(record)) return !record.isEndPosted && nowMs - record.resolvedAtMs < END_OFFERED_MS;
      if (record.postedAtMs === 0) return true;
      return nowMs - record.postedAtMs >= REMIND_EVERY_MS && record.acknowledged === null && !this.isMuted(record);
    });
    if (!(await this.post('webhook', url, due.length > 0 ? webhookMessage(due) : null)) || stopping.aborted) return;
    // The records are read again, because one may have been acknowledged meanwhile.
    const posted = due.map((record) => ({ ...store.get(ALERTS, record.id)!, isEndPosted: !isFiring(record) }));
    store.commit(...posted.map((record) => ALERTS.put(record.id, { ...record, postedAtMs: nowMs })));
  }

  /** Resolves with whether it has succeeded. @param body null if nothing is due */
  private async post(receiver: string, url: string, body: object | null): Promise<boolean> {
    const { world } = this.platform;
    const failure = body === null ? null : await postJson(this.platform.world.timers, url, body);
    // The URL is not logged: it often contains a secret.
    if (failure !== null && this.isFailing.get(receiver) !== true)
      world.log('warning', `Alerts cannot be delivered to the ${receiver}: ${failure}`);
    this.isFailing.set(receiver, failure !== null);
    return failure === null;
  }
}

/** Version 4 of the message that Alertmanager posts to a webhook. */
function webhookMessage(records: readonly AlertRecord[]): object {
  const common = Object.entries(records[0].labels).filter(([name, value]) =>
    records.every(({ labels }) => labels[name] === value),
  );
  return {
    version: '4',
    receiver: 'cache-admin',
    status: records.some(isFiring) ? 'firing' : 'resolved',
    groupKey: '{}:{}',
    groupLabels: {},
    commonLabels: Object.fromEntries(common),
    commonAnnotations: {},
    externalURL: '',
    truncatedAlerts: 0,
    alerts: records.map((record) => ({
      status: isFiring(record) ? 'firing' : 'resolved',
      ...wireOf(record, NO_TIME),
      generatorURL: '',
      fingerprint: createHash('sha256').update(keyOf(record.labels)).digest('hex').slice(0, 16),
    })),
  };
}

function wireOf(record: AlertRecord, endIfFiring: string): object {
  const { labels, summary, firedAtMs, resolvedAtMs } = record;
  const endsAt = isFiring(record) ? endIfFiring : timeText(resolvedAtMs);
  return { labels, annotations: { summary }, startsAt: timeText(firedAtMs), endsAt };
}
