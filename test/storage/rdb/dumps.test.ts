/**
 * DUMP payloads: every value can be restored from its payload. Damaged payloads have no effect and leave no
 * memory allocated.
 */
import * as fc from 'fast-check';
import { describe, expect, test } from 'vitest';
import { Output } from '../../../src/base';
import { Digests, Dumps, ENCODING_LISTPACK, ENCODING_NAMES, NO_EXPIRY } from '../../../src/storage';
import { crc64 } from '../../../src/storage/rdb/crc64';
import { ListpackBuilder } from '../../../src/storage/rdb/listpack-builder';
import { rounds } from '../../rounds';
import { disturbed } from '../packed';
import { bytes, checkDatabase } from '../store';
import { rdbString, streamOf } from './old-forms';
import { range, Values, viewOf } from './values';

const STRING_BYTES_MAX = 2 ** 29;
const VERSION_AT = -10;
const CRC_AT = -8;

const values = new Values();
const keys = values.makeAll();
const { store } = values;
const { keyspace } = store;
const dumps = new Dumps(keyspace);
const otherDumps = new Dumps(keyspace);
const digests = new Digests(keyspace);

function payloadOf(key: string, compresses = true): Buffer {
  return Buffer.from(dumps.dump(store.database(), values.record(key), compresses));
}

/** A payload of this version with a correct CRC, from a type and a value. */
function sealed(body: Buffer, version = 10): Buffer {
  const payload = Buffer.concat([body, Buffer.from([version, version >> 8])]);
  const remainder = new Uint32Array(2);
  crc64(payload, 0, payload.length, remainder);
  return Buffer.concat([payload, Buffer.from(remainder.buffer)]);
}

/** Whether a payload is accepted, which must not depend on how it is opened. Its value is then stored under `copy`. */
function restore(payload: Buffer): boolean {
  expect(dumps.open(viewOf(payload))).toBe(true);
  const isValid = dumps.restore(STRING_BYTES_MAX);
  dumps.discard();
  expect(dumps.openExclusively(viewOf(payload))).toBe(true);
  try {
    expect(dumps.restore(STRING_BYTES_MAX)).toBe(isValid);
    if (!isValid) return false;
    // A snapshot may do this before the key changes.
    otherDumps.dumpInto(new Output(), store.database(), values.record(keys[payload.length % keys.length]), true, 10);
    dumps.moveTo(store.database(), bytes('copy'), NO_EXPIRY);
    return true;
  } finally {
    dumps.discard();
  }
}

function listpackOf(texts: readonly string[]): Buffer {
  const builder = new ListpackBuilder(0);
  for (const text of texts) builder.append(bytes(text));
  return builder.finish().copy();
}

function forget(key: string): void {
  store.delete(key);
  keyspace.reclaim(() => false);
}

