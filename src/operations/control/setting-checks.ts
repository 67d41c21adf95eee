/**
 * Judges a change of the data nodes' settings before any node gets it. cachectl, the console, a restore and the platform
 * all ask here.
 */
import { sleep, type Timers } from '../../base';
import type { DaemonRow } from '../../nodes/config';
import { bytesText } from '../../parts/documents';
import {
  bytesOf,
  cutsData,
  fittingBytesOf,
  processBytesOf,
  readRoom,
  ROOM_SETTINGS,
  type RoomValues,
} from '../../parts/views';
import type { ConfigClient } from './client';

/** The new values by their names. Null stands for the value of each node's flags. */
export type SettingChanges = Readonly<Record<string, string | null>>;

const POLL_MS = 100;
/** A new leader has no figures of the nodes at first. */
const FIGURES_MS_MAX = 3000;

/** Asks until the rows satisfy a condition, and returns the last ones. */
export async function awaitDaemons(
  control: ConfigClient,
  timers: Timers,
  isDone: (rows: readonly DaemonRow[]) => boolean,
  limitMs = FIGURES_MS_MAX,
): Promise<DaemonRow[]> {
  for (let waitedMs = 0; ; waitedMs += POLL_MS) {
    const rows = await control.read('COMMON DAEMONS');
    if (isDone(rows) || waitedMs >= limitMs) return rows;
    await sleep(timers, POLL_MS);
  }
}

/** Returns why the nodes cannot have these values, or null. `isLoss`: the setting `move-may-evict` would permit them. */
export async function whyNoRoom(
  control: ConfigClient,
  timers: Timers,
  changes: SettingChanges,
): Promise<{ text: string; isLoss: boolean } | null> {
  if (!ROOM_SETTINGS.some((name) => name in changes)) return null;
  const mayEvict = (await control.read('SETTINGS'))['move-may-evict'] === 1;
  const isKnown = ({ data, group, running }: DaemonRow) => group === null || running === 'no' || data !== undefined;
  const members = (await awaitDaemons(control, timers, (rows) => rows.every(isKnown))).filter(
    ({ group }) => group !== null,
  );
  // The figures of a node may be older than the last change.
  const kept = Object.fromEntries((await control.view()).common.map(({ name, value }) => [name, value]));
  const limitOf = (text?: string | null): number => (text === '0' ? Infinity : bytesOf(text ?? '') || NaN);
  const onlyGrows = Object.keys(changes).length === 1 && limitOf(changes.maxmemory) >= limitOf(kept.maxmemory);
  for (const { data, group, id } of members) {
    if (!mayEvict && !onlyGrows && members.every((each) => each.group !== group || each.data === undefined))
      return { text: `no member of group ${group} says how much data it has`, isLoss: true };
    if (data === undefined) continue;
    const room = readRoom(data.room, data['max-bytes']);
    const before = valuesOf((name) => (kept[name] as string | undefined) ?? room.values[name]);
    const after = valuesOf((name) => (name in changes ? (changes[name] ?? room.own[name]) : before[name]));
    const limitBytes = processBytesOf(room, after);
    const excess = (['maxmemory', 'repl-backlog-size'] as const).find(
      (name) => changes[name] != null && bytesOf(after[name]) > limitBytes,
    );
    if (excess !== undefined)
      return {
        text: `${id} has only ${bytesText(limitBytes)} of memory, which is less than this ${excess}`,
        isLoss: false,
      };
    const fittingBytes = fittingBytesOf(room, after);
    if (!mayEvict && cutsData(fittingBytes, data['used-bytes'], fittingBytesOf(room, before))) {
      const place =
        fittingBytes > 1 ? ` into ${bytesText(fittingBytes)}` : ', because no memory would be left for them';
      const text = `${id} has ${bytesText(data['used-bytes'])} of data, which would not fit${place}`;
      return { text, isLoss: true };
    }
  }
  return null;
}

function valuesOf(textOf: (name: keyof RoomValues) => string): RoomValues {
  return Object.fromEntries(ROOM_SETTINGS.map((name) => [name, textOf(name).toLowerCase()])) as RoomValues;
}
