/**
 * The changes that the config servers would refuse during an import, when the task has started nodes already.
 */
import type { ClusterView } from '../../../slots';
import { Problem } from '../problem';

/** @throws Problem conflict */
export function requireNoImport(name: string, { dualWrite }: ClusterView): void {
  if (dualWrite === null) return;
  const hints = [`cachectl imports finish ${name}, or imports cancel`, 'for more room, raise maxmemory'];
  throw new Problem('conflict', 'groups and modes of databases cannot change during an import', { hints });
}
