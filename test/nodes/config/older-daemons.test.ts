/**
 * Config servers refuse daemons that are older than 0.6.0, and raise the level of an older state before they serve.
 */
import { describe, expect, test } from 'vitest';
import { VERSION } from '../../../src/base';
import { DEFAULT_CLUSTER_SETTINGS } from '../../../src/nodes/config';
import { FORMER_CLUSTER_SETTINGS } from '../../../src/nodes/config/state/cluster-settings';
import { NOTHING_TO_REPORT, REPORT_ANSWER } from '../../../src/parts/views';
import { OLDEST_LEVEL } from '../../../src/slots';
import { PlaneCluster } from './plane-cluster';

const REFUSAL = 'is older than 0.6.0: upgrade the cluster to 0.6.0 first, or stop all daemons and start them all';

/** One group, whose master has the port 1 and whose replica has the port 2. */
function makeCluster() {
  const cluster = new PlaneCluster([1, 2, 3]);
  /** The version of each data node, by its port. */
  const versions: Record<number, string> = { 1: '0.6.0', 2: '0.6.0' };
  const roles = [
    'role:master master_repl_offset:9 slotcache_duty:serve slotcache_lease_source:config',
    'role:slave slave_repl_offset:9 slotcache_duty:follow master_host:host master_port:1 master_link_status:up',
  ];
  cluster.dial = ({ port }, events) => {
    cluster.time.after(1, () => events.opened());
    const ids = `run_id:run${port} slotcache_node:n${port} master_replid:${'a'.repeat(40)}`;
    const info = (): string =>
      `${ids} ${roles[port - 1]} slotcache_managed:1 slotcache_version:${versions[port]} `.replaceAll(' ', '\r\n');
    return {
      command: ([name], done) => void cluster.time.after(1, () => done(name === 'INFO' ? info() : 'PONG')),
      close: () => undefined,
    };
  };
  const leader = cluster.leader();
  const ask = (line: string) => cluster.ask(leader.id, line);
  for (const line of ['GROUP CREATE 1', 'GROUP ADD 1 host 1', 'GROUP ADD 1 host 2']) ask(line);
  cluster.time.run(2000);
  return { ask, cluster, leader, versions };
}

describe('a cluster of today', () => {
  test('refuses an older data node, and does not replace it as the master', () => {
    const { ask, cluster, leader, versions } = makeCluster();
    const { epoch } = leader.state.view.group(1)!;
    versions[1] = '0.5.0';
    cluster.time.run(10_000);
    expect(leader.status.health('host:1')).toMatchObject({
      health: 'wrong-node',
      problem: expect.stringContaining(REFUSAL),
    });
    expect(ask('LEASE RENEW SERVER run1 1')).toContain(REFUSAL);
    expect(leader.state.view.group(1)).toMatchObject({ epoch, state: 'serving', master: { id: 'host:1' } });
    versions[1] = '0.10.0';
    cluster.time.run(1500);
    expect(leader.status.health('host:1')).toMatchObject({ health: 'up' });
    expect(String(ask('LEASE RENEW SERVER run1 1'))).not.toContain(REFUSAL);
  });

  test('does not add one', () => {
    const { ask, versions } = makeCluster();
    ask('GROUP REMOVE 1 host:2');
    versions[2] = '0.5.0';
    expect(ask('GROUP ADD 1 host 2 FORCE')).toContain(REFUSAL);
  });

  function withProxy() {
    const { ask, leader } = makeCluster();
    const version = Number(ask('PROXY REGISTER p host:9'));
    const renew = (words: string, holder = 'PROXY') => String(ask(`LEASE RENEW ${holder} p ${version} ${words}`));
    const report = (fields: object) =>
      ask(`NODE REPORT PROXY p ${JSON.stringify({ ...NOTHING_TO_REPORT, ...fields })}`);
    return { ask, leader, renew, report };
  }

  test.each(['PROXY', 'MIRROR'])('judges a %s by the version that it tells', (holder) => {
    const { renew } = withProxy();
    for (const words of ['HOMES', 'CAPA version=0.5.0']) expect(renew(words, holder)).toContain(REFUSAL);
    for (const words of ['CAPA homes', 'CAPA version=0.6.0', 'CAPA version=0.10.0'])
      expect(renew(words, holder)).toMatch(holder === 'PROXY' ? /^800,/ : /^0,\d+,-1,/);
  });

  test('gives no lease to a proxy that tells neither its version nor its load, as 0.5.0', () => {
    const { leader, renew, report } = withProxy();
    for (let i = 0; i < 5; i++) {
      expect(renew('CAPA homes')).toMatch(/^800,/);
      expect(report({ version: undefined })).toBe(REPORT_ANSWER.wantsLoad);
    }
    expect(renew('CAPA homes')).toMatch(new RegExp(`^0,.*${REFUSAL}`));
    expect(leader.status.proxyProblem('p')).toContain(REFUSAL);
  });

  test.each([
    ['its load, as 0.6.0', { version: undefined, load: '{}' }],
    ['its version', {}],
  ])('asks no more of a proxy that has once told %s', (_, fields) => {
    const { renew, report } = withProxy();
    expect(report(fields)).toBe(0);
    for (let i = 0; i < 10; i++) expect(report({ version: undefined })).toBe(0);
    expect(renew('CAPA homes')).toMatch(/^800,/);
  });

  test('lists the version of each daemon', () => {
    const { ask, renew } = withProxy();
    renew('CAPA version=0.7.0');
    expect(ask('PROXY LIST')).toMatchObject([{ release: '0.7.0' }]);
    expect(ask('NODE LIST')).toMatchObject(Array(2).fill({ release: '0.6.0' }));
    expect(ask('CONFIG LIST')).toMatchObject(Array(3).fill({ release: VERSION }));
  });
});

