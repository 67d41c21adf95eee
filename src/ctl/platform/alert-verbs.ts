/**
 * The verbs for alerts and silences.
 */
import type { AlertView } from '../../admin';
import { DAY_MS, HOUR_MS } from '../../base';
import { EXIT, Failure } from '../failure';
import { textOf, type Plain } from '../present';
import type { PlatformVerb } from './verb';

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: HOUR_MS, d: DAY_MS };

export const ALERT_VERBS: readonly PlatformVerb[] = [
  {
    name: 'alerts list',
    description: 'the alerts that fire or are pending',
    async run(dialogue) {
      const alerts = await dialogue.call('GET /alerts');
      const rows = alerts.map((alert) => rowOf(alert, { state: alert.state, mutedBy: alert.mutedBy }));
      dialogue.show(alerts, textOf(rows));
    },
  },
  {
    name: 'alerts history',
    description: 'the alerts that have ended, from the last one on',
    async run(dialogue) {
      const alerts = await dialogue.call('GET /alerts/history');
      dialogue.show(alerts, textOf(alerts.map((alert) => rowOf(alert, { resolvedAtMs: alert.resolvedAtMs }))));
    },
  },
  {
    name: 'alerts ack',
    syntax: '<id> [note]',
    description: 'acknowledge a firing alert; the webhook gets no more reminders of it',
    async run(dialogue, [id, note = '']) {
      dialogue.show(await dialogue.call('POST /alerts/{id}/ack', { id, note }), `Alert ${id} is acknowledged.`);
    },
  },
  {
    name: 'alerts rules',
    description: 'print the rules as a rule file for Prometheus',
    async run(dialogue) {
      const text = await dialogue.call('GET /alert-rules');
      dialogue.show(text, text.trimEnd());
    },
  },
  {
    name: 'alerts dashboard',
    description: 'print a dashboard for Grafana',
    async run(dialogue) {
      const dashboard = await dialogue.call('GET /dashboard');
      dialogue.show(dashboard, JSON.stringify(dashboard, null, 2));
    },
  },
  {
    name: 'silences list',
    description: 'the silences that have not ended',
    async run(dialogue) {
      const silences = await dialogue.call('GET /silences');
      const rows = silences.map((silence) => ({
        ...silence,
        matchers: Object.entries(silence.matchers).map((pair) => pair.join('=')),
      }));
      dialogue.show(silences, textOf(rows));
    },
  },
  {
    name: 'silences add',
    syntax: '<matchers...>',
    description: 'do not announce alerts that have all these labels, each as label=value',
    options: [
      ['--for <duration>', 'such as 30m, 2h or 7d (default: 1h)'],
      ['--reason <text>', 'why; required'],
    ],
    async run(dialogue, matchers, { for: duration = '1h', reason }) {
      const durationMs = durationMsOf('--for', String(duration));
      if (typeof reason !== 'string') throw new Failure(EXIT.usage, 'a silence needs a --reason');
      const silence = await dialogue.call('POST /silences', { matchers: [...matchers], durationMs, reason });
      dialogue.show(silence, `Silence ${silence.id} ends at ${new Date(silence.endsAtMs).toISOString()}.`);
    },
  },
  {
    name: 'silences delete',
    syntax: '<id>',
    description: 'end a silence',
    async run(dialogue, [id]) {
      dialogue.show(await dialogue.call('DELETE /silences/{id}', { id }), `Silence ${id} has ended.`);
    },
  },
];

export function durationMsOf(option: string, text: string): number {
  const match = /^(\d+)([smhd])$/.exec(text);
  if (match === null) throw new Failure(EXIT.usage, `${option} needs a duration such as 30m, 2h or 7d`);
  return Number(match[1]) * UNIT_MS[match[2]];
}

function rowOf({ id, labels, firedAtMs, acknowledged, summary }: AlertView, more: Record<string, Plain>): Plain {
  return {
    id,
    alert: labels['alertname'],
    severity: labels['severity'],
    firedAtMs: firedAtMs || null,
    ...more,
    ackedBy: acknowledged?.by ?? '',
    // A summary may contain a key, which may contain control characters.
    summary: summary.replace(/\p{Cc}/gu, '?'),
  };
}
