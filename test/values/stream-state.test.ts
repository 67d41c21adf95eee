/** Released entries and idempotent producers: their timing, their memory, and the ways on which a stream travels. */
import { expect, test } from 'vitest';
import { Bytes, Output } from '../../src/base';
import { RELEASES } from '../../src/parts/replication';
import { Downgrader } from '../../src/nodes/server/replication/downgrader';
import { payloadVersion, RdbFeed, RdbFormat, RdbLoader, SnapshotWalk } from '../../src/storage';
import { sealPayload } from '../../src/storage/rdb/payload';
import { CommandFormat } from '../../src/storage/snapshot/command-format';
import type { SnapshotFormat } from '../../src/storage/snapshot/format';
import { TransferFormat } from '../../src/storage/snapshot/transfer-format';
import { Stream } from '../../src/values';
import { contentsOf, entriesOf, JournaledNode, replayed } from '../nodes/server/journaled';

const MS = 1_700_000_000_000;
const CLAIM = 'XREADGROUP GROUP g b CLAIM 500 BLOCK 0 STREAMS s >';

function speaker(of: JournaledNode) {
  const client = of.client();
  return (...lines: string[]) => lines.map((line) => client.say(...line.split(' '))).at(-1)!;
}

function filled(entries: number): JournaledNode {
  const leader = new JournaledNode(1, { 'stream-node-max-entries': '2' });
  speaker(leader)(
    'XGROUP CREATE s g 0 MKSTREAM',
    'XCFGSET s IDMP-DURATION 7 IDMP-MAXSIZE 50',
    ...Array.from({ length: entries }, (_, i) => `XADD s IDMP p${i % 2} i${i} * f v`),
    'XADD s IDMP p0 i0 * f v',
    'XREADGROUP GROUP g a STREAMS s >',
    'XADD empty IDMPAUTO p MAXLEN 0 * f v',
  );
  return leader;
}

function payloadOf(of: JournaledNode, key: string): string {
  return speaker(of)(`DUMP ${key}`)
    .replace(/^.*\r\n/, '')
    .slice(0, -2);
}

/** The stream changes after the walk has begun. */
function walked(of: JournaledNode, format: SnapshotFormat): Buffer {
  const walk = new SnapshotWalk(of.node.keyspace, format);
  speaker(of)('XCFGSET empty IDMP-MAXSIZE 1', `XNACK s g SILENT IDS 1 ${MS}-3`);
  walk.run(() => false);
  return walk.out.take();
}

const fileOf = (of: JournaledNode) =>
  walked(of, new RdbFormat(of.node.keyspace, { aux: [], compresses: true, functions: [], version: 10 }));

const WAYS: Record<string, (leader: JournaledNode) => JournaledNode> = {
  journal: (leader) => replayed(leader.taken(), 0),
  rewrite: (leader) => replayed(walked(leader, new CommandFormat(leader.node.keyspace, [])), 0),
  move: (leader) => replayed(walked(leader, new TransferFormat(leader.node.keyspace)), 0),
  file(leader) {
    const follower = new JournaledNode();
    const file = Buffer.concat([fileOf(leader), Buffer.alloc(8)]);
    const feed = new RdbFeed();
    feed.feed(file, 0, file.length);
    new RdbLoader(follower.node.keyspace, feed, { keepsExpired: true }).step(() => false);
    return follower;
  },
  copy(leader) {
    speaker(leader)('COPY s t', 'RENAME t s');
    return leader;
  },
};

test.each(Object.keys(WAYS))('a %s keeps everything', (way) => {
  for (const entries of [4, 20]) {
    const leader = filled(entries);
    speaker(leader)(`XNACK s g FATAL IDS 3 ${MS}-2 ${MS}-0 ${MS}-1`, `XDEL s ${MS}-0`);
    const before = contentsOf(leader, leader.client());
    const follower = WAYS[way](leader);
    const say = speaker(follower);
    expect(contentsOf(follower, follower.client())).toEqual(before);
    expect(say('XADD s IDMP p0 i0 * f v')).toContain(`${MS}-0`);
    expect(say('XADD empty IDMPAUTO p * f v')).toContain(`${MS}-0`);
    expect(say(CLAIM).match(/-\d/g)).toEqual(['-2', '-1']);
  }
});

