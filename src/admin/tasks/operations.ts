/**
 * The operations that run plans, and show and steer tasks.
 */
import * as v from 'valibot';
import { COUNT, fields, NAME } from '../api/inputs';
import { operation, type AnyOperation, type Call } from '../api/operation';
import type { Plan } from '../plans/plan';
import type { Planner } from '../plans/planner';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import { PLANS, TASKS, type TaskEngine } from './engine';
import type { Task } from './machine';

/** @param drillOf the id of the drill that runs on a cluster */
export function taskOperations(
  { store }: Platform,
  planner: Planner,
  engine: TaskEngine,
  drillOf: (cluster: string) => string | null,
): AnyOperation[] {
  const describe = (id: string): TaskDescription =>
    describeTask(store.get(TASKS, id)!, store.get(PLANS, id)!, engine.progressOf(id));
  const sees = (call: Call<unknown>, plan: Plan | undefined): plan is Plan =>
    plan !== undefined && call.sees(plan.spec.business);
  const idOf = (call: Call<unknown>): string =>
    sees(call, store.get(PLANS, call.params.id)) ? call.params.id : notFound('task', call.params.id);
  const steering = (verb: string, request: 'cancelled' | 'retried' | 'abandoned'): AnyOperation =>
    operation({
      route: `POST /tasks/{id}/${verb}`,
      role: 'operator',
      run(call) {
        engine.request(idOf(call), request, call.by);
        return describe(call.params.id);
      },
    });
  return [
    operation({
      route: 'POST /tasks',
      role: 'operator',
      input: fields({ plan: NAME }),
      audited({ plan: id }) {
        const plan = planner.find(id);
        return { plan: id, kind: plan?.kind, cluster: plan?.spec.name, changes: plan?.changes, leaving: plan?.leaving };
      },
      run(call) {
        const id = call.input.plan;
        // A repeated request gets the task of the first.
        if (sees(call, store.get(PLANS, id))) return describe(id);
        const plan = planner.find(id);
        if (!sees(call, plan))
          throw new Problem('not-found', `there is no plan '${id}'; a plan is kept for 15 minutes`);
        const { name } = plan.spec;
        const [task, drill] = [engine.taskOf(name), drillOf(name)];
        if (task !== null) throw new Problem('conflict', `task ${task} has not ended on ${name}`);
        if (drill !== null) throw new Problem('conflict', `drill ${drill} has not ended on ${name}`);
        planner.requireValid(plan);
        engine.accept(plan, call.by);
        return describe(id);
      },
    }),
    operation({
      route: 'GET /tasks',
      role: 'viewer',
      input: fields({ count: COUNT, steps: v.optional(v.picklist(['all', 'open'], 'must be all or open'), 'all') }),
      run: (call) =>
        store
          .all(PLANS)
          .filter((plan) => sees(call, plan))
          .slice(-call.input.count)
          .reverse()
          .map(({ id }) => describe(id))
          .map((task) => (call.input.steps === 'all' || task.endedAtMs === 0 ? task : { ...task, steps: [] })),
    }),
    operation({ route: 'GET /tasks/{id}', role: 'viewer', run: (call) => describe(idOf(call)) }),
    steering('cancel', 'cancelled'),
    steering('retry', 'retried'),
    steering('abandon', 'abandoned'),
  ];
}

export type TaskDescription = ReturnType<typeof describeTask>;

function describeTask({ steps, ...task }: Task, plan: Plan, progress: string) {
  const described = steps.map((step, i) => ({ text: plan.steps[i].text, ...step }));
  return { ...task, kind: plan.kind, changes: plan.changes, progress, steps: described };
}
