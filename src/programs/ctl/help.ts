/**
 * The help of the program `slotcache`, which must fit one screen of 30 lines and 80 columns.
 */
export const LOCAL_FLAGS = `  --groups 2
  --replicas 1        of each group
  --configs 3         1, 3 or 5
  --cluster-clients   clients of Redis Cluster can go straight to the data nodes
  --platform          with cache-admin and simulated hosts, for many clusters
  --port 6380         of the proxy; all other ports move with it
  --proxy-port 6380
  --config-port 6390
  --server-port 7001`;

export const FRONT_HELP = `Usage: slotcache <verb> [options]       more: <verb> --help, or help --all
Start
  node        run one machine of a cluster: --peers a,b,c --secret-file FILE
  url         print the address for applications
  import      copy the data of a Redis into the cluster, while it serves
Look (on a machine of the cluster; elsewhere add --servers)
  status      is it well, how full and how busy, its machines, its last backup
  top         a live view of requests, hits, hot keys and slow commands
  keys        find the largest keys and prefixes: keys largest
  events      what has changed lately
  console     all this in a browser
Change
  settings    show or change them: settings set maxmemory-policy allkeys-lru
  shape       add or remove groups, which are the shards: shape --groups 3
  machines    list, drain and remove machines, and ask whether one may stop
  users       the logins of applications
  databases   keep a database in one group, as job queues need it
  backups     list, create and restore backups

Without a verb, it runs a whole cluster here, and removes its data at the end:
${LOCAL_FLAGS}
`;

/** bin/slotcache.ts starts these. */
export const OTHER_PROGRAMS_HELP = `
Without a verb, it runs a whole cluster here: see 'slotcache --help'.
Further verbs, each with its own --help:
  node                                one machine of a cluster
  server, proxy, config, mirror       one daemon
  admin, agent                        one daemon of the platform
  ctl                                 the same as cachectl
`;
