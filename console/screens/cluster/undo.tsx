/**
 * The button that leads to an undo.
 */
import { timeText } from '../../../src/parts/documents';
import { undoKeys } from '../../actions/keys';
import { nowMs } from '../../core/time';
import { ActionButton } from '../../dialogs/action-button';

const SUGGESTED_AGO_MS = 10 * 60_000;
const UNDO =
  / UNDO slotcache backups restore --at (\d{4}-[\d:.T-]+Z)(?: --match '?([^']+?)'?)?( --flush)?( --only-missing)?$/;

/** With the text of an event, there is a button only if the event can be undone. */
export function UndoButton({ cluster, event }: { cluster: string; event?: string }) {
  const [, at, match = '', flush, onlyMissing] = UNDO.exec(event ?? '') ?? [];
  if (event !== undefined && at === undefined) return null;
  const initial = {
    at: at ?? timeText(nowMs() - SUGGESTED_AGO_MS - (nowMs() % 60_000)),
    match,
    'only-missing': onlyMissing ? 'yes' : '',
    flush: flush ? 'yes' : '',
  };
  return (
    <ActionButton action={undoKeys} fixed={{ cluster }} initial={initial} {...(at && { kind: 'link' })}>
      Undo
    </ActionButton>
  );
}
