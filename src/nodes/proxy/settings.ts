/**
 * The settings of the proxy. A setting that Redis has too has Redis' name, default and bounds.
 *
 * The servers come from the config servers (`config-servers`), which push each change of the view. For tests, benches
 * and clusters that never change, `group` lines can name them instead: `group 1 10.0.0.1:6379 10.0.0.2:6379` is group
 * 1 with its master and a replica. The slots are spread evenly over the groups in the order of the lines.
 */
import { ACCESS_SETTINGS } from '../../parts/acl';
import {
  commaList,
  daemonSettings,
  integer,
  listItems,
  LONG_MAX,
  memory,
  MIB,
  oneOf,
  REMOVED_SETTING,
  Refusal,
  Settings,
  text,
  withSecretFiles,
  words,
  yesNo,
  type Setting,
  type Traits,
} from '../../base';
import { addressOf, clientSettings, listenerSettings } from '../../net';
import { ClusterView, SlotRules, spread, type GroupParts } from '../../slots';
import {
  checkAddresses,
  followerSettings,
  guardConfigServers,
  isAddress,
  serverAccessSettings,
} from '../../parts/views';
import { databaseModeSetting } from './routing/fixed-modes';

/** A group of the static view: its number, and its members as `host:port`, the master first. */
export interface StaticGroup {
  readonly id: number;
  readonly members: readonly string[];
}

const SERVER_SETTINGS =
  'notify-keyspace-events *-max-listpack-* *-max-ziplist-* set-max-intset-entries list-compress-depth stream-node-max-* hll-sparse-max-bytes';

/** What a proxy does besides forwarding: reads from replicas, the local cache, discovery, workers and logs. */
const FEATURE_SETTINGS = {
  'read-from': oneOf('master', ['master', 'nearest'], { does: 'Where reads go; nearest prefers a replica in `zone`.' }),
  'read-nearest-keys': words([], { does: 'Patterns of keys that are read as with `read-from nearest`.' }),
  'read-lag-max': integer(3000, {
    min: 250,
    max: 60_000,
    does: 'Milliseconds by which a replica that is read may be behind.',
  }),
  'read-your-writes': yesNo(false, { does: 'Reads from a replica only if it has the writes of that client.' }),
  'hot-key-rate': integer(1000, { min: 1, does: 'Requests per second from which a key is hot.' }),
  'local-cache': oneOf('off', ['off', 'bounded', 'strict'], {
    does: 'Answers GET of hot keys in the proxy. bounded: values are at most 100 ms old; strict: they are current.',
  }),
  'local-cache-bytes': memory(16 * MIB, {
    does: 'Most bytes of values that the local cache holds. Near `memory-limit` it holds none.',
  }),
  'metrics-show-keys': yesNo(false, {
    does: 'Shows the names of hot keys at `metrics-port`, instead of their CRC-32.',
  }),
  'pubsub-copied-max': integer(10_000, {
    does: 'How many channels are subscribed to at every master. With five groups or more, further ones go only to the owner of their slot.',
  }),
  'cluster-protocol': yesNo(false, { does: 'Answers as a node of a Redis Cluster.' }),
  siblings: commaList([], {
    check: checkAddresses,
    does: 'Other proxies for clients of Cluster and Sentinel, besides those that the config servers know.',
  }),
  'announce-balancers': commaList([], {
    check: checkAddresses,
    does: 'Load balancers, which clients of Cluster and Sentinel are told in place of the proxies.',
  }),
  'sentinel-master-name': text('mymaster', { does: 'The names that SENTINEL MASTERS shows, separated by blanks.' }),
  'sentinel-port': integer(0, {
    max: 65_535,
    immutable: true,
    does: 'A port at which the proxy is only a Sentinel; 0 for none.',
  }),
  'sentinel-tls-port': integer(0, { max: 65_535, immutable: true, does: 'As `sentinel-port`, under TLS.' }),
  'replica-port': integer(0, {
    max: 65_535,
    immutable: true,
    does: 'A port at which the proxy is a replica for clients of Sentinel, and only reads; 0 for none.',
  }),
  'replica-tls-port': integer(0, { max: 65_535, immutable: true, does: 'As `replica-port`, under TLS.' }),
  'announce-tls-port': integer(0, {
    max: 65_535,
    does: 'The port that TLS clients of Cluster and Sentinel are told, if `tls-port` is translated; else 0.',
  }),
  'server-settings': words(SERVER_SETTINGS.split(' '), {
    immutable: true,
    does: 'Patterns of settings that CONFIG passes on to the servers.',
  }),
  middleware: text('', {
    immutable: true,
    does: 'JavaScript file whose default export is a middleware, or an array of them; empty for none.',
  }),
  'middleware-timeout': integer(10_000, {
    min: 1,
    does: 'Milliseconds that middleware may take before it passes a command on, and again after the reply.',
  }),
  'trust-scripts': yesNo(false, {
    does: 'Runs the scripts and functions whose calls cannot be checked, as those of restricted users at stock servers.',
  }),
  'enable-debug-command': oneOf('no', ['no', 'yes', 'local'], {
    immutable: true,
    does: 'Lets clients send DEBUG to the servers; local: only from this host.',
  }),
  workers: integer(0, {
    max: 256,
    does: 'Processes that share the port; 0 for a single process without a supervisor.',
  }),
  'drain-timeout': integer(10_000, {
    min: 1,
    does: 'Milliseconds over which a proxy or a worker that ends closes its clients.',
  }),
  'shutdown-timeout': integer(10, {
    max: 86_400,
    does: 'Seconds that commands in flight may take after SIGTERM; 0 closes all clients at once.',
  }),
  'slowlog-log-slower-than': integer(10_000, {
    min: -1,
    max: LONG_MAX,
    does: 'Microseconds from which a command enters the slow log; -1 for never.',
  }),
  'slowlog-max-len': integer(128, { max: LONG_MAX, does: 'How many entries the slow log keeps.' }),
  'tracking-table-max-keys': integer(1_000_000, { max: LONG_MAX, does: 'Most keys that CLIENT TRACKING remembers.' }),
};

