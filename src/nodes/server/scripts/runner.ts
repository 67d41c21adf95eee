/**
 * ScriptRunner: runs one call of a script or function, and writes its reply.
 *
 * Most scripts end within their command. One that is still running 10 ms after the start of the turn is handed to
 * Suspension, which continues it in later turns. That of a tenant fails at its time limit, as if it had raised an error:
 * its writes stay, and reach files and replicas as one unit.
 */
import { HEAP, storeAsDoubles } from '../../../base';
import { argumentString, replyError, type CommandSpec } from '../../../commands';
import {
  enter,
  firstOf,
  LuaError,
  MemoryError,
  NO_RESULTS,
  Table,
  type ExecutionLimits,
  type LuaFunction,
  type LuaValue,
} from '../../../lua';
import { overLimit, type ScriptLimit } from '../../../parts/tenants';
import { BatchedCommand, type ReceivedCommand } from '../../../resp';
import type { Session } from '../session';
import { CommandBridge } from './command-bridge';
import { errorTable, errorTextOf, isCounted } from './error-tables';
import type { ScriptHost } from './host';
import { ResultEncoder } from './result-encoder';
import { HEAP_FULL, type Script } from './script';
import { ScriptTurns } from './script-turns';
import { ownKeysOf } from './tenant-calls';
import type { SuspendedScript, Suspension } from './suspension';

const SLICE_MS = 10;
/** A script in an old append-only file or stream cannot be suspended. After this time it fails. */
const REPLAY_MS_MAX = 60_000;
export const FIRST_KEY = 3;
/** The arguments of a longer command are checked against the heap, and not kept after the script. */
const SMALL_COMMAND_BYTES = 256 * 1024;
const HEAP_BYTES_PER_ARGUMENT = 40;
/** The longest string of V8. */
const STRING_BYTES_MAX = 2 ** 29 - 24;
const MEMORY_REMEDIES = {
  call: " (raise 'lua-memory-limit')",
  heap: " (the JavaScript heap is too small for 'lua-memory-limit': raise --max-old-space-size of Node)",
};
const LOG_EVERY_MS = 60_000;

/** What the runner uses of the command that starts a script. */
interface ScriptCall {
  readonly session: Session;
  readonly spec: CommandSpec;
  readonly args: ReceivedCommand;
  readonly isReplay: boolean;
}

export class ScriptRunner implements ExecutionLimits, SuspendedScript {
  readonly bridge: CommandBridge;
  readonly turns: ScriptTurns;
  /** The script that is running or suspended. */
  script: Script | null = null;
  /** The FCALL that is suspended, for FUNCTION STATS. */
  suspendedCall: ReceivedCommand | null = null;

  private session!: Session;
  private spec!: CommandSpec;
  private replayEndMs: number | null = null;
  /** Null unless it is a tenant's script. */
  private limit: ScriptLimit | null = null;
  private startMs = 0;
  private isKilled = false;
  private nextLogMs = 0;
  private hasLargeArguments = false;
  /** The script has returned a table, which is being encoded. */
  private isEncoding = false;
  private readonly encoder = new ResultEncoder((text) => this.node.statistics.errors.count(text));
  private readonly encodeTable: LuaFunction = (result) => enter(this.encoder.table(result));

  constructor(
    private readonly node: ScriptHost,
    private readonly suspension: Suspension,
  ) {
    this.bridge = new CommandBridge(node);
    this.turns = new ScriptTurns(node.world.clock);
    storeAsDoubles(this, 'startMs');
  }

  get memoryBytesMax(): number {
    // A replayed script has already run under the limit of its master.
    if (this.script !== null && this.replayEndMs !== null) return Infinity;
    return this.node.settings.values['lua-memory-limit'] || Infinity;
  }

  isSliceOver(): boolean {
    return this.node.world.clock.monotonicMs() >= (this.replayEndMs ?? this.node.turnStartMs + SLICE_MS);
  }

  run({ session, spec, args, isReplay }: ScriptCall, script: Script, keyCount: number, isReadOnly: boolean): void {
    const { kind, state } = script.environment;
    this.limit = session.scriptLimit;
    // The scripts of a transaction share one limit.
    if (this.isOverdue && this.limit!.isStrict)
      return session.reply.error(overLimit('scriptMs', `is ${this.limit!.ms}, and its transaction has used that`));
    if (this.limit !== null) this.startMs = this.node.world.clock.monotonicMs();
    this.hasLargeArguments = args.commandEnd - args.commandStart > SMALL_COMMAND_BYTES;
    if (this.hasLargeArguments && !fitsOnHeap(args)) return session.reply.error(HEAP_FULL);
    const declared = listOf(args, FIRST_KEY, FIRST_KEY + keyCount);
    const keys = session.tenant === null ? declared : ownKeysOf(session.tenant, declared, keyCount);
    if (keys === null) return session.reply.error('NOPERM this script declares a key without the prefix of its tenant');
    const others = listOf(args, FIRST_KEY + keyCount, args.argc);
    if (kind === 'SCRIPT') {
      state.globals.set('KEYS', keys);
      state.globals.set('ARGV', others);
    }
    this.script = script;
    this.session = session;
    this.spec = spec;
    this.replayEndMs = isReplay ? this.node.world.clock.monotonicMs() + REPLAY_MS_MAX : null;
    this.isKilled = this.isEncoding = false;
    this.node.moves?.scriptKeys.begin(
      session,
      spec,
      args,
      script.name,
      keyCount === 0 ? null : (declared.get(1) as string),
    );
    session.fixedSlots?.begin(session.database.index, spec, args);
    this.bridge.begin(session, isReadOnly || script.isReadOnly, script.allowsOom, isReplay);
    this.runSlice(script, kind === 'SCRIPT' ? NO_RESULTS : [keys, others]);
    if (this.script !== null && kind === 'FUNCTION') this.suspendedCall = BatchedCommand.copyOf(args);
  }

