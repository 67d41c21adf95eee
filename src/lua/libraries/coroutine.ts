/**
 * Coroutines (Lua 5.1 manual, 5.2). A switch interrupts the running thread like a pause, and Execution continues the
 * other one. So a coroutine may also yield within `pcall` or a metamethod, which Lua 5.1 refuses.
 */
import { failOnArgument, type Arguments } from '../runtime/arguments';
import { apply, spread } from '../runtime/calls';
import { catchable, fail, LuaError } from '../runtime/errors';
import { enter, later, VM } from '../runtime/machine';
import { toText } from '../runtime/numbers';
import { NATIVE_SITE } from '../runtime/site';
import { Table } from '../runtime/table';
import { Thread } from '../runtime/thread';
import type { Activation, LuaValue, Outcome } from '../runtime/values';

/** Coroutines that have resumed one another. */
const DEPTH_MAX = 200;

export function coroutineLibrary(): Table {
  return Table.of({
    create,
    resume: (...args) => enter(resume(threadOf(args), args.slice(1), false), 1, true),
    running: () => (VM.context.thread.resumer === null ? undefined : VM.context.thread),
    status: (...args) => threadOf(args).status,
    wrap: (body) => {
      const thread = create(body);
      return (...args) => enter(resume(thread, args, true), 1, true);
    },
    yield: suspend,
  });
}

function create(body: LuaValue): Thread {
  return typeof body === 'function' ? new Thread(body) : failOnArgument(0, 'Lua function expected');
}

function threadOf([thread]: Arguments): Thread {
  return thread instanceof Thread ? thread : failOnArgument(0, 'coroutine expected');
}

function* resume(thread: Thread, args: Arguments, isWrapped: boolean): Activation {
  try {
    const results = yield switchTo(thread, args);
    return isWrapped ? results : spread([true], results);
  } catch (thrown) {
    const { value } = catchable(thrown);
    if (!isWrapped) return [false, value];
    const message = toText(value);
    if (message === undefined) throw new LuaError(value);
    return fail(message);
  }
}

function switchTo(thread: Thread, args: Arguments): Outcome {
  const resumer = VM.context.thread;
  const { body } = thread;
  if (thread.status !== 'suspended') throw new LuaError(`cannot resume ${thread.status} coroutine`);
  if (resumer.depth >= DEPTH_MAX) throw new LuaError('C stack overflow');
  if (body !== null) {
    thread.frames.push({
      activation: later(() => apply(body, args)),
      caller: NATIVE_SITE,
      isProtected: false,
      nativeDepth: 0,
    });
    thread.body = null;
  }
  resumer.status = 'normal';
  thread.status = 'running';
  thread.resumer = resumer;
  thread.depth = resumer.depth + 1;
  return VM.context.switchTo(thread, args);
}

function suspend(...args: LuaValue[]): Outcome {
  const { thread } = VM.context;
  const { resumer } = thread;
  if (resumer === null) throw new LuaError('attempt to yield across metamethod/C-call boundary');
  thread.status = 'suspended';
  thread.resumer = null;
  resumer.status = 'running';
  return VM.context.switchTo(resumer, args);
}
