/**
 * The parts of the scores of data nodes, proxies and hosts: their weights, their good and bad values, and the advice.
 */
import { countText, durationText, percentText } from '../../../parts/documents';

export interface Part {
  readonly title: string;
  /** The weights in one table add up to 100. */
  readonly weight: number;
  /** A value loses nothing up to `good`, and the whole weight from `bad` on. */
  readonly good: number;
  readonly bad: number;
  /** Follows the name of the node or host; `{}` stands for the value. */
  readonly says: string;
  readonly text: (value: number) => string;
  readonly advice: string;
}

const part =
  (text: Part['text']) =>
  (title: string, [weight, good, bad]: readonly number[], says: string, advice: string): Part => ({
    title,
    weight,
    good,
    bad,
    says,
    text,
    advice,
  });
const [share, count, duration] = [percentText, countText, durationText].map(part);

const MORE_GROUPS = 'Add groups with `clusters set --groups`, unless one hot key causes the load.';
const SLOW_COMMANDS = 'Look for slow commands and big keys, and split those keys or read them in parts.';
const MORE_PROXIES = 'Add proxies or workers with `clusters set --proxies` or `--workers`.';
const FEWER_NODES = 'Move nodes to other hosts with `clusters move`.';
const READ_LOG = 'Find the cause with `clusters log`.';
const READ_STATUS = 'Read its cause and its remedy with `status --cluster`.';
const MORE_MEMORY = 'Raise `--maxmemory` or add groups with `clusters set`, or give keys a time to live.';

/** The numbers are weight, good and bad. */
export const SERVER_PARTS = {
  cpu: share('CPU', [18, 0.6, 0.95], 'uses {} of a core', MORE_GROUPS),
  memory: share('Memory', [20, 0.7, 0.98], 'uses {} of maxmemory', MORE_MEMORY),
  latencyMs: duration('Latency', [18, 2, 20], 'has a TP99 of {}', SLOW_COMMANDS),
  load: share('Requests', [10, 0.6, 1], 'serves {} of its capacity', MORE_GROUPS),
  hostMemory: share('Host memory', [8, 0.8, 0.95], 'is on a host that uses {} of its memory', FEWER_NODES),
  lagMs: duration(
    'Replica lag',
    [8, 1000, 30_000],
    'is {} behind its master',
    'Check the network and the CPU of its host, or replace it with `clusters move`.',
  ),
  connections: share(
    'Connections',
    [5, 0.6, 0.95],
    'has {} of maxclients',
    'Raise the setting `maxclients` of the cluster.',
  ),
  hits: share(
    'Hit ratio',
    [3, 0.8, 0.3],
    'finds {} of the keys that are read',
    'Raise `--maxmemory` with `clusters set`, or let keys live longer.',
  ),
  evictions: count('Evictions', [3, 0, 100], 'evicts {} keys per second', MORE_MEMORY),
  slowCommands: count('Slow commands', [3, 1, 60], 'logs {} slow commands per minute', SLOW_COMMANDS),
  network: share('Network', [2, 0.5, 0.9], 'is on a host that uses {} of its network', FEWER_NODES),
  restarts: count(
    'Restarts and failovers',
    [2, 0, 3],
    'has had {} in 24 hours',
    'Find the cause with `clusters log` and `failover reports`.',
  ),
};

/** A node that may evict is meant to be full. It lacks memory only if it evicts keys that are then missed. */
export const CACHE_PARTS = {
  ...SERVER_PARTS,
  memory: share(
    'Cache too small',
    [20, 0.8, 0.3],
    'evicts, and finds {} of the keys that are read',
    'Raise `--maxmemory` or add groups with `clusters set`; `reports create` estimates the hit ratio of other sizes.',
  ),
};

export const PROXY_PARTS = {
  cpu: share('Proxy CPU', [25, 0.6, 0.95], 'has a process that uses {} of a core', MORE_PROXIES),
  latencyMs: duration(
    'Proxy latency',
    [25, 20, 200],
    'has a TP999 of {}',
    'Look for slow commands, and for busy data nodes and hosts.',
  ),
  errors: share(
    'Errors',
    [20, 0.01, 0.1],
    'answers {} of the requests with an error',
    'See which errors they are with `clusters commands`.',
  ),
  loopLagMs: duration('Event loop lag', [10, 20, 200], 'runs up to {} late', MORE_PROXIES),
  connections: share('Proxy connections', [10, 0.6, 0.95], 'has {} of maxclients', MORE_PROXIES),
  gc: share('Garbage collection', [5, 0.05, 0.25], 'collects garbage {} of the time', MORE_PROXIES),
  restarts: count('Restarts', [5, 0, 3], 'has had {} in 24 hours', READ_LOG),
};

