/**
 * The findings that the drill `health` cannot cause at will on one machine.
 */
import { expect, test } from 'vitest';
import { NO_STATUS } from '../../../src/nodes/config/api/cluster-status';
import { readInfo } from '../../../src/nodes/config/failover/info-reader';
import { findingsOf } from '../../../src/nodes/config/health/findings';
import { withMachines } from '../../../src/nodes/config/health/machine-findings';
import { setAsideNotes } from '../../../src/nodes/config/health/member-findings';
import { zoneFindings, zoneNotes } from '../../../src/nodes/config/health/zone-findings';
import { FakeHost } from './fake-host';

/** A master and a replica on one machine. */
function clusterWith(replicaHealth: string, isFresh: boolean, fields = {}): Parameters<typeof findingsOf> {
  const host = new FakeHost();
  const [master, replica] = host.group(1, 'redis', 2);
  master.fields = fields;
  const { epoch } = host.state.view.group(1)!;
  const synchronized = { memberId: replica.id, runId: replica.runId, gap: null, isVolatile: false, writeQuorum: 0 };
  host.decide({ does: 'note-member', group: 1, epoch, ...synchronized });
  host.decide({ does: 'spread-slots', groups: [1], force: false });
  const observation = (id: string) => ({
    health: id === master.id ? 'up' : replicaHealth,
    problem: '',
    info: id === master.id || isFresh ? readInfo(String(host.servers.get(id)!.answer(['INFO']))) : null,
    ageMs: 0,
    failure: 'no answer',
  });
  return [host.state, { ...NO_STATUS, observation }];
}

const kindsWith = (...args: Parameters<typeof clusterWith>): string[] =>
  findingsOf(...clusterWith(...args)).map(({ health }) => health);

test.each([
  ['up', true, ['one-machine']],
  ['busy', true, ['one-machine']],
  ['busy', false, ['busy', 'no-failover', 'one-machine']],
  ['up', false, ['down', 'no-failover', 'one-machine']],
])('a replica that is %s (with a fresh INFO: %s) gives %j', (health, isFresh, kinds) => {
  expect(kindsWith(health, isFresh)).toEqual(kinds);
});

test('a node that waits for memory is a problem, and data that it has set aside are a note', () => {
  expect(kindsWith('up', true, { memory_short: 1 })).toEqual(['memory-short', 'one-machine']);
  const [state, status] = clusterWith('up', true, { set_aside: '2 4096 /my data/lost-1.rdb' });
  expect(setAsideNotes(state, status)).toEqual([
    expect.stringMatching(/2 files of 4 KiB.*restore --replace "\/my data\/lost-1\.rdb"' loads the newest/),
  ]);
});

test.each([
  ['0.3.0', /has version 0\.3\.0.*Install version/],
  ['99.0.0', /^Start it/],
])('the remedy for an absent config server on a machine of version %s is %s', (version, remedy) => {
  const state = { machines: [{ host: 'a', state: 'active' }], proxies: new Map() };
  const status = { reports: { ofMachine: () => ({ version, proxy: 'a:6380', troubles: [] }) } };
  const down = { health: 'config-down', id: 'a:6390', group: null, remedy: 'Start it.' };
  const [finding] = withMachines(...([state, status, [down]] as unknown as Parameters<typeof withMachines>));
  expect(finding.remedy).toMatch(remedy);
});

test.each([
  ['abc', 'aab', [], []],
  ['aabbc', 'abb', [], []],
  ['abc', 'bb', [/^Zone b may not fail: group 1 could not.* Give group 1 a replica in another zone/], []],
  ['aab', 'abc', [/^Zone a may not fail: it has 2 of 3 config servers.*'slotcache configs remove 2'/], []],
  ['abb', 'ab', [], [/^zone-needed: Zone b may not fail: it has 2 of 3 config servers.* a third zone/]],
  ['aabb', 'ab', [], [/Zone a/, /Zone b/]],
  ['aaa', 'aa', [], []],
])('config servers in the zones %s, and members in %s', (configs, members, problems, notes) => {
  const host = new FakeHost();
  host.decide({ does: 'create-group', group: 1 });
  for (const [i, zone] of members.split('').entries()) {
    const member = { host: `10.0.0.${i}`, port: 7001, zone, role: i === 0 ? 'master' : 'replica' } as const;
    host.decide({ does: 'add-member', group: 1, member, engine: 'redis', runId: '' });
  }
  host.decide({ does: 'spread-slots', groups: [1], force: false });
  for (const [i, zone] of configs.split('').entries())
    host.decide({
      does: 'add-config',
      member: { id: i + 1, zone, address: `10.0.1.${i}:6390`, peerAddress: '', incarnation: '' },
    });
  const status = { ...NO_STATUS, voters: host.state.configs.map(({ id }) => id) };
  const texts = zoneFindings(host.state, status).map(({ problem, remedy }) => `${problem} ${remedy}`);
  expect([texts, zoneNotes(host.state, status)]).toEqual(
    [problems, notes].map((all) => all.map((each) => expect.stringMatching(each))),
  );
});
