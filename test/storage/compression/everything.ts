import type { Keyspace } from '../../../src/storage';

/** Makes a node compress after each command, also the values that are short, hot, changed in place, or do not shrink. */
export function compressEverything({ compression, records }: Keyspace): void {
  const replaced = compression.replaced.bind(compression);
  const editable = compression.editable.bind(compression);
  compression.replaced = (database, record, form, bytes) => replaced(database, record, form, bytes, false);
  compression.editable = (database, record) => {
    const plain = editable(database, record);
    if (plain !== 0 && records.hasForms(plain)) compression.added(database, plain);
    return plain;
  };
  compression.converter.takesAll = true;
  compression.attach({ limitBytes: () => 0, savedBytesMax: () => 0, clockMs: () => 0 });
  compression.turn(true);
}
