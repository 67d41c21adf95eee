import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { gunzipSync } from 'node:zlib';
import { describe, expect, test, vi } from 'vitest';
import { ACCOUNTS, TOKENS } from '../../../../src/platform/admin/access/accounts';
import { BACKUPS } from '../../../../src/platform/admin/backups/records';
import { CLUSTERS, type ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import { DEFERRED, Deployer, keyOf } from '../../../../src/platform/admin/hosts/deployer';
import { HOSTS } from '../../../../src/platform/admin/hosts/records';
import type { Plan } from '../../../../src/platform/admin/plans/plan';
import { orphansOf, requireNoOrphan } from '../../../../src/platform/admin/recovery/orphans';
import { EPOCH } from '../../../../src/platform/admin/recovery/records';
import { expiredOf } from '../../../../src/platform/admin/recovery/state-backups';
import { PLANS, TASKS } from '../../../../src/platform/admin/tasks/engine';
import { AGENT_PATHS } from '../../../../src/platform/agent';
import { DAY_MS, HOUR_MS, VERSION } from '../../../../src/base';
import { Site } from './fixture';

async function emptyAdmin(site: Site, hosts = site.hosts) {
  const admin = site.replaceAdmin();
  for (const host of hosts) await host.rejoin();
  await site.poll(hosts);
  return admin;
}

test('an agent that is older than 0.6.0 is refused with the way to upgrade', async () => {
  const { admin, hosts } = new Site();
  const poll = { report: { version: '0.5.0' }, working: [], auditHead: '' };
  await expect(admin.post(AGENT_PATHS.poll, hosts[0].link.key, poll)).rejects.toThrow('platform to 0.6.0 first');
  expect(admin.platform.agents.reportOf(hosts[0].name)).toBeNull();
});

test('the admin tells an agent its version', async () => {
  const site = new Site();
  const post = vi.spyOn(site.admin, 'post');
  await site.poll(site.hosts);
  expect(await post.mock.results[0].value).toMatchObject({ version: VERSION });
});

function beginTask({ admin: { store } }: Site, kind: Plan['kind']): void {
  store.commit(
    PLANS.put('open', { ...store.all(PLANS)[0], id: 'open', kind }),
    TASKS.put('open', { ...store.all(TASKS)[0], id: 'open', state: 'running' }),
  );
}

function essenceOf({ bound, nodes, password, secret, spec }: ClusterRecord) {
  return { bound, nodes: new Set(nodes), password, secret, spec };
}

/** Lets the admin look for awaited clusters, and the hosts answer it. */
async function letAdopt(site: Site): Promise<void> {
  await site.poll();
  site.time.run(1000);
  await site.poll();
}

test('files of format 1 open, and an admin of format 1 then finds a format that it refuses', async () => {
  const site = new Site();
  await site.poll();
  expect(site.replaceAdmin(site.admin.stateText).cluster!.nodes).toHaveLength(7);
  expect(site.admin.stateText.match(/(?<= )\{"format":\d+\}/g)).toEqual(['{"format":1}', '{"format":2}']);
  expect(site.hosts.map(({ copies }) => copies.statuses()[0].hasContents)).toEqual([false, true, false]);
});

describe('an empty admin', () => {
  test('overtakes the epoch of a host that joins again, accepts its audit head, and insists on its name', async () => {
    const site = new Site();
    const [host] = site.hosts;
    host.link.epoch = 4e12;
    const { audit, store } = site.replaceAdmin();
    await expect(host.rejoin({ zone: 'b' })).rejects.toThrow('hosts add a1 a --business shop');
    expect(audit.contains(host.link.auditHead)).toBe(false);
    await host.rejoin();
    expect([store.get(EPOCH, ''), audit.contains(host.link.auditHead)]).toEqual([4e12 + 1, true]);
  });

  test('creates no cluster over an orphan, and adopts it although a host is missing', async () => {
    const site = new Site();
    await site.change({ secret: 'rotated' });
    const present = site.hosts.slice(0, 2);
    const admin = await emptyAdmin(site, present);
    expect(() => requireNoOrphan(admin.platform, { spec: site.truth.spec, added: [] })).toThrow('does not manage');
    expect((await site.adopt(present)).warnings).toEqual([expect.stringContaining('host c1 is missing')]);
    expect(admin.store.get(HOSTS, 'c1')).toMatchObject({ address: '127.0.25.3', keyHash: '' });
    await site.hosts[2].rejoin();
    await site.poll();
    expect([admin.cluster, orphansOf(admin.platform)]).toEqual([site.truth, []]);
  });

  test.each([
    ['change', 'running'],
    ['delete', 'failed'],
  ] as const)('adopts an open task of the kind %s as %s', async (kind, state) => {
    const site = new Site();
    beginTask(site, kind);
    await site.poll();
    const { store, woken } = await emptyAdmin(site);
    await site.adopt();
    expect([store.get(TASKS, 'open')!.state, woken]).toEqual([state, ['open']]);
  });

  test('adopts a deletion whose end the keeper has missed', async () => {
    const site = new Site();
    beginTask(site, 'delete');
    await site.poll();
    site.time.run(30_000);
    await site.change({}, [site.hosts[0]]);
    await emptyAdmin(site);
    await expect(site.adopt()).rejects.toThrow('host a1 has seen a later change');
    for (const { specs } of site.hosts) specs.length = 0;
    await site.poll();
    expect(await site.adopt()).toMatchObject({ task: 'open', objections: [] });
  });

  test('objects to the copy of a keeper that has missed a change', async () => {
    const site = new Site();
    await site.poll();
    site.time.run(30_000);
    await site.change({ secret: 'rotated' }, [site.hosts[0]]);
    await emptyAdmin(site);
    await expect(site.adopt()).rejects.toThrow(/host a1 has seen a later change.*WRONGPASS/);
  });

  test.each([
    ['"format":1', '"format":2'],
    ['"business":"shop"', '"business":"other"'],
    ['"id":"orders-proxy-1"', '"id":"other-proxy-1"'],
  ])('refuses a copy in which %s is %s, even if forced', async (right, wrong) => {
    const site = new Site();
    await site.poll();
    const { copies } = site.hosts[1];
    copies.keep({ ...copies.get('orders')!, contents: copies.get('orders')!.contents!.replace(right, wrong) });
    await emptyAdmin(site);
    await expect(site.adopt(site.hosts, true)).rejects.toThrow('the copy of orders is damaged');
  });
});

describe('without a copy', () => {
  test('the record is rebuilt from node.json as its admin had it', async () => {
    const site = new Site();
    const admin = await emptyAdmin(site);
    expect(await site.adopt()).toMatchObject({ source: 'nodes', warnings: [expect.stringContaining('no host has')] });
    expect(essenceOf(admin.cluster!)).toEqual(essenceOf(site.truth));
  });

  test('the members on a missing host have stand-ins until it is back', async () => {
    const site = new Site();
    const present = site.hosts.slice(0, 2);
    const admin = await emptyAdmin(site, present);
    const { nodes, spec } = await site.adopt(present);
    expect(spec).toEqual(site.truth.spec);
    expect(nodes.filter(({ host }) => host === 'missing-127-0-25-3').map(({ group }) => group)).toEqual([1, 2]);
    await site.hosts[2].rejoin();
    await site.adopt();
    expect(essenceOf(admin.cluster!)).toEqual(essenceOf(site.truth));
    expect(admin.store.all(HOSTS)).toHaveLength(3);
  });

  test('a node that a task has left behind is removed only if that is forced', async () => {
    const site = new Site();
    const { specs } = site.hosts[2];
    specs.push({ ...specs[0], id: 'orders-server-5', port: 14_900 });
    const admin = await emptyAdmin(site);
    await expect(site.adopt()).rejects.toThrow('orders-server-5 on c1 is no member');
    await site.adopt(site.hosts, true);
    expect(admin.store.get(DEFERRED, 'c1/orders-server-5')!.does).toBe('remove');
    expect(admin.cluster!.lastNumbers.server).toBe(5);
  });
});

describe('an admin with an old copy of its directory', () => {
  test('removes no node and sends no old password, and then adopts the cluster as it is', async () => {
    const site = new Site();
    const old = site.truth;
    const node = old.nodes.find(({ host }) => host === 'c1')!;
    beginTask(site, 'change');
    site.admin.store.commit(DEFERRED.put(keyOf(node), { cluster: 'orders', node, does: 'remove' }));
    const { stateText } = site.admin;
    site.admin.store.commit(TASKS.delete('open'), DEFERRED.delete(keyOf(node)));
    await site.change({ secret: 'rotated' });

    const { copies, platform, store } = site.replaceAdmin(stateText);
    // Its own commits must not make its record look newer.
    for (let i = 0; i < 5; i++) store.commit(CLUSTERS.put('orders', old));
    const deployer = new Deployer(platform, copies);
    const outcomes = Promise.allSettled([
      deployer.ensure(old, node, platform.stopping),
      deployer.remove('orders', node, false, platform.stopping),
      platform.agents.send('c1', { does: 'stop', node: node.id }),
    ]);
    await letAdopt(site);
    expect((await outcomes).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'rejected']);
    expect(site.hosts.flatMap(({ received }) => received)).toEqual([]);
    expect([store.get(TASKS, 'open')!.state, store.all(DEFERRED)]).toEqual(['abandoned', []]);
    expect(site.admin.cluster).toEqual(site.truth);
  });

  test('forgets a cluster that was deleted since', async () => {
    const site = new Site();
    await site.poll();
    const { stateText } = site.admin;
    for (const { specs } of site.hosts) specs.length = 0;
    site.admin.store.commit(CLUSTERS.delete('orders'));
    await site.poll();
    const admin = site.replaceAdmin(stateText);
    await letAdopt(site);
    expect([admin.cluster, orphansOf(admin.platform)]).toEqual([undefined, []]);
  });

  test('keeps a cluster that has not changed', async () => {
    const site = new Site();
    await site.change({ secret: 'rotated' });
    site.replaceAdmin(site.admin.stateText);
    await site.poll();
    expect(site.admin.cluster).toEqual(site.truth);
  });
});