const table = {
  ...listenerSettings(6380),
  ...clientSettings(),
  ...ACCESS_SETTINGS,
  'admin-user': yesNo(false, {
    does: 'Gives `requirepass` to the user slotcache-admin, who alone may change settings of the proxy. `default` then comes from the config servers.',
  }),
  ...FEATURE_SETTINGS,
  // With 511, a storm of connections loses SYN packets, which are repeated only after a second.
  'tcp-backlog': integer(4096, { immutable: true, does: 'How many connections may wait to be accepted.' }),
  'accept-rate-max': integer(0, { does: 'New clients per second; further ones wait. 0 for no limit.' }),
  'subscriber-output-limit': memory(32 * MIB, {
    min: MIB,
    does: 'As `client-output-limit`, for subscribers and monitors.',
  }),
  'client-output-limit': memory(256 * MIB, {
    min: MIB,
    does: 'Bytes of replies that may wait for a client before it is closed. Large values get more room while it reads.',
  }),
  'memory-limit': memory(0, {
    immutable: true,
    does: 'Resident memory and socket buffers that the daemon stays within, with all its workers; 0 for the limit of its container (cgroup).',
  }),
  databases: integer(16, {
    min: 1,
    immutable: true,
    does: 'Number of databases of each server. A member of a group that has fewer is not used.',
  }),
  ...followerSettings(),
  announce: text('', {
    check: (address) => (address === '' || isAddress(address) ? null : 'argument must be host:port'),
    does: 'The host:port by which the config servers know this proxy; empty for the local address of the connection and `port`.',
  }),
  group: staticGroups({
    immutable: true,
    does: 'Instead of `config-servers`, a fixed group: its number, then host:port of its master and replicas. May be repeated.',
  }),
  zone: text('', { does: 'Zone (data center or rack) of this proxy, for `read-from nearest`.' }),
  ...serverAccessSettings(),
  'server-timeout': integer(5000, {
    does: 'Milliseconds of silence after which a server that owes replies is given up; 0 for never.',
  }),
  'in-flight-max': integer(20_000, {
    min: 1,
    does: 'How many replies one server connection may owe before further commands for it wait, and then are refused.',
  }),
  'breaker-timeout': integer(250, {
    does: 'Milliseconds of silence after which new commands for a server wait in the proxy; 0 for never.',
  }),
  'pinned-max': integer(0, {
    does: 'Most connections to one server for clients that block or WATCH; 0 for as many as the clients need.',
  }),
  'slot-rules': words([], {
    immutable: true,
    check: SlotRules.check,
    does: 'With `group`: prefixes whose keys stay together, such as `bull:*:`.',
  }),
  'database-mode': databaseModeSetting({
    immutable: true,
    does: 'With `group`: a database, its mode (spread, split or whole), and for whole its group, by default the first. May be repeated.',
  }),
  'hold-timeout': integer(5000, {
    min: 1,
    does: 'Milliseconds that a command waits for a server that is not ready for commands, before it is refused.',
  }),
  'hold-bytes': memory(64 * MIB, {
    does: 'Bytes of commands of all clients that may wait for servers; further ones are refused.',
  }),
  'hold-when-broken': yesNo(true, {
    does: 'Whether commands for an unreachable server wait for a new view. Applies only with `config-servers`.',
  }),
  'unknown-outcome': oneOf('error', ['error', 'close'], {
    does: 'What a client gets if its write may or may not have run: `-UNKNOWNOUTCOME`, or a closed connection, as always in a whole database. `close` also replaces `-CLUSTERDOWN`.',
  }),
  'pubsub-gap': REMOVED_SETTING,
  'serve-without-lease': REMOVED_SETTING,
  'view-file': text('', {
    immutable: true,
    does: 'File that keeps the last view, for a start at which no config server answers; empty for none.',
  }),
  ...daemonSettings(),
  dir: text('.', { immutable: true, does: 'Directory that files are relative to.' }),
};

