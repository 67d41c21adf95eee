/**
 * FirstConfirmer: chooses the replica that gets each turn of its master at once.
 *
 * Waking a replica costs more than all other work on a write. So only the *first* confirmer, which has last been the
 * quickest, is woken for each turn. The other replicas get batches, and another confirmer takes the first place by
 * acknowledging more several times in a row. This choice changes only the speed of writes, and never what is confirmed.
 */
import type { ReplicaFeed } from '../../../parts/replication';
import type { ConfirmerCandidate } from '../../../parts/views';
import type { ReplicaLag } from './replica-lag';

/** Equally quick replicas would otherwise change places all the time, and each find its processor's caches cold. */
const LEADS_TO_BE_FIRST = 6;

export class FirstConfirmer {
  /** Null while all replicas get each turn. */
  feed: ReplicaFeed | null = null;

  /** Takes note that another confirmer has acknowledged. Returns whether it should be the first from now on. */
  isOvertakenBy({ ackedOffset, takesBatches }: ReplicaFeed, lag: ReplicaLag): boolean {
    lag.leads = takesBatches && ackedOffset > this.feed!.ackedOffset ? lag.leads + 1 : 0;
    if (lag.leads < LEADS_TO_BE_FIRST) return false;
    lag.leads = 0;
    return true;
  }

  /**
   * Puts the wanted replica first if it is a confirmer, and else any confirmer. A replica that a failover would prefer takes
   * no batches either, so that it has as much as the first.
   */
  choose(
    wanted: ReplicaFeed | null,
    all: readonly ReplicaFeed[],
    confirmers: readonly string[],
    candidates: readonly ConfirmerCandidate[],
  ): void {
    const linked = all.filter(({ runId, state }) => state === 'online' && confirmers.includes(runId));
    const rankOf = (feed: ReplicaFeed): number =>
      candidates.find(({ runId }) => runId === feed.runId)?.rank ?? Infinity;
    const first = linked.find((feed) => feed === wanted) ?? linked.at(0) ?? null;
    this.feed = first;
    for (const feed of all)
      feed.takesBatches = first !== null && feed !== first && feed.runId !== '' && rankOf(feed) >= rankOf(first);
  }
}
