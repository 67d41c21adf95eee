/**
 * TaskEngine: runs plans, one at a time on each cluster. machine.ts has the states, and steps/ the work.
 *
 * The commit that accepts a plan also changes the record of its cluster: it gets the new spec and the new nodes, which
 * reserves their memory and ports. The commit that begins a rollback restores the spec, and the one that ends it drops
 * the nodes.
 *
 * The engine asks the machine for the next step, commits that it has begun, runs its handler with a StepContext, and
 * commits the outcome. After a crash it runs that step again, so every handler must be repeatable.
 */
import { setMaxListeners } from 'node:events';
import { pause } from '../../../base';
import { Problem } from '../../../operations';
import { newSecret } from '../access/secrets';
import { withDueCertificates } from '../certificates/issuing';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Deployer } from '../hosts/deployer';
import type { Plan } from '../plans/plan';
import { NO_NODES } from '../plans/planner';
import type { Platform } from '../platform';
import { Table, type Change } from '../store';
import { advance, isOpen, nextStepOf, whyNot, type Task, type TaskEvent } from './machine';
import { handlerOf, reversibilityOf } from './steps';
import { StepContext } from './steps/context';

export const TASKS = new Table<Task>('tasks');
export const PLANS = new Table<Plan>('plans');

const ENDED_KEPT = 200;
/** Pauses before a step is tried again. */
const RETRY_PAUSES_MS = [1000, 4000, 16_000];

export class TaskEngine {
  /** Each running task has a controller that aborts its step, and the last progress that the step reported. */
  private readonly runs = new Map<string, { control: AbortController; progress: string }>();

  constructor(
    private readonly platform: Platform,
    private readonly deployer: Deployer,
  ) {}

  /** Continues the tasks that were running. */
  start(): void {
    this.platform.stopping.addEventListener('abort', () => this.runs.forEach(({ control }) => control.abort()));
    for (const { id } of this.platform.store.all(TASKS).filter(isOpen)) void this.drive(id);
  }

  /** The id of the task that blocks a cluster. */
  taskOf(cluster: string): string | null {
    return this.platform.store.all(TASKS).find((task) => task.cluster === cluster && isOpen(task))?.id ?? null;
  }

  progressOf(id: string): string {
    return this.runs.get(id)?.progress ?? '';
  }

  accept(plan: Plan, by: string, secrets: Partial<ClusterRecord> = {}): void {
    const { store, world } = this.platform;
    const { id, spec } = plan;
    const createdAtMs = world.clock.wallMs();
    const steps = plan.steps.map(
      (step) => ({ state: 'pending', reversibility: reversibilityOf(step), beganAtMs: 0, endedAtMs: 0 }) as const,
    );
    const facts = { id, cluster: spec.name, steps, createdBy: by, createdAtMs, endedAtMs: 0 };
    const cluster = store.get(CLUSTERS, spec.name) ?? {
      ...NO_NODES,
      spec,
      // A plan for a deleted cluster must not fit a later one of the same name.
      generation: createdAtMs,
      createdAtMs,
      createdBy: by,
      password: newSecret(),
      secret: newSecret(),
      bound: [],
    };
    const outdated = store
      .all(TASKS)
      .filter((task) => !isOpen(task))
      .slice(0, -ENDED_KEPT);
    store.commit(
      ...outdated.flatMap((task) => [TASKS.delete(task.id), PLANS.delete(task.id)]),
      PLANS.put(id, plan),
      TASKS.put(id, { ...facts, state: 'running', isBackwards: false, retries: 0, errors: [] }),
      CLUSTERS.put(spec.name, withDueCertificates(withPlan({ ...cluster, ...secrets }, plan), createdAtMs)),
    );
    world.log('notice', `Task ${id} (${plan.kind} ${spec.name}) begins, for ${by}`);
    void this.drive(id);
  }

  /** @throws Problem conflict */
  request(id: string, is: 'cancelled' | 'retried' | 'abandoned', by: string): void {
    const obstacle = whyNot(this.platform.store.get(TASKS, id)!, is);
    if (obstacle !== null) throw new Problem('conflict', `task ${id} cannot be ${is}: ${obstacle}`);
    this.record(id, is === 'retried' ? { is } : { is, reason: `${is} by ${by}` });
    this.wake(id);
  }