// The spread gives the public table a plain object type instead of an intersection.
export const PROXY_SETTINGS = { ...withSecretFiles(table) };

export type ProxySettings = Settings<typeof PROXY_SETTINGS>;

/** Returns the settings of a proxy with their defaults. */
export function proxySettings(): ProxySettings {
  const settings = guardConfigServers(new Settings(PROXY_SETTINGS));
  // An application could otherwise make the proxy send the passwords of the cluster to a server of its own.
  settings.judgeTogether(['config-servers'], (proposed) =>
    proposed['config-password-file'] === '' && proposed['server-password-file'] === ''
      ? () => undefined
      : 'a proxy that has the passwords of the cluster from files gets other config servers only by a restart',
  );
  return settings;
}

/** Returns the view that the `group` lines describe; null if there are none. @throws CacheError BAD_VIEW */
export function staticView(
  groups: readonly StaticGroup[],
  zone: string,
  rules: readonly string[] = [],
): ClusterView | null {
  if (groups.length === 0) return null;
  const parts = groups.map(({ id, members }): GroupParts => ({
    id,
    epoch: 1,
    members: members.map((address, i) => ({
      ...addressOf(address),
      zone,
      role: i === 0 ? ('master' as const) : ('replica' as const),
    })),
  }));
  return new ClusterView({ version: 1, rules, groups: parts, slots: spread(groups.map(({ id }) => id)) });
}

/**
 * Parses `group` lines, which add up. A line has one or more groups: each number begins a group, and addresses
 * follow.
 */
function staticGroups(traits: Traits): Setting<readonly StaticGroup[]> {
  const line = ({ id, members }: StaticGroup): string => `${id} ${members.join(' ')}`;
  const format = (groups: readonly StaticGroup[]): string => groups.map(line).join(' ');
  return {
    initial: [],
    traits,
    takesWords: true,
    parse: (given, before, repeated) => {
      const groups: { id: number; members: string[] }[] = [];
      const items = listItems(given);
      const wrong = checkAddresses(items.filter((word) => !/^\d{1,4}$/.test(word)));
      if (wrong !== null) return new Refusal(`after the number of a group, each ${wrong}`);
      for (const word of items) {
        const last = groups.at(-1);
        if (/^\d{1,4}$/.test(word)) groups.push({ id: Number(word), members: [] });
        else if (last !== undefined) last.members.push(word);
        else return new Refusal('argument must be the number of a group and then host:port of its members');
      }
      if (groups.some(({ members }) => members.length === 0)) return new Refusal('a group needs a master');
      return repeated ? [...before, ...groups] : groups;
    },
    format,
    lines: (groups) => groups.map((group) => ({ words: line(group), forced: true })),
  };
}