test('files and payloads have the oldest version that holds the streams', () => {
  const leader = new JournaledNode();
  const say = speaker(leader);
  const versionsAfter = (...lines: string[]) => {
    say(...lines);
    const payload = new Bytes(Buffer.from(payloadOf(leader, 'x'), 'latin1'));
    return [payloadVersion(payload), Number(fileOf(leader).toString('latin1', 5, 9))];
  };
  const create = ['XADD x 1 f v', 'XGROUP CREATE x g 0', 'XREADGROUP GROUP g a CLAIM 0 STREAMS x >'];
  expect(versionsAfter(...create)).toEqual([10, 10]);
  expect(versionsAfter('XNACK x g FAIL IDS 1 1')).toEqual([14, 14]);
  expect(versionsAfter('XACK x g 1')).toEqual([10, 10]);
  expect(versionsAfter('XADD x IDMP p i * f v')).toEqual([13, 13]);
  for (const removal of ['DEL x', 'FLUSHALL'])
    expect(versionsAfter('XADD x IDMP p i * f v', 'XNACK x g FAIL IDS 1 1 FORCE', removal, ...create)).toEqual([
      10, 10,
    ]);
});

test('a receipt expires, and its memory returns without a command', () => {
  const leader = filled(40);
  const { keyspace } = leader.node;
  const say = speaker(leader);
  leader.nowMs += 6999;
  expect(say('XADD s IDMP p0 i0 * f v')).toContain(`${MS}-0`);
  leader.nowMs++;
  expect(say('XADD s IDMP p0 i0 * f v')).toContain(`${MS + 7000}-0`);
  const before = keyspace.arena.usedBytes;
  new Stream(keyspace).producers.sweep(() => false);
  expect(keyspace.arena.usedBytes).toBeLessThan(before - 20 * 40);
  // The clock of this replica is behind, so it still has the first receipt.
  expect(speaker(replayed(leader.taken(), 0))('XADD s IDMP p0 i0 * f v')).toContain(`${MS + 7000}-0`);
  say(`XNACK s g FAIL IDS 2 ${MS}-1 ${MS}-2`, 'XREADGROUP GROUP g b COUNT 1 CLAIM 0 STREAMS s >', 'DEL s empty');
  keyspace.reclaim(() => false);
  expect(keyspace.arena.usedBytes).toBe(0);
});

test('a damaged payload is refused or gives a usable stream, and leaves nothing behind', () => {
  const leader = filled(2);
  const { keyspace } = leader.node;
  const client = leader.client();
  const say = speaker(leader);
  say(`XNACK s g FAIL IDS 2 ${MS}-1 ${MS}-0`);
  const body = Buffer.from(payloadOf(leader, 's').slice(0, -10), 'latin1');
  say('DEL s empty');
  for (let at = body.indexOf('\x01g'); at < body.length; at++) {
    const out = new Output();
    out.constant(body.map((byte, i) => (i === at ? byte ^ 1 : byte)));
    const reply = client.say('RESTORE', 's', '0', Buffer.from(sealPayload(out, body[0], 14)).toString('latin1'));
    expect(reply).toMatch(/^\+OK|Bad data format/);
    if (reply === '+OK\r\n') expect(client.say('RESTORE', 't', '0', payloadOf(leader, 's'))).toBe(reply);
    say('XREADGROUP GROUP g b CLAIM 0 STREAMS s >', 'DEL s t');
    keyspace.reclaim(() => false);
    expect(keyspace.streams.rdbVersion).toBe(0);
  }
});

test('a stream takes the settings when it is created', () => {
  const say = speaker(new JournaledNode(1, { 'stream-idmp-duration': '86400' }));
  say('XADD a * f v', 'CONFIG SET stream-idmp-maxsize 10000', 'XADD b * f v');
  expect(say('XINFO STREAM a')).toContain(':86400\r\n$12\r\nidmp-maxsize\r\n:100\r');
  expect(say('XINFO STREAM b')).toContain(':86400\r\n$12\r\nidmp-maxsize\r\n:10000\r');
});

