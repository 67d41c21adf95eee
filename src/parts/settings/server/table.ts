/**
 * The settings of the data node: those that work, and all others of Redis 7.2, which are ignored (ignored.ts). So a
 * redis.conf works unchanged, and tools that read CONFIG GET find what they expect.
 *
 * Names, defaults and bounds are Redis'. Where ours differ, a comment gives the reason. A setting that could not keep
 * its promise is refused (server/settings/directives.ts), and not silently accepted.
 */
import {
  allOfCluster,
  daemonSettings,
  EVICTION_POLICIES,
  INT32_MAX,
  integer,
  LONG_MAX,
  memory,
  MIB,
  ofCluster,
  ofNode,
  ofSetup,
  oneOf,
  outputLimits,
  percentiles,
  withSecretFiles,
  yesNo,
  type ScopedTable,
} from '../../../base';
import { clientSettings, listenerSettings } from '../../../net';
import { followerSettings } from '../../views';
import { ACCESS_SETTINGS } from '../../acl';
import { keyspaceEvents } from './checks';
import { ANNOUNCEMENT_SETTINGS } from './announcements';
import { IGNORED_SETTINGS } from './ignored';
import { BLOOM_SETTINGS } from './bloom';
import { MEMORY_SETTINGS, PACKING_SETTINGS, STREAM_SETTINGS } from './data';
import { MEMBERSHIP_SETTINGS } from './membership';
import { PERSISTENCE_SETTINGS } from './persistence';
import { REPLICATION_SETTINGS } from './replication';

/** Which clients may use a feature: none, all, or only those on this machine. */
const PERMISSION = ['no', 'yes', 'local'] as const;

const WORKING_SETTINGS = {
  ...listenerSettings(6379),
  ...clientSettings(),
  'client-output-buffer-limit': ofCluster(
    outputLimits(
      {
        normal: { hardBytes: 0, softBytes: 0, softSeconds: 0 },
        replica: { hardBytes: 256 * MIB, softBytes: 64 * MIB, softSeconds: 60 },
        pubsub: { hardBytes: 32 * MIB, softBytes: 8 * MIB, softSeconds: 60 },
      },
      { does: 'Closes a client whose unsent replies exceed the hard limit, or the soft limit for so many seconds.' },
    ),
  ),
  databases: ofNode(integer(16, { min: 1, immutable: true, does: 'How many databases SELECT can choose from.' })),
  ...MEMORY_SETTINGS,
  ...allOfCluster({
    'maxmemory-clients': memory(0, {
      percent: true,
      does: 'Bytes, or percent of maxmemory, for the buffers of all clients together; 0 for no limit.',
    }),
    // Large values are always freed in the background here. These matter to a Redis that is a replica.
    'lazyfree-lazy-eviction': yesNo(false, { does: 'Propagates evictions as UNLINK instead of DEL.' }),
    'lazyfree-lazy-expire': yesNo(false, { does: 'Propagates expiries as UNLINK instead of DEL.' }),
    activedefrag: yesNo(true, {
      does: 'Moves keys together after many deletions, so that memory returns to the system.',
    }),
    'maxmemory-policy': oneOf('noeviction', EVICTION_POLICIES, {
      does: 'Which keys make room when `maxmemory` is reached; noeviction refuses writes instead.',
    }),
    'maxmemory-samples': integer(5, { min: 1, does: 'How many keys are sampled to choose one for eviction.' }),
    'lfu-log-factor': integer(10, { does: 'For LFU eviction: how slowly the access counter of a key grows.' }),
    'lfu-decay-time': integer(1, {
      does: 'For LFU eviction: minutes after which a counter drops by one; 0 for never.',
    }),
    'active-expire-effort': integer(1, {
      min: 1,
      max: 10,
      does: 'A higher effort, from 1 to 10, uses more CPU to remove expired keys sooner.',
    }),
  }),
  ...ACCESS_SETTINGS,
  ...PACKING_SETTINGS,
  ...PERSISTENCE_SETTINGS,
  ...REPLICATION_SETTINGS,
  ...MEMBERSHIP_SETTINGS,
  ...ANNOUNCEMENT_SETTINGS,
  ...followerSettings(),
  ...allOfCluster({
    'report-busy': yesNo(true, {
      does: 'A second thread tells the config servers that this node is alive while a long command runs.',
    }),
    'shutdown-handover-timeout': integer(5, {
      does: 'Seconds that a shutdown waits for the config servers to make a replica the master; 0 for not at all.',
    }),
    'hll-sparse-max-bytes': memory(3000, { does: 'Bytes up to which a HyperLogLog is sparse.' }),
  }),
  ...BLOOM_SETTINGS,
  ...STREAM_SETTINGS,
  ...allOfCluster({
    'busy-reply-threshold': integer(5000, {
      max: LONG_MAX,
      alias: 'lua-time-limit',
      does: 'Milliseconds of a script after which other clients get -BUSY and may kill it; 0 for never.',
    }),
    // Our own. Redis has no limit, but here a large heap means long garbage collections.
    'lua-memory-limit': memory(256 * MIB, {
      does: 'Bytes that one call of a script or function may hold; 0 for half of the JavaScript heap.',
    }),
    'notify-keyspace-events': keyspaceEvents({ does: 'Classes of keyspace events that are published.' }),
    'tracking-table-max-keys': integer(1_000_000, { max: LONG_MAX, does: 'Most keys that CLIENT TRACKING remembers.' }),
    'slowlog-log-slower-than': integer(10_000, {
      min: -1,
      max: LONG_MAX,
      newerNames: ['commandlog-execution-slower-than'],
      does: 'Microseconds from which a command enters the slow log; -1 for never.',
    }),
    'slowlog-max-len': integer(128, {
      max: LONG_MAX,
      newerNames: ['commandlog-slow-execution-max-len'],
      does: 'How many entries the slow log keeps.',
    }),
    'latency-monitor-threshold': integer(0, {
      max: LONG_MAX,
      does: 'Milliseconds from which the latency monitor records an event; 0 for never.',
    }),
    'latency-tracking': yesNo(true, { does: 'Keeps a histogram of latency per command.' }),
    'latency-tracking-info-percentiles': percentiles([50, 99, 99.9], {
      does: 'Percentiles of latency that INFO shows.',
    }),
    hz: integer(10, {
      max: INT32_MAX,
      adjust: (value) => Math.min(500, Math.max(1, value)),
      does: 'How often per second expiry and timeouts are checked; a value outside 1 to 500 becomes the nearest of these.',
    }),
  }),
  ...daemonSettings(),
  'enable-debug-command': ofSetup(
    oneOf('no', PERMISSION, {
      immutable: true,
      does: 'Allows DEBUG; local: only from this host.',
    }),
  ),
  'enable-protected-configs': ofSetup(
    oneOf('no', PERMISSION, {
      immutable: true,
      does: 'Lets CONFIG SET change `dir` and `dbfilename`; local: only from this host.',
    }),
  ),
};

export const SERVER_ROWS = { ...withSecretFiles(WORKING_SETTINGS), ...IGNORED_SETTINGS } satisfies ScopedTable;
