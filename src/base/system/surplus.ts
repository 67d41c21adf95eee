/**
 * The one rule by which data that were set aside are deleted: the files `lost-*` and `former-*` of a data node, and the folders
 * `former-*` of a machine or an agent.
 *
 * Any of them may be the only copy of acknowledged writes, and no program can know when an operator has seen it. So age deletes nothing.
 * They only go, the oldest first, while they crowd the disk, and in their first month only if the running nodes need the room.
 * The largest and the newest with data stay even then.
 */
import type { Files } from '../files';
import { sum } from '../lists';
import { DAY_MS, HOUR_MS } from '../units';
import { DISK_SHARE_MAX } from './disk-rule';

export interface SetAsideData {
  /** The node that has had them. */
  readonly node: string;
  readonly bytes: number;
  readonly hasData: boolean;
  /** The time of day at which they were set aside. */
  readonly timeMs: number;
  /** The time since then, as far as no wrong clock can have added to it. */
  readonly ageMs: number;
}

export const SPARED_MS = 30 * DAY_MS;

/**
 * Returns those that must be deleted.
 * @param all the oldest comes first
 * @param liveBytes the room that the running nodes need to write their files once more
 * @throws CacheError FILE_FAILED
 */
export function surplusOf<Data extends SetAsideData>(
  all: readonly Data[],
  files: Files,
  directory: string,
  liveBytes: number,
): Data[] {
  if (all.length === 0) return [];
  const withData = all.filter(({ hasData }) => hasData);
  const largest = [...withData].sort((a, b) => a.bytes - b.bytes).at(-1);
  // A machine gives up the nodes of all its groups at about the same time.
  const recent = withData.filter(({ timeMs }) => timeMs > withData.at(-1)!.timeMs - HOUR_MS);
  const spared = new Set([all.at(-1), largest, ...new Map(recent.map((data) => [data.node, data])).values()]);
  const shareBytes = DISK_SHARE_MAX * (files.totalBytes(directory) || Infinity);
  let freeBytes = files.freeBytes(directory);
  let keptBytes = sum(all, ({ bytes }) => bytes);
  const surplus: Data[] = [];
  for (const data of all.filter((each) => !spared.has(each))) {
    const takesTooMuch = keptBytes > shareBytes && data.ageMs >= SPARED_MS;
    if (keptBytes <= freeBytes || !(takesTooMuch || freeBytes < liveBytes)) continue;
    surplus.push(data);
    keptBytes -= data.bytes;
    freeBytes += data.bytes;
  }
  return surplus;
}
