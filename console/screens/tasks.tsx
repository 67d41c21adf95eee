/**
 * The list of tasks, and one task with its steps.
 */
import type { TaskDescription } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { durationText } from '../../src/parts/documents';
import { abandonTask, cancelTask, retryTask } from '../actions/clusters';
import { isOpenTask, useTasks } from '../core/fleet';
import { path } from '../core/paths';
import { OFTEN_MS, useResource } from '../core/resources';
import { capitalized, sentence, taskTitle } from '../core/words';
import { ActionButton } from '../dialogs/action-button';
import { Age, Block, ClusterLink, Facts, Heading, Time } from '../parts/layout';
import { Meter } from '../parts/meters';
import { Loaded, Notice } from '../parts/states';
import { State } from '../parts/status';
import { Table, type Column } from '../parts/table';
import { MigrationView } from './cluster/migration';

const doneCount = ({ steps }: TaskDescription): number => steps.filter(({ state }) => state === 'done').length;

export function Tasks() {
  return (
    <>
      <Heading title="Tasks" />
      <Loaded of={useTasks()}>{(tasks) => <TaskTable tasks={tasks} />}</Loaded>
    </>
  );
}

export function TaskTable({ isBrief = false, tasks }: { tasks: readonly TaskDescription[]; isBrief?: boolean }) {
  const more: Column<TaskDescription>[] = [
    { title: 'By', value: ({ createdBy }) => createdBy, isOptional: true },
    {
      title: 'Took',
      unit: 'ms',
      value: (task) => (isOpenTask(task) ? null : task.endedAtMs - task.createdAtMs),
      isOptional: true,
    },
  ];
  return (
    <Table
      name="tasks"
      rows={tasks}
      keyOf={({ id }) => id}
      isPlain={isBrief}
      empty="There is no task yet. Each change of a cluster is one."
      columns={[
        { title: 'Task', value: taskTitle, show: (task) => <a href={path`#/tasks/${task.id}`}>{taskTitle(task)}</a> },
        {
          title: 'State',
          value: ({ state }) => state,
          show: (task) => (task.state === 'running' ? <Progress task={task} /> : <State of={task.state} />),
        },
        { title: 'Began', unit: 'time', value: ({ createdAtMs }) => createdAtMs },
        ...(isBrief ? [] : more),
      ]}
    />
  );
}

function Progress({ task }: { task: TaskDescription }) {
  return (
    <Meter kind="progress" share={doneCount(task) / task.steps.length}>
      step {Math.min(task.steps.length, doneCount(task) + 1)} of {task.steps.length}
    </Meter>
  );
}

export function Task({ id }: { id: string }) {
  const task = useResource(api('GET /tasks/{id}', { id }), OFTEN_MS);
  const { data } = task;
  const hasFinalStepBegun = data?.steps.some(
    ({ reversibility, state }) => reversibility === 'final' && state !== 'pending',
  );
  const canCancel = data !== undefined && isOpenTask(data) && !data.isBackwards && !hasFinalStepBegun;
  return (
    <>
      <Heading
        parent="Tasks"
        title={data ? taskTitle(data) : id}
        note={
          data && (
            <span role="status">
              <State of={data.state} />
            </span>
          )
        }
      >
        {data?.state === 'failed' && <ActionButton action={retryTask} fixed={{ task: id }} kind="primary" />}
        {canCancel && <ActionButton action={cancelTask} fixed={{ task: id }} />}
        {data?.state === 'failed' && <ActionButton action={abandonTask} fixed={{ task: id }} />}
      </Heading>
      <Loaded of={task}>{(each) => <TaskDetails task={each} />}</Loaded>
    </>
  );
}

function TaskDetails({ task }: { task: TaskDescription }) {
  const { cluster, createdAtMs, createdBy, endedAtMs, errors, id, kind, progress, retries, state, steps } = task;
  const isMoving =
    isOpenTask(task) &&
    steps.some(({ reversibility, state }) => reversibility === 'costly' && /^(running|undoing)$/.test(state));
  const isGone = (kind === 'delete' && state === 'succeeded') || (kind === 'create' && state === 'rolled-back');
  const stateOf = (step: (typeof steps)[number]): string =>
    step.state.endsWith('ing') && step.state !== 'pending' && (state === 'failed' || state === 'abandoned')
      ? 'failed'
      : step.state;
  return (
    <>
      {errors.map((error, i) => (
        <Notice
          tone={state === 'failed' && i === errors.length - 1 ? 'critical' : 'warning'}
          title={i === errors.length - 1 && state !== 'succeeded' ? 'Stopped' : 'Earlier'}
        >
          {sentence(error)}
        </Notice>
      ))}
      <div class="columns">
        <Block title="Steps" note={`${doneCount(task)} of ${steps.length} done`}>
          <Table
            name="steps"
            isPlain
            shownAtFirst={200}
            rows={steps.map((step, i) => ({ ...step, number: i + 1, state: stateOf(step) }))}
            columns={[
              { title: 'No.', value: ({ number }) => number },
              { title: 'State', value: ({ state }) => state, show: ({ state }) => <State of={state} /> },
              {
                title: 'Step',
                value: ({ text }) => text,
                show: ({ reversibility, state, text }) => (
                  <>
                    {capitalized(text)}
                    {reversibility === 'final' && <span class="muted"> (cannot be undone)</span>}
                    {state === 'running' && progress !== '' && !isMoving && <small>{progress}</small>}
                  </>
                ),
              },
              {
                title: 'Took',
                unit: 'ms',
                value: ({ beganAtMs, endedAtMs }) => (endedAtMs > 0 ? endedAtMs - beganAtMs : null),
              },
            ]}
          />
        </Block>
        <div class="blocks">
          {isMoving && <MigrationView cluster={cluster} isOfTask />}
          <Facts
            of={{
              Cluster: isGone ? cluster : <ClusterLink name={cluster} />,
              Began: (
                <>
                  <Time atMs={createdAtMs} />, by {createdBy}
                </>
              ),
              Took:
                endedAtMs > 0 ? (
                  durationText(endedAtMs - createdAtMs)
                ) : (
                  <>
                    <Age sinceMs={createdAtMs} /> so far
                  </>
                ),
              Retries: retries || null,
              Id: <code>{id}</code>,
            }}
          />
        </div>
      </div>
    </>
  );
}
