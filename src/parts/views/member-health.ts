/** A row of NODE LIST. */
export interface MemberRow {
  readonly id: string;
  readonly group: number;
  readonly role: string;
  readonly health: string;
  readonly link: string;
  /** These two are missing from older versions. */
  readonly problem?: string;
  readonly 'in-sync'?: 'yes' | 'no';
  /** While it loads, synchronises or catches up: how far it is, and for how long it has come no further. */
  readonly progress?: string;
  readonly 'stalled-ms'?: number;
  /** It is missing if the node takes writes without replicas. */
  readonly 'replicas-needed'?: number;
}

/** Why a member does not do its work, as the rest of a sentence about it; null if it does. */
export function memberProblem({ health, link, problem, progress, role, 'in-sync': inSync }: MemberRow): string | null {
  if (problem) return `is not fit (${health}): ${problem}`;
  if (health !== 'up') return `is ${health}`;
  if (role === 'master' || (link === 'up' && inSync !== 'no')) return null;
  return `is not in sync with its master${progress ? ` (${progress})` : ''}`;
}

/** Whether a master with these data would evict keys or refuse writes only because of its new limit. 0 is no limit. */
export function cutsData(limitBytes: number, usedBytes: number, formerLimitBytes: number): boolean {
  // The members of a full cache are all a little above their limit at times.
  return limitBytes > 0 && limitBytes < Math.min(usedBytes, formerLimitBytes || Infinity);
}
