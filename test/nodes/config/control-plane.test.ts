/**
 * Several config servers together: which one answers, what survives the loss of a leader, and which servers may join.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import { setFailpoint } from '../../../src/base/failpoints';
import { ConfigState } from '../../../src/nodes/config';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { LEVEL } from '../../../src/nodes/config/state/levels';
import { PlaneCluster } from './plane-cluster';

afterEach(() => setFailpoint(null));

const statusOf = (cluster: PlaneCluster, id: number): Record<string, unknown> =>
  cluster.ask(id, 'STATUS') as Record<string, unknown>;

describe('one config server', () => {
  test('leads, and accepts changes at once', () => {
    const cluster = new PlaneCluster([1]);
    expect(cluster.leader().id).toBe(1);
    expect(cluster.ask(1, 'GROUP CREATE 1')).toBe(1);
    expect(cluster.ask(1, 'GROUP CREATE 1')).toBe(1);
    expect(statusOf(cluster, 1)).toMatchObject({ leader: 1, version: 1, groups: 1, voters: [1] });
  });

  test('has the same state after a restart', () => {
    const cluster = new PlaneCluster([1]);
    cluster.leader();
    cluster.ask(1, 'GROUP CREATE 1');
    const before = JSON.stringify(cluster.plane(1).state);
    cluster.kill(1);
    cluster.start(1);
    cluster.leader();
    expect(JSON.stringify(cluster.plane(1).state)).toBe(before);
    expect(cluster.ask(1, 'CONFIG REMOVE 1')).toBe('-REFUSED config server 1 is the only one');
  });
});

describe('three config servers', () => {
  test('all answer, and have the same state', () => {
    const cluster = new PlaneCluster([1, 2, 3]);
    const leader = cluster.leader();
    cluster.time.run(2000);
    for (const id of [1, 2, 3]) expect(cluster.ask(id, `GROUP CREATE ${id}`)).toEqual(expect.any(Number));
    cluster.time.run(100);
    const states = [1, 2, 3].map((id) => JSON.stringify(cluster.plane(id).state));
    expect(new Set(states).size).toBe(1);
    expect(cluster.ask(1, 'CONFIG LIST')).toEqual(
      [1, 2, 3].map((id) => ({
        id,
        role: id === leader.id ? 'leader' : 'voter',
        address: `10.0.0.${id}:6390`,
        'peer-address': `10.0.0.${id}:16390`,
        zone: `z${id}`,
        health: 'up',
        release: VERSION,
      })),
    );
  });

  test('continue without the leader, and carry out a pending request once', () => {
    const cluster = new PlaneCluster([1, 2, 3]);
    const leader = cluster.leader().id;
    const other = (leader % 3) + 1;
    cluster.time.run(2000);
    let answer: unknown = null;
    cluster.plane(other).request(['ONCE', 'mine', 'GROUP', 'CREATE', '7'], 'me', (given) => (answer = given));
    cluster.time.run(2);
    cluster.kill(leader);
    cluster.time.run(2000);
    expect(cluster.ask(other, 'GROUP LIST')).toHaveLength(1);
    expect(answer).toMatchObject({ kind: 'value', value: expect.any(Number) });
    expect(cluster.ask(other, 'ONCE mine GROUP CREATE 7')).toBe((answer as unknown as { value: number }).value);
    cluster.ask(other, 'GROUP DELETE 7');
    cluster.ask(other, 'ONCE mine GROUP CREATE 7');
    expect(cluster.ask(other, 'GROUP LIST')).toEqual([]);
  });

  test('one that is cut off answers NOQUORUM, and changes nothing', () => {
    const cluster = new PlaneCluster([1, 2, 3]);
    const leader = cluster.leader().id;
    const other = (leader % 3) + 1;
    cluster.cut.add(other);
    cluster.time.run(3000);
    expect(cluster.ask(other, 'GROUP LIST')).toMatch(/^-NOQUORUM/);
    expect(cluster.ask(other, 'GROUP CREATE 1')).toBe('-NOQUORUM no leader is known; nothing was done');
    expect(cluster.ask(leader, 'GROUP LIST')).toEqual([]);
  });

  test('a leader that is cut off does not claim to know the outcome of a change', () => {
    const cluster = new PlaneCluster([1, 2, 3]);
    const leader = cluster.leader().id;
    cluster.time.run(2000);
    let answer: unknown = null;
    cluster.plane(leader).raft.read(() => {
      cluster.cut.add(leader);
    });
    cluster.plane(leader).request(['GROUP', 'CREATE', '1'], 'me', (given) => (answer = given));
    cluster.time.run(5000);
    expect(answer).toMatchObject({ kind: 'error', text: expect.stringMatching(/^(UNKNOWNOUTCOME|NOQUORUM) /) });
    cluster.cut.clear();
    cluster.time.run(2000);
    const states = [1, 2, 3].map((id) => JSON.stringify(cluster.plane(id).state));
    expect(new Set(states).size).toBe(1);
  });

  test('a fourth can join, lead, and leave', () => {
    const cluster = new PlaneCluster([1, 2, 3], [4]);
    cluster.leader();
    cluster.time.run(2000);
    expect(cluster.ask(4, 'STATUS')).toMatch(/^-NOQUORUM/);
    expect(cluster.ask(1, 'CONFIG ADD 4 10.0.0.4:16390 10.0.0.4:6390 ZONE z4')).toEqual(expect.any(Number));
    expect(statusOf(cluster, 4)['voters']).toEqual([1, 2, 3, 4]);
    expect(cluster.ask(2, 'CONFIG LEADER 4')).toBe('OK');
    expect(cluster.leader().id).toBe(4);
    expect(cluster.ask(4, 'CONFIG REMOVE 4')).toEqual(expect.any(Number));
    expect(statusOf(cluster, 1)['voters']).toEqual([1, 2, 3]);
  });

  test('a config server with another disk is not accepted under its number', () => {
    const state = ConfigState.empty.with({
      configs: [{ id: 1, peerAddress: 'a:1', address: 'a:2', zone: '', incarnation: 'one' }],
    });
    const member = { ...state.configs[0], incarnation: 'two' };
    expect(state.apply({ does: 'add-config', member }, { atMs: 0, by: '' })).toMatchObject({ accepted: false });
  });
});

test('a disk that fails ends the node, which acknowledges nothing', () => {
  const cluster = new PlaneCluster([1]);
  cluster.leader();
  const plane = cluster.plane(1);
  let failure: Error | null = null;
  plane.onFailed = (error) => (failure = error);
  cluster.logs.get(1)!.append = (_hardState, _entries, done) => done(new Error('no space left'));
  expect(cluster.ask(1, 'GROUP CREATE 1')).toMatch(/^-UNKNOWNOUTCOME/);
  expect(failure).toMatchObject({ message: 'no space left' });
  expect(cluster.ask(1, 'GROUP LIST')).toMatch(/^-NOQUORUM/);
});

test('clients cannot report the identity of a config server', () => {
  const cluster = new PlaneCluster([1]);
  cluster.leader();
  expect(cluster.ask(1, 'CONFIG ANNOUNCE x:1 x:2 z disk')).toBe("-ERR unknown command 'CONFIG ANNOUNCE', try HELP");
});

test('with the failpoint request-applied-twice, a repeated request is carried out again', () => {
  const cluster = new PlaneCluster([1]);
  cluster.leader();
  setFailpoint('request-applied-twice');
  cluster.ask(1, 'ONCE one SET lag-limit-bytes 5');
  expect(cluster.ask(1, 'ONCE one SET lag-limit-bytes 5')).toBe(2);
});

describe('the level', () => {
  /** The servers in the returned set answer the question for the level as version 0.5.0 does. */
  function withOldServers(cluster: PlaneCluster, ...ids: number[]): Set<number> {
    const old = new Set(ids);
    const deliver = cluster.deliver.bind(cluster);
    cluster.deliver = (from, to, message) => {
      if (message.kind !== 'request' || message.request.words[1] !== 'KNOWS' || !old.has(to))
        deliver(from, to, message);
      else deliver(to, from, { kind: 'answer', number: message.number, answer: '{"kind":"value","value":4}' });
    };
    return old;
  }

  test('does not wait for a founder that has not started', () => {
    const cluster = new PlaneCluster([1, 2, 3]);
    cluster.kill(3);
    expect(cluster.ask(cluster.leader().id, 'SET busy-limit-ms 5')).toBeTypeOf('number');
    expect(cluster.leader().state).toMatchObject({
      level: LEVEL,
      settings: { 'down-after-ms': 3000, 'lease-ms': 800 },
    });
  });

  test('of an older state stays while nothing uses the cluster, and then brings the defaults of a new one', () => {
    const cluster = new PlaneCluster([1]);
    const plane = cluster.leader();
    plane['machine'].restore(Buffer.from(JSON.stringify(ConfigState.empty.with({ clusterId: 'older' }))));
    cluster.time.run(2000);
    expect([plane.state.level, plane.state.view.version]).toEqual([0, 0]);
    cluster.ask(1, 'SET busy-limit-ms 5');
    expect(plane.state.level).toBe(LEVEL);
    expect(plane.state.settings).toEqual({ ...DEFAULT_CLUSTER_SETTINGS, 'busy-limit-ms': 5 });
  });

  test('keeps an older server out', () => {
    const cluster = new PlaneCluster([1], [2]);
    withOldServers(cluster, 2);
    expect(cluster.ask(1, 'CONFIG ADD 2 10.0.0.2:16390 10.0.0.2:6390')).toMatch(/^-REFUSED.*older version/);
    expect(cluster.ask(1, 'CONFIG LIST')).toHaveLength(1);
    expect(cluster.plane(2).raft.applied).toBe(0);
  });

  test('stops a server that does not know it', () => {
    const cluster = new PlaneCluster([1]);
    const plane = cluster.leader();
    expect(() => ConfigState.parse(JSON.stringify(plane.state.with({ level: LEVEL + 1 })))).toThrow(
      'upgrade this config server',
    );
    let failure = '';
    plane.onFailed = ({ message }) => (failure = message);
    plane.propose({ does: 'raise-level', level: LEVEL + 1 }, '', () => undefined);
    cluster.time.run(100);
    expect(failure).toContain('upgrade this config server');
  });
});

