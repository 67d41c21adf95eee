/**
 * The table of what users and caches take, for `slotcache users` and `slotcache top`.
 */
import { cellText, printable } from '../../parts/documents';
import type { UsageRow } from '../../parts/sessions';

/** A node counts keys only if somebody has keys of their own. */
export function usageTableOf(rows: readonly UsageRow[]): Record<string, string>[] {
  const countsKeys = rows.some(({ kind }) => kind === 'rest');
  const shown = rows.filter(({ keys, kind }) => kind !== 'rest' || keys > 0);
  return shown.map(({ bytes, connections, delays, evictedKeys, keys, kind, limitBytes, name, refusals, whenFull }) => ({
    user: { user: printable(name), cache: `(cache ${printable(name)})`, rest: '(other keys)' }[kind],
    connections: kind === 'user' ? cellText(connections, 'count') : '',
    ...(countsKeys && {
      keys: cellText(keys, 'count'),
      memory: cellText(bytes, 'bytes') + (limitBytes > 0 ? ` of ${cellText(limitBytes, 'bytes')}` : ''),
      'when-full': whenFull,
      evicted: cellText(evictedKeys, 'count'),
    }),
    refused: cellText(refusals, 'count'),
    delayed: cellText(delays, 'count'),
  }));
}
