/**
 * Tests where the proxy gets its view from: `group` lines, or config servers that push each change.
 */
import { expect, test } from 'vitest';
import { realTimers, realWorld } from '../../../src/base';
import { ConfigNode, configSettings } from '../../../src/nodes/config';
import { Client } from '../../../src/net';
import { ProxyNode, proxySettings } from '../../../src/public/proxy';
import { staticView } from '../../../src/nodes/proxy/settings';
import { makeFolder } from '../../harness/folder';
import { until } from '../../harness/until';

test('group lines add up to a view with the slots spread evenly', () => {
  const settings = proxySettings();
  expect(settings.set('group', ['1 10.0.0.1:6379 10.0.0.2:6379'], 'line')).toBe(null);
  expect(settings.set('group', ['2', '[::1]:6380'], 'line')).toBe(null);
  expect(settings.getText('group')).toBe('1 10.0.0.1:6379 10.0.0.2:6379 2 [::1]:6380');
  const view = staticView(settings.values['group'], 'here')!;
  expect(view.ranges()).toEqual([
    [0, 511, 1],
    [512, 1023, 2],
  ]);
  expect(view.group(1)?.members.map(({ id, role, zone }) => [id, role, zone])).toEqual([
    ['10.0.0.1:6379', 'master', 'here'],
    ['10.0.0.2:6379', 'replica', 'here'],
  ]);
  expect(view.group(2)?.master).toMatchObject({ host: '::1', port: 6380 });
  expect(staticView([], '')).toBe(null);
});

test.each([['host:1'], ['1'], ['1 nonsense'], ['1 host:0'], ['1 host:1 2']])('a group is not "%s"', (line) => {
  expect(proxySettings().set('group', [line], 'line')).not.toBe(null);
});

test('a program can give groups as lines', () => {
  const settings = proxySettings();
  settings.assign({ group: ['1 127.0.0.1:7000', '2 127.0.0.1:7001 127.0.0.1:7002'] });
  expect(settings.values['group']).toEqual([
    { id: 1, members: ['127.0.0.1:7000'] },
    { id: 2, members: ['127.0.0.1:7001', '127.0.0.1:7002'] },
  ]);
  settings.assign({ group: [{ id: 3, members: ['127.0.0.1:7003'] }] });
  expect(settings.getText('group')).toBe('3 127.0.0.1:7003');
});

test('views are pushed by a config server, acknowledged, and requested again after it was restarted', async () => {
  const directory = makeFolder();
  const startConfig = async (port: number): Promise<{ config: ConfigNode; port: number }> => {
    const settings = configSettings();
    settings.assign({ port: 0, dir: directory });
    const config = new ConfigNode(realWorld(), settings);
    await config.start();
    const address = await config.listen({ host: '127.0.0.1', port });
    return { config, port: (address as { port: number }).port };
  };
  const { config, port } = await startConfig(0);
  const settings = proxySettings();
  settings.assign({ port: 0, 'config-servers': `127.0.0.1:${port}` });
  const proxy = new ProxyNode(realWorld(), settings);
  await proxy.start();
  await proxy.viewKnown();

  const operator = await Client.connect({ host: '127.0.0.1', port }, realTimers);
  await operator.command('GROUP', 'CREATE', 1);
  await operator.command('GROUP', 'ADD', 1, '127.0.0.1', 7001, 'NOCHECK');
  const version = (await operator.command('SLOTS', 'SPREAD', 1)) as number;
  await until(() => proxy.router.view.version >= version);
  const followers = async (): Promise<unknown> => ((await operator.command('STATUS')) as unknown[]).at(-1);
  const isAcknowledged = (list: unknown): boolean => (list as [string, number][]).some(([, acked]) => acked >= version);
  let list = await followers();
  while (!isAcknowledged(list)) list = await followers();
  await operator.close();

  await config.stop();
  await until(() => proxy.controlPlane?.connectedTo === null);
  expect(proxy.router.view.version).toBeGreaterThanOrEqual(version);
  const again = await startConfig(port);
  await until(() => proxy.controlPlane?.connectedTo !== null);
  again.config.plane.propose({ does: 'create-group', group: 2 }, 'test', () => undefined);
  await until(() => proxy.router.view.group(2) !== null);
  await proxy.stop();
  await again.config.stop();
});
