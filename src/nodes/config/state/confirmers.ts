/**
 * The record of the replicas that confirm the writes of a master with `write-quorum auto`. It needs level 5.
 *
 * Only the master knows whom it waits for, so it asks for each change itself (server/control/confirmers.ts). Its requests
 * are numbered, because one that it has given up may arrive after a later one. A change of master raises the epoch, so
 * the record stands still from then on.
 */
import type { Confirmers } from '../../../failover';
import type { Declaration } from '../api/commands';
import { error, integer, notAnInteger, propose } from '../api/config-reply';
import { refuse, requireGroup, type StateParts } from './state-parts';

export interface NoteConfirmers {
  readonly does: 'note-confirmers';
  readonly group: number;
  readonly epoch: number;
  /** The process of the master. */
  readonly runId: string;
  readonly number: number;
  /** Null if the master no longer has `write-quorum auto`. */
  readonly confirmers: Confirmers | null;
  /** The addresses of the confirmers, for the event. */
  readonly memberIds: readonly string[];
}

const ID = /^\w{1,64}$/;

export const CONFIRMERS_COMMANDS: Readonly<Record<string, Declaration>> = {
  'GROUP CONFIRMERS': {
    usage: 'group epoch run-id number [word ...]',
    does: 'Records whom a master waits for: its stream, the offset from which on it does, and the run ids of the replicas. Masters send it.',
    // The next renewal of the master's lease waits behind this request.
    patienceMs: 700,
    run({ args, state }) {
      const [, , runId, , stream, offset = '0', ...runIds] = args;
      const [group, epoch, number, floor] = [args[0], args[1], args[3], offset].map(integer);
      if (![group, epoch, number, floor].every((each) => each >= 0)) return notAnInteger();
      const members = state.view.group(group)?.members ?? [];
      if (runIds.length > members.length || !args.every((word) => ID.test(word))) return error('ERR syntax error');
      const memberIds = members.map(({ id }) => id).filter((id) => runIds.includes(state.members.get(id)!.runId));
      const confirmers = stream === undefined ? null : { runIds, floor: { stream, offset: floor } };
      return propose({ does: 'note-confirmers', group, epoch, runId, number, confirmers, memberIds });
    },
  },
};

export function noteConfirmers(state: StateParts, command: NoteConfirmers): Partial<StateParts> {
  const { confirmers, number } = command;
  const group = requireGroup(state.view, command.group);
  const record = state.members.get(group.master?.id ?? '');
  if (group.state !== 'serving' || group.epoch !== command.epoch || record?.runId !== command.runId)
    refuse(`the master of group ${group.id} has changed meanwhile`);
  const { confirmers: before, ...rest } = record;
  if (number <= (before?.number ?? 0)) refuse('a later request of this master is recorded');
  const noted = { ...rest, ...(confirmers && { confirmers: { ...confirmers, number } }) };
  return { members: new Map(state.members).set(record.id, noted) };
}

export function confirmersText({ confirmers, group, memberIds }: NoteConfirmers): string {
  if (confirmers?.runIds.length === 0) return `GROUP ALONE ${group}`;
  return `GROUP CONFIRMERS ${group} ${confirmers === null ? 'OFF' : memberIds.join(',')}`;
}
