/**
 * The commands that set up a cluster can be repeated, so a script can run again after it was interrupted.
 *
 * The leader answers a repetition without a proposal. The state itself still refuses some of these commands, because
 * config servers of all versions must apply a log in the same way.
 */
import { isSameShape } from '../forming/records';
import type { ConfigCommand } from '../state/records';
import type { ConfigState } from '../state/state';

/** Whether the state is already as the command would make it. */
export function isRepetition(state: ConfigState, command: ConfigCommand): boolean {
  switch (command.does) {
    case 'create-group':
      return state.view.group(command.group) !== null;
    case 'assign-slots':
    case 'spread-slots': {
      const trial = state.apply(command, { atMs: 0, by: '' });
      return !command.force && trial.accepted && String(trial.state.view.ranges()) === String(state.view.ranges());
    }
    case 'add-config': {
      const { address, id, incarnation, peerAddress, zone } = command.member;
      const known = state.configs.find((each) => each.id === id);
      return (
        incarnation === '' && known?.address === address && known.peerAddress === peerAddress && known.zone === zone
      );
    }
    case 'set-shape':
      return state.shape !== undefined && isSameShape(state.shape, command.shape);
    case 'readmit':
      return state.members.has(command.memberId);
    default:
      return false;
  }
}
