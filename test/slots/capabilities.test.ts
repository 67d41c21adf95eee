import { expect, test } from 'vitest';
import { clusterCan, ClusterView, serverCan } from '../../src/slots';

test('a view of a released version has the level that its id implies, and keeps its text', () => {
  const named = ClusterView.empty.with({ cluster: 'abc' });
  expect([ClusterView.empty.level, named.level]).toEqual([0, 1]);
  expect(named.toJSON()).not.toHaveProperty('level');
  expect([clusterCan(named, 'homes'), clusterCan(named, 'in-sync')]).toEqual([true, false]);
  expect(clusterCan(ClusterView.parse(JSON.stringify(named.with({ level: 2 }))), 'in-sync')).toBe(true);
});

test('a data node has what it lists', () => {
  expect([serverCan({}, 'confirmers'), serverCan({ capabilities: ['homes'] }, 'confirmers')]).toEqual([false, false]);
  expect(serverCan({ capabilities: ['confirmers', 'of-a-later-version'] }, 'confirmers')).toBe(true);
});
