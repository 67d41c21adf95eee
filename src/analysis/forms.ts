/**
 * Forms: what each RDB type says about a value, apart from the layout of its bytes.
 */
import * as rdb from '../storage';

/** Those of OBJECT ENCODING, and three of older versions of Redis. */
export const ENCODING_NAMES = [...rdb.ENCODING_NAMES, 'ziplist', 'zipmap', 'linkedlist'] as const;
const ZIPLIST = ENCODING_NAMES.indexOf('ziplist');
const ZIPMAP = ENCODING_NAMES.indexOf('zipmap');
export const ENCODING_LINKED_LIST = ENCODING_NAMES.indexOf('linkedlist');

/** Where the head of a packed string has the number of its entries, and in how many bytes. */
interface Packing {
  readonly countAt: number;
  readonly countBytes: number;
}

export interface Form {
  readonly type: number;
  readonly encoding: number;
  /** Null unless the value, or each node of a list, is a packed string. */
  readonly packing: Packing | null;
  /** Entries of a packed string for each element. */
  readonly step: number;
}

/** No count ends later. */
export const PACKED_HEAD_BYTES = 10;

const AS_LISTPACK = { countAt: 4, countBytes: 2 };
const AS_ZIPLIST = { countAt: 8, countBytes: 2 };
const AS_INTSET = { countAt: 4, countBytes: 4 };
const AS_ZIPMAP = { countAt: 0, countBytes: 1 };

function form(type: number, encoding: number, packing: Packing | null = null, step = 1): Form {
  return { type, encoding, packing, step };
}

export const STRING_FORM = form(rdb.TYPE_STRING, rdb.ENCODING_RAW);
const STREAM = form(rdb.TYPE_STREAM, rdb.ENCODING_STREAM);
const SKIPLIST = form(rdb.TYPE_SORTED_SET, rdb.ENCODING_SKIPLIST);
const EXPIRING_HASH = form(rdb.TYPE_HASH, rdb.ENCODING_HASHTABLE_EX);
const EXPIRING_PACKED_HASH = form(rdb.TYPE_HASH, rdb.ENCODING_LISTPACK_EX, AS_LISTPACK, 3);

export const FORMS: Readonly<Record<number, Form | undefined>> = {
  [rdb.RDB_STRING]: STRING_FORM,
  [rdb.RDB_LIST]: form(rdb.TYPE_LIST, ENCODING_LINKED_LIST),
  [rdb.RDB_LIST_ZIPLIST]: form(rdb.TYPE_LIST, ZIPLIST, AS_ZIPLIST),
  [rdb.RDB_LIST_QUICKLIST]: form(rdb.TYPE_LIST, rdb.ENCODING_QUICKLIST, AS_ZIPLIST),
  [rdb.RDB_LIST_QUICKLIST_2]: form(rdb.TYPE_LIST, rdb.ENCODING_QUICKLIST, AS_LISTPACK),
  [rdb.RDB_SET]: form(rdb.TYPE_SET, rdb.ENCODING_HASHTABLE),
  [rdb.RDB_SET_INTSET]: form(rdb.TYPE_SET, rdb.ENCODING_INTSET, AS_INTSET),
  [rdb.RDB_SET_LISTPACK]: form(rdb.TYPE_SET, rdb.ENCODING_LISTPACK, AS_LISTPACK),
  [rdb.RDB_SORTED_SET]: SKIPLIST,
  [rdb.RDB_SORTED_SET_2]: SKIPLIST,
  [rdb.RDB_SORTED_SET_ZIPLIST]: form(rdb.TYPE_SORTED_SET, ZIPLIST, AS_ZIPLIST, 2),
  [rdb.RDB_SORTED_SET_LISTPACK]: form(rdb.TYPE_SORTED_SET, rdb.ENCODING_LISTPACK, AS_LISTPACK, 2),
  [rdb.RDB_HASH]: form(rdb.TYPE_HASH, rdb.ENCODING_HASHTABLE),
  [rdb.RDB_HASH_ZIPMAP]: form(rdb.TYPE_HASH, ZIPMAP, AS_ZIPMAP),
  [rdb.RDB_HASH_ZIPLIST]: form(rdb.TYPE_HASH, ZIPLIST, AS_ZIPLIST, 2),
  [rdb.RDB_HASH_LISTPACK]: form(rdb.TYPE_HASH, rdb.ENCODING_LISTPACK, AS_LISTPACK, 2),
  [rdb.RDB_HASH_METADATA_EARLY]: EXPIRING_HASH,
  [rdb.RDB_HASH_METADATA]: EXPIRING_HASH,
  [rdb.RDB_VALKEY_HASH_2]: EXPIRING_HASH,
  [rdb.RDB_HASH_LISTPACK_METADATA_EARLY]: EXPIRING_PACKED_HASH,
  [rdb.RDB_HASH_LISTPACK_METADATA]: EXPIRING_PACKED_HASH,
  [rdb.RDB_STREAM_LISTPACKS]: STREAM,
  [rdb.RDB_STREAM_LISTPACKS_2]: STREAM,
  [rdb.RDB_STREAM_LISTPACKS_3]: STREAM,
  [rdb.RDB_STREAM_LISTPACKS_4]: STREAM,
  [rdb.RDB_STREAM_LISTPACKS_5]: STREAM,
};
