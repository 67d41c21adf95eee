/**
 * The frame around all screens: the top bar, the navigation, and what concerns the whole page.
 */
import { useEffect, useErrorBoundary, useRef, useState } from 'preact/hooks';
import { api } from '../../src/platform/api';
import { token } from '../core/api';
import { isOpenTask, useAlerts, useIdentity, useTasks } from '../core/fleet';
import { IS_SINGLE, ofAdmin, SERVER_NAME, SINGLE_NAME } from '../core/mode';
import { path } from '../core/paths';
import { isDark, timeZone, toggleScheme } from '../core/preferences';
import { SELDOM_MS, useResource } from '../core/resources';
import { param, screenParts, screenPath } from '../core/router';
import { fullTime, tickMs } from '../core/time';
import { counted, sentence } from '../core/words';
import { opening } from '../dialogs/action-button';
import { ActionDialog } from '../dialogs/action-dialog';
import { Age, Heading } from '../parts/layout';
import { Empty, Notice } from '../parts/states';
import { Status } from '../parts/status';
import { Cluster, tabAddress } from '../screens/cluster/cluster';
import { Create } from '../screens/create';
import { Announcements } from './announcements';
import { KeySheet, onKey, overlay } from './keyboard';
import { LinkNeeded, Login, logOut } from './login';
import { Palette } from './palette';
import { addressOf, FIND_PROMPT, SECTIONS } from './sections';

export function App() {
  return token.value === '' ? IS_SINGLE ? <LinkNeeded /> : <Login /> : <Frame key={token.value} />;
}

function Frame() {
  // This request is small and frequent, so it also stands for the connection.
  const { data, refusal, staleSinceMs } = useIdentity();
  const main = useRef<HTMLElement>(null);
  const [isMenuOpen, setMenuOpen] = useState(false);
  const [name, id] = screenParts.value;
  useEffect(() => {
    addEventListener('keydown', onKey);
    return () => {
      removeEventListener('keydown', onKey);
      overlay.value = opening.value = null;
    };
  }, []);
  useEffect(() => {
    scrollTo(0, 0);
    main.current!.focus({ preventScroll: true });
  }, [name, id]);
  useEffect(() => {
    setMenuOpen(false);
    // The link or button that had the focus may have gone with the former screen.
    if (isMenuOpen || document.activeElement === document.body) main.current!.focus({ preventScroll: true });
  }, [screenPath.value, param('read')]);
  return (
    <>
      <header>
        <button type="button" class="button menu" aria-expanded={isMenuOpen} onClick={() => setMenuOpen(!isMenuOpen)}>
          Menu
        </button>
        <a class="brand" href="#/overview">
          slotcache
        </a>
        <button type="button" class="find optional" onClick={() => (overlay.value = 'palette')}>
          {FIND_PROMPT} <kbd>Ctrl K</kbd>
        </button>
        <Counters />
        <Clock />
      </header>
      <Navigation isOpen={isMenuOpen} account={data === undefined ? '' : `${data.name} (${data.role})`} />
      <main ref={main} tabIndex={-1} class={refusal === null ? '' : 'stale'}>
        {refusal !== null && (
          <div role="alert" class="connection">
            <Notice tone="critical" title="No connection">
              {sentence(refusal.message)} Trying again.{' '}
              {data !== undefined && (
                <span aria-live="off">
                  This page is <Age sinceMs={staleSinceMs} /> old. Clusters do not need {SERVER_NAME} to serve.
                </span>
              )}
            </Notice>
          </div>
        )}
        <RunningDrills />
        <Screen key={`${name}/${id}`} />
      </main>
      <Announcements />
      <Overlays />
    </>
  );
}

