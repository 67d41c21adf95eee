/**
 * The constants of the RDB value format. It is written by writer.ts and encode.ts and read by reader.ts and
 * decode.ts.
 *
 * A value is a type (one byte) and data that depends on the type. Most of this data consists of lengths and
 * strings:
 *
 *   00llllll                      length of 6 bits       11000000 + i8     string: the decimal spelling of that integer
 *   01llllll + 8 bits             length of 14 bits      11000001 + i16    the same, little-endian
 *   10000000 + u32, big-endian    length of 32 bits      11000010 + i32    the same
 *   10000001 + u64, big-endian    length of 64 bits      11000011          string: compressed length, length, LZF
 *
 * A string is either one of the forms in the right column, or its length followed by its bytes. Packed
 * collections are strings that contain a listpack, an intset or an older packed format, exactly as in memory.
 * Other collections are a length followed by that many strings.
 *
 * A file is a header with its version (versions.ts), followed by opcodes and keys. A key is the type of its
 * value, its name as a string, and the value. An opcode applies to the next key or to all that follow (see
 * loader.ts).
 *
 * (Redis: rdb.h of 7.4.)
 */

/** Types that are written. Version 9 has no listpacks. */
export const RDB_STRING = 0;
export const RDB_SET = 2;
export const RDB_HASH = 4;
export const RDB_SORTED_SET_2 = 5;
export const RDB_SET_INTSET = 11;
export const RDB_HASH_LISTPACK = 16;
export const RDB_SORTED_SET_LISTPACK = 17;
export const RDB_LIST_QUICKLIST_2 = 18;
export const RDB_STREAM_LISTPACKS_2 = 19;

/** Types of version 11, written only if this version is requested. */
export const RDB_SET_LISTPACK = 20;
export const RDB_STREAM_LISTPACKS_3 = 21;

/** Types of version 9, written only if this version is requested. */
export const RDB_LIST_QUICKLIST = 14;
export const RDB_STREAM_LISTPACKS = 15;

/** Types of older versions that are only read. */
export const RDB_LIST = 1;
export const RDB_SORTED_SET = 3;
export const RDB_HASH_ZIPMAP = 9;
export const RDB_LIST_ZIPLIST = 10;
export const RDB_SORTED_SET_ZIPLIST = 12;
export const RDB_HASH_ZIPLIST = 13;

/**
 * Types of version 12, of Redis 7.4 and of its release candidates: hashes whose fields have expiries. They are written
 * only for such hashes, whatever version is requested, and the early ones are only read.
 */
export const RDB_HASH_METADATA_EARLY = 22;
export const RDB_HASH_LISTPACK_METADATA_EARLY = 23;
export const RDB_HASH_METADATA = 24;
export const RDB_HASH_LISTPACK_METADATA = 25;

/** Streams of Redis 8.6 (version 13) and 8.8 (version 14). */
export const RDB_STREAM_LISTPACKS_4 = 26;
export const RDB_STREAM_LISTPACKS_5 = 27;
/** An array of Redis 8.8. It can only be skipped. */
export const RDB_ARRAY = 28;

/**
 * From 22 on, Valkey and Redis use the same numbers for different types. In this module Valkey's types have this bit
 * added (`typeIn` of versions.ts). It is not written, because a type has one byte.
 */
export const VALKEY_TYPE = 0x100;
/** A hash of Valkey 9 whose fields have expiries. */
export const RDB_VALKEY_HASH_2 = VALKEY_TYPE | 22;

/** Values of modules (modules.ts). The early form, of the release candidates of Redis 4, is refused. */
export const RDB_MODULE_EARLY = 6;
export const RDB_MODULE = 7;

/** Length of the file header. */
export const RDB_HEADER_BYTES = 9;

/** Types are numbered upwards and opcodes downwards, so an unknown byte from here on is taken for an opcode. */
export const OPCODE_MIN = 0xe0;
/** Opcodes, which occur in files in place of a type. */
/** Valkey 9 writes it for a slot that it is importing, and Redis 8.6 for the data that a module attaches to a key. */
export const OPCODE_FORKED = 0xf3;
export const OPCODE_SLOT_INFO = 0xf4;
export const OPCODE_FUNCTION = 0xf5;
/** Used by the release candidates of Redis 7. */
export const OPCODE_FUNCTION_EARLY = 0xf6;
export const OPCODE_MODULE_AUX = 0xf7;
export const OPCODE_IDLE = 0xf8;
export const OPCODE_FREQUENCY = 0xf9;
export const OPCODE_AUX = 0xfa;
export const OPCODE_RESIZE = 0xfb;
export const OPCODE_EXPIRY_MS = 0xfc;
export const OPCODE_EXPIRY_SECONDS = 0xfd;
export const OPCODE_DATABASE = 0xfe;
export const OPCODE_END = 0xff;

/** The default version for writing. Every Redis 7 can read it. */
export const RDB_VERSION = 10;
/** The version with packed sets and the streams of Redis 7.2. It is the last one that Redis and Valkey share. */
export const RDB_VERSION_PACKED_SETS = 11;
/** The version of Redis 7.4. It is written if a hash has fields with expiries. */
export const RDB_VERSION_FIELD_EXPIRIES = 12;
/** The version of Redis 8.6. It is written if a stream has used XADD IDMP or XCFGSET. */
export const RDB_VERSION_PRODUCERS = 13;
/** The version of Redis 8.8. It is written while a stream has entries that XNACK has released. */
export const RDB_VERSION_RELEASED = 14;
/** The newest version of Redis that is known, that of 8.8. */
export const RDB_VERSION_MAX = 14;
/** The version of Valkey 9: version 11 and RDB_VALKEY_HASH_2. It is read, and written for replicas that are Valkey 9. */
export const RDB_VERSION_VALKEY = 80;
/** The first version whose files end with a CRC-64. */
export const RDB_VERSION_CHECKSUM = 5;

/** The content of a node of an RDB_LIST_QUICKLIST_2: a single element, or a listpack. */
export const NODE_PLAIN = 1;
export const NODE_PACKED = 2;

/** Kinds of lengths, in the upper two bits of the first byte, and the limits of their values. */
export const LENGTH_KIND_SHIFT = 6;
export const LENGTH_6 = 0;
export const LENGTH_14 = 1;
export const LENGTH_6_LIMIT = 1 << 6;
export const LENGTH_14_LIMIT = 1 << 14;
export const LENGTH_32_LIMIT = 2 ** 32;

/** Complete first bytes. */
export const LENGTH_32 = 0x80;
export const LENGTH_64 = 0x81;
export const INTEGER_8 = 0xc0;
export const INTEGER_16 = 0xc1;
export const INTEGER_32 = 0xc2;
export const COMPRESSED = 0xc3;

/** Strings are compressed from this length on, if compression saves at least this number of bytes. */
export const COMPRESSED_FROM_BYTES = 21;
export const COMPRESSION_GAIN_BYTES = 4;
/** The maximum ratio of LZF decompression: three bytes can represent at most 264. */
export const EXPANSION_MAX = 88;

/** Values in place of the text length for scores of RDB_SORTED_SET that are not finite numbers. */
export const SCORE_NAN = 253;
export const SCORE_INFINITE = 254;
export const SCORE_MINUS_INFINITE = 255;
