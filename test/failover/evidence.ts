/** The evidence about a group, from what differs from a healthy one. */
import type { GroupEvidence, MemberEvidence, MemberReport } from '../../src/failover';

export type Member = Partial<MemberEvidence & MemberReport>;

export const SILENT: Member = {
  isReachable: false,
  isDown: true,
  isObjectivelyDown: true,
  isResponsive: false,
  answersWithoutMaster: false,
};
export const GONE: Member = { ...SILENT, isGone: true, isRefusing: true };
export const RESTARTED: Member = {
  runId: 'second',
  role: 'master',
  isPending: true,
  isLinkUp: false,
  linkDownSeconds: -1,
};

/** The members are `a`, `b` and so on. The first is the master, and all have 100 bytes of the stream `s`. */
export function evidenceOf(members: Member[], group: Partial<GroupEvidence> = {}): GroupEvidence {
  const [master, ...replicas] = members.map((changes, i): MemberEvidence => {
    const id = 'abcde'[i];
    const report: MemberReport = {
      runId: `run ${id}`,
      role: i === 0 ? 'master' : 'replica',
      priority: 100,
      hasKeys: true,
      stream: 's',
      offset: 100,
      formerStream: '',
      formerOffset: -1,
      masterHost: '',
      masterPort: 0,
      isLinkUp: i > 0,
      linkDownSeconds: 0,
      isSyncing: false,
      isLoading: false,
      isPending: false,
      ...changes,
    };
    return {
      id,
      report,
      askedMs: 0,
      runSinceMs: 0,
      fencedEpoch: 0,
      trouble: null,
      isAccepted: true,
      isConfirmed: true,
      isReachable: true,
      isResponsive: true,
      reachesLeader: true,
      answersWithoutMaster: true,
      isDown: false,
      isObjectivelyDown: false,
      isRefusing: false,
      ...changes,
    };
  });
  return {
    nowMs: 0,
    master,
    masterRunId: 'run a',
    replicas,
    floor: null,
    lastSeen: null,
    isPaused: false,
    lineage: ['old', 's'].map((stream) => ({ stream, since: 0 })),
    writeQuorum: 0,
    lagLimitBytes: 0,
    unwritableAfterMs: 5000,
    waitLimitMs: 0,
    hasEnded: false,
    hasGroupLeases: true,
    usesGroupLease: false,
    isSelfFencing: true,
    ...group,
  };
}
