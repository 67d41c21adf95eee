/** No server wrote the payloads of the versions 0, 2 and 4 here. They are put together from the formats. */
import { expect, test } from 'vitest';
import { Bytes, Output, Random } from '../../../src/base';
import { NO_EXPIRY, RDB_MODULE } from '../../../src/storage';
import { Dumps } from '../../../src/storage/rdb/dumps';
import { sealPayload } from '../../../src/storage/rdb/payload';
import { ROOT } from '../../../src/values/json/document/reader';
import { rounds } from '../../rounds';
import { rdbString } from '../../storage/rdb/old-forms';
import { emptyKeyspace } from '../../storage/rdb/rdb-files';
import { KEY, openIn, textOf } from './model';

const keyspace = emptyKeyspace();
const database = keyspace.database(0);
const dumps = new Dumps(keyspace);
const document = openIn(keyspace);

const hex = (digits: string): Buffer => Buffer.from(digits.replaceAll(' ', ''), 'hex');
const field = (text: Buffer | string): string => `05${rdbString(Buffer.from(text)).toString('hex')}`;
const cbor = (digits: string): string => field(hex(digits));

function payloadOf(version: number, fields: Buffer): Uint8Array {
  const out = new Output();
  out.constant(Buffer.concat([hex(`07 81 45e25238df912c0${version}`), fields, hex('00')]));
  return sealPayload(out, RDB_MODULE);
}

function restore(payload: Uint8Array): string | null {
  try {
    if (!dumps.open(new Bytes(payload)) || !dumps.restore(Infinity)) return null;
    dumps.store(database, KEY, NO_EXPIRY);
    return openIn(keyspace, document).values.text(ROOT).toString();
  } finally {
    dumps.discard();
    database.delete(KEY);
    keyspace.reclaim(() => false);
  }
}

const VALID: [number, string, string][] = [
  [0, `0220 0201 024080 ${field('a"')} 024040 0202 0201 0210 ${field('1')}`, '{"a\\"":[null,true]}'],
  [0, `024040 0203 0208 0281fffffffffffffffe 0204 040000000000000040 0202 ${field('x')}`, '[-2,2.0,"x"]'],
  [2, `${field('[1]')} 0200`, '[1]'],
  [2, `${field('[1]')} 0201 ${field('key')} ${field('index')}`, '[1]'],
  [3, field('{"a": 1E2}'), '{"a":100.0}'],
  [3, '05 c007', '7'],
  [4, cbor('a2 6162 83f4f5f6 6132 63c3a90a'), '{"b":[false,true,null],"2":"é\\n"}'],
  [4, cbor('84 17 3863 1bffffffffffffffff 3b7fffffffffffffff'), '[23,-100,18446744073709551615,-9223372036854775808]'],
  [4, cbor('84 f94000 f98001 fa3dcccccd fb3fb999999999999a'), '[2.0,-5.960464477539063e-8,0.10000000149011612,0.1]'],
  [
    4,
    cbor('84 d840 42ff01 d845 42feff d846 44feffffff d847 48feffffffffffffff'),
    '[[255,1],[65534],[4294967294],[18446744073709551614]]',
  ],
  [4, cbor('85 d848 41fe d84d 42feff d84e 44feffffff d84f 48feffffffffffffff d848 40'), '[[-2],[-2],[-2],[-2],[]]'],
  [4, cbor('84 d854 42662e d855 44cdcccc3d d856 489a9999999999b93f da00010000 42cd3d'), '[[0.1],[0.1],[0.1],[0.1]]'],
];

test.each(VALID)('version %i with %s is read', (version, fields, text) => {
  expect(restore(payloadOf(version, hex(fields)))).toBe(text);
});

test.each([
  ['an unknown version', 1, field('1')],
  ['a newer version', 5, field('1')],
  ['invalid text', 3, field('{"a":')],
  ['a deep tree', 0, '024040 0201'.repeat(2000)],
  ['deep CBOR', 4, cbor(`${'81'.repeat(128)}01`)],
  ['a length beyond the end', 4, cbor('9bffffffffffffffff 01')],
  ['a name that is a number', 4, cbor('a1 01 01')],
  ['an infinite number', 4, cbor('f97c00')],
  ['invalid UTF-8', 4, cbor('61ff')],
  ['half an element', 4, cbor('d845 4101')],
  ['bytes after the value', 4, cbor('01 01')],
])('a payload with %s is refused', (_what, version, fields) => {
  expect(restore(payloadOf(version, hex(fields)))).toBeNull();
});

test('a damaged payload is refused, or gives a valid document', () => {
  const random = new Random(1);
  for (let round = 0; round < rounds(2000, 20_000); round++) {
    const [version, digits] = VALID[round % VALID.length];
    const fields = hex(digits);
    for (let left = 1 + random.below(3); left > 0; left--) fields[random.below(fields.length)] = random.below(256);
    JSON.parse(restore(payloadOf(version, fields)) ?? 'null');
  }
  expect(keyspace.arena.usedBytes).toBe(0);
});

test.each([1, 5000, 1_100_000])('a document of %i bytes is written as version 3', (length) => {
  const text = textOf(['x'.repeat(length)]);
  openIn(keyspace, document).replace(ROOT, text);
  const payload = Buffer.from(dumps.dump(database, database.peek(KEY), true));
  expect(payload.subarray(0, 11)).toEqual(hex('07 81 45e25238df912c03 05'));
  expect(restore(payload)).toBe(text.toString());
});
