/**
 * The built admin and agents start the smallest cluster. test/platform/daemons has the long tests.
 */
import { Redis } from 'ioredis';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { build } from '../../harness/daemon';
import { Testbed } from '../../platform/daemons/testbed';

beforeAll(build);

test('a cluster that cachectl has created serves a client', async ({ skip }) => {
  skip(process.platform !== 'linux', 'simulated hosts need Linux');
  const testbed = await Testbed.start({ hostsPerZone: 1 });
  onTestFinished(() => testbed.stop());
  await testbed.cachectl('clusters create shop --groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --yes');
  const client = new Redis((await testbed.cachectl('clusters url shop')).trim());
  onTestFinished(() => client.disconnect());
  expect(await client.set('greeting', 'hello')).toBe('OK');
  expect(await client.get('greeting')).toBe('hello');
});
