/**
 * A scheduled backup is downloaded, uploaded, and restored with its users and settings.
 */
import { expect, test } from 'vitest';
import { until } from '../../../harness/until';
import { clientOf, expectKeys, trust } from '../application';
import type { Stage } from './stage';

export function backupsChapter(stage: Stage): void {
  test('a scheduled backup leaves the platform as a file, and comes back as a cluster', async () => {
    const { testbed, visitor } = stage;
    const { page } = visitor;
    await stage.expectNothingLost();
    const { written } = stage.application;
    for (const { id } of await testbed.call('GET /backups')) await testbed.call('DELETE /backups/{id}', { id });
    await testbed.cachectl('--cluster shop users set archivist -- on >old-password ~key:* +get');
    await testbed.cachectl('--cluster shop settings set move-batch-mb 123');

    await visitor.go('backups');
    await page.getByRole('row', { name: /^shop/ }).getByRole('button', { name: 'Change' }).click();
    await page.getByRole('dialog').waitFor();
    await visitor.fill({ 'Back up every': '10m', 'Keep backups for': '2d' });
    await runPlan(stage);
    const { id } = await until('a scheduled backup', async () => (await testbed.call('GET /backups')).at(0));
    await testbed.cachectl(`tasks wait ${id}`);
    await testbed.cachectl('clusters set shop --backup-every 1d --yes');

    await visitor.go('backups');
    await visitor.sees('kept for now');
    await visitor.inspect('backups');
    await open(stage, id, 'Download');
    const [download] = await Promise.all([page.waitForEvent('download'), visitor.press('Download backup')]);
    expect(download.suggestedFilename()).toBe(`shop-${id}.backup`);
    const file = await download.path();
    await page.getByRole('dialog').waitFor({ state: 'hidden' });

    await visitor.press('Upload backup');
    const input = page.getByRole('dialog').getByLabel('File');
    await input.setInputFiles('README.md');
    await visitor.press('Upload backup');
    await visitor.sees('is not the unchanged output');
    await visitor.inspect('backups-upload');
    await input.setInputFiles(file);
    await visitor.press('Upload backup');
    const copy = await until('the import', async () =>
      (await testbed.call('GET /backups')).find(({ origin }) => origin === 'import'),
    );

    await open(stage, copy.id, 'Restore');
    expect(await page.getByLabel('Memory of each group').getAttribute('placeholder')).toBe('64mb');
    await visitor.inspect('backups-restore');
    await visitor.fill({
      Name: 'copy',
      Groups: '1',
      Replicas: '0',
      'Config servers': '1',
      Proxies: '1',
      'Load balancers': '0',
      'Back up every': 'never',
    });
    await runPlan(stage);
    if (copy.spec.tls) await trust(testbed, 'copy');
    const url = await stage.url('copy');
    await expectKeys(url, written);
    const client = clientOf(url.replace(/\/\/.*@/, '//archivist:old-password@'), { enableReadyCheck: false });
    expect(await client.get('key:0').finally(() => client.disconnect())).toBe('0');
    expect(await testbed.cachectl('--cluster copy settings get')).toMatch(/move-batch-mb:? +123/);
    await testbed.cachectl('clusters delete copy --no-backup --yes');
    await testbed.cachectl('--cluster shop users delete archivist');
  });
}

async function open({ visitor: { page } }: Stage, backup: string, button: string): Promise<void> {
  await page.getByRole('row', { name: backup }).getByRole('button', { name: button }).click();
  await page.getByRole('dialog').waitFor();
}

async function runPlan({ testbed, visitor }: Stage): Promise<void> {
  const { page } = visitor;
  await visitor.press('Show plan');
  await page.getByRole('button', { name: 'Back', exact: true }).waitFor();
  await page.locator('dialog .primary[aria-disabled=false]').click();
  await page.waitForURL(/#\/tasks\//);
  await testbed.cachectl(`tasks wait ${page.url().split('/').at(-1)}`);
}
