/**
 * The URL cannot administer. Its password, the internal secret, users and the password of an account are changed.
 */
import { expect, onTestFinished, test } from 'vitest';
import { clientOf } from '../application';
import { expectSecretRotated, loginAt, secretOf } from '../rotation-case';
import type { Stage } from './stage';

const PASSWORD = 'a long pass/wörd';

export function credentialsChapter(stage: Stage): void {
  test('the URL serves an application, and neither administers nor shows a secret', () => useUrl(stage));
  test('the password and the secret are rotated', () => rotate(stage));
  test('a user gets some keys, and its password is never shown', () => addUser(stage));
  test('an account needs its old password, and a reset ends its tokens', () => changeAccount(stage));
}

async function useUrl(stage: Stage): Promise<void> {
  const client = clientOf(await stage.url(), { connectionName: 'web', db: 9 });
  onTestFinished(() => client.disconnect());
  expect(await client.eval("return redis.call('SET', KEYS[1], 1)", 1, 'a')).toBe('OK');
  expect(await client.flushdb()).toBe('OK');
  expect(await client.config('SET', 'notify-keyspace-events', '')).toBe('OK');
  const shown = String(await client.config('GET', '*', 'masterauth')) + (await client.info('everything'));
  expect(shown).toContain('maxmemory-policy');
  expect(shown).not.toContain(await secretOf(stage.testbed, 'shop'));
  await expect(client.eval("return redis.call('CONFIG', 'GET', '*')", 1, 'a')).rejects.toThrow('not allowed');
  await expect(client.config('SET', 'maxclients', '1')).rejects.toThrow('NOPERM');
}

async function rotate(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  const runPlan = async (): Promise<void> => {
    await visitor.press(/^Run \d steps?$/);
    await visitor.page.getByRole('status').getByText('Succeeded').waitFor();
    await visitor.go('clusters/shop/users');
  };
  const oldUrl = await stage.url();
  await visitor.go('clusters/shop/users');
  await visitor.press('Rotate password');
  await visitor.press('Show plan');
  await visitor.sees('ends after 24 h');
  await runPlan();
  await visitor.sees('An old password still works');
  await visitor.inspect('users');
  expect([await loginAt(oldUrl), await loginAt(await stage.url())]).toEqual(['OK', 'OK']);
  await stage.redeploy();
  await visitor.press('End old password');
  await visitor.fill({ Type: 'shop' });
  await submit(stage, 'End old password');
  await expect.poll(() => loginAt(oldUrl)).toBe('WRONGPASS');

  await expectSecretRotated(testbed, 'shop', async () => {
    await visitor.press('Rotate secret');
    await runPlan();
  });
  // Open links outlast a rotation. These nodes need new ones, and start with the secret of their files.
  const { nodes } = await testbed.cluster('shop');
  for (const wanted of ['voter', 'replica'])
    await testbed.cachectl(`clusters restart shop ${nodes.find(({ role }) => role === wanted)!.id} --yes`);
}

async function addUser(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  await visitor.go('clusters/shop/users');
  await visitor.press('Add user');
  await visitor.fill({ User: 'reports', Access: 'read', Keys: 'key:*', Password: PASSWORD });
  await visitor.inspect('user-dialog');
  expect(await visitor.page.locator('body').innerText()).not.toContain(PASSWORD);
  await submit(stage, 'Add user');
  await visitor.sees('key:*');
  const { address, port } = (await testbed.cluster('shop')).nodes.find(({ kind }) => kind === 'proxy')!;
  const url = (await stage.url()).replace(/default:.*/, `reports:${encodeURIComponent(PASSWORD)}@${address}:${port}`);
  await expect.poll(() => loginAt(url)).toBe('OK');
  const client = clientOf(url);
  onTestFinished(() => client.disconnect());
  expect(await client.get('key:0')).toBe('0');
  await expect(client.del('key:0')).rejects.toThrow('NOPERM');
  await expect(client.get('other')).rejects.toThrow('NOPERM');
  client.disconnect();
  expect(await testbed.cachectl('clusters credentials shop')).toMatch(/reports +read +key:\*/);
  expect(await testbed.cachectl('audit')).not.toContain(PASSWORD);
  await testbed.cachectl('--cluster shop users delete reports');
}

async function changeAccount(stage: Stage): Promise<void> {
  const { testbed, visitor } = stage;
  await testbed.cachectl('accounts set carol viewer');
  const { token } = await testbed.call('POST /tokens', { label: 'long', account: 'carol', days: 3650 });
  await visitor.go('access');
  await visitor.page.getByRole('row', { name: 'carol' }).getByRole('button', { name: 'Set password' }).click();
  await visitor.fill({ 'New password': PASSWORD });
  await submit(stage, 'Set password');
  expect((await testbed.attempt('hosts', { token })).err).toContain('revoked');

  await visitor.page.getByRole('button', { name: 'Log out' }).click();
  await stage.logIn('carol', PASSWORD);
  await visitor.go('access');
  await visitor.press('Change my password');
  await visitor.fill({ 'Old password': 'forgotten', 'New password': `${PASSWORD} 2` });
  await visitor.press('Change my password');
  await visitor.sees('old password is wrong');
  await visitor.inspect('own-password');
  await visitor.fill({ 'Old password': PASSWORD });
  await submit(stage, 'Change my password');
  await stage.logIn();
  expect((await testbed.attempt('login carol', { password: `${PASSWORD} 2` })).exitCode).toBe(0);
}

async function submit({ visitor }: Stage, button: string): Promise<void> {
  await visitor.press(button);
  await visitor.page.locator('dialog[open]').waitFor({ state: 'detached' });
}
