/**
 * Attestations: the agent on a data node's host reports that the node's process has ended (NODE ENDED).
 *
 * An attestation may be late, repeated or wrong. So it never begins a failover; it only makes a config server check the
 * member at once. If a check that began after it confirms the death, the fence is shorter (failover/fence.ts). That
 * condition protects clients that are connected to the master directly.
 *
 * A renewal that arrives after the attestation does not refute it, because it may have been sent before the death.
 * A config server keeps one attestation per member, in memory only. A new leader does not know all proxies that hold a
 * lease, so it waits for the leases of its predecessor in any case.
 */
import type { DownReason, MemberStatus } from '../../../failover';

export interface Attestation {
  readonly runId: string;
  /** When it arrived, monotonic ms. */
  readonly atMs: number;
}

/** What a config server has observed at the address of an attested process. */
export interface DeathEvidence extends Pick<MemberStatus, 'report' | 'askedMs'> {
  /** When the last connection that was refused was dialled, monotonic ms. */
  readonly refusedDialMs: number;
  /** The config servers that consider the member down. */
  readonly votes: readonly { readonly why: DownReason }[];
  readonly voterCount: number;
}

/**
 * Whether another process answers at the address, or this config server and a majority find that it refuses
 * connections. An answer of the attested process refutes the attestation for good.
 */
export function isDeathConfirmed({ runId, atMs }: Attestation, evidence: DeathEvidence): boolean {
  const { report, askedMs, refusedDialMs, votes, voterCount } = evidence;
  if (report !== null && askedMs >= atMs) return report.runId !== runId;
  return refusedDialMs >= atMs && 2 * votes.filter(({ why }) => why === 'refused').length > voterCount;
}
