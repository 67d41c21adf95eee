/** The machine of a master goes silent, and its pod returns with its volume at another address. */
import { expect, test } from 'vitest';
import { CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { rounds } from '../../rounds';
import { valueAt, type Server } from '../../sim/real-nodes/process';
import { idOf, KEYS, play, type Pods } from './pods';

const PAIR = { groups: 1, replicas: 1 };
const OUTAGE_MS_MAX = CLUSTER_SETTINGS['down-after-ms'].initial + 1000;
const DELAYS_MS = [2000, 200, 1200, 2700, 3000].slice(0, rounds(1, 5));

async function install(pods: Pods): Promise<Server[]> {
  pods.files = 'always';
  const servers = await pods.install();
  // By then the files have the position after the last request for an acknowledgement.
  await pods.runFor(2000);
  return servers;
}

async function reschedule(pods: Pods, master: Server, delayMs: number): Promise<Server> {
  master.kill('power');
  await pods.runFor(delayMs);
  const successor = pods.pod(1, 0);
  successor.disk = master.disk;
  await pods.run(successor);
  return successor;
}

async function expectReplication(pods: Pods, ...servers: Server[]): Promise<void> {
  await pods.write('last');
  const haveIt = (): boolean => servers.every(({ node }) => valueAt(node, 0, KEYS[0]) === 'last');
  await pods.runUntil(haveIt, 3000, 'a member lacks the last write');
}

test.each(DELAYS_MS)('writes resume in time and without an error if it returns after %i ms', (delayMs) =>
  play(PAIR, async (pods) => {
    const [master, replica] = await install(pods);
    const struckMs = pods.time.nowMs;
    const successor = await reschedule(pods, master, delayMs);
    await pods.write('second');
    expect(pods.time.nowMs - struckMs).toBeLessThan(OUTAGE_MS_MAX);
    await pods.runFor(OUTAGE_MS_MAX);
    await expectReplication(pods, successor, replica);
    expect(pods.state.reports).toMatchObject([{ newMaster: idOf(replica) }]);
  }),
);

test('it stays the master if it has more data, and its replica connects again', () =>
  play(PAIR, async (pods) => {
    const [master, replica] = await install(pods);
    replica.cutFrom([master]);
    await pods.write('second');
    const successor = await reschedule(pods, master, 1500);
    await pods.runFor(OUTAGE_MS_MAX);
    expect(await pods.values()).toEqual(['second']);
    await expectReplication(pods, successor, replica);
    expect(pods.state.reports).toEqual([]);
  }));

test('it stays the master while failovers are paused, and its replica connects again', () =>
  play(PAIR, async (pods) => {
    const [master, replica] = await install(pods);
    await pods.ask('FAILOVER', 'PAUSE');
    const successor = await reschedule(pods, master, 1500);
    await pods.runFor(1000);
    expect(await pods.tell(successor, 'SET key value', 'WAIT 1 2000')).toEqual(['OK', 1]);
    expect(valueAt(replica.node, 0, 'key')).toBe('value');
    expect(pods.state.reports).toEqual([]);
  }));
