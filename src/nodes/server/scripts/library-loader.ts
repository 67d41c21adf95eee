/**
 * LibraryLoader: compiles a library and runs its top level, which registers its functions.
 *
 * Meanwhile the only global is a small `redis`, as in Redis. A library that used more could not be loaded by a Redis
 * that is our replica.
 */
import { flatCopy, NameMap, stringOfBytes, type Clock } from '../../../base';
import {
  charge,
  Cursor,
  NO_RESULTS,
  Table,
  toText,
  type ExecutionLimits,
  type LuaFunction,
  type LuaValue,
} from '../../../lua';
import { sealed, type Environment } from './environment';
import { errorTextOf, raise } from './error-tables';
import {
  compileScript,
  isScriptFlag,
  Script,
  SCRIPT_FLAGS,
  SOURCE_BYTES_MAX,
  SOURCE_TOO_LONG,
  type ScriptFlag,
} from './script';
import { libraryHeaderOf } from './shebang';

export interface Library {
  readonly name: string;
  readonly code: Uint8Array;
  /** By their names in lower case. */
  readonly functions: ReadonlyMap<string, Script>;
}

interface Registration {
  name?: string;
  callback?: LuaFunction;
  description?: string;
  flags?: ScriptFlag[];
}

const VALID_NAME = /^\w+$/;
/** Redis says "Library" for the name of a function too. */
const INVALID_NAME =
  'Library names can only contain letters, numbers, or underscores(_) and must be at least one character long';
const REGISTER = 'redis.register_function';

export class LibraryLoader {
  private readonly globals: Table;
  /** The functions of the library that is being loaded. */
  private registered: Map<string, Script> | null = null;

  constructor(
    private readonly environment: Environment,
    api: Readonly<Record<string, LuaValue>>,
    private readonly clock: Clock,
    private readonly limits: Pick<ExecutionLimits, 'memoryBytesMax'>,
  ) {
    const redis = Table.of({ ...api, register_function: (...args) => this.register(args) });
    this.globals = sealed(Table.of({ redis: sealed(redis) }));
  }

  /**
   * @param timeoutMs how long the top level may run; it blocks the node meanwhile
   * @param isTaken whether a name belongs to a library that must not be replaced
   */
  load(code: Uint8Array, timeoutMs: number, isTaken: (name: string) => boolean): Library | string {
    if (code.length > SOURCE_BYTES_MAX) return SOURCE_TOO_LONG;
    const source = stringOfBytes(code);
    const header = libraryHeaderOf(source);
    if (typeof header === 'string') return header;
    const { engine, name } = header;
    if (!VALID_NAME.test(name)) return `ERR ${INVALID_NAME}`;
    if (engine.toLowerCase() !== 'lua') return `ERR Engine '${engine}' not found`;
    if (isTaken(name)) return `ERR Library '${name}' already exists`;
    const main = compileScript(this.environment, source, '@user_function', 'ERR Error compiling function: ');
    if (typeof main === 'string') return main;
    const functions = new NameMap<string, Script>();
    const error = this.run(main, functions, timeoutMs);
    if (error !== null) return `ERR Error registering functions: ${error}`;
    return functions.size === 0 ? 'ERR No functions registered' : { name, code, functions };
  }

  private run(main: LuaFunction, functions: Map<string, Script>, timeoutMs: number): string | null {
    const { state } = this.environment;
    const { globals } = state;
    const endMs = this.clock.monotonicMs() + timeoutMs;
    const isSliceOver = (): boolean => this.clock.monotonicMs() >= endMs;
    const execution = state.newExecution({ memoryBytesMax: this.limits.memoryBytesMax, isSliceOver });
    state.globals = this.globals;
    this.registered = functions;
    try {
      let isDone = execution.start(main);
      // A slice without a time limit takes more than 10 ms. The count is for a simulated clock, which stands still.
      for (let slices = timeoutMs / 10; !isDone && !isSliceOver() && slices > 0; slices--) isDone = execution.resume();
      if (!isDone) return 'ERR FUNCTION LOAD timeout';
      return execution.error === null ? null : errorTextOf(execution.error.value);
    } finally {
      state.globals = globals;
      this.registered = null;
    }
  }

  private register(args: readonly LuaValue[]): readonly LuaValue[] {
    const registered = this.registered ?? raise(`${REGISTER} can only be called on FUNCTION LOAD command`);
    if (args.length < 1 || args.length > 2) raise(`wrong number of arguments to ${REGISTER}`);
    const {
      name,
      callback,
      description = null,
      flags = [],
    } = args.length === 1 ? readNamed(args[0]) : readPositional(args);
    if (name === undefined) raise(`${REGISTER} must get a function name argument`);
    if (callback === undefined) raise(`${REGISTER} must get a callback argument`);
    charge(name.length);
    if (!VALID_NAME.test(name)) raise(INVALID_NAME);
    if (registered.has(name.toLowerCase())) raise('Function already exists in the library');
    registered.set(name.toLowerCase(), new Script(name, this.environment, callback, flags, description));
    return NO_RESULTS;
  }
}

function readPositional([name, callback]: readonly LuaValue[]): Registration {
  return {
    name: toText(name) ?? raise(`first argument to ${REGISTER} must be a string`),
    callback: typeof callback === 'function' ? callback : raise(`second argument to ${REGISTER} must be a function`),
  };
}

function readNamed(table: LuaValue): Registration {
  if (!(table instanceof Table)) {
    raise(`calling ${REGISTER} with a single argument is only applicable to Lua table (representing named arguments).`);
  }
  const found: Registration = {};
  for (const cursor = new Cursor(table); cursor.advance();) {
    const { value } = cursor;
    const key = toText(cursor.key)?.toLowerCase() ?? raise(`named argument key given to ${REGISTER} is not a string`);
    const refuse = (type: string): never => raise(`${key} argument given to ${REGISTER} must be a ${type}`);
    if (key === 'function_name') found.name = toText(value) ?? refuse('string');
    else if (key === 'description') found.description = flattened(toText(value) ?? refuse('string'));
    else if (key === 'callback') found.callback = typeof value === 'function' ? value : refuse('function');
    else if (key === 'flags') found.flags = readFlags(value);
    else raise(`unknown argument given to ${REGISTER}`);
  }
  return found;
}

/** A copy whose memory counts now, and not only when FUNCTION LIST reads it. */
function flattened(text: string): string {
  charge(text.length);
  return flatCopy(text);
}

function readFlags(list: LuaValue): ScriptFlag[] {
  if (!(list instanceof Table)) raise(`flags argument to ${REGISTER} must be a table representing function flags`);
  const flags = new Set<ScriptFlag>();
  for (let i = 1; list.get(i) !== undefined; i++) {
    const word = toText(list.get(i))?.toLowerCase() ?? '';
    charge(word.length);
    flags.add(isScriptFlag(word) ? word : raise('unknown flag given'));
  }
  return SCRIPT_FLAGS.filter((flag) => flags.has(flag));
}
