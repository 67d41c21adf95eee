/**
 * The operations on a cluster with TLS, HAProxy and workers. Its authority is replaced first, so each link that is
 * opened later proves that both ends have loaded the new one. The browser test has the shorter cases.
 */
import { spawnSync } from 'node:child_process';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type { DrillRecord } from '../../../src/platform/admin';
import { peerPortOf } from '../../../src/platform/admin/clusters/ports';
import { until } from '../../harness/until';
import { handshake } from '../admin/handshake';
import { Application, expectKeys, installRelease, trust } from './application';
import { Testbed } from './testbed';

const runs = spawnSync('haproxy', ['-v']).status === 0;
const cluster = 'vault';
let testbed: Testbed;
let application: Application;
let ca: string;

const urls = (): Promise<string[]> => testbed.call('GET /clusters/{cluster}/urls', { cluster });

async function start(): Promise<void> {
  testbed = await Testbed.start({ hostsPerZone: 3 });
  await installRelease(testbed, 'next');
  const shape = '--groups 1 --maxmemory 32mb --workers 2 --balancer haproxy --balancers 1';
  await testbed.cachectl(`clusters create vault ${shape} --tls yes --release next --drills yes --yes`);
  await testbed.cachectl('--cluster vault settings set down-after-ms 5000');
  await testbed.cachectl('certificates renew vault --authority');
  await testbed.kill('admin');
  void testbed.launch('admin');
  await until('the retirement', async () => (await testbed.attempt('certificates retire vault')).exitCode === 0);
  ca = await trust(testbed, cluster);
  application = new Application((await urls())[0]);
  await until('a write', () => application.written > 0);
}

describe.skipIf(!runs)('under TLS (needs haproxy)', () => {
  beforeAll(start);
  afterEach(async () => {
    expect(application.errors.splice(0)).toEqual([]);
    for (const url of await urls()) await expectKeys(url, application.written);
  });
  afterAll(async () => {
    await application?.stop();
    await testbed?.stop();
  });

  test('Raft is encrypted, and a restarted config server finds its peers', async () => {
    await testbed.cachectl('clusters restart vault vault-config-1 --yes');
    for (const node of (await testbed.cluster(cluster)).nodes.filter(({ kind }) => kind === 'config')) {
      const peer = { host: node.address, port: peerPortOf(node) };
      expect(await handshake({ ...peer, ca, checkServerIdentity: () => undefined })).toBe('accepted');
    }
  });

  test('slots move, settings change, and new load balancers are in the certificate', async () => {
    await testbed.cachectl('clusters set vault --groups 2 --maxmemory 48mb --balancers 3 --yes');
    expect(await urls()).toHaveLength(3);
  });

  test('a config server moves', async () => {
    await testbed.cachectl('clusters move vault vault-config-2 --yes');
    expect(await testbed.cachectl('certificates show vault')).toContain('vault-config-4');
  });

  test('the admin reads snapshots', async () => {
    expect(await testbed.cachectl('analyses run vault')).toContain('key:');
    await testbed.cachectl('clusters backups create vault');
  });

  test('a cluster without TLS cannot get it, but can be imported', async () => {
    await testbed.cachectl('clusters create plain --groups 2 --replicas 0 --configs 1 --proxies 1 --balancers 1 --yes');
    expect((await testbed.attempt('clusters set plain --tls yes --yes')).err).toContain('cannot be changed');
    await testbed.cachectl(
      'clusters create safe --groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --tls --yes',
    );
    await trust(testbed, 'safe');
    const [from, to] = await Promise.all(['plain', 'safe'].map((name) => testbed.cachectl(`clusters url ${name}`)));
    const before = new Application(from);
    await testbed.cachectl(`--cluster safe import ${from.trim()}`).finally(() => before.stop());
    const after = new Application(to, before.written);
    await testbed.cachectl('imports finish safe --yes').finally(() => after.stop());
    expect([...before.errors, ...after.errors]).toEqual([]);
    await expectKeys(to, after.written);
  });

  test('a drill kills a master, and its prober writes again', async () => {
    await application.stop();
    const { out } = await testbed.attempt('--json drills run vault server-kill --yes');
    const { groups, failovers } = (JSON.parse(out) as DrillRecord).report!;
    expect(failovers).not.toEqual([]);
    for (const { lostWrites } of groups) expect(lostWrites).not.toBeNull();
  });
});
