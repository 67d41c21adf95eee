/**
 * A replica that cannot carry out what its master sends stops, says why, and keeps its data readable.
 */
import { createServer, type AddressInfo } from 'node:net';
import { afterEach, expect, it } from 'vitest';
import { CacheError } from '../../../src/base';
import { until } from '../../harness/until';
import { SteppedTime } from '../../sim/stepped-time';
import { rdbFile } from '../../storage/rdb/rdb-files';
import { follow, infoOf, stopLater, OwnPeer, stopAll } from './replicas';

/** A snapshot with one key, which only the module 'ABCDEFGHI' can read. */
const MODULE_RDB = rdbFile(10, [7, 1, 109], [0x81, 0x00, 0x10, 0x83, 0x10, 0x51, 0x87, 0x20, 0x01]);

afterEach(stopAll);

it('stops at a command that fails, and follows again when it is told to', async () => {
  const master = stopLater(await OwnPeer.start());
  const replica = stopLater(await OwnPeer.start({ 'replica-read-only': 'no' }));
  await master.say('SET', 'stays', '1');
  await follow(replica, master);
  await replica.say('SET', 'key', 'of another type');
  await master.say('LPUSH', 'key', 'element');
  await until('the error', async () => (await infoOf(replica, 'slotcache_replication_error')) !== '');
  expect(await infoOf(replica, 'slotcache_replication_error')).toMatch(/WRONGTYPE.*LPUSH/);
  expect(await infoOf(replica, 'master_link_status')).toBe('down');
  expect(await infoOf(replica, 'slave_priority')).toBe('0');
  expect(await infoOf(replica, 'unexpected_error_replies')).toBe('1');
  expect(await replica.say('GET', 'stays')).toBe('1');
  expect(await infoOf(master, 'sync_full')).toBe('1');

  await follow(replica, master);
  expect(await replica.say('LRANGE', 'key', '0', '-1')).toEqual(['element']);
  expect(await infoOf(replica, 'slotcache_replication_error')).toBe('');
  expect(await infoOf(replica, 'slave_priority')).toBe('100');
});

it('keeps its data if it cannot load the snapshot, and does not ask for one each second', async () => {
  const time = new SteppedTime();
  const replica = stopLater(await OwnPeer.start({}, undefined, time.world));
  await replica.say('SET', 'old', '1');
  let snapshots = 0;
  const master = createServer((socket) => {
    socket.on('error', () => undefined);
    socket.on('data', (data) => {
      const text = data.toString('latin1');
      if (text.includes('PSYNC')) {
        snapshots++;
        socket.write(`+FULLRESYNC ${'f'.repeat(40)} 0\r\n$${MODULE_RDB.length}\r\n`);
        socket.write(MODULE_RDB);
      } else if (text.includes('PING')) socket.write('+PONG\r\n');
      else socket.write('+OK\r\n'.repeat(text.split('REPLCONF').length - 1));
    });
  });
  await new Promise<void>((resolve) => master.listen(0, '127.0.0.1', resolve));
  try {
    await replica.say('REPLICAOF', '127.0.0.1', String((master.address() as AddressInfo).port));
    await time.passUntil('the error', async () => (await infoOf(replica, 'slotcache_replication_error')) !== '');
    expect(await infoOf(replica, 'slotcache_replication_error')).toContain("of a module's type");
    expect(await replica.say('GET', 'old')).toBe('1');
    expect(await infoOf(replica, 'loading')).toBe('0');
    await time.pass(5000);
    expect(snapshots).toBe(1);
  } finally {
    master.close();
  }
});

it('loads the snapshot without a file if its disk is full', async () => {
  const master = stopLater(await OwnPeer.start());
  const replica = stopLater(await OwnPeer.start());
  await master.say('SET', 'new', '1');
  await replica.say('SET', 'old', '1');
  const { world } = replica.node;
  let refused = 0;
  const create = (): never => {
    refused++;
    throw new CacheError('FILE_FAILED', 'no space left');
  };
  Object.assign(world, { files: Object.assign(Object.create(world.files) as object, { create }) });
  await follow(replica, master);
  expect([await replica.say('KEYS', '*'), refused]).toEqual([['new'], 1]);
});
