/**
 * The spec of a cluster as users write it, in a YAML file or as flags: its fields, limits and defaults.
 */
import * as v from 'valibot';
import { formatMemory, GIB, inRedisUnits, MIB, parseMemory, periodRule, type Parsed } from '../../../base';
import { Problem } from '../../../operations';
import { storedValueOf } from '../../../parts/settings';
import { DATABASE_MODES, DATABASES_WITH_MODE_MAX, GROUP_MEMBERS_MAX } from '../../../slots';
import { fields, NAME, wholeNumber } from '../api/inputs';
import { period } from '../backups/schedule';
import { TLS_NAMES, withTlsFields } from '../certificates/spec';
import { defaultsOf, requireOpen, type DirectiveField } from './directives';
import { DATABASE_COUNT, databaseCountOf, type ClusterSpec } from './records';
import { withPolicy } from './when-full';

export const DEFAULT_BUSINESS = 'shared';

export const DEFAULT_SPEC: Omit<ClusterSpec, 'name'> = {
  business: DEFAULT_BUSINESS,
  groups: 2,
  replicas: 1,
  maxmemory: 256 * MIB,
  proxies: 2,
  workers: 0,
  configs: 3,
  balancer: 'builtin',
  balancers: 2,
  release: '',
  drills: false,
  'backup-every': '1d',
  'backup-keep': '7d',
  settings: {},
};

const lowerCase = (given: unknown): unknown => (typeof given === 'string' ? given.trim().toLowerCase() : given);
const MEMORY_MESSAGE = 'must be a size from 16mb to 32gb, such as 512mb, 1.5gb or 512Mi';
const MEMORY = v.pipe(
  v.union([v.number(), v.string()], MEMORY_MESSAGE),
  v.transform((given) => Number(parseMemory(inRedisUnits(String(given).replaceAll(' ', ''))) ?? 0)),
  v.minValue(16 * MIB, MEMORY_MESSAGE),
  v.maxValue(32 * GIB, MEMORY_MESSAGE),
);
const YES_OR_NO = v.pipe(
  v.union([v.string(), v.boolean()], 'must be yes or no'),
  v.transform((given) => lowerCase(String(given))),
  v.picklist(['yes', 'true', 'no', 'false'], 'must be yes or no'),
  v.transform((word) => word === 'yes' || word === 'true'),
);
const DNS_MESSAGE = 'must be a DNS name, such as orders.example.com or orders.example.com:6379';
/** The last label begins with a letter, which rules out an IP address. */
const DNS_NAME = v.pipe(
  v.string(DNS_MESSAGE),
  v.trim(),
  v.toLowerCase(),
  v.maxLength(253, DNS_MESSAGE),
  v.transform((name) => (name === 'none' ? '' : name.replace(/\.(?=:|$)/, ''))),
  v.regex(/^(([a-z\d][a-z\d-]{0,62}(?<!-)\.)*[a-z][a-z\d-]{0,62}(?<!-)(:[1-9]\d*)?)?$/, DNS_MESSAGE),
  v.check((name) => Number(name.split(':')[1] ?? 0) <= 65_535, 'must have a port from 1 to 65535'),
);
const SETTING_VALUE = v.pipe(
  v.union([v.string(), v.number(), v.boolean()], 'must be text or a number'),
  v.transform((given) =>
    String(given)
      .trim()
      .replace(/\S+/g, inRedisUnits)
      .replace(/^true$/i, 'yes')
      .replace(/^false$/i, 'no'),
  ),
  v.maxLength(200),
);
const SETTINGS = v.pipe(
  v.record(v.string(), SETTING_VALUE, 'must be a map of directives to values'),
  v.rawTransform(({ addIssue, dataset }) => {
    const settings = new Map<string, string>();
    for (const [given, value] of Object.entries(dataset.value)) {
      const name = given.toLowerCase();
      if (settings.has(name)) addIssue({ message: `has '${name}' twice` });
      settings.set(name, value);
    }
    return Object.fromEntries(settings);
  }),
);
const MODE = v.pipe(v.unknown(), v.transform(lowerCase), v.picklist(DATABASE_MODES, 'must be spread, split or whole'));
const MODES_MESSAGE = 'must be a map of numbers to modes, such as 1: whole';
/** A record alone would take a list, and its positions for the numbers. */
const MODES = v.pipe(
  v.unknown(),
  v.check((given) => !Array.isArray(given), MODES_MESSAGE),
  v.record(v.string(), MODE, MODES_MESSAGE),
);

/** `6M` must be refused before it is put in lower case. */
function typedPeriod(endless: 'never' | 'forever') {
  const { faultOf, message, storedForm } = periodRule(endless);
  return v.pipe(
    v.string(message),
    v.trim(),
    v.check(
      (given) => faultOf(given) === null,
      ({ input }) => faultOf(input)!,
    ),
    v.transform(storedForm),
    period(endless),
  );
}

