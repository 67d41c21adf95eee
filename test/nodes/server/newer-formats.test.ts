/**
 * Values in the formats of Redis 8.6 and 8.8 and of Valkey 9, as payloads, in files, and in snapshots that arrive in
 * pieces. The payloads are replies to DUMP of redis-server 8.6.2 and 8.8.0 and of valkey-server 9.1.0.
 */
import { afterEach, expect, test } from 'vitest';
import { Bytes } from '../../../src/base';
import { payloadVersion, RdbFeed, RdbLoader } from '../../../src/storage';
import { headerOf } from '../../../src/storage/rdb/versions';
import { until } from '../../harness/until';
import { mended } from '../../storage/rdb/rdb-files';
import { RawReplica } from './raw-replica';
import { OwnPeer, stopAll, stopLater } from './replicas';

const hex = (text: string): Buffer => Buffer.from(text, 'hex');

const STREAM_OF_8_6 = hex(
  '1a0110000000000000000100000000000000011d1d0000000a0001010001010181610200010201000100018162020401ff01' +
    '0101010100000101016701010101000000000000000100000000000000017af89daaa2010000010101637af89daaa2010000' +
    '7af89daaa20100000100000000000000010000000000000001406440640000000d00e1bb288349c5f282',
);
const STREAM_OF_8_8 = hex(
  '1b0110000000000000000100000000000000011d1d0000000a0001010001010181610200010201000100018162020401ff01' +
    '010101010000010101670101010100000000000000010000000000000001e7f89daaa201000001010163e7f89daaa2010000' +
    'e7f89daaa2010000010000000000000001000000000000000100406440640000000e003c2b7358b3a0bd29',
);
const AFTER_XNACK = hex(
  '1b0110000000000000000100000000000000011d1d0000000a0001010001010181610200010201000100018162020401ff01' +
    '01010101000001010167010101010000000000000001000000000000000100000000000000000101016342f99daaa2010000' +
    '42f99daaa2010000000100000000000000010000000000000001406440640000000e002925db29ba81799f',
);
const AFTER_XADD_IDMP = hex(
  '1b0110000001a2aa9df98400000000000000001d1d0000000a0001010001010181610200010201000100018162020401ff01' +
    '81000001a2aa9df9840081000001a2aa9df98400000001004064406401017001016981000001a2aa9df9840001000e0060ec' +
    '56c86fc9f980',
);
const HASH_OF_VALKEY_9 = hex('16020161016200d8c32cbb03000001630164ffffffffffffffff500098355df3b40e6652');

const PENDING = [1, '1-1', '1-1', [['c', '1']]];
const EXPIRIES = ['HPEXPIRETIME', 'k', 'FIELDS', '2', 'a', 'c'];

afterEach(stopAll);

/** A file of the payload's version with its value under the key `k`. */
function fileWith(payload: Buffer): Buffer {
  const header = Buffer.from(headerOf(payloadVersion(new Bytes(payload))));
  return mended(
    Buffer.concat([
      header,
      payload.subarray(0, 1),
      Buffer.from('\x01k'),
      payload.subarray(1, -10),
      Buffer.alloc(9, 0xff),
    ]),
  );
}

function loadByteByByte({ node }: OwnPeer, file: Buffer): void {
  const feed = new RdbFeed();
  const loader = new RdbLoader(node.keyspace, feed, { keepsExpired: true });
  for (let i = 0; i < file.length; i++) {
    feed.feed(file, i, i + 1);
    expect(loader.step(() => false)).toBe(i === file.length - 1);
  }
}

test.each([
  ['a stream of Redis 8.6', STREAM_OF_8_6, ['XPENDING', 'k', 'g'], PENDING],
  ['a stream of Redis 8.8', STREAM_OF_8_8, ['XPENDING', 'k', 'g'], PENDING],
  ['a released entry', AFTER_XNACK, ['XPENDING', 'k', 'g', '-', '+', '1'], [['1-1', '', -1, 1]]],
  ['a producer', AFTER_XADD_IDMP, ['XLEN', 'k'], 1],
  ['a hash of Valkey 9', HASH_OF_VALKEY_9, EXPIRIES, [4102444800000, -1]],
])('%s is read', async (_, payload, question, answer) => {
  const peer = stopLater(await OwnPeer.start());
  await peer.say('RESTORE', 'k', '0', payload);
  expect(await peer.say(...question)).toEqual(answer);
  await peer.say('DEL', 'k');
  loadByteByByte(peer, fileWith(payload));
  expect(await peer.say(...question)).toEqual(answer);
});

test('a newer payload is propagated in version 10', async () => {
  const peer = stopLater(await OwnPeer.start());
  const replica = new RawReplica(peer);
  await replica.join();
  await peer.say('RESTORE', 'k', '0', STREAM_OF_8_8);
  await until(() => replica.received.includes('RESTORE'));
  const stream = replica.received.replaceAll('*1\r\n$4\r\nPING\r\n', '');
  expect(payloadVersion(new Bytes(Buffer.from(stream.slice(0, -2), 'latin1')))).toBe(10);
});

test('Valkey 9 gets a hash with expiries as it writes one itself', async () => {
  const peer = stopLater(await OwnPeer.start());
  await peer.say('RESTORE', 'k', '0', HASH_OF_VALKEY_9);
  const replica = new RawReplica(peer);
  await replica.ask('REPLCONF capa eof version 9.1.0');
  const { snapshot } = await replica.sync();
  expect(snapshot).toMatch(/^VALKEY080/);
  expect(snapshot).toContain(fileWith(HASH_OF_VALKEY_9).toString('latin1').slice(9, -9));
});
