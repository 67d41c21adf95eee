/** The type of hashes. As commands, a hash is HMSET, and HPEXPIREAT for each field that has an expiry. */
import { DEFAULT_LIMITS, ascii, Bytes, type Output } from '../../base';
import { Digest } from '../../storage/digest';
import { fixedWord } from '../../storage/journal';
import { memberBytes, TABLE_ENTRY_BYTES } from '../../storage/memory-usage';
import { blockBytes } from '../../storage/memory/arena';
import { ENCODING_HASHTABLE, TYPE_HASH } from '../../storage/memory/record-kinds';
import { NO_EXPIRY } from '../../storage/memory/records';
import { RDB_VERSION } from '../../storage/rdb/format';
import { beginPart, ELEMENTS_MAX, writeNumber, writeText } from '../../storage/snapshot/command-words';
import { FrozenTable } from '../../storage/snapshot/frozen-table';
import { EXPIRY_BYTES } from '../../storage/structures/members';
import { valueType } from '../../storage/value-type';
import { DICT_ENTRY_BYTES, dictBytes, sdsBytes } from '../redis-memory';
import { Hash } from './hash';
import { encodeField, encodeHead, hashRdb } from './rdb';

const HMSET = fixedWord('HMSET');
const HPEXPIREAT = fixedWord('HPEXPIREAT');
const FIELDS = fixedWord('FIELDS');
/** This is added to the digest of a field with an expiry. */
const FIELD_EXPIRES = ascii('!!hexpire!!');
const view = new Bytes();

export const hashType = valueType({
  name: 'hash',
  tag: TYPE_HASH,
  events: { letter: 'h', names: ['hdel', 'hexpire', 'hexpired', 'hincrby', 'hincrbyfloat', 'hpersist', 'hset'] },
  mayBeEmpty: false,
  cursor: (keyspace, visible) => new Hash(keyspace, visible),
  rdb: hashRdb,
  writeCommands(hash, out) {
    const { keyView, length } = hash;
    let done = 0;
    for (hash.start(); hash.next(); done++) {
      if (done % ELEMENTS_MAX === 0) beginPart(out, HMSET, keyView, 2 * Math.min(length - done, ELEMENTS_MAX));
      writeText(out, hash.name(view));
      writeText(out, hash.value(view));
    }
    if (hash.soonestExpiry === Infinity) return;
    for (hash.start(); hash.next();) {
      if (hash.expiry !== NO_EXPIRY) writeFieldExpiry(out, keyView, hash.name(view), hash.expiry);
    }
  },
  parts: {
    freeze: (hash, limits, source) => (hash.length > limits.elements ? new FrozenTable(source, true) : null),
    encodeHead: (writer, { length, soonestFieldExpiry = Infinity }) => encodeHead(writer, length, soonestFieldExpiry),
    encode: (writer, { soonestFieldExpiry = Infinity }, name, text, expiryAtMs) =>
      encodeField(writer, name, text, expiryAtMs, soonestFieldExpiry),
    writeCommands(out, key, name, text, expiryAtMs) {
      beginPart(out, HMSET, key, 2);
      writeText(out, name);
      writeText(out, text);
      if (expiryAtMs !== NO_EXPIRY) writeFieldExpiry(out, key, name, expiryAtMs);
    },
    rest: null,
  },
  memoryBytes: (hash, samples, encoding) =>
    memberBytes(hash, samples, () => fieldHeadBytes(encoding) + hash.name(view).length + hash.value(view).length),
  digest(hash, into) {
    into.mixNumber(TYPE_HASH);
    for (hash.start(); hash.next();) {
      const field = new Digest();
      field.mix(hash.name(view));
      field.mix(hash.value(view));
      if (hash.expiry !== NO_EXPIRY) field.add(FIELD_EXPIRES);
      into.add(field.bytes);
    }
  },
  *elements(hash, textOf) {
    for (hash.start(); hash.next();) yield `${textOf(hash.name(view))}${textOf(hash.value(view))}${hash.expiry}`;
  },
  estimates: {
    slotcache: {
      part: ({ encoding, length, previousLength }) =>
        blockBytes(fieldHeadBytes(encoding) + previousLength + length) + TABLE_ENTRY_BYTES,
      rest: () => 0,
    },
    redis: {
      part: ({ length, previousLength }) => DICT_ENTRY_BYTES + sdsBytes(previousLength) + sdsBytes(length),
      rest: dictBytes,
    },
    listpack: { since: RDB_VERSION, elementsMax: DEFAULT_LIMITS['hash-max-listpack-entries'], strings: 2, entries: 2 },
  },
});

function fieldHeadBytes(encoding: number): number {
  return encoding === ENCODING_HASHTABLE ? 2 : 2 + EXPIRY_BYTES;
}

function writeFieldExpiry(out: Output, key: Bytes, name: Bytes, expiryAtMs: number): void {
  beginPart(out, HPEXPIREAT, key, 4);
  writeNumber(out, expiryAtMs);
  out.constant(FIELDS);
  writeNumber(out, 1);
  writeText(out, name);
}
