/**
 * Config servers that lose their disks, on virtual time. `REJOIN_SEEDS=500` runs more seeds of each scenario.
 */
import { describe, expect, test } from 'vitest';
import { setFailpoint } from '../../../../src/base/failpoints';
import { rounds } from '../../../rounds';
import { Pod, Pods, type Style } from './pods';

const SEEDS = Array.from({ length: Number(process.env.REJOIN_SEEDS ?? rounds(1, 2)) }, (_, i) => i + 1);
const STYLES = ['by place', 'numbered'] as const;

async function founded(seed: number, style: Style, count = 3): Promise<Pods> {
  const pods = new Pods(seed, style, count);
  await pods.settle();
  return pods;
}

async function disturb(pods: Pods, victims: readonly Pod[]): Promise<void> {
  const { random } = pods;
  for (let step = 0; step < 20; step++) {
    const pod = pods.any();
    const faults = [
      () => pod.kill(),
      () => pod.disk.crashAfter(1 + random.below(40)),
      () => pod.isUp && pod.host.machine.pause(random.below(1500)),
      () => pods.network.cut(pod.place, pods.any().place),
      () => pods.network.healAll(),
      () => victims.includes(pod) && pod.loseDisk(),
    ];
    faults.at(random.below(2 * faults.length))?.();
    for (const each of pods.all) if (!each.isUp && random.below(2) === 0) each.start();
    pods.write();
    await pods.run(random.below(400));
  }
}

/** Leaves the first two pods empty and waiting beside the third. */
async function loseTwo(pods: Pods, third: 'up' | 'slow' | 'down'): Promise<void> {
  const [first, second, survivor] = pods.all;
  for (const pod of [first, second]) pod.loseDisk();
  if (third === 'down') survivor.kill();
  // The kernel accepts connections for a slow process, which reads nothing.
  let isSlow = third === 'slow';
  pods.network.onWrite = ({ peer }) => (peer.isHeld = () => isSlow && peer.host === survivor.host);
  for (const pod of [first, second]) pod.start();
  await pods.run(5000);
  isSlow = false;
  if (!survivor.isUp) survivor.start();
  await pods.until(() => first.lines.some((line) => line.includes('restart config-3:16390 with an empty')), 'remedy');
}

describe.each(SEEDS)('seed %i', (seed) => {
  test.each(STYLES)('%s: disks are lost again and again, among other faults', async (style) => {
    const pods = new Pods(seed, style, seed % 4 === 0 ? 5 : 3);
    pods.staleMsMax = seed % 2 === 0 ? 2000 : 0;
    await disturb(pods, []);
    await pods.settle();
    for (let round = 0; round < 3; round++) {
      const victims = pods.all.length === 5 ? [pods.any(), pods.any()] : [pods.any()];
      const before = pods.numbers;
      for (const victim of victims) victim.loseDisk();
      await disturb(pods, victims);
      await pods.settle();
      expect(pods.numbers.map((id) => before.includes(id))).toEqual(pods.all.map((pod) => !victims.includes(pod)));
    }
  });

  test.each(STYLES)('%s: all restart at once, and one of them without its disk', async (style) => {
    const pods = await founded(seed, style);
    for (const victim of pods.all) {
      for (const pod of pods.all) pod.kill();
      victim.loseDisk();
      await pods.settle();
    }
    expect(Math.min(...pods.numbers)).toBeGreaterThan(100_000);
  });

  test('a founder loses its disk during the founding', async () => {
    const pods = new Pods(seed, 'by place');
    for (const pod of pods.all) pod.start();
    await pods.run(pods.random.below(800));
    pods.any().loseDisk();
    if (!pods.all.some((pod) => pod.isListening && pod.node.plane.raft.lastIndex > 0)) pods.forgetCluster();
    await pods.settle();
    expect(pods.leader!.node.plane.state.configs).toHaveLength(3);
  });

  test.each([
    ['by place', 'up'],
    ['by place', 'slow'],
    ['by place', 'down'],
    ['numbered with groups', 'down'],
    ['numbered', 'up'],
    ['numbered', 'slow'],
  ] as const)('%s: two empty founders wait while the third is %s, until it is empty too', async (style, third) => {
    const pods = await founded(seed, style);
    await loseTwo(pods, third);
    for (const pod of pods.all) pod.kill();
    for (const pod of pods.all.slice(0, 2)) pod.start();
    await pods.run(4000);
    expect(pods.all.filter(({ isReady }) => isReady)).toHaveLength(0);
    pods.all[2].loseDisk();
    pods.forgetCluster();
    await pods.settle();
    expect(pods.numbers).toEqual([1, 2, 3]);
  });

  test('a rolling restart that waits for readiness keeps a majority, although names are stale', async () => {
    const pods = await founded(seed, 'by place');
    pods.staleMsMax = 10_000;
    for (const pod of [...pods.all, ...pods.all].reverse()) {
      let hasStopped = false;
      pod.node.once('shutdown', () => void pod.node.stop().then(() => (hasStopped = true)));
      pod.host.machine.run(() => pod.node.prepareToStop('SIGTERM'));
      await pods.until(() => hasStopped, 'stop');
      pod.kill();
      if (pods.random.below(4) === 0) pod.loseDisk();
      let isConfirmed = false;
      await pods.until(() => pods.leader !== undefined, 'leader', 100);
      pods.leader!.node.plane.confirm((outcome) => (isConfirmed = outcome));
      await pods.run(50);
      expect(isConfirmed).toBe(true);
      pod.start();
      await pods.until(() => pod.isReady, 'ready pod');
    }
  });
});

