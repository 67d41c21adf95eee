/**
 * What the members had when a new master was chosen, and why each of the others lost. It is only for the report. The choice
 * itself is made in failover/succession.ts and failover/choose.ts, whose order the verdicts follow.
 */
import { isBelowFloor, type Copy, type FailoverInput, type FailoverMachine } from '../../../failover';
import type { CandidateRecord, CandidateVerdict } from '../state/records';

export function candidatesOf(
  { copies, plan }: FailoverMachine,
  { lastSeen, member: statusOf }: FailoverInput,
  newMaster: string,
): CandidateRecord[] {
  const copyOf = (id: string): Copy | undefined => copies?.all.find(({ memberId }) => memberId === id);
  const verdictOf = (member: string): CandidateVerdict => {
    if (member === newMaster) return 'chosen';
    if (plan.target === newMaster) return 'not-requested';
    const { isReachable, report } = statusOf(member);
    const own = copyOf(member);
    if (own === undefined) return isReachable && report?.isLoading ? 'unhealthy' : 'silent';
    return whyLost(own, copyOf(newMaster)!, isBelowFloor(report!, plan, lastSeen));
  };
  return plan.others.map((member) => {
    const { offset = -1, priority = -1 } = copyOf(member) ?? {};
    return { member, offset, priority, verdict: verdictOf(member) };
  });
}

function whyLost(own: Copy, winner: Copy, lacksMovedKeys: boolean): CandidateVerdict {
  if (!own.isHealthy) return 'unhealthy';
  if (own.priority === 0) return 'priority-zero';
  if (own.stream !== winner.stream) return 'other-stream';
  if (lacksMovedKeys && own.offset < winner.offset) return 'below-floor';
  if (own.isImpaired && !winner.isImpaired) return 'cannot-write';
  if (own.isRestarted && own.offset < winner.offset) return 'offset';
  if (!own.isInSync && winner.isInSync) return 'out-of-sync';
  if (own.hasWrongClock && !winner.hasWrongClock) return 'wrong-clock';
  if (own.priority !== winner.priority) return own.priority > winner.priority ? 'priority' : 'passed-over';
  if (own.offset !== winner.offset) return own.offset < winner.offset ? 'offset' : 'passed-over';
  return 'tie';
}
