/**
 * The kinds of problems that `cachectl status` reports. Their type and docs/reference/problems.md follow from this table.
 *
 * Scripts and alerts match the names, so a released one stays. The config servers find most kinds, and machines the others.
 */
type Subject = 'data node' | 'replica' | 'group' | 'cluster' | 'settings' | 'proxy' | 'config server' | 'machine';

export const FINDING_KINDS = {
  down: ['data node', 'The config servers cannot reach it.'],
  busy: ['data node', 'It has been in one command for seconds.'],
  unobserved: [
    'data node',
    'Nothing recent is known about it. This can also be said of a proxy, config server or machine.',
  ],
  'wrong-node': [
    'data node',
    'Another process than the member answers at its address, or a proxy does not fit the cluster.',
  ],
  'no-lease': ['data node', 'It cannot renew its lease at a config server.'],
  'disk-error': ['data node', 'It refuses writes, because it cannot store them.'],
  'disk-low': ['data node', 'Its disk is nearly full.'],
  'saves-fail': ['data node', 'Its last save or rewrite has failed.'],
  'memory-low': ['data node', 'Keys that it cannot evict take 90 % of `maxmemory`.'],
  'memory-full': ['data node', 'It is at `maxmemory`, can evict nothing, and refuses writes.'],
  'compression-limited': [
    'data node',
    'Its memory is three quarters full, and something keeps it from compressing more.',
  ],
  'memory-short': ['data node', 'Its process has been at `memory-limit` for seconds.'],
  waiting: ['data node', 'It wants to join the cluster, but cannot.'],
  'no-link': ['replica', 'It gets no writes from its master.'],
  syncing: ['replica', 'It loads its files, or a full copy.'],
  behind: ['replica', 'It lacks writes, and is catching up or too slow.'],
  'small-replica': ['replica', 'It has too little memory for the data of its master.'],
  'no-master': ['group', 'No member serves its slots.'],
  'no-quorum': ['group', 'Its master has fewer replicas than writes need.'],
  'failing-over': ['group', 'Its master is being replaced.'],
  'no-failover': ['group', 'No replica could replace its master now.'],
  'failover-paused': ['group', 'An operator has paused its automatic failover, or that of all groups.'],
  'one-machine': [
    'group',
    'All its members have the same host address. Containers with different addresses on one machine are not noticed.',
  ],
  'one-zone': ['group', 'It has several members in one zone, and a copy is on its way to another.'],
  'zone-needed': [
    'cluster',
    'It would stop, or need a person, if a certain zone failed. With only two zones, this is a note.',
  ],
  'no-slots': ['cluster', 'Some slots belong to no group.'],
  'user-memory-low': ['cluster', 'A user that cannot evict has 90 % of its limit `memory`.'],
  'few-members': ['cluster', 'A group has fewer members than the shape asks for.'],
  'few-configs': ['cluster', 'Fewer config servers vote than it should have.'],
  'shape-unfinished': ['cluster', 'A change of the number of groups has not ended.'],
  'import-stalled': ['cluster', 'A dual write copies nothing.'],
  'restore-unfinished': ['cluster', 'A restore has begun, and has not ended.'],
  'certificate-ends': ['cluster', 'The TLS certificate of a daemon ends soon.'],
  'settings-differ': [
    'settings',
    'Members have different values of `maxmemory-policy`, `write-quorum` or `value-compression`.',
  ],
  'setting-refused': ['settings', 'A daemon refuses a value that the cluster keeps.'],
  'restart-pending': ['settings', 'A daemon takes a new value only at its next start.'],
  'no-spare-replica': ['settings', 'Writes need all machines.'],
  'no-user': ['settings', 'All users are off.'],
  'proxy-down': ['proxy', 'It renews no lease.'],
  'no-proxy': ['proxy', 'None is at work.'],
  'no-middleware': ['proxy', 'It has no middleware although `require-middleware` is `yes`, so it serves nobody.'],
  unreachable: ['proxy', 'It cannot use some data nodes. This can also be said of a config server.'],
  'login-refused': [
    'proxy',
    'It, or a config server, keeps refusing a password. Alone this is only a note and an alert, because anybody who reaches a port can cause it.',
  ],
  'clients-fail': ['proxy', 'Its clients keep getting errors.'],
  'config-down': ['config server', 'The leader has no connection to it.'],
  'config-behind': ['config server', 'It is connected, but lacks entries of the log, so its vote does not help.'],
  'machine-down': ['machine', 'None of its daemons answers.'],
  unsupervised: ['machine', 'Its daemons run, but `slotcache node` does not.'],
  'daemon-fails': ['machine', 'One of its daemons does not start, or keeps ending.'],
  'machine-small': ['machine', 'It has less memory than its data nodes may use.'],
  'machine-memory-low': ['machine', 'Little of its memory is free.'],
  'machine-unreachable': ['machine', 'Another machine cannot talk to it.'],
  'machine-stuck': ['machine', 'It cannot make its next change.'],
  renaming: ['machine', 'It has a new name, and waits for the other machines of its list.'],
  draining: ['machine', 'Its daemons move to other machines.'],
  'clock-differs': ['machine', 'Its clock differs from most others by about a second or more.'],
  split: ['machine', 'It serves the other side of a cluster that a recovery has split.'],
  'secret-file': ['machine', 'It cannot use its file with the secret.'],
  'secret-waits': ['machine', 'A change of the secret waits for other machines.'],
  'backup-fails': ['machine', 'It cannot make a scheduled backup.'],
  'backup-overdue': ['machine', 'A scheduled backup is late.'],
  'backup-shrunk': ['machine', 'A backup has less than half of the keys or bytes of the one before.'],
} as const satisfies Record<string, readonly [about: Subject, means: string]>;

export type FindingKind = keyof typeof FINDING_KINDS;

/** Both the config servers and the machines compare clocks. */
export const CLOCK_REMEDY = 'Set the wrong clock, and let NTP keep it right.';
