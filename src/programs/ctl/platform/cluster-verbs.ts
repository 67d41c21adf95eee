/**
 * The verbs for clusters and their backups. Each change shows its plan and asks.
 */
import type { ClusterSummary, InputOf } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { formatMemory } from '../../../base';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { valuesOf, type VerbOptions } from '../verb';
import { readSpecFile } from './spec-file';
import { planAndRun, PLANNING } from './tasks';
import { listing, type AdminContext, type PlatformVerb } from './verb';

const CHANGEABLE = [
  ['--groups <count>', 'groups of data nodes (2 at first)'],
  ['--replicas <count>', 'replicas of each group (1)'],
  ['--maxmemory <size>', 'memory of each data node (256mb)'],
  ['--when-full <evict|refuse>', 'a cache that evicts keys, or a store that refuses writes (refuse)'],
  ['--proxies <count>', 'number of proxies (2)'],
  ['--workers <count>', 'processes of each proxy, which limits its CPU (0: one, without a supervisor)'],
  ['--balancers <count>', 'load balancers (2, or 1 if two do not fit)'],
  ['--dns-name <host[:port]>', 'the name in its URL (none)'],
  ['--urls <first|all>', "which URLs 'clusters url' prints (all if it is created with --balancers)"],
  ['--auto-replace <yes|no>', 'replace its nodes on a lost host without a person (no)'],
  ['--tls <yes|no>', 'encrypt clients and all links between its nodes; only for a new cluster (no)'],
  ['--tls-names <name,name>', 'further DNS names and IP addresses for its certificate (none)'],
  ['--release <name>', "an installed version of slotcache ('': that of each agent)"],
  ['--drills <yes|no>', 'whether drills may run (no)'],
  ['--backup-every <time>', 'time between backups, such as 30m or 6h, or never (1d)'],
  ['--backup-keep <time>', 'how long scheduled backups are kept, or forever (7d)'],
  ['--setting <name=value...>', 'directives of the data nodes'],
  ['--proxy-setting <name=value...>', 'directives of the proxies, such as read-from=nearest'],
  ['--database <number=mode...>', 'modes of databases: spread, split or whole (spread)'],
] as const;
const FIXED = [
  ['--business <label>', 'use only hosts with this label (shared)'],
  ['--database-count <count>', 'number of databases (16)'],
  ['--cluster-clients <yes|no>', 'let clients of Redis Cluster go straight to the data nodes (no)'],
  ['--configs <count>', 'config servers: 1, 3 or 5 (3)'],
  ['--balancer <engine>', 'builtin or haproxy (builtin)'],
] as const;

