import { expect, test } from 'vitest';
import { clusterCan, ClusterView, followerCan, serverCan } from '../../src/slots';

test('a view of a released version has the level that its id implies, and keeps its text', () => {
  const named = ClusterView.empty.with({ cluster: 'abc' });
  expect([ClusterView.empty.level, named.level]).toEqual([0, 1]);
  expect(named.toJSON()).not.toHaveProperty('level');
  expect([clusterCan(named, 'homes'), clusterCan(named, 'in-sync')]).toEqual([true, false]);
  expect(clusterCan(ClusterView.parse(JSON.stringify(named.with({ level: 2 }))), 'in-sync')).toBe(true);
});

test('a data node has what it lists, or else what its version had', () => {
  expect(serverCan({ node: '' }, 'homes')).toBe(false);
  expect([serverCan({ node: 'n' }, 'homes'), serverCan({ node: 'n' }, 'sync-report')]).toEqual([true, false]);
  const listing = { node: 'n', capabilities: ['sync-report', 'of-a-later-version'] };
  expect([serverCan(listing, 'homes'), serverCan(listing, 'sync-report')]).toEqual([false, true]);
});

test('a proxy has what it lists, or else what its words imply', () => {
  expect(followerCan({}, 'homes')).toBe(false);
  expect(followerCan({ report: 'holds-slots' }, 'holds-slots')).toBe(true);
  expect(followerCan({ knowsHomes: true }, 'dual-write-options')).toBe(true);
  expect(followerCan({ capabilities: ['homes'] }, 'dual-write-options')).toBe(false);
});
