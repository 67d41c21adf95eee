/**
 * Values of Lua as values of JavaScript, and how functions return them.
 *
 * nil is `undefined`. A string has one character per byte (latin1). The only userdata is `null`, which scripts know as
 * `cjson.null`. A function returns one result as it is, and none or several as an array.
 */
import type { Table } from './table';
import type { Thread } from './thread';

export type LuaValue = undefined | null | boolean | number | string | Table | LuaFunction | Thread;

/** The receiver must not change the array. */
export type Results = LuaValue | readonly LuaValue[];

/** Returned by a call that is not finished. The caller must return it too, or get the results with `yield`. */
export const PENDING: unique symbol = Symbol('pending');

export type Outcome = Results | typeof PENDING;

export type LuaFunction = (...args: LuaValue[]) => Outcome;

/** A call that can be interrupted; see machine.ts. */
export type Activation = Generator<unknown, Outcome, Results>;

export const NO_RESULTS: readonly LuaValue[] = [];

export function firstOf(results: Results): LuaValue {
  return Array.isArray(results) ? (results[0] as LuaValue) : (results as LuaValue);
}

export function allOf(results: Results): readonly LuaValue[] {
  return Array.isArray(results) ? (results as LuaValue[]) : [results as LuaValue];
}

export function isTruthy(value: LuaValue): boolean {
  return value !== undefined && value !== false;
}

/** The result of Lua's `type`. */
export function typeOf(value: LuaValue): string {
  if (value === undefined) return 'nil';
  if (value === null) return 'userdata';
  return typeof value === 'object' ? value.type : typeof value;
}
