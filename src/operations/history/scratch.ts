/**
 * The room that a restore may take for its temporary files, and in the memory of its process.
 */
import { freemem } from 'node:os';
import { Cgroup, GIB, type Files } from '../../base';
import { bytesText } from '../../parts/documents';
import { Problem } from '../problem';

export interface Scratch {
  readonly folder: string;
  /** The memory that this process may still take. */
  readonly freeBytes: number;
}

/** Data nodes may have the same disk, and their writes need more room than this. */
const LEFT_FREE = { share: 1 / 20, bytesMax: GIB };
const MEMORY_SHARE = 1 / 4;

export function scratchIn(folder: string, cgroup = new Cgroup()): Scratch {
  const { limitBytes, usedBytes } = cgroup.memory() ?? { limitBytes: Infinity, usedBytes: 0 };
  return { folder, freeBytes: Math.min(freemem(), limitBytes - usedBytes) };
}

/** @throws Problem refused */
export function requireScratch(files: Files, { folder, freeBytes }: Scratch, bytes: number): void {
  const isInMemory = files.isInMemory(folder);
  const diskBytes = files.freeBytes(folder) - Math.min(LEFT_FREE.bytesMax, LEFT_FREE.share * files.totalBytes(folder));
  const roomBytes = Math.max(0, Math.min(diskBytes, isInMemory ? MEMORY_SHARE * freeBytes : Infinity));
  if (bytes <= roomBytes) return;
  const place = `${folder}${isInMemory ? ', which is in memory,' : ''}`;
  throw new Problem(
    'refused',
    `the temporary files need ${bytesText(bytes)} more, and ${place} can spare ${bytesText(roomBytes)}. Nothing was changed; set TMPDIR to a disk with more room`,
  );
}
