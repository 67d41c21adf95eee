/**
 * The tenants of a gateway can use the Sentinel mode of their clients.
 */
import { Redis, type RedisOptions } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { keyPrefix, startGateway } from 'slotcache';
import type { Login } from 'slotcache/proxy';
import { startCluster } from 'slotcache/testing';
import { freePort } from '../../../harness/ports';
import { watchInvariants } from '../../../invariants';
import { TextClient } from '../../../net/text-client';

const host = '127.0.0.1';
const login: Login = ({ password, user }) => (password === 'right' ? { user } : null);

async function startPair() {
  const cluster = await startCluster({ groups: 1, replicas: 1 });
  onTestFinished(() => cluster.stop());
  const ports = [freePort(), freePort()];
  const start = async (port: number) => {
    const [sentinel, replica] = [freePort(), freePort()];
    const siblings = ports.map((each) => `${host}:${each}`);
    const gateway = await startGateway({
      configServers: [cluster.node('config 1'), cluster.node('config 2'), cluster.node('config 3')],
      login,
      use: [keyPrefix(({ user }) => (user.startsWith('+') ? user : `{${user}}:`), { transparent: true })],
      settings: { port, 'sentinel-port': sentinel, 'replica-port': replica, siblings },
    });
    watchInvariants(gateway.node);
    onTestFinished(() => gateway.stop());
    return { gateway, port, sentinel };
  };
  return { cluster, pair: await Promise.all(ports.map(start)) };
}

test.each(['port', 'sentinel'] as const)('a tenant that asks at the %s follows the master', async (kind) => {
  const { pair } = await startPair();
  const open = (options: Pick<RedisOptions, 'role' | 'username'> = {}): Redis => {
    const sentinels = pair.map((each) => ({ host, port: each[kind] }));
    const own = { username: 'ada', password: 'right', sentinelUsername: 'ada', sentinelPassword: 'right' };
    const client = new Redis({ sentinels, name: 'mymaster', ...own, ...options }).on('error', () => undefined);
    onTestFinished(() => client.disconnect());
    return client;
  };
  const [master, replica] = [open(), open({ role: 'slave' })];
  await master.set('k', 'of ada');
  expect([await replica.get('k'), await open({ username: 'bob' }).get('k')]).toEqual(['of ada', null]);
  for (const write of [replica.set('k', 'x'), replica.flushdb()]) await expect(write).rejects.toThrow('READONLY');

  const [, named] = (await master.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[];
  const [first, second] = pair[0].port === Number(named) ? pair : [pair[1], pair[0]];
  // A listener hears only of changes, so the second gateway must have met the first one.
  const asking = new Redis({ host, port: second.port, username: 'ada', password: 'right' });
  onTestFinished(() => asking.disconnect());
  await expect.poll(() => asking.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')).toEqual([host, named]);
  await expect.poll(() => asking.call('SENTINEL', 'SENTINELS', 'mymaster')).toHaveLength(1);
  const listener = new TextClient(second[kind]);
  await listener.ask('AUTH ada wrong', 'WRONGPASS');
  await listener.ask('AUTH ada right; SUBSCRIBE +switch-master other', ':2');
  expect(await master.publish('+switch-master', 'forged')).toBe(0);
  await new TextClient(second.port).ask('AUTH +switch- right; PUBLISH master forged', 'NOPERM');
  const nodeRedis = new TextClient(second[kind]);
  await nodeRedis.ask('AUTH ada right; PSUBSCRIBE [-+]sdown', ':1');
  await first.gateway.stop();
  await nodeRedis.until('[-+]sdown +sdown ');
  await listener.until(`mymaster ${host} ${first.port} ${host} ${second.port}`);
  expect(await master.get('k')).toBe('of ada');
});
