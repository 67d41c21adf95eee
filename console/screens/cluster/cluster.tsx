/**
 * One cluster: its heading and its tabs.
 */
import type { FunctionComponent } from 'preact';
import { useEffect, useRef } from 'preact/hooks';
import type { RunningChange, TaskDescription } from '../../../src/platform/admin';
import { api } from '../../../src/platform/api';
import { createBackup } from '../../actions/clusters';
import { switchMaster } from '../../actions/control';
import { undoKeys } from '../../actions/keys';
import { changeShape, setAnySetting } from '../../actions/single';
import { useTasks } from '../../core/fleet';
import { IS_LOCAL, IS_SINGLE } from '../../core/mode';
import { path } from '../../core/paths';
import { stored } from '../../core/preferences';
import { OFTEN_MS, refreshResources, SELDOM_MS, useResource } from '../../core/resources';
import { screenParts } from '../../core/router';
import { counted, sizeText, taskTitle } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Heading } from '../../parts/layout';
import { Loaded, Notice } from '../../parts/states';
import { ScoreStatus, State, toneOf } from '../../parts/status';
import { announce, announceFailure } from '../../shell/announcements';
import { Address } from './address';
import { Clients } from './clients';
import { ControlPlane } from './control-plane';
import { Failovers } from './failovers';
import { Import } from './import';
import { keptScans } from './key-scans';
import { Keys } from './keys';
import { Performance } from './performance';
import { Scale } from './scale';
import { ScheduledBackups } from './scheduled-backups';
import { Slots } from './slots';
import { Summary } from './summary';
import type { TabProps } from './tab';
import { Timeline } from './timeline';
import { Tls } from './tls';
import { Topology } from './topology';
import { Users } from './users';

const ALL_TABS: readonly (readonly [part: string, title: string, FunctionComponent<TabProps>])[] = [
  ['', 'Summary', Summary],
  ['topology', 'Topology', Topology],
  ['slots', 'Slots', Slots],
  ['performance', 'Performance', Performance],
  ['clients', 'Clients', Clients],
  ['keys', 'Keys', Keys],
  ['scale', 'Scale', Scale],
  ['address', 'Address', Address],
  ['timeline', 'Timeline', Timeline],
  ['failovers', 'Failovers', Failovers],
  ['backups', 'Backups', ScheduledBackups],
  ['users', 'Users', Users],
  ['tls', 'TLS', Tls],
  ['import', 'Import', Import],
  ['control', 'Control plane', ControlPlane],
];
const ADMIN_PARTS = ['scale', 'address', 'timeline', 'users', 'tls', 'import'];
/** The platform has one section for the backups of all its clusters. */
const SINGLE_PARTS = ['backups'];
export const TABS = ALL_TABS.filter(([part]) =>
  IS_LOCAL ? part === 'keys' : !(IS_SINGLE ? ADMIN_PARTS : SINGLE_PARTS).includes(part),
);
/** Roles change without an event of the admin. */
const NODES_MS = 3000;
/** The ids of the changes whose notices the user has closed. */
const dismissed = stored<string>('dismissed', '');

export function tabAddress(cluster: string, part: string): string {
  return path`#/clusters/${cluster}` + (part && `/${part}`);
}

export function Cluster({ id: name }: { id: string }) {
  const cluster = useResource(api('GET /clusters/{cluster}', { cluster: name }), NODES_MS);
  const { data: health } = useResource(api('GET /clusters/{cluster}/health', { cluster: name }), SELDOM_MS);
  const task = useTasks().data?.find(({ id }) => id === cluster.data?.task);
  const [, , part = '', item = ''] = screenParts.value;
  const [current, tabTitle, Tab] = TABS.find(([each]) => each === part) ?? TABS[0];
  const spec = IS_LOCAL ? undefined : cluster.data?.spec;
  const note = spec && (
    <>
      {IS_SINGLE ? <State of={cluster.data!.verdict ?? 'no verdict'} /> : <ScoreStatus of={health} />}
      <span class="muted optional">
        {!IS_SINGLE && `${spec.business} · `}
        {sizeText(spec)} · {counted(spec.proxies, 'proxy', 'proxies')}
      </span>
    </>
  );
  return (
    <>
      <div>
        <Heading parent={IS_SINGLE ? undefined : 'Clusters'} title={IS_SINGLE ? tabTitle : name} note={note}>
          {spec && IS_SINGLE && (
            <>
              <ActionButton action={switchMaster} />
              <ActionButton action={setAnySetting} />
              <ActionButton action={changeShape} initial={{ groups: String(spec.groups) }} />
            </>
          )}
          {spec && (
            <ActionButton action={createBackup} fixed={{ cluster: name }}>
              Back up
            </ActionButton>
          )}
        </Heading>
        {!IS_SINGLE && (
          <nav class="tabs" aria-label="Tabs">
            {TABS.map(([each, title]) => (
              <a href={tabAddress(name, each)} aria-current={each === current ? 'page' : undefined}>
                {title}
              </a>
            ))}
          </nav>
        )}
      </div>
      {IS_SINGLE && <ChangeNotices />}
      {task && <TaskNotice task={task} />}
      <Loaded of={cluster}>{(data) => <Tab name={name} cluster={data} health={health} item={item} />}</Loaded>
    </>
  );
}

/** The notices are at the top of the page, which may be out of view. An undo that ended before the page was opened is no news. */
function useUndoAnnouncements(changes: readonly RunningChange[] | undefined): void {
  const undo = changes?.find(({ title }) => title === 'Undo');
  const isFirst = useRef(true);
  useEffect(() => {
    if (changes === undefined) return;
    const isNews = !isFirst.current;
    isFirst.current = false;
    if (!isNews || undo === undefined) return;
    if (undo.state === 'running') return announce(`${undoKeys.title}: started`);
    keptScans.clear();
    refreshResources();
    if (undo.state === 'done') announce(`${undoKeys.title}: done`);
    else announceFailure(`The undo has failed: ${undo.text}`);
  }, [changes === undefined, undo?.id, undo?.state]);
}

/** The new shape shows by itself, so only an undo says that it is done. */
function ChangeNotices() {
  const changes = useResource(api('GET /changes'), OFTEN_MS).data;
  useUndoAnnouncements(changes);
  const data = changes ?? [];
  const shown = data.filter(
    ({ id, state, title }) => !dismissed.value.includes(id) && (state !== 'done' || title === 'Undo'),
  );
  const dismiss = (id: string): void => {
    dismissed.value = data
      .flatMap((each) => (each.id === id || dismissed.value.includes(each.id) ? each.id : []))
      .join();
  };
  return (
    <>
      {shown.map(({ id, state, text, title }) => (
        <Notice
          tone={state === 'done' ? 'good' : toneOf(state)}
          title={state === 'running' ? title : `${title} ${state}`}
          action={
            state !== 'running' && (
              <button type="button" class="link" onClick={() => dismiss(id)}>
                Dismiss
              </button>
            )
          }
        >
          {text}
        </Notice>
      ))}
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
