/**
 * Sandbox: runs Lua for a Node program, with values of JavaScript and with limits on time and memory.
 *
 * A script can use the standard libraries and what the program passes to it, but no files, network or clock. Its
 * globals stay for later scripts of the same sandbox.
 */
import { CacheError, decodeText, decodeUtf8, encodeUtf8, realClock, realTimers, UNKNOWN_CHARACTER } from '../base';
import { OutputCopier, toLua, type SandboxInput, type SandboxOutput } from './host-values';
import { describe } from './libraries/base';
import { apply } from './runtime/calls';
import { LuaError, MemoryError } from './runtime/errors';
import { enter } from './runtime/machine';
import { firstOf, PENDING, type Activation, type LuaFunction } from './runtime/values';
import { LuaState } from './state';

export interface SandboxOptions {
  /** Values and functions for scripts. */
  readonly globals?: Readonly<Record<string, SandboxInput>>;
  /** How long one run may take. Default: 1,000. */
  readonly timeoutMs?: number;
  /** About how much one run may add to the heap. Default: 64 MiB. */
  readonly memoryBytesMax?: number;
}

/** A compiled script. It gets the arguments as `...`, and its first result is returned. */
export interface SandboxScript {
  /** @throws CacheError LUA_FAILED, TIMEOUT, OUT_OF_MEMORY */
  run(...args: SandboxInput[]): SandboxOutput;
  /** The same, but the event loop runs after every 10 ms. Other runs in this sandbox may change globals meanwhile. */
  runAsync(...args: SandboxInput[]): Promise<SandboxOutput>;
}

const SLICE_MS = 10;

export class Sandbox {
  private readonly state = new LuaState();
  private readonly timeoutMs: number;
  private readonly memoryBytesMax: number;

  /** @throws CacheError BAD_SETTING, LUA_FAILED */
  constructor({ globals = {}, timeoutMs = 1000, memoryBytesMax = 64 * 1024 * 1024 }: SandboxOptions = {}) {
    this.timeoutMs = positive('timeoutMs', timeoutMs);
    this.memoryBytesMax = positive('memoryBytesMax', memoryBytesMax);
    for (const [name, value] of Object.entries(globals)) {
      withCacheErrors(() => this.state.globals.set(encodeUtf8(name), toLua(value)));
    }
  }

  /**
   * @param source text, or the content of a text file
   * @param name for error messages
   * @throws CacheError LUA_FAILED
   */
  compile(source: string | Uint8Array, name = 'script'): SandboxScript {
    const text = (typeof source === 'string' ? source : textOfFile(source, name)).replace(
      /^\uFEFF?(?:#![^\r\n]*)?/,
      '',
    );
    const main = withCacheErrors(() => this.state.compile(encodeUtf8(text), `@${encodeUtf8(name)}`));
    return {
      run: (...args) => {
        const slices = this.slices(main, args);
        let step;
        do step = slices.next();
        while (step.done !== true);
        return step.value;
      },
      runAsync: async (...args) => {
        const slices = this.slices(main, args);
        let step;
        while ((step = slices.next()).done !== true)
          await new Promise<void>((resolve) => realTimers.endOfTurn(resolve));
        return step.value;
      },
    };
  }

  /** Compiles a script and runs it once. */
  run(source: string | Uint8Array, ...args: SandboxInput[]): SandboxOutput {
    return this.compile(source).run(...args);
  }

  private *slices(main: LuaFunction, args: readonly SandboxInput[]): Generator<void, SandboxOutput> {
    const { memoryBytesMax, timeoutMs } = this;
    const { monotonicMs } = realClock;
    let sliceStartMs = monotonicMs();
    const endMs = sliceStartMs + timeoutMs;
    const isSliceOver = (): boolean => monotonicMs() >= Math.min(endMs, sliceStartMs + SLICE_MS);
    const execution = this.state.newExecution({ memoryBytesMax, isSliceOver });
    const result = { value: null };
    for (let isDone = execution.start(() => enter(call(main, args, result))); !isDone; isDone = execution.resume()) {
      if (monotonicMs() >= endMs) {
        execution.abort();
        throw new CacheError('TIMEOUT', `${decodeUtf8(execution.pausedAt.prefix)}not finished after ${timeoutMs} ms`);
      }
      yield;
      sliceStartMs = monotonicMs();
    }
    if (execution.error !== null) throw cacheErrorOf(execution.error);
    return result.value;
  }
}

/** Values are copied within the execution, so that its limit on memory applies. */
function* call(main: LuaFunction, args: readonly SandboxInput[], result: { value: SandboxOutput }): Activation {
  const values = args.map((value) => toLua(value));
  const outcome = apply(main, values);
  result.value = new OutputCopier().copy(firstOf(outcome === PENDING ? yield outcome : outcome));
  return undefined;
}

function textOfFile(bytes: Uint8Array, name: string): string {
  const text = decodeText(bytes);
  if (text.includes(UNKNOWN_CHARACTER)) throw new CacheError('LUA_FAILED', `${name}: the text is not UTF-8 or UTF-16`);
  return text;
}

function positive(name: string, value: number): number {
  if (typeof value === 'number' && value > 0) return value;
  throw new CacheError('BAD_SETTING', `${name} must be a number greater than 0, or Infinity for no limit`);
}

function withCacheErrors<T>(task: () => T): T {
  try {
    return task();
  } catch (error) {
    throw error instanceof LuaError ? cacheErrorOf(error) : error;
  }
}

function cacheErrorOf(error: LuaError): CacheError {
  const code = error instanceof MemoryError ? 'OUT_OF_MEMORY' : 'LUA_FAILED';
  return new CacheError(code, decodeUtf8(describe(error.value)), { cause: error });
}
