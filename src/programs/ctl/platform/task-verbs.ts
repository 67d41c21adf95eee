import type { TaskDescription } from '../../../platform/admin';
import { api } from '../../../platform/api';
import { textOf } from '../present';
import { follow, WAITING } from './tasks';
import { listing, type PlatformVerb } from './verb';

export const TASK_VERBS: readonly PlatformVerb[] = [
  {
    name: 'tasks list',
    syntax: '[count]',
    description: 'the last tasks, newest first',
    run: (context, [count = '20']) => listing(context, api('GET /tasks', { count }), rowOf),
  },
  {
    name: 'tasks show',
    syntax: '<task>',
    description: 'a task with its steps',
    async run(context, [id]) {
      const task = await context.call('GET /tasks/{id}', { id });
      const steps = task.steps.map(({ beganAtMs, endedAtMs, reversibility, state, text }) => ({
        step: reversibility === 'final' ? `${text} (cannot be undone)` : text,
        state,
        seconds: endedAtMs === 0 ? null : ((endedAtMs - beganAtMs) / 1000).toFixed(1),
      }));
      const errors = task.errors.map((error) => [error]);
      context.show(task, textOf({ ...rowOf(task), changes: task.changes, steps, errors }));
    },
  },
  {
    name: 'tasks run',
    syntax: '<plan>',
    description: 'run a plan that --dry-run has shown, exactly so or not at all',
    options: WAITING,
    run: async (context, [plan], options) => follow(context, await context.call('POST /tasks', { plan }), options),
  },
  {
    name: 'tasks wait',
    syntax: '<task>',
    description: 'show the progress until the end',
    run: async (context, [id]) => follow(context, await context.call('GET /tasks/{id}', { id }), {}),
  },
  steering('cancel', 'stop a task and undo what it has done', ['rolled-back']),
  steering('retry', 'continue a failed task, or its rollback', ['succeeded', 'rolled-back']),
  steering('abandon', 'give up a failed task, and leave everything as it is', ['abandoned']),
];

function steering(
  verb: 'cancel' | 'retry' | 'abandon',
  description: string,
  expected: readonly string[],
): PlatformVerb {
  return {
    name: `tasks ${verb}`,
    syntax: '<task>',
    description,
    options: WAITING,
    run: async (context, [id], options) =>
      follow(context, await context.call(`POST /tasks/{id}/${verb}`, { id }), options, expected),
  };
}

function rowOf({ cluster, createdAtMs, createdBy, id, kind, progress, state, steps }: TaskDescription) {
  const done = `${steps.filter((step) => step.state === 'done').length}/${steps.length}`;
  return { id, kind, cluster, state, done, by: createdBy, began: new Date(createdAtMs).toISOString(), progress };
}
