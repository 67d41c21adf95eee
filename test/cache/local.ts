import { readdirSync, readFileSync } from 'node:fs';

/** The processes of the local servers that have this SLOTCACHE_DIR. */
export function serversIn(folder: string): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, 'latin1').includes(`--dir\0${folder}/`);
      } catch {
        return false;
      }
    });
}