test('the checks notice founders that ignore their cluster', async () => {
  const pods = await founded(1, 'numbered');
  setFailpoint('founder-ignores-cluster');
  await expect(loseTwo(pods, 'up').finally(() => setFailpoint(null))).rejects.toThrow('does not change');
});

test.each(STYLES)('%s: a server that rejoins may die at any operation of its disk', async (style) => {
  const pods = await founded(1, style);
  const [pod] = pods.all;
  let operations = 1;
  for (let hasDied = true; hasDied; operations += rounds(17, 2)) {
    pod.loseDisk();
    pod.disk.crashAfter(operations);
    pod.start();
    await pods.until(() => !pod.isUp || pod.isReady, 'end');
    hasDied = !pod.isUp;
    await pods.settle();
  }
  expect(operations).toBeGreaterThan(40);
});

test('two of three numbered founders found a cluster, and the late one keeps its number', async () => {
  const pods = new Pods(1, 'numbered');
  for (const pod of pods.all.slice(1)) pod.start();
  await pods.until(() => pods.leader !== undefined, 'leader');
  await pods.settle();
  expect(pods.numbers).toEqual([1, 2, 3]);
});

test('founders whose peers are in different orders found nothing, and say so', async () => {
  const pods = new Pods(1, 'by place');
  const [first, , third] = pods.all;
  third.given = { peers: [3, 2, 1].map((place) => `config-${place}:16390`) };
  for (const pod of pods.all) pod.start();
  await pods.run(4000);
  expect(pods.leader).toBeUndefined();
  expect(first.lines.join()).toContain('config-3:16390 has other peers');
});

test('a server that was added rejoins too, although it knows no peers', async () => {
  const pods = await founded(1, 'numbered');
  const added = new Pod(pods, 4, { id: 4, join: true });
  pods.all.push(added);
  added.start();
  await pods.ask('CONFIG ADD 4 config-4:16390 config-4:6390');
  for (let round = 0; round < 2; round++) {
    const { id } = added.node.plane;
    added.loseDisk();
    await pods.settle();
    expect(added.node.plane.id).toBeGreaterThan(id);
  }
});

test('an operator can still replace a server at its address, under a number of their choice', async () => {
  const pods = await founded(1, 'numbered');
  const pod = pods.all[2];
  pod.loseDisk();
  pod.given = { id: 4, join: true };
  pod.start();
  await pods.run(3000);
  await pods.ask('CONFIG REMOVE 3');
  await pods.ask('CONFIG ADD 4 config-3:16390 config-3:6390');
  await pods.settle();
  expect(pods.numbers).toEqual([1, 2, 4]);
});

test('a former disk that returns is not ready, and the leader names the remedy', async () => {
  const pods = await founded(1, 'by place');
  const pod = pods.all[2];
  pod.kill();
  const { disk } = pod;
  pod.loseDisk();
  await pods.settle();
  pod.kill();
  pod.disk = disk;
  pod.start();
  await pods.run(5000);
  expect(pod.isReady).toBe(false);
  expect(pods.leader!.lines.join()).toContain('config-3:16390 has another log');
});

test.each([
  [['a:1', 'b:1'], 'set announce-host to its host'],
  [['config-1:1', 'config-1:2'], 'set peer-port to its port'],
  [['config-1:1', '2@b:1'], 'either all peers have a number or none'],
  [['config-1:1', 'b:1', 'b:1'], 'an address twice'],
])('the peers %j are refused', async (peers, message) => {
  const pods = new Pods(1, 'by place');
  pods.all[0].given = { peers };
  await expect(pods.settle()).rejects.toThrow(message);
});
