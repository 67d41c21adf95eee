/**
 * The floor of a group is the position at which it had all keys that were moved to it.
 *
 * The source of a move deletes its keys when one replica of the target has them. So a member below the floor lacks keys
 * of any age, and not only the last writes. It must not become master while a member that has them may return.
 */
import { isFailpointOn } from '../base';
import { isBefore, type ReplicationHistory } from './replication-history';
import { positionOf, type MemberReport, type Position } from './report';
import { holdsData } from './returning';

export interface FloorRules {
  readonly floor?: Position | null;
  readonly lineage: ReplicationHistory;
}

/**
 * Whether the member is known to lack moved keys.
 * @param lastSeen the last known position of the group's master; null if unknown
 */
export function isBelowFloor(report: MemberReport, { floor, lineage }: FloorRules, lastSeen: Position | null): boolean {
  if (!floor || isFailpointOn('floor-ignored')) return false;
  const { stream, offset } = positionOf(report, lineage);
  if (stream === floor.stream) return offset < floor.offset;
  if (isBefore(lineage, stream, floor.stream)) return true;
  // A stock server that has loaded an append-only file does not know its position.
  if (stream === '') return !holdsData(report);
  // Offsets continue in later streams. If the master itself was below the floor there, the keys were given up earlier.
  return offset < floor.offset && lastSeen !== null && lastSeen.offset >= floor.offset;
}

/** The offset that a successor of this master must have: that of its last acknowledged write, or of the last move. */
export function promisedOffset(
  { acknowledgedOffset = Infinity, offset, stream }: MemberReport,
  floor: Position | null,
): number {
  return Math.min(offset, Math.max(acknowledgedOffset, floor?.stream === stream ? floor.offset : 0));
}
