/**
 * Scripting: the scripts and functions of a node. A Lua state is made only when the first one is compiled.
 */
import { argumentString, type CommandArguments, type CommandSpec } from '../../../commands';
import type { LuaValue } from '../../../lua';
import { Environment } from './environment';
import { FunctionRegistry } from './function-registry';
import type { ScriptHost } from './host';
import { LibraryLoader } from './library-loader';
import { basicApi, commandApi, LEGACY_API } from './redis-api';
import { ScriptRunner } from './runner';
import { commandFlagsOf, SOURCE_BYTES_MAX, type Script, type ScriptFlag } from './script';
import { ScriptCache } from './script-cache';
import { scriptFlagsOf } from './shebang';
import type { Suspension } from './suspension';

const HASH_SIGN = 35;

export class Scripting {
  readonly runner: ScriptRunner;
  readonly cache: ScriptCache;
  readonly functions: FunctionRegistry;

  constructor(node: ScriptHost, suspension: Suspension) {
    const { settings, world } = node;
    const runner = (this.runner = new ScriptRunner(node, suspension));
    const basic = (): Record<string, LuaValue> => basicApi(world.log, settings.values['redis-version']);
    const full = (): Record<string, LuaValue> => ({ ...basic(), ...commandApi(runner.bridge) });
    this.cache = new ScriptCache(() => new Environment('SCRIPT', { ...full(), ...LEGACY_API }, runner, world.clock));
    this.functions = new FunctionRegistry(
      node,
      () => new LibraryLoader(new Environment('FUNCTION', full(), runner, world.clock), basic(), world.clock, runner),
    );
  }

  /** The flags of an EVAL, EVALSHA or FCALL, as the flags that its script declares change them. */
  flagsOf(spec: CommandSpec, args: CommandArguments): number {
    return commandFlagsOf(spec.flags, this.declaredFlags(spec, args));
  }

  /** The function that an FCALL names. */
  functionOf(args: CommandArguments): Script | null {
    return isTooLong(args) ? null : this.functions.find(argumentString(args, 1));
  }

  private declaredFlags({ name }: CommandSpec, args: CommandArguments): readonly ScriptFlag[] | null {
    if (name === 'EVALSHA' || name === 'EVALSHA_RO') return this.cache.find(args, 1)?.flags ?? null;
    if (name === 'FCALL' || name === 'FCALL_RO') return this.functionOf(args)?.flags ?? null;
    if (args.buffer[args.starts[1]] !== HASH_SIGN || isTooLong(args)) return null;
    const flags = scriptFlagsOf(argumentString(args, 1));
    return typeof flags === 'string' ? null : flags;
  }
}

function isTooLong({ starts, ends }: CommandArguments): boolean {
  return ends[1] - starts[1] > SOURCE_BYTES_MAX;
}
