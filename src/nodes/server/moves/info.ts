/**
 * The fields of INFO about moving slots, in the section "slotcache" of a managed node.
 */
import { fixed, type Fields } from '../../../parts/metrics';
import { parseSlots } from '../../../slots';
import type { SlotMoves } from './slot-moves';

export function moveFields(moves: SlotMoves): Fields {
  const { exporter, group, importer, pacer, totals, view } = moves;
  const report = exporter?.report(exporter.closedHold);
  const arriving = view.moves.flatMap(({ slots, target }) => (target === group ? parseSlots(slots) : []));
  const leftoverKeys = moves.countKeys(moves.leftovers.slots);
  return {
    slotcache_gate_version: view.version,
    slotcache_moves_out: Number(exporter !== null),
    slotcache_moves_in: Number(importer !== null),
    slotcache_move_id: (exporter ?? importer)?.move.id ?? 0,
    slotcache_move_phase: report?.phase ?? (importer === null ? '' : 'importing'),
    slotcache_move_keys: report?.keys ?? moves.countKeys(arriving),
    slotcache_move_keys_total: report?.keysTotal ?? 0,
    slotcache_move_bytes: report?.bytes ?? 0,
    slotcache_move_lag_bytes: report?.lagBytes ?? 0,
    slotcache_move_share_percent: Math.round(100 * pacer.share),
    slotcache_move_latency_ratio: fixed(pacer.baselineMs === 0 ? 0 : pacer.latencyMs / pacer.baselineMs),
    slotcache_hidden_keys: moves.countKeys(arriving) + leftoverKeys,
    slotcache_leftover_keys: leftoverKeys,
    slotcache_stray_keys: moves.strays.count,
    slotcache_script_refused_calls: moves.scriptKeys.refusals,
    slotcache_move_floor: importer?.floor ?? '',
    slotcache_moved_keys_out: totals.keysOut,
    slotcache_moved_keys_in: totals.keysIn,
    slotcache_moves_failed: totals.failed,
  };
}
