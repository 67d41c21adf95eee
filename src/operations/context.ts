/**
 * What an operation gets from the verb or the task that runs it, and how it waits.
 */
import { CacheError, sleep, type World } from '../base';

export interface OperationContext {
  /** The warnings in its log are for the user. */
  readonly world: World;
  readonly signal: AbortSignal;
  /** How long nothing may advance. */
  readonly patienceMs: number;
  /** Takes a line of progress, which replaces the last one. */
  readonly report: (progress: string) => void;
}

const POLL_MS = 100;

/** Keeps the process alive, because cachectl may have no open connection meanwhile. */
export async function rest({ signal, world }: Pick<OperationContext, 'signal' | 'world'>, ms = POLL_MS): Promise<void> {
  await sleep(world.timers, ms);
  signal.throwIfAborted();
}

/** Repeats a read while it fails with a CacheError that is no error reply, until the patience has run out. */
export async function poll<Value>(context: OperationContext, read: () => Promise<Value>): Promise<Value> {
  const { clock } = context.world;
  const endMs = clock.monotonicMs() + context.patienceMs;
  for (; ; await rest(context)) {
    try {
      return await read();
    } catch (error) {
      if (!(error instanceof CacheError) || error.code === 'REPLY' || clock.monotonicMs() >= endMs) throw error;
      context.report(error.message);
    }
  }
}
