/**
 * The messages that tell of alerts, in each format of a receiver. The functions are pure.
 */
import { createHash } from 'node:crypto';
import { MINUTE_MS } from '../../../base';
import { timeText } from '../../../parts/documents';
import type { Receiver } from './receivers';
import { isFiring, type AlertRecord } from './records';
import { keyOf } from './series';

export type Told = Pick<AlertRecord, 'labels' | 'summary' | 'firedAtMs' | 'resolvedAtMs'>;
type Compose = (alerts: readonly Told[], consoleUrl: string, nowMs: number) => object;

/** Alertmanager ends an alert that is not sent again in this time. It is longer than a restart of the admin. */
export const VALID_MS = 5 * MINUTE_MS;
/** The zero time of Go, which Alertmanager sends as the end of a firing alert. */
const NO_TIME = '0001-01-01T00:00:00Z';
const LINES_MAX = 20;
const SUMMARY_CHARACTERS_MAX = 300;

export const MESSAGES: Readonly<Record<Receiver['format'], Compose>> = {
  alertmanager: (alerts, consoleUrl, nowMs) =>
    alerts.map((alert) => wireOf(alert, consoleUrl, timeText(nowMs + VALID_MS))),
  webhook: webhookMessage,
  slack: (alerts, consoleUrl) => ({ text: chatText(alerts, consoleUrl) }),
};

/** Version 4 of the message that Alertmanager posts to a webhook, and the `text` that chat services need. */
function webhookMessage(alerts: readonly Told[], consoleUrl: string): object {
  const common = Object.entries(alerts[0].labels).filter(([name, value]) =>
    alerts.every(({ labels }) => labels[name] === value),
  );
  return {
    version: '4',
    receiver: 'cache-admin',
    status: alerts.some(isFiring) ? 'firing' : 'resolved',
    groupKey: '{}:{}',
    groupLabels: {},
    commonLabels: Object.fromEntries(common),
    commonAnnotations: {},
    externalURL: consoleUrl,
    truncatedAlerts: 0,
    alerts: alerts.map((alert) => ({
      status: isFiring(alert) ? 'firing' : 'resolved',
      ...wireOf(alert, consoleUrl, NO_TIME),
      fingerprint: createHash('sha256').update(keyOf(alert.labels)).digest('hex').slice(0, 16),
    })),
    text: chatText(alerts, consoleUrl),
  };
}

function wireOf(alert: Told, consoleUrl: string, endIfFiring: string): object {
  const { labels, summary, firedAtMs, resolvedAtMs } = alert;
  const endsAt = isFiring(alert) ? endIfFiring : timeText(resolvedAtMs);
  const generatorURL = linkOf(alert, consoleUrl);
  return { labels, annotations: { summary }, startsAt: timeText(firedAtMs), endsAt, generatorURL };
}

/** Has a line in Slack's markup for each alert, the worst first. */
function chatText(alerts: readonly Told[], consoleUrl: string): string {
  const stateOf = (alert: Told): string => (isFiring(alert) ? alert.labels['severity'] : 'resolved');
  const rankOf = (alert: Told): number => ['critical', 'warning', 'info', 'resolved'].indexOf(stateOf(alert));
  const lines = [...alerts]
    .sort((a, b) => rankOf(a) - rankOf(b))
    .slice(0, LINES_MAX)
    .map((alert) => `*${stateOf(alert).toUpperCase()}* ${escaped(alert.summary)} <${linkOf(alert, consoleUrl)}|Open>`);
  if (alerts.length > LINES_MAX) lines.push(`<${consoleUrl}/#/alerts|and ${alerts.length - LINES_MAX} more>`);
  return lines.join('\n');
}

/** A summary may have the name of a key, which must not mention a whole channel or begin a line of its own. */
function escaped(summary: string): string {
  const line = summary.slice(0, SUMMARY_CHARACTERS_MAX).replace(/\p{Cc}/gu, '?');
  return line.replaceAll('&', '&amp;').replaceAll('<', '&lt;').replaceAll('>', '&gt;');
}

function linkOf({ labels }: Told, consoleUrl: string): string {
  const subject = ['task', 'cluster', 'host'].find((name) => name in labels);
  return `${consoleUrl}/#/${subject === undefined ? 'alerts' : `${subject}s/${encodeURIComponent(labels[subject])}`}`;
}
