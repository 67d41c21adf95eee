/**
 * TLS: a further name, and a new authority while the agent of a host is away. No node restarts.
 */
import { expect, test } from 'vitest';
import { until } from '../../../harness/until';
import { handshake } from '../../admin/handshake';
import { trust } from '../application';
import type { Stage } from './stage';

export function tlsChapter(stage: Stage): void {
  test('all nodes speak TLS, and the certificate gets a name', async () => {
    const { testbed, visitor } = stage;
    expect(await stage.url()).toMatch(/^rediss:/);
    await visitor.go('clusters/shop/tls');
    const ca = await visitor.download('Download authority');
    await visitor.press('Change names');
    await visitor.fill({ 'Further names': 'cache.shop.test' });
    await visitor.press('Show plan');
    await visitor.press(/^Run \d steps/);
    await visitor.sees(/^succeeded$/i);
    await untilOutdated(stage, []);
    for (const { address: host, port } of (await testbed.cluster('shop')).nodes)
      expect(await handshake({ host, port, ca, servername: 'cache.shop.test' })).toBe('accepted');
  });

  test('a new authority reaches a host that was away, and the former one is retired', async () => {
    const { testbed, visitor } = stage;
    const { nodes } = await testbed.cluster('shop');
    // The admin would wait some seconds for the host of a config server.
    const keepers = nodes.filter(({ kind }) => kind === 'config').map(({ host }) => host);
    const away = nodes.find(({ host, kind }) => kind !== 'balancer' && !keepers.includes(host))!.host;
    const { address: host, port } = nodes.find(({ kind }) => kind === 'balancer')!;
    const former = await trust(testbed, 'shop');
    await visitor.go('clusters/shop/tls');
    await visitor.press('Renew certificate');
    await visitor.page.getByLabel('Replace the authority too').check();
    await testbed.kill(away);
    try {
      await visitor.press('Renew certificate');
      await visitor.sees('Give it to all clients');
      await untilOutdated(stage, [away]);
      expect((await testbed.attempt('certificates retire shop')).err).toContain('would be cut off');
    } finally {
      void testbed.launch(away);
    }
    await visitor.inspect('tls');
    await untilOutdated(stage, []);
    const present = await trust(testbed, 'shop');
    for (const ca of [former, present]) expect(await handshake({ host, port, ca })).toBe('accepted');

    await stage.redeploy();
    await visitor.press('Retire former authority');
    await visitor.fill({ Type: 'shop' });
    await visitor.press('Retire former authority');
    await visitor.page.getByText('Give it to all clients').waitFor({ state: 'detached' });
    await untilOutdated(stage, []);
    expect(await handshake({ host, port, ca: former })).toMatch(/^(SELF_SIGNED_CERT|UNABLE_TO_VERIFY)/);
    expect((await testbed.cluster('shop')).nodes.map(({ pid }) => pid)).toEqual(nodes.map(({ pid }) => pid));
  });
}

/** Waits until exactly the nodes of these hosts lack the newest certificate. */
async function untilOutdated({ testbed }: Stage, hosts: readonly string[]): Promise<void> {
  await until('the new certificate', async () => {
    const { nodes } = await testbed.call('GET /clusters/{cluster}/certificates', { cluster: 'shop' });
    return nodes.every(({ host, state }) => (state !== 'current') === hosts.includes(host));
  });
}
