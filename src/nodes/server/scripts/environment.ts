/**
 * Environment: the Lua state of all scripts, or that of all functions. Its globals and libraries are read-only, so one
 * script cannot change what the next one sees.
 */
import type { Clock } from '../../../base';
import {
  fail,
  LuaState,
  protectedCaller,
  Table,
  toText,
  untilZero,
  type Execution,
  type ExecutionLimits,
  type LuaValue,
  type Results,
} from '../../../lua';

export class Environment {
  readonly state = new LuaState();
  readonly execution: Execution;

  constructor(
    /** The command whose KILL ends what runs here. */
    readonly kind: 'SCRIPT' | 'FUNCTION',
    redis: Readonly<Record<string, LuaValue>>,
    limits: ExecutionLimits,
    clock: Clock,
  ) {
    const { globals, stringMetatable } = this.state;
    globals.set('redis', Table.of(redis));
    // Scripts subtract two readings to limit their work, so the time between their slices must count too.
    globals.set('os', Table.of({ clock: () => Math.round(clock.monotonicMs() * 1000) / 1e6 }));
    globals.set('pcall', protectedCaller(resultsOfError));
    sealed(globals);
    stringMetatable.freeze();
    this.execution = this.state.newExecution(limits);
  }
}

/** Makes a table read-only, and makes it an error to read a name that it does not have. */
export function sealed(table: Table): Table {
  table.metatable = Table.of({ __index: failOnUnknownName });
  return table.freeze();
}

function failOnUnknownName(_table: LuaValue, key: LuaValue): never {
  const name = toText(key) ?? fail('Second argument to luaProtectedTableError must be a string or number');
  fail(`Script attempted to access nonexistent global variable '${untilZero(name)}'`);
}

/** `redis.call` raises a table, but scripts for Redis 6 expect a string from `pcall`. */
function resultsOfError(error: LuaValue): Results {
  if (!(error instanceof Table)) return [false, error];
  const message = error.get('err');
  return toText(message) === undefined ? [false, error, message] : [false, message];
}
