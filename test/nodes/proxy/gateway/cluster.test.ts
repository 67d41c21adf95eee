/**
 * A gateway before config servers, with the clients of applications.
 */
import { join } from 'node:path';
import { writeFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { createClient } from 'redis';
import { expect, test } from 'vitest';
import { connect, keyPrefix, rateLimit, readThrough, realWorld, startGateway } from 'slotcache';
import { startCluster } from 'slotcache/testing';
import { Random } from '../../../../src/base';
import { makeFolder } from '../../../harness/folder';
import { sleep, until } from '../../../harness/until';
import { ctlOf } from '../../mirror/stage';

test('tenants get no error from a failover or a move, and the clients of other proxies are not sent here', async () => {
  await using cluster = await startCluster({ groups: 2, replicas: 1 });
  const plain = await connect(cluster.url);
  for (const user of ['ada', 'bob']) await cluster.control('USER', 'SET', user, 'on', '>secret', '~*', '&*', '+@all');
  await using gateway = await startGateway({
    configServers: [cluster.node('config 1'), cluster.node('config 2'), cluster.node('config 3')],
    use: [rateLimit({ perSecond: 1e5 }), keyPrefix(({ user }) => `${user}:`), readThrough({ load: (key) => key })],
    settings: { 'hold-timeout': 60_000, 'middleware-timeout': 60_000 },
  });
  await gateway.node.viewKnown();
  const clients = {
    ada: new Redis(`redis://ada:secret@127.0.0.1:${gateway.port}`),
    bob: await createClient({ url: `redis://bob:secret@127.0.0.1:${gateway.port}` }).connect(),
  };
  let isOver = false;
  const counts = [0, 0];
  const tenMoreRounds = () => Promise.all(counts.map((before, i) => until(() => counts[i] >= before + 10)));
  const work = Object.entries(clients).map(async ([user, client], i) => {
    for (; !isOver; counts[i]++) {
      const count = counts[i];
      // The pause only limits the load.
      const replies = await Promise.all([client.get(`k${count}`), client.set(`own${count}`, user), sleep(5)]);
      expect(replies).toEqual([`${user}:k${count}`, 'OK', undefined]);
    }
    expect(await client.get(`own${counts[i] - 1}`)).toBe(user);
    await client.quit();
  });
  const disturb = async () => {
    await tenMoreRounds();
    await cluster.kill(1);
    await cluster.settled(60_000);
    await cluster.control('SLOTS', 'MOVE', '0-63', 2);
    await until(() => gateway.node.router.view.slotsOf(2).length === 576);
    await tenMoreRounds();
  };
  await Promise.all([...work, disturb().finally(() => (isOver = true))]);
  await expect.poll(() => plain.command('SENTINEL', 'SENTINELS', 'mymaster')).toEqual([]);
});

test('a new user can log in at once, also at a gateway that first meets a config server which lags', async () => {
  await using cluster = await startCluster({ groups: 1, replicas: 0 });
  const leader = cluster.node('config leader');
  const lagging = cluster.node('config 1') === leader ? 'config 2' : 'config 1';
  await cluster.partition([lagging], ['config leader']);
  await cluster.control('USER', 'SET', 'ada', 'on', '>secret', '~*', '+@all');
  const logIn = async ({ port }: { port: number }) => {
    const client = await connect(`redis://ada:secret@127.0.0.1:${port}`);
    expect(await client.command('ACL', 'WHOAMI').finally(() => client.close())).toBe('ada');
  };
  await logIn(cluster);
  const both = [cluster.node(lagging), leader];
  // With the same seed, one of the two orders begins at the server that lags.
  for (const configServers of [both, [...both].reverse()]) {
    await using gateway = await startGateway({ configServers }, realWorld({ random: new Random(1) }));
    await logIn(gateway);
  }
});

test.each([true, false])('a restore never renames the keys of tenants (transparent: %s)', async (transparent) => {
  await using cluster = await startCluster({ groups: 1, replicas: 0, configs: 1 });
  const ctl = ctlOf(`127.0.0.1:${cluster.node('config leader').port}`);
  const folder = makeFolder();
  const [dump, passwordFile] = ['dump', 'password'].map((name) => join(folder, name));
  writeFileSync(passwordFile, 'admin');
  const options = {
    configServers: [cluster.node('config leader')],
    use: [keyPrefix(({ user }) => `{${user}}:`, { transparent })],
  };
  await using open = await startGateway(options);
  await using guarded = await startGateway({ ...options, settings: { 'admin-user': true, requirepass: 'admin' } });
  const plain = await connect(cluster.url);
  await plain.command('SET', '{ada}:kept', 1);
  expect(await ctl(`backups create ${dump}`)).toMatch(/^0 /);
  await plain.command('RENAME', '{ada}:kept', '{ada}:later');
  const restoreAt = ({ port }: { port: number }) => `backups restore ${dump} --flush --proxy 127.0.0.1:${port}`;

  expect(await ctl(restoreAt(open))).toMatch(/^1 .*keyPrefix would rename/);
  expect(await plain.command('KEYS', '*')).toEqual(['{ada}:later']);
  expect(await ctl(`${restoreAt(guarded)} --proxy-password-file ${passwordFile}`)).toMatch(/^0 /);
  expect(await plain.command('KEYS', '*')).toEqual(['{ada}:kept']);
  const admin = await connect(`redis://slotcache-admin:admin@127.0.0.1:${guarded.port}`);
  expect(await admin.command('GET', '{ada}:kept')).toBe('1');
  const lines = [
    'INCR {ada}:kept',
    'PING',
    'LPUSH {ada}:kept x',
    'SELECT 1',
    'GET {ada}:kept',
    'SELECT 0',
    'INCR {ada}:kept',
  ];
  const replies = await admin.pipeline(lines.map((line) => line.split(' ')));
  expect(replies).toEqual([2, 'PONG', expect.any(Error), 'OK', null, 'OK', 3]);
});
