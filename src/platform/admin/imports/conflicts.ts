/**
 * The changes that the config servers would refuse during an import, when the task has started nodes already.
 */
import { Problem } from '../../../operations';
import type { ClusterView } from '../../../slots';

/** @throws Problem conflict */
export function requireNoImport(name: string, { dualWrite }: ClusterView): void {
  if (dualWrite === null) return;
  const hints = [
    `run 'slotcache imports finish ${name}' or 'slotcache imports cancel ${name}'`,
    'for more room, raise maxmemory',
  ];
  throw new Problem('conflict', 'groups and modes of databases cannot change during an import', { hints });
}
