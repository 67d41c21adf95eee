/**
 * Mass deletions, as the events of a cluster tell them. `deletionText` in src/parts/views/deletions.ts writes that text.
 */
import { eventSentence } from '../../src/parts/documents';
import type { Values } from '../actions/action';
import { valuesOfCommand } from '../actions/command';
import { undoKeys } from '../actions/keys';

export interface MassDeletion {
  /** What has happened, without the command. */
  readonly sentence: string;
  /** The values for the form of `undoKeys`; null if the event has no command that the form could run. */
  readonly undo: Values | null;
}

/** Null for any other event. */
export function deletionOf(event: string): MassDeletion | null {
  const [, what, command] = /^(KEYS (?:FLUSH|SWAP|DROP) .*?)(?: UNDO (.*))?$/s.exec(event) ?? [];
  if (what === undefined) return null;
  const values = command === undefined ? null : valuesOfCommand(undoKeys, command);
  // A form drops the blanks at the start of a value, so such a pattern needs an escape.
  const undo = values && { ...values, ...(/^\s/.test(values['match'] ?? '') && { match: `\\${values['match']}` }) };
  return { sentence: eventSentence(what), undo };
}

/**
 * Whether the history reaches back to the time of this undo. If that is unknown, the preview will tell.
 * @param since `history-since` of STATUS: Unix seconds, 0 without a history, and null or absent if it is unknown
 */
export function isWithinReach({ at }: Values, since: number | null | undefined): boolean {
  return typeof since !== 'number' || (since > 0 && Date.parse(at) >= since * 1000);
}
