/**
 * The machine: how Lua functions are called, and how they are interrupted.
 *
 * The body of a Lua function is a generator. `enter` runs it at once on the stack of JavaScript, and usually it ends
 * without a `yield`. To interrupt a script, the innermost call stores itself in `VM.unwound` and returns PENDING. Each
 * caller then yields and is stored too, until the stack of JavaScript is empty. Execution continues the stored calls
 * one by one. This one mechanism serves pauses, coroutines, metamethods and deep recursion. A caller that returns
 * PENDING instead of yielding is not stored: that is a proper tail call.
 *
 * Work is counted in *steps* of roughly one operation. When they are used up, the clock is read. Everything whose cost
 * depends on its input must call `charge` or `reserve`.
 */
import { NATIVE_SITE, type Site } from './site';
import type { Table } from './table';
import type { Frame, Thread } from './thread';
import { PENDING, type Activation, type Outcome, type Results } from './values';

export const STEPS_PER_CHECK = 4000;
/** An estimate in both directions: what a step allocates, and how many bytes are processed in the time of one. */
export const BYTES_PER_STEP = 16;
/** The heap is measured after about so many bytes were allocated. */
const BYTES_PER_CHECK = 2 * 1024 * 1024;
/** Calls on the stack of JavaScript. The largest possible ones fill less than half of it, so the host has room too. */
const NESTING_MAX = 40;

/** What operators and libraries use of the running Execution. */
export interface Context {
  readonly stringMetatable: Table;
  readonly thread: Thread;
  /** Whether the slice is over. */
  shouldPause(): boolean;
  /** Throws if there is no room for so many more bytes. */
  checkMemory(bytes: number): void;
  /** Continues another thread with these values, as soon as the running calls are stored. */
  switchTo(thread: Thread, values: Results): typeof PENDING;
  /** Where the function at a level of `error` is; level 2 has called the running function. */
  siteAt(level: number): Site;
}

/** The registers of the running Execution, which sets them at the start of a slice and restores them at its end. */
class Machine {
  /** Outside of executions, the host may build tables and strings without a limit. */
  context = { checkMemory(_bytes) {} } as Context;
  steps = 0;
  /** The last call, or the operator that is failing. */
  site = NATIVE_SITE;
  /** The number of calls on the stack of JavaScript, and where each was made. */
  nesting = 0;
  readonly callers: Site[] = Array.from({ length: NESTING_MAX }, () => NATIVE_SITE);
  /** The calls that were just interrupted, from the innermost on. */
  readonly unwound: Frame[] = [];
  /** Allocated since the heap was measured, by all executions: many short ones can fill it too. */
  uncheckedBytes = 0;
}

export const VM = new Machine();

/** Each generator function has its own prototype, so `activation.next` would be a megamorphic lookup. */
const NEXT = (Object.getPrototypeOf(function* () {}) as { prototype: { next: Activation['next'] } }).prototype.next;

/** Runs a call until it ends or is interrupted. */
export function enter(activation: Activation, steps = 1, isProtected = false): Outcome {
  const { nesting, site } = VM;
  if (nesting < NESTING_MAX && !mustPause(steps)) {
    VM.callers[nesting] = site;
    VM.nesting = nesting + 1;
    const step = NEXT.call(activation);
    VM.nesting = nesting;
    if (step.done === true) return step.value;
  }
  return defer(activation, site, isProtected);
}

/** Stores a call, which runs when the stack of JavaScript is empty. */
export function defer(activation: Activation, caller = VM.site, isProtected = false): typeof PENDING {
  VM.unwound.push({ activation, caller, isProtected, nativeDepth: 0 });
  return PENDING;
}

/** Counts steps. If it returns true, the caller must `yield`. */
export function mustPause(steps: number): boolean {
  return (VM.steps -= steps) < 0 && checkLimits(VM.site);
}

/** Called when the steps are used up. Returns whether to pause. */
export function checkLimits(site: Site): boolean {
  VM.site = site;
  charge(STEPS_PER_CHECK * BYTES_PER_STEP);
  VM.steps = STEPS_PER_CHECK;
  return VM.context.shouldPause();
}

/** Counts the steps of a library function and returns its results; after a pause, if one is due. */
export function paced(results: Results, steps: number): Outcome {
  return mustPause(steps) ? deferResults(results) : results;
}

function deferResults(results: Results): Outcome {
  return defer(later(() => results));
}

/** Makes an activation of a plain function. */
// oxlint-disable-next-line require-yield
export function* later(task: () => Outcome): Activation {
  return task();
}

/** Counts bytes that are read. V8 joins the parts of a concatenated string when it is first read, which allocates. */
export function charge(bytes: number): void {
  if (count(bytes)) VM.context.checkMemory(0);
}

/** Must be called before bytes are allocated. @throws LuaError if there is no room for them */
export function reserve(bytes: number): void {
  if (count(bytes)) VM.context.checkMemory(bytes);
}

/** Returns whether the heap must be measured now. */
function count(bytes: number): boolean {
  if (VM.uncheckedBytes + bytes <= BYTES_PER_CHECK) {
    VM.uncheckedBytes += bytes | 0;
    VM.steps -= (bytes / BYTES_PER_STEP) | 0;
    return false;
  }
  VM.uncheckedBytes = 0;
  if (bytes > STEPS_PER_CHECK * BYTES_PER_STEP) VM.steps = -1;
  return true;
}
