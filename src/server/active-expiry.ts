/**
 * ActiveExpiry: decides how much time the expiry cycle gets, and counts it.
 *
 * The cycle gets one slice per tick (`hz`). If more keys expire than that removes, it falls behind. Then each page that
 * it visits has more expired keys, so each key costs less. It gets further slices only while the share of expired keys
 * is above a limit. Redis has such a limit too, of 10 %.
 *
 * The limit is 0 while clients may wait for the removal of keys, or if expired keys could cause OOM errors.
 */
import { ExpiryCycle } from '../storage';
import type { DataNode } from './data-node';

/** The limit with `active-expire-effort 1`. It falls to 0 at the highest effort. */
const STALE_SHARE_MAX = 0.09;
const EFFORT_MAX = 10;
const NEARLY_FULL_SHARE = 0.8;
const NEWEST_SAMPLE_WEIGHT = 0.05;

export class ActiveExpiry {
  /** Whether the cycle should continue before the next tick. */
  isBehind = false;
  private readonly cycle: ExpiryCycle;

  constructor(private readonly node: DataNode) {
    this.cycle = new ExpiryCycle(node.keyspace);
  }

  run(isTimeUp: () => boolean): void {
    const { cycle } = this;
    const { statistics, tracing, world } = this.node;
    const startMs = world.clock.monotonicMs();
    const isComplete = cycle.run(isTimeUp);
    const durationMs = world.clock.monotonicMs() - startMs;
    this.isBehind = !isComplete && cycle.staleShare >= this.staleShareMax;
    // Another database may have more expired keys.
    if (!isComplete && !this.isBehind) cycle.skipDatabase();
    statistics.staleShare += ((isComplete ? 0 : cycle.staleShare) - statistics.staleShare) * NEWEST_SAMPLE_WEIGHT;
    statistics.expiryMs += durationMs;
    if (!isComplete) statistics.unfinishedExpiries++;
    tracing.latency.observe('expire-cycle', durationMs);
  }

  private get staleShareMax(): number {
    const { keyEvents, memory, settings, tracing } = this.node;
    const { 'active-expire-effort': effort, maxmemory, 'maxmemory-policy': policy } = settings.values;
    if (keyEvents.reportsExpiries || tracing.tracking.clients.size > 0) return 0;
    if (policy === 'noeviction' && maxmemory > 0 && memory.usedBytes() > maxmemory * NEARLY_FULL_SHARE) return 0;
    return (STALE_SHARE_MAX * (EFFORT_MAX - effort)) / (EFFORT_MAX - 1);
  }
}
