/**
 * The actions for clusters, their backups and their tasks.
 */
import type { InputOf } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { path } from '../core/paths';
import { action, argument, CLUSTER, given, linesOf, option, type Action, type Values } from './action';

const count = (name: string, label: string, placeholder: string, hint = '') =>
  option(name, label, { kind: 'number', placeholder, hint });

/** The fields of a spec. Their placeholders are the defaults of a new cluster. */
export const SPEC = {
  name: argument('cluster', 'Name', { hint: 'Small letters, digits and hyphens.' }),
  whenFull: option('when-full', 'When it is full', {
    choices: ['evict', 'refuse'],
    placeholder: 'refuse',
    hint: 'A cache evicts keys. A store refuses writes.',
  }),
  business: option('business', 'Business', { placeholder: 'shared', hint: 'It runs only on hosts with this label.' }),
  drills: option('drills', 'Allow drills', {
    choices: ['no', 'yes'],
    placeholder: 'no',
    hint: 'Drills cause real failures.',
  }),
  groups: count('groups', 'Groups', '2', 'Each has one master, and owns a part of the slots.'),
  replicas: count('replicas', 'Replicas of each group', '1', 'With 0 there is no failover.'),
  maxmemory: option('maxmemory', 'Memory of each group', { placeholder: '256mb', hint: 'Such as 512mb or 4gb.' }),
  configs: option('configs', 'Config servers', {
    choices: ['1', '3', '5'],
    placeholder: '3',
    hint: 'Failover needs a majority of them.',
  }),
  proxies: count('proxies', 'Proxies', '2'),
  workers: count('workers', 'Workers of each proxy', '0', 'Limits its CPU. 0 is one process without a supervisor.'),
  balancers: count('balancers', 'Load balancers', '2', 'With 0, clients connect to the proxies.'),
  dnsName: option('dns-name', 'DNS name', { placeholder: 'none', hint: 'For its URL, as host or host:port.' }),
  autoReplace: option('auto-replace', 'Replace lost nodes', {
    choices: ['no', 'yes'],
    placeholder: 'no',
    hint: 'The admin replaces those of a lost host by itself.',
  }),
  balancer: option('balancer', 'Kind of load balancer', { choices: ['builtin', 'haproxy'], placeholder: 'builtin' }),
  tls: option('tls', 'TLS', {
    choices: ['no', 'yes'],
    placeholder: 'no',
    hint: 'Encrypts clients and all links. It cannot be changed later.',
  }),
  'tls-names': option('tls-names', 'Further names in the certificate', {
    hint: 'DNS names or IP addresses with commas between them, or none.',
  }),
  backupEvery: option('backup-every', 'Back up every', { placeholder: '1d', hint: 'Such as 30m or 6h, or never.' }),
  backupKeep: option('backup-keep', 'Keep backups for', {
    placeholder: '7d',
    hint: 'Or forever. The last good one always stays.',
  }),
  release: option('release', 'Release', { hint: 'A version that is installed on the hosts.' }),
  setting: option('setting', 'Directives of the data nodes', {
    kind: 'lines',
    hint: 'One on each line, such as value-compression yes.',
  }),
  proxySetting: option('proxy-setting', 'Directives of the proxies', {
    kind: 'lines',
    hint: 'Such as read-from nearest, local-cache strict or cluster-protocol yes.',
  }),
  clusterClients: option('cluster-clients', 'Cluster clients', {
    choices: ['no', 'yes'],
    placeholder: 'no',
    hint: 'Clients of Redis Cluster can go straight to the data nodes. It cannot be changed later.',
  }),
  databaseCount: count('database-count', 'Number of databases', '16'),
  database: option('database', 'Modes of databases', {
    kind: 'lines',
    hint: 'One on each line, such as 0=split for a cache, or 1=whole for job queues.',
  }),
} as const;

const FIXED = [
  SPEC.name,
  SPEC.business,
  SPEC.configs,
  SPEC.databaseCount,
  SPEC.balancer,
  SPEC.tls,
  SPEC.clusterClients,
];

function pairsOf(text: string): Record<string, string> {
  const pairs = linesOf(text)
    .map((line) => line.split(/(?:\s*=\s*|\s+)(.*)/s, 2))
    .map(([name, value = '']) => [name, value]);
  return Object.fromEntries(pairs) as Record<string, string>;
}

function specOf({
  cluster,
  database,
  force,
  'proxy-setting': proxySetting,
  setting,
  ...rest
}: Values): InputOf<'POST /plans/set'> {
  return {
    name: cluster,
    ...given(rest),
    ...(force && { force: true }),
    ...(setting && { settings: pairsOf(setting) }),
    ...(proxySetting && { 'proxy-settings': pairsOf(proxySetting) }),
    ...(database && { databases: pairsOf(database) }),
  };
}

export const createCluster = action({
  verb: 'clusters create',
  title: 'Create cluster',
  text: 'Places and starts its nodes.',
  fields: Object.values(SPEC),
  review: 'plan',
  request: (values) => api('POST /plans/create', specOf(values)),
});

