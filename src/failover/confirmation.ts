/**
 * Confirmation: up to which offset no failover can lose a master's writes. It is the counterpart of succession.ts, and has a
 * rule for each kind of `write-quorum`. With 0, nothing is confirmed and no reply waits.
 *
 * What always holds: each successor that succession.ts names without force has the confirmed offset, unless all copies of
 * that write were destroyed. The first two functions run for each acknowledgement, so they allocate nothing.
 */
import { isFailpointOn } from '../base';

/** What a master knows of one replica. */
export interface Acknowledgement {
  readonly runId: string;
  readonly state: string;
  readonly ackedOffset: number;
}

/** The rule for a number: the highest offset that so many replicas have acknowledged. It is 0 if fewer are online. */
export function confirmedByCount(count: number, replicas: readonly Acknowledgement[]): number {
  let highest = 0;
  for (const { ackedOffset } of replicas) {
    let having = 0;
    for (const other of replicas) if (other.state === 'online' && other.ackedOffset >= ackedOffset) having++;
    if (having >= count && ackedOffset > highest) highest = ackedOffset;
  }
  return highest;
}

/**
 * The rule for `auto`: the highest offset that one confirmer of each record has acknowledged.
 * @param records all that a failover may find. One without run ids lets the master acknowledge alone, and null confirms nothing.
 */
export function confirmedByRecords(
  records: readonly { readonly runIds: readonly string[] | null }[],
  replicas: readonly Acknowledgement[],
): number {
  let least = Infinity;
  for (let i = 0; i < records.length; i++) {
    const { runIds } = records[i];
    let highest = runIds?.length === 0 ? Infinity : 0;
    for (let k = 0; k < replicas.length; k++) {
      const { ackedOffset, runId } = replicas[k];
      if (ackedOffset > highest && runIds?.includes(runId) === true) highest = ackedOffset;
    }
    least = Math.min(least, highest);
  }
  return least;
}

/** A failover must wait for each confirmer, so one that lags for so long is dropped if another does better. */
const LAG_MS_MAX = 1500;

export interface LaggingReplica {
  readonly runId: string;
  /** Infinity if it cannot confirm anything now. */
  readonly lagMs: number;
  readonly isInOtherZone: boolean;
}

/**
 * Returns the run ids of the replicas that should be the confirmers.
 *
 * A confirmer in the master's zone would be lost with the master, and the group would then wait for both. So those replicas
 * count only while no other zone has one.
 * @param patienceMs the lag at which even the last replica is given up
 */
export function wantedConfirmers(replicas: readonly LaggingReplica[], patienceMs: number): string[] {
  const able = replicas.filter(({ lagMs }) => lagMs < patienceMs);
  const distant = preferring(able, ({ isInOtherZone }) => isInOtherZone && !isFailpointOn('confirmer-in-same-zone'));
  return preferring(distant, ({ lagMs }) => lagMs < LAG_MS_MAX).map(({ runId }) => runId);
}

function preferring(replicas: readonly LaggingReplica[], isBetter: (replica: LaggingReplica) => boolean) {
  return replicas.some(isBetter) ? replicas.filter(isBetter) : replicas;
}
