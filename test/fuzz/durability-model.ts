/**
 * DurabilityModel: which writes a restart must find, according to the promises in docs/reference/guarantees.md.
 *
 * Acknowledged units survive a crash of the process under every policy. They survive a power loss if the policy was
 * "always" when the reply was sent. Under "everysec" they survive if they are at least two seconds old. "no" promises
 * nothing about a power loss.
 *
 * Under every policy, a finished rewrite contains everything that existed when it started. A file that was closed by
 * an orderly stop is complete too. Without an append-only file, only the last save that was reported as successful is
 * promised. A failed sync suspends the promise of "everysec" until a rewrite has succeeded.
 */
export type Kill = 'process' | 'power';
/** The kind of file that a restart loads. */
export type Source = 'aof' | 'rdb';

interface Acknowledgement {
  readonly unit: number;
  readonly atMs: number;
  readonly policy: string;
}

const AT_RISK_MS = 2000;
/** The log message, or the error of a start, after a failed sync. */
const SYNC_FAILED = /^Fail to fsync|for fsync error|cannot sync '[^']*\.aof'/;
const NOT_RENEWED = /^The append-only file may not be durable/;

export class DurabilityModel {
  private acknowledged: Acknowledgement[] = [];
  private policy = '';
  /** Since when the policy has been one that syncs. Infinity while it is "no". */
  private syncsSinceMs = Infinity;
  /** The last unit that is certainly in the append-only file, and the last one that is certainly in the RDB file. */
  private durable = 0;
  private saved = 0;
  /** The last unit that may be in the RDB file, even if no save reported success. */
  private savedAtMost = 0;
  private saveBegan = 0;
  private rewriteBegan = 0;
  private syncFailedAtMs = Infinity;
  private lastAckMs = -Infinity;
  /**
   * Whether a start could not write the append-only file again. The data that it read may then not be on the disk,
   * because an earlier sync may have failed. Until the next rewrite, nothing is promised for a power loss.
   */
  mayLackSyncedData = false;
  /** The same for a start that is still in progress. */
  private startMayLackSyncedData = false;
  /** Whether the RDB file may contain writes that a later restart from the append-only file did not find. */
  isSaveStale = false;

  usePolicy(policy: string, nowMs: number): void {
    if (policy === 'no') this.syncsSinceMs = Infinity;
    else if (this.policy === 'no' || this.policy === '') this.syncsSinceMs = nowMs;
    this.policy = policy;
  }

  acknowledge(unit: number, atMs: number): void {
    this.acknowledged.push({ unit, atMs, policy: this.policy });
    this.lastAckMs = atMs;
  }

  /** Reads from a log message what has started or succeeded. `last` is the last unit. */
  readLogMessage(message: string, last: number, nowMs: number): void {
    if (message === 'Background saving started') {
      this.saveBegan = last;
      this.savedAtMost = last + 1;
    } else if (message === 'Background saving terminated with success') {
      this.noteSaved(this.saveBegan);
    } else if (message === 'DB saved on disk') {
      this.savedAtMost = last + 1;
      this.noteSaved(last);
    } else if (message === 'Background append only file rewriting started') {
      this.rewriteBegan = last;
    } else if (message === 'Background AOF rewrite finished successfully') {
      this.durable = Math.max(this.durable, this.rewriteBegan);
      this.mayLackSyncedData = false;
    } else if (SYNC_FAILED.test(message)) {
      this.syncFailedAtMs = Math.min(this.syncFailedAtMs, nowMs);
    } else if (NOT_RENEWED.test(message)) {
      this.startMayLackSyncedData = true;
    } else if (message.includes('it can be synced again')) {
      this.syncFailedAtMs = Infinity;
    }
  }

  /** A SAVE may have succeeded even if the node could not report it. */
  mayHaveSaved(last: number): void {
    this.savedAtMost = Math.max(this.savedAtMost, last);
  }

  private noteSaved(unit: number): void {
    this.saved = unit;
    this.isSaveStale = false;
  }

  /** Everything up to this unit is durable, because the file was closed by an orderly stop. */
  noteDurable(unit: number): void {
    if (!this.mayLackSyncedData) this.durable = Math.max(this.durable, unit);
  }

  /**
   * The earliest unit that a restart may find after a crash at `nowMs`. If `isDiskSlow` is set, the age of writes
   * counts until the last acknowledgement, because a disk that does not respond cannot have written them since.
   */
  mustFind(kill: Kill, source: Source, nowMs: number, isDiskSlow: boolean): number {
    if (source === 'rdb') return this.isSaveStale ? 0 : this.saved;
    let must = this.durable;
    if (kill === 'power' && this.mayLackSyncedData) return must;
    const endMs = Math.min(isDiskSlow ? Math.min(nowMs, this.lastAckMs) : nowMs, this.syncFailedAtMs);
    for (const { unit, atMs, policy } of this.acknowledged) {
      const isOld = Math.max(atMs, this.syncsSinceMs) <= endMs - AT_RISK_MS;
      if (kill === 'process' || policy === 'always' || isOld) must = Math.max(must, unit);
    }
    return must;
  }

  /**
   * Age in ms of the oldest acknowledged write that a restart did not find. 0 if all were found, or if a sync had
   * failed.
   */
  oldestLostMs(found: number, nowMs: number): number {
    if (this.mayLackSyncedData || this.syncFailedAtMs < Infinity) return 0;
    const lost = this.acknowledged.filter(({ unit }) => unit > found);
    return lost.length === 0 ? 0 : nowMs - Math.min(...lost.map(({ atMs }) => atMs));
  }

  /** A restart has found this unit. The history continues from there. */
  continueFrom(unit: number, source: Source): void {
    this.mayLackSyncedData = this.startMayLackSyncedData;
    this.startMayLackSyncedData = false;
    this.acknowledged = this.acknowledged.filter((each) => each.unit <= unit);
    this.durable = Math.min(this.durable, unit);
    if (source === 'aof' && this.savedAtMost > unit) this.isSaveStale = true;
    this.saved = Math.min(this.saved, unit);
    this.savedAtMost = Math.min(this.savedAtMost, unit);
    this.syncFailedAtMs = Infinity;
  }
}
