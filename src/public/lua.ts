// For programs that run scripts.
export { type HostFunction, type SandboxInput, type SandboxOutput } from '../lua/host-values';
export { Sandbox, type SandboxOptions, type SandboxScript } from '../lua/sandbox';

// For hosts that work with the values of Lua themselves, as the data node does.
export { describe, protectedCaller } from '../lua/libraries/base';
export { Cursor } from '../lua/runtime/cursor';
export { fail, LuaError, MemoryError } from '../lua/runtime/errors';
export { type Execution, type ExecutionLimits } from '../lua/runtime/execution';
export { charge, enter, mustPause, paced, reserve } from '../lua/runtime/machine';
export { HEAP } from '../lua/runtime/memory';
export { numberText, toInteger, toNumber, toText } from '../lua/runtime/numbers';
export { type Site } from '../lua/runtime/site';
export { decodeUtf8, encodeUtf8, flatCopy, stringOfBytes, writeString } from '../base';
export { untilZero } from '../lua/runtime/strings';
export { Table } from '../lua/runtime/table';
export {
  firstOf,
  NO_RESULTS,
  PENDING,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../lua/runtime/values';
export { LuaState } from '../lua/state';
