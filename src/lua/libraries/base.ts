/**
 * The basic functions (Lua 5.1 manual, 5.1), without those for files and environments: `print`, `dofile`, `loadfile`,
 * `require`, `module`, `getfenv`, `setfenv` and `newproxy`. `loadstring` takes only source.
 */
import { HEAP } from '../../base';
import {
  anyAt,
  failOnArgument,
  functionAt,
  int32At,
  optionAt,
  stringAt,
  tableAt,
  type Arguments,
} from '../runtime/arguments';
import { callBack, callMetamethod, LIBRARY_VALUES_MAX, metamethodOf, metatableOf, spread } from '../runtime/calls';
import { catchable, fail, LuaError, READ_ONLY } from '../runtime/errors';
import { setRaw } from '../runtime/indexing';
import { next, nextIndex } from '../runtime/iteration';
import { charge, enter, mustPause, paced, STEPS_PER_CHECK, VM } from '../runtime/machine';
import { isBlankFrom, skipSpaces, toNumber, toText } from '../runtime/numbers';
import { NATIVE_SITE } from '../runtime/site';
import { chargeIfLong, StringBuilder, untilZero } from '../runtime/strings';
import { Table, VALUE_BYTES } from '../runtime/table';
import {
  firstOf,
  isTruthy,
  NO_RESULTS,
  PENDING,
  typeOf,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';

/** How often the handler of `xpcall` is called for its own errors. */
const HANDLER_ERRORS_MAX = 200;
const STEPS_PER_ERROR = 200;
const COLLECTOR_OPTIONS = ['stop', 'restart', 'collect', 'count', 'step', 'setpause', 'setstepmul'] as const;

type Compile = (source: string, chunk: string) => LuaFunction;

export function baseLibrary(compile: Compile): Record<string, LuaValue> {
  return {
    _VERSION: 'Lua 5.1',
    assert: (...args) => (isTruthy(anyAt(args, 0)) ? args : fail(untilZero(stringAt(args, 1, 'assertion failed!')))),
    collectgarbage,
    error,
    gcinfo: () => Math.floor(HEAP.usedBytes / 1024),
    getmetatable,
    ipairs: (...args) => [nextIndex, tableAt(args, 0), 0],
    load: (...args) => enter(load(compile, stringAt(args, 1, '=(load)'), functionAt(args, 0)), 1, true),
    loadstring: (...args) => loadSource(compile, stringAt(args, 0), stringAt(args, 1, stringAt(args, 0))),
    next,
    pairs: (...args) => [next, tableAt(args, 0), undefined],
    pcall: protectedCaller((value) => [false, value]),
    rawequal: (...args) => comparedAt(args, 0) === comparedAt(args, 1),
    rawget: (...args) => tableAt(args, 0).get(comparedAt(args, 1)),
    rawset: (...args) => {
      setRaw(tableAt(args, 0), anyAt(args, 1), anyAt(args, 2));
      return args[0];
    },
    select,
    setmetatable,
    tonumber,
    tostring,
    type: (...args) => typeOf(anyAt(args, 0)),
    unpack,
    xpcall: (...args) => enter(xpcall(args[0], anyAt(args, 1)), 1, true),
  };
}

function comparedAt(args: Arguments, i: number): LuaValue {
  chargeIfLong(args[i]);
  return anyAt(args, i);
}

/** A script cannot control the collector of V8, because a collection stops all clients. */
function collectgarbage(...args: LuaValue[]): LuaValue {
  const option = optionAt(args, 0, COLLECTOR_OPTIONS, 'collect');
  if (option === 'count') return HEAP.usedBytes / 1024;
  return option === 'step' ? true : 0;
}

// ── errors ─────────────────────────────────────────────────────────────────────────────────────────────────────

function error(...args: LuaValue[]): never {
  const level = int32At(args, 1, 1);
  const message = toText(args[0]);
  if (message === undefined || level <= 0) throw new LuaError(args[0]);
  charge(message.length);
  throw new LuaError((level === 1 ? VM.site : VM.context.siteAt(level)).prefix + message);
}

/** Makes a `pcall` that returns these results for an error. */
export function protectedCaller(resultsOf: (error: LuaValue) => Results): LuaFunction {
  return (...args) => enter(pcall(anyAt(args, 0), args.slice(1), resultsOf), 1, true);
}

function* pcall(target: LuaValue, args: Arguments, resultsOf: (error: LuaValue) => Outcome): Activation {
  try {
    const outcome = callBack(target, args);
    return spread([true], outcome === PENDING ? yield outcome : outcome);
  } catch (thrown) {
    VM.steps -= STEPS_PER_ERROR;
    return resultsOf(catchable(thrown).value);
  }
}

function xpcall(target: LuaValue, handler: LuaValue): Activation {
  return pcall(target, NO_RESULTS, (value) => enter(handleError(handler, value), 1, true));
}

function* handleError(handler: LuaValue, value: LuaValue): Activation {
  for (let errors = 0; typeof handler === 'function' && errors < HANDLER_ERRORS_MAX; errors++) {
    try {
      if (mustPause(STEPS_PER_ERROR)) yield;
      const outcome = callBack(handler, [value]);
      return [false, firstOf(outcome === PENDING ? yield outcome : outcome)];
    } catch (thrown) {
      ({ value } = catchable(thrown));
    }
  }
  return [false, 'error in error handling'];
}

// ── metatables ─────────────────────────────────────────────────────────────────────────────────────────────────

function getmetatable(...args: LuaValue[]): LuaValue {
  const shown = metamethodOf(anyAt(args, 0), '__metatable');
  return shown === undefined ? (metatableOf(args[0]) ?? undefined) : shown;
}

function setmetatable(...args: LuaValue[]): LuaValue {
  const table = tableAt(args, 0);
  const metatable = args.length > 1 ? args[1] : false;
  if (metatable !== undefined && !(metatable instanceof Table)) failOnArgument(1, 'nil or table expected');
  if (metamethodOf(table, '__metatable') !== undefined) fail('cannot change a protected metatable');
  if (table.isReadOnly) throw new LuaError(READ_ONLY);
  table.metatable = metatable ?? null;
  return table;
}

// ── lists of values ────────────────────────────────────────────────────────────────────────────────────────────

function select(...args: LuaValue[]): Results {
  if (typeof args[0] === 'string' && stringAt(args, 0).startsWith('#')) return args.length - 1;
  const index = int32At(args, 0);
  const start = index < 0 ? args.length + index : index;
  return start < 1 ? failOnArgument(0, 'index out of range') : args.slice(start);
}

function unpack(...args: LuaValue[]): Results {
  const table = tableAt(args, 0);
  const first = int32At(args, 1, 1);
  const last = int32At(args, 2, table.length);
  if (first > last) return NO_RESULTS;
  if (last - first + args.length >= LIBRARY_VALUES_MAX) fail('too many results to unpack');
  charge((last - first) * VALUE_BYTES);
  if (first >= 1 && last <= table.array.length) return table.array.slice(first - 1, last);
  return Array.from({ length: last - first + 1 }, (_, i) => table.get(first + i));
}

// ── conversions ────────────────────────────────────────────────────────────────────────────────────────────────

function tonumber(...args: LuaValue[]): LuaValue {
  const base = args.length > 1 ? int32At(args, 1, 10) : 10;
  if (base === 10) return toNumber(anyAt(args, 0));
  const text = stringAt(args, 0);
  return base < 2 || base > 36 ? failOnArgument(1, 'base out of range') : parseUnsigned(text, base);
}

/** C's `strtoul`, for a whole string. */
function parseUnsigned(text: string, base: number): number | undefined {
  const digit = base <= 10 ? `[0-${base - 1}]` : `[0-9a-${(base - 1).toString(base)}]`;
  const pattern = new RegExp(`([+-]?)${base === 16 ? '(?:0x)?' : ''}0*(${digit}+)`, 'iy');
  pattern.lastIndex = skipSpaces(text, 0);
  const [, sign, digits] = pattern.exec(text) ?? [];
  if (digits === undefined || !isBlankFrom(text, pattern.lastIndex)) return undefined;
  let value = 0n;
  for (const character of digits) {
    value = value * BigInt(base) + BigInt(parseInt(character, base));
    if (value >= 2n ** 64n) return 2 ** 64;
  }
  return Number(BigInt.asUintN(64, sign === '-' ? -value : value));
}

function tostring(...args: LuaValue[]): Outcome {
  const handler = anyAt(args, 0) instanceof Table ? metamethodOf(args[0], '__tostring') : undefined;
  return handler === undefined ? describe(args[0]) : callMetamethod(handler, [args[0]], NATIVE_SITE);
}

const addresses = new WeakMap<object, number>();
let lastAddress = 0x5000_0000_0000;

/** `tostring` without metamethods. The address of a table or function is a serial number. */
export function describe(value: LuaValue): string {
  if (value === undefined) return 'nil';
  if (value === null) return 'userdata: (nil)';
  if (typeof value !== 'object' && typeof value !== 'function') return toText(value) ?? String(value);
  if (!addresses.has(value)) addresses.set(value, (lastAddress += 16));
  return `${typeOf(value)}: 0x${addresses.get(value)!.toString(16)}`;
}

// ── compiling ──────────────────────────────────────────────────────────────────────────────────────────────────

function loadSource(compile: Compile, source: string, chunk: string): Outcome {
  let results: Results;
  try {
    results = compile(source, untilZero(chunk));
  } catch (thrown) {
    results = [undefined, catchable(thrown).value];
  }
  VM.context.checkMemory(0);
  return paced(results, STEPS_PER_CHECK);
}

function* load(compile: Compile, chunk: string, reader: LuaFunction): Activation {
  const source = new StringBuilder();
  try {
    for (;;) {
      const outcome = callBack(reader, NO_RESULTS);
      const piece = firstOf(outcome === PENDING ? yield outcome : outcome);
      if (piece === undefined || piece === '') return loadSource(compile, source.finish(), chunk);
      source.add(toText(piece) ?? fail('reader function must return a string'));
      if (mustPause(1)) yield;
    }
  } catch (thrown) {
    return [undefined, catchable(thrown).value];
  }
}
