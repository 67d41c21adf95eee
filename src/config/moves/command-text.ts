/**
 * The commands for moves as text, for the event log.
 */
import { sum } from '../../base';
import { parseSlots, type ClusterView, type SlotMove } from '../../slots';
import type { MoveCommand } from './records';

/** @param before the view to which the command was applied */
export function moveCommandText(command: MoveCommand, before: ClusterView): string {
  const moveWith = (name: 'attempt' | 'hold', value: number): SlotMove =>
    before.moves.find((move) => move[name] === value)!;
  switch (command.does) {
    case 'queue-moves': {
      const { drained, moves } = command;
      const count = sum(moves, ({ slots }) => parseSlots(slots).length);
      const targets = [...new Set(moves.map(({ target }) => target))].join(',');
      return `${drained === null ? 'MOVE QUEUE' : `GROUP DRAIN ${drained}`} (${count} slots in ${moves.length} moves to ${targets || 'none'})`;
    }
    case 'begin-move':
      return `MOVE BEGIN ${command.id}`;
    case 'allow-copy':
      return `MOVE COPY ${moveWith('attempt', command.attempt).id}`;
    case 'requeue-move':
      return `MOVE QUEUE ${moveWith('attempt', command.attempt).id} AGAIN (${command.reason})`;
    case 'hold-slots':
      return `MOVE HOLD ${moveWith('attempt', command.attempt).id}`;
    case 'release-slots':
      return `MOVE RELEASE ${moveWith('hold', command.hold).id} (${command.reason})`;
    case 'give-slots': {
      const { id, slots, source, target } = moveWith('hold', command.hold);
      return `MOVE GIVE ${id} ${slots} FROM ${source} TO ${target}`;
    }
    case 'cancel-moves':
      return `MOVE CANCEL ${command.ids?.join(',') ?? 'ALL'} (${command.reason})`;
    case 'clear-leftovers':
      return `LEFTOVERS CLEARED ${command.group} ${command.slots}`;
    case 'pause-moves':
      return command.isAtOnce ? 'MOVE PAUSE NOW' : 'MOVE PAUSE';
    case 'resume-moves':
      return 'MOVE RESUME';
    case 'set-weight':
      return `GROUP WEIGHT ${command.group} ${command.weight}`;
  }
}
