/**
 * The changes that the config servers would refuse during an import, when the task has started nodes already.
 */
import { Problem } from '../../../operations';
import type { ClusterView } from '../../../slots';

/** @throws Problem conflict */
export function requireNoImport(name: string, { dualWrite }: ClusterView): void {
  if (dualWrite === null) return;
  const hints = [`cachectl imports finish ${name}, or imports cancel`, 'for more room, raise maxmemory'];
  throw new Problem('conflict', 'groups and modes of databases cannot change during an import', { hints });
}
