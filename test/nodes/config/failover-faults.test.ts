/**
 * Faults that a cluster of level 1 tells apart: leases of groups, wrong nodes, busy, lost and unwritable masters, and
 * members that lack moved keys. One config server decides alone here.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { CacheError } from '../../../src/base';
import { setFailpoint } from '../../../src/base/failpoints';
import { movesOf } from '../../../src/nodes/config/moves/records';
import { FakeHost, type FakeServer } from './fake-host';

const PROXY = { runId: 'a'.repeat(40), address: '10.0.0.9:6380', zone: '' };
const MISCONF = new CacheError('REPLY', 'MISCONF Errors writing to the AOF file: No space left on device');
const EMPTY = { health: 'well', role: 'master', isPending: true, stream: 'new', offset: 0, keys: 0 } as const;

/** Groups of these sizes, whose cache-servers renew their leases unless their INFO says that they cannot. */
function cluster(sizes: number[], engine: 'slotcache' | 'redis' = 'slotcache', isConfirming = true) {
  const host = new FakeHost();
  host.voters = [1];
  host.decide({ does: 'name-cluster', clusterId: 'c'.repeat(40) });
  host.decide({ does: 'set', name: 'down-after-ms', value: 3000 });
  host.decide({ does: 'set', name: 'lease-ms', value: 800 });
  const servers = sizes.flatMap((size, i) =>
    host.group(i + 1, engine, size).map((server) => Object.assign(server, { stream: `stream-${i + 1}` })),
  );
  for (const [i, server] of (engine === 'slotcache' ? servers : []).entries()) {
    server.fields = { duty: 'wait', node: `node${i}` };
    host.time.timers.every(100, () => {
      if (server.health !== 'well' || 'renewed_ms_ago' in server.fields) return;
      host.leases.renewServer(server.runId, isConfirming ? host.state.view.version : 0);
    });
  }
  host.start();
  host.time.run(1200);
  /** Lets time pass. Returns the master of the group, or its state if it does not serve. */
  const after = (ms: number, group = 1): string => {
    host.time.run(ms);
    const { state, master } = host.state.view.group(group)!;
    return state === 'serving' ? master!.id : state;
  };
  const healthOf = ({ id }: FakeServer): unknown => host.monitor.describe(id)['health'];
  return { host, servers, master: servers[0], replica: servers[1], after, healthOf };
}

describe('the fence', () => {
  test('waits until a member has stopped granting', () => {
    const { host, master, replica, after } = cluster([2]);
    const { epoch } = host.state.view.group(1)!;
    replica.fields['fenced_epoch'] = epoch;
    master.health = 'gone';
    expect(after(1100)).toBe('failing-over');
    replica.fields['fenced_epoch'] = epoch + 1;
    expect(after(20)).toBe(replica.id);
  });

  test('needs a member that the master knows, or an operator', () => {
    const { host, master, replica, after } = cluster([2], 'slotcache', false);
    master.health = 'gone';
    expect(after(2000)).toBe('failing-over');
    host.driver.request('forced', 1, replica.id, 'test', () => undefined);
    expect(after(100)).toBe(replica.id);
  });

  test('is not needed to restore a master that stopped cleanly, whose new node id is recorded', () => {
    const { host, master, replica, after } = cluster([2]);
    master.runId = 'first';
    host.decide({ does: 'identify-member', group: 1, memberId: master.id, runId: 'first' });
    master.health = replica.health = 'gone';
    expect(after(1000)).toBe('failing-over');
    Object.assign(master, { health: 'well', runId: 'second', isPending: true });
    Object.assign(master.fields, { node: 'other', capabilities: 'sync-report', clean_runs: 'first' });
    expect(after(1000)).toBe(master.id);
    expect(host.state.view.group(1)!.master!.node).toBe('other');
  });

  test('is shortened by an attestation only if a proxy without a lease has the view too', () => {
    const { host, master, replica, after } = cluster([2]);
    host.decide({ does: 'register-proxy', proxy: PROXY });
    master.health = 'gone';
    host.monitor.attested(master.runId);
    expect(after(200)).toBe('failing-over');
    host.leases.renewProxy(PROXY.runId, host.state.view.version);
    expect(after(20)).toBe(replica.id);
  });

  test('of a planned switch does not wait for the leases of a former leader', () => {
    const { host, replica, after } = cluster([2]);
    host.lead(true);
    host.driver.request('planned', 1, '', 'test', () => undefined);
    expect(after(50)).toBe(replica.id);
  });
});

