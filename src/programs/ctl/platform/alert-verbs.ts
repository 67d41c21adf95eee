import type { Plain } from '../../../operations';
import type { AlertView } from '../../../platform/admin';
import { DAY_MS, HOUR_MS } from '../../../base';
import { api } from '../../../platform/api';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import type { VerbOptions } from '../verb';
import { perform, type AdminContext, type PlatformVerb } from './verb';

const UNIT_MS: Readonly<Record<string, number>> = { s: 1000, m: 60_000, h: HOUR_MS, d: DAY_MS };

/** The module is loaded late, because the other verbs start faster without it. */
const withoutAdmin = () => import('../../../platform/admin');

const OF_PLATFORM = ['--platform', 'instead: that of the admin, for all its clusters'] as const;

/** The other file would be loaded without an error, and then match none of the admin's metrics. */
function isOfPlatform({ hasToken }: AdminContext, { platform }: VerbOptions): boolean {
  if (hasToken && platform !== true)
    throw new Failure(EXIT.usage, "a token is given: add --platform for the admin's file, or leave the token out");
  return platform === true;
}

export const ALERT_VERBS: readonly PlatformVerb[] = [
  {
    name: 'alerts list',
    description: 'the alerts that fire or are pending',
    async run(context) {
      const alerts = await context.call('GET /alerts');
      const rows = alerts.map((alert) => rowOf(alert, { state: alert.state, mutedBy: alert.mutedBy }));
      context.show(alerts, textOf(rows));
    },
  },
  {
    name: 'alerts history',
    description: 'the alerts that have ended, from the last one on',
    async run(context) {
      const alerts = await context.call('GET /alerts/history');
      context.show(
        alerts,
        textOf(alerts.map((alert) => rowOf(alert, { resolvedAtMs: alert.resolvedAtMs, mutedBy: alert.mutedBy }))),
      );
    },
  },
  {
    name: 'alerts ack',
    syntax: '<id> [note]',
    description: 'acknowledge a firing alert; the webhook gets no more reminders of it',
    run: (context, [id, note = '']) =>
      perform(context, api('POST /alerts/{id}/ack', { id, note }), `Alert ${id} is acknowledged.`),
  },
  {
    name: 'alerts rules',
    description: 'print a rule file for Prometheus, for a cluster without an admin',
    options: [OF_PLATFORM],
    async run(context, _args, options) {
      const text = isOfPlatform(context, options)
        ? await context.call('GET /alert-rules')
        : (await withoutAdmin()).plainRuleFile();
      context.show(text, text.trimEnd());
    },
  },
  {
    name: 'alerts dashboard',
    description: 'print a dashboard for Grafana, for a cluster without an admin',
    options: [OF_PLATFORM],
    async run(context, _args, options) {
      const dashboard = isOfPlatform(context, options)
        ? await context.call('GET /dashboard')
        : (await withoutAdmin()).plainDashboard();
      context.show(dashboard, JSON.stringify(dashboard, null, 2));
    },
  },
  {
    name: 'silences list',
    description: 'the silences that have not ended',
    async run(context) {
      const silences = await context.call('GET /silences');
      const rows = silences.map((silence) => ({
        ...silence,
        matchers: Object.entries(silence.matchers).map((pair) => pair.join('=')),
      }));
      context.show(silences, textOf(rows));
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
    async run(context, matchers, { for: duration = '1h', reason }) {
      const durationMs = durationMsOf('--for', String(duration));
      if (typeof reason !== 'string') throw new Failure(EXIT.usage, 'a silence needs a --reason');
      const silence = await context.call('POST /silences', { matchers: [...matchers], durationMs, reason });
      context.show(silence, `Silence ${silence.id} ends at ${new Date(silence.endsAtMs).toISOString()}.`);
    },
  },
  {
    name: 'silences delete',
    syntax: '<id>',
    description: 'end a silence',
    run: (context, [id]) => perform(context, api('DELETE /silences/{id}', { id }), `Silence ${id} has ended.`),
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
