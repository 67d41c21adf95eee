/**
 * The size of a file system, and its free space.
 *
 * statfs counts both in units of `frsize`, which Bun and Deno do not report. It equals `bsize`, except with FUSE: for
 * the mounted folders of Docker Desktop (virtiofs), they are 4 KiB and 1 MiB. There the program `stat` is asked, once.
 */
import { spawnSync } from 'node:child_process';
import { statfsSync, type StatsFs } from 'node:fs';

type Status = Pick<StatsFs, 'bavail' | 'blocks' | 'bsize' | 'type'> & { readonly frsize?: number };

const FUSE_TYPE = 0x65735546;
const STAT_MS_MAX = 2000;
const unitBytesOfFuse = new Map<string, number>();

export function diskSpaceOf(
  directory: string,
  { bavail, blocks, bsize, frsize, type }: Status = statfsSync(directory),
): { totalBytes: number; freeBytes: number } {
  const unitBytes = frsize || (type === FUSE_TYPE && askUnitBytes(directory)) || bsize;
  return { totalBytes: blocks * unitBytes, freeBytes: bavail * unitBytes };
}

/** Returns 0 if there is no such program. */
function askUnitBytes(directory: string): number {
  if (!unitBytesOfFuse.has(directory)) {
    const { stdout } = spawnSync('stat', ['-f', '-c', '%S', '--', directory], {
      encoding: 'utf8',
      timeout: STAT_MS_MAX,
    });
    unitBytesOfFuse.set(directory, Number(stdout) || 0);
  }
  return unitBytesOfFuse.get(directory)!;
}