test('a blocked CLAIM ends when an entry has been idle for long enough', () => {
  const leader = filled(1);
  const { blocking, keyspace } = leader.node;
  const waiter = leader.client();
  const waitsAt = (ms: number) => {
    leader.nowMs = MS + ms;
    keyspace.setTime(leader.nowMs);
    blocking.checkRetries();
    blocking.serve();
    return waiter.waits;
  };
  waiter.say(...CLAIM.split(' '));
  expect(waitsAt(499)).toBe(true);
  speaker(leader)(`XCLAIM s g a 0 ${MS}`);
  expect([500, 998, 999].map(waitsAt)).toEqual([true, true, false]);
});

test.each([`XNACK s g FAIL IDS 1 ${MS}`, `XCLAIM s g a 0 ${MS} IDLE 500`])('a blocked CLAIM ends with %s', (line) => {
  const leader = filled(1);
  const waiter = leader.client();
  waiter.say(...CLAIM.split(' '));
  speaker(leader)(line);
  expect(waiter.waits).toBe(false);
});

test('an older replica gets no newer command, and the others lose no receipt', () => {
  const leader = new JournaledNode();
  const source = new JournaledNode();
  speaker(source)('XADD s IDMP p i * f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g a STREAMS s >');
  let disconnections = 0;
  leader.node.downgrader = new Downgrader(
    leader.node,
    RELEASES.find(({ name }) => name === 'Redis 7.4')!,
    () => disconnections++,
  );
  leader.client().say('RESTORE', 's', '0', payloadOf(source, 's'));
  const say = speaker(leader);
  say('XADD t 1 f v', 'XCFGSET t IDMP-MAXSIZE 3', 'XADD t IDMPAUTO p * f v', `XIDMPRECORD t p i ${MS}`);
  const names = new Set(entriesOf(leader.taken()).map(([name]) => name));
  expect(names).toEqual(new Set(['SELECT', 'MULTI', 'EXEC', 'RESTORE', 'XADD', 'XACK']));
  const follower = replayed(leader.taken(), 0);
  expect(contentsOf(follower, follower.client())).toEqual(contentsOf(leader, leader.client()));
  expect(disconnections).toBe(0);
  say(`XNACK s g FAIL IDS 1 ${MS}`);
  expect(disconnections).toBe(1);
});

test('MAXCOUNT and MAXSIZE limit all streams together, and only what is returned becomes pending', () => {
  const say = speaker(new JournaledNode());
  say('XADD a 1 f v', 'XADD a 2 f v', 'XADD a 3 f v', 'XGROUP CREATE a g 0', 'COPY a b', 'COPY a c');
  const read = (line: string) =>
    say(line)
      .match(/^[abc]|\d(?=-)/gm)
      ?.join('');
  expect(read('XREAD COUNT 2 MAXCOUNT 3 STREAMS a b c 0 0 0')).toBe('a12b1');
  expect(read('XREAD MAXSIZE 1 STREAMS a b 3 0')).toBe('b1');
  expect(read('XREAD MAXSIZE 130 STREAMS a b c 0 0 0')).toBe('a123b1');
  expect(read('XREADGROUP GROUP g x MAXCOUNT 4 STREAMS a b c > > >')).toBe('a123b1');
  expect(read('XREADGROUP GROUP g x STREAMS a b c 0 0 0')).toBe('a123b1c');
  expect(read('XREADGROUP GROUP g x MAXSIZE 1 STREAMS a b 0 0')).toBe('a1');
  expect(read('XREADGROUP GROUP g y MAXCOUNT 2 CLAIM 0 STREAMS b c > >')).toBe('b12');
  expect(say('XREAD COUNT 2 MAXCOUNT 1 STREAMS a 0')).toContain('MAXCOUNT must be greater than or equal to COUNT');
  for (const option of ['MAXCOUNT', 'MAXSIZE'])
    expect(say(`XREAD ${option} 0 STREAMS a 0`)).toContain(`${option} must be a positive integer`);
});
