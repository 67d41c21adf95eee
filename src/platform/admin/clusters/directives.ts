/**
 * The directives that a spec may give to data nodes and proxies. None names a file, an address, a user or a password,
 * because those belong to the platform.
 *
 * A directive that was removed stays in the spec with its default value, so that running nodes get that value.
 */
import type { Settings } from '../../../base';
import { proxySettings } from '../../../nodes/proxy';
import { serverSettings } from '../../../nodes/server';
import { Problem } from '../../../operations';
import { PROXY_DEFAULTS, SERVER_DEFAULTS } from '../../agent';
import type { ClusterSpec } from './records';

type Directives = ClusterSpec['settings'];
export type DirectiveField = 'settings' | 'proxy-settings';
type Holder = Partial<Pick<ClusterSpec, DirectiveField>>;

const OF_BOTH = `maxclients timeout tcp-(keepalive|backlog) loglevel log-(timestamp-)?format hide-user-data-from-log slowlog-.+
  proto-max-bulk-len client-query-buffer-limit tracking-table-max-keys redis-version transport memory-limit`;
const OF_SERVERS = `maxmemory-.+ lfu-.+ lazyfree-.+ min-replicas-.+ write-quorum.* auto-aof-.+ active-?defrag.* active-expire-effort
  (hash|list|set|zset|stream|hll)-.*max.+ appendonly appendfsync save no-appendfsync-on-rewrite stop-writes-on-bgsave-error
  aof-(load-truncated|timestamp-enabled|use-rdb-preamble) rdbcompression bf-.+ stream-idmp-.+ notify-keyspace-events hz latency-.+
  busy-reply-threshold lua-memory-limit value-compression client-output-buffer-limit repl-(backlog-.+|timeout|diskless-sync-delay)`;
const OF_PROXIES = `read-(from|nearest-keys|lag-max|your-writes) local-cache(-bytes)? hot-key-rate metrics-show-keys pubsub-(gap|copied-max)
  cluster-protocol sentinel-master-name trust-scripts unknown-outcome (drain|shutdown|server|breaker|hold)-timeout
  hold-(bytes|when-broken) (accept-rate|in-flight|pinned)-max (client|subscriber)-output-limit`;

interface Program {
  readonly settings: () => Pick<Settings, 'canonicalName' | 'change' | 'getText' | 'table'>;
  readonly defaults: Directives;
  readonly open: RegExp;
}

const anyOf = (patterns: string): RegExp => new RegExp(`^(${`${OF_BOTH} ${patterns}`.replace(/\s+/g, '|')})$`);
const PROGRAMS: Readonly<Record<DirectiveField, Program>> = {
  settings: { settings: serverSettings, defaults: SERVER_DEFAULTS, open: anyOf(OF_SERVERS) },
  'proxy-settings': { settings: proxySettings, defaults: PROXY_DEFAULTS, open: anyOf(OF_PROXIES) },
};

/** The default value of each directive that the spec names. */
export function defaultsOf(field: DirectiveField, spec: Holder): Directives {
  const { defaults, settings } = PROGRAMS[field];
  const known = settings();
  return Object.fromEntries(
    Object.keys(spec[field] ?? {}).map((name) => [name, defaults[name] ?? known.getText(name)]),
  );
}

/** Those of a node's directives that its spec must have named. */
export function chosenDirectivesOf(field: DirectiveField, ofNode: Directives): Directives {
  const { defaults, open } = PROGRAMS[field];
  return Object.fromEntries(
    Object.entries(ofNode).filter(([name, value]) => open.test(name) && value !== defaults[name]),
  );
}

/** @throws Problem invalid */
export function requireOpen(field: DirectiveField, directives: Directives): void {
  const known = PROGRAMS[field].settings();
  const other = field === 'settings' ? 'proxy-settings' : 'settings';
  const reasonAgainst = (name: string, value: string): string | undefined => {
    if (PROGRAMS[field].open.test(name) && known.canonicalName(name) !== null)
      return known.change([name, value], false, [name])?.split(' - ').at(-1);
    const isOfOther = PROGRAMS[other].open.test(name) && PROGRAMS[other].settings().canonicalName(name) !== null;
    return isOfOther ? `belongs in ${other} (--${other.slice(0, -1)})` : 'is unknown, or set by the platform';
  };
  for (const [name, value] of Object.entries(directives)) {
    const reason = reasonAgainst(name, value);
    if (reason !== undefined) throw new Problem('invalid', `${field}.${name.slice(0, 100)}: ${reason}`);
  }
}

export function changedDirectives(field: DirectiveField, before: Holder, after: Holder): string[] {
  return Object.keys(after[field] ?? {}).filter((name) => before[field]?.[name] !== after[field]?.[name]);
}

/** Whether a directive has changed that a node reads only at its start. */
export function needsRestart(field: DirectiveField, before: Holder, after: Holder): boolean {
  return changedDirectives(field, before, after).some(
    (name) => PROGRAMS[field].settings().table[name]?.traits.immutable,
  );
}

/** Whether the proxies must know the addresses of the cluster, to tell them to clients of Redis Cluster or Sentinel. */
export function tellsAddresses({ 'proxy-settings': directives = {} }: Holder): boolean {
  return 'cluster-protocol' in directives || 'sentinel-master-name' in directives;
}