/** Every field but the name may be left out. */
export const SPEC_FIELDS = {
  name: NAME,
  /** Its nodes run only on hosts with this label. */
  business: v.exactOptional(NAME),
  groups: v.exactOptional(wholeNumber(1, 128)),
  /** The number of replicas in each group. */
  replicas: v.exactOptional(wholeNumber(0, Math.min(5, GROUP_MEMBERS_MAX - 2))),
  /** The memory limit of each data node, in bytes. */
  maxmemory: v.exactOptional(MEMORY),
  /** It is missing if nobody was asked. `evicts` tells what the cluster does. */
  'when-full': v.exactOptional(
    v.pipe(v.unknown(), v.transform(lowerCase), v.picklist(['evict', 'refuse'], 'must be evict or refuse')),
  ),
  proxies: v.exactOptional(wholeNumber(1, 64)),
  /** Processes of each proxy; 0 for one without a supervisor. */
  workers: v.exactOptional(wholeNumber(0, 64)),
  configs: v.exactOptional(v.pipe(wholeNumber(1, 5), v.values([1, 3, 5], 'must be 1, 3 or 5'))),
  balancer: v.exactOptional(
    v.pipe(v.unknown(), v.transform(lowerCase), v.picklist(['builtin', 'haproxy'], 'must be builtin or haproxy')),
  ),
  balancers: v.exactOptional(wholeNumber(0, 8)),
  /** The name under which clients reach it, as `host` or `host:port`; '' for none. */
  'dns-name': v.exactOptional(DNS_NAME),
  /** Which URLs `clusters url` prints; by default all. */
  urls: v.exactOptional(v.picklist(['first', 'all'], 'must be first or all')),
  /** Whether the admin replaces its nodes on a lost host by itself. */
  'auto-replace': v.exactOptional(YES_OR_NO),
  /** '' for the installation of each agent. */
  release: v.exactOptional(
    v.pipe(v.string('must be text'), v.regex(/^[\w.+-]{0,64}$/, 'is not the name of a release')),
  ),
  /** Whether drills may run. */
  drills: v.exactOptional(YES_OR_NO),
  /** The time between scheduled backups, such as `6h`. There are none with `never`, or without this field. */
  'backup-every': v.exactOptional(typedPeriod('never')),
  /** How long they are kept, such as `7d`. They stay with `forever`, or without this field. */
  'backup-keep': v.exactOptional(typedPeriod('forever')),
  /** Whether clients of Redis Cluster can go straight to the data nodes. */
  'cluster-clients': v.exactOptional(YES_OR_NO),
  /** Whether clients and all links between the nodes use TLS. */
  tls: v.exactOptional(YES_OR_NO),
  /** DNS names and further IP addresses under which clients reach the cluster. Its certificate has them. */
  'tls-names': v.exactOptional(TLS_NAMES),
  /** Further directives of the data nodes. */
  settings: v.exactOptional(SETTINGS),
  /** Further directives of the proxies. */
  'proxy-settings': v.exactOptional(SETTINGS),
  'database-count': v.exactOptional(wholeNumber(DATABASE_COUNT, DATABASES_WITH_MODE_MAX)),
  /** The modes that were last asked for, by the number of the database. The config servers have the present ones. */
  databases: v.exactOptional(MODES),
};
export const SPEC = fields(SPEC_FIELDS);

export type SpecInput = Parsed<v.ObjectSchema<typeof SPEC_FIELDS, undefined>>;

/**
 * Completes what a user has given.
 * @param keepsDirectives the given directives are added to the present ones, and do not replace them
 * @throws Problem invalid
 */
export function specOf(base: Omit<ClusterSpec, 'name'>, given: SpecInput, keepsDirectives = false): ClusterSpec {
  const completed = (field: DirectiveField): ClusterSpec['settings'] => {
    const directives = {
      ...defaultsOf(field, base),
      ...(keepsDirectives && inStoredForm(base[field])),
      ...(given[field] ?? inStoredForm(base[field])),
    };
    const misplaced = Object.keys(directives).find((name) => Object.hasOwn(SPEC_FIELDS, name));
    if (misplaced !== undefined) {
      const remedy = misplaced === 'databases' ? 'write database-count' : 'write it';
      throw new Problem(
        'invalid',
        `${field}.${misplaced}: is a field of its own; ${remedy} at the top level, beside name`,
      );
    }
    requireOpen(field, directives);
    return inStoredForm(directives);
  };
  const settings = completed('settings');
  const spec = { ...base, ...given, settings };
  if (spec['proxy-settings'] !== undefined) spec['proxy-settings'] = completed('proxy-settings');
  if (given.databases !== undefined) spec.databases = { ...base.databases, ...given.databases };
  for (const number of Object.keys(spec.databases ?? {})) {
    if (!/^(0|[1-9]\d*)$/.test(number) || Number(number) >= databaseCountOf(spec))
      throw new Problem(
        'invalid',
        `databases.${number.slice(0, 100)}: is not a database from 0 to ${databaseCountOf(spec) - 1}`,
      );
  }
  for (const name of ['write-quorum', 'min-replicas-to-write']) {
    if (Number(settings[name] ?? 0) > spec.replicas)
      throw new Problem('invalid', `settings.${name}: is more than the ${spec.replicas} replicas of a group`);
  }
  return withPolicy(withTlsFields(spec, given), given);
}

/** For directives that have been checked, perhaps by an earlier version. */
function inStoredForm(directives: ClusterSpec['settings'] = {}): ClusterSpec['settings'] {
  return Object.fromEntries(Object.entries(directives).map(([name, text]) => [name, storedValueOf(name, text)]));
}

/** A line for each field that differs, such as `groups: 2 -> 3`. Modes are compared with the view instead. */
export function differencesOf(before: ClusterSpec, after: ClusterSpec): string[] {
  const [old, next] = [before, after].map(
    ({
      databases: _databases,
      'proxy-settings': ofProxies = {},
      settings,
      ...spec
    }): Record<string, string | number | boolean> => ({
      ...spec,
      maxmemory: formatMemory(spec.maxmemory),
      'tls-names': String(spec['tls-names'] ?? []),
      ...settings,
      ...Object.fromEntries(Object.entries(ofProxies).map(([name, value]) => [`proxy ${name}`, value])),
    }),
  );
  const shown = (value: string | number | boolean = ''): string => (value === '' ? '(default)' : String(value));
  return Object.keys(next).flatMap((name) =>
    old[name] === next[name] ? [] : [`${name}: ${shown(old[name])} -> ${shown(next[name])}`],
  );
}
