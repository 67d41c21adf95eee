/** RaftNode with core, disk log and state machine, on a virtual clock. */
import { afterEach, describe, expect, test, vi } from 'vitest';
import { setFailpoint } from '../../src/base/failpoints';
import type { Outcome } from '../../src/raft/pending-requests';
import { Rounds } from '../../src/raft/rounds';
import { NodeCluster, type Member } from './node-cluster';

afterEach(() => setFailpoint(null));

/** Proposes words one by one, each after the previous one was applied. */
function proposeAll(cluster: NodeCluster, member: Member, words: readonly string[]): void {
  for (const word of words) {
    const answer = member.propose(word);
    cluster.time.until(() => answer.outcome !== null);
    expect(answer.outcome).toHaveProperty('kind', 'applied');
  }
}

const wordsOf = (count: number): string[] => Array.from({ length: count }, (_, i) => `word ${i}`);

describe('a node alone', () => {
  test('leads, carries out proposals and returns their results', () => {
    const cluster = new NodeCluster(1);
    const { leader, time } = cluster;
    const answer = leader.propose('hello');
    time.until(() => answer.outcome !== null);
    expect(answer.outcome).toEqual({ kind: 'applied', index: 2, result: 1 });
    expect(leader.machine.words).toEqual(['hello']);
    expect(leader.leaders.at(-1)).toBe('1 in 1');
  });

  test('has every command after a loss of power, from the log or a snapshot', () => {
    const cluster = new NodeCluster(1);
    const words = wordsOf(90);
    for (let i = 0; i < 90; i += 30) {
      proposeAll(cluster, cluster.leader, words.slice(i, i + 30));
      cluster.leader.crash('power');
      cluster.members[0].start();
      const { leader } = cluster;
      cluster.time.until(() => leader.machine.words.length === i + 30);
      expect(leader.machine.words).toEqual(words.slice(0, i + 30));
    }
  });

  test('sleeps until it is asked', () => {
    const { leader, time } = new NodeCluster(1);
    time.run(1000);
    const clockReads = vi.spyOn(time.clock, 'monotonicMs');
    time.run(10_000);
    expect(clockReads).not.toHaveBeenCalled();
    const read = leader.read();
    time.run(1);
    expect(read.isCurrent).toBe(true);
  });

  test('saves all proposals of one turn together', () => {
    const { leader, time } = new NodeCluster(1);
    time.run(100);
    const before = leader.disk.operationCount;
    const answers = wordsOf(12).map((word) => leader.propose(word));
    time.run(100);
    expect(answers.map(({ outcome }) => outcome?.kind)).toEqual(answers.map(() => 'applied'));
    // A write, a sync, a seal.
    expect(leader.disk.operationCount - before).toBe(3);
  });
});

