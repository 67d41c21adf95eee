/**
 * Copies values between a program and a Sandbox. A script never gets an object of the program, only a table with its
 * own enumerable properties. Objects and tables that occur twice, also in cycles, are copied once.
 */
import { isUtf8 } from 'node:buffer';
import { isUint8Array } from 'node:util/types';
import { decodeUtf8, encodeUtf8, stringOfBytes } from '../base';
import { shapeOf } from './libraries/table-shape';
import { Cursor } from './runtime/cursor';
import { fail } from './runtime/errors';
import { reserve } from './runtime/machine';
import { toText } from './runtime/numbers';
import { Table } from './runtime/table';
import { typeOf, type LuaFunction, type LuaValue } from './runtime/values';

/**
 * What comes from Lua. nil is null. A string is a Buffer if it is not UTF-8. A table with the keys 1 to n is an array.
 */
export type SandboxOutput =
  null | boolean | number | string | Buffer | SandboxOutput[] | { [key: string]: SandboxOutput };

/** What goes to Lua. Text is encoded as UTF-8. */
export type SandboxInput =
  | undefined
  | null
  | boolean
  | number
  | string
  | Uint8Array
  | HostFunction
  | readonly SandboxInput[]
  | { readonly [key: string]: SandboxInput };

/** The message of what it throws is an error in the script. */
export type HostFunction = (...args: SandboxOutput[]) => SandboxInput | void;

const OBJECT_BYTES = 64;

export function toLua(value: SandboxInput, copies = new Map<object, Table>()): LuaValue {
  if (value === null || value === undefined) return undefined;
  if (typeof value === 'boolean' || typeof value === 'number') return value;
  if (typeof value === 'function') return wrap(value);
  if (typeof value === 'string' || isUint8Array(value)) {
    reserve(value.length);
    return typeof value === 'string' ? encodeUtf8(value) : stringOfBytes(value);
  }
  const kind = Object.prototype.toString.call(value).slice('[object '.length, -1);
  if (kind !== 'Object' && kind !== 'Array') fail(`a ${kind} cannot be passed to Lua`);
  let table = copies.get(value);
  if (table === undefined) {
    copies.set(value, (table = new Table()));
    const entries = Array.isArray(value) ? (value as SandboxInput[]).entries() : Object.entries(value);
    for (const [key, inner] of entries) {
      reserve(OBJECT_BYTES);
      table.set(typeof key === 'number' ? key + 1 : encodeUtf8(key), toLua(inner, copies));
    }
  }
  return table;
}

function wrap(host: HostFunction): LuaFunction {
  return (...args) => {
    const copier = new OutputCopier();
    const copied = args.map((value) => copier.copy(value));
    let result;
    try {
      result = host(...copied);
    } catch (error) {
      fail(encodeUtf8(String((error as Error | null)?.message ?? error)));
    }
    return toLua(result ?? null);
  };
}

export class OutputCopier {
  private readonly copies = new Map<Table, SandboxOutput>();
  /** Buffers and long strings are outside the heap, so their bytes are added up here. */
  private stringBytes = 0;
  private checkedBytes = 0;

  copy(value: LuaValue): SandboxOutput {
    if (value === undefined || value === null) return null;
    if (typeof value === 'boolean' || typeof value === 'number') return value;
    if (value instanceof Table) return this.copies.get(value) ?? this.copyTable(value);
    if (typeof value !== 'string') fail(`a ${typeOf(value)} cannot leave the sandbox`);
    const bytes = Buffer.from(this.counted(value), 'latin1');
    return isUtf8(bytes) ? bytes.toString() : bytes;
  }

  private counted(text: string): string {
    this.stringBytes += text.length;
    if (this.stringBytes > 1.25 * this.checkedBytes) reserve((this.checkedBytes = this.stringBytes));
    return text;
  }

  private copyTable(table: Table): SandboxOutput {
    const { size, lastIndex } = shapeOf(table);
    const copy: SandboxOutput = size === lastIndex ? [] : {};
    this.copies.set(table, copy);
    for (const cursor = new Cursor(table); cursor.advance();) {
      reserve(OBJECT_BYTES);
      const value = this.copy(cursor.value);
      if (Array.isArray(copy)) {
        copy.push(value);
      } else {
        const key = toText(cursor.key) ?? fail(`a table with a ${typeOf(cursor.key)} as key cannot leave the sandbox`);
        // An assignment would let the key `__proto__` replace the prototype.
        Object.defineProperty(copy, decodeUtf8(this.counted(key)), {
          value,
          configurable: true,
          enumerable: true,
          writable: true,
        });
      }
    }
    return copy;
  }
}
