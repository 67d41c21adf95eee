/**
 * Settings of replication: the master of this node, what it keeps for its own replicas, and how many replicas a write
 * needs.
 *
 * Names, defaults and bounds are Redis'. `write-quorum` and `write-quorum-timeout` are our own: the reply to a write
 * waits until replicas have acknowledged it.
 */
import {
  allOfCluster,
  GIB,
  integer,
  LONG_MAX,
  memory,
  MIB,
  ofSetup,
  ofSupervisor,
  oneOf,
  Refusal,
  secret,
  single,
  text,
  words,
  yesNo,
} from '../../../base';
import { hostAndPort, isNoOne } from './checks';

const PORT_MAX = 65535;
const BACKLOG_BYTES_MIN = 16 * 1024;

/** Not changeable by CONFIG SET. REPLICAOF changes it through `Settings.set`. */
const MASTER = words([], {
  immutable: true,
  alias: 'slaveof',
  check: hostAndPort,
  does: 'Host and port of the master to replicate; empty for none. The command REPLICAOF changes it.',
});

const REPLICAS = integer(0, {
  takes: 'auto, or integer from 0',
  does: 'Replicas that must have a write before a reply acknowledges or shows it; 0 for none. `auto`: under config servers one, as long as any is in sync; else none.',
});

const WRITE_QUORUM = single<number | 'auto'>(
  'auto',
  REPLICAS.traits,
  (word) => {
    if (word.toLowerCase() === 'auto') return 'auto';
    const count = REPLICAS.parse([word], 0, false);
    return count instanceof Refusal ? new Refusal('argument must be auto, or an integer from 0') : count;
  },
  String,
);

export const REPLICATION_SETTINGS = {
  replicaof: ofSupervisor({
    ...MASTER,
    parse: (...[given, ...rest]: Parameters<typeof MASTER.parse>) =>
      isNoOne(given) ? [] : MASTER.parse(given, ...rest),
  }),
  'tls-replication': ofSupervisor(yesNo(false, { does: 'Connects to the master by TLS.' })),
  masterauth: ofSupervisor(secret({ newerNames: ['primaryauth'], does: 'Password that the master asks for.' })),
  masteruser: ofSupervisor(
    text('', {
      newerNames: ['primaryuser'],
      sensitive: true,
      does: 'User name for logging in at the master.',
    }),
  ),
  ...allOfCluster({
    'replica-serve-stale-data': yesNo(true, {
      alias: 'slave-serve-stale-data',
      does: 'Lets a replica answer while the link to its master is down.',
    }),
    'replica-read-only': yesNo(true, {
      alias: 'slave-read-only',
      does: 'Refuses writes of clients on a replica.',
    }),
    'replica-ignore-maxmemory': yesNo(true, {
      alias: 'slave-ignore-maxmemory',
      does: 'Makes a replica leave eviction to its master.',
    }),
    'replica-ignore-disk-write-errors': yesNo(false, {
      does: 'Lets a replica keep applying changes after a write to disk has failed.',
    }),
  }),
  'replica-priority': ofSetup(
    integer(100, {
      alias: 'slave-priority',
      does: 'The replica with the lowest priority is promoted first; 0 for never.',
    }),
  ),
  'replica-announced': ofSetup(yesNo(true, { does: 'Lets Redis Sentinel show this replica to its clients.' })),
  'replica-announce-ip': ofSupervisor(
    text('', {
      alias: 'slave-announce-ip',
      does: 'Address that a replica reports to its master.',
    }),
  ),
  'replica-announce-port': ofSupervisor(
    integer(0, {
      max: PORT_MAX,
      alias: 'slave-announce-port',
      does: 'Port that a replica reports to its master; 0 for the one that it listens on.',
    }),
  ),
  ...allOfCluster({
    'repl-ping-replica-period': integer(10, {
      min: 1,
      alias: 'repl-ping-slave-period',
      does: 'Seconds between pings to replicas.',
    }),
    'repl-timeout': integer(60, { min: 1, does: 'Seconds of silence after which a replication link is closed.' }),
    'repl-backlog-size': memory(MIB, {
      min: 1,
      adjust: (bytes: number) => Math.max(BACKLOG_BYTES_MIN, bytes),
      does: 'Bytes of recent changes that are kept, so that a replica can reconnect without a full sync.',
    }),
    'repl-backlog-disk-size': memory(32 * GIB, {
      does: 'The most bytes of changes that wait in `dir` for a replica that is away or synchronises; 0 for none. They take at most half of the free space.',
    }),
    'repl-backlog-ttl': integer(3600, {
      max: LONG_MAX,
      does: 'Seconds without replicas after which the backlog is freed, and for which changes wait on disk for an absent one; 0 for never.',
    }),
    'repl-diskless-sync': yesNo(true, { does: 'Sends a full sync to replicas without writing a file first.' }),
    'repl-diskless-sync-delay': integer(5, { does: 'Seconds to wait for more replicas before a sync.' }),
    'repl-diskless-sync-max-replicas': integer(0, {
      does: 'Starts a diskless sync early when so many replicas wait; 0 always waits for the whole delay.',
    }),
    'repl-diskless-load': oneOf('disabled', ['disabled', 'on-empty-db', 'swapdb'], {
      does: 'When a replica loads a full sync directly from the network; swapdb keeps the old data until it is complete.',
    }),
    'lost-snapshots-max': integer(2, {
      does: 'How many files `lost-*.rdb` a member keeps. It writes one before it gives up data that its master lacks.',
    }),
    'min-replicas-to-write': integer(0, {
      alias: 'min-slaves-to-write',
      does: 'Refuses writes while fewer replicas than this are connected; 0 never does.',
    }),
    'min-replicas-max-lag': integer(10, {
      alias: 'min-slaves-max-lag',
      does: 'Seconds of lag up to which a replica counts for `min-replicas-to-write`.',
    }),
    'write-quorum': WRITE_QUORUM,
    // On a loaded machine, a healthy replica can be silent for over a second. The config servers allow it as long as this.
    'write-quorum-timeout': integer(3000, {
      min: 1,
      does: 'Milliseconds that a reply waits for silent replicas. Then it is an error, or with `write-quorum auto` the master goes on alone, at the latest after `down-after-ms`. With `cluster-clients`, the default is 1500.',
    }),
  }),
};