describe('a wrong node', () => {
  test.each([
    ['another cluster', 'second', { cluster: 'other' }],
    ['data of group 2', 'second', { data_group: 2 }],
    ['node of group 2', 'second', { node: 'node2' }],
    ['also answers', 'run of 10.0.0.1:7020', {}],
    ['not a cache-server', 'second', { duty: '', node: '' }],
  ])('is not identified or promoted, until the name is corrected: %s', (problem, runId, fields) => {
    const { host, master, replica, after } = cluster([2, 1]);
    const right = Object.assign(Object.create(replica) as FakeServer, replica, { orders: [] });
    Object.assign(replica, { runId, fields: { ...replica.fields, ...fields } });
    master.health = 'gone';
    expect(after(1500)).toBe('failing-over');
    expect(host.monitor.describe(replica.id)).toMatchObject({
      health: 'wrong-node',
      problem: expect.stringContaining(problem),
    });
    expect(host.state.members.get(replica.id)!.runId).toBe(right.runId);
    host.servers.set(replica.id, right);
    expect(after(500)).toBe(replica.id);
    expect(replica.orders).toEqual([]);
  });

  test('at the address of a master begins a failover, but confirms no attestation', () => {
    const { host, master, replica, after } = cluster([2]);
    host.monitor.attested(master.runId);
    Object.assign(master, { runId: 'second', fields: { cluster: 'other' } });
    expect(after(400)).toBe('failing-over');
    expect(after(600)).toBe(replica.id);
  });

  test.each([
    ['stream-2', 100, 'wrong-node'],
    ['unknown', 100, 'wrong-node'],
    ['stream-1', 100, 'up'],
    ['', -1, 'up'],
  ])('a stock server that restarts at "%s" %i is %s', (formerStream, formerOffset, health) => {
    const { replica, after, healthOf } = cluster([2, 1], 'redis');
    Object.assign(replica, { runId: 'second', role: 'master', stream: 'new', formerStream, formerOffset });
    after(2000);
    expect(healthOf(replica)).toBe(health);
    expect(replica.role).toBe(health === 'up' ? 'slave' : 'master');
  });
});

describe('no failover begins', () => {
  test('for a busy master before the limit, and proxies are told of it', () => {
    const { host, master, replica, after, healthOf } = cluster([2]);
    host.decide({ does: 'register-proxy', proxy: PROXY });
    master.health = 'frozen';
    let busyMs = 20_000;
    host.time.timers.every(200, () => host.monitor.busy(master.runId, (busyMs += 200)));
    expect(after(9000)).toBe(master.id);
    expect(healthOf(master)).toBe('busy');
    expect(host.leases.renewProxy(PROXY.runId, 0)).toMatchObject({ values: expect.arrayContaining([master.id]) });
    expect(after(5000)).toBe(replica.id);
  });

  test('after a pause, whichever timer runs first', () => {
    const { host, master } = cluster([2]);
    host.time.freeze(5000);
    expect(host.monitor.isObjectivelyDown(master.id)).toBe(false);
  });

  test('as early on a starved machine', () => {
    const { host, master, replica, after } = cluster([2]);
    master.health = 'frozen';
    for (let i = 0; i < 10; i++) {
      host.time.freeze(400);
      expect(after(100)).toBe(master.id);
    }
    expect(after(5000)).toBe(replica.id);
  });

  test('while the whole group is silent, or if its replica is back first', () => {
    const { host, master, replica, after } = cluster([2]);
    master.health = replica.health = 'frozen';
    after(4000);
    replica.health = 'well';
    after(2000);
    master.health = 'well';
    after(6000);
    expect(host.proposed).not.toContain('begin-failover');
  });
});

