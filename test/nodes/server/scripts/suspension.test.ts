/**
 * A script that spans many turns is as atomic as a short one: for clients, files and replicas.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';
import { entriesOf } from '../journaled';
import { endAll, StoredNode } from '../persistence/stored-node';
import { follow, infoOf, OwnPeer, stopAll, stopLater, untilEqual } from '../replicas';
import { clientOf, release, suspended, WAIT, within } from './held-script';

const BUSY = 'BUSY Redis is busy running a script. You can only call SCRIPT KILL or SHUTDOWN NOSAVE.';
const KILLED = /^ERR Script killed by user with SCRIPT KILL\.\.\. script: \w+, on @user_\w+:\d\.$/;
const TWO_WRITES = `redis.call('INCR', 'a') ${WAIT} return redis.call('INCR', 'b')`;
const SOON_BUSY = { 'busy-reply-threshold': '1' };

afterEach(stopAll);
afterEach(endAll);

async function start(settings = {}) {
  const peer = stopLater(await OwnPeer.start(settings));
  return { peer, node: peer.node, caller: clientOf(peer.node), other: clientOf(peer.node) };
}

describe('other clients', () => {
  test('wait, and then go before the next command of the caller', async () => {
    const { node, caller, other } = await start();
    const replies = Promise.all([caller('EVAL', TWO_WRITES, '0'), caller('INCR', 'a')]);
    await suspended(node);
    const read = other('MGET', 'a', 'b');
    expect(await within(150, read)).toBe('nothing');
    release(node);
    expect([await read, await replies]).toEqual([
      ['1', '1'],
      [1, 2],
    ]);
  });

  test('get BUSY after the threshold, and can kill a script in a transaction', async () => {
    const { node, caller, other } = await start(SOON_BUSY);
    for (const words of [['MULTI'], ['SET', 'k', '1'], ['EVAL', 'while true do end', '0'], ['INCR', 'k']])
      await caller(...words);
    const exec = caller('EXEC');
    await suspended(node);
    for (const line of ['PING', 'SHUTDOWN', 'FUNCTION KILL', 'FUNCTION STATS'])
      expect(await other(...line.split(' '))).toBe(BUSY);
    expect([await other('MULTI'), await other('GET', 'k'), await other('EXEC')]).toEqual([
      'OK',
      BUSY,
      `EXECABORT Transaction discarded because of: ${BUSY}`,
    ]);
    expect(await other('SCRIPT', 'KILL')).toBe('OK');
    expect(await exec).toMatchObject(['OK', { message: expect.stringMatching(KILLED) }, 2]);
  });

  test('can see and kill a function', async () => {
    const { node, caller, other } = await start(SOON_BUSY);
    await caller('FUNCTION', 'LOAD', "#!lua name=l\nredis.register_function('f', function() while true do end end)");
    const reply = caller('FCALL', 'f', '0', 'x');
    await suspended(node);
    expect(await other('SCRIPT', 'KILL')).toBe(BUSY.replace('SCRIPT', 'FUNCTION'));
    expect(String(await other('FUNCTION', 'STATS'))).toMatch(
      /^running_script,name,f,command,FCALL,f,0,x,duration_ms,\d+,/,
    );
    expect(await other('FUNCTION', 'KILL')).toBe('OK');
    expect(await reply).toMatch(KILLED);
  });

  test('stay blocked, and no key expires or is evicted', async () => {
    const { node, caller, other } = await start({ ...SOON_BUSY, 'maxmemory-policy': 'volatile-lru' });
    const popped = clientOf(node)('BLPOP', 'l', '0');
    await other('PING');
    const script = `redis.call('LPUSH', 'l', 'a') redis.call('SET', 'k', 'v', 'PX', 5) ${WAIT} return {redis.call('LPUSH', 'l', 'b'), redis.call('PTTL', 'k')}`;
    const reply = caller('EVAL', script, '0');
    await suspended(node);
    node.settings.set('maxmemory', ['1'], 'client');
    expect(await other('WATCH', 'k')).toBe('OK');
    expect(await within(250, popped)).toBe('nothing');
    release(node);
    expect([await reply, await popped]).toEqual([
      [2, 5],
      ['l', 'b'],
    ]);
  });
});

test('a transaction is one unit of the journal, even if its client leaves', async () => {
  const { node, caller, other } = await start();
  const chunks: Buffer[] = [];
  node.journal.addReader({ write: (bytes, from, to) => void chunks.push(Buffer.from(bytes.subarray(from, to))) });
  const journal = (): string =>
    entriesOf(Buffer.concat(chunks))
      .map((words) => words.join(' '))
      .join('; ');
  const id = Number(await caller('CLIENT', 'ID'));
  const script = `redis.call('SELECT', 1) ${TWO_WRITES}`;
  for (const words of [['INCR', 'before'], ['MULTI'], ['INCR', 'x'], ['EVAL', script, '0'], ['INCR', 'y'], ['EXEC']])
    void caller(...words);
  await until(() => chunks.length > 0);
  expect(journal()).toBe('SELECT 0; INCR before');
  node.sessions.get(id)!.kill();
  release(node);
  await other('PING');
  expect(journal()).toMatch(
    /^SELECT 0; INCR before; (SELECT \d; )*MULTI; INCR x; SELECT 1; INCR a; INCR b; SELECT 0; INCR y; EXEC$/,
  );
});

describe('files', () => {
  test('have nothing of a script after SHUTDOWN NOSAVE', async () => {
    const settings = { ...SOON_BUSY, dir: makeFolder(), appendonly: 'yes' };
    const stored = await StoredNode.start(settings);
    await stored.say('SET a 5');
    void clientOf(stored.node)('EVAL', TWO_WRITES, '0');
    await suspended(stored.node);
    const other = clientOf(stored.node);
    expect(await other('SCRIPT', 'KILL')).toMatch(/^UNKILLABLE/);
    await other('SHUTDOWN', 'NOSAVE');
    await stored.stop();
    expect(await (await StoredNode.start(settings)).say('MGET a b')).toEqual(['5', null]);
  });

  test('have all of it after a signal to save and stop', async () => {
    const settings = { dir: makeFolder(), save: '3600 1' };
    const stored = await StoredNode.start(settings);
    const reply = clientOf(stored.node)('EVAL', TWO_WRITES, '0');
    await suspended(stored.node);
    expect(stored.node.shutdown()).toBe('waiting');
    release(stored.node);
    await reply;
    await stored.stop();
    expect(await (await StoredNode.start(settings)).say('MGET a b')).toEqual(['1', '1']);
  });

  test.each(['BGSAVE', 'BGREWRITEAOF'])('have all of it once if a %s was due meanwhile', async (command) => {
    const settings = { dir: makeFolder(), appendonly: command === 'BGSAVE' ? 'no' : 'yes' };
    const stored = await StoredNode.start(settings);
    const { persistence } = stored.node;
    const { snapshots } = persistence;
    const caller = clientOf(stored.node);
    for (const words of [['MULTI'], [command], ['EVAL', TWO_WRITES, '0']]) await caller(...words);
    expect(await within(300, caller('EXEC'))).toBe('nothing');
    release(stored.node);
    await until(() => persistence.snapshots > snapshots && !persistence.isSnapshotRunning);
    await stored.stop();
    expect(await (await StoredNode.start(settings)).say('MGET a b')).toEqual(['1', '1']);
  });
});

describe('replicas', () => {
  test.each([
    ['short', "redis.call('INCR', 'a') return redis.call('INCR', 'b')"],
    ['long', TWO_WRITES],
  ])('must have the writes of a %s script before its reply, under write-quorum', async (_, script) => {
    const [master, replica] = [await start({ 'write-quorum': '1', 'write-quorum-timeout': '30000' }), await start()];
    await follow(replica.peer, master.peer);
    await until(async () => (await master.caller('SET', 'k', 'v')) === 'OK');
    // A script on the replica holds the stream back.
    const read = replica.caller('EVAL_RO', `${WAIT} return redis.call('EXISTS', 'a', 'b')`, '0');
    await suspended(replica.node);
    const reply = master.caller('EVAL', script, '0');
    if (script === TWO_WRITES) await suspended(master.node);
    release(master.node);
    expect(await within(200, reply)).toBe('nothing');
    release(replica.node);
    expect([await read, await reply, await replica.other('MGET', 'a', 'b')]).toEqual([0, 1, ['1', '1']]);
  });

  test('get pings meanwhile, but no part of the script', async () => {
    const [master, replica] = [await start({ 'repl-ping-replica-period': '1' }), await start()];
    await follow(replica.peer, master.peer);
    const reply = master.caller('EVAL', TWO_WRITES, '0');
    await suspended(master.node);
    const { offset } = master.node.replication;
    await until(() => replica.node.replication.offset > offset);
    expect(await replica.other('DBSIZE')).toBe(0);
    release(master.node);
    await reply;
    await untilEqual(master.peer, replica.peer);
    expect(await infoOf(master.peer, 'sync_full')).toBe('1');
  });
});
