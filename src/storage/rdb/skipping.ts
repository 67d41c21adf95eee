/**
 * Data of an RDB that this server cannot hold, but whose end it can find: the values and auxiliary records of all modules
 * (modules.ts), and the arrays of Redis 8.8. Other unknown types do not say how long they are.
 *
 *   array:  count | 0, or 1 and the index of the last insertion | for each element: index, tag, data
 */
import { Bytes, EMPTY_BUFFER } from '../../base';
import { Int64 } from '../int64';
import { MODULE_END, MODULE_FIELDS } from './modules';
import type { RdbReader } from './reader';

/** By tag, the layout of an element of an array: a string, an integer, a double, a short string. */
export const ARRAY_ELEMENTS: readonly (string | undefined)[] = ['S', '8', '8', 'S'];
export const ARRAY_NAME = 'array';
/** A file can name any number of modules. Further ones are counted together. */
const NAMES_MAX = 32;

const text = new Bytes();
const wide = new Int64();

export function countSkipped(counts: Map<string, number>, type: string, count = 1): void {
  const name = counts.size < NAMES_MAX || counts.has(type) ? type : 'other';
  counts.set(name, (counts.get(name) ?? 0) + count);
}

/** Skips what follows the id of a module. */
export function skipModuleFields(reader: RdbReader): void {
  for (let opcode = reader.length(); opcode !== MODULE_END; opcode = reader.length())
    skipPart(reader, MODULE_FIELDS[opcode]);
}

export function skipArray(reader: RdbReader): void {
  const count = reader.length();
  if (reader.length() !== 0) reader.wideLength(wide);
  for (let i = 0; i < count && !reader.isFailed; i++) {
    reader.wideLength(wide);
    skipPart(reader, ARRAY_ELEMENTS[reader.length()]);
  }
}

function skipPart(reader: RdbReader, part: string | undefined): void {
  if (part === undefined) reader.fail();
  else if (part === 'S') reader.string(text);
  else if (part === 'L') reader.wideLength(wide);
  else reader.raw(Number(part), text);
  // A large string must not stay reachable from here.
  text.set(EMPTY_BUFFER, 0, 0);
}
