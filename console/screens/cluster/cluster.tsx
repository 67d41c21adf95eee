/**
 * One cluster: its heading and its tabs.
 */
import type { FunctionComponent } from 'preact';
import type { TaskDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { createBackup } from '../../actions/clusters';
import { useTasks } from '../../core/fleet';
import { path } from '../../core/paths';
import { SELDOM_MS, useResource } from '../../core/resources';
import { screenParts } from '../../core/router';
import { counted, sizeText, taskTitle } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Heading } from '../../parts/layout';
import { Loaded, Notice } from '../../parts/states';
import { ScoreStatus } from '../../parts/status';
import { Address } from './address';
import { ControlPlane } from './control-plane';
import { Failovers } from './failovers';
import { Import } from './import';
import { Keys } from './keys';
import { Performance } from './performance';
import { Scale } from './scale';
import { Slots } from './slots';
import { Summary } from './summary';
import type { TabProps } from './tab';
import { Timeline } from './timeline';
import { Tls } from './tls';
import { Topology } from './topology';
import { Users } from './users';

const TABS: readonly (readonly [part: string, title: string, FunctionComponent<TabProps>])[] = [
  ['', 'Summary', Summary],
  ['topology', 'Topology', Topology],
  ['slots', 'Slots', Slots],
  ['performance', 'Performance', Performance],
  ['keys', 'Keys', Keys],
  ['scale', 'Scale', Scale],
  ['address', 'Address', Address],
  ['timeline', 'Timeline', Timeline],
  ['failovers', 'Failovers', Failovers],
  ['users', 'Users', Users],
  ['tls', 'TLS', Tls],
  ['import', 'Import', Import],
  ['control', 'Control plane', ControlPlane],
];
/** Roles change without an event of the admin. */
const NODES_MS = 3000;

export function Cluster({ id: name }: { id: string }) {
  const cluster = useResource(api('GET /clusters/{cluster}', { cluster: name }), NODES_MS);
  const { data: health } = useResource(api('GET /clusters/{cluster}/health', { cluster: name }), SELDOM_MS);
  const task = useTasks().data?.find(({ id }) => id === cluster.data?.task);
  const [, , part = '', item = ''] = screenParts.value;
  const [current, , Tab] = TABS.find(([each]) => each === part) ?? TABS[0];
  const spec = cluster.data?.spec;
  const note = spec && (
    <>
      <ScoreStatus of={health} />
      <span class="muted optional">
        {spec.business} · {sizeText(spec)} · {counted(spec.proxies, 'proxy', 'proxies')}
      </span>
    </>
  );
  return (
    <>
      <div>
        <Heading parent="Clusters" title={name} note={note}>
          {spec && (
            <ActionButton action={createBackup} fixed={{ cluster: name }}>
              Back up
            </ActionButton>
          )}
        </Heading>
        <nav class="tabs" aria-label="Tabs">
          {TABS.map(([each, title]) => (
            <a
              href={path`#/clusters/${name}` + (each && `/${each}`)}
              aria-current={each === current ? 'page' : undefined}
            >
              {title}
            </a>
          ))}
        </nav>
      </div>
      {task && <TaskNotice task={task} />}
      <Loaded of={cluster}>{(data) => <Tab name={name} cluster={data} health={health} item={item} />}</Loaded>
    </>
  );
}

function TaskNotice({ task }: { task: TaskDescription }) {
  const step = task.steps.findIndex(({ state }) => state === 'running' || state === 'undoing');
  const isFailed = task.state === 'failed';
  return (
    <Notice
      tone={isFailed ? 'critical' : 'active'}
      title={isFailed ? 'Task failed' : 'Task'}
      action={<a href={path`#/tasks/${task.id}`}>Open task</a>}
    >
      {taskTitle(task)}.
      {step >= 0 &&
        ` ${task.isBackwards ? 'Undoing step' : 'Step'} ${step + 1} of ${task.steps.length}: ${task.steps[step].text}.`}
    </Notice>
  );
}
