/**
 * An address that lasts: the host of the writer's load balancer is drained, and the cluster gets a DNS name.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { until } from '../../../harness/until';
import { clientOf } from '../application';
import type { Stage } from './stage';

const SHOP = { cluster: 'shop' };

export function addressChapter(stage: Stage): void {
  const entrances = async () => (await stage.testbed.call('GET /clusters/{cluster}/address', SHOP)).entrances;
  const untilRemoved = ({ host, node }: { host: string; node: string }) =>
    until(`the end of ${node}`, () => !existsSync(join(stage.testbed.directory, host, 'nodes', node)));

  test('after a drain, the old load balancer stays until the hook knows and its client has left', async () => {
    const { addressHook: hook, testbed, visitor } = stage;
    await stage.redeploy();
    const [old] = await entrances();
    hook.isDown = true;
    hook.removed.clear();
    await visitor.go(`hosts/${old.host}`);
    await visitor.press('Drain host');
    await visitor.fill({ Type: old.host });
    await visitor.press('Drain host');
    await until('the retirement', async () => (await entrances()).some(({ state }) => state === 'retiring'));
    await until('the end of the task', async () => (await testbed.cluster('shop')).task === null);
    await visitor.sees('address-hook has not confirmed the change');
    await visitor.inspect('host-drained');
    expect(await testbed.cluster('shop')).toMatchObject({ risks: [], nodeCount: 12 });
    expect(await testbed.cachectl(`hosts series ${old.host} diskShare --last 5m`)).toMatch(/\d %/);

    await visitor.page.getByRole('link', { name: 'Open address' }).click();
    await visitor.sees('status 503');
    await visitor.inspect('address');
    hook.isDown = false;
    await visitor.press('Call hook again');
    await visitor.sees('slotcache clusters announce shop');
    await visitor.press('Call hook again');
    await visitor.sees('it still has clients');
    const { addresses } = hook.accepted.get('shop')!;
    expect([addresses.length, [...hook.removed].filter((node) => node.startsWith('shop-'))]).toEqual([2, [old.node]]);
    await stage.expectNothingLost();

    await stage.redeploy();
    await untilRemoved(old);
    await testbed.cachectl(`hosts uncordon ${old.host}`);
  });

  test('the URL gets a DNS name, and an operator releases a load balancer that still has a client', async () => {
    const { addressHook: hook, testbed, visitor } = stage;
    const [kept, old] = await entrances();
    const straggler = clientOf((await testbed.call('GET /clusters/{cluster}/urls', SHOP))[1]);
    onTestFinished(() => straggler.disconnect());
    await straggler.on('error', () => undefined).ping();
    await visitor.go('clusters/shop/address');
    await visitor.press('Change address');
    await visitor.fill({ 'DNS name': 'shop.localhost', 'Load balancers': '1' });
    await visitor.press('Show plan');
    await visitor.press(/^Run \d+ steps/);
    await visitor.sees('Succeeded');
    expect(new URL(await stage.url()).host).toBe(`shop.localhost:${kept.address.split(':')[1]}`);
    await expect
      .poll(() => hook.accepted.get('shop'))
      .toMatchObject({ dnsName: 'shop.localhost', addresses: [{ node: kept.node }] });
    expect(await straggler.ping()).toBe('PONG');
    expect((await testbed.attempt(`clusters release shop ${kept.node}`)).err).toContain('is not a retiring');

    await visitor.go('clusters/shop/address');
    // For a moment the table may still have the load balancer that has retired before.
    await visitor.page.locator('tr', { hasText: old.address }).getByRole('button', { name: 'Release' }).click();
    await visitor.fill({ Type: 'shop' });
    await visitor.press('Release load balancer');
    await untilRemoved(old);
    await testbed.cachectl('clusters set shop --dns-name none --balancers 2 --yes');
  });
}
