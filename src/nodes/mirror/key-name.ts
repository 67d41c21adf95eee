/**
 * KeyName: a database and a key in one string, so that it can be the key of a Map. It has one character per byte.
 */
import { byteAt, quote, SPACE, stringOfBytes, ZERO } from '../../base';

export type KeyName = string;

const SHOWN_BYTES_MAX = 200;

export function keyNameOf(database: number, buffer: Uint8Array, start = 0, end = buffer.length): KeyName {
  return `${database} ${stringOfBytes(buffer, start, end)}`;
}

export function databaseOf(name: KeyName): number {
  let database = 0;
  for (let at = 0; byteAt(name, at) > SPACE; at++) database = 10 * database + byteAt(name, at) - ZERO;
  return database;
}

export function keyOf(name: KeyName): Buffer {
  return Buffer.from(name.slice(name.indexOf(' ') + 1), 'latin1');
}

/** Returns the name in printable ASCII, quoted as redis-cli reads it. */
export function showKey(name: KeyName): string {
  const key = keyOf(name);
  return `db${databaseOf(name)} ${quote(key.subarray(0, SHOWN_BYTES_MAX))}${key.length > SHOWN_BYTES_MAX ? '...' : ''}`;
}
