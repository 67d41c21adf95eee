/**
 * CLUSTER RECOVER, against servers that give fixed answers.
 */
import { expect, test } from 'vitest';
import { ConfigState } from '../../../src/nodes/config';
import { ClusterView } from '../../../src/slots';
import { PlaneCluster } from './plane-cluster';

interface Server {
  view?: ClusterView;
  info: Record<string, string | number>;
}

const groupOf = (id: number, engine: 'redis' | 'slotcache') => ({
  id,
  engine,
  epoch: 5,
  members: (['master', 'replica'] as const).map((role, at) => ({
    host: `g${id}`,
    port: at + 1,
    zone: '',
    role,
    ...(engine === 'slotcache' && { node: `n${id}${at + 1}` }),
  })),
});
const VIEW = new ClusterView({
  version: 50,
  cluster: 'old',
  settings: { 'down-after-ms': 2000, 'lease-ms': 700 },
  groups: [groupOf(1, 'slotcache'), groupOf(2, 'slotcache')],
  slots: [
    [0, 511, 1],
    [512, 1023, 2],
  ],
  users: ['user app on'],
  rules: ['q:*:', 'r:*:{}'],
  databases: [{ database: 1, mode: 'whole', home: 7, since: 30, uses: { script: 'EVAL' } }],
});
const STOCK = new ClusterView({ version: 9, groups: [groupOf(1, 'redis')], slots: [[0, 1023, 1]] });
const HELD = VIEW.with({
  moves: [
    {
      id: 1,
      attempt: 40,
      hold: 51,
      mayCopy: true,
      slots: '0-3',
      source: 1,
      target: 2,
      exporter: 'a',
      importer: 'b',
      latencyPercent: 150,
      pendingMb: 1,
    },
  ],
});
const RESTARTED = { slotcache_pending: 1, slotcache_duty: 'pending', slotcache_epoch: 0 };

/** A new config server, and the servers that have last acted by this view. */
function lost(view: ClusterView) {
  const servers: Record<string, Server> = {};
  for (const { epoch, id: group, master, members } of view.groups) {
    for (const { id, node, role } of members) {
      const info = {
        run_id: `run${id}`,
        db0: 'keys=1',
        master_replid: `s${group}`,
        role: role === 'master' ? role : 'slave',
        master_host: master!.host,
        master_port: master!.port,
      };
      const managed = {
        slotcache_cluster: 'old',
        slotcache_data_group: group,
        slotcache_epoch: epoch,
        slotcache_renewed_ms_ago: 9000,
        slotcache_duty: role === 'master' ? 'serve' : 'follow',
      };
      servers[id] = node === undefined ? { info } : { view, info: { ...info, ...managed, slotcache_node: node } };
    }
  }
  const cluster = new PlaneCluster([1]);
  cluster.dial = ({ host, port }, events) => {
    const id = `${host}:${port}`;
    cluster.time.after(1, () => (id in servers ? events.opened() : events.closed(true, 'refused')));
    const replyTo = ([name, second]: readonly string[]): string | null => {
      const { info, view: known } = servers[id];
      if (second === 'FORGET') Object.assign(info, { slotcache_data_group: -1, slotcache_node: 'fresh' });
      if (name === 'INFO')
        return Object.entries(info)
          .map((field) => `${field.join(':')}\r\n`)
          .join('');
      return second === 'VIEW' ? (JSON.stringify(known) ?? null) : 'PONG';
    };
    return {
      command: (words, done) => void cluster.time.after(20, () => done(replyTo(words))),
      close: () => undefined,
    };
  };
  const plane = cluster.leader();
  return { cluster, plane, servers, recover: (words = 'g1:2') => cluster.ask(1, `CLUSTER RECOVER ${words}`) };
}

const backupOf = (view: ClusterView): string =>
  `VIEW ${JSON.stringify(view.with({ users: [], version: view.version }))}`;

