/**
 * Chooses the next master of a group (reliability promise F6; the order is that of Redis Sentinel).
 *
 * A replica can be chosen if it is healthy, has a priority above 0, and is in the stream of the former master. (A
 * stream is the sequence of writes of one master, see report.ts.) Offsets of different streams cannot be compared,
 * and a replica that left the stream would bring back writes that the group has discarded. Of these replicas the best
 * one is chosen: the lowest priority, then the highest offset, then one that is promoted already (by a leader that
 * died), then the smallest run ID.
 *
 * If no candidate is in the known stream, that stream was not the last one: a master begins a new stream when its
 * first replica connects, and may die before an observer asks it again. Then the most common stream is taken among
 * the replicas that were still connected to the former master when it was last seen, or later. If the former master's
 * stream is unknown, all eligible replicas count. Streams in the group's replication history are excluded in both
 * cases, because the group has left them.
 *
 * A replica that could not take writes gives way to any other that has as much data. If it has more, it keeps its rank,
 * because a planned switch can replace it later without a loss.
 *
 * A replica that has not reached the master since its start has only the data of its files, which may be hours old. So it
 * gives way to any other that has more.
 *
 * A replica with a wrong clock comes last, because it may expire keys early.
 *
 * Otherwise a priority outranks an offset, as in Redis. Which replicas have enough data for a failover is decided
 * before that, in succession.ts.
 */
import { isFailpointOn } from '../base';
import { isRecorded, type ReplicationHistory } from './replication-history';
import { OFFSET_OF_NOTHING } from './report';

/** A replica that might become the master. */
export interface Candidate {
  readonly memberId: string;
  readonly isHealthy: boolean;
  /** It gets no lease or its disk fails. */
  readonly isImpaired?: boolean;
  /** Its time of day differs from that of most machines. */
  readonly hasWrongClock?: boolean;
  /** It has not been connected to a master since its start. */
  readonly isRestarted?: boolean;
  /** Its `replica-priority`. The lowest is preferred, and 0 is never chosen. */
  readonly priority: number;
  /** The replication id of the data that it has. */
  readonly stream: string;
  /** How many bytes of that stream it has applied. */
  readonly offset: number;
  /** Its `run_id`, which decides between equal candidates. */
  readonly runId: string;
  /** It was still connected to the former master when that master was last seen, or later. */
  readonly isFollower: boolean;
  /** It is a master already. */
  readonly isPromoted: boolean;
}

export interface ChoiceRules {
  /** The last known stream of the former master; '' if unknown. */
  readonly stream: string;
  /** The replication history of the group: the streams that it is known to have had. */
  readonly lineage: ReplicationHistory;
  /** The last known offset of the former master in its stream; −1 if unknown. */
  readonly masterOffset: number;
  /** A replica that is known to lack more bytes is not chosen; 0 for no limit. */
  readonly lagLimitBytes: number;
  /** An operator accepts the loss of data: the limit does not apply. */
  readonly isForced: boolean;
}

/**
 * Returns the replica to promote, or null if none is fit. It must be healthy and have data of the former master's
 * stream. The lowest priority wins, and then the highest offset.
 */
export function chooseReplica(candidates: readonly Candidate[], rules: ChoiceRules): Candidate | null {
  const eligible = candidates.filter(({ isHealthy, priority }) => isHealthy && priority > 0);
  const isStreamPresent = candidates.some(({ stream }) => stream === rules.stream);
  const stream =
    isStreamPresent && rules.stream !== ''
      ? rules.stream
      : mostCommonStream(eligible.filter((one) => mayBeInLaterStream(one, rules)));
  return preferredOf(eligible.filter((one) => one.stream === stream && isWithinLagLimit(one, rules)));
}

/** The best of several replicas that all may be promoted; null if there are none. */
export function preferredOf<One extends Candidate>(candidates: readonly One[]): One | null {
  const ranked = [...candidates].sort(byRank);
  const chosen = ranked.filter((one) => one.isRestarted !== true || ranked.every(({ offset }) => offset <= one.offset));
  const givesWay = ({ isImpaired, offset }: Candidate): boolean =>
    isImpaired === true && chosen.some((other) => !other.isImpaired && other.offset >= offset);
  return chosen.find((one) => !givesWay(one)) ?? null;
}

export function isWithinLagLimit(
  { offset }: Candidate,
  { masterOffset, lagLimitBytes, isForced }: Omit<ChoiceRules, 'stream' | 'lineage'>,
): boolean {
  if (isForced || masterOffset < 0) return true;
  if (offset <= OFFSET_OF_NOTHING && masterOffset > OFFSET_OF_NOTHING) return false;
  return lagLimitBytes === 0 || masterOffset - offset <= lagLimitBytes;
}

/** Whether the candidate's stream may have followed the former master's last known stream. */
function mayBeInLaterStream({ stream, isFollower }: Candidate, rules: ChoiceRules): boolean {
  return !isRecorded(rules.lineage, stream) && (rules.stream === '' || isFollower);
}

function byRank(a: Candidate, b: Candidate): number {
  if (!a.hasWrongClock !== !b.hasWrongClock) return a.hasWrongClock ? 1 : -1;
  if (a.priority !== b.priority) return a.priority - b.priority;
  if (a.offset !== b.offset) return isFailpointOn('lower-offset-chosen') ? a.offset - b.offset : b.offset - a.offset;
  if (a.isPromoted !== b.isPromoted) return a.isPromoted ? -1 : 1;
  return a.runId < b.runId ? -1 : 1;
}

/** Returns null if there are no candidates. */
function mostCommonStream(candidates: readonly Candidate[]): string | null {
  const counts = new Map<string, { count: number; offset: number }>();
  for (const { stream, offset } of candidates) {
    const { count, offset: highest } = counts.get(stream) ?? { count: 0, offset: -1 };
    counts.set(stream, { count: count + 1, offset: Math.max(highest, offset) });
  }
  let best: string | null = null;
  let most = { count: 0, offset: -1 };
  for (const [stream, found] of counts) {
    if (found.count < most.count || (found.count === most.count && found.offset <= most.offset)) continue;
    best = stream;
    most = found;
  }
  return best;
}