describe('a payload', () => {
  test('is written as a reply in the same way on both sides of the size of a chunk', () => {
    const reply = new Output();
    for (let length = 16_360; length < 16_390; length++) {
      store.set('long', 'x'.repeat(length));
      dumps.dumpInto(reply, store.database(), store.record('long'), false, 10);
      const payload = payloadOf('long', false).toString('latin1');
      expect(reply.take().toString('latin1')).toBe(`$${payload.length}\r\n${payload}\r\n`);
    }
    forget('long');
  });

  test.each(keys)('of "%s" is the same as a reply and in a buffer of its own', (key) => {
    const reply = new Output();
    for (const version of [9, 10, 80]) {
      dumps.dumpInto(reply, store.database(), values.record(key), true, version);
      const payload = Buffer.from(dumps.dump(store.database(), values.record(key), true, version)).toString('latin1');
      expect(reply.take().toString('latin1')).toBe(`$${payload.length}\r\n${payload}\r\n`);
    }
  });

  test.each([true, false])('is restored on both sides of the size of the workspace (compressed: %s)', (compresses) => {
    for (let length = 65_515; length < 65_540; length++) {
      const text = 'abcdefghijk'.repeat(6000).slice(0, length);
      store.set('long', text);
      expect(restore(payloadOf('long', compresses))).toBe(true);
      expect(store.get('copy')).toBe(text);
    }
    forget('long');
    forget('copy');
  });

  test.each(keys)('of "%s" restores an equal value', (key) => {
    const before = store.usedBytes;
    const encoding = keyspace.records.encoding(values.record(key));
    for (const compresses of [true, false]) {
      const payload = payloadOf(key, compresses);
      expect(payload.length).toBe(dumps.valueBytes(store.database(), values.record(key), compresses) + 11);
      const reply = new Output();
      dumps.dumpInto(reply, store.database(), values.record(key), compresses, 10);
      expect(reply.take().toString('latin1')).toBe(`$${payload.length}\r\n${payload.toString('latin1')}\r\n`);
      expect(restore(payload)).toBe(true);
      const copy = values.record('copy');
      expect(ENCODING_NAMES[keyspace.records.encoding(copy)]).toBe(ENCODING_NAMES[encoding]);
      const isExact = !['hash', 'hash that expires', 'set', 'packed set'].includes(key);
      if (isExact) expect(payloadOf('copy', compresses).toString('hex')).toBe(payload.toString('hex'));
      if (key !== 'expiring') {
        const digest = digests.ofValue(store.database(), values.record(key));
        expect(digests.ofValue(store.database(), copy)).toBe(digest);
      }
      checkDatabase(store);
      forget('copy');
    }
    expect(store.usedBytes).toBe(before);
  });

  test.each(keys)('of "%s" in version 9 restores an equal value', (key) => {
    const payload = Buffer.from(dumps.dump(store.database(), values.record(key), true, 9));
    expect(payload.readUInt16LE(payload.length + VERSION_AT)).toBe(key.endsWith('that expires') ? 12 : 9);
    expect(restore(payload)).toBe(true);
    const digest = digests.ofValue(store.database(), values.record(key));
    if (key !== 'expiring') expect(digests.ofValue(store.database(), values.record('copy'))).toBe(digest);
    checkDatabase(store);
    forget('copy');
  });

  test('with an unsupported version or a wrong CRC is not opened', () => {
    const payload = payloadOf('string 0');
    for (let i = 0; i < payload.length; i++) {
      const damaged = Buffer.from(payload);
      damaged[i] ^= 1;
      expect(dumps.open(viewOf(damaged))).toBe(false);
    }
    for (let length = 0; length < payload.length; length++) {
      expect(dumps.open(viewOf(payload.subarray(0, length)))).toBe(false);
    }
    const body = payload.subarray(0, VERSION_AT);
    expect([1, 10, 14, 80, 15, 0x100].map((version) => dumps.open(viewOf(sealed(body, version))))).toEqual([
      true,
      true,
      true,
      true,
      true,
      false,
    ]);
  });

  test('must end where its value ends', () => {
    for (const key of keys) {
      const body = payloadOf(key).subarray(0, VERSION_AT);
      expect(restore(sealed(Buffer.concat([body, Buffer.from([0])])))).toBe(false);
      expect(restore(sealed(body.subarray(0, -1)))).toBe(false);
      expect(store.get('copy')).toBe(null);
    }
  });

  test('with lengths beyond its end allocates no memory', () => {
    const huge = Buffer.from([0x81, 0, 0, 0, 0x10, 0, 0, 0, 0]);
    const long = Buffer.from([0x80, 0x7f, 0xff, 0xff, 0xff]);
    const before = store.usedBytes;
    for (const type of Array.from({ length: 256 }, (_, i) => i)) {
      for (const rest of [huge, long, Buffer.concat([Buffer.from([0xc3, 1]), long, Buffer.from([0])])]) {
        expect(restore(sealed(Buffer.concat([Buffer.from([type]), rest])))).toBe(false);
        expect(restore(sealed(Buffer.concat([Buffer.from([type]), rest, rest, rest])))).toBe(false);
      }
    }
    keyspace.reclaim(() => false);
    expect(store.usedBytes).toBe(before);
  });
});

describe('a packed collection with a duplicate name', () => {
  const names = range(300).map((i) => (i % 3 === 0 ? String(i) : `name ${i}`));
  const withScores = names.flatMap((name, i) => [name, String(i)]);
  const forms = [
    { name: 'hash', type: 16, step: 2, elements: withScores },
    { name: 'sorted set', type: 17, step: 2, elements: withScores },
    { name: 'set', type: 20, step: 1, elements: names },
  ];

  test.each(forms)('is refused: a $name, whatever the limits', ({ type, step, elements }) => {
    const before = store.usedBytes;
    const limits = { ...keyspace.limits };
    for (const limit of [10, 1000]) {
      for (const name of ['hash', 'set', 'zset'] as const) keyspace.limits[`${name}-max-listpack-entries`] = limit;
      for (const count of [3, 40, 300]) {
        const some = elements.slice(0, count * step);
        for (const [first, second] of [
          [0, count - 1],
          [1, 2],
          [count - 2, count - 1],
        ]) {
          const twice = [...some];
          twice[second * step] = twice[first * step];
          expect(restore(sealed(Buffer.concat([Buffer.from([type]), rdbString(listpackOf(twice))]), 11))).toBe(false);
        }
        expect(restore(sealed(Buffer.concat([Buffer.from([type]), rdbString(listpackOf(some))]), 11))).toBe(true);
        const isPacked = keyspace.records.encoding(values.record('copy')) === ENCODING_LISTPACK;
        expect(isPacked).toBe(count <= limit);
        forget('copy');
        expect(store.usedBytes).toBe(before);
      }
    }
    Object.assign(keyspace.limits, limits);
  });
});

