/**
 * The ways to an undo: its button, and the notices of recent mass deletions.
 */
import { printable, timeText } from '../../../src/parts/documents';
import { controlRead } from '../../../src/platform/api';
import type { Values } from '../../actions/action';
import { undoKeys } from '../../actions/keys';
import { deletionOf, isWithinReach } from '../../core/deletions';
import { path } from '../../core/paths';
import { stored } from '../../core/preferences';
import { useResource } from '../../core/resources';
import { HOUR_MS } from '../../core/series';
import { nowMs } from '../../core/time';
import { counted } from '../../core/words';
import { ActionButton } from '../../dialogs/action-button';
import { Time } from '../../parts/layout';
import { Notice } from '../../parts/states';

const SUGGESTED_AGO_MS = 10 * 60_000;
const RECENT_MS = 24 * HOUR_MS;
const NOTICES_MAX = 3;
const DISMISSED_MAX = 100;
/** The deletions whose notices the user has closed, separated by blanks. */
const dismissed = stored<string>('dismissed-deletions', '');

export function UndoButton({ cluster }: { cluster: string }) {
  const at = timeText(nowMs() - SUGGESTED_AGO_MS - (nowMs() % 60_000));
  return (
    <ActionButton action={undoKeys} fixed={{ cluster }} initial={{ at }}>
      Undo
    </ActionButton>
  );
}

/** Opens the form with the values of an event, if the history still has that time. */
export function EventUndo({ cluster, values }: { cluster: string; values: Values }) {
  const status = useResource(controlRead(cluster, 'STATUS')).data?.reply;
  if (status === undefined) return null;
  if (!isWithinReach(values, status['history-since'])) return <span class="muted">before the history</span>;
  return (
    <ActionButton action={undoKeys} fixed={{ cluster }} initial={values} kind="link">
      Undo
    </ActionButton>
  );
}

/** A cluster without its keys is healthy, so nothing else on its summary would tell that they were deleted. */
export function RecentDeletions({ cluster }: { cluster: string }) {
  const events = useResource(controlRead(cluster, 'EVENTS 500')).data?.reply ?? [];
  const closed = dismissed.value.split(' ');
  const recent = events.flatMap(({ 'at-ms': atMs, by, text, version }) => {
    const deletion = deletionOf(text);
    const id = `${version}-${atMs}`;
    return deletion === null || nowMs() - atMs > RECENT_MS || closed.includes(id) ? [] : { ...deletion, atMs, by, id };
  });
  const dismiss = (id: string): void => void (dismissed.value = [...closed, id].slice(-DISMISSED_MAX).join(' '));
  return (
    <>
      {recent.slice(0, NOTICES_MAX).map(({ atMs, by, id, sentence, undo }) => (
        <Notice
          key={id}
          tone="warning"
          title="Mass deletion"
          action={
            <>
              {undo !== null && <EventUndo cluster={cluster} values={undo} />}
              <button type="button" class="link" onClick={() => dismiss(id)}>
                Dismiss
              </button>
            </>
          }
        >
          At <Time atMs={atMs} />, {sentence} The sender: {printable(by)}.
        </Notice>
      ))}
      {recent.length > NOTICES_MAX && (
        <a href={path`#/clusters/${cluster}/control`}>
          The last day had {counted(recent.length - NOTICES_MAX, 'earlier mass deletion')}.
        </a>
      )}
    </>
  );
}