export const changeCluster = action({
  verb: 'clusters set',
  title: 'Change cluster',
  text: 'Scales, configures or upgrades it while it serves. An empty field keeps its value.',
  fields: [
    CLUSTER,
    ...Object.values(SPEC).flatMap((field) => (FIXED.includes(field) ? [] : [{ ...field, placeholder: '' }])),
    option('force', 'Lower the memory even below what the data need', { kind: 'check' }),
  ],
  review: 'plan',
  request: (values) => api('POST /plans/set', specOf(values)),
});

export const moveNodes = action({
  verb: 'clusters move',
  title: 'Move nodes',
  text: 'Starts new nodes on other hosts, and then removes the old ones.',
  fields: [
    CLUSTER,
    argument('what', 'Node or host'),
    option('to', 'To host', { choices: 'hosts', placeholder: 'the best' }),
  ],
  review: 'plan',
  request: ({ cluster, to, what }) => api('POST /plans/move', { name: cluster, what, to: to || undefined }),
});

export const restartNodes = action({
  verb: 'clusters restart',
  title: 'Restart nodes',
  text: 'Restarts in turn. A master first hands over its role, and a proxy drains.',
  fields: [CLUSTER, argument('node', 'Node', { isRequired: false, placeholder: 'all but the load balancers' })],
  review: 'plan',
  request: ({ cluster, ...rest }) => api('POST /plans/restart', { name: cluster, ...given(rest) }),
});

export const deleteCluster = action({
  verb: 'clusters delete',
  title: 'Delete cluster',
  text: 'Makes a last backup, and removes all nodes with their data.',
  fields: [CLUSTER, option('no-backup', 'Without the backup', { kind: 'check' })],
  review: 'plan',
  confirm: 'cluster',
  request: (values) => api('POST /plans/delete', { name: values['cluster'], backup: !values['no-backup'] }),
});

export const showUrl = action({
  verb: 'clusters url',
  title: 'Show URL with password',
  text: 'The audit log records that you have seen the password.',
  fields: [CLUSTER],
  request: ({ cluster }) => api('GET /clusters/{cluster}/urls', { cluster }),
  result: (urls) => urls.join('\n'),
});

export const createBackup = action({
  verb: 'clusters backups create',
  title: 'Back up cluster',
  text: 'Saves an RDB file of each group, from a replica if it has one.',
  fields: [CLUSTER],
  review: 'plan',
  request: ({ cluster }) => api('POST /plans/backup', { name: cluster }),
});

export const restoreBackup = action({
  verb: 'clusters backups restore',
  title: 'Restore backup',
  text: 'Creates a new cluster with its data, users and settings. An empty field has the value of the old cluster. To bring the data back into a cluster that exists, use Load.',
  fields: [argument('backup', 'Backup'), ...Object.values(SPEC).map((field) => ({ ...field, placeholder: '' }))],
  review: 'plan',
  request: (values) => api('POST /plans/create', specOf(values)),
});

export const loadBackup = action({
  verb: 'clusters restore',
  title: 'Load backup into a cluster',
  text: 'Replaces the keys that the backup has too. The cluster keeps its URL, users and settings.',
  fields: [
    CLUSTER,
    argument('backup', 'Backup'),
    option('flush', 'Delete all keys first', { kind: 'check' }),
    option('no-backup', 'Without a backup of the present data', { kind: 'check' }),
    option('force', 'Even if keys are evicted, or those of one group are divided', { kind: 'check' }),
  ],
  review: 'plan',
  confirm: 'cluster',
  request: ({ backup: from, cluster: name, flush, force, 'no-backup': noBackup }) =>
    api('POST /plans/restore', { name, from, flush: Boolean(flush), force: Boolean(force), backup: !noBackup }),
});

export const abandonRestore = action({
  verb: 'backups restore',
  flags: ['--abandon'],
  title: 'Abandon restore',
  text: 'Keeps the keys that an interrupted restore has left, so that backups go on.',
  fields: [{ ...CLUSTER, place: 'cluster' }],
  request: ({ cluster }) => api('POST /clusters/{cluster}/control', { cluster, words: ['RESTORE', 'END'] }),
});

export const runPlan = {
  verb: 'tasks run',
  title: 'Run plan',
  text: 'Runs a plan that was made in the last 15 minutes, exactly so or not at all.',
  fields: [argument('plan', 'Plan')],
  request: ({ plan }) => api('POST /tasks', { plan }),
  next: ({ id }: { id: string }) => path`#/tasks/${id}`,
} satisfies Action;

function steering(verb: 'cancel' | 'retry' | 'abandon', title: string, text: string): Action {
  return {
    verb: `tasks ${verb}`,
    title,
    text,
    fields: [argument('task', 'Task')],
    request: ({ task }) => api(`POST /tasks/{id}/${verb}`, { id: task }),
  };
}

export const retryTask = steering('retry', 'Retry task', 'Continues with the step that has failed.');
export const cancelTask = steering(
  'cancel',
  'Roll task back',
  'Undoes its steps, last first. Slots that have moved go back.',
);
export const abandonTask = steering(
  'abandon',
  'Abandon task',
  'Leaves everything as it is now, and frees the cluster for other tasks and for backups.',
);
