/**
 * ConfigState: everything that the control plane has decided, and the only way to change it.
 *
 * It is the state machine under the Raft log. `apply(command, stamp)` returns the next state or a refusal, and depends
 * only on its arguments. All config servers apply the same log, so all have the same state. States are immutable, so
 * they can be shared and kept.
 *
 * What always holds:
 * - Each accepted command creates exactly one view and one event, both with the next version, even if routing did not
 *   change. So a client that follows versions misses nothing. Only a recovery skips versions.
 * - The events are the last {@link EVENTS_MAX} changes, oldest first, as text in the syntax of the commands. Those of
 *   mass deletions may leave earlier (deletions.ts).
 * - Requests with a request id are remembered with their outcomes, accepted or refused. A repeated request gets the
 *   former outcome, and is not carried out again (promise C2).
 *
 * state-changes.ts has what each command does, command-text.ts its text for the event log, and state-json.ts the form
 * of the state in snapshots.
 */
import { CacheError, isFailpointOn } from '../../../base';
import { clusterCan, ClusterView, SLOT_COUNT, type SlotId } from '../../../slots';
import type { ConfigCommand } from './records';
import { changedBy } from './state-changes';
import { readState, STATE, stateJson } from './state-json';
import {
  ALL_GROUPS,
  EVENTS_MAX,
  NOTHING,
  REQUESTS_MAX,
  type ConfigEvent,
  type Stamp,
  type StateParts,
} from './state-parts';
import { commandText } from './command-text';
import { groupsWithRecords } from './sync-changes';

/** Why a command was refused. Nothing has changed. */
export interface Refusal {
  readonly accepted: false;
  /** REFUSED: the state would contradict itself. UNSAFE: it would lose data, and can be forced. */
  readonly code: 'REFUSED' | 'UNSAFE';
  readonly message: string;
}

export interface Acceptance {
  readonly accepted: true;
  readonly state: ConfigState;
  readonly event: ConfigEvent;
}

const FIELDS = Object.keys(STATE.entries) as (keyof StateParts)[];

/* oxlint-disable no-unsafe-declaration-merging -- The constructor sets every field of this interface. */
export interface ConfigState extends Required<StateParts> {}

/** @publicMembers view */
export class ConfigState {
  /** The state of a new cluster. */
  static readonly empty = new ConfigState(NOTHING);

  declare readonly view: ClusterView;
  readonly level: number;

  constructor(parts: StateParts) {
    // The order of the schema makes the snapshots of equal states equal.
    Object.assign(this, Object.fromEntries(FIELDS.map((name) => [name, parts[name]])));
    this.level = parts.level ?? 0;
  }

  /**
   * Parses a state. @throws CacheError BAD_VIEW, BAD_MESSAGE if the text is truncated, contradictory, or of a newer
   * version
   */
  static parse(text: string): ConfigState {
    return new ConfigState(readState(text));
  }

  toJSON(): object {
    return stateJson(this);
  }

  /** A copy of this state with some parts replaced. */
  with(changes: Partial<StateParts>): ConfigState {
    return new ConfigState(Object.assign({}, this, changes));
  }

  /** Whether automatic failover is paused for the group. */
  isPaused(group: number): boolean {
    return this.paused.has(ALL_GROUPS) || this.paused.has(group);
  }

  /** The state after `command`, or why it is refused. Does not change this state. */
  apply(command: ConfigCommand, { atMs, by }: Stamp): Acceptance | Refusal {
    let changes: Partial<StateParts>;
    try {
      changes = changedBy(this, command, atMs);
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      return { accepted: false, code: 'REFUSED', message: error.message };
    }
    // The change may have taken several steps, but counts as one version.
    const routing = changes.view ?? this.view;
    const version = Math.max(this.view.version + 1, command.does === 'recover' ? routing.version : 0);
    const next = this.with(changes);
    const { clusterId: cluster, level, settings } = next;
    const view = routing.with({
      version,
      ...(clusterCan(next, 'identity') && { cluster, level, settings }),
      ...(clusterCan(next, 'in-sync') && { groups: groupsWithRecords(next) }),
    });
    const stranded = changes.view === undefined || command.does === 'give-slots' ? [] : strandedSlots(this.view, view);
    if (stranded.length > 0 && !('force' in command && command.force)) {
      const whole = view.databases.at(...stranded);
      const among = whole.length === 0 ? '' : `, with all keys of database ${whole.join(' and ')}`;
      const message = `${stranded.length} slots would change owner but their data would stay behind${among}; FORCE does it anyway`;
      return { accepted: false, code: 'UNSAFE', message };
    }
    if (command.does === 'set-slot-rules' && !command.force && view.ranges().length > 0) {
      return {
        accepted: false,
        code: 'UNSAFE',
        message: 'existing keys with a changed prefix would not be found any more; FORCE does it anyway',
      };
    }
    const event: ConfigEvent = { version, atMs, by, text: commandText(command, this.view) };
    const events = [...next.events.slice(-EVENTS_MAX + 1), event];
    return { accepted: true, state: this.with({ ...changes, view, events }), event };
  }

  /** The outcome of an earlier request with that id; null if there was none. */
  outcomeOf(requestId: string): string | null {
    if (requestId === '' || isFailpointOn('request-applied-twice')) return null;
    return this.requests.get(requestId) ?? null;
  }

  /** A copy of this state that also remembers the outcome of a request. */
  withOutcome(requestId: string, outcome: string): ConfigState {
    const requests = new Map(this.requests);
    requests.set(requestId, outcome);
    if (requests.size > REQUESTS_MAX) {
      const [oldest] = requests.keys();
      requests.delete(oldest);
    }
    return this.with({ requests });
  }
}

/** The slots that change from one owner to another. */
function strandedSlots(before: ClusterView, after: ClusterView): number[] {
  const slots: number[] = [];
  for (let slot = 0; slot < SLOT_COUNT; slot++) {
    const owner = before.ownerOf(slot as SlotId);
    if (owner !== null && after.ownerOf(slot as SlotId)?.id !== owner.id) slots.push(slot);
  }
  return slots;
}
