/**
 * Attestations: the agent on a data node's host reports that the node's process has ended (NODE ENDED).
 *
 * An attestation may be late, repeated or wrong. So it never begins a failover; it only makes a config server check the
 * member at once. A failover does not wait for the lease of the attested process if both of these hold:
 *
 * - The death is confirmed by a check that began after the attestation (`isDeathConfirmed`).
 * - The fence for stock servers is complete: every proxy acts by the view without a master, or has lost its lease.
 *   From level 1 on a proxy goes on without a lease, so every registered proxy must have reported that view.
 *
 * The second condition alone keeps promise F1, even if the attestation is wrong and a firewall rejects the connections
 * of the config servers. The first one protects clients that are connected to the master directly.
 *
 * A renewal that arrives after the attestation does not refute it, because it may have been sent before the death.
 * A config server keeps one attestation per member, in memory only. A new leader does not know all proxies that hold a
 * lease, so it waits for the leases of its predecessor in any case.
 */
import type { DownReason, MemberStatus } from '../../failover';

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