test('a leader hands over to a server that is up', () => {
  const cluster = new PlaneCluster([1, 2, 3]);
  const leader = cluster.leader();
  const [down, up] = [1, 2, 3].filter((id) => id !== leader.id);
  cluster.kill(down);
  const successors: number[] = [];
  leader.handOver(2000, () => successors.push(leader.leader));
  cluster.time.run(3000);
  expect(successors).toEqual([up]);
});

test('pauses of the whole machine cause no election, but the loss of the leader still does', () => {
  const cluster = new PlaneCluster([1, 2, 3]);
  const { id, raft } = cluster.leader();
  const { term } = raft;
  for (let i = 0; i < 60; i++) {
    cluster.time.freeze(i % 2 === 0 ? 5000 : 300);
    // The leader is the last to run again.
    cluster.cut.add(id);
    cluster.time.run(350);
    cluster.cut.clear();
    cluster.time.run(100 + i);
  }
  expect([raft.isLeader, raft.term]).toEqual([true, term]);
  cluster.cut.add(id);
  expect(cluster.leader().id).not.toBe(id);
});

test('a proxy without a lease is removed, and one of another cluster is shown', () => {
  const cluster = new PlaneCluster([1]);
  cluster.ask(1, 'PROXY REGISTER dead p:1');
  const version = Number(cluster.ask(1, 'PROXY REGISTER alive p:2'));
  for (let minute = 0; minute < 11; minute++) {
    if (minute < 10) expect(cluster.ask(1, 'PROXY LIST')).toHaveLength(2);
    cluster.ask(1, `LEASE RENEW PROXY alive ${version} CAPA homes`);
    cluster.time.run(60_000);
  }
  expect(cluster.ask(1, 'PROXY LIST')).toMatchObject([{ id: 'p:2', problem: '' }]);
  for (let i = 0; i < 10; i++) cluster.ask(1, 'LEASE RENEW PROXY alive -1');
  expect(statusOf(cluster, 1)['problems']).toContainEqual(expect.objectContaining({ id: 'p:2', health: 'wrong-node' }));
});
