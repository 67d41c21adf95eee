/**
 * The actions for alerts, drills, analyses and reports.
 */
import { path } from '../core/paths';
import { argument, CLUSTER, given, option, wordsOf, type Action } from './action';

const UNIT_MS: Readonly<Record<string, number>> = { m: 60_000, h: 3_600_000, d: 86_400_000 };

export const DRILL_KINDS: Readonly<Record<string, string>> = {
  'server-kill': 'A master is killed',
  'server-hang': 'A master is frozen',
  'proxy-kill': 'A proxy is killed',
  'proxy-hang': 'A proxy is frozen',
  'config-leader-kill': 'The config leader is killed',
  'zone-loss': 'A whole zone is frozen',
  partition: 'The zone of a master is cut off',
  'disk-full': 'The disk of a master is full',
  'balancer-kill': 'A load balancer is killed',
};

export const acknowledgeAlert: Action = {
  verb: 'alerts ack',
  title: 'Acknowledge alert',
  text: 'Others see that you handle it, and the webhook gets no reminders.',
  fields: [argument('alert', 'Alert'), argument('note', 'Note', { isRequired: false })],
  request: ({ alert, note }) => [path`POST /alerts/${alert}/ack`, { note }],
};

export const addSilence: Action = {
  verb: 'silences add',
  title: 'Silence alerts',
  text: 'Alerts that have all these labels are not sent.',
  fields: [
    argument('matchers', 'Labels', { kind: 'words', hint: 'Such as: cluster=orders severity=warning' }),
    option('for', 'For', { choices: ['30m', '1h', '4h', '12h', '1d', '7d', '30d'], placeholder: '1h' }),
    option('reason', 'Reason', { isRequired: true }),
  ],
  request({ for: chosen, matchers, reason }) {
    const duration = chosen || '1h';
    return [
      'POST /silences',
      { matchers: wordsOf(matchers), durationMs: parseInt(duration) * UNIT_MS[duration.at(-1)!], reason },
    ];
  },
};

export const endSilence: Action = {
  verb: 'silences delete',
  title: 'End silence',
  text: 'Its alerts are sent again.',
  fields: [argument('silence', 'Silence')],
  request: ({ silence }) => [path`DELETE /silences/${silence}`],
};

export const runDrill: Action = {
  verb: 'drills run',
  title: 'Run drill',
  text: 'Causes a real failure, and measures how long clients notice it.',
  fields: [
    CLUSTER,
    argument('kind', 'Failure', { choices: Object.keys(DRILL_KINDS) }),
    option('group', 'Group', { kind: 'number', placeholder: 'any', hint: 'For a failure of a master.' }),
    option('zone', 'Zone', { placeholder: 'any', hint: 'For zone-loss.' }),
    option('seconds', 'Seconds at most', { kind: 'number', placeholder: '30' }),
  ],
  review: 'drill',
  confirm: 'cluster',
  request: ({ cluster, ...rest }) => [path`POST /clusters/${cluster}/drills`, { ...given(rest), dryRun: true }],
  next: ({ id }: { id: string }) => path`#/drills/${id}`,
};

export const abortDrill: Action = {
  verb: 'drills abort',
  title: 'Abort drill',
  text: 'Ends its fault now.',
  fields: [argument('drill', 'Drill')],
  request: ({ drill }) => [path`POST /drills/${drill}/abort`],
};

export const runAnalysis: Action = {
  verb: 'analyses run',
  title: 'Analyse keys',
  text: 'Reads a snapshot of each group from a replica.',
  fields: [
    CLUSTER,
    option('prefix', 'Only keys that begin with', { placeholder: 'all keys' }),
    option('delimiters', 'Delimiters', { placeholder: ':/.' }),
    option('depth', 'Levels of prefixes', { kind: 'number', placeholder: '4' }),
    option('allow-master', 'Read from the master if a group has no replica in sync', { kind: 'check' }),
  ],
  request: ({ cluster, 'allow-master': allowMaster, ...rest }) => [
    path`POST /clusters/${cluster}/analyses`,
    { ...given(rest), ...(allowMaster && { allowMaster: true }) },
  ],
  next: ({ id }: { id: string }) => path`#/analyses/${id}`,
};

export const cancelAnalysis: Action = {
  verb: 'analyses cancel',
  title: 'Cancel analysis',
  text: 'Nothing of it is kept.',
  fields: [argument('analysis', 'Analysis')],
  request: ({ analysis }) => [path`POST /analyses/${analysis}/cancel`],
};

export const deleteAnalysis: Action = {
  verb: 'analyses delete',
  title: 'Delete analysis',
  text: 'Later analyses can then not be compared with it.',
  fields: [argument('analysis', 'Analysis')],
  request: ({ analysis }) => [path`DELETE /analyses/${analysis}`],
  next: () => '#/analyses',
};

export const createReport: Action = {
  verb: 'reports create',
  title: 'Create report',
  text: 'Sums up capacity, load, waste, cost and risks.',
  fields: [
    option('days', 'Of the last days', { kind: 'number', placeholder: '1' }),
    option('business', 'Business', { placeholder: 'all' }),
    { ...CLUSTER, isRequired: false, placeholder: 'all' },
    option('host', 'Host', { choices: 'hosts', placeholder: 'all' }),
  ],
  request: (values) => ['POST /reports', given(values)],
  next: ({ id }: { id: string }) => path`#/reports/${id}`,
};

export const deleteReport: Action = {
  verb: 'reports delete',
  title: 'Delete report',
  text: 'This cannot be undone.',
  fields: [argument('report', 'Report')],
  request: ({ report }) => [path`DELETE /reports/${report}`],
  next: () => '#/reports',
};
