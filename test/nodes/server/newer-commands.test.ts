/**
 * What transcripts cannot show of the commands, policies and events of Redis 8 and Valkey 9: their effects in the journal,
 * their results beside plain models, and all that depends on time.
 */
import { expect, test } from 'vitest';
import { Random } from '../../../src/base';
import { TextClient } from '../../net/text-client';
import { startPeers, startProxy } from '../proxy/over-tcp';
import { rounds } from '../../rounds';
import { contentsOf, entriesOf, JournaledNode, replayed } from './journaled';
import { OwnPeer } from './replicas';

function start(settings: Record<string, string> = {}) {
  const master = new JournaledNode(1, settings);
  const client = master.client();
  const say = (line: string): string => client.say(...line.split(' '));
  const list = (line: string): string[] =>
    say(line)
      .split('\r\n')
      .filter((part) => /^\w/.test(part));
  const expectReplay = (): void => {
    const replica = replayed(master.taken(), 0);
    expect(contentsOf(replica, replica.client())).toEqual(contentsOf(master, client));
  };
  return { master, say, list, expectReplay };
}

test('the new writes propagate commands of Redis 6.2', () => {
  const { master, say, expectReplay } = start();
  for (let i = 0; i < 70; i++) say(`GEOADD g 1.${i} 1 m${i}`);
  say('INCREX n BYFLOAT 0.5 EX 10');
  say('INCREX n BYFLOAT 1');
  say('ZUNIONSTORE z 2 g g WEIGHTS 0.1 0.2 AGGREGATE COUNT');
  say('ZINTERSTORE y 1 g AGGREGATE COUNT AGGREGATE MAX');
  say('GEOSEARCHSTORE g g BYPOLYGON 3 0 0 0 9 9 0 STOREDIST');
  say('HSETEX h NX FIELDS 1 a 1');
  say('RPUSH k a b');
  say('BLMOVEM k l LEFT LEFT 0');
  const names = new Set(entriesOf(master.taken()).map(([name]) => name));
  expect([...names].sort().join(' ')).toBe('DEL EXEC HSET LPOP LPUSH MULTI RPUSH SELECT SET ZADD');
  expectReplay();
});

test.each(['4', '-2'])('LMOVEM agrees with arrays, list-max-listpack-size %s', (size) => {
  const { say, list, expectReplay } = start({ 'list-max-listpack-size': size });
  const random = new Random(1);
  const lists = [Array.from({ length: 90 }, (_, i) => (i % 2 === 0 ? `${i}` : `e${i}`)), []];
  say(`RPUSH 0 ${lists[0].join(' ')}`);
  for (let i = 0; i < rounds(40, 300); i++) {
    const [from, to] = [random.below(2), random.below(2)];
    const [out, into] = [0, 1].map(() => ['LEFT', 'RIGHT'][random.below(2)]);
    const order = ['OBO', 'BULK'][random.below(2)];
    const count = 1 + random.below(90);
    const block = out === 'LEFT' ? lists[from].splice(0, count) : lists[from].splice(-count);
    if (order === 'OBO' && out === into) block.reverse();
    lists[to] = into === 'LEFT' ? [...block, ...lists[to]] : [...lists[to], ...block];
    say(`EXPIRE ${from} 100`);
    expect(list(`LMOVEM ${from} ${to} ${out} ${into} COUNT ${count} ${order}`)).toEqual(block);
    expect([list('LRANGE 0 0 -1'), list('LRANGE 1 0 -1')]).toEqual(lists);
    expect(say(`TTL ${from}`)).not.toBe(':-1\r\n');
  }
  expectReplay();
});

test('SUNIONCARD and SDIFFCARD count what SUNION and SDIFF return', () => {
  const { say, list } = start({ 'set-max-listpack-entries': '8' });
  const random = new Random(1);
  for (let i = 0; i < 200; i++) say(`SADD ${random.below(25)} ${i % 9 === 0 ? 'm' : ''}${random.below(150)}`);
  for (let i = 0; i < rounds(40, 200); i++) {
    const keys = Array.from({ length: 1 + (i % 20) }, () => random.below(30));
    const limit = random.below(2) * random.below(20);
    for (const name of ['SUNION', 'SDIFF']) {
      const count = Math.min(limit || Infinity, list(`${name} ${keys.join(' ')}`).length);
      expect(say(`${name}CARD ${keys.length} ${keys.join(' ')} LIMIT ${limit}`)).toBe(`:${count}\r\n`);
    }
  }
});

