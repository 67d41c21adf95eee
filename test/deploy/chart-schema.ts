/**
 * The schema of the chart's values. It takes the settings from the daemons' tables, so that Helm refuses a misspelt name
 * before a pod fails on it. Objects of Kubernetes are left to the API server.
 */
import { REMOVED_SETTING, type SettingsTable } from '../../src/base';
import { configSettings } from '../../src/nodes/config';
import { STORED_SETTINGS } from '../../src/nodes/config/state/cluster-settings';
import { proxySettings } from '../../src/nodes/proxy';
import { IGNORED_SETTINGS, serverSettings } from '../../src/nodes/server';
import { DATABASE_MODES, GROUP_MEMBERS_MAX, GROUPS_MAX } from '../../src/slots';
import { CHART_RULES } from './chart-alerts';

type Properties = Record<string, object>;

/** The chart sets these, or they would hide the data of a pod or cut it off from the others. */
const RESERVED = [
  /^(bind|port|peer-port|metrics-(bind|port)|(replica-)?announce-(host|ip|port)|unixsocket.*|protected-mode)$/,
  /^(dir|dbfilename|append(dir|file)name|aclfile|logfile|pidfile|fault-file|daemonize|log-format)$/,
  /^(id|peers|join|groups?|replicas|replicaof|zone|config-servers|cluster-(clients|name|settings)|database-modes?|slot-rules)$/,
  /^(requirepass|client-password|masterauth|masteruser|cluster-secret|(config|server)-(password|username))(-file)?$/,
  /^tls-(port|config|servers|peers|replication|auth-clients|(ca-|client-)?(cert|key)-.*)$/,
  /^(maxmemory|memory-limit)$/,
];
/** A data node would not start with `6M`, which can mean minutes or months. */
const PERIOD = { type: ['string', 'integer', 'null'], pattern: '^(0|[0-9]{1,4}[mhdwyHDWY])$' };

const BOOLEAN = { type: 'boolean' };
const OBJECT = { type: 'object' };
const OBJECTS = { type: 'array', items: OBJECT };
const TEXTS = { type: 'object', additionalProperties: { type: 'string' } };
const NAME = text('([a-z0-9]([-.a-z0-9]*[a-z0-9])?)?');
const VOLUME = { size: text('[0-9]+(\\.[0-9]+)?[MGT]i?'), storageClass: NAME };
const SPREAD = { enum: ['preferred', 'required', 'none'] };
const SCALARS = ['string', 'number', 'boolean'];

const DEFINITIONS = {
  setting: { type: [...SCALARS, 'array', 'null'], items: { type: SCALARS } },
  // To Kubernetes, 512m is half a byte.
  resources: { ...OBJECT, properties: { memory: { ...text('[0-9.]+(k|Ki|[MG]i?)?'), type: ['string', 'integer'] } } },
  probe: someOf({
    initialDelaySeconds: integer(0),
    periodSeconds: integer(1),
    timeoutSeconds: integer(1),
    successThreshold: integer(1),
    failureThreshold: integer(1),
  }),
};

const POD = {
  labels: TEXTS,
  annotations: TEXTS,
  extraEnv: OBJECTS,
  extraVolumes: OBJECTS,
  extraVolumeMounts: OBJECTS,
  nodeSelector: TEXTS,
  tolerations: OBJECTS,
  affinity: OBJECT,
  priorityClassName: NAME,
  serviceAccountName: NAME,
  terminationGracePeriodSeconds: integer(1),
  nodeOptions: { type: 'string' },
  securityContext: OBJECT,
  containerSecurityContext: OBJECT,
  readinessProbe: defined('probe'),
  livenessProbe: defined('probe'),
};
const COMPONENT = { ...POD, resources: someOf({ requests: defined('resources'), limits: defined('resources') }) };

