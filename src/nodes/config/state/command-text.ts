/**
 * Changes as text: each command as an operator would type it, for the event log.
 *
 * Commands that only the control plane itself proposes cannot be typed, but are written in the same style.
 */
import { decodeUtf8, sum } from '../../../base';
import { parseSlots, type ClusterView, type SlotMove } from '../../../slots';
import { databaseCommandText, isDatabaseCommand } from '../databases/records';
import { commonCommandText } from '../common/changes';
import { formingCommandText, isFormingCommand } from '../forming/records';
import { machineCommandText } from '../machines/records';
import { isMoveCommand, type MoveCommand } from '../moves/records';
import { confirmersText } from './confirmers';
import type { ConfigCommand, ConfigMember } from './records';

/** @param before the view to which the command was applied */
export function commandText(command: ConfigCommand, before: ClusterView): string {
  if (isMoveCommand(command)) return moveCommandText(command, before);
  if (isDatabaseCommand(command)) return databaseCommandText(command);
  if (isFormingCommand(command)) return formingCommandText(command);
  if (command.does === 'mark-restore') return command.isRunning ? 'RESTORE BEGIN' : 'RESTORE END';
  switch (command.does) {
    case 'create-group':
      return `GROUP CREATE ${command.group}`;
    case 'delete-group':
      return `GROUP DELETE ${command.group}`;
    case 'add-member': {
      const { host, port, zone, role } = command.member;
      return `GROUP ADD ${command.group} ${host} ${port}${zoneWords(zone)} ROLE ${role} ENGINE ${command.engine}`;
    }
    case 'remove-member':
      return `GROUP REMOVE ${command.group} ${command.memberId}`;
    case 'identify-member':
      return `GROUP IDENTIFY ${command.group} ${command.memberId} ${command.runId}`;
    case 'confirm-members':
      return `GROUP CONFIRM ${command.group} VIEW ${command.version}`;
    case 'note-member':
      return memberNoteText(command);
    case 'note-confirmers':
      return confirmersText(command);
    case 'note-deletion':
      return command.text;
    case 'raise-level':
      return `CLUSTER LEVEL ${command.level}`;
    case 'recover':
      return `CLUSTER RECOVER ${command.view.cluster}`;
    case 'note-stream':
      return `GROUP STREAM ${command.group} ${command.era.stream} SINCE ${command.era.since}`;
    case 'assign-slots':
      return `SLOTS ASSIGN ${command.from}-${command.to} ${command.group}${forceWord(command.force)}`;
    case 'spread-slots':
      return `SLOTS SPREAD ${command.groups.join(' ')}${forceWord(command.force)}`;
    case 'set-slot-rules':
      return ['SLOTS SET-RULES', ...command.rules].join(' ') + forceWord(command.force);
    case 'set-dual-write':
      return `DUALWRITE ${command.text}`;
    case 'set-machine':
    case 'reserve-stop':
    case 'rename-hosts':
      return machineCommandText(command);
    case 'set-proxy-setting':
    case 'set-common':
      return commonCommandText(command);
    case 'set-user':
      return `USER ${command.after === '' ? 'DELETE' : 'SET'} ${decodeUtf8(command.name)}`;
    case 'register-worker':
    case 'register-proxy':
      return `PROXY REGISTER ${command.proxy.runId} ${command.proxy.address}${zoneWords(command.proxy.zone)}`;
    case 'deregister-proxy':
      return `PROXY DEREGISTER ${command.address}`;
    case 'begin-failover':
    case 'end-failover':
    case 'abandon-failover':
    case 'pause-failover':
    case 'resume-failover':
      return failoverCommandText(command);
    case 'set':
      return `SET ${command.name} ${command.value}`;
    case 'name-cluster':
      return `CLUSTER NAME ${command.clusterId}`;
    case 'add-config':
      return `CONFIG ADD ${configWords(command.member)}`;
    case 'remove-config':
      return `CONFIG REMOVE ${command.id}`;
  }
}

function failoverCommandText(command: Extract<ConfigCommand, { does: `${string}-failover` }>): string {
  switch (command.does) {
    case 'begin-failover':
      return `FAILOVER BEGIN ${command.group} ${command.kind}${targetWords(command.target)} (${command.reason})`;
    case 'end-failover':
      return `FAILOVER END ${command.group} EPOCH ${command.epoch} MASTER ${command.newMaster}`;
    case 'abandon-failover':
      return `FAILOVER ABANDON ${command.group} EPOCH ${command.epoch} (${command.reason})`;
    case 'pause-failover':
      return `FAILOVER PAUSE${groupWord(command.group)}`;
    case 'resume-failover':
      return `FAILOVER RESUME${groupWord(command.group)}`;
  }
}

function configWords({ address, id, peerAddress, zone }: ConfigMember): string {
  return `${id} ${peerAddress} ${address}${zoneWords(zone)}`;
}

function zoneWords(zone: string): string {
  return zone === '' ? '' : ` ZONE ${zone}`;
}

function targetWords(target: string): string {
  return target === '' ? '' : ` TO ${target}`;
}

function forceWord(force: boolean): string {
  return force ? ' FORCE' : '';
}

function groupWord(group: number): string {
  return group < 0 ? '' : ` ${group}`;
}

/** @param before the view to which the command was applied */
function moveCommandText(command: MoveCommand, before: ClusterView): string {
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

function memberNoteText(command: Extract<ConfigCommand, { does: 'note-member' }>): string {
  const { gap, group, isVolatile, memberId, writeQuorum } = command;
  const sync = gap === null ? 'IN-SYNC' : gap.isAway ? 'AWAY' : 'OUT-OF-SYNC';
  return `GROUP MEMBER ${group} ${memberId} ${sync} FILES ${isVolatile ? 'no' : 'yes'} QUORUM ${writeQuorum}`;
}
