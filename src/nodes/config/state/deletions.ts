/**
 * The command that records a mass deletion as an event (health/deletion-events.ts). It needs level 5.
 */
import { refuse, type ConfigEvent, type StateParts } from './state-parts';

export interface NoteDeletion {
  readonly does: 'note-deletion';
  readonly text: string;
  /** Each member that has listed it, with the number that it has there. */
  readonly numbers: readonly (readonly [memberId: string, number: number])[];
}

/** Applications cause these events, so they get only a part of the event log. */
const DELETION_EVENTS_MAX = 1000;

export function noteDeletion(state: StateParts, { numbers }: NoteDeletion): Partial<StateParts> {
  const members = new Map(state.members);
  for (const [id, number] of numbers) {
    const record = members.get(id);
    if (record === undefined) continue;
    if (number <= (record.lastDeletion ?? 0)) refuse('this deletion has an event already');
    members.set(id, { ...record, lastDeletion: number });
  }
  const oldest = state.events.filter(isOfDeletion).at(-DELETION_EVENTS_MAX);
  return { members, events: state.events.filter((event) => event !== oldest) };
}

function isOfDeletion({ text }: ConfigEvent): boolean {
  return text.startsWith('KEYS ');
}
