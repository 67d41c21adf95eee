/**
 * Fence: what may still let a former master acknowledge writes.
 *
 * - Its lease from the config servers. That does not count if the end of its process was attested and confirmed, and every
 *   proxy acts by the view without it. The proxies alone then keep promise F1, even if the attestation is wrong.
 * - The lease of its group. That needs a grant of all other members, so one that has stopped granting for good is enough,
 *   if the master is known to ask that member.
 * - Proxies with an older view. They matter for stock servers, which have no lease.
 */
import { isFailpointOn } from '../base';
import { isRestarted, type GroupEvidence } from './evidence';
import type { FailoverInput, FailoverPlan } from './machine';

/** What the leader knows about a running change of master, besides the group. */
export interface ChangeEvidence {
  readonly plan: FailoverPlan;
  readonly epoch: number;
  /** When this leader took it up. Earlier reports may be those of a former process. */
  readonly sinceMs: number;
  /** When all leases at the master's address have ended, and when those of its earlier processes have. */
  readonly leaseEndsMs: number;
  readonly earlierLeasesEndMs: number;
  /** The number of proxies that may have a lease and an older view. */
  readonly proxiesBehind: number;
  /** Whether every registered proxy has reported the new view, with or without a lease. */
  readonly haveAllProxies: boolean;
}

export type Fence = Required<Pick<FailoverInput, 'leaseEndsMs' | 'mayHaveGroupLease' | 'proxiesBehind'>>;

export function fenceOf(group: GroupEvidence, change: ChangeEvidence): Fence {
  const proxiesBehind = maySkipProxies(group, change) ? 0 : change.proxiesBehind;
  const isUnused =
    (proxiesBehind === 0 && change.haveAllProxies) ||
    isFailpointOn('attestation-trusted') ||
    isFailpointOn('attestation-skips-proxies');
  return {
    leaseEndsMs: group.hasEnded && isUnused ? change.earlierLeasesEndMs : change.leaseEndsMs,
    mayHaveGroupLease: mayHaveGroupLease(group, change),
    proxiesBehind,
  };
}

/**
 * The fence of a planned switch of cache-servers is the pause of the master. Proxies are waited for only so that their
 * commands can finish. So unknown proxies of a former leader do not matter, and a slow one gets half of the time.
 */
function maySkipProxies(group: GroupEvidence, { haveAllProxies, plan, sinceMs }: ChangeEvidence): boolean {
  if (plan.kind !== 'planned' || !group.isSelfFencing) return false;
  return haveAllProxies || group.nowMs - sinceMs >= plan.switchTimeoutMs / 2;
}

function mayHaveGroupLease(group: GroupEvidence, { epoch, plan, sinceMs }: ChangeEvidence): boolean {
  if (!group.hasGroupLeases || isFailpointOn('grants-not-waited')) return false;
  const confirmed = group.replicas.filter(({ isConfirmed }) => isConfirmed);
  const isAnyEnough = isGivenUp(group, plan) && !confirmed.some(({ isReachable }) => isReachable);
  return !(isAnyEnough ? group.replicas : confirmed).some(
    ({ askedMs, fencedEpoch, isAccepted }) => isAccepted && askedMs >= sinceMs && fencedEpoch >= epoch,
  );
}

/** Whether the master's process counts as ended, although no member that it knows can prove that. */
function isGivenUp(group: GroupEvidence, { kind, refusesLoss, target }: FailoverPlan): boolean {
  const { isGone = false, isVolatile = false } = group.master;
  const isForced = kind === 'forced' && refusesLoss !== true;
  if (isRestarted(group) || (isForced && target !== '')) return true;
  return isGone && (kind === 'forced' || isVolatile || group.waitLimitMs > 0);
}
