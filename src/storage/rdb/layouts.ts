/**
 * Layouts: describe the data that follows the type of an item in an RDB, so that item-scanner.ts can skip
 * items without decoding them. A layout has one character for each part:
 *
 *   S  string    L  length    T  score as text    1 4 8  that many bytes    I  id of 16 bytes    H  header of the file
 *   (…)  a length, followed by that many repetitions of the content in parentheses
 *   M  the fields of a module's value, and their end (modules.ts)
 *   […)  like (…), but after the head of an array    E  the tag and data of an element of an array (skipping.ts)
 *
 * For all items except opcodes, the first string is the name of the key. For unknown types, only this string
 * is known. The layouts must match what the forms and loader.ts read. Tests check this by
 * feeding files byte by byte.
 */
import type { Packing, ValueType } from '../value-type';
import * as rdb from './format';
import { typeIn } from './versions';

/** The layout of the file header. */
export const HEADER_LAYOUT = 'H';

const TYPES = 256;

export const asListpack = (step = 1): Packing => ({ countAt: 4, countBytes: 2, step });
export const asZiplist = (step = 1): Packing => ({ countAt: 8, countBytes: 2, step });

/** Returns the value types by their RDB types. */
export function typesByForm<Type extends ValueType>(types: readonly Type[]): (Type | undefined)[] {
  const found: Type[] = [];
  for (const type of types) for (const form of Object.keys(type.rdb.forms)) found[Number(form)] = type;
  return found;
}

/** The layouts of these types and of all opcodes of a version, by their first byte. */
export function itemLayouts(types: readonly ValueType[], version: number): string[] {
  const layouts = typesByForm(types).map((type, form) => `S${type!.rdb.forms[form].layout}`);
  layouts[rdb.RDB_MODULE] ??= 'SLM';
  layouts[rdb.RDB_ARRAY] = 'S[LE)';
  // This form is refused after its id.
  layouts[rdb.RDB_MODULE_EARLY] = 'SL';
  layouts[rdb.OPCODE_FUNCTION] = 'S';
  layouts[rdb.OPCODE_FUNCTION_EARLY] = '';
  layouts[rdb.OPCODE_AUX] = 'SS';
  layouts[rdb.OPCODE_MODULE_AUX] = 'LM';
  layouts[rdb.OPCODE_IDLE] = layouts[rdb.OPCODE_DATABASE] = 'L';
  layouts[rdb.OPCODE_RESIZE] = 'LL';
  layouts[rdb.OPCODE_SLOT_INFO] = 'LLL';
  layouts[rdb.OPCODE_FREQUENCY] = '1';
  layouts[rdb.OPCODE_EXPIRY_SECONDS] = '4';
  layouts[rdb.OPCODE_EXPIRY_MS] = '8';
  layouts[rdb.OPCODE_END] = version >= rdb.RDB_VERSION_CHECKSUM ? '8' : '';
  return Array.from(
    { length: TYPES },
    (_, byte) => layouts[byte < rdb.OPCODE_SLOT_INFO ? typeIn(version, byte) : byte] ?? 'S',
  );
}
