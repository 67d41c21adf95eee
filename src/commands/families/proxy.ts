/**
 * The commands of the proxy, and those by which clients of Redis Cluster and Sentinel find a server.
 * They belong to the cluster family; cluster.ts adds them to it.
 */
import type { Declaration } from '../declaration';

function declare(usage: string, reply: string, does: string, flags = ''): Declaration {
  return {
    usage,
    flags: `${flags} noscript loading stale`.trim(),
    reply,
    does,
    since: '7.2.0',
    notInRedis: true,
    cost: 'O(N), N = size of the reply',
    // `+@connection` must not allow them.
    ...(flags === '' ? {} : { categories: '' }),
  };
}

function forDataNodes(usage: string, reply: string, does: string): Declaration {
  return {
    ...declare(usage, reply, does),
    proxy: { refused: 'only the data nodes of a cluster with cluster-clients answer it' },
  };
}

export const PROXY_COMMANDS = {
  'CLUSTER COUNT-FAILURE-REPORTS': forDataNodes(
    'id',
    'integer',
    'Returns 1 if the config servers find that node down, else 0.',
  ),
  'CLUSTER COUNTKEYSINSLOT': forDataNodes(
    'slot',
    'integer',
    'Counts the keys of a data node in a slot of Redis Cluster.',
  ),
  'CLUSTER GETKEYSINSLOT': forDataNodes(
    'slot count',
    'bulk[]',
    'Lists keys of a data node in a slot of Redis Cluster.',
  ),
  'CLUSTER HELP': declare('', 'status[]', 'Explains the subcommands of CLUSTER.'),
  'CLUSTER INFO': declare('', 'verbatim', 'Returns the state of the cluster as a node of Redis Cluster does.'),
  'CLUSTER KEYSLOT': declare('name', 'integer', 'Returns the slot that Redis Cluster gives to a key.'),
  'CLUSTER LINKS': forDataNodes('', 'any[]', 'Returns an empty list, because there is no cluster bus.'),
  'CLUSTER MYID': declare('', 'bulk', 'Returns the id of this node.'),
  'CLUSTER MYSHARDID': forDataNodes('', 'bulk', 'Returns an id for the group of a data node.'),
  'CLUSTER NODES': declare('', 'verbatim', 'Lists the data nodes; at a proxy, the proxies.'),
  'CLUSTER REPLICAS': forDataNodes('id', 'bulk[]', 'Lists the replicas of a master, at a data node.'),
  'CLUSTER SAVECONFIG': forDataNodes('', 'OK', 'Does nothing, because the config servers store each change.'),
  'CLUSTER SHARDS': declare('', 'map[]', 'Lists the groups; at a proxy, the proxies as one shard.'),
  'CLUSTER SLAVES': forDataNodes('id', 'bulk[]', 'Lists the replicas of a master, at a data node.'),
  'CLUSTER SLOTS': declare('', 'any[]', 'Lists the servers of each range of slots; at a proxy, the proxies.'),
  'PROXY CARD': declare(
    'proof id',
    'bulk',
    'Tells another proxy the ports and the health of this one.',
    'admin no_auth no_multi',
  ),
  'PROXY CLIENTS': declare(
    'signature question id',
    'bulk',
    'Runs the CLIENT LIST or CLIENT KILL that a client has sent to another proxy.',
    'admin no_auth no_multi',
  ),
  'PROXY DRAIN': declare('', 'OK', 'Closes all clients gradually, and then ends the proxy.', 'admin'),
  'PROXY HELP': declare('', 'status[]', 'Explains the subcommands of PROXY.'),
  'PROXY HOTKEYS': declare(
    '[REQUESTS | BYTES | WRITES] [count]',
    'map[]',
    'Lists the busiest keys, with their rates per second.',
    'admin',
  ),
  'PROXY OWN-CLIENTS': declare('', 'verbatim', 'Like CLIENT LIST, but only for this proxy.', 'admin'),
  'PROXY READ-YOUR-WRITES': declare(
    '<ON | OFF>',
    'OK',
    'Sets whether this client reads only from replicas that have its writes.',
  ),
  'PROXY READY': declare(
    '',
    'OK',
    'Fails unless a load balancer should send clients here. It needs no password.',
    'no_auth no_multi',
  ),
  'PROXY REMOVE-TENANT': declare(
    'prefix',
    'integer',
    'Closes the clients of a tenant, deletes its keys, and returns their number.',
    'admin',
  ),
  'PROXY SLOTSTATS': declare('', 'map', 'Returns the number of commands for each slot so far.', 'admin'),
  'PROXY SLOWLOG': declare('[count]', 'map[]', 'Lists slow commands, with the time of each stage.', 'admin'),
  'PROXY TENANTS': declare('', 'map[]', 'Lists the tenants with their usage and limits, the largest first.', 'admin'),
  'SENTINEL GET-MASTER-ADDR-BY-NAME': declare(
    'name',
    'bulk[]',
    'Returns the address of the proxy that is the master, for any name.',
  ),
  'SENTINEL HELP': declare('', 'status[]', 'Explains the subcommands of SENTINEL.'),
  'SENTINEL MASTER': declare('name', 'map', 'Describes the proxy that is the master.'),
  'SENTINEL MASTERS': declare('', 'map[]', 'Lists that proxy under each name of `sentinel-master-name`.'),
  'SENTINEL REPLICAS': declare('name', 'map[]', 'Lists the replica ports of the proxies.'),
  'SENTINEL SENTINELS': declare('name', 'map[]', 'Lists the other proxies.'),
  'SENTINEL SLAVES': declare('name', 'map[]', 'Lists the replica ports of the proxies.'),
};

export const PROXY_CONTAINERS = {
  CLUSTER: { does: 'For clients of Redis Cluster.', since: '3.0.0' },
  PROXY: { does: 'Shows and controls a proxy.', since: '7.2.0' },
  SENTINEL: { does: 'For clients of Sentinel.', since: '2.8.4' },
};

export function isOnlyInProxy({ name }: { readonly name: string }): boolean {
  return name.split(' ')[0] in PROXY_CONTAINERS;
}
