/**
 * Execution: runs a call of a Lua function in slices, within a limit on memory.
 *
 * `start` and `resume` return when the call has ended or the slice is over. A paused call is ended by `abort`, which
 * drops its frames; so no script can catch that. One Execution can run many calls, one after the other.
 */
import { assert, HEAP } from '../../base';
import { apply } from './calls';
import { catchable, LuaError, MemoryError } from './errors';
import { BYTES_PER_STEP, charge, mustPause, STEPS_PER_CHECK, VM, type Context } from './machine';
import { MemoryBudget } from './memory';
import { NATIVE_SITE, type Site } from './site';
import type { Table } from './table';
import { Thread, type Frame } from './thread';
import { NO_RESULTS, PENDING, type LuaFunction, type LuaValue, type Outcome, type Results } from './values';

/** Nested calls in one thread (LUAI_MAXCALLS). */
const FRAMES_MAX = 20_000;
/** Lua allows 200 nested calls from C. A metamethod has two frames here. */
const NATIVE_FRAMES_MAX = 400;
/** A slice also ends after so many checks, because a simulated clock stands still. */
const CHECKS_PER_SLICE_MAX = 10_000;
const STEPS_PER_FRAME = 8;

export interface ExecutionLimits {
  /** How much one call may add to the heap. */
  readonly memoryBytesMax: number;
  /** Asked every few thousand operations. */
  isSliceOver(): boolean;
}

export class Execution implements Context {
  /** The results of the call that has ended, unless it has an `error`. */
  results: Results = undefined;
  error: LuaError | null = null;
  /** Where the call was when it paused. */
  pausedAt = NATIVE_SITE;
  thread = new Thread(null);

  private budget: MemoryBudget | null = null;
  private isPausing = false;
  private checks = 0;
  private nextThread: Thread | null = null;
  /** `VM.nesting` at the start of the slice: a function of the host may start another execution. */
  private outerNesting = 0;

  constructor(
    readonly stringMetatable: Table,
    private readonly limits: ExecutionLimits,
  ) {}

  /** Returns whether the call has ended. @throws what a function of the host throws, if that is not a LuaError */
  start(target: LuaFunction, args: readonly LuaValue[] = NO_RESULTS): boolean {
    assert(this.thread.frames.length === 0 && this.thread.resumer === null, 'the last call has not ended');
    this.results = undefined;
    this.error = null;
    this.budget = null;
    this.pausedAt = NATIVE_SITE;
    return this.runSlice(target, args);
  }

  /** Continues a paused call, like `start`. */
  resume(): boolean {
    return this.runSlice(null, NO_RESULTS);
  }

  /** Ends a paused call. The coroutines that it was running are dead afterwards. */
  abort(): void {
    while (this.thread.resumer !== null) this.leaveThread(this.thread.resumer);
    this.thread.frames.length = 0;
    this.results = undefined;
    this.nextThread = null;
  }

  private runSlice(target: LuaFunction | null, args: readonly LuaValue[]): boolean {
    const { context, nesting, site, steps } = VM;
    VM.context = this;
    VM.site = target === null ? this.pausedAt : NATIVE_SITE;
    VM.steps = STEPS_PER_CHECK;
    this.outerNesting = nesting;
    this.isPausing = false;
    this.checks = 0;
    try {
      if (target === null) return this.runFrames();
      if (HEAP.isFull) this.checkMemory(0);
      charge(0);
      const outcome = apply(target, args);
      this.accept(outcome);
      return outcome !== PENDING || this.runFrames();
    } catch (thrown) {
      VM.unwound.length = 0;
      this.abort();
      this.error = thrown instanceof MemoryError ? thrown : catchable(thrown);
      return true;
    } finally {
      VM.uncheckedBytes += (STEPS_PER_CHECK - Math.max(0, VM.steps)) * BYTES_PER_STEP;
      VM.context = context;
      VM.nesting = nesting;
      VM.site = site;
      VM.steps = steps;
    }
  }

  /** Passes `results` or `error` to the innermost frame, until none is left or the slice is over. */
  private runFrames(): boolean {
    while (!this.isPausing) {
      const frame = this.thread.frames.pop();
      if (frame === undefined) {
        if (this.thread.resumer === null) return true;
        this.leaveThread(this.thread.resumer);
      } else if (this.error === null || frame.isProtected) {
        this.runFrame(frame);
      }
    }
    return false;
  }

  private runFrame(frame: Frame): void {
    const { error, results } = this;
    this.error = null;
    this.results = undefined;
    VM.site = VM.callers[this.outerNesting] = frame.caller;
    VM.nesting = this.outerNesting + 1;
    try {
      const step = error === null ? frame.activation.next(results) : frame.activation.throw(error);
      if (step.done !== true) this.thread.frames.push(frame);
      this.accept(step.done === true ? step.value : PENDING);
      mustPause(STEPS_PER_FRAME);
    } catch (thrown) {
      VM.unwound.length = 0;
      this.error = catchable(thrown);
    }
  }

  private accept(outcome: Outcome): void {
    if (outcome !== PENDING) {
      this.results = outcome;
      return;
    }
    const { frames } = this.thread;
    let nativeDepth = frames.length === 0 ? 0 : frames[frames.length - 1].nativeDepth;
    for (let frame; (frame = VM.unwound.pop()) !== undefined;) {
      const { kind } = frame.caller;
      frame.nativeDepth = kind === 'call' || kind === 'tail call' ? nativeDepth : ++nativeDepth;
      frames.push(frame);
    }
    if (this.nextThread !== null) this.thread = this.nextThread;
    this.nextThread = null;
    if (frames.length > FRAMES_MAX) this.error = new LuaError(`${VM.site.prefix}stack overflow`);
    else if (nativeDepth > NATIVE_FRAMES_MAX) this.error = new LuaError('C stack overflow');
  }

  private leaveThread(resumer: Thread): void {
    const { thread } = this;
    thread.status = 'dead';
    thread.frames.length = 0;
    thread.resumer = null;
    resumer.status = 'running';
    this.thread = resumer;
  }

  // ── Context ──────────────────────────────────────────────────────────────────────────────────────────────────

  shouldPause(): boolean {
    if (VM.site !== NATIVE_SITE) this.pausedAt = VM.site;
    return (this.isPausing ||= ++this.checks > CHECKS_PER_SLICE_MAX || this.limits.isSliceOver());
  }

  checkMemory(bytes: number): void {
    (this.budget ??= new MemoryBudget(this.limits.memoryBytesMax)).check(bytes);
  }

  switchTo(thread: Thread, values: Results): typeof PENDING {
    this.nextThread = thread;
    this.results = values;
    return PENDING;
  }

  siteAt(level: number): Site {
    const at = VM.nesting + 1 - level;
    const site = at >= this.outerNesting ? VM.callers[at] : this.thread.frames.at(at - this.outerNesting)?.caller;
    return site === undefined || site.kind === 'tail call' ? NATIVE_SITE : site;
  }
}
