/**
 * Error replies as scripts see them: `{err = 'CODE message'}`.
 */
import { describe, LuaError, Table, toText, untilZero, type LuaValue } from '../../../lua';

/** Marks an error that INFO errorstats has counted, so that it is not counted again if the script passes it on. */
const COUNTED = 'ignore_error_stats_update';

export function errorTable(text: string): Table {
  return new Table(undefined, ['err', text]);
}

export function countedErrorTable(text: string): Table {
  return new Table(undefined, ['err', text, COUNTED, true]);
}

export function isCounted(error: LuaValue): boolean {
  return error instanceof Table && error.get(COUNTED) === true;
}

/** Throws an error of a function in `redis`. */
export function raise(message: string): never {
  throw new LuaError(errorTable(`ERR ${message}`));
}

/** The error reply for a value that a script has raised. */
export function errorTextOf(error: LuaValue): string {
  return untilZero(
    error instanceof Table ? (toText(error.get('err')) ?? 'ERR unknown error') : `ERR ${describe(error)}`,
  );
}
