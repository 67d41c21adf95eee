import { expect, test } from 'vitest';
import { Bytes } from '../../src/base';
import { Arena } from '../../src/storage/memory/arena';
import { ENCODING_RAW, ENCODING_ROOT, TYPE_FIRST_MODULE, TYPES_MAX } from '../../src/storage/memory/record-kinds';
import { Records, ROOT_BYTES } from '../../src/storage/memory/records';

test('a record keeps each type of a module, with and without a root', () => {
  const records = new Records(new Arena());
  for (let type = TYPE_FIRST_MODULE; type < TYPES_MAX; type++) {
    const record = records.create(Bytes.of('key'), type, ENCODING_RAW, ROOT_BYTES, 5, 7);
    const facts = () => [records.type(record), records.root(record), records.expiry(record), records.access(record)];
    records.stamp(record, ENCODING_ROOT, 6, 8);
    records.setRoot(record, 99);
    expect(facts()).toEqual([type, 99, 6, 8]);
    expect(records.hasFieldExpiries(record)).toBe(false);
    records.forgetRoot(record);
    expect(facts()).toEqual([type, 0, 6, 8]);
  }
});