  /** The script ends instead of its next slice. */
  kill(): void {
    this.isKilled = true;
  }

  resume(writeRefusal: string | null): void {
    const { script, spec } = this;
    const { statistics, world } = this.node;
    if (this.isKilled) {
      world.log('warning', 'Lua script killed by user with SCRIPT KILL.');
      return this.abort(script!, 'Script killed by user with SCRIPT KILL...');
    }
    // An earlier command of its transaction may have written too.
    const mayEnd = this.limit?.isStrict === true || !(this.bridge.hasWritten || this.session.transaction !== null);
    if (this.isOverdue && mayEnd) return this.abort(script!, errorTable(this.overdueError));
    const startMs = statistics.measuredMs;
    this.bridge.writeRefusal = writeRefusal;
    this.runSlice(script!, null);
    statistics.ranTimed(spec, startMs, world.clock.monotonicMs(), false);
  }

  private get isOverdue(): boolean {
    return this.limit !== null && this.suspension.isActive && this.suspension.durationMs >= this.limit.ms;
  }

  private get overdueError(): string {
    const { hasWritten } = this.bridge;
    const outcome = hasWritten ? 'its writes so far stay' : 'it has written nothing';
    return overLimit(
      'scriptMs',
      `is ${this.limit!.ms}, so the script was ended; ${outcome}.`,
      hasWritten ? 'INTERRUPTED' : undefined,
    );
  }

  /** @param args null to continue the script */
  private runSlice(script: Script, args: readonly LuaValue[] | null): void {
    const { execution } = script.environment;
    let isDone;
    try {
      isDone = args === null ? execution.resume() : execution.start(script.main, args);
      if (isDone && execution.error === null && !this.isEncoding) isDone = this.encode(script);
    } catch (error) {
      // A fault within a command may have damaged the keyspace, so it is treated as it is outside of scripts.
      if (this.bridge.isInCommand) throw error;
      this.node.world.log('warning', `Internal error in script ${script.name}: ${(error as Error).stack}`);
      return this.abort(script, 'internal error, see the log of the server');
    }
    if (isDone) this.finish(script, execution.error);
    else if (this.replayEndMs === null) this.suspension.suspend(this.session, this);
    else if (!this.isSliceOver()) this.runSlice(script, null);
    else this.abort(script, `not finished after ${REPLAY_MS_MAX / 1000} s`);
  }

  /** Returns whether the reply is complete. */
  private encode({ environment: { execution } }: Script): boolean {
    const { encoder } = this;
    const { reply } = this.session;
    const result = firstOf(execution.results);
    execution.results = undefined;
    encoder.hasBooleans = this.bridge.protocol === 3;
    if (!(result instanceof Table)) {
      encoder.scalar(reply, result);
      return true;
    }
    this.isEncoding = true;
    encoder.writer.protocol = reply.protocol;
    encoder.writer.errors = 0;
    return execution.start(this.encodeTable, [result]);
  }

  private abort(script: Script, message: LuaValue): void {
    const { execution } = script.environment;
    execution.abort();
    this.finish(script, new LuaError(message, execution.pausedAt));
  }

  private finish(script: Script, error: LuaError | null): void {
    const { writer } = this.encoder;
    const { kind, state } = script.environment;
    if (error !== null) {
      this.fail(script, error);
    } else if (this.isEncoding) {
      this.session.reply.out.append(writer.out);
      if (writer.errors > 0) this.node.statistics.failedCalls[this.spec.id]++;
    }
    // A script may have stored anything in these tables.
    if (kind === 'SCRIPT' && (this.hasLargeArguments || error !== null)) {
      state.globals.set('KEYS', false);
      state.globals.set('ARGV', false);
    }
    this.script = this.suspendedCall = null;
    if (this.limit !== null) this.turns.ended(this.limit, this.startMs);
  }

  private logLackOfMemory(name: string, remedy: string): void {
    const { clock, log } = this.node.world;
    if (clock.monotonicMs() < this.nextLogMs) return;
    this.nextLogMs = clock.monotonicMs() + LOG_EVERY_MS;
    log('warning', `Not enough memory for script ${name}${remedy}`);
  }

  private fail({ environment, name }: Script, error: LuaError): void {
    const { value, site } = error;
    const remedy = error instanceof MemoryError && error.limit !== null ? MEMORY_REMEDIES[error.limit] : '';
    if (remedy !== '') this.logLackOfMemory(name, remedy);
    const { reply } = this.session;
    const { statistics } = this.node;
    environment.execution.error = null;
    this.encoder.writer.out.clear();
    this.bridge.releaseBuffers();
    // A tenant cannot change settings.
    replyError(
      reply,
      `${errorTextOf(value)}${this.limit === null ? remedy : ''} script: ${name}, on ${site.chunk}:${site.line}.`,
    );
    // Counted here and not by Dispatch, which does not see the end of a suspended script.
    reply.errors--;
    statistics.failedCalls[this.spec.id]++;
    if (!isCounted(value)) statistics.errors.count(reply.lastError);
  }
}

function fitsOnHeap({ argc, commandStart, commandEnd }: ReceivedCommand): boolean {
  const bytes = commandEnd - commandStart;
  return bytes <= STRING_BYTES_MAX && HEAP.hasRoom(2 * bytes + argc * HEAP_BYTES_PER_ARGUMENT);
}

function listOf(args: ReceivedCommand, start: number, end: number): Table {
  if (start === end) return new Table();
  const values: LuaValue[] = [argumentString(args, start)];
  for (let i = start + 1; i < end; i++) values.push(argumentString(args, i));
  return new Table(values);
}
