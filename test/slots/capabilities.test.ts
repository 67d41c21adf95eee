import { expect, test } from 'vitest';
import { clusterCan, ClusterView, isOutdatedVersion } from '../../src/slots';

test('a view of a released version has the level that its id implies, and keeps its text', () => {
  const named = ClusterView.empty.with({ cluster: 'abc' });
  expect([ClusterView.empty.level, named.level]).toEqual([0, 1]);
  expect(named.toJSON()).not.toHaveProperty('level');
  expect([clusterCan(named, 'homes'), clusterCan(named, 'in-sync')]).toEqual([true, false]);
  expect(clusterCan(ClusterView.parse(JSON.stringify(named.with({ level: 2 }))), 'in-sync')).toBe(true);
});

test('versions are compared by their numbers', () => {
  const versions = ['0.1.0', '0.5.0', '0.5.12', '0.6.0', '0.6.1', '0.7.0-rc.1', '0.10.0', '1.0.0', ''];
  expect(versions.filter(isOutdatedVersion)).toEqual(['0.1.0', '0.5.0', '0.5.12']);
});
