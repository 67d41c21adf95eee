/**
 * The handlers that run plans, and show and steer tasks.
 */
import { notFound, Problem } from '../../../operations';
import type { Requester } from '../api/route';
import type { Call, Handlers } from '../api/routes';
import { Control } from '../clusters/control';
import { CLUSTERS } from '../clusters/records';
import type { Plan } from '../plans/plan';
import type { Planner } from '../plans/planner';
import type { Platform } from '../platform';
import { PLANS, TASKS, type TaskEngine } from './engine';
import type { Task } from './machine';

/** @param drillOf the id of the drill that runs on a cluster */
export function taskHandlers(
  { store, world }: Platform,
  planner: Planner,
  engine: TaskEngine,
  drillOf: (cluster: string) => string | null,
) {
  const describe = (id: string): TaskDescription =>
    describeTask(store.get(TASKS, id)!, store.get(PLANS, id)!, engine.progressOf(id));
  const sees = (call: Requester, plan: Plan | undefined): plan is Plan =>
    plan !== undefined && call.sees(plan.spec.business);
  const idOf = (call: Call<'GET /tasks/{id}'>): string =>
    sees(call, store.get(PLANS, call.params.id)) ? call.params.id : notFound('task', call.params.id);
  const steer = (call: Call<'GET /tasks/{id}'>, request: 'cancelled' | 'retried' | 'abandoned'): TaskDescription => {
    engine.request(idOf(call), request, call.by);
    return describe(call.params.id);
  };
  return {
    'POST /tasks': {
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
        engine.accept(plan, call.by, planner.secrets.get(plan));
        return describe(id);
      },
    },
    'GET /tasks': (call) =>
      store
        .all(PLANS)
        .filter((plan) => sees(call, plan))
        .slice(-call.input.count)
        .reverse()
        .map(({ id }) => describe(id))
        .map((task) => (call.input.steps === 'all' || task.endedAtMs === 0 ? task : { ...task, steps: [] })),
    'GET /tasks/{id}': (call) => describe(idOf(call)),
    'POST /tasks/{id}/cancel': (call) => steer(call, 'cancelled'),
    'POST /tasks/{id}/retry': (call) => steer(call, 'retried'),
    async 'POST /tasks/{id}/abandon'(call) {
      const task = steer(call, 'abandoned');
      const cluster = store.get(CLUSTERS, task.cluster);
      const hasLoaded = store.get(PLANS, task.id)!.steps.some(({ does }) => /^(restore(-data)?|go-back)$/.test(does));
      // The operator keeps the keys as they are, so backups go on. A cluster that does not answer says later how to end it.
      if (hasLoaded && cluster !== undefined)
        await new Control(world.timers, cluster).change('RESTORE END').catch(() => undefined);
      return task;
    },
  } satisfies Partial<Handlers>;
}

export type TaskDescription = ReturnType<typeof describeTask>;

function describeTask({ steps, ...task }: Task, plan: Plan, progress: string) {
  const described = steps.map((step, i) => ({ text: plan.steps[i].text, ...step }));
  return { ...task, kind: plan.kind, changes: plan.changes, progress, steps: described };
}
