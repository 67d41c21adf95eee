/**
 * The settings of Redis 7.2 that have no effect here. They are checked and stored, and CONFIG GET and CONFIG SET treat
 * them exactly as Redis does. Each text says what the setting does in Redis.
 *
 * To give a setting an effect, move it to the working settings in table.ts.
 */
import {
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
  UNSIGNED_LONG_MAX,
  words,
  yesNo,
  type Traits,
} from '../../../base';
import { hostName, oomScores, processTitle } from './checks';

const PORT_MAX = 65535;

/** Traits of a setting that a user may rely on. A warning at the start names it if it differs from its default. */
function warns<Extra extends object>(does: string, extra?: Extra): Traits & Extra {
  return { does, inert: true, ...extra } as Traits & Extra;
}

/** Traits of a setting that needs no warning: the server does this in any case, or it is decoration. */
function silent<Extra extends object>(does: string, extra?: Extra): Traits & Extra {
  return { does, ...extra } as Traits & Extra;
}

export const IGNORED_SETTINGS = {
  'master-serve-stale-data': REMOVED_SETTING,
  'write-quorum-error': REMOVED_SETTING,

  'rdb-del-sync-files': ofCluster(yesNo(false, warns('Removes RDB files of a full sync where persistence is off.'))),
  'rdb-save-incremental-fsync': ofCluster(yesNo(true, warns('Fsyncs an RDB file in steps while it is written.'))),
  'sanitize-dump-payload': ofCluster(
    oneOf('no', ['no', 'yes', 'clients'], silent('Which payloads of RESTORE and RDB are checked whole; here all are.')),
  ),
  'aof-rewrite-incremental-fsync': ofCluster(yesNo(true, warns('Fsyncs a rewritten file in steps.'))),
  'aof-disable-auto-gc': ofCluster(yesNo(false, warns('Keeps append-only files that are no longer needed.'))),

  'replica-lazy-flush': ofCluster(
    yesNo(
      false,
      silent('Drops old data in the background before a full sync; here they always are.', {
        alias: 'slave-lazy-flush',
      }),
    ),
  ),
  'repl-disable-tcp-nodelay': ofCluster(yesNo(false, warns('Lets the system gather packets to replicas.'))),
  'propagation-error-behavior': ofCluster(
    oneOf('ignore', ['ignore', 'panic', 'panic-on-replicas'], warns('What follows an error in the journal.')),
  ),

  'maxmemory-eviction-tenacity': ofCluster(
    integer(10, warns('How long eviction may take, from 0 to 100.', { max: 100 })),
  ),
  'lazyfree-lazy-server-del': ofCluster(yesNo(false, silent('Frees overwritten values in the background.'))),
  'lazyfree-lazy-user-del': ofCluster(yesNo(false, silent('Makes DEL act as UNLINK.'))),
  'lazyfree-lazy-user-flush': ofCluster(yesNo(false, silent('Makes FLUSHALL and FLUSHDB act as with ASYNC.'))),
  activerehashing: ofCluster(yesNo(true, warns('Grows tables in idle time too.'))),
  'active-defrag-ignore-bytes': ofCluster(
    memory(100 * MIB, warns('Bytes of fragmentation that are left alone.', { min: 1 })),
  ),
  'active-defrag-threshold-lower': ofCluster(
    integer(10, warns('Percent of fragmentation at which defragmenting begins.', { max: 1000 })),
  ),
  'active-defrag-threshold-upper': ofCluster(
    integer(100, warns('Percent of fragmentation for the most effort.', { max: 1000 })),
  ),
  'active-defrag-cycle-min': ofCluster(
    integer(1, warns('Least percent of CPU for defragmenting.', { min: 1, max: 99 })),
  ),
  'active-defrag-cycle-max': ofCluster(
    integer(25, warns('Most percent of CPU for defragmenting.', { min: 1, max: 99 })),
  ),
  'active-defrag-max-scan-fields': ofCluster(
    integer(1000, warns('Elements up to which a value is done at once.', { min: 1, max: LONG_MAX })),
  ),
  'jemalloc-bg-thread': ofCluster(yesNo(true, warns('Thread of jemalloc; there is no jemalloc here.'))),

  'list-compress-depth': ofCluster(
    integer(0, warns('Chunks at the ends of a list that are not compressed; 0 for no compression.')),
  ),

  'syslog-enabled': ofCluster(yesNo(false, warns('Logs to the system log.', { immutable: true }))),
  'syslog-ident': ofCluster(text('redis', warns('Name in the system log.', { immutable: true }))),
  'syslog-facility': ofCluster(
    oneOf(
      'local0',
      ['user', 'local0', 'local1', 'local2', 'local3', 'local4', 'local5', 'local6', 'local7'],
      warns('Facility of the system log.', { immutable: true }),
    ),
  ),
  'crash-log-enabled': ofCluster(yesNo(true, warns('Writes a report when the process dies.'))),
  'crash-memcheck-enabled': ofCluster(yesNo(true, warns('Checks memory when the process dies.'))),
  'always-show-logo': ofCluster(yesNo(false, silent('Shows the logo at the start.', { immutable: true }))),
  'ignore-warnings': ofCluster(text('', warns('Warnings about the system that do not stop the start.'))),

  supervised: ofSupervisor(
    oneOf(
      'no',
      ['upstart', 'systemd', 'auto', 'no'],
      warns('Reports readiness to a supervisor; here it only turns `daemonize` off.', { immutable: true }),
    ),
  ),
  'set-proc-title': ofCluster(yesNo(true, warns('Sets the title of the process.', { immutable: true }))),
  'proc-title-template': ofCluster(
    text('{title} {listen-addr} {server-mode}', warns('Title of the process.', { check: processTitle })),
  ),
  'dynamic-hz': ofCluster(yesNo(true, warns('Works more often with more clients.'))),
  'io-threads': ofCluster(integer(1, warns('Threads for reading and writing.', { min: 1, max: 128, immutable: true }))),
  'io-threads-do-reads': ofCluster(yesNo(false, warns('Reads in threads too.', { immutable: true }))),
  server_cpulist: ofNode(
    text('', warns('CPUs of the main thread.', { immutable: true, newerNames: ['server-cpulist'] })),
  ),
  bio_cpulist: ofNode(text('', warns('CPUs of background threads.', { immutable: true, newerNames: ['bio-cpulist'] }))),
  aof_rewrite_cpulist: ofNode(
    text('', warns('CPUs of a rewrite.', { immutable: true, newerNames: ['aof-rewrite-cpulist'] })),
  ),
  bgsave_cpulist: ofNode(text('', warns('CPUs of a save.', { immutable: true, newerNames: ['bgsave-cpulist'] }))),
  'oom-score-adj': ofCluster(
    oneOf('no', ['no', 'yes', 'relative', 'absolute'], warns('Tells the system whom to kill first.')),
  ),
  'oom-score-adj-values': ofCluster(
    words(['0', '200', '800'], warns('Scores of a master, a replica, a child.', { check: oomScores })),
  ),
  'disable-thp': ofCluster(yesNo(true, warns('Turns transparent huge pages off.', { immutable: true }))),
  'locale-collate': ofCluster(text('', warns('Locale that SORT ALPHA compares by.'))),
  'bind-source-addr': ofSetup(text('', warns('Address that outgoing connections come from.'))),
  'socket-mark-id': ofSetup(integer(0, warns('Mark of packets for the firewall.', { max: 4294967295 }))),
  'enable-module-command': ofSetup(
    oneOf('no', ['no', 'yes', 'local'], warns('Who may use MODULE.', { immutable: true })),
  ),

  'cluster-enabled': ofCluster(
    yesNo(
      false,
      warns('Redis Cluster; here config servers form a cluster, and `cluster-clients` serves its clients.', {
        immutable: true,
      }),
    ),
  ),
  'cluster-config-file': ofSetup(text('nodes.conf', warns('State of a cluster node.', { immutable: true }))),
  'cluster-port': ofSetup(integer(0, warns('Port of the cluster bus.', { max: PORT_MAX, immutable: true }))),
  'cluster-node-timeout': ofCluster(
    integer(15000, warns('Milliseconds of silence after which a node is down.', { max: LONG_MAX })),
  ),
  'cluster-require-full-coverage': ofCluster(yesNo(true, warns('Refuses all keys while some slot has no owner.'))),
  'cluster-replica-validity-factor': ofCluster(
    integer(10, warns('How old a replica may be to become master.', { alias: 'cluster-slave-validity-factor' })),
  ),
  'cluster-replica-no-failover': ofCluster(
    yesNo(false, warns('Never becomes master by itself.', { alias: 'cluster-slave-no-failover' })),
  ),
  'cluster-migration-barrier': ofCluster(integer(1, warns('Replicas that a master keeps.'))),
  'cluster-allow-replica-migration': ofCluster(yesNo(true, warns('Moves replicas to masters without any.'))),
  'cluster-allow-reads-when-down': ofCluster(yesNo(false, warns('Answers reads while the cluster is down.'))),
  'cluster-allow-pubsubshard-when-down': ofCluster(yesNo(true, warns('Publishes while the cluster is down.'))),
  'cluster-link-sendbuf-limit': ofCluster(
    memory(0, warns('Bytes that may wait on a link of the bus.', { max: UNSIGNED_LONG_MAX })),
  ),
  'cluster-announce-human-nodename': ofSetup(text('', warns('Name for people in logs.', { check: hostName }))),
  'cluster-announce-bus-port': ofSetup(integer(0, warns('Port of the bus that others are told.', { max: PORT_MAX }))),

  'tls-cluster': ofSetup(yesNo(false, warns('TLS on the cluster bus.'))),
  'tls-session-cache-size': ofSetup(
    integer(20480, warns('Sessions kept; here clients keep them, as tickets, and there is no cache.')),
  ),
};
