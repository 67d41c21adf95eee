/**
 * LuaState: a set of globals with the standard libraries, and the compiler for code that uses them. States share no
 * value. An Execution runs the compiled functions.
 */
import { Templates } from './compiler/templates';
import { baseLibrary } from './libraries/base';
import { bitLibrary } from './libraries/bit';
import { cjsonLibrary } from './libraries/cjson';
import { cmsgpackLibrary } from './libraries/cmsgpack';
import { coroutineLibrary } from './libraries/coroutine';
import { mathLibrary } from './libraries/math';
import { stringLibrary } from './libraries/string';
import { structLibrary } from './libraries/struct';
import { tableLibrary } from './libraries/table';
import { Execution, type ExecutionLimits } from './runtime/execution';
import { Table } from './runtime/table';
import type { LuaFunction } from './runtime/values';

export class LuaState {
  /** May be replaced. Functions that are already compiled use the new table too. */
  globals = Table.of({
    ...baseLibrary((source, chunk) => this.compile(source, chunk)),
    bit: bitLibrary(),
    cjson: cjsonLibrary(),
    cmsgpack: cmsgpackLibrary(),
    coroutine: coroutineLibrary(),
    math: mathLibrary(),
    string: stringLibrary(),
    struct: structLibrary(),
    table: tableLibrary(),
  });
  readonly stringMetatable = Table.of({ __index: this.globals.get('string') });
  private readonly templates = new Templates(this);

  constructor() {
    this.globals.set('_G', this.globals);
  }

  /**
   * @param source one character per byte; see `encodeUtf8`
   * @param chunk the name in messages, after `@` or `=`
   * @throws LuaError
   */
  compile(source: string, chunk: string): LuaFunction {
    return this.templates.compile(source, chunk);
  }

  newExecution(limits: ExecutionLimits): Execution {
    return new Execution(this.stringMetatable, limits);
  }
}
