/**
 * The versions of the RDB format, and the file headers that name them.
 *
 * Redis and Valkey share the versions up to 11. Redis continues with 12 ("REDIS0012"). Valkey continues with 80
 * ("VALKEY080"), and neither reads the new versions of the other. This module reads both.
 *
 * A new version adds types and opcodes, and keeps the meaning of the others. So data of a newer version are read until
 * something unknown occurs.
 */
import * as rdb from './format';

const MAGIC = /^(REDIS|VALKEY)/;
/** Neither product is near this number, so a version from here on belongs to some other format. */
const VERSION_LIMIT = 200;

/** Whether the first bytes of a file, as latin1, are those of an RDB of any version. */
export function hasRdbMagic(header: string): boolean {
  return MAGIC.test(header);
}

export function headerOf(version: number): string {
  const magic = version >= rdb.RDB_VERSION_VALKEY ? 'VALKEY' : 'REDIS';
  return magic + String(version).padStart(rdb.RDB_HEADER_BYTES - magic.length, '0');
}

/** Returns the version that a header names, or a text that says why the file cannot be read. */
export function parseHeader(header: string): number | string {
  if (!hasRdbMagic(header)) return 'this is not an RDB file';
  const digits = header.replace(MAGIC, '');
  const version = Number.parseInt(digits, 10);
  if (version >= 1 && isReadableVersion(version) && header === headerOf(version)) return version;
  return `RDB version '${digits}' is unknown: it is neither one of Redis nor one of Valkey`;
}

export function isReadableVersion(version: number): boolean {
  return version < VERSION_LIMIT;
}

/** Whether a version may have types and opcodes that are not known here. */
export function isNewerVersion(version: number): boolean {
  return version > rdb.RDB_VERSION_MAX && version !== rdb.RDB_VERSION_VALKEY;
}

/** Why a file with this opcode cannot be read; null if the opcode is read, or unknown. */
export function refusalOfOpcode(version: number, opcode: number): string | null {
  if (opcode === rdb.OPCODE_FUNCTION_EARLY)
    return 'functions in the format of a release candidate of Redis 7 are not supported';
  if (opcode !== rdb.OPCODE_FORKED || version < rdb.RDB_VERSION_PRODUCERS) return null;
  return version >= rdb.RDB_VERSION_VALKEY
    ? 'Valkey was importing slots, and had only a part of their keys: save again when CLUSTER GETSLOTMIGRATIONS shows that the import has ended'
    : 'a module of Redis has attached metadata to a key, and modules are not supported: delete such keys, and save again';
}

/** The version to write if `wanted` was requested and fields of hashes have expiries. */
export function versionWithFieldExpiries(wanted: number): number {
  return Math.max(wanted, rdb.RDB_VERSION_FIELD_EXPIRIES);
}

/** The type (RDB_…) that the first byte of a value means in this version. */
export function typeIn(version: number, byte: number): number {
  return version >= rdb.RDB_VERSION_VALKEY && byte >= rdb.RDB_HASH_METADATA_EARLY ? byte | rdb.VALKEY_TYPE : byte;
}
