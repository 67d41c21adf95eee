/**
 * Each way in is seen alike: in the list of clients, in the load, in the slow commands and in MONITOR.
 */
import { connect } from 'node:net';
import { describe, expect, onTestFinished, test } from 'vitest';
import { realTimers } from '../../src/base';
import { Client } from '../../src/net';
import { startCluster } from '../../src/public/testing';
import type { ClusterLoad, ClientList } from '../../src/operations';
import type { DataNode } from '../../src/nodes/server';
import { ctlOf } from '../nodes/mirror/stage';

describe.each(['direct', 'cluster'])('a client at a proxy, and a %s client', (way) => {
  async function start() {
    const everyCommand = { 'slowlog-log-slower-than': 0 };
    const cluster = await startCluster({
      configs: 1,
      groups: 1,
      [`${way}Clients`]: true,
      serverSettings: everyCommand,
      proxySettings: everyCommand,
    });
    onTestFinished(() => cluster.stop());
    await cluster.control('USER', 'SET', 'zoë', 'on', '>first', '~*', '+@all');
    await cluster.settled();
    const master = cluster.node('1 master');
    const directPort = way === 'cluster' ? master.port : (master.node.settings.values as any)['direct-port'];
    const open = async (port: number, name: string): Promise<Client> => {
      const client = await Client.connect({ host: '127.0.0.1', port }, realTimers);
      onTestFinished(() => client.close());
      await client.command('HELLO', 2, 'AUTH', 'zoë', 'first', 'SETNAME', name);
      return client;
    };
    const ctl = ctlOf(`127.0.0.1:${cluster.node('config leader').port}`);
    const json = async <Value>(line: string): Promise<Value> => JSON.parse((await ctl(`${line} --json`)).slice(2));
    const [near, far] = [await open(directPort, 'near'), await open(cluster.port, 'far')];
    return { cluster, ctl, directPort, far, json, near, open };
  }

  test('are listed and closed', async () => {
    const { cluster, ctl, far, json, near } = await start();
    await cluster.control('USER', 'SET', 'zoë', '>second');
    await expect
      .poll(() => json<ClientList>('clients'))
      .toMatchObject({
        clients: [
          { way: 'proxy', user: 'zoë', name: 'far', command: 'HELLO', hasOldPassword: true },
          { way, user: 'zoë', name: 'near', command: 'HELLO', hasOldPassword: true },
        ],
        missing: [],
      });
    expect(await ctl('clients --close')).toMatch(/^2 /);
    expect(await ctl('clients --close --name=')).toMatch(/^2 /);
    expect(await ctl('clients --close --user zoë --address 10.0.0.1')).toContain('no connection matches');
    expect(await ctl('clients --close --user zoë --address 127.0.0.1')).toContain('closed 2:');
    for (const client of [near, far]) await expect(client.command('PING')).rejects.toThrow();
  });

  test('are listed by CLIENT LIST at a proxy, and closed by its CLIENT KILL', async () => {
    const { cluster, far, near, open } = await start();
    const operator = await open(cluster.port, 'operator');
    const names = String(await operator.command('CLIENT', 'LIST')).match(/(?<= name=)\w+/g);
    expect(names!.sort()).toEqual(['far', 'near', 'operator']);
    expect(await operator.command('CLIENT', 'KILL', 'USER', 'default', 'NOT-NAME', 'near')).toBe(0);
    expect(await operator.command('CLIENT', 'KILL', 'ID', String(await near.command('CLIENT', 'ID')))).toBe(1);
    expect(await operator.command('CLIENT', 'KILL', 'USER', 'zoë')).toBe(1);
    for (const client of [near, far]) await expect(client.command('PING')).rejects.toThrow();
  });

  test('count once in the load, and are named with their slow commands', async () => {
    const { cluster, far, json, near } = await start();
    const load = async (): Promise<ClusterLoad> => (await json<{ load: ClusterLoad }>('top --interval 0.1')).load;
    await expect.poll(async () => (await load()).missing).toEqual([]);
    await Promise.all([near, far].flatMap((client) => [1, 2, 3].map(() => client.command('INCR', 'shop:cart:7'))));
    await Promise.all([near.command('KEYS', 'near*'), far.command('KEYS', 'far*')]);
    // The commands of the daemons would push these out of the report within a second.
    (cluster.node('1 master').node as DataNode).settings.assign({ 'slowlog-log-slower-than': -1 });
    await expect.poll(load).toMatchObject({
      keys: [{ name: 'shop:cart:7', samples: 6 }],
      prefixes: [{ name: 'shop:cart:', samples: 6 }],
      slow: expect.arrayContaining(
        ['near', 'far'].map((name) => expect.objectContaining({ command: `KEYS ${name}*`, name, user: 'zoë' })),
      ),
    });
  });

  test('are shown once by MONITOR, at a proxy and at the master', async () => {
    const { cluster, directPort, far, near } = await start();
    const texts = await Promise.all([cluster.port, directPort].map(monitorAt));
    await near.command('SET', 'near', '1');
    await far.command('EVAL', 'return 1', 1, 'far');
    await near.command('GET', 'end');
    for (const text of texts) {
      await expect.poll(text).toContain('"end"');
      expect(
        text()
          .match(/"(near|far|SLOTCACHE)"/g)!
          .sort(),
      ).toEqual(['"far"', '"near"']);
    }
  });
});

