// For programs that run scripts.

// For hosts that work with the values of Lua themselves, as the data node does.
export { describe, protectedCaller } from './libraries/base';
export { Cursor } from './runtime/cursor';
export { fail, LuaError, MemoryError } from './runtime/errors';
export { type Execution, type ExecutionLimits } from './runtime/execution';
export { charge, enter, mustPause, paced, reserve } from './runtime/machine';
export { numberText, toInteger, toNumber, toText } from './runtime/numbers';
export { untilZero } from './runtime/strings';
export { Table } from './runtime/table';
export {
  firstOf,
  NO_RESULTS,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from './runtime/values';
export { LuaState } from './state';