  /** Lets a task follow its record, after that was changed from outside its steps. */
  wake(id: string): void {
    if (this.runs.has(id)) this.runs.get(id)!.control.abort();
    else void this.drive(id);
  }

  private async drive(id: string): Promise<void> {
    const { stopping, store } = this.platform;
    const plan = store.get(PLANS, id)!;
    try {
      for (;;) {
        const task = store.get(TASKS, id)!;
        if (stopping.aborted || !isOpen(task) || task.state === 'failed') return;
        const step = nextStepOf(task);
        if (step < 0) return this.record(id, { is: 'finished' });
        if (task.steps[step].state !== (task.isBackwards ? 'undoing' : 'running'))
          this.record(id, { is: 'began', step });
        const event = await this.attempt(task, plan, step);
        if (event !== null) this.record(id, event);
      }
    } catch {
      // Only the store can fail here, and that ends the process.
    } finally {
      this.runs.delete(id);
    }
  }

  /** Resolves with null if the step was aborted. */
  private async attempt(task: Task, plan: Plan, index: number): Promise<TaskEvent | null> {
    const run = { control: new AbortController(), progress: '' };
    this.runs.set(task.id, run);
    const { signal } = run.control;
    // A step may wait for all nodes at once.
    setMaxListeners(0, signal);
    const step = plan.steps[index];
    const handler = handlerOf(step);
    const id = `${task.id}/${index}/${task.retries}${task.isBackwards ? '/undo' : ''}`;
    const context = new StepContext(this.platform, this.deployer, plan, id, signal, (text) => (run.progress = text));
    for (let tries = 0; !signal.aborted; tries++) {
      try {
        await context.untilSaved();
        await (task.isBackwards ? handler.undo?.(step, context) : handler.run(step, context));
        return signal.aborted ? null : { is: 'ended', step: index };
      } catch (error) {
        if (signal.aborted) break;
        const reason = `${task.isBackwards ? 'undo of ' : ''}'${step.text}': ${(error as Error).message}`;
        if (error instanceof Problem || tries === RETRY_PAUSES_MS.length) return { is: 'failed', reason };
        run.progress = `will try again: ${(error as Error).message}`;
        this.platform.world.log('notice', `Task ${task.id} will try again ${reason}`);
        await pause(this.platform.world.timers, RETRY_PAUSES_MS[tries], signal).catch(() => undefined);
      }
    }
    return null;
  }

  private record(id: string, event: TaskEvent): void {
    const { store, world } = this.platform;
    const before = store.get(TASKS, id)!;
    const task = advance(before, event, world.clock.wallMs());
    const change = clusterChangeOf(store.get(CLUSTERS, task.cluster)!, store.get(PLANS, id)!, before, task);
    store.commit(TASKS.put(id, task), ...change);
    if (task.state === before.state) return;
    const [level, reason] = 'reason' in event ? (['warning', `: ${event.reason}`] as const) : (['notice', ''] as const);
    world.log(level, `Task ${id} is now ${task.state}${reason}`);
  }
}

function withPlan(cluster: ClusterRecord, { added, spec }: Plan): ClusterRecord {
  const lastNumbers = { ...cluster.lastNumbers };
  for (const { node } of added) lastNumbers[node.kind] = Math.max(lastNumbers[node.kind] ?? 0, node.number);
  const nodes = [...cluster.nodes, ...added.map(({ node }) => node)];
  return { ...cluster, spec, nodes, lastNumbers, generation: cluster.generation + 1 };
}

function clusterChangeOf(cluster: ClusterRecord, plan: Plan, before: Task, after: Task): Change[] {
  const { name } = cluster.spec;
  const generation = cluster.generation + 1;
  if (after.isBackwards && !before.isBackwards)
    return [CLUSTERS.put(name, { ...cluster, spec: plan.before ?? plan.spec })];
  if (isOpen(after)) return [];
  const isGone = (id: string): boolean =>
    after.state === 'rolled-back' && plan.added.some(({ node }) => node.id === id);
  const nodes = cluster.nodes.filter(({ id }) => !isGone(id));
  // A plan that was made while the task ran must not fit afterwards.
  return [
    nodes.length === 0
      ? CLUSTERS.delete(name)
      : CLUSTERS.put(name, { ...cluster, nodes, generation, importAccess: undefined }),
  ];
}
