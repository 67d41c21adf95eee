/**
 * The modes of databases in the control plane, against servers that give fixed answers.
 */
import { describe, expect, test } from 'vitest';
import { ConfigState, type RebalancePlanReply } from '../../../src/nodes/config';
import { parseSlots } from '../../../src/slots';
import { PlaneCluster } from './plane-cluster';

/** Three groups of one server each, whose port is the number of the group. */
function clusterOf(owners: string, { configs = [1], isStock = false } = {}) {
  const cluster = new PlaneCluster(configs);
  const infos = [0, 1, 2, 3, 4].map((port): Record<string, string | number> => ({
    run_id: `run${port}`,
    role: 'master',
    ...(!isStock && { slotcache_managed: 1, slotcache_duty: 'serve', slotcache_node: `n${port}` }),
  }));
  const bytes = Array<number>(1024).fill(0);
  cluster.dial = ({ port }, events) => {
    cluster.time.after(1, () => events.opened());
    const replyTo = ([name, second, slots]: readonly string[]) => {
      if (second === 'SLOTS') return parseSlots(slots).flatMap((slot) => [String(bytes[slot]), '0']);
      return name === 'INFO'
        ? Object.entries(infos[port])
            .map((field) => `${field.join(':')}\r\n`)
            .join('')
        : 'PONG';
    };
    return { command: (words, done) => void cluster.time.after(1, () => done(replyTo(words))), close: () => undefined };
  };
  const { id: leader } = cluster.leader();
  const plane = cluster.plane(configs.find((id) => id !== leader) ?? leader);
  const ask = (line: string) => cluster.ask(plane.id, line);
  const keepRenewing = (words: (version: number) => string) =>
    cluster.time.timers.every(100, () =>
      plane.request(`LEASE RENEW ${words(plane.state.view.version)}`.split(' '), '', () => undefined),
    );
  for (const group of [1, 2, 3]) {
    ask(`GROUP CREATE ${group}`);
    ask(`GROUP ADD ${group} host ${group}`);
    if (!isStock) keepRenewing((version) => `SERVER run${group} ${version}`);
  }
  if (owners !== '') ask(`SLOTS SPREAD ${owners}`);
  cluster.time.run(1000);
  const plan = (words = '') => ask(`REBALANCE PLAN GROUPS 1,2${words}`) as RebalancePlanReply;
  return { ask, bytes, cluster, infos, keepRenewing, plan, plane };
}

describe('a change of mode', () => {
  test.each([false, true])('leaves the keys where they are, or is refused (stock servers: %s)', (isStock) => {
    const { ask, infos, plane } = clusterOf('1 2', { isStock });
    Object.assign(infos[1], { db0: 'keys=3' });
    Object.assign(infos[2], { db0: 'keys=5', db1: 'keys=7' });
    expect(ask('DATABASES SET 1 whole GROUP 1')).toMatchObject({ mode: 'whole', group: 2 });
    expect(ask('DATABASES SET 2 whole')).toMatchObject({ group: 1 });
    expect(ask('DATABASES SET 3 whole GROUP 2')).toMatchObject({ group: 2 });
    expect(ask('DATABASES SET 0 whole')).toMatch(
      /5 in group 2, 3 in group 1.*set 4 whole.*FLUSHDB.*slots move 0-1023 2.*rebalance/,
    );
    expect(ask('DATABASES SET 1 split')).toMatch(/^-REFUSED .*7 in group 2/);
    ask('DATABASES SET 2 spread');
    ask('DATABASES SET 0 split');
    expect(ask('DATABASES LIST')).toMatchObject([
      { database: 0, mode: 'split', group: null, keys: 8 },
      { database: 1, mode: 'whole', slot: 512, keys: 7 },
      { database: 2, mode: 'spread', slot: null },
      { database: 3, mode: 'whole', slot: 513, keys: 0 },
    ]);
    expect(ask('SLOTS ASSIGN 512 1')).toMatch(/^-UNSAFE .*all keys of database 1/);
    expect(ConfigState.parse(JSON.stringify(plane.state)).view.databases).toEqual(plane.state.view.databases);
    for (const words of ['1024 whole', '-1 whole', '1 half', '1 split GROUP 1', '5 whole GROUP 9'])
      expect(ask(`DATABASES SET ${words}`)).toMatch(/^-(ERR|REFUSED) /);
  });

  test('works before slots are assigned', () => {
    const { ask } = clusterOf('');
    ask('DATABASES SET 0 whole');
    ask('DATABASES SET 1 whole GROUP 3');
    expect(ask('SLOTS SPREAD 1 2 3')).toBeTypeOf('number');
    expect(ask('DATABASES LIST')).toMatchObject([{ group: 1 }, { group: 3 }]);
  });

  test('counts what a late proxy writes, and is ended by the next leader', () => {
    const { ask, cluster, infos, keepRenewing } = clusterOf('1 2', { configs: [1, 2, 3] });
    const version = Number(ask('PROXY REGISTER p host:9'));
    keepRenewing(() => `PROXY p ${version} CAPA homes`);
    cluster.time.run(200);
    const { id } = cluster.leader();
    cluster.time.after(600, () => {
      infos[2].db1 = 'keys=1';
      cluster.kill(id);
    });
    expect(ask('DATABASES SET 1 whole')).toMatchObject({ group: 2 });
  });

  test('excludes moves, and is abandoned if a master does not enforce it', () => {
    const { ask, cluster, infos, plane } = clusterOf('1 2');
    infos[2].slotcache_gate_version = 1;
    plane.request('ONCE a DATABASES SET 1 whole'.split(' '), '', () => undefined);
    cluster.time.run(100);
    expect(ask('SLOTS MOVE 0 2')).toMatch(/changing its mode/);
    expect(ask('ONCE a DATABASES SET 1 whole')).toMatch(/^-REFUSED the master of group 2/);
    expect(plane.state.view.databases.entries).toEqual([]);
    ask('SLOTS MOVE 0 2');
    expect(ask('DATABASES SET 1 whole')).toMatch(/slots are moving/);
  });
});

