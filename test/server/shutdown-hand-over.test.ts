/**
 * The shutdown of managed nodes, in a cluster of real nodes on virtual time.
 */
import { expect, test } from 'vitest';
import { Random } from '../../src/base';
import { Client } from '../../src/net';
import type { DataNode } from '../../src/server';
import { IS_FULL_RUN, rounds } from '../rounds';
import { Clients } from '../sim/real-nodes/clients';
import { Cluster, type Process } from '../sim/real-nodes/cluster';

type Server = Process<DataNode>;

async function started(seed = 1) {
  const cluster = new Cluster(
    new Random(seed),
    { latencyMs: 10, hasQuorum: false, isCalm: false, hasOldProxy: false },
    null,
  );
  await cluster.start();
  const until = (isDone: () => boolean): Promise<void> => cluster.runUntil(isDone, 8000, () => String(isDone));
  return { cluster, until, master: cluster.masterOf(1), replica: cluster.membersOf(1, 'replica')[0] };
}

function terminate(server: Server): void {
  const { machine, node } = server;
  node.once('shutdown', () => machine.timers.after(0, () => server.kill()));
  machine.run(() => node.prepareToStop('SIGTERM'));
}

function send({ node }: Server, line: string): { reply: unknown } {
  const end = node.connectInMemory();
  const client = Client.over(end.connection, node.world.timers);
  end.attach(client);
  const outcome: { reply: unknown } = { reply: undefined };
  const settle = (reply: unknown): unknown => (outcome.reply = reply);
  client.command(...line.split(' ')).then(settle, settle);
  return outcome;
}

const changesOf = ({ state }: Cluster): string[] => state.reports.map(({ kind, outcome }) => `${kind} ${outcome}`);
/** These delays cover each phase of a switch. */
const DELAYS_MS = Array.from({ length: rounds(0, 20) }, (_, i) => i * 15);

test('SHUTDOWN of a master can be aborted, and otherwise ends after a planned switch', async () => {
  const { cluster, master, replica, until } = await started();
  const aborted = send(master, 'SHUTDOWN');
  await until(() => master.node.isShuttingDown);
  send(master, 'SHUTDOWN ABORT');
  await cluster.runFor(300);
  expect(String(aborted.reply)).toContain('Errors trying to SHUTDOWN');
  expect(cluster.masterOf(1).port).toBe(master.port);

  const outcome = send(master, 'SHUTDOWN');
  await until(() => outcome.reply !== undefined);
  expect(outcome.reply).toMatchObject({ code: 'CLOSED' });
  expect(changesOf(cluster)).toEqual(['planned promoted']);
  expect(cluster.masterOf(1).port).toBe(replica.port);

  expect(cluster.membersOf(2, 'replica')[0].node.shutdown()).toBe('ready');
  expect(cluster.masterOf(2).node.shutdown({ isHurried: true })).toBe('ready');
  const { node } = cluster.masterOf(3);
  node.settings.assign({ 'shutdown-handover-timeout': 0, 'shutdown-timeout': 0, 'shutdown-on-sigterm': 'failover' });
  expect(node.shutdown()).toBe('ready');
});

test.skipIf(!IS_FULL_RUN)('a master without replicas or config servers does not wait', async () => {
  const { cluster, master, replica } = await started();
  replica.kill();
  await cluster.runFor(100);
  expect(master.node.shutdown()).toBe('ready');
  for (const config of cluster.configs) config.kill();
  await cluster.runFor(3000);
  expect(cluster.masterOf(2).node.shutdown()).toBe('ready');
});

test.skipIf(!IS_FULL_RUN)('a master hands over during a move', async () => {
  const { cluster, master, until } = await started();
  cluster.request(['SLOTS', 'MOVE', '0-63', 3]);
  await until(() => cluster.view.moves.length > 0);
  cluster.masterOf(3).cutFrom([master]);
  terminate(master);
  await until(() => !master.machine.isUp);
  expect(changesOf(cluster)).toEqual(['planned promoted']);
});

test.each(DELAYS_MS)('the master changes once if the leader dies %i ms after SIGTERM', async (delayMs) => {
  const { cluster, master, until } = await started(delayMs);
  terminate(master);
  await cluster.runFor(delayMs);
  cluster.leader!.kill();
  await until(() => !master.machine.isUp);
  await cluster.recover('SIGTERM');
  expect(changesOf(cluster)).toEqual(['planned promoted']);
});

test.each(DELAYS_MS)('a replica that gets SIGTERM %i ms into its promotion leaves a master', async (delayMs) => {
  const { cluster, master, replica, until } = await started(delayMs);
  cluster.request(['GROUP', 'SWITCH', 1]);
  await cluster.runFor(delayMs);
  terminate(replica);
  await until(() => !replica.machine.isUp && cluster.view.group(1)!.state === 'serving');
  expect(cluster.masterOf(1).port).toBe(master.port);
  expect(changesOf(cluster)).not.toContain('automatic promoted');
});

test.each(DELAYS_MS)('nothing is lost if the whole cluster stops %i ms after its masters', async (delayMs) => {
  const { cluster, until } = await started(delayMs);
  const clients = new Clients(cluster);
  clients.seed();
  await until(() => clients.running === 0);
  const replicas = cluster.servers.filter(({ node }) => node.isReplica);
  for (const server of cluster.servers) if (!replicas.includes(server)) terminate(server);
  await cluster.runFor(delayMs);
  replicas.forEach(terminate);
  for (const each of [...cluster.configs, ...cluster.proxies]) each.kill();
  await until(() => cluster.servers.every(({ machine }) => !machine.isUp));
  await cluster.recover('the stop');
  for (const [name, value] of clients.known) expect(clients.valueOf(name)).toBe(value);
});
