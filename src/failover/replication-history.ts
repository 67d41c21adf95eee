/**
 * ReplicationHistory: the streams that a group has had, oldest first.
 *
 * A stream is the sequence of writes of one master (report.ts). Offsets can be compared within one stream only, and
 * two streams do not show which one is newer. So the control plane records the streams of a group's masters in its
 * state, each with the offset at which it forked from the one before. Up to that fork point both streams have the
 * same data. What a member has of the older stream beyond the fork point, the group has discarded. A member in a
 * stream that was never recorded is in none of the streams that the group has left.
 *
 * A new stream begins with each promotion and each restart of a master, and when a master gets its first replica.
 * Offsets continue in the new stream.
 */
import type { Position } from './report';

export interface HistoryEntry {
  readonly stream: string;
  /** The offset at which the stream began. May be too high, never too low. */
  readonly since: number;
  /** Up to this offset, the group still has the writes of a stream that it has left. May be too low, never too high. */
  readonly keptUntil?: number;
}

/** The streams that a group has had. Each stream is in it once. The last one is that of the present master, if it was recorded. */
export type ReplicationHistory = readonly HistoryEntry[];

/** Older entries are removed. A member that is still in such a stream counts as one in an unknown stream. */
const ENTRIES_MAX = 16;

/** Returns the history with this stream as the newest. */
export function withHistoryEntry(history: ReplicationHistory, { stream, since }: HistoryEntry): ReplicationHistory {
  const last = history.at(-1);
  if (stream === '' || last?.stream === stream) return history;
  const others = history.filter((entry) => entry.stream !== stream);
  return [...others, { stream, since: Math.max(since, last?.since ?? 0) }].slice(-ENTRIES_MAX);
}

/** Returns the history of a group that goes on from this position, and so gives up whatever came after it. */
export function withFork(history: ReplicationHistory, { stream, offset }: Position): ReplicationHistory {
  const index = indexOfStream(history, stream);
  const keptUntil = Math.max(0, offset);
  const cut = history.map((entry, i) => ({
    ...entry,
    keptUntil: i < index ? Math.min(entry.keptUntil ?? 0, keptUntil) : 0,
  }));
  return withHistoryEntry(cut, { stream, since: keptUntil }).map((entry) =>
    entry.stream === stream ? { ...entry, keptUntil } : entry,
  );
}

/** Whether the history has begun, and none of its entries was removed. */
export function isComplete(history: ReplicationHistory): boolean {
  return history.length > 0 && history.length < ENTRIES_MAX;
}

/** Whether the stream is in the history. */
export function isRecorded(history: ReplicationHistory, stream: string): boolean {
  return history.some((entry) => entry.stream === stream);
}

/** Whether the group is known to have left stream `one` before stream `other`. */
export function isBefore(history: ReplicationHistory, one: string, other: string): boolean {
  const index = indexOfStream(history, one);
  return index >= 0 && index < indexOfStream(history, other);
}

/**
 * Whether a member at `one` is known to have no data that a member at `other` lacks. Data that the group has
 * discarded do not count.
 */
export function isBehind(history: ReplicationHistory, one: Position, other: Position): boolean {
  if (one.stream === other.stream) return one.offset <= other.offset;
  if (!isBefore(history, one.stream, other.stream)) return false;
  const { since } = history[indexOfStream(history, one.stream) + 1];
  return Math.min(one.offset, since) <= other.offset;
}

function indexOfStream(history: ReplicationHistory, stream: string): number {
  return history.findIndex((entry) => entry.stream === stream);
}
