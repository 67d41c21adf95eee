/**
 * A managed cluster imports a Redis that has a user, a password and TLS, and gets settings for its proxies.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { Cluster } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../../harness/ports';
import { until } from '../../../harness/until';
import { Authority, hasOpenssl } from '../../../net/authority';
import { clientOf, expectKeys, expectNothingLeftOver } from '../application';
import { SOURCE_PASSWORD, startSource } from '../import-case';
import type { Stage } from './stage';

export function importChapter(stage: Stage): void {
  test.skipIf(!hasOpenssl)('a Redis moves in while its application writes (needs openssl)', () => importRedis(stage));
  test('the proxies get settings, and clients of Redis Cluster stay at the load balancers', () =>
    configureProxies(stage));
}

async function importRedis(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  const authority = new Authority(testbed.directory, 'source-authority');
  const { cert, key } = authority.issue('source.example');
  const port = String(freePort());
  const tls = ['--tls-port', port, '--tls-cert-file', cert, '--tls-key-file', key, '--tls-auth-clients', 'no'];
  await stage.application.stop();
  await stage.redeploy(await startSource(stage.application.written, ...tls));

  await visitor.go('clusters/shop/import');
  await visitor.sees('No import is running');
  await visitor.press('Import a Redis');
  await visitor.fill({
    Address: `rediss://app:@127.0.0.1:${port}`,
    Password: 'wrong S3CRET',
    'Name in its': 'source.example',
    Authority: readFileSync(authority.cert, 'utf8'),
  });
  await visitor.page.getByLabel('Even if the target has keys').check();
  await visitor.press('Show plan');
  await visitor.sees('WRONGPASS');
  await visitor.inspect('import-refused');
  await visitor.fill({ Password: SOURCE_PASSWORD });
  await runPlan(stage);
  await visitor.sees('Compare both sides with');
  await stage.redeploy();

  // No task is open that would mute alerts or block a repair, and a proxy that restarts still has the login.
  const { nodes, task } = await testbed.cluster('shop');
  expect(task).toBeNull();
  const proxy = nodes.find(({ kind }) => kind === 'proxy')!;
  await testbed.cachectl(`clusters restart shop ${proxy.id} --yes`);
  await expectKeys((await stage.url()).replace(/[^@]*$/, `${proxy.address}:${proxy.port}`), stage.application.written);
  expect((await testbed.attempt('clusters set shop --groups 3 --yes')).err).toContain('during an import');
  const { labels, targets } = (await testbed.call('GET /sd/prometheus')).find(
    (each) => each.labels['component'] === 'mirror',
  )!;
  const scrape = async () => (await fetch(`http://${targets[0]}/probe?node=${labels['pod']}`)).text();
  await until('metrics of the mirror', async () => /dualwrite_following 1/.test(await scrape()));

  await visitor.press('Verify');
  await visitor.press('Verify dual write');
  await visitor.sees('Give all applications the address');
  await visitor.inspect('import');
  await visitor.press('Finish');
  await runPlan(stage);
  await visitor.sees('No import is running');
  const client = clientOf(await stage.url());
  expect(await client.getdel('imported').finally(() => client.disconnect())).toBe('yes');
  await expectNothingLeftOver(testbed);
  const files = ['state.log', 'audit.log'].map((name) => readFileSync(join(testbed.directory, 'admin', name), 'utf8'));
  expect([...files, testbed.logOf('admin')].filter((text) => text.includes('S3CRET'))).toEqual([]);
}

async function runPlan({ visitor }: Stage): Promise<void> {
  await visitor.press('Show plan');
  await visitor.fill({ Type: 'shop' });
  await visitor.press(/^Run \d steps$/);
}

async function configureProxies(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  await visitor.go('clusters/shop/scale');
  await visitor.press('Change cluster');
  await visitor.fill({ 'Directives of the proxies': 'read-from nearest\nlocal-cache strict\ncluster-protocol yes' });
  await visitor.press('Show plan');
  await visitor.press(/^Run \d steps$/);
  await visitor.page.getByRole('status').getByText('Succeeded').waitFor();

  const { entrances, nodes } = await testbed.cluster('shop');
  for (const { address, port } of nodes.filter(({ kind }) => kind === 'proxy')) {
    const client = clientOf((await stage.url()).replace(/[^@]*$/, `${address}:${port}`));
    const values = await client.config('GET', 'read-from', 'local-cache').finally(() => client.disconnect());
    expect(String(values).split(',').sort()).toEqual(['local-cache', 'nearest', 'read-from', 'strict']);
  }
  const { host, password, port, tls } = clientOf(await stage.url(), { lazyConnect: true }).options;
  const cluster = new Cluster([{ host, port }], { redisOptions: { password, tls }, slotsRefreshTimeout: 30_000 });
  onTestFinished(() => cluster.disconnect());
  expect(await cluster.del('absent')).toBe(0);
  expect(
    cluster
      .nodes()
      .map(({ options }) => `${options.host}:${options.port}`)
      .sort(),
  ).toEqual(entrances.sort());
  await testbed.cachectl(
    'clusters set shop --yes --proxy-setting read-from=master local-cache=off cluster-protocol=no',
  );
}
