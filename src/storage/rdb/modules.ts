/**
 * The values of modules in an RDB. Every type that is not native to Redis is stored in this way.
 *
 *   id | fields | MODULE_END            a field is an opcode, written as a length, and its data
 *
 * The id is a 64-bit number: nine characters of six bits, the first one in the highest bits, and a version of ten bits.
 * The engine writes and reads the id and the end, and the type its fields. Because of the opcodes, a value can be
 * skipped without knowing its type. (Redis: "Modules API reference", native types.)
 */
import type { Bytes } from '../../base';
import type { Int64 } from '../int64';
import type { ValueType } from '../value-type';
import type { RdbReader } from './reader';
import type { RdbWriter } from './writer';

export interface ModuleId {
  readonly name: string;
  /** The version of the form that is written. */
  readonly version: number;
  /** The newest version that can be read, if it is not `version`. The decoder tells a form which one it reads. */
  readonly versionMax?: number;
}

export const MODULE_END = 0;
const MODULE_UNSIGNED = 2;
const MODULE_DOUBLE = 4;
export const MODULE_STRING = 5;
/** By opcode, the layout of a field: a signed and an unsigned integer, a float, a double, a string. */
export const MODULE_FIELDS: readonly (string | undefined)[] = [undefined, 'L', 'L', '4', '8', 'S'];

const CHARACTERS = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789-_';
const NAME_LENGTH = 9;
const CHARACTER_BITS = 6n;
const VERSION_BITS = 10n;

/** The name of the module type with this number. */
export function moduleName({ low, high }: Pick<Int64, 'low' | 'high'>): string {
  let rest = ((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)) >> VERSION_BITS;
  let name = '';
  for (let i = 0; i < NAME_LENGTH; i++) {
    name = CHARACTERS[Number(rest & 63n)] + name;
    rest >>= CHARACTER_BITS;
  }
  return name;
}

export function moduleVersion({ low }: Int64): number {
  return low & (2 ** Number(VERSION_BITS) - 1);
}

/** Returns the type that has this id, or null. */
export function typeOfModule<Type extends ValueType>(
  types: readonly Type[],
  id: Pick<Int64, 'low' | 'high'>,
): Type | null {
  const name = moduleName(id);
  return types.find(({ rdb }) => rdb.module?.name === name) ?? null;
}

export function writeModuleId(writer: RdbWriter, { name, version }: ModuleId): void {
  let id = 0n;
  for (const character of name) id = (id << CHARACTER_BITS) | BigInt(CHARACTERS.indexOf(character));
  id = (id << VERSION_BITS) | BigInt(version);
  writer.wideLength(Number(id & 0xffffffffn), Number(id >> 32n));
}

export function writeModuleUnsigned(writer: RdbWriter, value: number): void {
  writer.length(MODULE_UNSIGNED);
  writer.length(value);
}

export function writeModuleDouble(writer: RdbWriter, value: number): void {
  writer.length(MODULE_DOUBLE);
  writer.double(value);
}

export function writeModuleString(writer: RdbWriter, text: Bytes): void {
  writer.length(MODULE_STRING);
  writer.string(text);
}

/** Begins a string that is written in parts. Exactly `length` raw bytes must follow. */
export function beginModuleString(writer: RdbWriter, length: number): void {
  writer.length(MODULE_STRING);
  writer.length(length);
}

/** Reads the opcode of a field, and lets the reader fail if it is another one. */
export function expectModuleField(reader: RdbReader, opcode: number): void {
  if (reader.length() !== opcode) reader.fail('a field of a module value has the wrong kind');
}

/** The reader fails if the number is not a safe integer. */
export function readModuleUnsigned(reader: RdbReader): number {
  expectModuleField(reader, MODULE_UNSIGNED);
  return reader.length();
}

export function readModuleDouble(reader: RdbReader): number {
  expectModuleField(reader, MODULE_DOUBLE);
  return reader.double();
}

export function readModuleString(reader: RdbReader, into: Bytes): Bytes {
  expectModuleField(reader, MODULE_STRING);
  return reader.string(into);
}
