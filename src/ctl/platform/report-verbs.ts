/**
 * The verbs for resource reports.
 */
import type { ReportRecord } from '../../admin';
import { bytesText } from '../../documents';
import { FORMAT_OPTION, formatOf, printRoute } from './export';
import { listing, route, showAs, type PlatformVerb } from './verb';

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
    async run(dialogue, [cluster], options) {
      formatOf(dialogue, options);
      const { business, days, host } = options;
      const { id } = await dialogue.request<ReportRecord>('POST /reports', { days, business, cluster, host });
      dialogue.say(`Report ${id} is stored.`);
      await printRoute(dialogue, route`GET /reports/${id}`, options);
    },
  },
  {
    name: 'reports list',
    syntax: '',
    description: 'the stored reports, newest first',
    run: (dialogue) => listing(dialogue, 'GET /reports', rowOf),
  },
  {
    name: 'reports show',
    syntax: '<report>',
    description: 'a stored report',
    options: [FORMAT_OPTION],
    run: (dialogue, [id], options) => printRoute(dialogue, route`GET /reports/${id}`, options),
  },
  {
    name: 'reports compare',
    syntax: '<newer> <older>',
    description: 'what has changed between two reports',
    options: [FORMAT_OPTION],
    run: (dialogue, [id, older], options) => printRoute(dialogue, route`GET /reports/${id}/compare/${older}`, options),
  },
  {
    name: 'reports delete',
    syntax: '<report>',
    description: 'delete a stored report',
    async run(dialogue, [id]) {
      showAs(dialogue, await dialogue.request<ReportRecord>(route`DELETE /reports/${id}`), `Report ${id} is deleted.`);
    },
  },
];

function rowOf({ createdAtMs, createdBy, headline, id, period, title }: ReportRecord) {
  const { chargedBytes, clusters, riskyClusters: risky, wastedBytes } = headline;
  const made = { made: new Date(createdAtMs).toISOString(), by: createdBy || '(schedule)' };
  const memory = { reserved: bytesText(chargedBytes), wasted: bytesText(wastedBytes) };
  return { id, title, days: period.days, ...made, clusters, risky, ...memory };
}
