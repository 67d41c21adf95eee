/**
 * The inventory reuses what it has computed, and counts free ports without listing them.
 */
import { expect, test } from 'vitest';
import { adminSettings } from '../../../src/platform/admin';
import { countFreePorts, freePortsOf } from '../../../src/platform/admin/clusters/ports';
import { CLUSTERS, type ClusterRecord } from '../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC } from '../../../src/platform/admin/clusters/spec';
import { Agents } from '../../../src/platform/admin/hosts/agents';
import { inventoryOf } from '../../../src/platform/admin/hosts/inventory';
import { HOSTS, type HostRecord } from '../../../src/platform/admin/hosts/records';
import { Store } from '../../../src/platform/admin/store';
import { Random, realWorld } from '../../../src/base';
import { SimulatedDisk } from '../../../src/testing/disk';

function clusterOf(name: string, ...ports: number[]): ClusterRecord {
  const nodes = ports.map((port) => ({ kind: 'server', host: 'a1', address: '127.0.0.1', port }));
  return { spec: { ...DEFAULT_SPEC, name }, nodes } as unknown as ClusterRecord;
}

test.each([
  [0, 0],
  [28_005, 4],
  [32_768, 998],
])('with ephemeral ports from %i, %i ports are free', (firstEphemeral, count) => {
  const used = new Set([17_999, 18_000, 18_999, 19_000]);
  expect(countFreePorts(16_000, 'server', used, firstEphemeral)).toBe(count);
  expect(freePortsOf(16_000, 'server', used, firstEphemeral)).toHaveLength(count);
});

test('the inventory follows each commit, and does not keep a change that is only planned', () => {
  const [world, store] = [realWorld(), new Store(new SimulatedDisk(new Random(1)), '.', () => {})];
  const { signal: stopping } = new AbortController();
  const platform = { world, store, stopping, settings: adminSettings().values, agents: new Agents(world) };
  const ports = (changed?: ClusterRecord): number[] => [...inventoryOf(platform, changed)[0].usedPorts];
  store.commit(HOSTS.put('a1', { name: 'a1', address: '127.0.0.1' } as HostRecord));
  store.commit(CLUSTERS.put('x', clusterOf('x', 18_000)));
  expect(ports()).toEqual([18_000]);
  expect(ports(clusterOf('x', 18_001))).toEqual([18_001]);
  expect(ports(store.get(CLUSTERS, 'x'))).toEqual([18_000]);
  store.commit(CLUSTERS.put('x', clusterOf('x', 18_002)));
  expect(ports()).toEqual([18_002]);
  store.commit(CLUSTERS.delete('x'));
  expect(ports()).toEqual([]);
});
