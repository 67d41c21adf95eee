/**
 * The group fence: the proof that a former master has no lease from its group.
 *
 * A cache-server that the config servers do not answer goes on while all other members of its view grant it a lease.
 * So one member that has stopped granting for good is enough, if the master is known to ask that member. That is not
 * known of a member that was added after the last view that the master has confirmed.
 */
import { isFailpointOn } from '../../base';
import type { RunningFailover } from '../state/records';
import type { ConfigState } from '../state/state';
import type { Monitor } from './monitor';
import { isRestarted } from './restarted-master';

/** Whether the master of its group knows this member, and so has no lease of the group without its grant. */
export function isConfirmed(state: ConfigState, memberId: string): boolean {
  return state.members.get(memberId)?.unconfirmedSince === undefined || isFailpointOn('unconfirmed-member-fences');
}

/** @param sinceMs reports that were requested earlier do not count, because they may be those of a former process */
export function isGroupFenced(state: ConfigState, monitor: Monitor, change: RunningFailover, sinceMs: number): boolean {
  const group = state.view.group(change.group);
  if (state.level === 0 || group?.engine !== 'slotcache' || isFailpointOn('grants-not-waited')) return true;
  const hasStoppedGranting = (id: string): boolean => {
    const info = monitor.info(id);
    if (info === null || monitor.status(id).askedMs < sinceMs) return false;
    return info.report.runId === state.members.get(id)?.runId && info.fencedEpoch >= change.epoch;
  };
  const others = group.members.map(({ id }) => id).filter((id) => id !== change.formerMaster);
  const confirmed = others.filter((id) => isConfirmed(state, id));
  const isMasterGivenUp = (change.kind === 'forced' && change.target !== '') || isRestarted(state, monitor, group);
  const isAnyEnough = isMasterGivenUp && !confirmed.some((id) => monitor.status(id).isReachable);
  return (isAnyEnough ? others : confirmed).some(hasStoppedGranting);
}