describe('a master is replaced', () => {
  test.each(['gone', 'frozen'] as const)('if it is %s while another group is stuck', (health) => {
    const { master, replica, servers, after } = cluster([2, 2]);
    master.health = replica.health = 'gone';
    after(200);
    servers[2].health = health;
    expect(after(3500, 2)).toBe(servers[3].id);
  });

  test.each([null, 'anti-flap-ignored'] as const)(
    'if two are silent at once, and again within the interval unless it still renews (failpoint %s)',
    (failpoint) => {
      setFailpoint(failpoint);
      onTestFinished(() => setFailpoint(null));
      const { host, servers, after } = cluster([3, 3]);
      servers[0].health = servers[3].health = 'frozen';
      expect([after(3500), after(0, 2)]).toEqual([servers[1].id, servers[4].id]);
      for (const i of [1, 4]) Object.assign(servers[i + 1], { stream: servers[i].stream, master: servers[i].id });
      after(4000);
      servers[1].health = servers[4].health = 'frozen';
      host.time.timers.every(500, () => host.leases.renewServer(servers[4].runId, 0));
      expect([after(3500), after(0, 2)]).toEqual([servers[2].id, servers[failpoint === null ? 4 : 5].id]);
    },
  );
});

describe('a master that cannot write', () => {
  test.each([
    ['no-lease', 'slotcache'],
    ['disk-error', 'slotcache'],
    ['disk-error', 'redis'],
  ] as const)('is shown as %s and switched to a replica that can (%s)', (health, engine) => {
    const { host, master, replica, servers, after, healthOf } = cluster([3], engine);
    for (const server of [master, replica]) {
      if (health === 'no-lease') server.fields['renewed_ms_ago'] = 2000;
      else server.pingReply = MISCONF;
    }
    expect(after(4000)).toBe(master.id);
    expect(healthOf(master)).toBe(health);
    expect(after(2000)).toBe(servers[2].id);
    expect(host.state.reports).toMatchObject([{ kind: 'planned', bytesLostAtMost: 0 }]);
  });

  test('is failed over if no replica catches up, and does not get its role back soon', () => {
    const { master, replica, after } = cluster([2]);
    Object.assign(master, { pingReply: MISCONF, offset: 150 });
    master.fields['acknowledged_offset'] = 100;
    expect(after(8500)).toBe(replica.id);
    Object.assign(master, { pingReply: 'PONG', role: 'slave', master: replica.id, stream: replica.stream });
    replica.pingReply = MISCONF;
    expect(after(7000)).toBe(replica.id);
  });

  test('stays if its replica was without config servers too', () => {
    const { master, replica, after } = cluster([2]);
    for (const { fields } of [master, replica]) fields['renewed_ms_ago'] = 2000;
    after(6000);
    delete replica.fields['renewed_ms_ago'];
    expect(after(3000)).toBe(master.id);
  });

  test.each([
    [100, 2],
    [150, 1],
  ])('is chosen only if it has more data: offset %i', (offset, winner) => {
    const { master, replica, servers, after } = cluster([3]);
    Object.assign(replica, { pingReply: MISCONF, priority: 10, offset });
    master.health = 'gone';
    expect(after(1100)).toBe(servers[winner].id);
  });
});

describe('a member that lacks moved keys', () => {
  function afterMove(): ReturnType<typeof cluster> {
    const made = cluster([3]);
    const { host, replica } = made;
    const floors = [{ group: 1, stream: 'stream-1', offset: 90 }];
    host.state = host.state.with({ moves: { ...movesOf(host.state), floors } });
    Object.assign(replica, { offset: 50, priority: 10 });
    return made;
  }

  test('is neither promoted nor restored while another may return', () => {
    const { host, master, servers, after } = afterMove();
    master.health = servers[2].health = 'gone';
    expect(after(1500)).toBe('failing-over');
    Object.assign(master, { health: 'well', runId: 'second', isPending: true, offset: 60 });
    expect(after(1500)).toBe('failing-over');
    servers[2].health = 'well';
    expect(after(500)).toBe(servers[2].id);
    expect(host.state.reports[0].candidates![0].verdict).toBe('below-floor');
  });

  test.each([
    [[0, 2], 1],
    [[0, 1, 2], 0],
  ])('serves if the members %j are back empty', (restarted, winner) => {
    const { servers, after } = afterMove();
    for (const i of restarted) Object.assign(servers[i], EMPTY, { runId: `second ${i}`, stream: `new ${i}` });
    expect(after(2000)).toBe(servers[winner].id);
  });
});
