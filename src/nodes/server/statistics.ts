/**
 * Statistics: counters of a data node per command, in addition to what all nodes count.
 *
 * Reading the clock costs a tenth of a SET, so commands are not timed one by one. A batch (the commands of one read)
 * is timed as a whole, and its time is divided equally among its O(1) commands. Commands whose cost depends on their
 * input are timed individually. So the sums are exact, and a single slow command is visible.
 */
import { storeAsDoubles } from '../../base';
import type { CommandSpec, CommandTable } from '../../commands';
import { Histogram, Rate, Stopwatch, TrafficStatistics } from '../../parts/metrics';

/** How many commands of a batch are remembered. For a longer batch, the time so far is divided earlier. */
const BATCH_MAX = 1024;

export class Statistics extends TrafficStatistics {
  readonly microseconds: Float64Array;
  readonly rejectedCalls: Float64Array;
  readonly failedCalls: Float64Array;
  /** The durations of each command; null before its first call. */
  readonly histograms: (Histogram | null)[];
  /** `latency-tracking`. */
  keepsHistograms = true;
  readonly replicationInputRate = new Rate();
  readonly replicationOutputRate = new Rate();

  /** Commands that users were not allowed to run, by the reason. */
  denials = { command: 0, key: 0, channel: 0 };
  keyspaceHits = 0;
  keyspaceMisses = 0;
  /** The keyspace's count of expired keys at the last reset. */
  expiredBefore = 0;
  /** The same for fields of hashes. */
  expiredFieldsBefore = 0;
  /** @internal The keys and the fields that the expiry cycle has removed. */
  activelyExpired = { keys: 0, fields: 0 };
  /** The keyspace's count of evicted keys at the last reset. */
  evictedBefore = 0;
  /** Full syncs, successful partial syncs, and refused requests for a partial sync. */
  fullSyncs = 0;
  partialSyncs = 0;
  partialRefusals = 0;
  /** Errors of commands from a master or a file, which should never fail. */
  unexpectedErrors = 0;
  checkedPayloads = 0;
  /** Time in active expiry, and how often it has not finished within its slice. */
  expiryMs = 0;
  unfinishedExpiries = 0;
  /** The share of the keys with an expiry that active expiry finds expired; a moving average. */
  staleShare = 0;
  readonly overMemoryLimit = new Stopwatch();
  readonly compacting = new Stopwatch();

  private readonly batch = new Uint16Array(BATCH_MAX);
  private batchLength = 0;
  private batchStartMs = 0;

  constructor(table: CommandTable) {
    const count = table.all.length;
    super(count);
    this.microseconds = new Float64Array(count);
    this.rejectedCalls = new Float64Array(count);
    this.failedCalls = new Float64Array(count);
    this.histograms = table.all.map(() => null);
    storeAsDoubles(this, 'keyspaceHits', 'staleShare');
  }

  /** The time that was measured last: at the start of the batch, or at the end of a timed command. */
  get measuredMs(): number {
    return this.batchStartMs;
  }

  beginBatch(nowMs: number): void {
    this.batchStartMs = nowMs;
  }

  /** Records an O(1) command of the current batch. It is counted at the end of the batch. */
  ranBriefly(spec: CommandSpec, nowMs: () => number): void {
    if (this.batchLength === BATCH_MAX) this.endBatch(nowMs());
    this.batch[this.batchLength++] = spec.id;
  }

  /**
   * Returns the start time of a command that is timed individually. If the command before it was too, or if it is the
   * first one of this read, that is the last measured time: this saves a clock read, which costs as much as a small
   * command.
   */
  beginTimed(nowMs: () => number): number {
    if (this.batchLength > 0) this.endBatch(nowMs());
    return this.batchStartMs;
  }

  /** Counts that command. If it was blocked, only its time counts now; the command counts when it is done. */
  ranTimed(spec: CommandSpec, startMs: number, endMs: number, isDone: boolean): void {
    if (isDone) this.ran(spec.id);
    if (isDone) this.addToHistogram(spec.id, Histogram.bucketOf((endMs - startMs) * 1000), 1);
    this.microseconds[spec.id] += (endMs - startMs) * 1000;
    // The batch has the O(1) commands that ran within an EXEC or a script.
    this.endBatch(endMs);
  }

  /** Counts the commands of the batch and divides its time among them. Then the next batch begins. */
  endBatch(nowMs: number): void {
    const { batch, batchLength, calls, microseconds } = this;
    if (batchLength > 0) {
      const share = (Math.max(0, nowMs - this.batchStartMs) * 1000) / batchLength;
      const bucket = Histogram.bucketOf(share);
      // A pipeline often repeats one command.
      for (let start = 0, end = 1; start < batchLength; start = end++) {
        const id = batch[start];
        while (end < batchLength && batch[end] === id) end++;
        calls[id] += end - start;
        microseconds[id] += share * (end - start);
        this.addToHistogram(id, bucket, end - start);
      }
      this.commands += batchLength;
      this.batchLength = 0;
    }
    this.batchStartMs = nowMs;
  }

  private addToHistogram(id: number, bucket: number, count: number): void {
    if (this.keepsHistograms) (this.histograms[id] ??= new Histogram()).counts[bucket] += count;
  }

  /** CONFIG RESETSTAT. The arguments are the keyspace's counters, which are not reset. */
  override reset(expiredKeys = 0, evictedKeys = 0, expiredFields = 0): void {
    super.reset();
    this.microseconds.fill(0);
    this.rejectedCalls.fill(0);
    this.failedCalls.fill(0);
    this.denials = { command: 0, key: 0, channel: 0 };
    this.keyspaceHits = 0;
    this.keyspaceMisses = 0;
    this.expiredBefore = expiredKeys;
    this.evictedBefore = evictedKeys;
    this.expiredFieldsBefore = expiredFields;
    this.activelyExpired = { keys: 0, fields: 0 };
    this.fullSyncs = 0;
    this.partialSyncs = 0;
    this.partialRefusals = 0;
    this.unexpectedErrors = this.checkedPayloads = this.expiryMs = this.unfinishedExpiries = 0;
    this.staleShare = this.overMemoryLimit.totalMs = this.compacting.totalMs = 0;
    this.histograms.fill(null);
    this.replicationOutputRate.reset();
  }
}
