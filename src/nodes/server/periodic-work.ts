/**
 * PeriodicWork: regular work of a data node without a request: deletes expired keys, frees flushed tables, evicts
 * keys, compresses values, returns memory, checks idle sessions and samples rates. For streams it removes expired receipts, and wakes the
 * readers that wait for idle entries.
 *
 * Long work is divided into slices of about a millisecond, so that no client waits for it. A slice that did not finish
 * is followed by another one 3 ms later. So this takes at most a quarter of a core. ActiveExpiry may wait for the
 * next tick instead. While memory is tight, slices follow each other without a pause.
 */
import { RATE_SAMPLE_EVERY_MS } from '../../parts/metrics';
import { LOAD_TICK_MS } from '../../parts/sessions';
import { ExpiryCycle } from '../../storage';
import { Stream } from '../../values';
import type { DataNode } from './data-node';
import { CompressionDriver } from './memory/compression';
import { clientsToEvict } from './replies/output-limits';

const SLICE_MS = 1;
const BETWEEN_SLICES_MS = 3;
const CHECK_SESSIONS_EVERY_MS = 1000;
const EVICT_CLIENTS_EVERY_MS = 100;
const TRIM_EVERY_MS = 1000;
const COUNT_KEYS_EVERY_MS = 1000;
const LATE_MS = 150;

export class PeriodicWork {
  private readonly cancel: (() => void)[] = [];
  private sliceEndMs = 0;
  private isUnfinished = false;
  private slicePending = false;
  private readonly isTimeUp = (): boolean => this.node.world.clock.monotonicMs() >= this.sliceEndMs;
  /** Compression leaves half of a slice to the compactor, which returns the memory that it has won. */
  private readonly isHalfTimeUp = (): boolean => this.node.world.clock.monotonicMs() >= this.sliceEndMs - SLICE_MS / 2;
  private readonly runSlice = (): void => this.slice(true);
  private readonly continueSlice = (): void => this.slice(false);
  private readonly expiry: ActiveExpiry;
  private readonly compression: CompressionDriver;
  private readonly stream: Stream;

  constructor(private readonly node: DataNode) {
    this.expiry = new ActiveExpiry(node);
    this.compression = new CompressionDriver(node);
    this.stream = new Stream(node.keyspace);
  }

  start(): void {
    if (this.cancel.length > 0) return;
    const { timers } = this.node.world;
    const { node } = this;
    const hz = node.settings.values['hz'];
    this.cancel.push(
      timers.every(1000 / hz, () => node.tasks.outsideScripts(this.runSlice)),
      timers.every(RATE_SAMPLE_EVERY_MS, () => this.sampleRates()),
      timers.every(EVICT_CLIENTS_EVERY_MS, () => this.limitClients()),
      timers.every(CHECK_SESSIONS_EVERY_MS, () => this.checkSessions()),
      timers.every(TRIM_EVERY_MS, () => this.returnMemory()),
      timers.every(LOAD_TICK_MS, () => node.tracing.load.tick()),
      timers.every(COUNT_KEYS_EVERY_MS, () => node.deletions.tick()),
    );
  }

  stop(): void {
    for (const cancel of this.cancel) cancel();
    this.cancel.length = 0;
  }

  private slice(isTick: boolean): void {
    const { node } = this;
    const expires = isTick || this.expiry.isBehind;
    const { clock } = node.world;
    const startMs = clock.monotonicMs();
    this.sliceEndMs = startMs + SLICE_MS;
    node.keyspace.setTime(node.clock.wallMs());
    if (node.keyspace.needsReclaim) node.keyspace.reclaim(this.isTimeUp);
    node.quotas?.ledger.settle();
    node.memory.account.check(startMs);
    if (node.memory.account.isTight) this.sliceEndMs += SLICE_MS;
    // The removal of a key adds to the backlog of a walk, as any write does.
    const mayRemove = node.throttle.level === 'nobody' || !node.keyspace.walks.isAny;
    if (mayRemove && expires && node.activeExpiry && !this.isTimeUp()) this.expiry.run(this.isTimeUp);
    node.quotas?.run(this.isTimeUp, mayRemove);
    if (mayRemove && !this.isTimeUp()) node.memory.makeRoom(this.isTimeUp);
    if (isTick) this.compression.tick(startMs);
    const isCompressed = node.keyspace.compression.run(this.isHalfTimeUp);
    node.keyspace.compactor.run(this.isTimeUp);
    node.quotas?.ledger.settle();
    if (!this.isTimeUp()) this.stream.producers.sweep(this.isTimeUp);
    node.quotas?.ledger.settle();
    if (isTick) node.blocking.checkRetries();
    if (isTick) node.hitEstimator.tick();
    // Commands that wait for a key may have to end because it was deleted, and deletions must leave the journal.
    if (node.blocking.isAnyReady || node.journal.isPending) {
      node.beginBatch();
      node.blocking.serve();
      node.endBatch();
    }
    this.countSlice(startMs, clock.monotonicMs());
    this.isUnfinished = !isCompressed || this.isTimeUp();
    if (this.isUnfinished) this.hurry();
  }

