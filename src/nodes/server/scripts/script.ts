/**
 * Script: what EVAL or FCALL runs, and the flags that it may declare.
 *
 * In this folder, all strings have one character per byte, as in Lua. A string where an object is expected is an error
 * reply.
 */
import { FLAG_DENYOOM, FLAG_MAY_REPLICATE, FLAG_STALE, FLAG_WRITE } from '../../../commands';
import { describe, LuaError, MemoryError, type LuaFunction } from '../../../lua';
import type { Environment } from './environment';

/** In the order of FUNCTION LIST. The last two concern Redis Cluster, and have no effect here. */
export const SCRIPT_FLAGS = ['no-writes', 'allow-oom', 'allow-stale', 'no-cluster', 'allow-cross-slot-keys'] as const;
export type ScriptFlag = (typeof SCRIPT_FLAGS)[number];

/** Reading the source cannot be interrupted. */
export const SOURCE_BYTES_MAX = 16 * 1024 * 1024;
export const SOURCE_TOO_LONG = 'ERR the script is longer than 16 MiB; pass data as arguments';
export const HEAP_FULL = 'OOM the JavaScript heap has no room for this script; see SCRIPT FLUSH and FUNCTION FLUSH';

export function isScriptFlag(word: string): word is ScriptFlag {
  return (SCRIPT_FLAGS as readonly string[]).includes(word);
}

export class Script {
  readonly isReadOnly: boolean;
  readonly allowsOom: boolean;

  constructor(
    /** The SHA-1 of a script, or the name of a function. */
    readonly name: string,
    readonly environment: Environment,
    readonly main: LuaFunction,
    /** Null for a script without a shebang. That starts in any case, and is checked at its first write. */
    readonly flags: readonly ScriptFlag[] | null,
    readonly description: string | null = null,
  ) {
    this.isReadOnly = flags?.includes('no-writes') ?? false;
    this.allowsOom = flags?.includes('allow-oom') ?? false;
  }
}

/** The flags of a command that runs a script with these declared flags. */
export function commandFlagsOf(commandFlags: number, declared: readonly ScriptFlag[] | null): number {
  if (declared === null) return commandFlags;
  const flags = commandFlags & ~FLAG_MAY_REPLICATE & (declared.includes('allow-stale') ? -1 : ~FLAG_STALE);
  if (declared.includes('no-writes')) return flags;
  return flags | FLAG_WRITE | (declared.includes('allow-oom') ? 0 : FLAG_DENYOOM);
}

/** Compiles source that may begin with a shebang. The reply to a syntax error begins with `errorPrefix`. */
export function compileScript(
  { state }: Environment,
  source: string,
  chunk: string,
  errorPrefix: string,
): LuaFunction | string {
  try {
    return state.compile(source.startsWith('#!') ? source.slice(source.indexOf('\n')) : source, chunk);
  } catch (error) {
    if (!(error instanceof LuaError)) throw error;
    return error instanceof MemoryError ? HEAP_FULL : errorPrefix + describe(error.value) + encodingHint(source);
  }
}

/** An addition to an error, for a file that an editor has saved in a form that Lua does not read. */
export function encodingHint(source: string): string {
  const start = source.slice(0, 2);
  if (source.startsWith('\xef\xbb\xbf')) return ' (the text begins with a byte-order mark; save it without one)';
  const isUtf16 =
    start === '\xff\xfe' || start === '\xfe\xff' || (start.includes('\0') && source.slice(2, 4).includes('\0'));
  return isUtf16 ? ' (the text is UTF-16; save it as UTF-8)' : '';
}
