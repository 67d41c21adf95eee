/**
 * The types, encodings and forms of records, and how they share seven bits of the header (records.ts).
 *
 * The lower three bits are the type, and the upper four the encoding or one of three forms. There are two exceptions:
 *
 * - For the types of modules, the lower bits say whether the value is in the record (6) or has a root (7), and the upper
 *   ones count the types. Only JSON has forms.
 * - A hash in a wide listpack has the lower bits of a stream, which has no forms itself.
 */

/** Value types, in the order of Redis' RDB and TYPE. */
export const TYPE_STRING = 0;
export const TYPE_LIST = 1;
export const TYPE_SET = 2;
export const TYPE_SORTED_SET = 3;
export const TYPE_HASH = 4;
export const TYPE_STREAM = 5;
export const TYPE_FIRST_MODULE = 6;
export const TYPE_JSON = TYPE_FIRST_MODULE + 1;
export const TYPES_MAX = TYPE_FIRST_MODULE + 12;

export const ENCODING_RAW = 0;
export const ENCODING_INT = 1;
export const ENCODING_EMBSTR = 2;
export const ENCODING_LISTPACK = 3;
export const ENCODING_INTSET = 4;
/**
 * From this encoding to ENCODING_ROOT, the value is the address of the collection's root, in 4 bytes: see collection.ts. The only
 * exception is ENCODING_LISTPACK_EX.
 */
export const ENCODING_QUICKLIST = 5;
export const ENCODING_HASHTABLE = 6;
export const ENCODING_SKIPLIST = 7;
export const ENCODING_STREAM = 8;
/** The encodings of hashes whose fields may have expiries: a listpack in the record, and a root. */
export const ENCODING_LISTPACK_EX = 9;
export const ENCODING_HASHTABLE_EX = 10;
/** A value of a module has this encoding if it has a root, and otherwise ENCODING_RAW. */
export const ENCODING_ROOT = 11;
/** No record has these encodings of older versions of Redis, but the values in their files do. */
export const ENCODING_ZIPLIST = 12;
export const ENCODING_ZIPMAP = 13;
export const ENCODING_LINKED_LIST = 14;
/** The listpack of a hash that would be a table in Redis, because it has had a long field or value. */
export const ENCODING_WIDE_LISTPACK = 15;
/** Each change of a compressed listpack costs as much as all its bytes. */
export const WIDE_HASH_BYTES_MAX = 4096;

/** Names of the encodings, as OBJECT ENCODING returns them. */
export const ENCODING_NAMES = [
  'raw',
  'int',
  'embstr',
  'listpack',
  'intset',
  'quicklist',
  'hashtable',
  'skiplist',
  'stream',
  'listpackex',
  'hashtable',
  'raw',
  'ziplist',
  'zipmap',
  'linkedlist',
  'hashtable',
] as const;

export const FORM_PLAIN = 0;
/** The value is plain, and is queued for compression or held as hot. */
export const FORM_WAITING = 13;
/** The value is plain, because it was changed in place. */
export const FORM_EDITED = 14;
export const FORM_COMPRESSED = 15;

export const TYPE_MASK = 0x07;
export const ENCODING_SHIFT = 3;
export const COMPRESSED_BITS = FORM_COMPRESSED << ENCODING_SHIFT;
const MODULE_IN_RECORD = 6;
const MODULE_WITH_ROOT = 7;
const WIDE_HASH_BITS = TYPE_STREAM | (12 << ENCODING_SHIFT);

/** Whether a value with this encoding is the address of a root. */
export function isRooted(encoding: number): boolean {
  return encoding >= ENCODING_QUICKLIST && encoding <= ENCODING_ROOT && encoding !== ENCODING_LISTPACK_EX;
}

/** Returns the seven bits of a plain record. */
export function kindBits(type: number, encoding: number): number {
  if (encoding === ENCODING_WIDE_LISTPACK) return WIDE_HASH_BITS;
  if (type < TYPE_FIRST_MODULE) return type | (encoding << ENCODING_SHIFT);
  return (isRooted(encoding) ? MODULE_WITH_ROOT : MODULE_IN_RECORD) | ((type - TYPE_FIRST_MODULE) << ENCODING_SHIFT);
}

/** These tables are indexed by the first byte of a record. */
export const TYPES = new Uint8Array(256);
export const ENCODINGS = new Uint8Array(256);
export const FORMS = new Uint8Array(256);
export const HAS_FORMS = new Uint8Array(256);

function enter(bits: number, type: number, encoding: number, form: number, hasForms: boolean): void {
  for (const byte of [bits, bits + 128]) {
    TYPES[byte] = type;
    ENCODINGS[byte] = encoding;
    FORMS[byte] = form;
    HAS_FORMS[byte] = Number(hasForms);
  }
}

for (let type = 0; type < TYPES_MAX; type++) {
  for (let encoding = 0; encoding <= ENCODING_ROOT; encoding++) {
    const isKnown = type < TYPE_FIRST_MODULE || encoding === ENCODING_RAW || encoding === ENCODING_ROOT;
    if (isKnown) enter(kindBits(type, encoding), type, encoding, FORM_PLAIN, false);
  }
}

for (const [type, encoding] of [
  [TYPE_STRING, ENCODING_RAW],
  [TYPE_LIST, ENCODING_LISTPACK],
  [TYPE_SET, ENCODING_LISTPACK],
  [TYPE_SORTED_SET, ENCODING_LISTPACK],
  [TYPE_HASH, ENCODING_LISTPACK],
  [TYPE_HASH, ENCODING_WIDE_LISTPACK],
  [TYPE_JSON, ENCODING_RAW],
]) {
  const bits = kindBits(type, encoding);
  enter(bits, type, encoding, FORM_PLAIN, true);
  for (const form of [FORM_WAITING, FORM_EDITED, FORM_COMPRESSED])
    enter((bits & TYPE_MASK) | (form << ENCODING_SHIFT), type, encoding, form, true);
}