// Only Linux has further loopback addresses by default.
test.runIf(process.platform === 'linux')('MONITOR shows what a proxy on another host sends about data', async () => {
  const cluster = await startCluster({ configs: 1, groups: 1 });
  onTestFinished(() => cluster.stop());
  await cluster.control('USER', 'SET', 'zoë', 'on', '>first', '~*', '+@all');
  await cluster.settled();
  const text = await monitorAt(cluster.port);
  const link = connect({ host: '127.0.0.1', port: cluster.node('1 master').port, localAddress: '127.0.23.2' });
  onTestFinished(() => void link.destroy());
  link.resume().write('SLOTCACHE LINK\r\nPING\r\nINFO\r\nSET other 1\r\nKEYS end\r\n');
  await expect.poll(text).toContain('"end"');
  expect(text().match(/(?<=\[0 127\.0\.23\.2:\d+] ")\w+/g)).toEqual(['SET', 'KEYS']);
});

test('the admin user is in neither the load nor the slow log of a proxy', async () => {
  const proxySettings = { 'admin-user': 'yes', requirepass: 'secret', 'slowlog-log-slower-than': 0 };
  const cluster = await startCluster({ configs: 1, groups: 1, proxySettings });
  onTestFinished(() => cluster.stop());
  await cluster.control('USER', 'SET', 'zoë', 'on', '>first', '~*', '+@all');
  await cluster.settled();
  const logins = { 'slotcache-admin': 'secret', zoë: 'first' };
  const client = await Client.connect({ host: '127.0.0.1', port: cluster.port }, realTimers);
  onTestFinished(() => client.close());
  const shownKeys = async (): Promise<Set<string>[]> => {
    for (const [user, password] of Object.entries(logins)) {
      await client.command('AUTH', user, password);
      await Promise.all(Array.from({ length: 10 }, () => client.command('GET', `key-of-${password}`)));
    }
    const lists = [await client.command('PROXY', 'HOTKEYS'), await client.command('PROXY', 'SLOWLOG', 100)];
    return lists.map((list) => new Set(String(list).match(/key-of-\w+/g)));
  };
  // Hot keys are forgotten after half a second, which a busy machine may need for the replies.
  await expect.poll(shownKeys).toEqual([new Set(['key-of-first']), new Set(['key-of-first'])]);
});

async function monitorAt(port: number): Promise<() => string> {
  const socket = connect(port, '127.0.0.1');
  onTestFinished(() => void socket.destroy());
  let text = '';
  socket.on('data', (bytes) => (text += bytes)).write('AUTH zoë first\r\nMONITOR\r\n');
  await expect.poll(() => text).toContain('+OK\r\n+OK\r\n');
  return () => text;
}
