/**
 * Finds the place in a set of append-only files at which a second begins; see storage/aof/times.ts.
 */
import { asBuffer, Bytes, type Files } from '../../base';
import { STREAM_LIMITS } from '../../parts/replication';
import {
  ANNOTATION,
  AofInspection,
  AofReader,
  COMMAND,
  isCrcLine,
  readReplicationLine,
  readTimeLine,
  readTimeNote,
  TIME_NOTE,
  type HistoryListing,
  type KeyPlacement,
  type TimeNote,
} from '../../storage';

/** A range of a file that has commands. */
export interface Log {
  readonly path: string;
  readonly from: number;
  readonly end: number;
}

export interface Cut {
  /** The commands of all earlier seconds. */
  readonly logs: readonly Log[];
  readonly placement: KeyPlacement | null;
}

interface Time extends TimeNote {
  /** The index of its file, and its offset there. */
  readonly log: number;
  readonly offset: number;
  hasWrites: boolean;
}

/** The first flush of a second is listed like a time, with this fraction. */
const AT_FLUSH = 0.5;
const FLUSHES = ['flushall', 'flushdb', 'swapdb'];
const NO_WRITES = ['select', 'ping'];

/**
 * Returns null unless the files prove that they have all writes before this second. A later time is such a proof.
 * @param at a second. With a fraction, the cut is at the first flush or swap of that second, if it has one.
 * @param isCurrent whether the files have all writes up to now
 * @throws CacheError BAD_AOF, FILE_FAILED
 */
export function cutAt(
  files: Files,
  increments: readonly string[],
  at: number,
  dropped: HistoryListing['dropped'],
  isCurrent: boolean,
): Cut | null {
  const times: Time[] = [];
  const logs: Log[] = [];
  let isWhole = true;
  for (const path of increments) {
    const { end, hasDropped } = readTimes(files, path, logs.length, dropped, times);
    logs.push({ path, from: 0, end });
    isWhole = !hasDropped;
    if (!isWhole) break;
  }
  const whole = Math.floor(at);
  const isAtFlush = at > whole && times.some((time) => time.second === whole + AT_FLUSH);
  const second = isAtFlush ? whole + AT_FLUSH : whole;
  // A clock that was set back makes a second begin twice. The later time is the corrected one.
  const index = times.map((time) => time.second < second).lastIndexOf(true);
  const [last, next] = [times[index], times.at(index + 1)];
  if (index < 0 || (last.isOwn && last.hasWrites)) return null;
  const { placement } = last;
  if (next === undefined) return isCurrent && isWhole ? { logs, placement } : null;
  if (next.isOwn) return null;
  return { logs: [...logs.slice(0, next.log), { ...logs[next.log], end: next.offset }], placement };
}

/** Adds the times of one file, up to the first batch that has a dropped write. */
function readTimes(
  files: Files,
  path: string,
  log: number,
  dropped: HistoryListing['dropped'],
  times: Time[],
): { end: number; hasDropped: boolean } {
  const file = files.open(path);
  try {
    const inspection = new AofInspection(file, { path, from: 0, mayBeCut: true, limits: STREAM_LIMITS });
    inspection.step(() => false);
    const reader = new AofReader(file, 0, inspection.end, STREAM_LIMITS);
    const name = new Bytes();
    const add = (note: TimeNote): void => {
      const placement = note.placement ?? times.at(-1)?.placement ?? null;
      times.push({ ...note, placement, log, offset: reader.start, hasWrites: false });
    };
    let [keptEnd, keptCount] = [0, times.length];
    // A member writes #TS only for `aof-timestamp-enabled`, and by its own clock.
    let hasNotes = times.some(({ isOwn, placement }) => isOwn || placement !== null);
    for (let kind = reader.next(); kind === COMMAND || kind === ANNOTATION; kind = reader.next()) {
      const { buffer, commandEnd, commandStart, ends, starts } = reader;
      if (kind === COMMAND && name.set(buffer, starts[0], ends[0]).is('echo')) {
        const [note, ...words] = asBuffer(buffer).toString('latin1', starts[1], ends[1]).split(' ');
        hasNotes ||= note === TIME_NOTE;
        if (note === TIME_NOTE) add(readTimeNote(words));
      } else if (kind === COMMAND) {
        const last = times.at(-1);
        if (last?.hasWrites === false) last.hasWrites = !NO_WRITES.some((word) => name.is(word));
        const mayBeFlush = reader.argc <= 3 && last?.isOwn === false && Number.isInteger(last.second);
        if (mayBeFlush && FLUSHES.some((word) => name.is(word))) add({ ...last, second: last.second + AT_FLUSH });
      } else if (isCrcLine(buffer, commandStart, commandEnd)) {
        [keptEnd, keptCount] = [reader.position, times.length];
      } else {
        const second = hasNotes ? NaN : readTimeLine(buffer, commandStart, commandEnd);
        if (second >= 0) add({ second, placement: null, isOwn: false });
        const place = dropped.length === 0 ? null : readReplicationLine(buffer, commandStart, commandEnd);
        if (place === null || !dropped.some(({ offset, stream }) => stream === place.id && offset < place.offset))
          continue;
        times.length = keptCount;
        reader.close();
        return { end: keptEnd, hasDropped: true };
      }
    }
    return { end: inspection.end, hasDropped: false };
  } finally {
    file.close();
  }
}
