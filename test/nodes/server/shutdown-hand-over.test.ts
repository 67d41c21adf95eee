/**
 * The shutdown of managed nodes, in a cluster of real nodes on virtual time.
 */
import { expect, test } from 'vitest';
import { play, type VirtualStage } from '../../cluster/moves/virtual-stage';
import { memoryClient } from '../../harness/memory-client';
import { IS_FULL_RUN, rounds } from '../../rounds';
import type { Cluster } from '../../sim/real-nodes/cluster';
import type { Server } from '../../sim/real-nodes/process';

interface Started {
  readonly cluster: VirtualStage;
  readonly master: Server;
  readonly replica: Server;
  readonly until: (isDone: () => boolean) => Promise<void>;
}

function started(scenario: (parts: Started) => Promise<void>): Promise<void> {
  return play({ files: 'everysec', latencyMs: 10, priorities: [100, 100] }, (cluster) =>
    scenario({
      cluster,
      master: cluster.masterOf(1),
      replica: cluster.membersOf(1, 'replica')[0],
      until: (isDone) => cluster.runUntil(isDone, 15_000, String(isDone)),
    }),
  );
}

function send({ node }: Server, line: string): { reply: unknown } {
  const client = memoryClient(node);
  const outcome: { reply: unknown } = { reply: undefined };
  const settle = (reply: unknown): unknown => (outcome.reply = reply);
  client.command(...line.split(' ')).then(settle, settle);
  return outcome;
}

const changesOf = ({ state }: Cluster): string[] => state.reports.map(({ kind, outcome }) => `${kind} ${outcome}`);
/** These delays cover each phase of a switch. */
const DELAYS_MS = Array.from({ length: rounds(0, 10) }, (_, i) => i * 30);

test('SHUTDOWN of a master can be aborted, and otherwise ends after a planned switch', () =>
  started(async ({ cluster, master, replica, until }) => {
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

    await until(() => !master.machine.isUp);
    await cluster.recover();
    expect(cluster.membersOf(2, 'replica')[0].node.shutdown()).toBe('ready');
    expect(cluster.masterOf(2).node.shutdown({ isHurried: true })).toBe('ready');
    const { node } = cluster.masterOf(1);
    node.settings.assign({ 'shutdown-handover-timeout': 0, 'shutdown-timeout': 0, 'shutdown-on-sigterm': 'failover' });
    expect(node.shutdown()).toBe('ready');
  }));

test.skipIf(!IS_FULL_RUN)('a master without replicas or config servers does not wait', () =>
  started(async ({ cluster, master, replica }) => {
    replica.kill();
    // After its last write, a master waits until the config servers can have noticed that a replica lacks it.
    await cluster.runFor(1000);
    expect(master.node.shutdown()).toBe('ready');
    for (const config of cluster.configs) config.kill();
    await cluster.runFor(3000);
    expect(cluster.masterOf(2).node.shutdown()).toBe('ready');
  }),
);

test.skipIf(!IS_FULL_RUN)('a master hands over during a move', () =>
  started(async ({ cluster, master, until }) => {
    cluster.request(['SLOTS', 'MOVE', '0-63', 3]);
    await until(() => cluster.view.moves.length > 0);
    cluster.masterOf(3).cutFrom([master]);
    master.terminate();
    await until(() => !master.machine.isUp);
    expect(changesOf(cluster)).toEqual(['planned promoted']);
  }),
);

test.each(DELAYS_MS)('the master changes once if the leader dies %i ms after SIGTERM', (delayMs) =>
  started(async ({ cluster, master, until }) => {
    master.terminate();
    await cluster.runFor(delayMs);
    cluster.leader!.kill();
    await until(() => !master.machine.isUp);
    await cluster.recover();
    expect(changesOf(cluster)).toEqual(['planned promoted']);
  }),
);

test.each(DELAYS_MS)('a replica that gets SIGTERM %i ms into its promotion leaves a master', (delayMs) =>
  started(async ({ cluster, master, replica, until }) => {
    cluster.request(['GROUP', 'SWITCH', 1]);
    await cluster.runFor(delayMs);
    replica.terminate();
    await until(() => !replica.machine.isUp && cluster.view.group(1)!.state === 'serving');
    expect(cluster.masterOf(1).port).toBe(master.port);
    expect(changesOf(cluster)).not.toContain('automatic promoted');
  }),
);

test.each(DELAYS_MS)('nothing is lost if the whole cluster stops %i ms after its masters', (delayMs) =>
  started(async ({ cluster, until }) => {
    await cluster.viaProxy('MSET a 1 b 2');
    const replicas = cluster.servers.filter(({ node }) => node.isReplica);
    for (const server of cluster.servers) if (!replicas.includes(server)) server.terminate();
    await cluster.runFor(delayMs);
    for (const server of replicas) server.terminate();
    for (const each of [...cluster.configs, ...cluster.proxies]) each.kill();
    await until(() => cluster.servers.every(({ machine }) => !machine.isUp));
    await cluster.recover();
    expect(await cluster.viaProxy('MGET a b')).toEqual([['1', '2']]);
  }),
);
