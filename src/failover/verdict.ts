/**
 * Verdict: whether the master of a serving group must be replaced. The table in docs/reference/guarantees.md states it.
 *
 * A master that has restarted stays if it would win a failover and is not known to have lost anything. Otherwise a
 * failover decides, and its report shows the loss. With equal data, a cache-server that has crashed gives way to its
 * replica, which can tell the proxies the outcome of interrupted writes.
 *
 * A master that answers but cannot write is replaced only if others do better. So an outage of the config servers, which
 * the replicas suffer too, replaces nobody. The first attempt is a planned switch. That times out if the master cannot
 * send its last bytes, and then a failover follows.
 */
import { isFailpointOn } from '../base';
import { preferredOf } from './choose';
import { isRestarted, type GroupEvidence, type MemberEvidence, type Trouble } from './evidence';
import { isBelowFloor } from './floor';
import { candidateOf, isNewerThan } from './report';
import { successionOf } from './succession';

/** How long members that do not answer at once are waited for. */
export const ANSWER_TIMEOUT_MS = 500;

export interface Replacement {
  readonly kind: 'planned' | 'automatic';
  readonly cause: 'restarted' | 'down' | 'unwritable';
  readonly reason: string;
  /** The member that is to be master; '' for the best one. */
  readonly target: string;
  /** Why such a change could not end; null if it may begin. */
  readonly obstacle: string | null;
}

/** `undecided`: the master has restarted, and not all replicas have reported since. */
export type Verdict = 'stays' | 'undecided' | Replacement;

/** How each member was last tried to be replaced as an unwritable master, if that was a short time ago. */
export type Attempts = (memberId: string) => Replacement['kind'] | null;

const TROUBLES: Readonly<Record<Trouble, string>> = {
  'no-lease': 'gets no lease',
  'disk-error': 'cannot write to its disk',
  'no-quorum': 'cannot reach its write-quorum',
};

export function verdictOn(group: GroupEvidence, attempts: Attempts): Verdict {
  const { master } = group;
  const ofRestart = verdictOnRestart(group);
  if (typeof ofRestart !== 'string') return ofRestart;
  if (master.isObjectivelyDown) return { ...failover('down', `${master.id} is down`), obstacle: obstacleIn(group) };
  return unwritableReplacement(group, attempts) ?? ofRestart;
}

/** The part of the verdict that decides whether a new process is accepted as the master. */
export function verdictOnRestart(group: GroupEvidence): Verdict {
  if (!isRestarted(group) || isFailpointOn('restarted-master-goes-on')) return 'stays';
  const { lastSeen, master, masterRunId, nowMs, replicas } = group;
  if (replicas.length === 0 && master.isBlank !== true) return 'stays';
  const sinceMs = master.runSinceMs;
  const { copies, successor } = successionOf(group, { sinceMs, excluded: replicas.map(({ id }) => id) });
  const own = copies.master;
  const lacksData = failover('restarted', `${master.id} was restarted and lacks data`);
  if (own === null || master.report!.role !== 'master' || master.isBlank === true) return lacksData;
  const hasLost = lastSeen !== null && (own.stream !== lastSeen.stream || own.offset < lastSeen.offset);
  if (!own.isInSync && (hasLost || isBelowFloor(master.report!, group, lastSeen))) return lacksData;
  const isAnyDue = replicas.some((replica) => replica.isReachable && !isNewerThan(replica, sinceMs));
  if (isAnyDue && nowMs - sinceMs < ANSWER_TIMEOUT_MS) return 'undecided';
  if (successor === null) return failover('restarted', `${master.id} was restarted and may lack data`);
  const givesWay =
    group.isSelfFencing &&
    !group.isPaused &&
    master.report!.cleanRunIds?.includes(masterRunId) !== true &&
    successionOf(group, { sinceMs }).successor?.memberId !== master.id;
  return givesWay ? failover('restarted', `${master.id} has crashed, and a replica has all its data`) : 'stays';
}

function failover(cause: Replacement['cause'], reason: string): Replacement {
  return { kind: 'automatic', cause, reason, target: '', obstacle: null };
}

function obstacleIn({ master, replicas }: GroupEvidence): string | null {
  if (replicas.length === 0) return 'there is no replica to promote';
  // The group may be healthy behind a partition. A failover could not end, and would stop the proxies.
  const isCutOff = !master.isRefusing && !replicas.some((each) => each.isConfirmed && each.answersWithoutMaster);
  return isCutOff && !isFailpointOn('own-stall-counts') ? 'no replica that could replace it answers either' : null;
}

function unwritableReplacement(group: GroupEvidence, attempts: Attempts): Replacement | null {
  const { id, isResponsive, report, trouble } = group.master;
  if (trouble === null || !isResponsive || group.unwritableAfterMs === 0) return null;
  if (isFailpointOn('unwritable-master-kept')) return null;
  const fit = group.replicas.filter(
    (each) => each.isResponsive && each.reachesLeader && each.trouble === null && attempts(each.id) === null,
  );
  if (fit.length === 0 || attempts(id) === 'automatic') return null;
  const replacement = failover('unwritable', `${id} ${TROUBLES[trouble]}`);
  // In the next two cases no replica can catch up, so a planned switch would fail.
  if (report!.isPending) return replacement;
  if (trouble === 'no-quorum') {
    const { successor } = successionOf(group, { sinceMs: -Infinity });
    return fit.length > group.writeQuorum && fit.some((each) => each.id === successor?.memberId) ? replacement : null;
  }
  const target = switchTarget(group, fit, false);
  if (target === null) return null;
  if (attempts(id) === null) return { ...replacement, kind: 'planned', target };
  return trouble === 'disk-error' || !group.usesGroupLease ? replacement : null;
}

/**
 * The best of these replicas for a planned switch; null if none follows the master.
 * @param isNamed whether an operator has chosen, who may name a replica that has priority 0 or cannot write
 */
export function switchTarget(
  { master }: GroupEvidence,
  replicas: readonly MemberEvidence[],
  isNamed: boolean,
): string | null {
  const linked = replicas
    .filter(({ report }) => report?.role === 'replica' && report.isLinkUp)
    .map((replica) => candidateOf(replica.id, replica, master.id, null))
    .filter(({ isHealthy, isImpaired, priority }) => isHealthy && (isNamed || (priority > 0 && !isImpaired)));
  // The last report of the master may be from before its first replica, with which it has begun a new stream.
  const inStream = linked.filter(({ stream }) => stream === master.report?.stream);
  return preferredOf(inStream.length > 0 ? inStream : linked)?.memberId ?? null;
}