test('a cache-server that has not answered yet prevents a whole database', () => {
  const { ask, infos } = clusterOf('1');
  delete infos[4].slotcache_node;
  ask('GROUP ADD 1 host 4');
  expect(ask('DATABASES SET 1 whole')).toMatch(/host:4 has not answered yet/);
});

test('a setting from a proxy of another cluster is not kept', () => {
  const { ask, plane } = clusterOf('1');
  expect(ask('COMMON SET setting hz 20 CLUSTER other')).toMatch(/^-ERR .*another cluster/);
  ask(`COMMON SET setting hz 30 CLUSTER ${plane.state.clusterId} NEW`);
  expect(ask('COMMON LIST')).toMatchObject([{ name: 'hz', value: '30' }]);
});

describe('a plan', () => {
  test('stops until the mode covers the uses, or an operator chooses', () => {
    const { ask, plan } = clusterOf('1');
    const early = plan();
    expect(ask('DATABASES NOTE 0 transaction a\r\nb')).toBe(ask('DATABASES NOTE 0 transaction other'));
    for (const line of [
      'REBALANCE PLAN',
      'SLOTS MOVE 5 2',
      'GROUP DRAIN 1',
      `REBALANCE START ${early.basis} ${early.plan}`,
    ])
      expect(ask(line)).toMatch(/database 0.* a\.\.b.*set 0 whole.*set 0 split.*divide 0.*forget 0'$/);
    for (const choice of ['SET 0 split', 'DIVIDE 0', 'FORGET 0', 'SET 0 whole']) {
      expect(plan()).toMatch(/would divide/);
      ask(`DATABASES ${choice}`);
      expect(plan()).toHaveProperty('moves');
      ask('DATABASES FORGET 0');
      ask('DATABASES NOTE 0 command RENAME');
    }
  });

  test('for a divided cluster stops only for scripts, even after it has begun', () => {
    const { ask, plane } = clusterOf('1 2');
    ask('DATABASES NOTE 0 command RENAME');
    ask('SLOTS MOVE 0-99 3');
    expect(ask('MOVE LIST')).toMatchObject({ moves: [{ state: 'copying' }, { state: 'queued' }] });
    ask('DATABASES NOTE 0 script EVAL');
    expect(plane.state.view.moves).toEqual([]);
    expect(ask('MOVE REPORTS')).toMatchObject(
      Array(2).fill({ outcome: 'failed', reason: expect.stringContaining('EVAL') }),
    );
  });

  test('moves all slots at once if batches would divide a database', () => {
    const { ask } = clusterOf('1');
    ask('DATABASES NOTE 0 command RENAME');
    ask('SLOTS MOVE 0-1023 2');
    expect(ask('MOVE LIST')).toMatchObject({ moves: [{ slots: '0-1023' }] });
  });

  test('counts whole databases by their size, and moves one only if that is needed', () => {
    const { ask, bytes, plan } = clusterOf('1');
    const outcome = (words = '') => {
      const { groups, moves } = plan(words);
      return [groups[1]['slots-after'], ...moves.filter(({ databases }) => databases).map(({ slots }) => slots)];
    };
    ask('DATABASES SET 1 whole');
    ask('DATABASES SET 2 whole');
    bytes[0] = 10_000;
    expect(outcome()).toEqual([512]);
    bytes.fill(1e6)[0] = 401e6;
    expect([outcome(), outcome(' BY bytes')]).toEqual([[712], [712]]);
    bytes[0] = 5000e6;
    expect(outcome()).toEqual([1022]);
    bytes[1] = 4800e6;
    expect(outcome()).toEqual([612, '1']);
    ask('GROUP DRAIN 1');
    const { moves } = ask('MOVE LIST') as RebalancePlanReply;
    expect(moves.slice(0, 2)).toMatchObject([
      { databases: [1], to: 2 },
      { databases: [2], to: 3 },
    ]);
  });

  test('estimates a whole database of stock servers by its keys', () => {
    const { ask, cluster, infos, plan } = clusterOf('1', { isStock: true });
    Object.assign(infos[1], { used_memory: 1e9, db0: 'keys=10', db1: 'keys=90' });
    ask('DATABASES SET 1 whole');
    cluster.time.run(500);
    expect(plan().groups[0]['slots-after']).toBe(1);
  });
});

test.each([[[1]], [[1, 2, 3]]])(
  'new slot rules cover braces, and others keep their meaning (founders %j)',
  (configs) => {
    const { ask, plane } = clusterOf('1', { configs });
    expect(ask('SLOTS RULES EXACT')).toEqual(['bull:*:{}', 'bq:*:{}']);
    ask('SLOTS SET-RULES bull:*: bq:*:{} EXACT FORCE');
    ask('SLOTS SET-RULES bull:*: bq:*: rq*: FORCE');
    expect(ask('SLOTS RULES')).toEqual(['bull:*:', 'bq:*:', 'rq*:']);
    expect(plane.state.view.toJSON().rules).toEqual(ask('SLOTS RULES'));
    expect(ConfigState.parse(JSON.stringify(plane.state)).view.rules.texts).toEqual(['bull:*:', 'bq:*:{}', 'rq*:{}']);
  },
);
