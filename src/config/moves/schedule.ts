/**
 * Decides whether a queued move may begin, or why it waits.
 *
 * A process sends one move at a time and receives one, because each feed reads the whole journal. A group of stock
 * servers takes part in only one, and receives only when it has no leftovers at all: the process that writes to it
 * disconnects all others that do (server/moves/stock-server.ts).
 */
import { MIB } from '../../base';
import { parseSlots } from '../../slots';
import { runIdOf } from './changes';
import { movesOf, type QueuedMove } from './records';
import type { Surroundings } from './context';

/** Of `maxmemory`. */
const FULL_SHARE = 0.95;

/** Returns '' if it may begin. */
export function againstBeginning(around: Surroundings, move: QueuedMove): string {
  const { state } = around.host;
  const { settings, view } = state;
  const { isPaused, queue } = movesOf(state);
  const { source, target, via } = move;
  const isStock = (id: number): boolean => view.group(id)!.engine === 'redis';
  if (isPaused) return 'paused';
  for (const other of view.moves) {
    const stock = [source, target].find((id) => isStock(id) && (other.source === id || other.target === id));
    if (other.source === source) return `group ${source} gives one move at a time`;
    if (other.target === target || stock !== undefined) return `group ${stock ?? target} takes one move at a time`;
    if (via !== '' && queue.find(({ id }) => id === other.id)!.via === via) return `the relay ${via} is busy`;
  }
  if (view.moves.length >= settings['moves-at-once']) return 'moves-at-once is reached';
  const leftovers = view.leftoversOf(target);
  const slots = parseSlots(move.slots);
  if (leftovers.some((slot) => isStock(target) || slots.includes(slot)))
    return `group ${target} is removing former keys`;
  const unknown = [source, target].find((id) => runIdOf(state, view.group(id)!) === '');
  if (unknown !== undefined) return `the master of group ${unknown} has not been identified yet`;
  return (
    around.againstGroup(source) || around.againstGroup(target) || againstRelay(around, via) || againstSize(around, move)
  );
}

export function againstRelay(around: Surroundings, via: string): string {
  if (via === '') return '';
  const duty = around.relayInfo(via)?.duty;
  if (duty === undefined) return `the relay ${via} does not answer`;
  return duty === 'stranger' ? '' : `the relay ${via} must be a cache-server with config-servers that is in no group`;
}

function againstSize({ host, monitor }: Surroundings, { bytes, target }: QueuedMove): string {
  const memory = monitor.info(host.state.view.group(target)!.master!.id)?.memory;
  if (memory === undefined || memory.maxBytes === 0 || memory.evicts) return '';
  const room = Math.max(0, FULL_SHARE * memory.maxBytes - memory.usedBytes);
  const megabytes = (count: number): string => `${(count / MIB).toFixed(1)} MB`;
  return room > 0 && bytes <= room
    ? ''
    : `group ${target} has room for ${megabytes(room)} and the batch has ${megabytes(bytes)}`;
}
