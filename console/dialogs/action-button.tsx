/**
 * The button that opens the dialog of an action.
 */
import { signal } from '@preact/signals';
import type { Action, Values } from '../actions/action';
import { ACTIONS } from '../actions/all';
import { rightText, useRole } from '../core/fleet';
import { IS_SINGLE } from '../core/mode';

export interface Opening {
  readonly action: Action;
  /** Values that the screen has decided, and that the dialog does not ask for. */
  readonly fixed?: Values;
  readonly initial?: Values;
}

export const opening = signal<Opening | null>(null);

interface Props extends Opening {
  /** By default the title of the action. */
  children?: string;
  /** `link` is for rows of tables. */
  kind?: 'primary' | 'link';
}

/** It also opens without the role, because the dialog explains what is missing. */
export function ActionButton({ children, kind, ...wanted }: Props) {
  const { role = 'operator', title } = wanted.action;
  const isAllowed = useRole(role);
  if (IS_SINGLE && !ACTIONS.some((each) => each.request === wanted.action.request)) return null;
  return (
    <button
      type="button"
      class={kind === 'link' ? `link ${isAllowed ? '' : 'locked'}` : `button ${isAllowed ? (kind ?? '') : 'locked'}`}
      title={isAllowed ? undefined : `Needs ${rightText(role)}`}
      onClick={() => (opening.value = wanted)}
    >
      {children ?? title}
    </button>
  );
}
