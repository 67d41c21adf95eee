/**
 * Directives of a configuration file that are not settings here. Most come from other versions of Redis and Valkey, whose
 * stock files must work unchanged: redis.conf of 5.0 to 8.x, valkey.conf of 8.0 and 9.x.
 *
 * They are ignored if that is harmless: if they tune something that works differently here, or if the value switches
 * off a feature that this server does not have. Other values are refused, because their user relies on them. New names
 * of settings that exist here are declared with the setting (`newerNames`).
 */
import type { Directives } from '../../../base';

/** Clients could notice that these are ignored, so the log names each that has another value than this default. */
const NOTICEABLE: Readonly<Record<string, string>> = {
  'cluster-databases': '1',
  'cluster-slot-stats-enabled': 'no',
  'commandlog-reply-larger-than': '1048576',
  'commandlog-request-larger-than': '1048576',
  'key-memory-histograms': 'no',
  'lazyexpire-nested-arbitrary-keys': 'yes',
  'slowlog-entry-max-argc': '32',
  'slowlog-entry-max-string-len': '128',
};

/** These are ignored whatever their value is: tuning, observation, and details of Redis Cluster. */
const IGNORED = [
  ...Object.keys(NOTICEABLE),
  'active-defrag-cycle-us',
  'aof-load-corrupt-tail-max-size',
  'array-slice-size',
  'array-sparse-kmax',
  'array-sparse-kmin',
  'cluster-blacklist-ttl',
  'cluster-compatibility-sample-ratio',
  'cluster-config-save-behavior',
  'cluster-manual-failover-timeout',
  'cluster-slot-migration-handoff-max-lag-bytes',
  'cluster-slot-migration-log-max-len',
  'cluster-slot-migration-max-archived-tasks',
  'cluster-slot-migration-sync-buffer-drain-timeout',
  'cluster-slot-migration-write-pause-timeout',
  'commandlog-large-reply-max-len',
  'commandlog-large-request-max-len',
  'dual-channel-replication-enabled',
  'events-per-io-thread',
  'extended-redis-compatibility',
  // Redis itself ignores these three, because they no longer have a meaning.
  'list-max-ziplist-entries',
  'list-max-ziplist-value',
  'lua-replicate-commands',
  'lookahead',
  'max-new-connections-per-cycle',
  'max-new-tls-connections-per-cycle',
  'min-io-threads-avoid-copy-reply',
  'min-string-size-avoid-copy-reply',
  'min-string-size-avoid-copy-reply-threaded',
  'mptcp',
  'prefetch-batch-max-size',
  'rdb-version-check',
  'rdma-completion-vector',
  'rdma-rx-size',
  'repl-mptcp',
  'repl-rdb-channel',
  'replica-full-sync-buffer-limit',
  'slot-migration-max-failover-repl-bytes',
  'tcp-keepalive-probes',
  'vset-force-single-threaded-execution',
];

/** These are ignored with this value, and refused with any other. */
export const IGNORED_VALUES: Readonly<Record<string, string>> = {
  'gopher-enabled': 'no',
  'import-mode': 'no',
  'lua-enable-deprecated-api': 'no',
  'lua-enable-insecure-api': 'no',
  'rdma-port': '0',
  'tls-auth-clients-user': 'off',
};

export const SERVER_DIRECTIVES: Directives = {
  ...Object.fromEntries(IGNORED.map((name) => [name, ignore(name)])),
  ...Object.fromEntries(Object.entries(IGNORED_VALUES).map(([name, value]) => [name, only(name, value)])),
  // Without rdma-port it has no effect.
  'rdma-bind': () => null,
  // These are the settings of modules that are skipped.
  ...Object.fromEntries(['cf-*', 'search-*', 'ts-*'].map((name) => [name, oneWord])),
  loadmodule: loadModule,
  // This one is always refused.
  unixsocketgroup: () =>
    'unixsocketgroup is not supported by this server: start it with that group, or use unixsocketperm',
};

/** Takes the pairs of a CONFIG SET, and returns them without those that a file may have too. */
export function withoutIgnored(pairs: readonly string[], warn: (message: string) => void): string[] {
  const isIgnored = (name: string, value: string | undefined): boolean =>
    value !== undefined && (IGNORED.includes(name) || IGNORED_VALUES[name] === value.toLowerCase());
  for (let i = 0; i + 1 < pairs.length; i += 2) ignore(pairs[i].toLowerCase())([pairs[i + 1]], warn);
  return pairs.filter((_, i) => !isIgnored(pairs[i - (i % 2)].toLowerCase(), pairs[i - (i % 2) + 1]));
}

/** The files of the modules of Redis 8, Redis Stack and Valkey whose types are built in. */
const BUILT_IN_MODULE = /^(?:lib)?(?:rejson|json|redisbloom|valkey_?bloom|valkeylua)\b/i;
/** Their stock files also load these, whether they are used or not. Keys of such types still stop the start. */
const SKIPPED_MODULE = /^(?:lib)?(?:redisearch|search|redistimeseries|rediscompat|redisgears)\b/i;

function loadModule([path = '', ...options]: readonly string[], warn?: (message: string) => void): string | null {
  const file = path.replace(/^.*[/\\]/, '');
  if (SKIPPED_MODULE.test(file)) {
    warn?.(`The module ${file} is not loaded: slotcache does not have its commands`);
    return null;
  }
  if (!BUILT_IN_MODULE.test(file))
    return 'loadmodule is not supported by this server; JSON and Bloom filters are built in';
  return options.length === 0
    ? null
    : 'this module is built in and takes no arguments; Bloom filters have the settings bf-error-rate, bf-initial-size and bf-expansion-factor';
}

function ignore(name: string): (given: readonly string[], warn?: (message: string) => void) => string | null {
  return (given, warn) => {
    if (Object.hasOwn(NOTICEABLE, name) && given[0]?.toLowerCase() !== NOTICEABLE[name]) warn?.(noEffectOf(name));
    return oneWord(given);
  };
}

export function noEffectOf(name: string): string {
  return `The setting ${name} is accepted but has no effect yet`;
}

function oneWord(given: readonly string[]): string | null {
  return given.length === 1 ? null : 'Bad directive or wrong number of arguments';
}

function only(name: string, value: string): (given: readonly string[]) => string | null {
  return (given) =>
    oneWord(given) ??
    (given[0].toLowerCase() === value ? null : `${name} is not supported by this server, except ${value}`);
}