describe.each([3, 4])('config servers with a state of the level %i', (level) => {
  function makeOlderCluster() {
    const { ask, cluster, leader, versions } = makeCluster();
    const failures: string[] = [];
    const older = leader.state.with({
      level,
      settings: FORMER_CLUSTER_SETTINGS,
      view: leader.state.view.with({ level }),
    });
    for (const plane of cluster.planes.values()) {
      plane.onFailed = ({ message }) => failures.push(message);
      plane['machine'].restore(Buffer.from(JSON.stringify(older)));
      // A server that has just started knows no levels.
      plane['levelKeeper'].stop();
    }
    return { ask, cluster, failures, leader, versions, other: (leader.id % 3) + 1 };
  }

  test('raise the level before the first lease, also if one of them is missing', () => {
    const { ask, cluster, failures, leader, other } = makeOlderCluster();
    cluster.kill(other);
    cluster.time.run(10);
    expect(leader.isLeader).toBe(false);
    cluster.time.run(2000);
    expect([leader.state.level, failures]).toEqual([OLDEST_LEVEL, []]);
    expect(leader.state.settings).toEqual(DEFAULT_CLUSTER_SETTINGS);
    expect(ask('LEASE RENEW SERVER run1 1')).toContain('serve');
  });

  test('carry out a request that arrives before that, and keep its value', () => {
    const { ask, leader } = makeOlderCluster();
    expect(ask('SET down-after-ms 1000')).toBeTypeOf('number');
    expect(leader.state).toMatchObject({
      level: OLDEST_LEVEL,
      settings: { 'down-after-ms': 1000, 'move-may-evict': 0 },
    });
  });

  test('end without a change if a data node of 0.5.0 still runs', () => {
    const { cluster, failures, leader, versions } = makeOlderCluster();
    versions[2] = '0.5.0';
    cluster.time.run(3000);
    expect(failures).toEqual(Array(3).fill(expect.stringContaining(`the data node host:2 ${REFUSAL}`)));
    expect(leader.state.level).toBe(level);
  });

  test('end without a change if a config server of 0.5.0 still runs', () => {
    const { cluster, failures, leader, other } = makeOlderCluster();
    const deliver = cluster.deliver.bind(cluster);
    cluster.deliver = (from, to, message) => {
      if (message.kind === 'request' && message.request.words[2] === 'level' && to === other)
        deliver(to, from, { kind: 'answer', number: message.number, answer: '{"kind":"value","value":4}' });
      else deliver(from, to, message);
    };
    cluster.time.run(3000);
    expect(failures).toEqual(Array(2).fill(expect.stringContaining(`config server ${other} ${REFUSAL}`)));
    expect(leader.state.level).toBe(level);
  });
});
