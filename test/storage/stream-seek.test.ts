/**
 * Walks that begin inside a node, and the text of neighbouring IDs, compared with BigInt near the borders of 32 and
 * 64 bits.
 */
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Output } from '../../src/base';
import { Stream } from '../../src/values/stream/stream';
import { StreamId } from '../../src/values/stream/stream-id';
import { bytes, Store } from './store';

const MAX = 2n ** 64n - 1n;

const part = fc
  .tuple(fc.constantFrom(0n, 1000n, 2n ** 31n, 2n ** 32n, 10n ** 13n, 2n ** 53n, 2n ** 63n, MAX), fc.bigInt(-3n, 3n))
  .map(([near, offset]) => (near + offset) & MAX);
/** An ID as one number of 128 bits. */
const anyId = fc.tuple(part, part).map(([ms, sequence]) => (ms << 64n) | sequence);

const textOf = (id: bigint): string => `${id >> 64n}-${id & MAX}`;

function idOf(number: bigint): StreamId {
  const id = new StreamId();
  id.parse(bytes(textOf(number)));
  return id;
}

/** Every third entry has other names than the first. */
function fieldsOf(i: number): string[] {
  return i % 3 === 2 ? ['7', 'x'.repeat(62 + (i % 4))] : ['name', String(10 ** (i % 12) - (i % 2)), '', 'v'.repeat(i)];
}

function append(stream: Stream, id: bigint, fields: readonly string[]): void {
  const ends = fields.map((_, i) => fields.slice(0, i + 1).join('').length);
  const args = { buffer: Buffer.from(fields.join('')), starts: Int32Array.of(0, ...ends), ends: Int32Array.from(ends) };
  stream.append(idOf(id), args, 0, fields.length / 2);
}

test('a walk from any ID has the entries from there on', async () => {
  const store = new Store();
  const stream = new Stream(store.keyspace);
  const key = bytes('stream');
  const someIds = fc.uniqueArray(anyId.filter(Boolean), { minLength: 1, maxLength: 30, size: 'max' });
  await fc.assert(
    fc.property(someIds, (ids) => {
      ids.sort((a, b) => (a < b ? -1 : 1));
      store.delete('stream');
      stream.open(store.database(), key, store.database().peek(key));
      ids.forEach((id, i) => append(stream, id, fieldsOf(i)));
      const entries = ids.map(
        (id, i) =>
          textOf(id) +
          fieldsOf(i)
            .map((text) => `$${text.length}\r\n${text}\r\n`)
            .join(''),
      );
      for (const from of ids.flatMap((id) => [id - 1n, id, BigInt.asUintN(128, id + 1n)])) {
        const out = new Output();
        for (const walk = stream.range(idOf(from), StreamId.max(), false); walk.next();) {
          out.constant(Buffer.from(walk.id.toString()));
          walk.node.writeFields(out);
        }
        expect(out.take().toString()).toBe(entries.filter((_, i) => ids[i] >= from).join(''));
      }
    }),
    { numRuns: 150 },
  );
});

test('the text of an ID does not depend on the one before it', async () => {
  const steps = fc.array(fc.constantFrom(1n, 9n, 99_999n, 10n ** 9n - 1n, 10n ** 9n, 2n ** 31n, 2n ** 32n - 1n, -1n));
  await fc.assert(
    fc.property(part, steps, (ms, all) => {
      for (const step of all) {
        ms = (ms + step) & MAX;
        expect(idOf(ms << 64n).toString()).toBe(`${ms}-0`);
      }
    }),
    { numRuns: 2000 },
  );
});