describe('a backup of the state', () => {
  test('has no password of a cluster, and brings back all else, with the cluster as it is now', async () => {
    const site = new Site();
    const former = site.admin;
    const { id } = await former.backups.create();
    const text = String(gunzipSync(readFileSync(join(site.directory, 'admin', `${id}.json.gz`))));
    for (const secret of [site.truth.secret, site.truth.password]) expect(text).not.toContain(secret);
    await expect(former.backups.restore(id)).rejects.toThrow('has that state already');
    await site.change({ secret: 'rotated' });

    const { audit, backups, store } = site.replaceAdmin();
    const viewer = former.store.all(ACCOUNTS).find(({ role }) => role === 'viewer')!;
    store.commit(ACCOUNTS.put(viewer.name, { ...viewer, role: 'admin' }));
    audit.record({ by: '', from: '', request: 'POST /setup', input: null, outcome: 'requested' });
    expect(await backups.restore(id)).toEqual({ clusters: ['orders'] });
    await letAdopt(site);
    expect(site.admin.cluster).toEqual(site.truth);
    expect(store.all(TOKENS)).toEqual(former.store.all(TOKENS).filter(({ account }) => account !== viewer.name));
    expect([await audit.faults(), audit.contains(former.audit.head)]).toEqual([[], true]);
    expect(await audit.latest(2)).toMatchObject([{ request: 'adopt' }, { request: 'POST /setup' }]);
  });

  test('follows the backup of a cluster, also across a restart', async () => {
    const site = new Site();
    site.admin.store.commit(BACKUPS.put('new', site.admin.store.all(BACKUPS)[0]));
    const { backups } = site.replaceAdmin(site.admin.stateText);
    const create = vi.spyOn(backups, 'create');
    backups.start();
    site.time.run(1000);
    await create.mock.results[0].value;
    expect(await backups.list()).toMatchObject([{ isOwn: true }]);
    site.time.run(HOUR_MS);
    expect(create).toHaveBeenCalledOnce();
  });

  test('is refused if it is damaged or unknown', async () => {
    const { admin, directory } = new Site();
    writeFileSync(join(directory, 'admin', '1-00000000.json.gz'), 'damaged');
    await expect(admin.backups.restore('1-00000000')).rejects.toThrow('is damaged');
    await expect(admin.backups.restore('../state')).rejects.toThrow('there is no backup');
  });

  test('expires unless it is among the newest, the last of a day, or of another admin', () => {
    const hourly = Array.from({ length: 480 }, (_, i) => ({ id: '', createdAtMs: 30 * DAY_MS - 1 - i * HOUR_MS }));
    expect(expiredOf(hourly.map((each) => ({ ...each, isOwn: true })))).toHaveLength(480 - 5 - 13);
    expect(expiredOf(hourly.map((each) => ({ ...each, isOwn: false })))).toEqual([]);
  });
});
