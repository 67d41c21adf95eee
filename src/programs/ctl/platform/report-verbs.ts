import type { ReportRecord } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { bytesText } from '../../../parts/documents';
import { valuesOf } from '../verb';
import { FORMAT_OPTION, formatOf, printRoute } from './export';
import { listing, perform, type PlatformVerb } from './verb';

export const REPORT_VERBS: readonly PlatformVerb[] = [
  {
    name: 'reports create',
    syntax: '[cluster]',
    description: 'make a report on capacity, usage, waste and cost; store it and print it',
    options: [
      ['--days <count>', 'the period, which ends now (1; at most 90)'],
      ['--business <name>', 'only this business'],
      ['--host <name>', 'only this host, and the clusters on it'],
      FORMAT_OPTION,
    ],
    async run(context, [cluster], options) {
      formatOf(context, options);
      const { business, days, host } = valuesOf(options);
      const { id } = await context.call('POST /reports', { days, business, cluster, host });
      context.say(`Report ${id} is stored.`);
      await printRoute(context, api('GET /reports/{id}', { id }), options);
    },
  },
  {
    name: 'reports list',
    description: 'the stored reports, newest first',
    run: (context) => listing(context, api('GET /reports'), rowOf),
  },
  {
    name: 'reports show',
    syntax: '<report>',
    description: 'a stored report',
    options: [FORMAT_OPTION],
    run: (context, [id], options) => printRoute(context, api('GET /reports/{id}', { id }), options),
  },
  {
    name: 'reports compare',
    syntax: '<newer> <older>',
    description: 'what has changed between two reports',
    options: [FORMAT_OPTION],
    run: (context, [id, older], options) =>
      printRoute(context, api('GET /reports/{id}/compare/{older}', { id, older }), options),
  },
  {
    name: 'reports delete',
    syntax: '<report>',
    description: 'delete a stored report',
    run: (context, [id]) => perform(context, api('DELETE /reports/{id}', { id }), `Report ${id} is deleted.`),
  },
];

function rowOf({ createdAtMs, createdBy, headline, id, period, title }: ReportRecord) {
  const { chargedBytes, clusters, riskyClusters: risky, wastedBytes } = headline;
  const made = { made: new Date(createdAtMs).toISOString(), by: createdBy || '(schedule)' };
  const memory = { reserved: bytesText(chargedBytes), wasted: bytesText(wastedBytes) };
  return { id, title, days: period.days, ...made, clusters, risky, ...memory };
}
