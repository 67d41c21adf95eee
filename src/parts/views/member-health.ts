/** A row of NODE LIST. */
export interface MemberRow {
  readonly id: string;
  readonly group: number;
  readonly role: string;
  readonly health: string;
  readonly link: string;
  /** It is missing from older versions. */
  readonly problem?: string;
  /** It is missing if the node takes writes without replicas. */
  readonly 'replicas-needed'?: number;
}

/** Why a member does not do its work, as the rest of a sentence about it; null if it does. */
export function memberProblem({ health, link, problem, role }: MemberRow): string | null {
  if (problem) return `is not fit (${health}): ${problem}`;
  if (health !== 'up') return `is ${health}`;
  return role === 'master' || link === 'up' ? null : 'is not in sync with its master';
}
