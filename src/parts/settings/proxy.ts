/**
 * The settings of the proxy. A setting that Redis has too has Redis' name, default and bounds.
 */
import { ACCESS_SETTINGS } from '../acl';
import {
  allOfCluster,
  commaList,
  daemonSettings,
  integer,
  LONG_MAX,
  memory,
  MIB,
  ofCluster,
  ofNode,
  ofSetup,
  ofSupervisor,
  oneOf,
  REMOVED_SETTING,
  text,
  withSecretFiles,
  words,
  yesNo,
  type ScopedTable,
} from '../../base';
import { clientSettings, listenerSettings } from '../../net';
import { SlotRules } from '../../slots';
import { checkAddresses, followerSettings, isAddress, serverAccessSettings } from '../views';

const SERVER_SETTINGS =
  'notify-keyspace-events *-max-listpack-* *-max-ziplist-* set-max-intset-entries list-compress-depth stream-node-max-* hll-sparse-max-bytes';

/** What a proxy does besides forwarding: reads from replicas, the local cache, discovery, workers and logs. */
const FEATURE_SETTINGS = {
  ...allOfCluster({
    'read-from': oneOf('master', ['master', 'nearest'], {
      does: 'Where reads go; nearest prefers a replica in `zone`.',
    }),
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
  }),
  'announce-balancers': ofSetup(
    commaList([], {
      check: checkAddresses,
      does: 'Load balancers, which clients of Cluster and Sentinel are told in place of the proxies.',
    }),
  ),
  'sentinel-master-name': ofCluster(
    text('mymaster', { does: 'The names that SENTINEL MASTERS shows, separated by blanks.' }),
  ),
  'sentinel-port': ofSetup(
    integer(0, {
      max: 65_535,
      immutable: true,
      does: 'A port at which the proxy is only a Sentinel; 0 for none.',
    }),
  ),
  'sentinel-tls-port': ofSetup(integer(0, { max: 65_535, immutable: true, does: 'As `sentinel-port`, under TLS.' })),
  'replica-port': ofSetup(
    integer(0, {
      max: 65_535,
      immutable: true,
      does: 'A port at which the proxy is a replica for clients of Sentinel, and only reads; 0 for none.',
    }),
  ),
  'replica-tls-port': ofSetup(integer(0, { max: 65_535, immutable: true, does: 'As `replica-port`, under TLS.' })),
  'zone-port': ofSetup(
    integer(0, {
      max: 65_535,
      immutable: true,
      does: 'A port like `port`, for applications that prefer the proxies of their own zone; 0 for none.',
    }),
  ),
  'zone-tls-port': ofSetup(integer(0, { max: 65_535, immutable: true, does: 'As `zone-port`, under TLS.' })),
  'announce-tls-port': ofSetup(
    integer(0, {
      max: 65_535,
      does: 'The port that TLS clients of Cluster and Sentinel are told, if `tls-port` is translated; else 0.',
    }),
  ),
  'server-settings': ofSetup(
    words(SERVER_SETTINGS.split(' '), {
      immutable: true,
      does: 'Patterns of settings that CONFIG passes on to the servers.',
    }),
  ),
  middleware: ofSetup(
    text('', {
      immutable: true,
      does: 'JavaScript file whose default export is a middleware, or an array of them; empty for none.',
    }),
  ),
  ...allOfCluster({
    'middleware-timeout': integer(10_000, {
      min: 1,
      does: 'Milliseconds that middleware may take before it passes a command on, and again after the reply.',
    }),
    'require-middleware': oneOf('auto', ['auto', 'yes', 'no'], {
      does: 'With yes, a proxy without middleware serves nobody. Once all proxies of a cluster have a `middleware`, auto becomes yes.',
    }),
    'trust-scripts': yesNo(false, {
      does: 'Runs the scripts and functions whose calls cannot be checked, as those of restricted users at stock servers.',
    }),
  }),
  'enable-debug-command': ofSetup(
    oneOf('no', ['no', 'yes', 'local'], {
      immutable: true,
      does: 'Lets clients send DEBUG to the servers; local: only from this host.',
    }),
  ),
  ...allOfCluster({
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
  }),
};

const table = {
  ...listenerSettings(6380),
  ...clientSettings(),
  ...ACCESS_SETTINGS,
  'admin-user': ofSupervisor(
    yesNo(false, {
      does: 'Gives `requirepass` to the user slotcache-admin, who alone may change settings of the proxy. `default` then comes from the config servers.',
    }),
  ),
  ...FEATURE_SETTINGS,
  ...allOfCluster({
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
  }),
  'memory-limit': ofNode(
    memory(0, {
      immutable: true,
      does: 'Resident memory and socket buffers that the daemon stays within, with all its workers; 0 for the limit of its container (cgroup).',
    }),
  ),
  databases: ofNode(
    integer(16, {
      min: 1,
      immutable: true,
      does: 'Number of databases of each server. A member of a group that has fewer is not used.',
    }),
  ),
  ...followerSettings(),
  announce: ofSupervisor(
    text('', {
      check: (address) => (address === '' || isAddress(address) ? null : 'argument must be host:port'),
      does: 'The host:port by which the config servers know this proxy; empty for `port` at the local address of the connection, or at the address of `bind` if it does not listen there.',
    }),
  ),
  zone: ofSupervisor(text('', { does: 'Zone (data center or rack) of this proxy, for `read-from nearest`.' })),
  ...serverAccessSettings(),
  ...allOfCluster({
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
  }),
  'slot-rules': ofSetup(
    words([], {
      immutable: true,
      check: SlotRules.check,
      does: 'With `group`: prefixes whose keys stay together, such as `bull:*:`.',
    }),
  ),
  ...allOfCluster({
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
  }),
  'pubsub-gap': REMOVED_SETTING,
  'serve-without-lease': REMOVED_SETTING,
  'view-file': ofSetup(
    text('', {
      immutable: true,
      does: 'File that keeps the last view, for a start at which no config server answers; empty for none.',
    }),
  ),
  ...daemonSettings(),
  dir: ofSupervisor(text('.', { immutable: true, does: 'Directory that files are relative to.' })),
};

export const PROXY_ROWS = withSecretFiles(table) satisfies ScopedTable;