test('a polygon finds all its members, also if it is wide or near a pole', () => {
  const { say, list } = start();
  const random = new Random(1);
  const latitudes = [-85, -84, -80, -30, 0, 60, 83, 84, 85];
  const places = Array.from({ length: 240 }, (_, i) => [random.below(360) - 179.5, latitudes[i % 8] + 0.5]);
  places.forEach(([x, y], i) => say(`GEOADD g ${x} ${y} ${i}`));
  for (let i = 0; i < rounds(40, 300); i++) {
    const [west, east] = [0, 1].map(() => random.below(37) * 10 - 180).sort((a, b) => a - b);
    const [south, north] = latitudes.slice(i % 8);
    const inside = places.filter(([x, y]) => x > west && x < east && y > south && y < north);
    const corners = [west, south, west, north, east, north, east, south].join(' ');
    expect(list(`GEOSEARCH g BYPOLYGON 4 ${corners}`), corners).toHaveLength(inside.length);
  }
});

test.each(['allkeys-lrm', 'volatile-lrm'])('%s evicts the key that was changed longest ago', (policy) => {
  const { master, say, list } = start({
    'maxmemory-policy': policy,
    'maxmemory-samples': '64',
    'hash-max-listpack-entries': '0',
  });
  for (const line of ['SET s 1', 'HSET h a 1', 'XADD x 1 a 1', 'XGROUP CREATE x g 0', 'SADD read a']) say(line);
  for (const key of list('KEYS *')) say(`EXPIRE ${key} 1000`);
  master.nowMs += 5000;
  master.node.keyspace.setTime(master.nowMs);
  for (const line of ['INCR s', 'HSET h a 2', 'XREADGROUP GROUP g c STREAMS x >', 'SCARD read', 'SADD read a'])
    say(line);
  expect(['s', 'h', 'x', 'read'].map((key) => say(`OBJECT IDLETIME ${key}`).trim())).toEqual([':0', ':0', ':0', ':5']);
  const { eviction } = master.node.keyspace;
  eviction.makeRoom(eviction.usedBytes - 1, () => false);
  expect(list('KEYS *').sort()).toEqual(['h', 's', 'x']);
});

test.each([
  ['a command', 'DEBUG SET-ACTIVE-EXPIRE 0', 'HMGET h a b'],
  ['the cycle', 'PING', 'PING'],
])('fields that %s finds expired share one event', async (_, before, after) => {
  const peer = await OwnPeer.start({ 'notify-keyspace-events': 'Sh' });
  const [subscriber, client] = [new TextClient(peer.port), new TextClient(peer.port)];
  await subscriber.ask('SUBSCRIBE __subkeyspace@0__:h', ':1');
  await client.ask(`${before}; HSETEX h PX 1 FIELDS 2 a 1 b 2; DEBUG SLEEP 0.005; ECHO slept`, 'slept');
  client.send(`${after}; DEBUG SET-ACTIVE-EXPIRE 1`);
  expect(await subscriber.until('hexpired|')).toMatch(/hexpired\|1:[ab],1:[ab]/);
  await peer.stop();
});

test('a subscriber at the proxy gets the events of fields and of replaced values', async () => {
  const { port, say } = await startProxy(await startPeers(2));
  await say('CONFIG SET notify-keyspace-events EhocSTIV');
  const subscriber = new TextClient(port);
  await subscriber.ask('PSUBSCRIBE __*key*', ':1');
  await say('HSET k a 1 b,c 2');
  await say('SET k v');
  expect((await subscriber.until('type_changed k')).split(/ ?\*4 pmessage \S+ /).slice(1)).toEqual([
    '__keyevent@0__:hset k',
    '__subkeyspace@0__:k hset|1:a,3:b,c',
    '__subkeyevent@0__:hset 1:k|1:a,3:b,c',
    '__subkeyspaceitem@0__:k\na hset',
    '__subkeyspaceitem@0__:k\nb,c hset',
    '__subkeyspaceevent@0__:hset|k 1:a,3:b,c',
    '__keyevent@0__:overwritten k',
    '__keyevent@0__:type_changed k',
  ]);
});

test('permissions and tracking know the keys of the new commands', () => {
  const { say } = start();
  for (const line of ['HELLO 3', 'CLIENT TRACKING ON', 'RPUSH a x', 'SUNIONCARD 1 b', 'SDIFFCARD 1 c']) say(line);
  expect(say('LMOVEM a b LEFT LEFT') + say('PING')).toContain('invalidate\r\n*1\r\n$1\r\nb');
  expect(say('INCREX c') + say('PING')).toContain('invalidate\r\n*1\r\n$1\r\nc');
  say('ACL SETUSER default resetkeys ~a %W~b');
  for (const line of [
    'INCREX b',
    'LMOVEM b a LEFT LEFT',
    'BLMOVEM a c LEFT LEFT 0',
    'SUNIONCARD 2 a b',
    'SDIFFCARD 2 a b',
  ])
    expect(say(line), line).toMatch(/^-NOPERM/);
  expect(say('LMOVEM a b LEFT LEFT')).toBe('_\r\n');
});
