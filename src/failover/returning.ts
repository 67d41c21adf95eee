/**
 * Compares a restarted master with the members that answer, for users of the library. The config servers also consider
 * those that do not answer (succession.ts).
 *
 * It has the data that were on its disk: all of them, still more than the other members have, or none. It may remain
 * master if no other member has data that it lacks. That is so if each of the others
 * - is in the same stream and not ahead of it, or
 * - is in a stream that the group has left, and the restarted master has all that the group kept of it, or
 * - has no data, or
 * - does not know its position. This is the case for a stock server that was restarted from an append-only file. Then
 *   the master, which took all writes, is the best guess.
 *
 * Positions in unrelated streams cannot be compared, so a member with data in an unrelated stream blocks the return.
 * A member that is still loading blocks it too. A master that came back empty may remain master only if all others
 * could be reached and are empty too: an unreachable member may have what the master lost.
 */
import { isBehind, type ReplicationHistory } from './replication-history';
import { OFFSET_OF_NOTHING, positionOf, type MemberReport } from './report';

/** Whether the member has data that could be lost with it. */
export function holdsData(report: MemberReport): boolean {
  return report.hasKeys || positionOf(report).offset > OFFSET_OF_NOTHING;
}

/**
 * Whether the restarted master has everything that any of the other members is known to have.
 * @param others reports of all other members that can be reached
 * @param areAll whether `others` are all other members of the group
 * @param history the streams that the group is known to have had
 */
export function mayReturn(
  former: MemberReport,
  others: readonly MemberReport[],
  areAll: boolean,
  history: ReplicationHistory,
): boolean {
  const own = positionOf(former);
  const hasNothingMore = (other: MemberReport): boolean => {
    const position = positionOf(other, history);
    return position.stream === '' || isBehind(history, position, own);
  };
  if (others.some(({ isLoading }) => isLoading)) return false;
  const withData = others.filter(holdsData);
  return holdsData(former) ? withData.every(hasNothingMore) : areAll && withData.length === 0;
}
