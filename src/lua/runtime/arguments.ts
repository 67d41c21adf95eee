/**
 * Checks of the arguments of library functions, with Lua's messages. Positions count from 0 here, and from 1 in
 * messages. With a `fallback`, an argument is optional.
 */
import { fail } from './errors';
import { VM } from './machine';
import { toInteger, toNumber, toText } from './numbers';
import { chargeIfLong, untilZero } from './strings';
import { Table } from './table';
import { typeOf, type LuaFunction, type LuaValue } from './values';

export type Arguments = readonly LuaValue[];

/** The function has the name by which the script has called it. */
export function failOnArgument(i: number, reason: string): never {
  const origin = VM.site.kind === 'operator' ? null : VM.site.first;
  const isMethod = origin?.kind === 'method';
  if (isMethod && i === 0) fail(`calling '${origin.name}' on bad self (${reason})`);
  fail(`bad argument #${isMethod ? i : i + 1} to '${origin?.name ?? '?'}' (${reason})`);
}

function failOnArgumentType(args: Arguments, i: number, expected: string): never {
  failOnArgument(i, `${expected} expected, got ${i < args.length ? typeOf(args[i]) : 'no value'}`);
}

export function anyAt(args: Arguments, i: number): LuaValue {
  return i < args.length ? args[i] : failOnArgument(i, 'value expected');
}

export function tableAt(args: Arguments, i: number): Table {
  const value = args[i];
  return value instanceof Table ? value : failOnArgumentType(args, i, 'table');
}

export function functionAt(args: Arguments, i: number): LuaFunction {
  const value = args[i];
  return typeof value === 'function' ? value : failOnArgumentType(args, i, 'function');
}

export function stringAt(args: Arguments, i: number, fallback?: string): string {
  const value = args[i];
  chargeIfLong(value);
  return (value === undefined ? fallback : toText(value)) ?? failOnArgumentType(args, i, 'string');
}

export function numberAt(args: Arguments, i: number, fallback?: number): number {
  const value = args[i];
  return (value === undefined ? fallback : toNumber(value)) ?? failOnArgumentType(args, i, 'number');
}

export function integerAt(args: Arguments, i: number, fallback?: number): number {
  return toInteger(numberAt(args, i, fallback));
}

/** Where Lua uses an `int` of C, only the low 32 bits count. */
export function int32At(args: Arguments, i: number, fallback?: number): number {
  return integerAt(args, i, fallback) | 0;
}

export function optionAt<T extends string>(args: Arguments, i: number, options: readonly T[], fallback?: T): T {
  const word = untilZero(stringAt(args, i, fallback));
  return options.find((option) => option === word) ?? failOnArgument(i, `invalid option '${word}'`);
}
