import { readdirSync, readFileSync } from 'node:fs';

/** The processes of the local servers that have this SLOTCACHE_DIR. */
export function serversIn(folder: string): number[] {
  return readdirSync('/proc')
    .map(Number)
    .filter((pid) => {
      try {
        const line = readFileSync(`/proc/${pid}/cmdline`, 'latin1');
        return line.includes('/cache/server.js\0') && line.includes(`--dir\0${folder}/`);
      } catch {
        return false;
      }
    });
}