function Screen() {
  const [error, reset] = useErrorBoundary(reportError) as [Error | undefined, () => void];
  useEffect(reset, [screenPath.value]);
  const [name, id = ''] = screenParts.value;
  if (error)
    return (
      <Notice tone="critical" title="This screen has failed">
        {error.message}. If cache-admin was upgraded, reload the page.
      </Notice>
    );
  if (IS_SINGLE) return <Cluster id={SINGLE_NAME} />;
  if (name === 'create') return <Create />;
  const section = name === '' ? SECTIONS[0] : SECTIONS.find((each) => addressOf(each) === `#/${name}`);
  if (section?.List !== undefined) return section.Item && id !== '' ? <section.Item id={id} /> : <section.List />;
  return (
    <>
      <Heading title="No such screen" />
      <Empty action={<a href="#/overview">Open the overview</a>}>The link may be cut off.</Empty>
    </>
  );
}

function Overlays() {
  if (opening.value !== null) return <ActionDialog key={opening.value.action.verb} {...opening.value} />;
  return overlay.value === 'palette' ? <Palette /> : overlay.value === 'keys' ? <KeySheet /> : null;
}

function Navigation({ account, isOpen }: { isOpen: boolean; account: string }) {
  const [name, , tab = ''] = screenParts.value;
  const current = IS_SINGLE ? tabAddress(SINGLE_NAME, tab) : `#/${name === 'create' ? 'clusters' : name || 'overview'}`;
  return (
    <nav class={isOpen ? 'side open' : 'side'} aria-label="Sections">
      <div>
        {SECTIONS.map((section) => (
          <a href={addressOf(section)} aria-current={addressOf(section) === current ? 'page' : undefined}>
            {section.title}
          </a>
        ))}
        <p class="muted">{account}</p>
        <button type="button" onClick={toggleScheme}>
          {isDark.value ? 'Light' : 'Dark'} colours
        </button>
        <button type="button" class="optional" onClick={() => (overlay.value = 'keys')}>
          Keyboard
        </button>
        <button type="button" onClick={() => logOut()}>
          Log out
        </button>
      </div>
    </nav>
  );
}

function Counters() {
  const tasks = (useTasks().data ?? []).filter(isOpenTask);
  const failed = tasks.filter(({ state }) => state === 'failed');
  const alerts = (useAlerts().data ?? []).filter(({ mutedBy, state }) => state === 'firing' && mutedBy === '');
  const has = (severity: string): boolean => alerts.some(({ labels }) => labels['severity'] === severity);
  return (
    <div class="counters" aria-live="polite">
      {tasks.length > 0 && (
        <a href={tasks.length === 1 ? path`#/tasks/${tasks[0].id}` : '#/tasks'}>
          {failed.length > 0 ? (
            <Status tone="critical">{counted(failed.length, 'task')} failed</Status>
          ) : (
            <Status tone="active">{counted(tasks.length, 'task')}</Status>
          )}
        </a>
      )}
      {alerts.length > 0 && (
        <a href="#/alerts">
          <Status tone={has('critical') ? 'critical' : has('warning') ? 'warning' : 'active'}>
            {counted(alerts.length, 'alert')}
          </Status>
        </a>
      )}
    </div>
  );
}

function Clock() {
  const isUtc = timeZone.value === 'UTC';
  return (
    <button
      type="button"
      class="clock optional"
      title={`Show times in ${isUtc ? 'your zone' : 'UTC'}`}
      onClick={() => (timeZone.value = isUtc ? 'local' : 'UTC')}
    >
      {fullTime(tickMs.value).slice(11, 16)} {timeZone.value}
    </button>
  );
}

function RunningDrills() {
  const { data = [] } = useResource(ofAdmin(api('GET /drills')), SELDOM_MS);
  return (
    <>
      {data
        .filter(({ id, verdict }) => verdict === 'running' && screenParts.value[1] !== id)
        .map(({ cluster, id, kind }) => (
          <Notice tone="draining" title="Drill" action={<a href={path`#/drills/${id}`}>Open drill</a>}>
            A failure of {cluster} is intended: {kind}.
          </Notice>
        ))}
    </>
  );
}