test('one address gives the whole cluster, and a repetition changes nothing', () => {
  const { plane, recover } = lost(VIEW);
  expect(recover()).toMatchObject({ 'cluster-id': 'old', groups: 2, members: 4, notes: [] });
  const { state } = plane;
  expect(state.view.toJSON()).toMatchObject({ ...VIEW.toJSON(), version: state.view.version });
  expect(state.view.version).toBeGreaterThan(1000);
  expect(state.members.get('g2:1')).toEqual({ id: 'g2:1', runId: 'rung2:1' });
  expect(JSON.stringify(ConfigState.parse(JSON.stringify(state)))).toBe(JSON.stringify(state));
  expect(recover()).toMatchObject({
    version: state.view.version,
    notes: [expect.stringContaining('nothing was changed')],
  });
});

test('the newest view wins over a backup, and over a master that has missed its failover', () => {
  const { plane, recover, servers } = lost(VIEW.withMaster(1, 'g1:2').withSlots(0, 9, 2));
  servers['g1:1'] = lost(VIEW).servers['g1:1'];
  recover(backupOf(VIEW));
  expect(plane.state.view.group(1)).toMatchObject({ epoch: 6, master: { id: 'g1:2' } });
  expect(plane.state.view.ranges()[0]).toEqual([0, 9, 2]);
});

test('stock servers keep their real roles, and the version exceeds any that a proxy can have', () => {
  const { plane, recover, servers } = lost(STOCK.withMaster(1, 'g1:2'));
  expect(recover()).toMatch(/^-REFUSED g1:2 has no view.*backup/);
  servers['g1:1'].info['role'] = 'master';
  expect(recover(backupOf(STOCK))).toMatch(/^-UNSAFE.*second master/);
  servers['g1:1'].info['role'] = 'slave';
  expect(recover(`${backupOf(STOCK)} SETTINGS {"lease-ms":1}`)).toMatch(/^-REFUSED lease-ms is/);
  recover(`${backupOf(STOCK)} SETTINGS {"lease-ms":500} ID former`);
  expect(plane.state).toMatchObject({ clusterId: 'former', settings: { 'lease-ms': 500, 'down-after-ms': 3000 } });
  expect(plane.state.view.group(1)!.master!.id).toBe('g1:2');
  expect(plane.state.view.version).toBeGreaterThan(1e9);
});

test.each([
  [{ loading: 1 }, 'g2:1 is loading'],
  [{ slotcache_data_group: 1 }, 'g2:1 has the data of group 1'],
  [{ slotcache_cluster: 'other' }, 'g2:1 belongs to the cluster other'],
  [{ slotcache_view: 60 }, 'the nodes know version 60'],
])('%o needs FORCE', (fields, reason) => {
  const { recover, servers } = lost(VIEW);
  Object.assign(servers['g2:1'].info, fields);
  expect(recover()).toContain(`-UNSAFE data may be lost: ${reason}`);
  expect(recover('g1:1 FORCE')).toMatchObject({ groups: 2 });
});

test('FORCE does not help against living config servers, two clusters, or other groups', () => {
  const { cluster, recover, servers } = lost(VIEW);
  servers['g2:2'].info['slotcache_renewed_ms_ago'] = 50;
  expect(recover('g1:1 FORCE')).toMatch(/^-REFUSED other config servers still manage g2:2/);
  expect(recover(`g1:1 ${backupOf(VIEW.with({ cluster: 'other' }))} FORCE`)).toMatch(
    /^-REFUSED g1:1 belongs to another/,
  );
  cluster.ask(1, 'GROUP CREATE 1');
  expect(recover('g1:1 FORCE')).toMatch(/^-REFUSED.*directories are empty/);
});

test('a change of master ends if the master is at work, and else goes on', () => {
  const { plane, recover, servers } = lost(VIEW.withState(1, 'switching').withState(2, 'switching'));
  servers['g1:1'].info['slotcache_duty'] = 'wait';
  delete servers['g2:1'];
  expect(recover()).toMatch(/^-UNSAFE.*g2:1 cannot be reached/);
  recover('g1:1 FORCE');
  expect(plane.state.view.groups.map(({ state }) => state)).toEqual(['serving', 'failing-over']);
  expect([...plane.state.failovers.values()]).toMatchObject([{ group: 2, epoch: 6, formerMaster: 'g2:1' }]);
});

