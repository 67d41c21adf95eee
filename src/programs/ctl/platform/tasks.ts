/**
 * Showing a plan, running it after consent, and following its task. Interrupting cachectl does not stop a task.
 */
import type { Plan, PreviewedPlan, TaskDescription } from '../../../platform/admin';
import type { ApiRequest } from '../../../platform/api';
import { formatMemory, realTimers, sleep } from '../../../base';
import { human } from '../../../parts/metrics';
import { EXIT, Failure } from '../failure';
import { textOf } from '../present';
import { progressOf, type VerbOptions } from '../verb';
import type { AdminContext } from './verb';

const POLL_MS = 150;

export const WAITING = [['--no-wait', 'do not wait for the end of the task']] as const;
export const PLANNING = [['--dry-run', 'only show the plan'], ['--yes', 'do not ask'], ...WAITING] as const;

export async function planAndRun(
  context: AdminContext,
  request: ApiRequest<Plan>,
  options: VerbOptions,
): Promise<void> {
  const plan = await context.send(request);
  if (plan.steps.length === 0) return context.show(plan, `${plan.spec.name} is so already`);
  if (options.dryRun === true)
    return context.show(plan, `${planText(plan)}\n\nTo run it: slotcache tasks run ${plan.id}`);
  context.say(`${planText(plan)}\n`);
  await context.confirm(options, { question: 'Run it?', yesDoes: 'runs it', declined: 'nothing was changed' });
  await follow(context, await context.call('POST /tasks', { plan: plan.id }), options);
}

/** Fails unless the task ends in the expected state. */
export async function follow(
  context: AdminContext,
  first: TaskDescription,
  { wait }: VerbOptions,
  expected: readonly string[] = ['succeeded'],
): Promise<void> {
  let task = first;
  if (wait === false) return context.show(task, `task ${task.id}: ${task.state}`);
  const sayProgress = progressOf(context);
  const said: string[] = task.steps.map(({ state }) => (state === 'running' || state === 'undoing' ? '' : state));
  for (; ; task = await context.call('GET /tasks/{id}', { id: task.id })) {
    const lines = task.steps.flatMap(({ state, text }, i) => {
      const now = { pending: '', running: 'done', done: 'done', undoing: 'undone', undone: 'undone' }[state];
      if (now === '' || said[i] === now) return [];
      said[i] = now;
      return [`[${i + 1}/${task.steps.length}] ${now === 'undone' ? 'undo: ' : ''}${text}`];
    });
    for (const line of task.state.startsWith('roll') ? lines.reverse() : lines) context.say(line);
    if (task.state !== 'running' && task.state !== 'rolling-back') break;
    if (task.progress !== '') sayProgress(`      ${task.progress}`);
    await sleep(realTimers, POLL_MS);
  }
  if (expected.includes(task.state)) {
    const seconds = ((task.endedAtMs - task.createdAtMs) / 1000).toFixed(1);
    return context.show(task, `task ${task.id}: ${task.state} after ${seconds} s`);
  }
  const hint = task.state === 'failed' ? [`try: slotcache tasks retry, cancel or abandon ${task.id}`] : [];
  throw new Failure(EXIT.refused, [`task ${task.id}: ${task.state}`, ...task.errors, ...hint].join('\n  '));
}

function planText({
  added,
  changes,
  id,
  kind,
  moved,
  spec,
  steps,
  warnings,
  whenFull,
}: Plan & Partial<PreviewedPlan>): string {
  const nodes = added.map(({ alternates, isMaster, node, score }) => ({
    'new node': node.id,
    role: node.kind === 'server' ? `group ${node.group} ${isMaster ? 'master' : 'replica'}` : '',
    host: node.host,
    zone: node.zone,
    address: `${node.address}:${node.port}`,
    score: Math.round(score),
    alternates: alternates.map((each) => `${each.host} (${Math.round(each.score)})`),
  }));
  const size = `${spec.groups} × ${formatMemory(spec.maxmemory)}, each with ${spec.replicas + 1} server${spec.replicas ? 's' : ''}`;
  const summary = kind === 'create' ? [size] : [...changes];
  if (kind === 'create' && whenFull) summary.push(`when it is full, it ${whenFull}`);
  if (moved)
    summary.push(
      `moves about ${moved.keys} keys and ${human(moved.bytes)}, in ${moved.leastMs / 1000} to ${moved.mostMs / 1000} s`,
    );
  const sections = [
    [`Plan ${id}: ${kind} ${spec.name}`, ...summary.map((line) => `  ${line}`)],
    nodes.length === 0 ? [] : [textOf(nodes)],
    steps.map(({ text }, i) => `${String(i + 1).padStart(3)}. ${text}`),
    warnings.map((warning) => `Warning: ${warning}`),
  ];
  return sections
    .filter((lines) => lines.length > 0)
    .map((lines) => lines.join('\n'))
    .join('\n\n');
}