/** These score config servers and load balancers. HAProxy reports no CPU, so the restarts alone must be enough. */
export const OTHER_PARTS = {
  cpu: share(
    'CPU',
    [40, 0.6, 0.95],
    'uses {} of a core',
    'Add load balancers with `clusters set --balancers`; for a config server, see `clusters log`.',
  ),
  restarts: count('Restarts', [60, 0, 10], 'has had {} in 24 hours', READ_LOG),
};

export const HOST_PARTS = {
  cpu: share('CPU', [20, 0.6, 0.95], 'uses {} of its cores', FEWER_NODES),
  memory: share('Memory', [25, 0.8, 0.95], 'uses {} of its memory', FEWER_NODES),
  disk: share(
    'Disk',
    [15, 0.8, 0.95],
    'uses {} of the disk of its agent',
    'Free space on that disk, or move data nodes away with `clusters move`.',
  ),
  network: share('Network', [15, 0.5, 0.9], 'uses {} of its network', FEWER_NODES),
  packetLoss: share(
    'Packet loss',
    [15, 0.005, 0.05],
    'sends {} of its TCP segments again',
    'Check its network, and empty it with `hosts drain` meanwhile.',
  ),
  load: count('Load', [10, 1, 3], 'has a load of {} per core', FEWER_NODES),
};

/** A state in which a score is at most some value, however good the rest is. */
export interface Cap {
  readonly title: string;
  readonly scoreMax: number;
  readonly detail: string;
  readonly advice: string;
}

const cap =
  (title: string, scoreMax: number, advice: string) =>
  (detail: string): Cap => ({ title, scoreMax, detail, advice });

export const CAPS = {
  nodeDown: cap(
    'Node down',
    0,
    'Read `clusters log`; then use `clusters restart` for the node, or replace it with `clusters move`.',
  ),
  hostSilent: cap('Host does not answer', 0, 'Start the host and its agent, or replace its nodes with `hosts drain`.'),
  crashloop: cap(
    'Crash loop',
    20,
    'Remove the cause that `clusters log` shows, and start the node with `clusters restart`.',
  ),
  linkDown: cap(
    'Replica link down',
    50,
    'Wait if it is copying the data; otherwise read `clusters log`, and check the network to its master.',
  ),
  memoryFull: cap('Memory almost full', 55, MORE_MEMORY),
  persistenceFailing: cap(
    'Persistence failing',
    60,
    'Free space on the disk of its host, or replace it with `clusters move`.',
  ),

  // The lowest cap, because it causes the others: without leases, masters and proxies stop.
  noLeader: cap(
    'No config leader',
    10,
    'Bring a majority of the config servers back; `clusters show` names their hosts and states.',
  ),
  slotsUnserved: cap(
    'Slots without a group',
    20,
    'Finish the task that `tasks list` shows, or give the slots to a group with `slots assign`.',
  ),
  noMaster: cap(
    'No master',
    20,
    'Start a member with `clusters restart`; `failover reports` shows why no replica took over.',
  ),
  noEntrance: cap(
    'No way in for clients',
    20,
    'Start the proxies and load balancers with `clusters restart`, or replace them with `clusters move`.',
  ),
  clientsFail: cap('Clients cannot write', 25, READ_LOG),
  someClientsFail: cap('Some clients cannot write', 55, READ_LOG),
  criticalAlert: cap('Critical alert', 59, 'Remove the cause of the alert; `alerts list` has all of them.'),
  criticalFinding: cap('Critical problem', 59, READ_STATUS),
  finding: cap('Problem', 85, READ_STATUS),
  noReplica: cap(
    'No replica in sync',
    60,
    'Bring the replica back with `clusters restart` or `clusters move`, or add one with `clusters set --replicas`.',
  ),
  fewBackends: cap(
    'Fewer than two proxies in service',
    60,
    'Bring proxies and load balancers back with `clusters restart`, or add some with `clusters set --proxies`.',
  ),
  failoverPaused: cap(
    'Failover paused',
    70,
    'A master that fails is not replaced. End the pause with `failover resume`.',
  ),
  placement: cap('Placement rule broken', 70, 'Move the nodes that `clusters show` names with `clusters move`.'),
  noTolerance: cap(
    'No spare config server',
    70,
    'Bring config servers back with `clusters restart` or `clusters move`; a cluster needs three to survive the loss of one.',
  ),
};
