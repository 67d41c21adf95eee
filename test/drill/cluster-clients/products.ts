/**
 * A cluster of slotcache and a Redis Cluster, with the same shape and the same handles for faults: three groups of a master
 * and a replica. Both consider a silent node down after 3 s.
 */
import { join } from 'node:path';
import { onTestFinished } from 'vitest';
import { CLUSTER_SLOT_COUNT, slotContaining } from '../../../src/slots';
import { Cluster, killAll, upTo } from '../../harness/cluster';
import { ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { askOf, Node } from '../../harness/node';
import { freePort } from '../../harness/ports';
import { insist } from '../../harness/until';
import type { Issued } from '../../net/authority';
import { NEWEST_REDIS } from '../../parts/external/servers';
import type { Route, Seed } from './libraries';

export interface Product {
  /** The ways in which clients use it, by their names. */
  readonly ways: Readonly<Record<string, readonly [Route, Seed]>>;
  /** The members of group 1, which gets all faults. The replica runs from `addReplica` on. */
  readonly master: Node;
  readonly replica: Node;
  /** The master of group 3. */
  readonly seed: Node;
  setQuorum(count: number): Promise<unknown>;
  addReplica(): Promise<unknown>;
  /** Moves a slot of Redis Cluster to group 3. */
  move(slot: number): Promise<unknown>;
}

/** SLOTCACHE_BUILD names another built checkout, whose daemons are then tried. */
const PROGRAMS = join(process.env['SLOTCACHE_BUILD'] ?? ROOT, 'dist/bin');
const HOST = '127.0.0.1';
const BY_NAME = ['--cluster-announce-hostname', 'localhost', '--cluster-preferred-endpoint-type', 'hostname'];

/** Gives a node that has not started a second port if there is a certificate. Returns its address for clients. */
function expose(node: Node, tls: Issued | null, flags: readonly string[] = BY_NAME): Seed {
  if (tls === null) return { host: HOST, port: node.port };
  const port = freePort();
  const files = ['--tls-cert-file', tls.cert, '--tls-key-file', tls.key];
  node.command = [...node.command, '--tls-port', String(port), '--tls-auth-clients', 'no', ...files, ...flags];
  return { host: 'localhost', port };
}

export async function startSlotcache(tls: Issued | null): Promise<Product & { readonly proxy: Node }> {
  const configFlags = ['--cluster-clients', 'yes'];
  const shape = { configs: 1, groups: [1, 2, 2], proxies: 2, configFlags, serverFlags: [...configFlags, '--save', ''] };
  const cluster = new Cluster(PROGRAMS, makeFolder(), shape);
  onTestFinished(() => cluster.stop());
  const seeds = cluster.servers.map((node) => expose(node, tls));
  const proxies = cluster.proxies.map((node) => expose(node, tls, []));
  await cluster.start();
  await askOf(cluster.proxies[1], ['CONFIG', 'SET', 'read-from', 'nearest']);
  const [master, , , seed] = cluster.servers;
  const replica = cluster.spareOf(1);
  expose(replica, tls);
  return {
    ways: {
      masters: ['masters', seeds[3]],
      replicas: ['replicas', seeds[3]],
      proxy: ['proxy', proxies[0]],
      'proxy-replicas': ['proxy', proxies[1]],
    },
    master,
    replica,
    seed,
    proxy: cluster.proxies[0],
    setQuorum: (count) => askOf(master, ['CONFIG', 'SET', 'write-quorum', count]),
    addReplica: () => cluster.addMember(1, replica),
    move: (slot) => cluster.move(String(slotContaining(slot)), 3),
  };
}

export async function startRedisCluster(tls: Issued | null): Promise<Product> {
  const busPorts = upTo(6).map(() => freePort());
  const nodes = busPorts.map((busPort) => {
    const port = freePort();
    const flags = `--bind ${HOST} --port ${port} --cluster-enabled yes --cluster-port ${busPort} --cluster-node-timeout 3000`;
    // As in slotcache, the other groups serve while one has no master. The pings make an idle replica appear in CLUSTER SLOTS.
    const alike = '--cluster-require-full-coverage no --repl-diskless-sync-delay 0 --repl-ping-replica-period 1';
    const command = [NEWEST_REDIS, ...`${flags} ${alike}`.split(' '), '--save', ''];
    return new Node('redis', { host: HOST, enter: [] }, port, command, makeFolder());
  });
  onTestFinished(() => killAll(nodes));
  const seeds = nodes.map((node) => expose(node, tls));
  const add = async (index: number, ...role: (string | number)[]) => {
    await nodes[index].start();
    for (const [i, { isAlive, port }] of nodes.entries())
      if (isAlive && i !== index) await askOf(nodes[index], ['CLUSTER', 'MEET', HOST, port, busPorts[i]]);
    await insist('the node has its role', () => askOf(nodes[index], ['CLUSTER', ...role]));
  };
  const follow = async (index: number, master: Node) =>
    add(index, 'REPLICATE', String(await askOf(master, ['CLUSTER', 'MYID'])));
  for (const i of [0, 1, 2]) {
    const [from, end] = [i, i + 1].map((n) => Math.round((n * CLUSTER_SLOT_COUNT) / 3));
    await add(2 * i, 'ADDSLOTSRANGE', from, end - 1);
    if (i > 0) await follow(2 * i + 1, nodes[2 * i]);
  }
  const [master, replica, , , seed] = nodes;
  return {
    ways: { masters: ['masters', seeds[4]], replicas: ['replicas', seeds[4]] },
    master,
    replica,
    seed,
    setQuorum: () => Promise.resolve(),
    addReplica: () => follow(1, master),
    async move(slot) {
      await askOf(seed, ['CLUSTER', 'MIGRATION', 'IMPORT', slot, slot]);
      await insist('the move has ended', async () =>
        ((await askOf(seed, ['CLUSTER', 'SLOTS'])) as number[][]).some(([from]) => from === slot),
      );
    },
  };
}