  /** Does the work of the timers if they are late, for an embedding program that does not return to the event loop. */
  catchUp(nowMs: number): void {
    if (nowMs < this.sliceEndMs + (this.isUnfinished ? BETWEEN_SLICES_MS : LATE_MS)) return;
    if (!this.isUnfinished) this.returnMemory();
    this.slice(true);
  }

  /** How long a program that uses `catchUp` in place of `start` may wait until it calls that. */
  get pauseMsMax(): number {
    return this.isUnfinished ? BETWEEN_SLICES_MS : TRIM_EVERY_MS;
  }

  /** Runs a slice before the next tick. */
  hurry(): void {
    const { memory, tasks, world } = this.node;
    if (this.slicePending || this.cancel.length === 0) return;
    this.slicePending = true;
    const next = (): void => {
      this.slicePending = false;
      tasks.outsideScripts(this.continueSlice);
    };
    if (memory.account.isTight) world.timers.endOfTurn(next);
    else world.timers.after(BETWEEN_SLICES_MS, next);
  }

  private countSlice(startMs: number, endMs: number): void {
    const { keyspace, memory, settings, statistics } = this.node;
    statistics.sawTurn(endMs - startMs);
    statistics.overMemoryLimit.sample(memory.usedBytes() > (settings.values['maxmemory'] || Infinity), endMs);
    statistics.compacting.sample(keyspace.compactor.isRunning, endMs);
  }

  private sampleRates(): void {
    const { replication, statistics, world } = this.node;
    const nowMs = world.clock.monotonicMs();
    statistics.sampleRates(nowMs);
    statistics.replicationInputRate.sample(replication.replicaRole.receivedBytes, nowMs);
    statistics.replicationOutputRate.sample(replication.feeds.sentBytes, nowMs);
  }

  private limitClients(): void {
    const { sessions, settings, statistics, throttle, world } = this.node;
    if (throttle.isActive) throttle.tick();
    for (const session of clientsToEvict(sessions.values(), settings)) {
      world.log('notice', `Evicting client: ${session.describe()}`);
      statistics.evictedClients++;
      session.kill();
    }
  }

  private returnMemory(): void {
    const { keyspace, settings } = this.node;
    keyspace.trim();
    keyspace.compression.tick();
    this.node.blocking.trim();
    this.node.watches.trim();
    this.node.memory.review();
    this.node.smallerReplicas.review();
    this.node.quotas?.review();
    this.node.evictable.review();
    if (settings.values['activedefrag']) keyspace.compactor.check(this.node.memory.movedBytesMax);
  }

  private checkSessions(): void {
    const { node } = this;
    const timeoutMs = node.settings.values['timeout'] * 1000;
    const nowMs = node.world.clock.monotonicMs();
    for (const session of node.sessions.values()) {
      const maySayNothing = session.isWaiting || session.isReplica || session.isSubscriber || session.isMonitor;
      if (timeoutMs > 0 && !maySayNothing && nowMs - session.lastActiveMs > timeoutMs) {
        node.world.log('verbose', `Closing idle client ${session.describe()}`);
        session.kill();
      } else if (session.unsentBytes > 0) {
        node.checkOutputLimit(session);
      }
    }
  }
}

/** The limit with `active-expire-effort 1`. It falls to 0 at the highest effort. */
const STALE_SHARE_MAX = 0.09;
const EFFORT_MAX = 10;
const NEARLY_FULL_SHARE = 0.8;
const NEWEST_SAMPLE_WEIGHT = 0.05;

/**
 * Decides how much time the expiry cycle gets, and counts it.
 *
 * The cycle gets one slice per tick (`hz`). If more keys expire than that removes, it falls behind. Then each page that
 * it visits has more expired keys, so each key costs less. It gets further slices only while the share of expired keys
 * is above a limit. Redis has such a limit too, of 10 %.
 *
 * The limit is 0 while clients may wait for the removal of keys, or if expired keys could cause OOM errors.
 */
class ActiveExpiry {
  /** Whether the cycle should continue before the next tick. */
  isBehind = false;
  private readonly cycle: ExpiryCycle;

  constructor(private readonly node: DataNode) {
    this.cycle = new ExpiryCycle(node.keyspace);
  }

  run(isTimeUp: () => boolean): void {
    const { cycle } = this;
    const { keyspace, statistics, tracing, world } = this.node;
    const { expiredFields, expiredKeys } = keyspace;
    const startMs = world.clock.monotonicMs();
    const isComplete = cycle.run(isTimeUp);
    statistics.activelyExpired.keys += keyspace.expiredKeys - expiredKeys;
    statistics.activelyExpired.fields += keyspace.expiredFields - expiredFields;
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
