/**
 * The other server of an import, and the case of imports in the crash matrix.
 */
import { expect, onTestFinished } from 'vitest';
import type { Plan } from '../../../src/platform/admin';
import { startServer } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { clientOf, expectKeys } from './application';
import type { Testbed } from './testbed';

export const SOURCE_PASSWORD = 'S3CRET:of/the@source';

/** Starts a server that only the user `app` may use, with the keys that an Application has written. Returns its URL. */
export async function startSource(written: number, ...args: string[]): Promise<string> {
  const port = freePort();
  const user = ['--user', 'app', 'on', `>${SOURCE_PASSWORD}`, '~*', '&*', '+@all'];
  const daemon = await startServer(
    port,
    '--save',
    '',
    '--repl-diskless-sync-delay',
    '0',
    '--requirepass',
    'another',
    ...user,
    ...args,
  );
  onTestFinished(async () => void (await daemon.kill('SIGKILL')));
  const url = `redis://app:${encodeURIComponent(SOURCE_PASSWORD)}@127.0.0.1:${port}`;
  const client = clientOf(url);
  await client.mset('imported', 'yes', ...Array.from({ length: written }, (_, i) => [`key:${i}`, i]).flat());
  client.disconnect();
  return url;
}

interface Writer {
  /** Resolves with the number of keys. */
  pause(): Promise<number>;
  resume(): void;
}

export async function importCase(
  testbed: Testbed,
  run: (plan: string | Plan) => Promise<Plan>,
  writer: Writer,
): Promise<void> {
  // An import replaces the keys of the cluster, so no application writes there before it has begun.
  const written = await writer.pause();
  const url = await startSource(written);
  await run(await testbed.call('POST /plans/import', { name: 'shop', from: url, force: true }));
  writer.resume();
  await run('imports finish shop');
  const client = clientOf(await testbed.cachectl('clusters url shop'));
  expect(await client.getdel('imported').finally(() => client.disconnect())).toBe('yes');

  await run(await testbed.call('POST /plans/import', { name: 'shop', to: url, force: true }));
  await run('imports cancel shop');
  await expectKeys(url, written);
  expect((await testbed.call('GET /clusters/{cluster}/import', { cluster: 'shop' })).next).toBe('begin');
}
