/**
 * The directives of a spec reach the nodes, at once or by a restart.
 */
import { expect, test } from 'vitest';
import { defaultsOf, requireOpen, sharedOf } from '../../../src/platform/admin/clusters/directives';
import { nodeSpecOf } from '../../../src/platform/admin/clusters/node-spec';
import { endpointOf, nodesOf, type ClusterSpec } from '../../../src/platform/admin/clusters/records';
import { specOf } from '../../../src/platform/admin/clusters/spec';
import { stepsOfChange } from '../../../src/platform/admin/plans/sequence';
import { shapeOf } from '../../../src/platform/admin/plans/shape';
import { proxySettings } from '../../../src/nodes/proxy';
import { clusterOf } from './reports/fixture';

const shop = clusterOf('shop', { groups: 1, balancers: 2, 'proxy-settings': { 'cluster-protocol': 'yes' } });

const SHARE = 'give the config servers the settings of the spec';

function stepsOf(given: Partial<ClusterSpec>): string[] {
  const spec = specOf(shop.spec, { name: 'shop', ...given }, true);
  const shape = shapeOf(shop, spec, { masters: [], moving: [], down: [] });
  const change = { before: shop.spec, spec, nodes: shop.nodes, masters: [], shape, transfers: [], modes: [] };
  return stepsOfChange(change)
    .map(({ text }) => text)
    .slice(0, -1);
}

/** The values of a proxy that has read its file. */
function valuesOf(given: Partial<ClusterSpec>) {
  const settings = proxySettings();
  const nodes = shop.nodes.map((node, i) => ({ ...node, address: '127.0.0.1', port: 7000 + i }));
  const cluster = { ...shop, nodes, spec: specOf(shop.spec, { name: 'shop', ...given }) };
  for (const [name, words] of Object.entries(nodeSpecOf(cluster, nodesOf(cluster, 'proxy')[0]).settings))
    expect(settings.set(name, words, 'file'), name).toBeNull();
  return { ...settings.values, balancers: nodesOf(cluster, 'balancer').map(endpointOf) };
}

test('only a directive that is read at the start restarts nodes', () => {
  expect(stepsOf({ 'proxy-settings': { 'cluster-protocol': 'yes' } })).toEqual([]);
  expect(stepsOf({ 'proxy-settings': { 'read-from': 'nearest' } })).toEqual([SHARE, 'give the proxies the settings']);
  expect(stepsOf({ 'proxy-settings': { 'tcp-backlog': '99' } })).toEqual([
    SHARE,
    'restart shop-proxy-1',
    'restart shop-proxy-2',
  ]);
  expect(stepsOf({ settings: { 'tcp-backlog': '99' } })).toContain('restart shop-server-2');
});

test('the config servers get the settings while the nodes have the larger size, and at an upgrade', () => {
  const settings = { 'repl-backlog-size': '32mb' };
  expect(stepsOf({ settings, maxmemory: shop.spec.maxmemory * 2 }).at(-1)).toBe(SHARE);
  expect(stepsOf({ settings, maxmemory: shop.spec.maxmemory / 2 })[0]).toBe(SHARE);
  expect(stepsOf({ release: 'next' })[0]).toBe(SHARE);
  const given = { 'hash-max-ziplist-value': '1kb', 'memory-limit': '1gb', 'write-quorum-error': 'noreplicas' };
  expect([...sharedOf('settings', given)]).toEqual([['hash-max-listpack-value', '1024']]);
});

test('the proxies know the addresses of the cluster, also after a change', () => {
  const { 'announce-balancers': told, balancers } = valuesOf({});
  expect(told).toEqual(balancers);
  expect(valuesOf({ 'dns-name': 'shop.example:6379' })['announce-balancers']).toEqual(['shop.example:6379']);
  expect(valuesOf({ balancers: 0 })['announce-balancers']).toEqual([]);
  for (const change of [{ balancers: 1 }, { balancers: 3 }, { 'dns-name': 'shop.example' }])
    expect(stepsOf(change).at(-1)).toContain('give the proxies the addresses');
});

test('a proxy starts with values of several words, and a removed directive has its default', () => {
  const directives = { 'sentinel-master-name': 'a b', 'read-nearest-keys': 'a:* b:*' };
  expect(valuesOf({ 'proxy-settings': directives, 'database-count': 32 })).toMatchObject({
    'sentinel-master-name': 'a b',
    'read-nearest-keys': ['a:*', 'b:*'],
    'cluster-protocol': false,
    databases: 32,
  });
});

test('no open directive is about access or files, and each can be reset', () => {
  // A spec has fields of its own for these two.
  const names = proxySettings().names.filter((name) => name !== 'workers' && name !== 'databases');
  const all = defaultsOf('proxy-settings', {
    'proxy-settings': Object.fromEntries(names.map((name) => [name, ''])),
  });
  const open = Object.entries(all).filter(([name, value]) => {
    try {
      requireOpen('proxy-settings', { [name]: value });
      return true;
    } catch (error) {
      expect((error as Error).message).toContain('set by the platform');
      return false;
    }
  });
  expect(open.filter(([name]) => /pass|user$|acl|file|tls|\bport|announce|debug|^dir/.test(name))).toEqual([]);
  expect(valuesOf({ 'proxy-settings': Object.fromEntries(open) })['read-nearest-keys']).toEqual([]);
});
