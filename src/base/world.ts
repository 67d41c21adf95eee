/**
 * World: the clock, timers, random numbers, files and log, which a program passes in.
 *
 * No code of the library outside bin/ uses `Date`, `Math.random`, a timer or data files directly; it receives a
 * `World`. The real one is `realWorld()`. The simulator creates its own, in which the same classes run unchanged.
 */
import { randomFillSync } from 'node:crypto';
import { performance } from 'node:perf_hooks';
import nodeTimers from 'node:timers';
import type { Files } from './files';
import { Random } from './random';
import { RealFiles } from './real-files';

export interface Clock {
  /**
   * Milliseconds since the Unix epoch. It may jump when the machine's clock is set. For times that users
   * see: TTLs, TIME.
   */
  readonly wallMs: () => number;
  /** Milliseconds of a clock that never goes backwards. For durations and timeouts. */
  readonly monotonicMs: () => number;
}

export interface Timers {
  /** Runs `task` every `intervalMs` until the returned function is called. Does not keep the process alive. */
  every(intervalMs: number, task: () => void): () => void;
  /**
   * Runs `task` once after `delayMs`, unless the returned function is called before. It does not keep the process
   * alive unless `isAwaited`, for code that waits for this timer while nothing else keeps the process alive.
   */
  after(delayMs: number, task: () => void, isAwaited?: boolean): () => void;
  /**
   * Runs `task` at the end of the current turn: after all sockets that are ready now have been read,
   * before new events.
   */
  endOfTurn(task: () => void): void;
  /** Replaces `after` for the timeouts of blocked commands, so that a test can let them pass without waiting. */
  readonly commandTimeout?: (delayMs: number, task: () => void) => () => void;
}

/** The levels of Redis. */
export type LogLevel = 'debug' | 'verbose' | 'notice' | 'warning';
export type Log = (level: LogLevel, message: string) => void;

export interface World {
  readonly clock: Clock;
  readonly timers: Timers;
  readonly random: Random;
  readonly files: Files;
  readonly log: Log;
  /** @internal Only a node that has its process to itself gets this, and keeps to `memory-limit`. */
  readonly memory?: ProcessMemory;
  /** @internal A test sets the time of all nodes at once, so they follow each step without asking. */
  readonly trustsClock?: true;
  /** @internal INFO then says so, because a test may use such a server although its environment names it. */
  readonly isOfTestKit?: true;
}

/** @internal */
export interface ProcessMemory {
  /** The limit of the container; null if there is none. */
  readonly limitBytes: number | null;
  residentBytes(): number;
  /**
   * @internal Returns what the kernel keeps for sockets, and asks them to stay within a budget.
   * @param countsGroup whether all sockets of the container count
   */
  socketBytes?(budgetBytes: number, countsGroup: boolean): number;
  /** From now on memory matters more than speed. */
  economise?(): void;
}

/**
 * The functions as they were when this file was loaded. Test runners can replace the global ones by fakes that stand
 * still, and an embedded server must go on all the same. Those of the modules are real even if Jest has faked the
 * globals before.
 */
const { setTimeout, setInterval, setImmediate, clearTimeout, clearInterval } = Object.fromEntries(
  Object.entries(nodeTimers).map(([name, each]) => [name, unfaked(name, each)]),
) as typeof nodeTimers;
const wallMs = unfaked('Date', Date).now;
/** sinon replaces this method in place, without a reference to the original. */
const monotonicMs = performance.now.name === 'now' ? performance.now.bind(performance) : () => process.uptime() * 1000;

/** The fakes of sinon, which Jest and vitest use too, refer to the originals. */
function unfaked<Value>(name: string, value: Value): Value {
  return (value as { clock?: Record<string, Value> }).clock?.[`_${name}`] ?? value;
}

export const realClock: Clock = { wallMs, monotonicMs };

export const realTimers: Timers = {
  every(intervalMs, task) {
    const timer = setInterval(task, intervalMs);
    timer.unref();
    return () => clearInterval(timer);
  },
  after(delayMs, task, isAwaited = false) {
    const timer = setTimeout(task, delayMs);
    if (!isAwaited) timer.unref();
    return () => clearTimeout(timer);
  },
  endOfTurn(task) {
    setImmediate(task);
  },
};

export const realFiles: Files = new RealFiles();

export const silentLog: Log = () => {};

/** For a warning that the author of a program must see. If the program has given no log, it is a warning of the process. */
export function warnAuthor(log: Log, message: string): void {
  if (log === silentLog) process.emitWarning(message, 'SlotcacheWarning');
  else log('warning', message);
}

/**
 * Returns the clock, timers, random numbers and files of this machine. `overrides` replaces some of them. Nodes log
 * nothing unless you pass a log, such as `{ log: (level, message) => console.log(message) }`.
 */
export function realWorld(overrides: Partial<World> = {}): World {
  return {
    clock: realClock,
    timers: realTimers,
    // Tests of tokens put a spy on `randomBytes`, which an embedded server must not call.
    random: new Random(randomFillSync(new Int32Array(1))[0]),
    files: realFiles,
    log: silentLog,
    ...overrides,
  };
}
