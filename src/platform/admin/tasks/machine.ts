/**
 * The state of a task, and its transitions. The functions are pure.
 *
 * A step is recorded as `running` before it does anything, and as `done` after it has done everything. So after a crash
 * one step at most is `running`, and it is run again; each step looks at what is there before it acts. A rollback undoes
 * the steps that have begun, last first, in the same way.
 */

/** `failed`: it waits for an operator, and still blocks other tasks on its cluster. */
export type TaskState = 'running' | 'rolling-back' | 'failed' | 'succeeded' | 'rolled-back' | 'abandoned';

/** `final`: cannot be undone. `costly`: can, but only an operator decides that. */
export type Reversibility = 'free' | 'costly' | 'final';

export interface StepProgress {
  readonly state: 'pending' | 'running' | 'done' | 'undoing' | 'undone';
  readonly reversibility: Reversibility;
  readonly beganAtMs: number;
  readonly endedAtMs: number;
}

export interface Task {
  /** A task has the id of its plan. */
  readonly id: string;
  readonly cluster: string;
  readonly state: TaskState;
  /** A rollback has begun. It stays so while the task is `failed`. */
  readonly isBackwards: boolean;
  /** How often an operator has retried it. */
  readonly retries: number;
  readonly steps: readonly StepProgress[];
  /** Why it has stopped or turned back, oldest first. */
  readonly errors: readonly string[];
  readonly createdBy: string;
  readonly createdAtMs: number;
  readonly endedAtMs: number;
}

export type TaskEvent =
  | { readonly is: 'began' | 'ended'; readonly step: number }
  | { readonly is: 'failed' | 'cancelled' | 'abandoned'; readonly reason: string }
  | { readonly is: 'finished' | 'retried' };

export function isOpen({ state }: Task): boolean {
  return state === 'running' || state === 'rolling-back' || state === 'failed';
}

/** The step to run or to undo next; −1 if there is none. */
export function nextStepOf({ isBackwards, steps }: Task): number {
  if (!isBackwards) return steps.findIndex(({ state }) => state !== 'done');
  return steps.map(({ state }) => state !== 'pending' && state !== 'undone').lastIndexOf(true);
}

/** Returns why an operator's request is impossible, or null. */
export function whyNot(task: Task, request: 'cancelled' | 'retried' | 'abandoned'): string | null {
  if (request !== 'cancelled') return task.state === 'failed' ? null : `it is ${task.state}, not failed`;
  if (!isOpen(task)) return 'it has ended';
  if (task.isBackwards) return 'its rollback has begun';
  return hasBegun(task, 'final') ? 'a step that cannot be undone has begun' : null;
}

export function advance(task: Task, event: TaskEvent, nowMs: number): Task {
  const { isBackwards } = task;
  const withStep = (index: number, change: Partial<StepProgress>): Task => ({
    ...task,
    steps: task.steps.map((step, i) => (i === index ? { ...step, ...change } : step)),
  });
  const errors = 'reason' in event ? [...task.errors, event.reason].slice(-10) : task.errors;
  const turnedBack: Task = { ...task, errors, state: 'rolling-back', isBackwards: true };
  switch (event.is) {
    case 'began':
      return withStep(event.step, isBackwards ? { state: 'undoing' } : { state: 'running', beganAtMs: nowMs });
    case 'ended':
      return withStep(event.step, isBackwards ? { state: 'undone' } : { state: 'done', endedAtMs: nowMs });
    case 'finished':
      return { ...task, state: isBackwards ? 'rolled-back' : 'succeeded', endedAtMs: nowMs };
    case 'failed': {
      const waits = isBackwards || hasBegun(task, 'final') || hasBegun(task, 'costly');
      return waits ? { ...task, errors, state: 'failed' } : turnedBack;
    }
    case 'cancelled':
      return turnedBack;
    case 'retried':
      return { ...task, state: isBackwards ? 'rolling-back' : 'running', retries: task.retries + 1 };
    case 'abandoned':
      return { ...task, errors, state: 'abandoned', endedAtMs: nowMs };
  }
}

function hasBegun({ steps }: Task, reversibility: Reversibility): boolean {
  return steps.some((step) => step.state !== 'pending' && step.reversibility === reversibility);
}
