/**
 * Plans and the progress of moves as text for people.
 */
import { sum } from '../../base';
import type { MoveListReply, RebalancePlanReply } from '../../nodes/config';
import { parseSlots } from '../../slots';
import { textOf } from './present';

const UNITS = ['B', 'KB', 'MB', 'GB', 'TB'];

export function planText({ groups, moves }: RebalancePlanReply): string {
  const change = (before: string, after: string): string => (before === after ? before : `${before} -> ${after}`);
  const table = groups.map((group) => ({
    group: group.id,
    weight: group.weight,
    slots: change(String(group.slots), String(group['slots-after'])),
    bytes: change(bytesText(group.bytes), bytesText(group['bytes-after'])),
    load: change(countText(group.load), countText(group['load-after'])),
  }));
  const slots = sum(moves, (move) => parseSlots(move.slots).length);
  const bytes = sum(moves, (move) => move.bytes);
  const summary =
    moves.length === 0 ? 'nothing to move' : `${slots} slots with ${bytesText(bytes)} in ${moves.length} moves`;
  const whole = moves.flatMap(({ databases = [], from, to }) =>
    databases.map((database) => `database ${database} moves from group ${from} to group ${to}`),
  );
  return [textOf(table), ...whole, summary].join('\n');
}

export function movesText(list: MoveListReply): string {
  const moves = list.moves.map((move) => ({
    move: move.id,
    slots: move.databases ? `${move.slots} (database ${move.databases.join(', ')})` : move.slots,
    from: move.from,
    to: move.to,
    state: move.state === 'held' ? `held ${move['hold-ms']} ms` : move.state,
    done: move.state === 'queued' ? '' : `${move.percent} %`,
    lag: move.state === 'queued' ? '' : bytesText(move['lag-bytes']),
    why: move.why,
  }));
  return [summaryOf(list), ...(moves.length > 0 ? [textOf(moves)] : []), ...list.leftovers.map(removalText)].join('\n');
}

/** One line, with the reason if nothing advances. */
export function progressLine(list: MoveListReply): string {
  const { leftovers, moves } = list;
  const first = moves.find(({ state }) => state !== 'queued') ?? moves.at(0);
  if (first === undefined) return [summaryOf(list), ...leftovers.map(removalText)].join('; ');
  const isWaiting = first.why !== '' && (list['keys-per-second'] === 0 || first.state === 'queued');
  return summaryOf(list) + (isWaiting ? `; move ${first.id} waits: ${first.why}` : '');
}

export function countText(count: number): string {
  return count.toLocaleString('en-US');
}

function summaryOf(list: MoveListReply): string {
  const { cancelled, done, failed, moves, percent } = list;
  const total = done + failed + cancelled + moves.length;
  const etaMs = list['eta-ms'];
  const ended = [failed > 0 && `${failed} failed`, cancelled > 0 && `${cancelled} cancelled`];
  const running = [
    `${percent} %`,
    `${bytesText(list.bytes)} of ${bytesText(list['bytes-total'])}`,
    `${countText(list['keys-per-second'])} keys/s`,
    etaMs !== null && `${Math.ceil(etaMs / 1000)} s left`,
  ];
  return [
    total === 0 ? 'no moves' : `${done} of ${total} moves done`,
    ...ended,
    ...(moves.length > 0 ? running : [done > 0 && `${countText(list.keys)} keys`]),
    list.state === 'paused' && 'paused',
  ]
    .filter(Boolean)
    .join(', ');
}

function removalText({ group, keys, slots, why }: MoveListReply['leftovers'][number]): string {
  const what = keys < 0 ? 'the keys' : `${countText(keys)} keys`;
  return `group ${group} removes ${what} of ${parseSlots(slots).length} slots${why === '' ? '' : ` (${why})`}`;
}

function bytesText(bytes: number): string {
  const power = Math.min(UNITS.length - 1, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return `${(bytes / 1024 ** power).toFixed(power === 0 ? 0 : 1)} ${UNITS[power]}`;
}