export const CLUSTER_VERBS: readonly PlatformVerb[] = [
  {
    name: 'apply',
    syntax: '<file>',
    description: 'create a cluster from a YAML file, or change it to match the file',
    options: PLANNING,
    run: async (context, [file], options) =>
      planAndRun(context, api('POST /plans/apply', await readSpecFile(file)), options),
  },
  {
    name: 'clusters list',
    description: 'all clusters',
    run: (context) => listing(context, api('GET /clusters'), rowOf),
  },
  {
    name: 'clusters show',
    syntax: '<cluster>',
    description: 'its nodes, their roles and health, and what puts it at risk',
    async run(context, [name]) {
      const cluster = await context.call('GET /clusters/{cluster}', { cluster: name });
      const nodes = cluster.nodes.map((node) => ({
        id: node.id,
        role: node.kind === 'server' ? `group ${node.group} ${node.role}` : node.role,
        slots: node.slots || null,
        host: node.host,
        zone: node.zone,
        address: `${node.address}:${node.port}`,
        state: node.retiredAtMs === undefined ? node.state : `${node.state}, retiring`,
        health: node.health,
        pid: node.pid || null,
        restarts: node.restarts,
      }));
      const ofProxies = Object.entries(cluster.spec['proxy-settings'] ?? {}).map(
        ([key, value]) => [`proxy ${key}`, value] as const,
      );
      const warnings = [...cluster.problems, ...cluster.risks].map((each) => `\nWarning: ${each}`).join('');
      const remarks = warnings + (cluster.notes ?? []).map((each) => `\nNote: ${each}`).join('');
      context.show(
        cluster,
        `${textOf({ ...rowOf(cluster), ...cluster.spec.settings, ...Object.fromEntries(ofProxies), nodes })}${remarks && `\n${remarks}`}`,
      );
    },
  },
  {
    name: 'clusters url',
    syntax: '<cluster>',
    description: 'the URL for clients, with the password; --json lists that of each load balancer',
    async run(context, [name]) {
      const urls = await context.call('GET /clusters/{cluster}/urls', { cluster: name });
      const clusters = urls.length > 1 ? await context.call('GET /clusters') : [];
      const showsFirst = clusters.some(({ spec }) => spec.name === name && spec.urls === 'first');
      context.show(urls, showsFirst ? urls[0] : urls.join('\n'));
    },
  },
  {
    name: 'clusters log',
    syntax: '<cluster> <node> [lines]',
    description: 'the end of the log of a node',
    async run(context, [name, node, lines = '50']) {
      const log = await context.call('GET /clusters/{cluster}/nodes/{node}/log', { cluster: name, node, lines });
      context.show(log, log.trimEnd());
    },
  },
  {
    name: 'clusters create',
    syntax: '<cluster>',
    description: 'place and start a cluster',
    options: [...CHANGEABLE, ...FIXED, ...PLANNING],
    async run(context, [name], options) {
      const spec = await withWhenFull(context, specOf(name, options), options);
      await planAndRun(context, api('POST /plans/create', spec), options);
    },
  },
  {
    name: 'clusters set',
    syntax: '<cluster>',
    description: 'scale, configure or upgrade a cluster',
    options: [...CHANGEABLE, ['--force', 'lower maxmemory even below what the data need'], ...PLANNING],
    run: (context, [name], options) => planAndRun(context, api('POST /plans/set', specOf(name, options)), options),
  },
  {
    name: 'clusters move',
    syntax: '<cluster> <node-or-host>',
    description: 'replace a node, or all on a host, by new ones elsewhere',
    options: [['--to <host>', 'the new host (default: the best)'], ...PLANNING],
    run: (context, [name, what], options) =>
      planAndRun(context, api('POST /plans/move', { name, what, to: valuesOf(options).to }), options),
  },
  {
    name: 'clusters restart',
    syntax: '<cluster> [node]',
    description: 'restart a node, or all but the load balancers in turn',
    options: PLANNING,
    run: (context, [name, node], options) => planAndRun(context, api('POST /plans/restart', { name, node }), options),
  },
  {
    name: 'clusters restore',
    syntax: '<cluster> <backup>',
    description: 'load the keys and functions of a backup into a cluster, which keeps its URL, users and settings',
    options: [
      ['--flush', 'delete all keys first (default: replace only those that the backup has too)'],
      ['--force', 'even if the data may not fit, or keys that were in one group may be divided'],
      ['--no-backup', 'without a backup of the present data'],
      ...PLANNING,
    ],
    run(context, [name, from], options) {
      const flags = { flush: options.flush === true, force: options.force === true, backup: options.backup !== false };
      return planAndRun(context, api('POST /plans/restore', { name, from, ...flags }), options);
    },
  },
  {
    name: 'clusters delete',
    syntax: '<cluster>',
    description: 'back a cluster up, and remove it with its data',
    options: [['--no-backup', 'without the backup'], ...PLANNING],
    run: (context, [name], options) =>
      planAndRun(context, api('POST /plans/delete', { name, backup: options.backup !== false }), options),
  },
  {
    name: 'clusters backups create',
    syntax: '<cluster>',
    description: 'save an RDB file of each group; the backup has the id of the task',
    options: PLANNING,
    run: (context, [name], options) =>
      planAndRun(context, api('POST /plans/backup', { name }), { ...options, yes: true }),
  },
  {
    name: 'clusters backups restore',
    syntax: '<backup> <cluster>',
    description: 'create a new cluster with the data, users and settings of a backup, and by default with its spec',
    options: [...CHANGEABLE, ...FIXED, ...PLANNING],
    run: (context, [backup, name], options) =>
      planAndRun(context, api('POST /plans/create', { ...specOf(name, options), backup }), options),
  },
];

function specOf(
  name: string,
  { database, dryRun: _d, proxySetting, setting, wait: _w, yes: _y, ...fields }: VerbOptions,
): InputOf<'POST /plans/apply'> {
  return {
    name,
    ...Object.fromEntries(Object.entries(fields).map(([field, value]) => [hyphenated(field), value])),
    ...(setting !== undefined && { settings: pairsOf(setting, '--setting takes name=value') }),
    ...(proxySetting !== undefined && { 'proxy-settings': pairsOf(proxySetting, '--proxy-setting takes name=value') }),
    ...(database !== undefined && { databases: pairsOf(database, '--database takes number=mode') }),
  };
}

/** A field has the name of its option, which commander has turned into camel case. */
function hyphenated(name: string): string {
  return name.replace(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
}

/** Only a person is asked. A script that gives no answer gets a store, which never drops a key. */
async function withWhenFull(context: AdminContext, spec: InputOf<'POST /plans/apply'>, { dryRun, yes }: VerbOptions) {
  const isAnswered =
    'when-full' in spec || Object.keys(spec.settings ?? {}).some((name) => /^maxmemory-policy$/i.test(name));
  if (isAnswered || yes === true || dryRun === true || context.question === undefined) return spec;
  context.say(`When ${spec.name} is full, it can evict keys (a cache) or refuse writes (job queues, locks, sessions).`);
  return { ...spec, 'when-full': await context.question('Which? [evict/refuse] ') };
}

function pairsOf(texts: VerbOptions[string], usage: string): Record<string, string> {
  const pairs = [texts].flat().map((text) => {
    const pair = /^([^=\s]+)(?:\s*=|\s+)(.*)$/s.exec(String(text));
    if (pair === null) throw new Failure(EXIT.usage, `${usage}, not '${text}'`);
    return pair.slice(1);
  });
  return Object.fromEntries(pairs) as Record<string, string>;
}

function rowOf({ entrances, nodeCount, runningCount, spec, task }: ClusterSummary) {
  const { business, groups, name, proxies, release, replicas } = spec;
  const maxmemory = formatMemory(spec.maxmemory);
  const running = `${runningCount}/${nodeCount}`;
  return { name, business, groups, replicas, maxmemory, proxies, release, running, address: entrances, task };
}
