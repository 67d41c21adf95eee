/** In a large cluster, a channel costs one subscription, and its messages still arrive from every master. */
import { expect, test } from 'vitest';
import { sum } from '../../../src/base';
import { ClusterView, spread } from '../../../src/slots';
import { connectTo } from '../../harness/daemon';
import { infoOf, type Peer } from '../server/replicas';
import { startPeers, startProxy, viewOver } from './over-tcp';

const NAMES = Array.from({ length: 60 }, (_, i) => `room:${i}`);
const COPIED = 4;

async function start(prepare = async (_peers: Peer[]): Promise<unknown> => null) {
  const peers = await startPeers(5);
  await prepare(peers);
  const proxy = await startProxy(peers, { 'pubsub-copied-max': String(COPIED) });
  const subscriber = proxy.text();
  const channelCounts = () => Promise.all(peers.map(async (peer) => Number(await infoOf(peer, 'pubsub_channels'))));
  /** Each master publishes on each channel, as a script could. */
  async function expectEachOnce(masters = peers, command = 'PUBLISH'): Promise<void> {
    for (const master of masters) {
      await Promise.all([...NAMES, 'unwanted'].map((name) => master.say(command, name, 'text')));
      await master.say(command, NAMES[0], 'end');
      expect((await subscriber.until('end')).match(/\S+(?= text)/g)).toEqual(NAMES);
    }
  }
  return { channelCounts, expectEachOnce, peers, proxy, subscriber };
}

test('further channels are at their owners only, and another proxy counts and lists them', async () => {
  const { channelCounts, expectEachOnce, peers, proxy, subscriber } = await start();
  await subscriber.ask(`SUBSCRIBE ${NAMES.join(' ')}`, ':60');
  // Each master also has the channel of its listeners.
  expect(sum(await channelCounts())).toBe(5 * (COPIED + 1) + NAMES.length - COPIED);
  await expectEachOnce();
  const other = await startProxy(peers);
  const more = [proxy.text(), other.text()];
  for (const client of more) await client.ask('SUBSCRIBE room:50', ':1');
  expect(await other.say(`PUBSUB NUMSUB ${NAMES.join(' ')}`)).toEqual(
    NAMES.flatMap((name, i) => [name, i === 50 ? 3 : 1]),
  );
  expect(((await other.say('PUBSUB CHANNELS')) as string[]).sort()).toEqual([...NAMES].sort());
  expect([await proxy.say('PUBLISH room:50 x'), await proxy.say('PUBLISH unwanted x')]).toEqual([3, 0]);
  for (const client of [...more, subscriber]) await client.ask('UNSUBSCRIBE', ':0');
  expect(await channelCounts()).toEqual([0, 0, 0, 0, 0]);
});

test('shard channels and keyspace events arrive too', async () => {
  const { expectEachOnce, peers, subscriber } = await start();
  await subscriber.ask(`SSUBSCRIBE ${NAMES.join(' ')}`, ':60');
  await expectEachOnce(peers, 'SPUBLISH');
  await subscriber.ask('SUBSCRIBE __keyevent@0__:set', ':1');
  for (const peer of peers) {
    await peer.say('CONFIG', 'SET', 'notify-keyspace-events', 'EA');
    await peer.say('SET', 'changed', '1');
    expect(await subscriber.until('changed')).toBe('*3 message __keyevent@0__:set changed');
  }
});

test('no message is missed while slots change their owners, or the cluster becomes small', async () => {
  const { channelCounts, expectEachOnce, peers, proxy, subscriber } = await start();
  await subscriber.ask(`SUBSCRIBE ${NAMES.join(' ')}`, ':60');
  const counts = await channelCounts();
  const viewOf = (masters: Peer[], epoch: number) =>
    viewOver(
      masters.map((master) => [master]),
      epoch,
    );
  proxy.node.acceptView(viewOf([...peers].reverse(), 2));
  await expectEachOnce();
  await expect.poll(channelCounts).toEqual(counts.reverse());
  proxy.node.acceptView(viewOf(peers.slice(1), 3));
  await expectEachOnce(peers.slice(1));
  await expect.poll(channelCounts).toEqual([0, 60, 60, 60, 60]);
});

test('a master that has just lost its last slots still delivers', async () => {
  const { expectEachOnce, peers, proxy, subscriber } = await start();
  await subscriber.ask(`SUBSCRIBE ${NAMES.join(' ')}`, ':60');
  const { groups, version } = proxy.node.router.view;
  proxy.node.acceptView(new ClusterView({ groups, slots: spread([1, 2, 3, 4]), version: version + 1 }));
  await expectEachOnce(peers.slice(4));
});

test.each(['-slotcache|listen', 'resetchannels &room:* &unwanted &__slotcache:*'])(
  'a master with the rules %s has all subscriptions before they are confirmed',
  async (rules) => {
    const { channelCounts, expectEachOnce, subscriber } = await start(([first]) =>
      first.say('ACL', 'SETUSER', 'default', ...rules.split(' ')),
    );
    await subscriber.ask(`SUBSCRIBE ${NAMES.join(' ')}`, ':60');
    expect((await channelCounts())[0]).toBe(60);
    await expectEachOnce();
  },
);

test('only a proxy can listen, and only to valid slots', async () => {
  const [peer] = await startPeers(1);
  const client = await connectTo(peer.port);
  const listen = (...words: string[]) => client.command('SLOTCACHE', 'LISTEN', ...words);
  await client.command('HELLO', 3);
  await expect(listen('1'.repeat(1024))).rejects.toThrow('NOPERM');
  await client.command('SLOTCACHE', 'LINK');
  await expect(listen('1')).rejects.toThrow('each slot needs a digit');
  await expect(listen('1'.repeat(1024), 'no rule')).rejects.toThrow('a slot rule is');
});
