/**
 * The admin loses its directory twice. The first new one adopts `shop` without a backup, and the second restores the
 * state of the first. The accounts of earlier chapters are gone afterwards.
 */
import { expect, test } from 'vitest';
import { fingerprintOf, loseAdmin, rejoin, untilManaged } from '../admin-loss';
import type { Stage } from './stage';

export function adoptionChapter(stage: Stage): void {
  async function replaceAdmin(): Promise<void> {
    const { testbed, visitor } = stage;
    const { password } = testbed;
    await visitor.go('clusters');
    await visitor.fill({ 'Setup token': await loseAdmin(testbed), Name: 'admin', Password: password });
    await visitor.press('Create the first account');
    await visitor.sees('There is no cluster yet');
    ({ token: testbed.token } = await testbed.call('POST /login', { name: 'admin', password }));
  }

  test('agents join an empty admin, which adopts the cluster as it runs', async () => {
    const { testbed, visitor } = stage;
    const before = await fingerprintOf(testbed, 'shop');
    const hosts = await testbed.call('GET /hosts');
    await replaceAdmin();
    await Promise.all(hosts.map((host) => rejoin(testbed, host)));
    expect((await testbed.attempt('clusters create shop --yes')).err).toContain('try: slotcache clusters adopt shop');
    await visitor.sees(/shop has \d+ nodes/);
    await visitor.inspect('orphans');
    await visitor.page.locator('.notice', { hasText: 'shop has' }).getByRole('button').click();
    await visitor.sees('as its hosts have kept it');
    await visitor.inspect('adoption');
    await visitor.press('Adopt shop');
    await visitor.page.waitForURL(/#\/clusters\/shop$/);
    expect(await fingerprintOf(testbed, 'shop')).toEqual(before);
    expect((await testbed.call('GET /audit/verify')).faults).toEqual([]);
  });

  test('a restored state brings back accounts and hosts, and does not undo a later change', async () => {
    const { testbed, visitor } = stage;
    await testbed.cachectl('accounts set restored viewer');
    await visitor.go('backups');
    await visitor.press('Back up state');
    await visitor.sees('Saves the accounts');
    await visitor.press('Back up state');
    await visitor.page.locator('dialog[open]').waitFor({ state: 'hidden' });
    await testbed.cachectl('clusters set shop --setting maxclients=777 --yes');
    const before = await fingerprintOf(testbed, 'shop');

    await replaceAdmin();
    await visitor.go('backups');
    await visitor.sees('another admin');
    await visitor.inspect('state-backups');
    await visitor.press('Restore state');
    await visitor.sees('Brings back the accounts');
    await visitor.press('Restore state');
    await untilManaged(testbed, 'shop');
    expect(await fingerprintOf(testbed, 'shop')).toEqual(before);
    expect(await testbed.cachectl('accounts')).toContain('restored');
    expect(await testbed.cachectl('audit list 100')).toContain('/orphans/shop/adopt');
  });
}
