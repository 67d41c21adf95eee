/**
 * The settings of what a proxy does besides forwarding: reads from replicas, the local cache, discovery, workers and
 * logs.
 */
import { integer, LONG_MAX, memory, oneOf, text, words, yesNo } from '../base';
import { isAddress } from '../views';

const SERVER_SETTINGS =
  'notify-keyspace-events *-max-listpack-* *-max-ziplist-* set-max-intset-entries list-compress-depth stream-node-max-* hll-sparse-max-bytes';

export const FEATURE_SETTINGS = {
  'read-from': oneOf('master', ['master', 'nearest'], { does: 'Where reads go.' }),
  'read-nearest-keys': words([], { does: 'Patterns of keys that are read as with `read-from nearest`.' }),
  'read-lag-max': integer(3000, {
    min: 250,
    max: 60_000,
    does: 'Milliseconds by which a replica that is read may be behind.',
  }),
  'read-your-writes': yesNo(false, { does: 'Reads from a replica only if it has the writes of that client.' }),
  'hot-key-rate': integer(1000, { min: 1, does: 'Requests per second from which a key is hot.' }),
  'local-cache': oneOf('off', ['off', 'bounded', 'strict'], { does: 'Answers GET of hot keys in the proxy.' }),
  'local-cache-bytes': memory(16 * 1024 * 1024, { does: 'Bytes of values in the local cache.' }),
  'metrics-show-keys': yesNo(false, {
    does: 'Shows the names of hot keys at `metrics-port`, instead of their CRC-32.',
  }),
  'pubsub-gap': oneOf('ignore', ['ignore', 'close'], {
    does: 'What happens to subscribers that may have missed messages.',
  }),
  'cluster-protocol': yesNo(false, { does: 'Answers as a node of a Redis Cluster.' }),
  siblings: words([], {
    check: (addresses) => (addresses.every(isAddress) ? null : 'argument must be host:port, separated by blanks'),
    does: 'Other proxies for clients of Cluster and Sentinel, besides those that the config servers know.',
  }),
  'sentinel-master-name': text('mymaster', { does: 'The name that SENTINEL MASTERS shows.' }),
  'server-settings': words(SERVER_SETTINGS.split(' '), {
    immutable: true,
    does: 'Patterns of settings that CONFIG passes on to the servers.',
  }),
  'trust-scripts': yesNo(false, {
    does: 'Lets restricted users run scripts, of which only the declared keys are checked.',
  }),
  'enable-debug-command': oneOf('no', ['no', 'yes', 'local'], {
    immutable: true,
    does: 'Who may send DEBUG to the servers.',
  }),
  workers: integer(0, {
    max: 256,
    does: 'Processes that share the port; 0 for a single process without a supervisor.',
  }),
  'drain-timeout': integer(10_000, {
    min: 1,
    does: 'Milliseconds over which a proxy or a worker that ends closes its clients.',
  }),
  'slowlog-log-slower-than': integer(10_000, {
    min: -1,
    max: LONG_MAX,
    does: 'Microseconds from which a command is slow; -1 for never.',
  }),
  'slowlog-max-len': integer(128, { max: LONG_MAX, does: 'Entries of the slow log.' }),
  'tracking-table-max-keys': integer(1_000_000, { max: LONG_MAX, does: 'Keys remembered for client-side caches.' }),
};
