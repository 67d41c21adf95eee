/**
 * Other directives than `maxmemory` can take memory from the data too. They are judged as in any other cluster.
 */
import { Problem, whyNoRoom } from '../../../operations';
import { ROOM_SETTINGS } from '../../../parts/views';
import type { Control } from '../clusters/control';
import type { ClusterSpec } from '../clusters/records';

/** @throws Problem refused (rejects) */
export async function requireRoomForSettings(
  control: Control,
  before: ClusterSpec,
  spec: ClusterSpec,
  isForced: boolean,
): Promise<void> {
  const changed = ROOM_SETTINGS.filter(
    (name) => name in spec.settings && before.settings[name] !== spec.settings[name],
  );
  if (changed.length === 0 || isForced) return;
  const changes = Object.fromEntries(changed.map((name) => [name, spec.settings[name]]));
  const grown = spec.maxmemory > before.maxmemory && { maxmemory: String(spec.maxmemory) };
  const reason = await whyNoRoom(control, control.timers, { ...changes, ...grown });
  if (reason !== null) throw new Problem('refused', reason.text, { hints: ['accept that with --force'] });
}
