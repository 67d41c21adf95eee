/**
 * A guard of backups and of scaling in, because neither takes strays along safely.
 */
import { Problem } from '../problem';
import type { ConfigClient } from './client';

/** Rejects if this group or one with a higher number has strays. */
export async function refuseStrays(control: ConfigClient, firstGroup: number): Promise<void> {
  const row = (await control.read('STRAYS LIST')).find(({ group, keys }) => group >= firstGroup && keys > 0);
  if (row === undefined) return;
  const remedy = "run 'slotcache strays move' first";
  throw new Problem('refused', `group ${row.group} has ${row.keys} keys in slots of other groups; ${remedy}`);
}
