/**
 * Keeps a change out of the state while a daemon of 0.6.0 runs that would misread it. Such a daemon takes a user with a rule that
 * it does not know for one that may do nothing.
 */
import type { ConfigState } from '../state/state';
import type { ClusterStatus } from './cluster-status';

/** Returns the error reply, or null if no daemon is known to be of 0.6.0. @param what the subject of the sentence */
export function refusalBeforeUpgrade(what: string, state: ConfigState, status: ClusterStatus): string | null {
  const { reports } = status;
  const isOld = (report: { readonly version?: string } | null = null): boolean =>
    report?.version === undefined && report !== null;
  const old = [
    ...state.configs.filter(({ id }) => isOld(reports?.ofConfig(id))).map(({ address }) => address),
    ...[...state.proxies.values()].filter(({ runId }) => isOld(reports?.ofProxy(runId))).map(({ address }) => address),
    ...[...state.members.keys()].filter(
      (id) => status.observation(id)?.info?.capabilities?.includes('quotas') === false,
    ),
  ];
  return old.length === 0
    ? null
    : `REFUSED ${what} only when all daemons are upgraded, and ${old[0]} is of version 0.6.0`;
}
