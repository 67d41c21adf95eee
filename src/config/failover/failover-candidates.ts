/**
 * CandidateNotes: what the members had when a new master was chosen, and why each of the others lost. It is only for the
 * report. The choice itself is made in failover/choose.ts, whose order the verdicts follow.
 */
import { isBelowFloor, positionOf, type FailoverInput, type FailoverMachine } from '../../failover';
import type { CandidateRecord, CandidateVerdict } from '../state/records';

interface Seen {
  readonly isHealthy: boolean;
  readonly isImpaired: boolean;
  readonly wasConnected: boolean;
  readonly lacksMovedKeys: boolean;
  readonly priority: number;
  readonly stream: string;
  readonly offset: number;
}

export class CandidateNotes {
  /** The members whose answers the last choice was made from. */
  private readonly seen = new Map<string, Seen>();
  private phaseCount = 0;

  constructor(private readonly machine: FailoverMachine) {}

  /** Must be called after each step of the machine, because later answers may differ from those that it has compared. */
  afterStep({ member: statusOf, lastSeen }: FailoverInput): void {
    const { offsets, phases, plan } = this.machine;
    const hasChosen = phases.slice(this.phaseCount).some(({ phase }) => phase === 'asking' || phase === 'catching-up');
    this.phaseCount = phases.length;
    if (!hasChosen) return;
    this.seen.clear();
    for (const member of plan.kind === 'planned' ? [plan.target] : offsets.map((text) => text.split(' ')[0])) {
      const { isReachable, isImpaired = false, report } = statusOf(member);
      if (report === null) continue;
      const isHealthy = isReachable && !report.isLoading && !report.isSyncing;
      const lacksMovedKeys = isBelowFloor(report, plan, lastSeen);
      this.seen.set(member, {
        isHealthy,
        isImpaired,
        wasConnected: report.linkDownSeconds >= 0,
        lacksMovedKeys,
        priority: report.priority,
        ...positionOf(report),
      });
    }
  }

  candidates(newMaster: string): CandidateRecord[] {
    const { others, target } = this.machine.plan;
    return others.map((member) => {
      const own = this.seen.get(member);
      const lost = target === newMaster ? 'not-requested' : whyLost(own, this.seen.get(newMaster));
      const verdict: CandidateVerdict = member === newMaster ? 'chosen' : lost;
      return { member, offset: own?.offset ?? -1, priority: own?.priority ?? -1, verdict };
    });
  }
}

function whyLost(own: Seen | undefined, winner: Seen | undefined): CandidateVerdict {
  if (own === undefined || winner === undefined) return 'silent';
  if (!own.isHealthy) return 'unhealthy';
  if (own.priority === 0) return 'priority-zero';
  if (own.stream !== winner.stream) return 'other-stream';
  if (own.lacksMovedKeys && !winner.lacksMovedKeys) return 'below-floor';
  if (own.isImpaired && !winner.isImpaired) return 'cannot-write';
  if (!own.wasConnected && own.offset < winner.offset) return 'offset';
  if (own.priority !== winner.priority) return own.priority > winner.priority ? 'priority' : 'passed-over';
  if (own.offset !== winner.offset) return own.offset < winner.offset ? 'offset' : 'passed-over';
  return 'tie';
}
