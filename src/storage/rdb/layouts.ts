/**
 * Layouts: describe the data that follows the type of an item in an RDB, so that item-scanner.ts can skip
 * items without decoding them. A layout has one character for each part:
 *
 *   S  string    L  length    T  score as text    1 4 8  that many bytes    I  id of 16 bytes    H  header of the file
 *   (…)  a length, followed by that many repetitions of the content in parentheses
 *
 * For all items except opcodes, the first string is the name of the key. For unknown types, only this string
 * is known. The layouts must match what decode.ts, decode-stream.ts and loader.ts read. Tests check this by
 * feeding files byte by byte.
 */
import {
  OPCODE_AUX,
  OPCODE_DATABASE,
  OPCODE_END,
  OPCODE_EXPIRY_MS,
  OPCODE_EXPIRY_SECONDS,
  OPCODE_FREQUENCY,
  OPCODE_FUNCTION,
  OPCODE_FUNCTION_EARLY,
  OPCODE_IDLE,
  OPCODE_MODULE_AUX,
  OPCODE_RESIZE,
  OPCODE_SLOT_INFO,
  RDB_HASH,
  RDB_HASH_LISTPACK,
  RDB_HASH_LISTPACK_METADATA,
  RDB_HASH_LISTPACK_METADATA_EARLY,
  RDB_HASH_METADATA,
  RDB_HASH_METADATA_EARLY,
  RDB_HASH_ZIPLIST,
  RDB_HASH_ZIPMAP,
  RDB_LIST,
  RDB_LIST_QUICKLIST,
  RDB_LIST_QUICKLIST_2,
  RDB_LIST_ZIPLIST,
  RDB_MODULE,
  RDB_MODULE_EARLY,
  RDB_SET,
  RDB_SET_INTSET,
  RDB_SET_LISTPACK,
  RDB_SORTED_SET,
  RDB_SORTED_SET_2,
  RDB_SORTED_SET_LISTPACK,
  RDB_SORTED_SET_ZIPLIST,
  RDB_STREAM_LISTPACKS,
  RDB_STREAM_LISTPACKS_2,
  RDB_STREAM_LISTPACKS_3,
  RDB_STREAM_LISTPACKS_4,
  RDB_STREAM_LISTPACKS_5,
  RDB_STRING,
  RDB_VALKEY_HASH_2,
  RDB_VERSION_CHECKSUM,
} from './format';
import { typeIn } from './versions';

/** The layout of the file header. */
export const HEADER_LAYOUT = 'H';

const TYPES = 256;
/** Types whose value is a single string. */
const OF_ONE_STRING = [
  RDB_STRING,
  RDB_HASH_ZIPMAP,
  RDB_HASH_ZIPLIST,
  RDB_HASH_LISTPACK,
  RDB_HASH_LISTPACK_METADATA_EARLY,
  RDB_LIST_ZIPLIST,
  RDB_SET_INTSET,
  RDB_SET_LISTPACK,
  RDB_SORTED_SET_ZIPLIST,
  RDB_SORTED_SET_LISTPACK,
];

/** The layouts of all types and opcodes of a version, by their first byte. */
export function layoutsOf(version: number): string[] {
  const layouts: Record<number, string> = {};
  for (const type of OF_ONE_STRING) layouts[type] = 'SS';
  layouts[RDB_LIST] = layouts[RDB_SET] = layouts[RDB_LIST_QUICKLIST] = 'S(S)';
  layouts[RDB_LIST_QUICKLIST_2] = 'S(LS)';
  layouts[RDB_HASH] = 'S(SS)';
  layouts[RDB_HASH_METADATA_EARLY] = 'S(LSS)';
  layouts[RDB_HASH_METADATA] = 'S8(LSS)';
  layouts[RDB_HASH_LISTPACK_METADATA] = 'S8S';
  layouts[RDB_SORTED_SET] = 'S(ST)';
  layouts[RDB_SORTED_SET_2] = 'S(S8)';
  layouts[RDB_STREAM_LISTPACKS] = 'S(SS)LLL(SLL(I8L)(S8(I)))';
  layouts[RDB_STREAM_LISTPACKS_2] = 'S(SS)LLLLLLLL(SLLL(I8L)(S8(I)))';
  layouts[RDB_STREAM_LISTPACKS_3] = 'S(SS)LLLLLLLL(SLLL(I8L)(S88(I)))';
  layouts[RDB_STREAM_LISTPACKS_4] = 'S(SS)LLLLLLLL(SLLL(I8L)(S88(I)))LL(S(SLL))LL';
  layouts[RDB_STREAM_LISTPACKS_5] = 'S(SS)LLLLLLLL(SLLL(I8L)(S88(I))(I))LL(S(SLL))LL';
  layouts[RDB_VALKEY_HASH_2] = 'S(SS8)';
  layouts[RDB_MODULE] = layouts[RDB_MODULE_EARLY] = 'SL';
  layouts[OPCODE_FUNCTION] = 'S';
  layouts[OPCODE_FUNCTION_EARLY] = '';
  layouts[OPCODE_AUX] = 'SS';
  layouts[OPCODE_MODULE_AUX] = layouts[OPCODE_IDLE] = layouts[OPCODE_DATABASE] = 'L';
  layouts[OPCODE_RESIZE] = 'LL';
  layouts[OPCODE_SLOT_INFO] = 'LLL';
  layouts[OPCODE_FREQUENCY] = '1';
  layouts[OPCODE_EXPIRY_SECONDS] = '4';
  layouts[OPCODE_EXPIRY_MS] = '8';
  layouts[OPCODE_END] = version >= RDB_VERSION_CHECKSUM ? '8' : '';
  return Array.from(
    { length: TYPES },
    (_, byte) => layouts[byte < OPCODE_SLOT_INFO ? typeIn(version, byte) : byte] ?? 'S',
  );
}
