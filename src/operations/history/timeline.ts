/**
 * Finds the place in a set of append-only files at which a second begins; see storage/aof/times.ts.
 */
import { asBuffer, Bytes, parseIntegerAt, type Files } from '../../base';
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

export interface Moment {
  /** With a fraction, the cut is at the first flush or swap of that second, if it has one. */
  readonly second: number;
  /** If they are given, a flush of other databases does not count. */
  readonly databases?: readonly number[] | undefined;
}

export interface Cut {
  /** The commands of all earlier seconds. */
  readonly logs: readonly Log[];
  readonly placement: KeyPlacement | null;
  readonly isAtFlush: boolean;
}

interface Time extends TimeNote {
  /** The index of its file, and its offset there. */
  readonly log: number;
  readonly offset: number;
  hasWrites: boolean;
  /** The offset of the first flush after it, with the index of that file. */
  flush?: Place;
}

type Place = Pick<Time, 'log' | 'offset'>;

/** The clocks of the masters differ a little, so a late flush may have the next second in another group. */
const LATE_FRACTION = 0.5;
const NO_WRITES = ['select', 'ping'];

/**
 * Returns the places before which the files prove that they have all writes before this second. A later time is such a proof.
 * There are several if a clock was set back.
 * @param isCurrent whether the files have all writes up to now, and that second has begun
 * @throws CacheError BAD_AOF, FILE_FAILED
 */
export function cutsAt(
  files: Files,
  increments: readonly string[],
  { databases, second: at }: Moment,
  dropped: HistoryListing['dropped'],
  isCurrent: boolean,
): Cut[] {
  const times: Time[] = [];
  const logs: Log[] = [];
  let isWhole = true;
  for (const path of increments) {
    const { end, hasDropped } = readTimes(files, { path, log: logs.length, dropped, databases }, times);
    logs.push({ path, from: 0, end });
    isWhole = !hasDropped;
    if (!isWhole) break;
  }
  const second = Math.floor(at);
  const lastFlushSecond = at === second ? -1 : second + Number(at - second >= LATE_FRACTION);
  const cuts: Cut[] = [];
  const cut = ({ log, offset }: Place, { placement }: Time, isAtFlush: boolean): void =>
    void cuts.push({ logs: [...logs.slice(0, log), { ...logs[log], end: offset }], placement, isAtFlush });
  for (let i = 0; i < times.length; i++) {
    const [last, next] = [times[i], times.at(i + 1)];
    // A set may begin in the very second of its flush, and so may the times after a clock was set back.
    const isRewound = i > 0 && times[i - 1].second > second;
    const isFirst = i === 0 || (times[i - 1].isOwn && times[i - 1].second === second);
    const begins = last.second === second && !last.isOwn && (isFirst || isRewound);
    const crosses = last.second < second && (next === undefined || next.second >= second);
    if (!begins && (!crosses || (last.isOwn && last.hasWrites))) continue;
    const flushed = flushAfter(times, begins ? i : i + 1, second, lastFlushSecond);
    if (flushed !== undefined) cut(flushed.flush!, flushed, true);
    else if (begins && isRewound) cut(last, last, false);
    else if (crosses && next?.isOwn === false) cut(next, last, false);
    else if (next === undefined && crosses && isCurrent && isWhole)
      cuts.push({ logs, placement: last.placement, isAtFlush: false });
  }
  return cuts;
}

function flushAfter(times: readonly Time[], first: number, second: number, lastSecond: number): Time | undefined {
  for (let i = first; times[i]?.second >= second && times[i].second <= lastSecond; i++)
    if (times[i].flush !== undefined) return times[i];
  return undefined;
}

/** @param selected the database of the command */
function isFlush(reader: AofReader, name: Bytes, selected: number, databases: Moment['databases']): boolean {
  if (name.is('flushall')) return true;
  const touched = name.is('swapdb') ? [1, 2].map((i) => numberAt(reader, i)) : name.is('flushdb') ? [selected] : [];
  return touched.some((database) => databases?.includes(database) !== false);
}

function numberAt({ buffer, ends, starts }: AofReader, i: number): number {
  return parseIntegerAt(buffer, starts[i], ends[i]);
}

/** Adds the times of one file, up to the first batch that has a dropped write. */
function readTimes(
  files: Files,
  {
    databases,
    dropped,
    log,
    path,
  }: Pick<Moment, 'databases'> & Pick<HistoryListing, 'dropped'> & { log: number; path: string },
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
    let [keptEnd, keptCount, selected] = [0, times.length, 0];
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
        if (reader.argc > 3) continue;
        if (name.is('select')) selected = numberAt(reader, 1);
        else if (last?.isOwn === false && isFlush(reader, name, selected, databases))
          last.flush ??= { log, offset: reader.start };
      } else if (isCrcLine(buffer, commandStart, commandEnd)) {
        [keptEnd, keptCount] = [reader.position, times.length];
      } else {
        const second = hasNotes ? NaN : readTimeLine(buffer, commandStart, commandEnd);
        if (second >= 0) add({ second, placement: null, isOwn: false });
        const place = dropped.length === 0 ? null : readReplicationLine(buffer, commandStart, commandEnd);
        if (place === null || !dropped.some(({ offset, stream }) => stream === place.id && offset < place.offset))
          continue;
        times.length = keptCount;
        const last = times.at(-1);
        if (last?.flush?.log === log && last.flush.offset >= keptEnd) delete last.flush;
        reader.close();
        return { end: keptEnd, hasDropped: true };
      }
    }
    return { end: inspection.end, hasDropped: false };
  } finally {
    file.close();
  }
}