describe('three nodes', () => {
  test('carry out the same commands in the same order', () => {
    const cluster = new NodeCluster(3);
    proposeAll(cluster, cluster.leader, wordsOf(50));
    cluster.time.run(200);
    for (const { machine } of cluster.members) expect(machine.words).toEqual(wordsOf(50));
  });

  test('refuse proposals and reads at a follower, which names the leader', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    const [follower] = cluster.followers;
    expect(follower.propose('no').outcome).toEqual({ kind: 'not-leader', leader: leader.id });
    const read = follower.read();
    time.run(100);
    expect(read.isCurrent).toBe(false);
  });

  test('read every command that was carried out before', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    proposeAll(cluster, leader, ['one', 'two']);
    const reads = [leader.read(), leader.read()];
    time.until(() => reads[1].isCurrent !== null);
    for (const read of reads) expect(read).toEqual({ isCurrent: true, words: ['one', 'two'] });
  });

  test('let patient reads share the regular rounds, and refuse them without a majority or after a stop', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    time.run(500);
    const rounds = vi.spyOn(Rounds.prototype, 'begin');
    const answers: boolean[] = [];
    const read = () => leader.node.readWithNextRound((isCurrent) => answers.push(isCurrent));
    for (let i = 0; i < 100; i++) {
      read();
      time.run(10);
    }
    expect(rounds.mock.calls.length).toBeLessThan(25);
    rounds.mockRestore();
    time.run(100);
    expect(answers.splice(0)).toEqual(Array(100).fill(true));
    cluster.cut(leader.id);
    read();
    time.run(2000);
    const { node } = cluster.members.find((each) => each.node.isLeader)!;
    node.readWithNextRound((isCurrent) => answers.push(isCurrent));
    node.stop();
    expect(answers).toEqual([false, false]);
  });

  test('refuse reads at a leader that is cut off', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    cluster.cut(leader.id);
    const read = leader.read();
    time.run(2000);
    expect(read.isCurrent).toBe(false);
    expect(leader.node.isLeader).toBe(false);
  });

  test('lose nothing acknowledged when the leader crashes, and it follows after its restart', () => {
    const cluster = new NodeCluster(3);
    const { time } = cluster;
    const words = wordsOf(40);
    for (let i = 0; i < 40; i += 10) {
      const { leader } = cluster;
      proposeAll(cluster, leader, words.slice(i, i + 10));
      leader.crash(i % 20 === 0 ? 'power' : 'process');
      time.until(() => cluster.members.some(({ node }) => node.isLeader && node !== leader.node));
      leader.start();
    }
    cluster.time.until(() => cluster.members.every(({ machine }) => machine.words.length === 40));
    for (const { machine } of cluster.members) expect(machine.words).toEqual(words);
  });

  test('report a proposal as lost when another entry has replaced it', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    cluster.cut(leader.id);
    const answers = [leader.propose('lost'), leader.propose('lost too')];
    time.until(() => cluster.members.some(({ node }) => node.isLeader && node !== leader.node));
    cluster.heal();
    time.until(() => answers.every(({ outcome }) => outcome !== null));
    expect(answers.map(({ outcome }) => outcome)).toEqual<Outcome[]>([{ kind: 'lost' }, { kind: 'lost' }]);
    proposeAll(cluster, cluster.leader, ['kept']);
    time.run(200);
    for (const { machine } of cluster.members) expect(machine.words).toEqual(['kept']);
  });

  test('keep a leader whose disk is slow', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    leader.diskMs = 1500;
    time.run(50);
    const before = leader.leaders.length;
    const answer = leader.propose('slowly');
    time.until(() => answer.outcome !== null);
    expect(answer.outcome).toHaveProperty('kind', 'applied');
    expect(leader.leaders).toHaveLength(before);
  });

  test('elect another leader when the disk of the leader fails, and it stops', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    leader.disk.failNext('sync', 'EIO');
    const answer = leader.propose('nowhere');
    time.until(() => answer.outcome !== null);
    expect(answer.outcome).toEqual({ kind: 'lost' });
    expect(leader.failures).toHaveLength(1);
    expect(leader.failures[0]).toHaveProperty('code', 'FILE_FAILED');
    time.until(() => cluster.members.some(({ node }) => node.isLeader && node !== leader.node));
    expect(leader.propose('still nowhere').outcome).toHaveProperty('kind', 'not-leader');
  });

  test('bring a node that was cut off up to date with a snapshot', () => {
    const cluster = new NodeCluster(3);
    const [away] = cluster.followers;
    const { leader } = cluster;
    // More than a leader keeps of its log for slow followers.
    const words = wordsOf(40).map((word) => word.repeat(8000));
    cluster.cut(away.id);
    proposeAll(cluster, leader, words);
    cluster.heal();
    cluster.time.until(() => away.machine.words.length === 40);
    expect(away.machine.words).toEqual(words);
    away.crash('power');
    away.start();
    expect(away.machine.words.length).toBeGreaterThan(20);
  });

  test('transfer leadership on request', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    const [follower] = cluster.followers;
    let isDone: boolean | null = null;
    leader.node.transferTo(follower.id, (outcome) => (isDone = outcome));
    time.until(() => isDone !== null);
    expect(isDone).toBe(true);
    expect(cluster.leader).toBe(follower);
  });

  test('elect another leader at once after a hint that the leader’s process is gone', () => {
    const cluster = new NodeCluster(3, 1, { electionTimeoutMs: 1000, heartbeatMs: 200 });
    const { leader, followers, time } = cluster;
    leader.crash('process');
    for (const { node } of followers) node.suspect(leader.id);
    const before = time.nowMs;
    time.until(() => followers.some(({ node }) => node.isLeader));
    expect(time.nowMs - before).toBeLessThan(600);
  });

  test('change their membership', () => {
    const cluster = new NodeCluster(3);
    const { leader, time } = cluster;
    const [gone] = cluster.followers;
    proposeAll(cluster, leader, ['first']);
    let outcome: Outcome | null = null;
    leader.node.changeMembership([{ does: 'remove', node: gone.id }], (given) => (outcome = given));
    time.until(() => outcome !== null);
    expect(outcome).toMatchObject({ kind: 'applied', result: undefined });
    expect(leader.node.membership.voters).toEqual([1, 2, 3].filter((id) => id !== gone.id));
  });
});

/**
 * The outcome of a proposal if every message arrives twice, one follower is cut off, and the disk of
 * the other does not respond.
 */
function outcomeOnStuckDisk(): Outcome | null {
  const cluster = new NodeCluster(3);
  const [stuck, away] = cluster.followers;
  const { leader, network, time } = cluster;
  cluster.cut(away.id);
  network.delaysMs = () => [1, 5];
  stuck.diskMs = 1_000_000;
  time.run(20);
  const answer = leader.propose('on one disk');
  time.run(100);
  return answer.outcome;
}

test('a follower acknowledges only entries on its disk, even if they are sent twice', () => {
  expect(outcomeOnStuckDisk()).toBe(null);
});

test.each(['duplicate-append-acked', 'send-before-save'] as const)(
  'with the failpoint %s, it acknowledges entries that are not',
  (bug) => {
    setFailpoint(bug);
    expect(outcomeOnStuckDisk()).toHaveProperty('kind', 'applied');
  },
);
