/**
 * The actions for alerts, drills, analyses and reports.
 */
import { api, type DrillKind } from '../../src/platform/api';
import { path } from '../core/paths';
import { action, argument, CLUSTER, durationMsOf, given, option, wordsOf } from './action';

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

export const acknowledgeAlert = action({
  verb: 'alerts ack',
  title: 'Acknowledge alert',
  text: 'Others see that you handle it, and the webhook gets no reminders.',
  fields: [argument('alert', 'Alert'), argument('note', 'Note', { isRequired: false })],
  request: ({ alert, note }) => api('POST /alerts/{id}/ack', { id: alert, note }),
});

export const addSilence = action({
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
    return api('POST /silences', {
      matchers: wordsOf(matchers),
      durationMs: durationMsOf(duration),
      reason,
    });
  },
});

export const endSilence = action({
  verb: 'silences delete',
  title: 'End silence',
  text: 'Its alerts are sent again.',
  fields: [argument('silence', 'Silence')],
  request: ({ silence }) => api('DELETE /silences/{id}', { id: silence }),
});

export const runDrill = action({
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
  request: ({ cluster, kind, ...rest }) =>
    api('POST /clusters/{cluster}/drills', { cluster, kind: kind as DrillKind, ...given(rest), dryRun: true }),
});

export const abortDrill = action({
  verb: 'drills abort',
  title: 'Abort drill',
  text: 'Ends its fault now.',
  fields: [argument('drill', 'Drill')],
  request: ({ drill }) => api('POST /drills/{id}/abort', { id: drill }),
});

export const runAnalysis = action({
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
  request: ({ cluster, 'allow-master': allowMaster, ...rest }) =>
    api('POST /clusters/{cluster}/analyses', { cluster, ...given(rest), ...(allowMaster && { allowMaster: true }) }),
  next: ({ id }) => path`#/analyses/${id}`,
});

export const cancelAnalysis = action({
  verb: 'analyses cancel',
  title: 'Cancel analysis',
  text: 'Nothing of it is kept.',
  fields: [argument('analysis', 'Analysis')],
  request: ({ analysis }) => api('POST /analyses/{id}/cancel', { id: analysis }),
});

export const deleteAnalysis = action({
  verb: 'analyses delete',
  title: 'Delete analysis',
  text: 'Later analyses can then not be compared with it.',
  fields: [argument('analysis', 'Analysis')],
  request: ({ analysis }) => api('DELETE /analyses/{id}', { id: analysis }),
  next: () => '#/analyses',
});

export const createReport = action({
  verb: 'reports create',
  title: 'Create report',
  text: 'Sums up capacity, load, waste, cost and risks.',
  fields: [
    option('days', 'Of the last days', { kind: 'number', placeholder: '1' }),
    option('business', 'Business', { placeholder: 'all' }),
    { ...CLUSTER, isRequired: false, placeholder: 'all' },
    option('host', 'Host', { choices: 'hosts', placeholder: 'all' }),
  ],
  request: (values) => api('POST /reports', given(values)),
  next: ({ id }) => path`#/reports/${id}`,
});

export const deleteReport = action({
  verb: 'reports delete',
  title: 'Delete report',
  text: 'This cannot be undone.',
  fields: [argument('report', 'Report')],
  request: ({ report }) => api('DELETE /reports/{id}', { id: report }),
  next: () => '#/reports',
});