const VALUES = {
  standalone: BOOLEAN,
  groups: integer(1, GROUPS_MAX),
  replicas: integer(0, GROUP_MEMBERS_MAX - 1),
  maxmemory: { ...text('auto|[0-9]+|[0-9]+(\\.[0-9]+)?[kKmMgG]i?[bB]?'), type: ['string', 'integer'], minimum: 0 },
  databases: {
    type: 'object',
    propertyNames: text('0|[1-9][0-9]{0,2}'),
    additionalProperties: { enum: [...DATABASE_MODES, null] },
  },
  settings: settingsOf(serverSettings().table),
  clusterSettings: someOf(
    Object.fromEntries(
      Object.entries(STORED_SETTINGS).map(([name, { least, most }]) => [
        name,
        { ...integer(least, most), type: ['integer', 'null'] },
      ]),
    ),
  ),
  logFormat: settingOf(serverSettings().table['log-format']),
  image: allOf({
    repository: text('([-.A-Za-z0-9]+:[0-9]+/)?[-._/A-Za-z0-9]+'),
    tag: text('[-._A-Za-z0-9]*'),
    digest: text('(sha256:[0-9a-f]{64})?'),
    pullPolicy: { enum: ['Always', 'IfNotPresent', 'Never'] },
  }),
  imagePullSecrets: { type: 'array', items: allOf({ name: NAME }) },
  persistence: allOf({ enabled: BOOLEAN, ...VOLUME }),
  auth: allOf(
    {
      enabled: BOOLEAN,
      // A file with a secret has one line, and no blanks around it.
      password: text('(\\S([^\\r\\n]*\\S)?)?'),
      existingSecret: NAME,
      existingSecretKey: text('[-._A-Za-z0-9]+'),
      existingInternalSecret: NAME,
    },
    { alternateSecretKey: text('[-._A-Za-z0-9]*'), existingUsersSecret: NAME },
  ),
  tls: allOf({ enabled: BOOLEAN, existingSecret: NAME, authClients: BOOLEAN }),
  service: allOf(
    {
      type: { enum: ['ClusterIP', 'NodePort', 'LoadBalancer'] },
      port: integer(1, 65535),
      annotations: TEXTS,
    },
    { nodePort: integer(0, 65535), loadBalancerSourceRanges: { type: 'array', items: { type: 'string' } } },
  ),
  spread: allOf({ hosts: SPREAD, zones: SPREAD }),
  podDisruptionBudget: allOf({ enabled: BOOLEAN }),
  server: someOf(COMPONENT),
  proxy: allOf(
    { settings: settingsOf(proxySettings().table), preStopSeconds: integer(0) },
    { ...COMPONENT, autoscaling: someOf({ enabled: BOOLEAN, maxReplicas: integer(1), targetCpu: text('[0-9]+m') }) },
  ),
  config: allOf({ settings: settingsOf(configSettings().table), persistence: allOf(VOLUME) }, COMPONENT),
  job: allOf({ activeDeadlineSeconds: integer(1) }, COMPONENT),
  pods: someOf(POD),
  networkPolicy: allOf({ enabled: BOOLEAN, clientsFrom: OBJECTS, metricsFrom: OBJECTS }),
  podMonitor: allOf({ enabled: BOOLEAN, interval: text('[0-9]+[sm]'), labels: TEXTS }),
  prometheusRule: allOf({
    enabled: BOOLEAN,
    labels: TEXTS,
    without: { type: 'array', items: { enum: CHART_RULES.map(({ name }) => name) } },
  }),
  fullnameOverride: text('([a-z]([-a-z0-9]{0,39}[a-z0-9])?)?'),
};

export const CHART_SCHEMA = {
  $schema: 'http://json-schema.org/draft-07/schema#',
  $comment: '`npm run generate` writes this file.',
  definitions: DEFINITIONS,
  // A chart that depends on this one passes `global`, and usually has `enabled` as its condition.
  // An upgrade with --reuse-values lacks the values that older charts did not have.
  ...allOf(VALUES, {
    proxies: { ...integer(1), type: ['integer', 'null'] },
    checkSizes: BOOLEAN,
    commonLabels: TEXTS,
    nameOverride: NAME,
    backup: someOf({
      schedule: { type: 'string' },
      timeZone: { type: 'string' },
      existingClaim: NAME,
      keep: integer(1),
    }),
    dashboard: someOf({ enabled: BOOLEAN, labels: TEXTS }),
    clusterClients: BOOLEAN,
    directClients: BOOLEAN,
    global: OBJECT,
    enabled: BOOLEAN,
  }),
};

function text(pattern: string): object {
  return { type: 'string', pattern: `^(${pattern})$` };
}

function integer(minimum: number, maximum = 2 ** 31 - 1): object {
  return { type: 'integer', minimum, maximum };
}

function defined(name: keyof typeof DEFINITIONS): object {
  return { $ref: `#/definitions/${name}` };
}

function someOf(properties: Properties): object {
  return { type: 'object', additionalProperties: false, properties };
}

/** Helm removes a value that is set to null, and a template would then read it as 0 or false. */
function allOf(required: Properties, optional: Properties = {}): object {
  return { ...someOf({ ...required, ...optional }), required: Object.keys(required) };
}

function settingsOf(table: SettingsTable): object {
  const names = Object.keys(table).filter(
    (name) =>
      (table[name] === REMOVED_SETTING || !(name in IGNORED_SETTINGS)) &&
      !RESERVED.some((pattern) => pattern.test(name)),
  );
  return someOf(
    Object.fromEntries(names.sort().map((name) => [name, name === 'history-keep' ? PERIOD : settingOf(table[name])])),
  );
}

/** YAML reads yes and no as booleans, and null takes back the value of an earlier upgrade. */
function settingOf({ traits: { takes = '' } }: SettingsTable[string]): object {
  const words = takes === 'yes or no' ? ['yes', 'no'] : /^one of (.+)/.exec(takes)?.[1].split(', ');
  if (words === undefined) return defined('setting');
  const booleans = [true, false].filter((each) => words.includes(each ? 'yes' : 'no'));
  return { enum: [...words, ...booleans, null] };
}