test.each(keys)('a copy of "%s" is independent', (key) => {
  const before = store.usedBytes;
  const payload = payloadOf(key);
  const digest = digests.ofValue(store.database(), values.record(key));
  store.database().putCopy(bytes('copy'), values.record(key));
  expect(digests.ofValue(store.database(), values.record('copy'))).toBe(digest);
  expect(payloadOf('copy').length).toBe(payload.length);
  values.use('copy');
  expect(payloadOf(key)).toEqual(payload);
  forget('copy');
  expect(store.usedBytes).toBe(before);
});

test('streams of three versions of Redis are read', () => {
  for (const type of [15, 19, 21] as const) {
    const body = streamOf(type);
    expect(restore(sealed(body, 11))).toBe(true);
    expect(payloadOf('copy').subarray(0, VERSION_AT)).toEqual(streamOf(19));
    for (let length = 0; length < body.length; length++)
      expect(restore(sealed(body.subarray(0, length), 11))).toBe(false);
    forget('copy');
  }
});

test('a stream with inconsistent groups is refused', () => {
  const body = streamOf(19);
  const idAt = body.length - 16;
  const consumer = body.subarray(idAt - 1 - 8 - 2);
  const changed = (at: number, byte: number): Buffer =>
    Buffer.concat([body.subarray(0, at), Buffer.from([byte]), body.subarray(at + 1)]);
  const wrong = [
    // An entry that is pending for no consumer, only for a consumer, or for two.
    changed(idAt - 1, 0).subarray(0, idAt),
    changed(body.length - 1, 9),
    Buffer.concat([changed(idAt - 1, 2), body.subarray(idAt)]),
    Buffer.concat([
      changed(body.length - consumer.length - 1, 2),
      consumer.subarray(0, 1),
      Buffer.from('d'),
      consumer.subarray(2),
    ]),
    // Two consumers of the same name.
    Buffer.concat([changed(body.length - consumer.length - 1, 2), consumer.subarray(0, 10), Buffer.from([0])]),
  ];
  for (const each of wrong) expect(restore(sealed(each))).toBe(false);
  const another = [consumer.subarray(0, 1), Buffer.from('d'), consumer.subarray(2, 10), Buffer.from([0])];
  expect(restore(sealed(Buffer.concat([changed(body.length - consumer.length - 1, 2), ...another])))).toBe(true);
  forget('copy');
});

describe('a damaged payload', () => {
  const isWhole = (payload: Buffer): boolean => payload.length > -VERSION_AT;

  test.each(keys)('of "%s" is refused or yields a usable value', async (key) => {
    const before = store.usedBytes;
    const bodies = [true, false].map((compresses) => payloadOf(key, compresses).subarray(0, VERSION_AT));
    await fc.assert(
      fc.property(fc.constantFrom(...bodies), fc.array(disturbed, { minLength: 1, maxLength: 3 }), (body, disturbs) => {
        const payload = sealed(
          disturbs.reduce<Buffer>((damaged, disturb) => disturb(damaged), Buffer.from(body)),
          11,
        );
        if (!isWhole(payload)) return;
        if (restore(payload)) {
          digests.ofValue(store.database(), values.record('copy'));
          const again = payloadOf('copy');
          expect(restore(again)).toBe(true);
          values.use('copy');
          forget('copy');
        }
        expect(store.get('copy')).toBe(null);
        keyspace.reclaim(() => false);
        expect(store.usedBytes).toBe(before);
      }),
      { numRuns: rounds(40, 400) },
    );
  });

  test('that combines parts of two payloads is refused or yields a usable value', async () => {
    const before = store.usedBytes;
    const bodies = keys.map((key) => payloadOf(key, false).subarray(0, VERSION_AT));
    const body = fc.constantFrom(...bodies);
    await fc.assert(
      fc.property(body, body, fc.nat(), fc.nat(), fc.nat(21), (first, second, from, to, type) => {
        const head = first.subarray(0, from % (first.length + 1));
        const tail = second.subarray(to % (second.length + 1));
        const spliced = Buffer.concat([head, tail]);
        for (const each of [spliced, Buffer.concat([Buffer.from([type]), spliced.subarray(1)])]) {
          if (restore(sealed(each, 11))) {
            payloadOf('copy');
            values.use('copy');
            forget('copy');
          }
          const forged = sealed(each);
          expect(dumps.open(viewOf(forged.fill(0, forged.length + CRC_AT)))).toBe(false);
        }
        keyspace.reclaim(() => false);
        expect(store.usedBytes).toBe(before);
      }),
      { numRuns: rounds(500, 5000) },
    );
  });
});