test('a restarted master is not trusted, and a replica that its master does not know cannot fence it', () => {
  const { plane, recover, servers } = lost(VIEW);
  Object.assign(servers['g2:1'].info, RESTARTED);
  servers['g1:1'].view = VIEW.withoutMember(1, 'g1:2').with({ version: 49 });
  recover();
  expect(plane.state.members.get('g2:1')!.runId).toBe('lost-g2:1');
  expect(plane.state.members.get('g1:2')!.unconfirmedSince).toBe(plane.state.view.version);
});

test('the copy of held slots is removed only if the target is known not to own them', () => {
  const known = lost(HELD);
  known.recover();
  expect(known.plane.state.view).toMatchObject({ moves: [], leftovers: [{ group: 2, slots: '0-3' }] });
  const { plane, recover, servers } = lost(HELD);
  Object.assign(servers['g2:1'].info, RESTARTED);
  expect(recover()).toMatch(/^-UNSAFE.*move 1 may have given/);
  recover('g1:1 FORCE');
  expect(plane.state.view).toMatchObject({ moves: [], leftovers: [] });
});

test('a wrong node is shown, and gets its role from NODE ACCEPT', () => {
  const { cluster, plane, recover, servers } = lost(VIEW);
  Object.assign(servers['g2:2'].info, { role: 'master', slotcache_managed: 1, slotcache_data_group: 7, ...RESTARTED });
  recover('g1:1 FORCE');
  const problems = (): unknown[] => {
    cluster.time.run(2000);
    return (cluster.ask(1, 'STATUS') as { problems: { health: string }[] }).problems.filter(
      ({ health }) => health === 'wrong-node',
    );
  };
  expect(problems()).toMatchObject([{ group: 2, id: 'g2:2' }]);
  expect(cluster.ask(1, 'NODE ACCEPT g1:2')).toMatch(/^-REFUSED g1:2 is not a wrong node/);
  expect(cluster.ask(1, 'NODE ACCEPT g2:2')).toMatch(/^-UNSAFE g2:2 has data/);
  expect(cluster.ask(1, 'NODE ACCEPT g2:2 FORCE')).toBeTypeOf('number');
  expect(problems()).toEqual([]);
  expect(plane.state.view.group(2)!.members[1].node).toBe('fresh');
});

test('no process becomes two members, but a replica can change its address', () => {
  const { plane, recover } = lost(VIEW.withMember(1, { host: 'g1', port: 3, zone: '', role: 'replica', node: 'n13' }));
  recover();
  const identify = (runId: string) =>
    plane.state.apply({ does: 'identify-member', group: 1, memberId: 'g1:2', runId }, { atMs: 0, by: '' });
  expect([identify('rung2:2').accepted, identify('rung1:1').accepted]).toEqual([false, false]);
  const outcome = identify('rung1:3');
  expect(outcome.accepted && outcome.state.members.get('g1:3')!.runId).toBe('');
});

test('the copy at a restarted target is removed if the source has seen no hold', () => {
  const { plane, recover, servers } = lost(HELD.with({ moves: [{ ...HELD.moves[0], hold: 0 }] }));
  Object.assign(servers['g2:1'].info, RESTARTED);
  recover();
  expect(plane.state.view).toMatchObject({ moves: [], leftovers: [{ group: 2, slots: '0-3' }] });
});

test('a target keeps its own keys if the copy had not begun', () => {
  const { plane, recover } = lost(HELD.with({ moves: [{ ...HELD.moves[0], hold: 0, mayCopy: false }] }));
  expect(recover()).toMatchObject({ groups: 2 });
  expect(plane.state.view).toMatchObject({ moves: [], leftovers: [] });
});
