/**
 * JSON, with the interface and the messages of Lua CJSON 2.1. Each instance (`cjson.new`) has its own options.
 */
import { failOnArgument, int32At, optionAt, stringAt, type Arguments } from '../runtime/arguments';
import { enter, reserve } from '../runtime/machine';
import { Table } from '../runtime/table';
import type { LuaFunction, LuaValue } from '../runtime/values';
import { decodeJson } from './json-decoder';
import { encodeJson } from './json-encoder';

const INT_MAX = 2 ** 31 - 1;
const INSTANCE_BYTES = 4096;

const DEFAULTS = {
  convertsSparse: false,
  sparseRatio: 2,
  sparseSafe: 10,
  encodeDepthMax: 1000,
  decodeDepthMax: 1000,
  precision: 14,
  keepsBuffer: true,
  encodesInvalidNumbers: false as boolean | 'null',
  decodesInvalidNumbers: true,
  marksArrays: false,
};

type OptionReader = (args: Arguments, i: number) => LuaValue;

export function cjsonLibrary(): Table {
  const options = { ...DEFAULTS };
  /** A function that sets these options to those of its arguments that are not nil, and returns all of them. */
  const accessor = (readers: Partial<Record<keyof typeof DEFAULTS, OptionReader>>): LuaFunction => {
    const entries = Object.entries(readers);
    const values: Record<string, LuaValue> = options;
    return (...args) => {
      if (args.length > entries.length) failOnArgument(entries.length, 'found too many arguments');
      return entries.map(([name, read], i) => (args[i] === undefined ? values[name] : (values[name] = read(args, i))));
    };
  };
  return Table.of({
    _NAME: 'cjson',
    _VERSION: '2.1.0',
    decode: (...args) => enter(decodeJson(stringAt(single(args), 0), options)),
    decode_array_with_array_mt: accessor({ marksArrays: switchOr() }),
    decode_invalid_numbers: accessor({ decodesInvalidNumbers: switchOr() }),
    decode_max_depth: accessor({ decodeDepthMax: integer(1) }),
    encode: (...args) => enter(encodeJson(single(args)[0], options)),
    encode_invalid_numbers: accessor({ encodesInvalidNumbers: switchOr('null') }),
    encode_keep_buffer: accessor({ keepsBuffer: switchOr() }),
    encode_max_depth: accessor({ encodeDepthMax: integer(1) }),
    encode_number_precision: accessor({ precision: integer(1, 14) }),
    encode_sparse_array: accessor({ convertsSparse: switchOr(), sparseRatio: integer(0), sparseSafe: integer(0) }),
    new: () => {
      reserve(INSTANCE_BYTES);
      return cjsonLibrary();
    },
    null: null,
  });
}

function single(args: Arguments): Arguments {
  return args.length === 1 ? args : failOnArgument(0, 'expected 1 argument');
}

function integer(least: number, most = INT_MAX): OptionReader {
  return (args, i) => {
    const value = int32At(args, i);
    return value >= least && value <= most ? value : failOnArgument(0, `expected integer between ${least} and ${most}`);
  };
}

function switchOr(...others: string[]): OptionReader {
  return (args, i) => {
    if (typeof args[i] === 'boolean') return args[i];
    const word = optionAt(args, i, ['off', 'on', ...others]);
    return others.includes(word) ? word : word === 'on';
  };
}
