/**
 * `write-quorum`, WAIT and WAITAOF with real replicas: a redis-server that is stopped and continued, and a data node
 * with an append-only file.
 */
import { afterEach, describe, expect, it } from 'vitest';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { until } from '../../harness/until';
import { follow, infoOf, stopLater, OwnPeer, RedisPeer, stopAll, untilEqual, type Peer } from './replicas';

afterEach(stopAll);

/** A master with a write-quorum of one replica and this timeout. */
async function masterOf(replica: Peer, timeoutMs: number): Promise<OwnPeer> {
  const settings = { 'write-quorum': '1', 'write-quorum-timeout': String(timeoutMs) };
  const master = stopLater(await OwnPeer.start(settings));
  await expect(master.say('SET', 'a', '0')).rejects.toThrow('Nothing was written: 0 replicas online');
  await follow(replica, master);
  await until('the replica', async () => (await infoOf(master, 'slave0')).includes('state=online'));
  return master;
}

describe.skipIf(oracleVersion === null)('a redis-server as replica', () => {
  it('has a write before its reply leaves; while it is stopped, the reply is an error; then it continues', async () => {
    const replica = stopLater(await RedisPeer.start());
    const master = await masterOf(replica, 300);
    for (let i = 1; i <= 20; i++) {
      expect(await master.say('INCR', 'a')).toBe(i);
      expect(await replica.say('GET', 'a')).toBe(String(i));
    }
    const processId = Number(await infoOf(replica, 'process_id'));
    process.kill(processId, 'SIGSTOP');
    await expect(master.say('INCR', 'a')).rejects.toThrow('by 0 of 1 online replicas');
    const both = [master.say('INCR', 'a'), master.say('GET', 'a')];
    await Promise.all(both.map((reply) => expect(reply).rejects.toThrow('UNKNOWNOUTCOME')));
    const answered = master.say('INCR', 'a');
    process.kill(processId, 'SIGCONT');
    expect(await answered).toBe(23);
    expect(await replica.say('GET', 'a')).toBe('23');
    await untilEqual(master, replica);
  });

  it('ends the wait at once when it dies', async () => {
    const replica = await RedisPeer.start();
    const master = await masterOf(replica, 60_000);
    process.kill(Number(await infoOf(replica, 'process_id')), 'SIGSTOP');
    const lost = master.say('INCR', 'a').catch((error: Error) => error.message);
    await replica.stop();
    expect(await lost).toMatch(/^UNKNOWNOUTCOME Done here/);
    await expect(master.say('INCR', 'a')).rejects.toThrow('Nothing was written');
    await expect(master.say('GET', 'a')).rejects.toThrow('has made or seen');
    expect(await master.say('GET', 'b')).toBe(null);
  });
});

describe('a data node as replica', () => {
  it('acknowledges, and syncs when WAITAOF waits for that', async () => {
    const replica = stopLater(await OwnPeer.start({ appendonly: 'yes', appendfsync: 'no' }));
    const master = await masterOf(replica, 5000);
    const writes = Array.from({ length: 200 }, (_, i) => master.say('SET', `k${i}`, String(i)));
    expect(await Promise.all(writes)).toEqual(writes.map(() => 'OK'));
    expect(await replica.say('DBSIZE')).toBe(200);
    expect(await master.say('WAIT', '1', '0')).toBe(1);
    expect(await master.say('WAITAOF', '0', '1', '10000')).toEqual([0, 1]);
    await replica.say('CONFIG', 'SET', 'appendonly', 'no');
    expect(await master.say('SET', 'b', '1')).toBe('OK');
    expect(await master.say('WAITAOF', '0', '1', '200')).toEqual([0, 0]);
  });
});
